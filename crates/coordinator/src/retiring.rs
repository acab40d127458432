//! The coordinator's part of retention; the members' part is in `crates/core/src/streams/retention.rs`.
//!
//! A retirement can't be undone, so it takes these steps, in one *attempt* ([`Retiring`]):
//! 1. The attempt gets a *ballot*, which is higher than any that this node knows.
//! 2. A quorum promises to store no more rows of the windows that end by the ballot, and names the outputs that it holds.
//! 3. The coordinator reads these outputs, so it knows the last revision of each such window.
//! 4. If transactions write to the stream, the catalog is told to commit no events of these windows. The views are
//!    flushed, and the rows of late events and dead letters are published.
//! 5. It publishes the checkpoint.
//!
//! A ballot is a time, `before_ms`. With windows, it is also the time up to which they are retired. A stream with
//! columns keeps the two apart (`retired_ms`), so its ballots may pass the ends of panes that are kept.

use cortado_core::coordinator::{Facts, JobLog, Outbox, StreamLog};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{Floors, Publisher};
use cortado_protocol::{Coverage, Edge, JobId};
use cortado_stream::batch_set::whole;
use cortado_stream::{Fence, OutputBatch};
use cortado_views::{Manifest, Stage};

use super::promises::{Preparation, Retiring};
use super::reading;
use super::stream::{Step, Stream, new_edge};
use crate::outbox;

impl Stream {
    /// Continues the retirement of windows, if any are due; returns whether it has written the checkpoint.
    pub(super) fn retire(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
    ) -> bool {
        self.choose_retirement(facts, (job, log));
        // A backfill or a statement may have opened since the attempt began. The promises list all open publishers.
        let is_held = self.retiring.as_ref().is_some_and(|own| {
            self.has_free_ballots()
                && (self.is_held(facts, log.stream(), own.retired_ms)
                    || lacks_catalog(facts, log.stream()))
        });
        let Some(retiring) = &mut self.retiring else { return false };
        if is_held {
            retiring.retired_ms = Floors::NOTHING_RETIRED.start;
        }
        retiring.views = None;
        let (before_ms, generation) = (retiring.before_ms, retiring.generation);
        // Step 2.
        if !retiring.poll.is_enough(facts) {
            let due = retiring.poll.due(facts).into_iter();
            let due_ms = retiring.due_ms;
            out.send_to_all(due, &PeerMessage::Retire { job, before_ms, generation, due_ms });
            return false;
        }
        // Step 3. This node may have promised a higher ballot meanwhile.
        let has_read = !retiring.lacks_entries(facts, job, &self.state)
            && facts.retention.promised(job) <= Some(before_ms);
        // Step 4.
        let is_fenced = has_read && self.fence_retirement(facts, out, job);
        let only_compacts = self.only_compacts();
        let views =
            is_fenced.then(|| self.prepare_views(facts, (job, log.stream()), only_compacts));
        let Some(retiring) = &mut self.retiring else { return false };
        retiring.views = views.filter(|_| self.state.manifest().is_some());
        let is_ready = views == Some(Preparation::Ready);
        // Events that these windows do not include get their rows first.
        let retired_ms = retiring.retired_ms.max(self.state.retired_ms().unwrap_or(i64::MIN));
        retiring.waits_for_rows = is_ready && self.state.settle_late(&self.plan, retired_ms);
        if !is_ready || retiring.waits_for_rows || self.state.has_letters() {
            return false;
        }
        // A member that has not promised it may still open a publisher of an earlier generation.
        let generation = retiring.poll.is_complete(facts).then_some(generation);
        self.write_checkpoint(facts, (job, log.stream()), (before_ms, retired_ms), generation);
        true
    }

    /// Whether the attempt does nothing but commit the parts of a compaction.
    pub(super) fn only_compacts(&self) -> bool {
        let mut trees = self.state.manifest().into_iter().flat_map(|views| views.trees.values());
        self.retiring.as_ref().is_some_and(|own| Floors::NOTHING_RETIRED.contains(&own.retired_ms))
            && self.state.complete_compaction().is_some_and(|done| done.vacuum.is_none())
            && self.state.views.overruled.is_empty()
            && trees.all(|tree| tree.succession().is_none())
    }

    /// Publishes the checkpoint with a ballot. It retires the windows that end by `retired_ms`, and commits the
    /// compaction if that is complete. `generation` is the lowest one of new publishers, if all members have promised that.
    fn write_checkpoint(
        &mut self,
        facts: &Facts,
        (job, log): (JobId, &StreamLog),
        (ballot, retired_ms): (i64, i64),
        generation: Option<u32>,
    ) {
        self.note_deliveries();
        let mut checkpoint = self.state.next_checkpoint((log, &self.plan), retired_ms, generation);
        checkpoint.before_ms = ballot;
        checkpoint.compacted.retired_ms =
            Some(retired_ms).filter(|at| !self.retires_alike(*at, ballot));
        if generation.is_some() {
            // All members have promised to leave their edges of outputs, so nobody writes the earlier ones any more.
            let limit = Edge::past(checkpoint.cut.generation()).min(self.edge.past_before());
            checkpoint.drop_outputs(limit, |edge| self.state.read_of(edge));
        }
        if let Some(done) =
            self.state.compacting.as_mut().filter(|compacting| compacting.is_complete)
        {
            done.committed_ms = Some(ballot);
        }
        let mut batch = OutputBatch::new(self.state.cut(), self.state.until_ms());
        batch.retired = Some(Box::new(checkpoint));
        Fence::raise(&mut batch, self.state.counted_outputs());
        self.retire_views(log, &mut batch, facts.passed_ms());
        self.attach_late_times(&mut batch);
        self.write_batch(facts, job, batch);
    }

    /// Ends an attempt that is done or was beaten, and begins one if windows are due. An unfinished retirement is
    /// completed first, even if another coordinator began it.
    fn choose_retirement(&mut self, facts: &Facts, (job, log): (JobId, &JobLog)) {
        let (in_force, mut promised) =
            (self.state.checkpoint_ballot(), facts.retention.promised(job));
        if let Some(retiring) = self.retiring.as_ref().filter(|own| Some(own.before_ms) > in_force)
        {
            let is_beaten = retiring.beaten_ms.is_some() || promised > Some(retiring.before_ms);
            if !is_beaten || !retiring.poll.may_outbid(facts) {
                return;
            }
            promised = promised.max(Some(retiring.before_ms)).max(retiring.beaten_ms);
        }
        self.state.views.live.iter_mut().for_each(|live| live.leave_checkpoint());
        let doubted = in_force.filter(|_| self.doubts_checkpoint(facts, job));
        let unfinished = promised.filter(|_| promised > in_force).or(doubted);
        let due =
            if unfinished.is_some() { None } else { self.due_retirement(facts, log.stream()) };
        let ballot = match (unfinished, due) {
            (Some(promised), _) => Some(promised.saturating_add(1)),
            (None, Some(_)) => due.max(in_force.map(|last| last.saturating_add(1))),
            (None, None) if self.wants_checkpoint(log.stream()) => self.next_ballot(facts, job),
            (None, None) => None,
        };
        let generation = facts.retention.generation(job).max(self.state.next_generation());
        self.retiring = ballot.map(|before_ms| {
            let retired_ms = match self.has_free_ballots() {
                true => due.unwrap_or(Floors::NOTHING_RETIRED.start),
                false => before_ms,
            };
            let due_ms =
                due.zip(self.plan.least_kept_ms()).map(|(end, kept)| end.saturating_add(kept));
            Retiring { before_ms, retired_ms, due_ms, generation, ..Retiring::default() }
        });
        if ballot.is_none() && !self.waits_to_retire(facts, log.stream()) {
            self.retired_at = facts.now;
        }
    }

    /// Whether an open statement could still lose events to a retirement whose coordinator does not know it. Its session
    /// learns at the read barrier what is retired, so the barrier waits until all promises have their checkpoint.
    pub(super) fn may_retire_under_statement(&self, facts: &Facts, job: JobId) -> bool {
        let (in_force, promised) = (self.state.checkpoint_ballot(), facts.retention.promised(job));
        let next = in_force.unwrap_or(Floors::NOTHING_RETIRED.start).saturating_add(1);
        // No other ballot lies between the last checkpoint and this one.
        let retires_nothing = self.retiring.as_ref().is_some_and(|own| {
            (Some(own.before_ms), own.before_ms, own.beaten_ms) == (promised, next, None)
                && Floors::NOTHING_RETIRED.contains(&own.retired_ms)
        });
        let is_open = |publisher: &Publisher| {
            outbox::is_unfenced(facts, job, publisher.edge()) && !self.state.has_ended(publisher)
        };
        promised > in_force
            && !retires_nothing
            && self.state.publishers(facts.jobs[job].stream()).any(is_open)
    }

    /// The time by which windows are retired now, if any are due.
    fn due_retirement(&mut self, facts: &Facts, log: &StreamLog) -> Option<i64> {
        // Followers begin again at any checkpoint, so they gain nothing by holding one that is written anyway.
        let waits_for_followers =
            self.baseline_readers.hold(facts.now, self.state.checkpoint_ballot())
                && !self.wants_checkpoint(log);
        // A retirement would make the compaction void, so both share a checkpoint.
        if log.stopping
            || lacks_catalog(facts, log)
            || self.would_hold_rows_up(facts)
            || self.state.manifest().is_some_and(Manifest::is_filling)
            || self.state.compacting().is_some_and(|compacting| !compacting.is_complete)
            || waits_for_followers
        {
            return None;
        }
        let due = facts.passed_ms().and_then(|passed_ms| {
            self.state.next_retirement(log, &self.plan, (facts.now, passed_ms))
        });
        if self.is_held(facts, log, due.unwrap_or(i64::MIN)) {
            self.state.postpone_retirement();
            return None;
        }
        due
    }

    /// Whether a backfill or a view keeps the windows that end by a time from being retired.
    pub(super) fn is_held(&self, facts: &Facts, log: &StreamLog, before_ms: i64) -> bool {
        self.state.retirement_hold(log, &self.plan, facts.now).is_some()
            || !self.holding_views(facts, log, before_ms).is_empty()
    }

    /// Whether a retirement could not end now, although no rows are published until it has.
    fn would_hold_rows_up(&self, facts: &Facts) -> bool {
        (self.plan.has_columns() || !self.plan.has_horizon()) && facts.misses_too_many()
    }

    /// Whether windows are old by this node's clock, and stay because the clocks of no majority are known to agree, or
    /// because too many members are away.
    pub(super) fn waits_to_retire(&self, facts: &Facts, log: &StreamLog) -> bool {
        let own = (facts.now, facts.wall_ms.cast_signed());
        (facts.passed_ms().is_none() || self.would_hold_rows_up(facts))
            && self.state.retires_before(log, &self.plan, own) > self.state.retired_ms()
    }

    /// Whether a ballot may be later than the time of the retirement. The rows of views are stamped with
    /// [the last ballot](Self::row_ballot), and not with their windows' times, so a promise freezes no kept window.
    fn has_free_ballots(&self) -> bool {
        self.plan.has_columns()
    }

    /// Whether the same windows end by two times.
    fn retires_alike(&self, earlier_ms: i64, later_ms: i64) -> bool {
        Floors::NOTHING_RETIRED.contains(&later_ms)
            || self.plan.last_end_by(earlier_ms) == self.plan.last_end_by(later_ms)
    }

    /// Whether something waits for a checkpoint, although no windows may be due.
    fn wants_checkpoint(&self, log: &StreamLog) -> bool {
        let manifest = self.state.manifest();
        if log.stopping || manifest.map_or(self.plan.has_columns(), Manifest::is_filling) {
            return false;
        }
        let mut trees = manifest.iter().flat_map(|manifest| manifest.trees.values());
        let has_successor =
            trees.any(|tree| matches!(tree.succession(), Some((_, Stage::Complete))));
        // Until then, each new coordinator folds all batches behind the last checkpoint again.
        let is_repaired =
            manifest.is_some_and(|manifest| self.state.views.has_overruled(&manifest.cut));
        match self.state.compacting() {
            Some(compacting) => compacting.is_complete,
            None => has_successor || is_repaired || self.vacuums.wants_checkpoint(),
        }
    }

    /// The time of a checkpoint that retires nothing more. There is none without a quorum, since a promise holds up the
    /// rows of views, or if the ballots have reached the end of a window that they must not pass.
    pub(super) fn next_ballot(&self, facts: &Facts, job: JobId) -> Option<i64> {
        let last = self.state.checkpoint_ballot().max(facts.retention.promised(job));
        let last = last.unwrap_or(Floors::NOTHING_RETIRED.start);
        let next = last.saturating_add(1);
        let retires_nothing = self.has_free_ballots() || self.retires_alike(last, next);
        (retires_nothing && !facts.misses_too_many()).then_some(next)
    }

    /// Whether windows may be retired without this node's knowledge, and recovering members may have lost their promises.
    /// They would store a row that supersedes a final one.
    pub(super) fn may_miss_retirement(&self, facts: &Facts) -> bool {
        self.plan.retention_step_ms().is_some()
            && facts.misses_too_many()
            && facts.recovering().next().is_some()
    }

    /// Members hold outputs that can't be read here: asks them again whether they still do.
    pub(super) fn ask_again(&mut self, facts: &Facts, job: JobId) {
        self.retiring.take_if(|retiring| {
            retiring.poll.is_enough(facts) && retiring.lacks_entries(facts, job, &self.state)
        });
    }

    /// Output batches, and entries about publishers, that members hold and that are missing here.
    pub(super) fn missing_outputs(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let unread = self.retiring.iter().flat_map(|retiring| retiring.unread(&self.state));
        let checkpoint = facts.retention.floors(job).map(|floors| floors.checkpoint);
        let checkpoint = checkpoint.map(|(edge, first)| {
            (edge, Coverage::range(first, self.state.round_end(edge, first) + 1))
        });
        let unknown = self.retiring.iter().filter_map(|retiring| retiring.unknown(facts, job));
        let archives = self.state.unread_archives().flat_map(|(.., parts)| parts).map(whole);
        let wanted = unread.chain(checkpoint).chain(archives);
        wanted.filter_map(|wanted| reading::lacks(facts, job, wanted)).chain(unknown).collect()
    }

    /// The batch that is to be sent has revisions of windows that get none any more, or none on its edge, by a promise made
    /// meanwhile. It is given up. The next batches go to another edge, because some members may have stored
    /// it.
    pub(super) fn give_up_frozen(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let promised = facts.retention.promised(job);
        if let Step::Write { batch, sent: false, .. } = &self.step
            && (promised.is_some_and(|promised| batch.oldest_ms <= promised)
                || self.must_leave_edge && !batch.windows.is_empty())
        {
            self.step = Step::Idle;
            self.edge = new_edge(facts, out, job);
        }
    }
}

/// Whether a retirement must wait, because the catalog can't be told now to refuse commits into its windows.
fn lacks_catalog(facts: &Facts, log: &StreamLog) -> bool {
    outbox::exists(log) && !facts.catalog_takes_changes()
}
