//! Answers the requests of transactions.

use cortado_core::coordinator::{Answer, Facts, Origin, Outbox};
use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::outbox::{OutboxRequest, PROBES, StoredEvents};
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::{ALL_TIMES, ViewResponse};

use super::answer::now;
use crate::barrier::{Kind, Scope};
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
        if log.is_done() && matches!(request, OutboxRequest::Await(_)) {
            return Ok(now(ClientResponse::Accepted));
        }
        let stream = self.running(log, job)?;
        let (query, scope) = match request {
            OutboxRequest::Admit(events) => {
                return admit(facts, stream, &events).map(|()| now(ClientResponse::Accepted));
            }
            OutboxRequest::Await(version) => {
                if !outbox::exists(log.stream()) || !stream.relay.wait(facts.now, origin, version) {
                    return Err(ClientError::unavailable("the stream's coordinator is behind"));
                }
                stream.serve_outbox(facts, out, job);
                return Ok(Answer::Later);
            }
            OutboxRequest::Pause { query } => {
                if let Some(end) = outbox::end(facts, job) {
                    stream.pinned_cuts.pause(facts.now, query, end);
                }
                return Ok(now(ClientResponse::Accepted));
            }
            OutboxRequest::KeepViews { holder, is_over } => {
                stream.pinned_cuts.keep_views(facts.now, holder, is_over);
                return Ok(now(ClientResponse::Accepted));
            }
            OutboxRequest::Narrow { snapshot, times } => {
                stream.pinned_cuts.renew(facts.now, snapshot);
                let narrowed = stream.narrow(log.stream(), snapshot, &times);
                self.pins.renew(facts.now, job, snapshot);
                let response = narrowed
                    .map_or(ViewResponse::Expired, |events| ViewResponse::Snapshot(events.into()));
                return Ok(now(ClientResponse::Stream(StreamResponse::View(response))));
            }
            OutboxRequest::Pin { query, end } => {
                stream.pinned_cuts.end_pause(query);
                let views = log.stream().views.current().map(|view| view.id).collect();
                (query, Scope { views, times: ALL_TIMES, kind: Kind::Pin(end) })
            }
            OutboxRequest::Find { query, end, probes } => {
                if !(1..=PROBES).contains(&probes.len())
                    || !stream.plan.has_columns()
                    || end.is_some() && !outbox::exists(log.stream())
                    || !probes.iter().all(|probe| is_time(probe.at_ms))
                {
                    return Err(ClientError::unavailable("the stream can't look these ids up"));
                }
                (query, Scope { kind: Kind::Search(probes, end), ..Scope::default() })
            }
        };
        stream.begin_query(facts, out, (origin, job), query, scope)
    }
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
        Some(held) if events.newest_ms.is_some() => {
            Err(ClientError::conflict(format!("{}; nothing was stored", held.refusal())))
        }
        _ => match facts.too_far_ahead(events.sent_at_ms, allowed_ms)? {
            Some(ahead_ms) => Err(ClientError::bad_input(format!(
                "the session's clock is {ahead_ms} ms ahead of the cluster's, and {allowed_ms} ms are allowed: set it right; nothing was stored"
            ))),
            None => Ok(()),
        },
    }
}
