//! Jobs: their states, results and rejected rows.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cortado_engine::csv::FormulaGuard;
use cortado_engine::{Budget, Plan, RECEIPT_FILE};
use cortado_protocol::JobId;
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus, ListedJob, Manifest, ResultFile};
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::listing::{JobRow, Listing};
use cortado_protocol::rights::Role;
use cortado_report::{Job, Rejected};
use cortado_sdk::streams::await_cancelled;
use cortado_session::inside::Inside;
use futures_util::{TryStreamExt, stream};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::answer::{Answer, JSON, Problem, Refused};
use crate::cache::SHORT;
use crate::site::Site;
use crate::visit::{Holder, Params, Visit};

/// Most jobs of a listing. Streams are found in it, so it has room for more jobs than a node keeps.
const JOBS: usize = 50_000;

/// All jobs that live members know, in the order of their ids; streams are among them.
async fn all<Row: JobRow>(site: Arc<Site>) -> Result<Arc<Listing<Row>>, Refused> {
    let mut all = Listing::default();
    loop {
        let (answer, tail) = site.ask(Row::request(all.after())).await?;
        let page = Row::page(answer).map_err(|other| Refused::unexpected(&other))?;
        if all.add(page, &tail) || all.jobs.len() > JOBS {
            return Ok(Arc::new(all));
        }
    }
}

/// The state of all jobs and streams, without their progress.
pub(crate) async fn states(site: &Arc<Site>) -> Result<Arc<Listing<ListedJob>>, Refused> {
    site.cache.job_states.get("states", SHORT, all(Arc::clone(site))).await
}

/// The same, with all that happened before this call.
pub(crate) async fn fresh_states(site: &Arc<Site>) -> Result<Arc<Listing<ListedJob>>, Refused> {
    site.cache.job_states.fresh("states", all(Arc::clone(site))).await
}

/// Reads the id of a job, and checks whether the caller may look at it. Readers share answers; clients see only
/// their own jobs.
async fn seen_job(Visit { site, caller, .. }: &Visit, id: &str) -> Result<JobId, Refused> {
    let job = job_id(id)?;
    if !matches!(caller.role, Role::Admin | Role::Reader) {
        site.inside()?.acting_as(caller.clone()).ask(status_request(job)).await?;
    }
    Ok(job)
}

/// Reads a job's id.
pub(crate) fn job_id(text: &str) -> Result<JobId, Refused> {
    let parsed = text.parse::<uuid::Uuid>();
    let id = parsed.map_err(|_| Refused::bad(format!("'{text}' is no job id: expected a UUID")))?;
    Ok(JobId(id.as_u128()))
}

fn status_request(job: JobId) -> ClientRequest {
    ClientRequest::Status { job, wait_ms: 0 }
}

/// Sends a request whose answer is the status of a job.
async fn status(inside: &Inside, request: ClientRequest) -> Result<JobStatus, Refused> {
    match inside.ask(request).await? {
        (ClientResponse::Status(status), _) => Ok(status),
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

pub(crate) async fn spec(site: &Site, job: JobId) -> Result<(JobSpec, Rules), Refused> {
    match site.ask(ClientRequest::Spec(job)).await? {
        (ClientResponse::Spec(spec, rules), _) => Ok((spec, rules)),
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

/// Which job is asked for.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct Named {
    /// The job's id.
    #[param(pattern = "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")]
    id: String,
}

/// All jobs, streams among them.
#[utoipa::path(get, path = "/api/v1/jobs", tag = "jobs", responses(
    (status = 200, body = [Job]),
    (status = 503, body = Problem, description = "the node reads its log, or stops"),
))]
pub(crate) async fn jobs(visit: Visit) -> Result<Response, Refused> {
    let ask = |site: Arc<Site>, caller| async move {
        let all = site.cache.jobs.get("jobs", SHORT, all(Arc::clone(&site))).await?;
        let sees = site.sight(&caller).await?;
        let seen = all.jobs.iter().filter(|status| sees(status.job, &status.owner));
        Ok(Answer::json(&seen.map(Job::from).collect::<Vec<_>>()))
    };
    visit.answer(&visit.question("jobs"), ask).await
}

/// One job.
#[utoipa::path(get, path = "/api/v1/jobs/{id}", tag = "jobs", params(Named), responses(
    (status = 200, body = Job),
))]
pub(crate) async fn job(visit: Visit, Path(named): Path<Named>) -> Result<Response, Refused> {
    let id = seen_job(&visit, &named.id).await?;
    let ask = |site: Arc<Site>, _| async move {
        Ok(Answer::json(&Job::from(&status(site.inside()?, status_request(id)).await?)))
    };
    visit.answer(&format!("job {id}"), ask).await
}

/// Rejected rows of a job, at most 1,000 of each table.
#[utoipa::path(get, path = "/api/v1/jobs/{id}/rejects", tag = "jobs", params(Named), responses(
    (status = 200, body = [Rejected]),
    (status = 409, body = Problem, description = "the job has failed or was cancelled"),
))]
pub(crate) async fn rejects(visit: Visit, Path(named): Path<Named>) -> Result<Response, Refused> {
    let (site, job) = (&visit.site, seen_job(&visit, &named.id).await?);
    let mut all = Vec::new();
    for (table, files) in (0u16..).zip(&spec(site, job).await?.0.tables) {
        match site.ask(ClientRequest::Rejects { job, table }).await? {
            (ClientResponse::Rejects(rejects), _) => {
                all.extend(rejects.into_iter().map(|reject| Rejected::of(&files.name, reject)));
            }
            (other, _) => return Err(Refused::unexpected(&other)),
        }
    }
    Ok(Answer::json(&all).to(&visit.headers))
}

/// How long a cancellation waits for the end of a stream with views.
const STREAM_END: Duration = Duration::from_secs(8);

/// Cancels a job, and returns its state. A stream with views ends, and its views stay readable.
#[utoipa::path(post, path = "/api/v1/jobs/{id}/cancel", tag = "jobs", params(Named), responses(
    (status = 200, body = Job),
    (status = 403, body = Problem, description = "the job belongs to another client"),
))]
pub(crate) async fn cancel(
    Holder(Visit { site, caller, headers, .. }): Holder,
    Path(Named { id }): Path<Named>,
) -> Result<Response, Refused> {
    let id = job_id(&id)?;
    let inside = &site.inside()?.acting_as(caller);
    let cancelled = status(inside, ClientRequest::Cancel(id)).await?;
    let status =
        await_cancelled(cancelled, STREAM_END, || status(inside, status_request(id))).await;
    site.cache.job_changed();
    Ok(Answer::json(&Job::from(&status?)).to(&headers))
}

/// Deletes a job that has ended, with its result.
#[utoipa::path(delete, path = "/api/v1/jobs/{id}", tag = "jobs", params(Named), responses(
    (status = 204, description = "it is gone"),
    (status = 403, body = Problem, description = "the job belongs to another client"),
    (status = 409, body = Problem, description = "the job has not ended, is a stream, or has stored rows"),
    (status = 503, body = Problem, description = "too few members agree now"),
))]
pub(crate) async fn delete(
    Holder(Visit { site, caller, .. }): Holder,
    Path(Named { id }): Path<Named>,
) -> Result<StatusCode, Refused> {
    let id = job_id(&id)?;
    if id.writes_table() {
        return super::sql::delete_load(&site, caller, id).await.map(|()| StatusCode::NO_CONTENT);
    }
    let answered = site.inside()?.acting_as(caller).ask(ClientRequest::Delete(id)).await?;
    site.cache.job_changed();
    match answered {
        (ClientResponse::Accepted, _) => Ok(StatusCode::NO_CONTENT),
        (other, _) => Err(Refused::unexpected(&other)),
    }
}

/// The form of a result's file.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Form {
    /// Puts an apostrophe before each text that a spreadsheet would run as a formula. The receipt names the bytes
    /// without them.
    spreadsheet: Option<bool>,
}

/// A file of a result: the job's `files` contain its name.
#[utoipa::path(get, path = "/api/v1/jobs/{id}/results/{file}", tag = "jobs",
    params(
        Named,
        ("file" = String, Path, description = "the file's name, for example `q1.csv`"),
        Form,
    ),
    responses(
        (status = 200, body = String, content_type = "text/csv"),
        (status = 404, body = Problem, description = "there is no such job or file"),
        (status = 409, body = Problem, description = "the job has no result"),
    )
)]
pub(crate) async fn result(
    visit: Visit,
    Path((id, name)): Path<(String, String)>,
    Params(Form { spreadsheet }): Params<Form>,
) -> Result<Response, Refused> {
    let id = seen_job(&visit, &id).await?;
    let Visit { site, caller, .. } = visit;
    let status = status(site.inside()?, status_request(id)).await?;
    let Some(Manifest::Done { files, .. }) = &status.manifest else {
        let why = status.waits_for.as_deref().unwrap_or("it has none");
        let message = format!("job {id} has no result: {why}");
        return Err(Refused::new(StatusCode::CONFLICT, message));
    };
    let Some(at) = files.iter().position(|file| file.name == name) else {
        return Err(Refused::not_found(format!("job {id} has no file '{name}'")));
    };
    let start = files[..at].iter().map(|file| file.bytes).sum();
    let guard = match spreadsheet {
        Some(true) => {
            let plan = plan(&site, id).await?.ok_or_else(|| {
                Refused::new(StatusCode::CONFLICT, format!("the plan of job {id} can't be read"))
            })?;
            FormulaGuard::of_output(&plan, &name)
        }
        _ => None,
    };
    let is_private = |plan: Plan| !plan.stored().is_empty() || !plan.streams().is_empty();
    if caller.name.is_empty()
        && name != RECEIPT_FILE
        && plan(&site, id).await?.is_some_and(is_private)
    {
        let message = "this result has rows of tables or events, so it takes a token: send `Authorization: Bearer TOKEN`";
        return Err(Refused::new(StatusCode::UNAUTHORIZED, message));
    }
    Ok(download(site, id, &files[at], start, guard))
}

/// The plan of a job; `None` if it is that of a stream.
async fn plan(site: &Site, job: JobId) -> Result<Option<Plan>, Refused> {
    let text = spec(site, job).await?.0.plan_toml;
    let parse = move || Plan::parse_within(&text, Budget::ACCEPTED).ok();
    Ok(tokio::task::spawn_blocking(parse).await.map_err(std::io::Error::other)?)
}

/// Sends a file, which begins at a place of the result, chunk by chunk.
fn download(
    site: Arc<Site>,
    job: JobId,
    file: &ResultFile,
    start: u64,
    mut guard: Option<FormulaGuard>,
) -> Response {
    let end = start + file.bytes;
    let parts = stream::try_unfold((site, start), move |(site, at)| async move {
        if at >= end {
            return Ok::<_, std::io::Error>(None);
        }
        let chunk = at / CHUNK_BYTES as u64;
        let broken = |why: &str| std::io::Error::other(why.to_owned());
        let inside = site.inside().map_err(|_| broken("the node stops"))?;
        let answer = inside.ask(ClientRequest::Result { job, chunk }).await;
        let (_, bytes) = answer.map_err(|error| broken(&error.message))?;
        let skipped = usize::try_from(at % CHUNK_BYTES as u64).unwrap_or(usize::MAX);
        let wanted = usize::try_from(end - at).unwrap_or(usize::MAX);
        if bytes.len() <= skipped {
            return Err(broken("a chunk of the result is too short"));
        }
        let bytes: Bytes = bytes.slice(skipped..bytes.len().min(skipped.saturating_add(wanted)));
        let next = at + bytes.len() as u64;
        Ok(Some((bytes, (site, next))))
    });
    let kind = match file.name.rsplit_once('.') {
        Some((_, "csv")) => HeaderValue::from_static("text/csv; charset=utf-8"),
        Some((_, "json")) => JSON,
        _ => HeaderValue::from_static("application/octet-stream"),
    };
    let plain = |c: char| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '_' };
    let name: String = file.name.chars().map(plain).collect();
    let disposition = HeaderValue::from_str(&format!("attachment; filename=\"{name}\""));
    let disposition = disposition.unwrap_or(HeaderValue::from_static("attachment"));
    let length = guard.is_none().then(|| [(CONTENT_LENGTH, HeaderValue::from(file.bytes))]);
    let parts = parts.map_ok(move |bytes| match &mut guard {
        Some(guard) => {
            let mut safe = Vec::with_capacity(bytes.len());
            guard.push(&bytes, &mut safe);
            safe.into()
        }
        None => bytes,
    });
    ([(CONTENT_TYPE, kind), (CONTENT_DISPOSITION, disposition)], length, Body::from_stream(parts))
        .into_response()
}
