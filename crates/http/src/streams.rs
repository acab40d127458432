//! Streams: their names, status and outputs.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{Cursor, Place, StreamRequest, StreamResponse, StreamStatus};
use cortado_protocol::view::{ViewRequest, ViewResponse, ViewStatus};
use cortado_report::{MetricFilter, News, Stream, StreamName, latest_metrics, object_of};
use cortado_session::GrantedStream;
use cortado_stream::StreamPlan;
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use utoipa::{IntoParams, ToSchema};

use crate::answer::{Answer, Problem, Refused};
use crate::feed::{Item, Sent, latest, rows};
use crate::names::{Purpose, find, rights_of};
use crate::reader::Reader;
use crate::site::Site;
use crate::visit::{Params, Visit};
use crate::{cache, jobs};

/// The name and the id of the last server-sent event.
const ENDED: &str = "ended";
/// The number of output batches behind a reader's cursor that were retired before it has read them.
const GONE_BATCHES: HeaderName = HeaderName::from_static("cortado-gone-batches");

/// How often a client or a member that follows an output has its right checked again.
const RECHECK: Duration = Duration::from_secs(1);

/// The plan of a stream.
pub(crate) async fn plan(site: &Arc<Site>, job: JobId) -> Result<Arc<StreamPlan>, Refused> {
    let owned_site = Arc::clone(site);
    let ask = async move {
        let (spec, rules) = jobs::spec(&owned_site, job).await?;
        let parse = move || StreamPlan::parse_under(&spec.plan_toml, rules).ok().map(Arc::new);
        let plan = tokio::task::spawn_blocking(parse).await.ok().flatten();
        plan.ok_or_else(|| Refused::new(StatusCode::BAD_GATEWAY, "this node can't read the plan"))
    };
    site.cache.plans.get(&job.to_string(), cache::FOREVER, ask).await
}

/// The status of a stream, from its coordinator.
pub(crate) async fn status_of(site: &Site, job: JobId) -> Result<StreamStatus, Refused> {
    match site.ask(ClientRequest::Stream(job, StreamRequest::Status)).await? {
        (ClientResponse::Stream(StreamResponse::Status(status)), tail) => {
            Ok(status.with_tail(&tail))
        }
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

/// The views of a stream; `None` if it has no columns.
async fn views(site: &Arc<Site>, job: JobId) -> Result<Option<Vec<ViewStatus>>, Refused> {
    if !plan(site, job).await?.has_columns() {
        return Ok(None);
    }
    match site.ask(ClientRequest::Stream(job, StreamRequest::View(ViewRequest::List))).await? {
        (ClientResponse::Stream(StreamResponse::View(ViewResponse::Views(views))), _) => {
            Ok(Some(views))
        }
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

/// The names of a stream's outputs, and of the views among them.
async fn outputs(
    site: &Arc<Site>,
    job: JobId,
) -> Result<(Vec<String>, Option<Vec<String>>), Refused> {
    let (plan, views) = (plan(site, job).await?, views(site, job).await?);
    let views: Option<Vec<_>> =
        views.map(|views| views.into_iter().map(|view| view.name).collect());
    Ok((views.iter().flatten().cloned().chain(plan.outputs().map(str::to_owned)).collect(), views))
}

/// How long the list of a client waits for its grants.
const GRANTS_TIME: Duration = Duration::from_secs(2);

/// The streams, by name, with their outputs.
#[utoipa::path(get, path = "/api/v1/streams", tag = "streams", responses(
    (status = 200, body = [StreamName]),
    (status = 503, body = Problem, description = "the node reads its log, or stops"),
))]
pub(crate) async fn streams(visit: Visit) -> Result<Response, Refused> {
    let ask = |site, caller| async move {
        let mut all = seen_streams(&site, &caller).await?;
        for stream in &mut all {
            // If the stream does not answer now, its outputs are not known.
            (stream.outputs, stream.views) = outputs(&site, stream.job).await.unwrap_or_default();
        }
        all.extend(granted_streams(&site, &caller, &all).await?);
        all.sort_by(|a, b| a.stream.cmp(&b.stream));
        Ok(Answer::json(&all))
    };
    visit.answer(&visit.question("streams"), ask).await
}

/// The streams that only grants show to a caller, with the outputs that it may read.
async fn granted_streams(
    site: &Arc<Site>,
    caller: &Caller,
    seen: &[StreamName],
) -> Result<Vec<StreamName>, Refused> {
    let mut all = Vec::new();
    let rights = match caller.role {
        Role::Member => rights_of(site, caller).await?,
        // A client gets its own streams also while the catalog does not answer.
        Role::Client => match tokio::time::timeout(GRANTS_TIME, rights_of(site, caller)).await {
            Ok(Ok(rights)) => rights,
            _ => return Ok(all),
        },
        _ => return Ok(all),
    };
    let jobs = jobs::states(site).await?;
    for GrantedStream { job, name, is_readable, views } in rights.streams() {
        let is_new = seen.iter().all(|own| own.job != job);
        let Some(listed) = jobs.jobs.iter().find(|listed| is_new && listed.job == job) else {
            continue;
        };
        let (mut outputs, known) = outputs(site, job).await.unwrap_or_default();
        let is_view = |output| known.iter().flatten().any(|view| *view == output);
        outputs.retain(|output| views.contains(output) || is_readable && !is_view(output.clone()));
        all.push(StreamName {
            stream: name,
            job,
            state: listed.state.name(),
            outputs,
            views: known.map(|_| views),
        });
    }
    Ok(all)
}

/// The streams that the caller's role lets it look at.
pub(crate) async fn seen_streams(
    site: &Arc<Site>,
    caller: &Caller,
) -> Result<Vec<StreamName>, Refused> {
    let all = jobs::states(site).await?;
    let sees = site.sight(caller).await?;
    let seen = all.jobs.iter().filter(|status| sees(status.job, &status.owner)).cloned();
    Ok(cortado_report::streams(&seen.collect::<Vec<_>>()))
}

/// The status of a stream.
#[utoipa::path(get, path = "/api/v1/streams/{name}/status", tag = "streams",
    params(("name" = String, Path, description = "its name")),
    responses(
        (status = 200, body = Stream),
    )
)]
pub(crate) async fn status(visit: Visit, Path(name): Path<String>) -> Result<Response, Refused> {
    let job = find(&visit, &name, Purpose::Look).await?;
    let ask = |site: Arc<Site>, _| async move {
        let stream = Stream::new(&name, job, &status_of(&site, job).await?);
        Ok(Answer::json(&stream.with_views(views(&site, job).await?)))
    };
    visit.answer(&format!("status {job}"), ask).await
}

/// Which metrics are wanted.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct MetricsQuery {
    /// Only of this region.
    region: Option<String>,
    /// Only of this day, for example `2026-01-31`.
    date: Option<String>,
    /// Only the part of this source.
    source: Option<String>,
}

/// The current daily metrics: the last revision of each.
#[utoipa::path(get, path = "/api/v1/streams/{name}/metrics", tag = "streams",
    params(("name" = String, Path, description = "the stream's name"), MetricsQuery),
    responses(
        (status = 200, body = [Object]),
        (status = 400, body = Problem, description = "a parameter is wrong"),
        (status = 404, body = Problem, description = "there is no such stream, or it has no such output"),
    )
)]
pub(crate) async fn metrics(
    visit: Visit,
    Path(name): Path<String>,
    Params(MetricsQuery { region, date, source }): Params<MetricsQuery>,
) -> Result<Response, Refused> {
    let job = find(&visit, &name, Purpose::Look).await?;
    let ask = metric_rows(Arc::clone(&visit.site), job);
    let all = visit.site.cache.metrics.get(&job.to_string(), cache::SHORT, ask).await?;
    let fields = [("region", region), ("date", date)];
    let fields = fields.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?)));
    let wanted = MetricFilter { fields: fields.collect(), source };
    Ok(Answer::json(&latest_metrics(all.iter().cloned(), &wanted)).to(&visit.headers))
}

/// All metrics in their last revision. As long as there are requests from time to time, only new
/// ones are read.
async fn metric_rows(site: Arc<Site>, job: JobId) -> Result<Arc<Vec<Map<String, Value>>>, Refused> {
    let plan = plan(&site, job).await?;
    let output = plan.rollup_outputs().next();
    let output = output.ok_or_else(|| Refused::not_found("this stream has no metrics"))?;
    let inside = site.inside()?;
    let mut known = site.rollups.of(job).lock_owned().await;
    loop {
        let answer = rows(inside, job, output, known.cursor.clone()).await?;
        let new = answer.rows.iter().filter_map(object_of);
        let all = std::mem::take(&mut known.rows).into_iter().chain(new);
        known.rows = latest_metrics(all, &MetricFilter::default());
        let more = answer.cursor != known.cursor;
        known.cursor = answer.cursor;
        if !more {
            return Ok(Arc::new(known.rows.clone()));
        }
    }
}

/// An event that is not counted.
#[derive(Serialize, ToSchema)]
pub(crate) struct Dead {
    /// Why.
    reason: String,
    /// Where in the event the reason is: a JSON Pointer, or nothing.
    path: String,
    /// The line as it was sent; bytes that are no UTF-8 are replaced.
    raw: String,
}

/// A dead letter, with its event.
#[utoipa::path(get, path = "/api/v1/streams/{name}/dead/{id}", tag = "streams",
    params(
        ("name" = String, Path, description = "the stream's name"),
        ("id" = String, Path, description = "`dead_id` of its row"),
    ),
    responses(
        (status = 200, body = Dead),
        (status = 404, body = Problem, description = "there is no such stream or dead letter"),
    )
)]
pub(crate) async fn dead(
    visit: Visit,
    Path((name, id)): Path<(String, String)>,
) -> Result<Response, Refused> {
    let job = find(&visit, &name, Purpose::Look).await?;
    let Visit { site, caller, headers, .. } = visit;
    let place = Place::from_text(&id);
    let place =
        place.ok_or_else(|| Refused::not_found(format!("there is no dead letter '{id}'")))?;
    // At such a place is a row of any output, which may be that of a view.
    if place.edge.is_output()
        && matches!(caller.role, Role::Client | Role::Member)
        && site.local_rights(&caller).await?.owns(job) != Some(true)
    {
        let message = "only the stream's owner gets a row that was not delivered; read its output";
        return Err(Refused::new(StatusCode::FORBIDDEN, message));
    }
    match site.ask(ClientRequest::Stream(job, StreamRequest::Dead(place))).await? {
        (ClientResponse::Stream(StreamResponse::Dead { reason, path }), raw) => {
            let raw = String::from_utf8_lossy(&raw).into_owned();
            Ok(Answer::json(&Dead { reason, path, raw }).to(&headers))
        }
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

/// Where a reader begins.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct From {
    /// The cursor of the last row that is known; `latest` for the newest rows; all rows without it. A header
    /// `Last-Event-ID` counts more.
    after: Option<String>,
    /// Whether lists of events are left out, which may be long.
    #[serde(default)]
    brief: bool,
}

/// The rows of an output, each with its cursor: those that there are as lines of JSON, or, with `Accept:
/// text/event-stream`, also those that come, until the event `ended`. If rows behind the cursor are
/// retired, the header `Cortado-Gone-Batches` or an event `gone` says so.
#[utoipa::path(get, path = "/api/v1/streams/{name}/{output}", tag = "streams",
    params(
        ("name" = String, Path, description = "the stream's name"),
        ("output" = String, Path, description = "for example `analytics.window`, or the name of a view"),
        From,
    ),
    responses(
        (status = 200, content((String = "application/x-ndjson"), (String = "text/event-stream"))),
        (status = 204, description = "`Last-Event-ID` is `ended`: the reader has all rows"),
        (status = 400, body = Problem, description = "a parameter is wrong"),
        (status = 404, body = Problem, description = "there is no such stream or output"),
        (status = 409, body = Problem, description = "the stream was cancelled"),
    )
)]
pub(crate) async fn output(
    visit: Visit,
    Path((name, output)): Path<(String, String)>,
    Params(from): Params<From>,
) -> Result<Response, Refused> {
    let (site, headers) = (Arc::clone(&visit.site), &visit.headers);
    let job = find(&visit, &name, Purpose::Output(&output)).await?;
    let (outputs, _) = outputs(&site, job).await?;
    if !outputs.contains(&output) {
        let names = outputs.join(", ");
        return Err(Refused::not_found(format!("there is no output '{output}': expected {names}")));
    }
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    if last == Some(ENDED) {
        // An EventSource reconnects after each body, until it gets this status (WHATWG HTML §9.2).
        return Ok((StatusCode::NO_CONTENT, [(CACHE_CONTROL, "no-store")]).into_response());
    }
    let after = match last.or(from.after.as_deref()) {
        None => Some(Cursor::default()),
        Some("latest") => None,
        Some(text) => {
            let cursor = Cursor::from_text(text);
            Some(cursor.ok_or_else(|| Refused::bad(format!("'{text}' is no cursor")))?)
        }
    };
    let accepts =
        |value: &HeaderValue| value.to_str().is_ok_and(|v| v.contains("text/event-stream"));
    if headers.get_all(ACCEPT).iter().any(accepts) {
        let followed = output.clone();
        let revoked = async move {
            tokio::select! {
                _ = visit.site.until_revoked(&visit.token) => {}
                () = until_refused(&visit, &name, job, &followed) => {}
            }
        };
        return live(&site, revoked, job, output, after, from.brief);
    }
    let has_cursor = after.as_ref().is_some_and(|after| *after != Cursor::default());
    let after = match after {
        Some(cursor) => cursor,
        None => latest(site.inside()?, job).await?,
    };
    lines(site, job, output, after, has_cursor, from.brief).await
}

/// Ends when a client or a member has no right to an output any more.
async fn until_refused(visit: &Visit, name: &str, job: JobId, output: &str) {
    let Visit { site, caller, .. } = visit;
    if matches!(caller.role, Role::Admin | Role::Reader) {
        return std::future::pending().await;
    }
    let is_allowed = || async {
        // An owner also follows a stream that is renamed, and needs no majority.
        site.local_rights(caller).await.is_ok_and(|rights| rights.owns(job) == Some(true))
            || find(visit, name, Purpose::Output(output)).await.is_ok_and(|found| found == job)
    };
    loop {
        tokio::time::sleep(RECHECK).await;
        if tokio::time::timeout(5 * RECHECK, is_allowed()).await != Ok(true) {
            return;
        }
    }
}

/// Rows as they are published, until the client's token or grant is `revoked`.
fn live(
    site: &Site,
    revoked: impl Future<Output = ()> + Send + 'static,
    job: JobId,
    output: String,
    after: Option<Cursor>,
    is_brief: bool,
) -> Result<Response, Refused> {
    let inside = site.inside()?;
    let feed = site.feeds.of(inside, job, &output);
    let reader = Reader::new(inside.clone(), job, output, feed, after);
    let events = stream::unfold(Some(reader), move |reader| async move {
        let mut reader = reader?;
        let (event, next) = match reader.next().await {
            Some(Ok(Item::Row(row))) => {
                let event = Event::default().id(row.cursor.as_str()).data(row.text(is_brief));
                (event, Some(reader))
            }
            Some(Ok(Item::Gone(gap))) => {
                let data = json!({ "batches": gap.batches }).to_string();
                (Event::default().event("gone").data(data), Some(reader))
            }
            // The client reconnects with its cursor after the given pause.
            Some(Err(error)) => (Event::default().comment(error.message.replace('\n', " ")), None),
            // An EventSource drops an event without data.
            None => (Event::default().event(ENDED).id(ENDED).data("{}"), None),
        };
        Some((Ok::<_, Infallible>(event), next))
    });
    let mut response = Sse::new(events.take_until(Box::pin(revoked)))
        .keep_alive(KeepAlive::default())
        .into_response();
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

/// The present rows. They have no gap: the body ends before one, and the reader's next request is told of it.
async fn lines(
    site: Arc<Site>,
    job: JobId,
    output: String,
    after: Cursor,
    has_cursor: bool,
    is_brief: bool,
) -> Result<Response, Refused> {
    let first = rows(site.inside()?, job, &output, after.clone()).await?;
    let gone = first.gap().filter(|_| has_cursor).map(|gap| [(GONE_BATCHES, gap.batches)]);
    let state = (News::after(after.clone()), after, Some(first));
    let parts = stream::try_unfold(state, move |(mut news, at, answer)| {
        let (site, output) = (Arc::clone(&site), output.clone());
        async move {
            let answer = match answer {
                Some(answer) => answer,
                None => {
                    let stops = |_| std::io::Error::other("the node stops");
                    let inside = site.inside().map_err(stops)?;
                    let answer = rows(inside, job, &output, at.clone()).await;
                    let answer = answer.map_err(|error| std::io::Error::other(error.message))?;
                    if answer.gone > 0 {
                        return Ok(None);
                    }
                    answer
                }
            };
            if answer.cursor == at {
                return Ok::<_, std::io::Error>(None);
            }
            let mut text = String::new();
            for line in news.take(answer.rows, &answer.cursor) {
                text.push_str(Sent::new(line).text(is_brief));
                text.push('\n');
            }
            Ok(Some((text, (news, answer.cursor, None))))
        }
    });
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static("application/x-ndjson")),
        (CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ];
    Ok((headers, gone, Body::from_stream(parts)).into_response())
}
