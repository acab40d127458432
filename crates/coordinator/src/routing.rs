//! The table of the events that the core's router passes to the coordinator.

use bytes::Bytes;
use cortado_core::coordinator::{Answer, Event, Facts, Next, Origin, Outbox, StreamCoordinator};
use cortado_core::{Checked, StreamMetrics};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::peer::StreamNeeds;
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{JobId, NodeId, frame};

use super::status::live_status;
use super::stream::{Step, Stream};
use super::{Streams, requests};

impl StreamCoordinator for Streams {
    fn handle(&mut self, facts: &Facts, out: &mut Outbox, event: Event<'_>) -> Next {
        match event {
            // These may let a stream take its next step.
            Event::Drive(job) => return self.drive(facts, out, job),
            Event::MembersChanged(job) => return self.after_change(facts, out, job),
            Event::Appended(key) => return self.appended(facts, out, key),
            Event::Committed { job, batches } => {
                let Some(stream) = self.all.get_mut(&job) else { return Next::Nothing };
                for (edge, numbers) in batches {
                    stream.committed.add(edge, &numbers);
                    stream.comparison.acknowledged(edge, &numbers);
                }
                return self.drive(facts, out, job);
            }
            Event::Carried { job, ticket, outcome } => {
                let durable = self.all.get_mut(&job).and_then(|stream| {
                    stream.relay.on_sent(facts.now, ticket, &frame::from_postcard(outcome).ok()?)
                });
                let Some(at) = durable else { return Next::Nothing };
                let batches = [(at.edge, [at.number].into_iter().collect())].into();
                return self.handle(facts, out, Event::Committed { job, batches });
            }
            Event::EntryDurable(key) => return self.entry_durable(facts, out, key),
            Event::TaskDone(job, output) => return self.on_task(facts, out, job, output),
            Event::Output { job, attempt, slot, part, bytes } => {
                return self.on_output(facts, out, (job, attempt, slot), part, bytes);
            }
            Event::Held { from, job, round, answer } => {
                if let Some(stream) = self.all.get_mut(&job)
                    && stream.queries.heard(facts, from, round, answer)
                {
                    return self.drive(facts, out, job);
                }
            }
            Event::Compared { from, job, round, holdings } => {
                if let Some(comparison) = self.comparison_of(facts, job) {
                    comparison.heard(facts, (from, job, round), holdings);
                }
                return self.drive(facts, out, job);
            }
            Event::Frozen { from, job, round, held, vote } => {
                if let Some(Stream { sealing: Some(sealing), .. }) = self.all.get_mut(&job) {
                    sealing.heard(from, round, held, vote);
                }
                return self.drive(facts, out, job);
            }
            Event::Retiring { from, job, promised } => {
                if let Some(Stream { retiring: Some(retiring), .. }) = self.all.get_mut(&job) {
                    retiring.heard(from, &promised);
                }
                return self.drive(facts, out, job);
            }
            Event::Delivered { job, ticket, result } => {
                self.on_delivered(facts, out, (job, ticket), result);
                return self.drive(facts, out, job);
            }

            Event::SegmentsLost { job, name } => {
                self.all.entry(job).and_modify(|stream| stream.lose_segments(name));
                return self.drive(facts, out, job);
            }

            Event::Tick => {
                self.count_memory(facts, out);
                self.pages.tick(facts, out);
                self.relay_workers.tick(facts.now);
                self.reads.tick(facts, out);
                self.take_checked(facts);
                return self.tick_ended(facts, out);
            }

            // After these, it waits for another event.
            Event::HeldAhead { origin, job, era, answer } => {
                if let Some(stream) = self.all.get_mut(&job) {
                    stream.queries.heard_ahead(facts, (origin, job), era, answer);
                }
            }
            Event::Forgotten(job) => {
                self.all.remove(&job);
                self.reads.forget(out, job);
                self.pins.forget(job);
                self.ended.remove(&job);
            }
            Event::Lent { job, snapshot, pin } => self.pins.borrow(facts.now, (job, snapshot), pin),
            Event::Renewed { job, snapshot } => self.pins.renew(facts.now, job, snapshot),
            Event::Borrowing { from, job, wanted } => {
                self.pins.share(facts, out, from, job, &wanted)
            }
            Event::Carry { origin, job, order } => {
                self.relay_workers.begin(facts, out, origin, job, order)
            }
            Event::Referred { origin, job, referral } => {
                self.reads.on_referred(facts, out, (origin, job), referral)
            }
            Event::Recalled(origin) => self.reads.on_recalled(out, origin),
            Event::BlocksRead(ticket, pieces) => self.relay_workers.on_read(out, ticket, pieces),
            Event::BatchSent(ticket, outcome) => self.relay_workers.on_sent(out, ticket, &outcome),
            Event::Restarted(peer) => self.after_restart(peer),
            Event::CountAgain => self.count_again(facts),
            Event::NotStored { from, key, reason } => self.on_not_stored(facts, from, key, reason),
            Event::EntryFailed(key, error) => self.entry_failed(facts, key, error),
            // This node has promised another coordinator to leave its edge, so that a later checkpoint can drop it.
            Event::Outvoted(job) => {
                if let Some(stream) = self.all.get_mut(&job) {
                    stream.must_leave_edge = true;
                }
            }
            Event::Purged { from, job, before_ms } => {
                if let Some(stream) = self.all.get_mut(&job) {
                    stream.vacuums.purged(from, before_ms);
                }
            }
            Event::Gathered { from, job, attempt } => {
                if let Some(Stream { step: Step::Ask(asked, answered), .. }) =
                    self.all.get_mut(&job)
                    && *asked == attempt
                {
                    answered.insert(from);
                }
            }
            Event::Incomplete { job, attempt, missing, is_proof } => {
                self.on_incomplete(facts, out, (job, attempt), missing, is_proof)
            }
            Event::WorkFailed { job, attempt, why } => {
                self.on_work_failed(facts, out, (job, attempt), why)
            }
            Event::Baseline(follower, baseline) => self.on_baseline(facts, out, follower, baseline),
            Event::EndedViews { origin, job, end, request } => {
                self.on_ended_views(facts, out, (origin, job), end, &request)
            }
            Event::DeliveryRows { job, delivery, output } => {
                self.on_delivery_rows(facts, out, (job, delivery), output)
            }
            Event::RowAgain { origin, job, output } => {
                let response = self.on_row_again(facts, out, job, output);
                out.answer(origin, response, Bytes::new());
            }
        }
        Next::Nothing
    }

    fn request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        job: JobId,
        request: StreamRequest,
    ) -> Answer {
        match request {
            // A node that has borrowed the snapshot may not know the stream.
            StreamRequest::View(request) if request.snapshot().is_some() => {
                self.read_snapshot(facts, out, (origin, job), request)
            }
            _ => self
                .on_request(facts, out, (origin, job), request)
                .unwrap_or_else(requests::refused),
        }
    }

    fn has_borrowed(&self, facts: &Facts, caller: &Caller, request: &ClientRequest) -> bool {
        self.pins.has_borrowed(facts, caller, request)
    }

    fn admit(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        mapper: NodeId,
        job: JobId,
        needs: &StreamNeeds,
    ) -> bool {
        self.on_mapper(facts, out, mapper, job, needs)
    }

    fn jobs(&self) -> Vec<JobId> {
        self.all.keys().copied().collect()
    }

    fn works(&self, job: JobId) -> bool {
        self.all.contains_key(&job)
    }

    fn bytes(&self) -> usize {
        self.counted_bytes()
    }

    fn check_invariants(&self) -> Checked {
        self.all.values().try_for_each(Stream::check_invariants)
    }

    fn metrics(&self, facts: &Facts) -> Vec<StreamMetrics> {
        let known = self.all.iter().filter(|(_, stream)| stream.has_status());
        let metrics = |(job, stream): (&JobId, &Stream)| {
            let log = facts.jobs.get(*job)?;
            let brief = log.brief.as_ref()?;
            let (name, owner) = (brief.plan_name().to_owned(), facts.owner_of(*job, brief.owner()));
            Some(StreamMetrics {
                name,
                job: *job,
                owner,
                status: live_status(facts, *job, (log, stream)),
                dead: stream.state.dead_by_reason(),
                parts: stream.state.windows.counted_by_part(&stream.plan),
                close_latency: stream.rounds.took(),
                overdue: stream.rounds.overdue(facts.now),
            })
        };
        known.filter_map(metrics).collect()
    }
}
