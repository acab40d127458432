//! Members, owners of slots, what happened, and how this node is.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use cortado_protocol::PROTOCOL_VERSION;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::Caller;
use cortado_report::{Cluster, Event, Ring};
use cortado_sdk::views::workers;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::answer::{Answer, Problem, Refused};
use crate::jobs;
use crate::site::Site;
use crate::visit::{Params, Visit};

/// How long an answer may wait for events, in seconds.
const LONGEST_WAIT: u8 = 5;

/// The members, as this node sees them.
#[utoipa::path(get, path = "/api/v1/nodes", tag = "cluster", security((), ("token" = [])), responses(
    (status = 200, body = Cluster),
    (status = 503, body = Problem, description = "the node reads its log, or stops"),
))]
pub(crate) async fn nodes(visit: Visit) -> Result<Response, Refused> {
    let ask = |site: Arc<Site>, _| async move {
        match site.ask(ClientRequest::Cluster).await? {
            (ClientResponse::Cluster(view), _) => Ok(Answer::json(&Cluster::new(&view))),
            (other, _) => Err(Refused::unexpected(&other)),
        }
    };
    visit.answer("nodes", ask).await
}

/// The owners of each slot, moves in progress, and how the nodes share the work of each stream.
#[utoipa::path(get, path = "/api/v1/ring", tag = "cluster", responses(
    (status = 200, body = Ring),
    (status = 503, body = Problem, description = "the node reads its log, or stops"),
))]
pub(crate) async fn ring(visit: Visit) -> Result<Response, Refused> {
    visit.answer(&visit.question("ring"), ring_for).await
}

async fn ring_for(site: Arc<Site>, caller: Caller) -> Result<Answer, Refused> {
    let ring = match site.ask(ClientRequest::Ring).await? {
        (ClientResponse::Ring(view), _) => Ring::from(&view),
        (other, _) => return Err(Refused::unexpected(&other)),
    };
    let sees = site.sight(&caller).await?;
    let listing = async {
        jobs::states(&site).await.map(|all| {
            let seen = all.jobs.iter().filter(|job| job.is_stream && sees(job.job, &job.owner));
            seen.cloned().collect()
        })
    };
    Ok(Answer::json(&ring.with_streams(workers(site.inside()?, listing).await)))
}

/// Which events are wanted.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct LogQuery {
    /// `BOOT.NUMBER` of the last event that is known; all events without it.
    #[param(pattern = "^[0-9]{1,19}\\.[0-9]{1,19}$")]
    after: Option<String>,
    /// How many seconds to wait if there are none; at most 5.
    #[param(maximum = 5)]
    wait: Option<u8>,
}

/// Events of this node.
#[derive(Serialize, ToSchema)]
pub(crate) struct Log {
    /// Its boot: each boot numbers its events from the start.
    boot: u64,
    /// The events, oldest first.
    events: Vec<Event>,
}

/// What this node saw happen since it started.
#[utoipa::path(get, path = "/api/v1/log", tag = "cluster", params(LogQuery), responses(
    (status = 200, body = Log),
    (status = 400, body = Problem, description = "a parameter is wrong"),
))]
pub(crate) async fn log(
    visit: Visit,
    Params(wanted): Params<LogQuery>,
) -> Result<Response, Refused> {
    let known = |text: &str| {
        let (boot, number) = text.split_once('.')?;
        Some((boot.parse().ok()?, number.parse().ok()?))
    };
    let (boot, after) = match &wanted.after {
        None => (0, 0),
        Some(text) => known(text)
            .ok_or_else(|| Refused::bad(format!("after={text}: expected BOOT.NUMBER")))?,
    };
    let wait = wanted.wait.unwrap_or_default();
    if wait > LONGEST_WAIT {
        return Err(Refused::bad(format!("wait={wait}: expected at most {LONGEST_WAIT} seconds")));
    }
    let (boot, events) =
        visit.site.monitor.events(boot, after, Duration::from_secs(wait.into())).await;
    let events = events.iter().map(|event| Event::new(visit.site.config.node, boot, event));
    Ok(Answer::json(&Log { boot, events: events.collect() }).to(&visit.headers))
}

/// Whether the process lives. It does not depend on anything else.
#[utoipa::path(get, path = "/healthz", tag = "node", security((), ("token" = [])), responses(
    (status = 200, body = String, content_type = "text/plain"),
))]
pub(crate) async fn alive() -> &'static str {
    "ok\n"
}

/// Whether this node serves, or why not: its loop turns and its disk takes writes.
#[utoipa::path(get, path = "/readyz", tag = "node", security((), ("token" = [])), responses(
    (status = 200, body = String, content_type = "text/plain"),
    (status = 503, body = String, content_type = "text/plain"),
))]
pub(crate) async fn ready(State(site): State<Arc<Site>>) -> Response {
    match site.monitor.trouble().await {
        None => "ok\n".into_response(),
        Some(trouble) => (StatusCode::SERVICE_UNAVAILABLE, format!("{trouble}\n")).into_response(),
    }
}

/// What runs here.
#[derive(Serialize, ToSchema)]
pub(crate) struct Version {
    version: &'static str,
    revision: &'static str,
    protocol: u32,
    node: String,
}

/// The version of this node.
#[utoipa::path(get, path = "/version", tag = "node", security((), ("token" = [])), responses((status = 200, body = Version)))]
pub(crate) async fn version(State(site): State<Arc<Site>>, headers: HeaderMap) -> Response {
    let version = Version {
        version: env!("CARGO_PKG_VERSION"),
        revision: site.config.revision,
        protocol: PROTOCOL_VERSION,
        node: site.config.node.to_string(),
    };
    Answer::json(&version).to(&headers)
}
