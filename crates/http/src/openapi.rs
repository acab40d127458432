//! The description of everything that can be asked (OpenAPI 3.1), made from the handlers and from what they share.

use std::sync::LazyLock;

use axum::http::HeaderMap;
use axum::response::Response;
use utoipa::openapi::path::{Operation, PathItem};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Ref, ResponseBuilder};
use utoipa::{Modify, OpenApi};

use crate::answer::{Answer, JSON};
use crate::datasets::{files, submission, tus};
use crate::products::Product;
use crate::publish::product_routes;
use crate::sql::statements;
use crate::{cluster, data, derived, jobs, metrics, publish, streams};

#[derive(OpenApi)]
#[openapi(
    info(title = "Cortado", description = "What a node answers over HTTP."),
    modifiers(&Common),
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

/// Adds what many routes have in common: their token, and refusals. A route's own description of a status goes first.
struct Common;

impl Modify for Common {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let scheme = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("token", scheme);
        for (path, PathItem { get, post, put, patch, delete, .. }) in &mut document.paths.paths {
            if let Some(read) = get {
                add_refusals(read, path, refusals_at(path));
                if read.security.is_none() {
                    let refusals = [(401, "no valid token"), (403, "the token may not read this")];
                    add_refusals(read, path, &refusals);
                }
            }
            for change in [post, put, patch, delete].into_iter().flatten() {
                add_refusals(change, path, refusals_at(path));
                add_refusals(change, path, &[(401, "no token")]);
                change.security.get_or_insert(vec![SecurityRequirement::new("token", [""; 0])]);
            }
        }
    }
}

/// The refusals that a group of paths has.
fn refusals_at(path: &str) -> &'static [(u16, &'static str)] {
    match path {
        _ if path.starts_with("/api/v1/jobs/") => &[
            (400, "no UUID"),
            (404, "there is no such job"),
            (503, "its coordinator does not answer"),
        ],
        _ if path.starts_with("/api/v1/datasets") => &[
            (400, "a name or a header is wrong"),
            (401, "no token"),
            (403, "a reader has no datasets"),
            (503, "the node reads its log"),
        ],
        _ if path.starts_with("/api/v1/streams/") || path == "/data" => &[
            (404, "there is no such stream"),
            (409, "it was cancelled"),
            (503, "its coordinator does not answer yet"),
        ],
        _ if Product::at(path).is_some() => &[
            (403, "the token is not a publisher's for exactly one stream"),
            (404, "there is no such stream"),
            (408, "the body came too slowly"),
            (409, "the stream has ended, or is to end"),
            (413, "more than the node takes"),
            (415, "an unknown media type, charset or content encoding"),
        ],
        _ => &[],
    }
}

/// Adds the statuses that an operation lacks, with the body that the clients of its path read.
fn add_refusals(operation: &mut Operation, path: &str, refusals: &[(u16, &str)]) {
    let (media_type, schema) = match Product::at(path) {
        None => ("application/json", "Problem"),
        Some(Product::OpenMeter) => ("application/problem+json", "ProblemDetails"),
        Some(Product::Lago | Product::LagoBatch) => ("application/json", "LagoProblem"),
        Some(Product::StripeV1 | Product::StripeV2) => ("application/json", "StripeProblem"),
    };
    for (status, when) in refusals {
        let body = Content::new(Some(Ref::from_schema_name(schema)));
        let response = ResponseBuilder::new().description(*when).content(media_type, body).build();
        operation.responses.responses.entry(status.to_string()).or_insert(response.into());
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
