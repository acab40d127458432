//! The description of everything that can be asked (OpenAPI 3.1), made from the handlers.

use std::sync::LazyLock;

use axum::http::HeaderMap;
use axum::response::Response;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::{Content, Ref, ResponseBuilder};
use utoipa::{Modify, OpenApi};

use crate::answer::{Answer, JSON};
use crate::datasets::{files, submission, tus};
use crate::publish::product_routes;
use crate::sql::statements;
use crate::{cluster, data, derived, jobs, metrics, publish, streams};

#[derive(OpenApi)]
#[openapi(
    info(title = "Cortado", description = "What a node answers over HTTP."),
    modifiers(&Tokens),
    security(("token" = [])),
    paths(
        cluster::nodes,
        cluster::ring,
        cluster::log,
        cluster::alive,
        cluster::ready,
        cluster::version,
        jobs::jobs,
        jobs::job,
        submission::submit,
        jobs::cancel,
        jobs::delete,
        jobs::rejects,
        jobs::result,
        statements::sql,
        derived::derive,
        files::all,
        files::one,
        files::delete,
        files::put,
        files::remove,
        tus::options,
        tus::create,
        tus::head,
        tus::patch,
        streams::streams,
        streams::status,
        streams::metrics,
        streams::dead,
        streams::output,
        publish::events,
        product_routes::openmeter_or_lago,
        product_routes::lago_batch,
        product_routes::stripe_v1,
        product_routes::stripe_v2,
        data::data,
        metrics::metrics,
        document,
    )
)]
pub(crate) struct Document;

/// What a client shows.
struct Tokens;

impl Modify for Tokens {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let scheme = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("token", scheme);
        // A route that only reads names no security of its own.
        let reads = document.paths.paths.values_mut().filter_map(|path| path.get.as_mut());
        for read in reads.filter(|read| read.security.is_none()) {
            for (status, when) in
                [("401", "no valid token"), ("403", "the token may not read this")]
            {
                let body = Content::new(Some(Ref::from_schema_name("Problem")));
                let response =
                    ResponseBuilder::new().description(when).content("application/json", body);
                read.responses.responses.entry(status.into()).or_insert(response.build().into());
            }
        }
    }
}

/// This description.
#[utoipa::path(get, path = "/api/v1/openapi.json", tag = "node", security((), ("token" = [])), responses(
    (status = 200, body = Object),
))]
pub(crate) async fn document(headers: HeaderMap) -> Response {
    static TEXT: LazyLock<Answer> = LazyLock::new(|| {
        let text = Document::openapi().to_json().expect("the description serializes to memory");
        Answer::new(JSON, text.into())
    });
    TEXT.to(&headers)
}
