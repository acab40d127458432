//! Finds a stream by its name.
//!
//! The list of jobs is cached, and a name may have got a new stream since. So no request is refused by the cached
//! list alone. Each request is checked against this node's replica of the catalog, so owners and posts need no majority. What
//! that refuses, a grant may allow: the catalog's leader is asked about that.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use cortado_engine::sql::Privileges;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::listing::Listing;
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_report::{newest, of_name};
use cortado_session::{Options, OwnFiles, Session, StreamRights};

use crate::answer::Refused;
use crate::jobs;
use crate::site::Site;
use crate::visit::Visit;

/// Who asks for a stream.
#[derive(Clone, Copy)]
pub(crate) enum Asker<'c> {
    /// A caller with its purpose. A client may leave its own name out of the stream's.
    Caller(&'c Caller, Purpose<'c>),
    /// A publisher whose token has exactly this name.
    Publisher,
}

/// What a caller wants of a stream.
#[derive(Clone, Copy)]
pub(crate) enum Purpose<'p> {
    Post,
    /// To read its status, its metrics or a dead letter.
    Look,
    Output(&'p str),
}

/// The job of a stream, if the caller may use it so.
pub(crate) async fn find(
    visit: &Visit,
    name: &str,
    purpose: Purpose<'_>,
) -> Result<JobId, Refused> {
    Ok(listed(&visit.site, Asker::Caller(&visit.caller, purpose), name).await?.job)
}

/// The stream with a name.
pub(crate) async fn listed(
    site: &Arc<Site>,
    asker: Asker<'_>,
    name: &str,
) -> Result<ListedJob, Refused> {
    match pick(site, &*jobs::states(site).await?, asker, name).await {
        Ok(stream) if stream.state == JobState::Running => Ok(stream),
        _ => listed_now(site, asker, name).await,
    }
}

/// The same, by a fresh list or by the present grants.
pub(crate) async fn listed_now(
    site: &Arc<Site>,
    asker: Asker<'_>,
    name: &str,
) -> Result<ListedJob, Refused> {
    let is_refused = |picked: &Result<_, Refused>| {
        picked.as_ref().is_err_and(|why| why.status() == StatusCode::FORBIDDEN)
    };
    if matches!(asker, Asker::Publisher | Asker::Caller(_, Purpose::Post))
        && let Ok(stream) = pick(site, &*jobs::fresh_states(site).await?, asker, name).await
        && stream.state == JobState::Running
    {
        return Ok(stream);
    }
    let is_likely = name.contains('.')
        || is_refused(&pick(site, &*jobs::states(site).await?, asker, name).await);
    if is_likely && let Some(stream) = granted(site, asker, name).await? {
        return Ok(stream);
    }
    let picked = pick(site, &*jobs::fresh_states(site).await?, asker, name).await;
    if !is_refused(&picked) {
        return picked;
    }
    if !is_likely && let Some(stream) = granted(site, asker, name).await? {
        return Ok(stream);
    }
    match asker {
        Asker::Caller(Caller { role: Role::Member, .. }, _) => Err(no_stream(name)),
        _ => picked,
    }
}

/// What the present grants give a caller.
pub(crate) async fn rights_of(site: &Site, caller: &Caller) -> Result<StreamRights, Refused> {
    let port = Arc::new(site.inside()?.acting_as(caller.clone()).for_session(None));
    let mut session =
        Session::new(port, Arc::new(OwnFiles), Arc::clone(&site.shared), Options::default());
    Ok(session.stream_rights().await.map_err(ClientError::from)?)
}

/// The stream that schemas and grants give a name.
async fn granted(
    site: &Arc<Site>,
    asker: Asker<'_>,
    name: &str,
) -> Result<Option<ListedJob>, Refused> {
    let job = match asker {
        Asker::Publisher => {
            Ok(rights_of(site, &Caller::new("", Role::Reader)).await?.in_schema(name))
        }
        Asker::Caller(caller, purpose) => {
            let rights = rights_of(site, caller).await?;
            match purpose {
                Purpose::Post => rights.stream(name, Privileges::INSERT),
                Purpose::Look => rights.stream(name, Privileges::SELECT),
                Purpose::Output(output) => rights.output(name, output),
            }
        }
    };
    let Some(job) = job.map_err(ClientError::from)? else { return Ok(None) };
    let among =
        |all: Arc<Listing<ListedJob>>| all.jobs.iter().find(|listed| listed.job == job).cloned();
    let listed = match among(jobs::states(site).await?) {
        Some(listed) if listed.state == JobState::Running => Some(listed),
        _ => among(jobs::fresh_states(site).await?),
    };
    let later =
        || ClientError::unavailable(format!("no node that has the stream '{name}' answers"));
    Ok(Some(listed.ok_or_else(later)?))
}

fn no_stream(name: &str) -> Refused {
    Refused::not_found(format!("there is no stream '{name}'"))
}

/// The stream with a name in a list of jobs, if this node's replica lets the asker use it.
async fn pick(
    site: &Site,
    all: &Listing<ListedJob>,
    asker: Asker<'_>,
    name: &str,
) -> Result<ListedJob, Refused> {
    let mut stream = match asker {
        Asker::Caller(caller, _) => newest(&all.jobs, name, &caller.name),
        Asker::Publisher => of_name(&all.jobs, name),
    };
    let runs = |stream: Option<&ListedJob>| stream.is_some_and(|it| it.state == JobState::Running);
    if !runs(stream) && name.contains('.') {
        let job = site.local_rights(&Caller::new("", Role::Reader)).await?.in_schema(name);
        stream = all.jobs.iter().find(|listed| Some(listed.job) == job).or(stream);
    }
    // A producer would give its events up after a 404 or a 409.
    if let Some(gap) = all.gap.as_ref().filter(|_| !runs(stream)) {
        return Err(ClientError::unavailable(gap.clone()).into());
    }
    let stream = stream.ok_or_else(|| no_stream(name))?;
    let Asker::Caller(caller, purpose) = asker else { return Ok(stream.clone()) };
    let is_post = matches!(purpose, Purpose::Post);
    let is_allowed = match caller.role {
        Role::Client | Role::Member => {
            let rights = site.local_rights(caller).await?;
            if is_post { rights.may_post(stream.job) } else { rights.owns(stream.job) }
        }
        _ => None,
    };
    let right = if is_post { Right::Change } else { Right::Look };
    match is_allowed {
        Some(true) => {}
        // No caller has the empty name.
        Some(false) => caller.may_with(right, "")?,
        None => caller.may_with(right, &stream.owner)?,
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
