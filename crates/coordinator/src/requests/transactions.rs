//! Answers the requests of transactions.

use std::collections::BTreeSet;

use cortado_core::coordinator::{Answer, Facts, Origin, Outbox};
use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::client::{BatchOutcome, ClientError, ClientResponse};
use cortado_protocol::outbox::{OutboxRequest, PREVIEWED, PROBES, Probe, StoredEvents};
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::{ALL_TIMES, ViewResponse};

use super::answer::now;
use crate::barrier::{Kind, Scope, Search};
use crate::previews::Preview;
use crate::stream::Stream;
use crate::{Streams, outbox};

impl Streams {
    pub(super) fn on_outbox_request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        request: OutboxRequest,
    ) -> Result<Answer, ClientError> {
        let log = &facts.jobs[job];
        // A stream ends only when it has all commits.
        if log.is_done()
            && matches!(request, OutboxRequest::Await(_) | OutboxRequest::Settle { .. })
        {
            return Ok(now(ClientResponse::Accepted));
        }
        let stream = self.running(log, job)?;
        let search = |search| Scope { kind: Kind::Search(search), ..Scope::default() };
        let mut wait = |version, part| {
            if !outbox::exists(log.stream()) || !stream.relay.wait(facts.now, origin, version, part)
            {
                return Err(ClientError::unavailable("the stream's coordinator is behind"));
            }
            stream.serve_outbox(facts, out, job);
            Ok(Answer::Later)
        };
        let (query, scope) = match request {
            OutboxRequest::Admit(events, probes) => {
                admit(facts, stream, &events)?;
                if let Some(scope) = preview(facts, job, events.part, probes) {
                    let query = out.fresh_id();
                    // Without a preview, the repeats are counted after the commit.
                    let _ = stream.begin_query(facts, out, (origin, job), query, scope);
                }
                return Ok(now(ClientResponse::Accepted));
            }
            OutboxRequest::Await(version) => return wait(version, None),
            OutboxRequest::Settle { version, part } => return wait(version, Some(part)),
            OutboxRequest::Pause { query } => {
                outbox::end(facts, job)
                    .into_iter()
                    .for_each(|end| stream.moments.pause(facts.now, query, end));
                return Ok(now(ClientResponse::Accepted));
            }
            OutboxRequest::KeepViews { holder, is_over } => {
                stream.moments.keep_views(facts.now, holder, is_over);
                return Ok(now(ClientResponse::Accepted));
            }
            OutboxRequest::Narrow { snapshot, times } => {
                stream.moments.renew(facts.now, snapshot);
                let narrowed = stream.narrow(log.stream(), snapshot, &times);
                self.pins.renew(facts.now, job, snapshot);
                let response = narrowed
                    .map_or(ViewResponse::Expired, |events| ViewResponse::Snapshot(events.into()));
                return Ok(now(ClientResponse::Stream(StreamResponse::View(response))));
            }
            OutboxRequest::Pin { query, end } => {
                stream.moments.end_pause(query);
                let views = log.stream().views.current().map(|view| view.id).collect();
                (query, Scope { views, times: ALL_TIMES, kind: Kind::Pin(end), preview: None })
            }
            OutboxRequest::Find { query, end, probes } => {
                if !(1..=PROBES).contains(&probes.len())
                    || !outbox::exists(log.stream())
                    || !probes.iter().all(|probe| is_time(probe.at_ms))
                {
                    return Err(ClientError::unavailable("the stream can't look these ids up"));
                }
                (query, search(Search::Ids(probes, end)))
            }
            OutboxRequest::Repeats { query, part } => {
                let mut pending =
                    outbox::applied(facts, job).into_iter().flat_map(|outbox| &outbox.pending);
                let commit = pending.find(|commit| commit.events.part == part).copied();
                let commit = commit.or_else(|| stream.relay.commit_of(part)).filter(|commit| {
                    commit.start.number >= stream.state.floor(commit.start.edge)
                        && is_time(commit.events.oldest_ms)
                        && commit.events.newest_ms.is_some_and(is_time)
                });
                (
                    query,
                    search(Search::Repeats(
                        commit.ok_or_else(|| ClientError::not_found("the commit is not recent"))?,
                    )),
                )
            }
        };
        stream.begin_query(facts, out, (origin, job), query, scope).map(|()| Answer::Later)
    }
}

/// The search that can rule out repeats among the events of a part.
fn preview(facts: &Facts, job: JobId, part: JobId, probes: Vec<Probe>) -> Option<Scope> {
    let (version, end) = (facts.applied_catalog()?.version(), outbox::end(facts, job)?);
    let is_sound = (1..=PREVIEWED).contains(&probes.len())
        && probes.iter().all(|probe| is_time(probe.at_ms))
        && BTreeSet::from_iter(probes.iter().map(|probe| &probe.id)).len() == probes.len();
    let (kind, preview) = (Kind::Search(Search::Ids(probes, end)), Some(Preview { part, version }));
    is_sound.then(|| Scope { kind, preview, ..Scope::default() })
}

/// Whether an event can have this time.
fn is_time(at_ms: i64) -> bool {
    cortado_stream::parse_time(&cortado_stream::time_text(at_ms)).is_some()
}

/// Checks what a mapper checks of other batches. Corrections need no room, since a `DELETE` makes some.
fn admit(facts: &Facts, stream: &Stream, events: &StoredEvents) -> Result<(), ClientError> {
    let allowed_ms = stream.plan.skew_ms();
    match &stream.gate.held {
        _ if stream.set > Some(events.schema_set) => Err(ClientError::conflict(
            SqlState::SERIALIZATION.with("the stream was altered; nothing was stored"),
        )),
        Some(held) if events.newest_ms.is_some() => Err(ClientError::conflict(format!(
            "{}: {}; nothing was stored",
            BatchOutcome::HELD,
            held.why
        ))),
        _ => match facts.too_far_ahead(events.sent_at_ms, allowed_ms)? {
            Some(ahead_ms) => Err(ClientError::bad_input(format!(
                "the session's clock is {ahead_ms} ms ahead of the cluster's, and {allowed_ms} ms are allowed: set it right; nothing was stored"
            ))),
            None => Ok(()),
        },
    }
}
