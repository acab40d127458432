//! Finds a stream by its name.
//!
//! The list of jobs is cached, and a name may have got a new stream since. So no request is refused by the cached
//! list alone.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::listing::Listing;
use cortado_protocol::rights::{Caller, Right};
use cortado_report::{newest, of_name};

use crate::answer::Refused;
use crate::jobs;
use crate::site::Site;

/// Who asks for a stream.
#[derive(Clone, Copy)]
pub(crate) enum Asker<'c> {
    /// A caller that needs this right to it. A client may leave its own name out of the stream's.
    Caller(&'c Caller, Right),
    /// A publisher whose token has exactly this name.
    Publisher,
}

/// The job of a stream, if the caller has this right to it.
pub(crate) async fn find(
    site: &Arc<Site>,
    caller: &Caller,
    name: &str,
    right: Right,
) -> Result<JobId, Refused> {
    Ok(listed(site, Asker::Caller(caller, right), name).await?.job)
}

/// The stream with a name.
pub(crate) async fn listed(
    site: &Arc<Site>,
    asker: Asker<'_>,
    name: &str,
) -> Result<ListedJob, Refused> {
    match pick(&*jobs::states(site).await?, asker, name) {
        Ok(stream) if stream.state == JobState::Running => Ok(stream),
        _ => listed_now(site, asker, name).await,
    }
}

/// The same, by a fresh list.
pub(crate) async fn listed_now(
    site: &Arc<Site>,
    asker: Asker<'_>,
    name: &str,
) -> Result<ListedJob, Refused> {
    pick(&*jobs::fresh_states(site).await?, asker, name)
}

fn pick(all: &Listing<ListedJob>, asker: Asker<'_>, name: &str) -> Result<ListedJob, Refused> {
    let stream = match asker {
        Asker::Caller(caller, _) => newest(&all.jobs, name, &caller.name),
        Asker::Publisher => of_name(&all.jobs, name),
    };
    // A producer would give its events up after a 404 or a 409.
    if let Some(gap) = &all.gap
        && stream.is_none_or(|stream| stream.state != JobState::Running)
    {
        return Err(ClientError::unavailable(gap.clone()).into());
    }
    let stream =
        stream.ok_or_else(|| Refused::not_found(format!("there is no stream '{name}'")))?;
    if let Asker::Caller(caller, right) = asker {
        caller.may_with(right, &stream.owner)?;
    }
    Ok(stream.clone())
}

/// Whether a refusal may be that of a stream whose name belongs to another one by now.
pub(crate) fn may_be_replaced(status: StatusCode) -> bool {
    matches!(status, StatusCode::NOT_FOUND | StatusCode::CONFLICT)
}

/// Repeats a request that reads from a stream, if it was refused and the streams have changed.
pub(crate) async fn again_if_replaced(
    State(site): State<Arc<Site>>,
    request: Request,
    next: Next,
) -> Response {
    if !request.method().is_safe() || !request.uri().path().starts_with("/api/v1/streams/") {
        return next.run(request).await;
    }
    let (parts, _) = request.into_parts();
    let request = || Request::from_parts(parts.clone(), Body::empty());
    let before = jobs::states(&site).await.ok();
    let response = next.clone().run(request()).await;
    if !may_be_replaced(response.status()) || jobs::fresh_states(&site).await.ok() == before {
        return response;
    }
    next.run(request()).await
}
