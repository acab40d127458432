//! Searches of ids for transactions. They need no fold, so they run beside the stream's steps.
//!
//! A search begins while the members are asked for its barrier. It is repeated if they name a batch that it has lacked.

use std::collections::BTreeSet;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Held, Outbox, StreamLog};
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::outbox::{Found, Position, Probe};
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::BatchSet;
use cortado_stream::{Wanted, batch_set, slots_of};
use cortado_views::{FoldRequest, Scope};

use crate::barrier::{Attempt, Kind, Query};
use crate::events::Reads;
use crate::slot_round::SlotRound;
use crate::stream::Stream;

fn includes(read: &Held, held: &Held) -> bool {
    read.ends.reaches(&held.ends) && read.retired_ms >= held.retired_ms
}

impl Stream {
    /// Begins the searches whose batches are read, and answers those that have ended.
    pub(super) fn serve_searches(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        reads: &mut Reads,
    ) {
        let read = Held { ends: self.state.cut(), retired_ms: self.state.checkpoint_ballot() };
        let mut queries = std::mem::take(&mut self.queries);
        for query in queries.iter_mut() {
            let Kind::Search(probes, end) = &query.scope.kind else { continue };
            // A checkpoint may have replaced the batches that the slots look for.
            query.attempt.take_if(|attempt| {
                attempt.outcome.is_none() && attempt.read.retired_ms != read.retired_ms
            });
            if query.needs().is_some() {
                query.attempt.take_if(|attempt| !includes(&attempt.read, &query.held));
            }
            if query.attempt.is_none()
                && self.state.manifest().is_some()
                && includes(&read, &query.held)
            {
                let times =
                    Vec::from_iter(BTreeSet::from_iter(probes.iter().map(|probe| probe.at_ms)));
                let request = self.search(facts.jobs[job].stream(), &times, probes, *end);
                let slots = SlotRound::views(slots_of(probes, self.slots.len()), &request, None)
                    .beginning_with(self.place_search(facts, job));
                query.attempt = reads.search(facts, out, job, slots).map(|id| Attempt {
                    id,
                    read: read.clone(),
                    outcome: None,
                });
            }
        }
        self.queries = queries;
        let has_ended = |query: &Query| {
            query.needs().is_some()
                && query.attempt.as_ref().is_some_and(|attempt| attempt.outcome.is_some())
        };
        for Query { origin, attempt, .. } in self.queries.take(has_ended) {
            let Some(outcome) = attempt.and_then(|attempt| attempt.outcome) else { continue };
            let found = outcome.map(StreamResponse::Found);
            let response = found.map_or_else(ClientResponse::Error, ClientResponse::Stream);
            out.answer(origin, response, Bytes::new());
        }
    }

    /// The slots have ended a search.
    pub(super) fn on_searched(&mut self, id: u64, outcome: Result<Found, ClientError>) {
        self.warmth.on_searched(id, outcome.is_ok());
        let mut attempts = self.queries.iter_mut().flat_map(|query| &mut query.attempt);
        if let Some(attempt) = attempts.find(|attempt| attempt.id == id) {
            attempt.outcome = Some(outcome);
        }
    }

    /// The work of the slots for a search of ids with these times, which are in ascending order.
    pub(super) fn search(
        &self,
        log: &StreamLog,
        times: &[i64],
        probes: &[Probe],
        end: Option<Position>,
    ) -> FoldRequest {
        let (cut, mut near) = (self.state.cut(), BatchSet::new());
        for close in times.chunk_by(|a, b| b.saturating_sub(*a) <= self.plan.reach_ms()) {
            let span = self.plan.span_of(close[0], close[close.len() - 1]);
            // An event of a later time has taken its id, too.
            let span = span.start..span.end.saturating_add(self.plan.reach_ms());
            let batches = match self.plan.has_horizon() {
                true => self.state.kept_batches(&self.plan, &span, &cut),
                false => self.state.all_batches(&cut),
            };
            batch_set::extend(&mut near, &batches);
        }
        FoldRequest {
            cut,
            batches: BatchSet::new(),
            near: self.state.mark_mixed_keys(log, &self.plan, near, true),
            epochs: self.state.epochs().clone(),
            scope: Scope::Find(Wanted { probes: probes.to_vec(), slots: self.slots.len(), end }),
            schema_set: log.newest_set().unwrap_or(0),
            views: Vec::new(),
        }
    }
}
