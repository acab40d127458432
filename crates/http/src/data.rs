//! `/data`: the newest windows and totals of a stream, from what this node keeps of them.

use std::sync::Arc;

use axum::response::Response;
use cortado_protocol::JobId;
use cortado_protocol::rights::Caller;
use cortado_report::Events;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use utoipa::IntoParams;

use crate::answer::{Answer, Problem, Refused};
use crate::names::{Purpose, find};
use crate::site::Site;
use crate::streams::{plan, seen_streams, status_of};
use crate::visit::{Params, Visit};

/// Which stream is wanted.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DataQuery {
    /// Its name; by default `events`, or else the first stream by name.
    stream: Option<String>,
}

/// The newest window of a stream; `windows`: the newest ones, oldest first; `totals`: its events by what
/// became of them.
#[utoipa::path(get, path = "/data", tag = "streams", params(DataQuery), responses(
    (status = 200, body = Object),
    (status = 400, body = Problem, description = "a parameter is wrong"),
))]
pub(crate) async fn data(
    visit: Visit,
    Params(wanted): Params<DataQuery>,
) -> Result<Response, Refused> {
    let name = match wanted.stream {
        Some(name) => name,
        None => default_stream(&visit.site, &visit.caller).await?,
    };
    let job = find(&visit, &name, Purpose::Look).await?;
    visit.answer(&format!("data {job} {name}"), |site, _| newest_windows(site, name, job)).await
}

async fn newest_windows(site: Arc<Site>, name: String, job: JobId) -> Result<Answer, Refused> {
    let plan = plan(&site, job).await?;
    let none = || Refused::not_found("this stream has no windows");
    let output = plan.window_outputs().next().ok_or_else(none)?.to_owned();
    let windows = site.feeds.of(site.inside()?, job, &output).windows().await?;
    // A coordinator that has just begun does not know the totals yet.
    let totals = status_of(&site, job).await.ok().map(|status| Events::from(status.events));
    let mut data: Map<String, Value> = windows.last().cloned().unwrap_or_default();
    data.insert("stream".into(), name.into());
    data.insert("totals".into(), json!(totals));
    data.insert("windows".into(), windows.into_iter().map(Value::Object).collect());
    Ok(Answer::json(&data))
}

async fn default_stream(site: &Arc<Site>, caller: &Caller) -> Result<String, Refused> {
    let mut all = seen_streams(site, caller).await?;
    let at = all.iter().position(|named| named.stream == "events").unwrap_or_default();
    if all.is_empty() {
        return Err(Refused::not_found("there is no stream"));
    }
    Ok(all.swap_remove(at).stream)
}
