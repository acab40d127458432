//! The routes: the handler of each path.

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::http::{StatusCode, Uri};
use axum::middleware::{from_fn, from_fn_with_state};
use axum::routing::{Router, get, post, put};
use tower_http::compression::CompressionLayer;

use crate::answer::Refused;
use crate::datasets::{files, submission, tus};
use crate::guard::guard;
use crate::names::again_if_replaced;
use crate::products::refuse_at;
use crate::publish::product_routes;
use crate::request_id::identify;
use crate::site::Site;
use crate::sql::statements;
use crate::{cluster, data, derived, jobs, metrics, openapi, page, publish, streams};

pub(crate) fn router(site: Arc<Site>) -> Router {
    Router::new()
        .route("/", get(page::index))
        .route("/page/{file}", get(page::file))
        .route("/data", get(data::data))
        .route("/metrics", get(metrics::metrics))
        .route("/healthz", get(cluster::alive))
        .route("/readyz", get(cluster::ready))
        .route("/version", get(cluster::version))
        .route("/api/v1/nodes", get(cluster::nodes))
        .route("/api/v1/ring", get(cluster::ring))
        .route("/api/v1/log", get(cluster::log))
        .route("/api/v1/jobs", get(jobs::jobs).post(submission::submit))
        .route("/api/v1/jobs/{id}", get(jobs::job).delete(jobs::delete))
        .route("/api/v1/jobs/{id}/cancel", post(jobs::cancel))
        .route("/api/v1/jobs/{id}/rejects", get(jobs::rejects))
        .route("/api/v1/jobs/{id}/results/{file}", get(jobs::result))
        .route("/api/v1/sql", post(statements::sql))
        .route("/api/v1/tokens", post(derived::derive))
        .route("/api/v1/datasets", get(files::all))
        .route(
            "/api/v1/datasets/{name}",
            get(files::one).post(tus::create).delete(files::delete).options(tus::options),
        )
        .route(
            "/api/v1/datasets/{name}/{*path}",
            put(files::put).head(tus::head).patch(tus::patch).delete(files::remove),
        )
        .route("/api/v1/streams", get(streams::streams))
        .route("/api/v1/streams/{name}/status", get(streams::status))
        .route("/api/v1/streams/{name}/events", post(publish::events))
        .route("/api/v1/streams/{name}/metrics", get(streams::metrics))
        .route("/api/v1/streams/{name}/dead/{id}", get(streams::dead))
        .route("/api/v1/streams/{name}/{output}", get(streams::output))
        .route("/api/v1/events", post(product_routes::openmeter_or_lago))
        .route("/api/v1/events/batch", post(product_routes::lago_batch))
        .route("/v1/billing/meter_events", post(product_routes::stripe_v1))
        .route("/v2/billing/meter_events", post(product_routes::stripe_v2))
        .route("/api/v1/openapi.json", get(openapi::document))
        .fallback(async |uri: Uri| {
            let message =
                "there is nothing here; / has a page, /api/v1/openapi.json what can be asked";
            refuse_at(uri.path(), Refused::not_found(message))
        })
        .method_not_allowed_fallback(async |uri: Uri| {
            let message = "this path knows other methods; see /api/v1/openapi.json";
            refuse_at(uri.path(), Refused::new(StatusCode::METHOD_NOT_ALLOWED, message))
        })
        // Outermost first. Each call of `layer` would box the service once more, and each request clones those boxes.
        .layer((
            from_fn(identify),
            from_fn(tus::add_version),
            from_fn_with_state(Arc::clone(&site), guard),
            CompressionLayer::new(),
            DefaultBodyLimit::max(0),
            from_fn_with_state(Arc::clone(&site), again_if_replaced),
        ))
        .with_state(site)
}
