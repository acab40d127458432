//! The coordinator's part of retention; see [`crate::streams::retention`].

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{Coverage, Edge, JobId, NodeId};
use cortado_stream::views::Manifest;
use cortado_stream::views::Stage;
use cortado_stream::{Fence, OutputBatch};

use super::promises::Retiring;
use super::stream::{Step, Stream};
use super::vacuuming::Vacuuming;
use super::{Streams, reading};
use crate::facts::Facts;
use crate::jobs::log::JobLog;
use crate::outbox::Outbox;
use crate::streams::log::StreamLog;
use crate::streams::retention::Promised;

impl Streams {
    /// A member has promised that it stores no revision of windows that end by a time.
    pub(crate) fn on_retiring(&mut self, from: NodeId, job: JobId, promised: &Promised) {
        let retiring = self.all.get_mut(&job).and_then(|stream| stream.retiring.as_mut());
        if let Some(retiring) = retiring {
            retiring.heard(from, promised);
        }
    }
}

impl Stream {
    /// Continues the retirement of windows, if any are due; returns whether a step was taken.
    pub(super) fn retire(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
    ) -> bool {
        self.choose_retirement(facts, (job, log));
        let has_views = self.retiring.is_some() && self.has_flushed_views(log.stream());
        let Some(retiring) = &mut self.retiring else { return false };
        retiring.waits_for_views = false;
        let (before_ms, generation) = (retiring.before_ms, retiring.generation);
        if !retiring.asked.is_enough(facts)
            || !retiring.is_ballot && !retiring.asked.is_complete(facts)
        {
            let due = retiring.asked.due(facts).into_iter();
            out.send_to_all(due, &PeerMessage::Retire { job, before_ms, generation });
            return false;
        }
        let lacks =
            retiring.unknown(facts, job).is_some() || retiring.unread(&self.state).next().is_some();
        let is_ready = !lacks && facts.retention.promised(job) <= Some(before_ms);
        retiring.waits_for_views = is_ready && self.state.manifest().is_some();
        let is_ready = is_ready && has_views;
        // Events that these windows do not include get their rows first.
        retiring.waits_for_rows = is_ready && self.state.settle_late(&self.plan, before_ms);
        if !is_ready || retiring.waits_for_rows || self.state.has_letters() {
            return false;
        }
        // A member that has not promised it may still open a publisher of an earlier generation.
        let generation = retiring.asked.is_complete(facts).then_some(generation);
        let is_ballot = retiring.is_ballot;
        self.note_deliveries();
        let left = self.state.checkpoint((log.stream(), &self.plan), before_ms, generation);
        let mut batch = OutputBatch::new(self.state.cut(), self.state.until_ms());
        batch.retired = Some(Box::new(left));
        if is_ballot {
            Fence::raise(&mut batch, self.state.counted_outputs());
        }
        self.retire_views(log.stream(), &mut batch);
        self.attach_late_times(facts, &mut batch);
        self.write_batch(facts, job, batch);
        true
    }

    /// Ends an attempt that is done or was beaten, and begins one if windows are due. An unfinished retirement is
    /// completed first, even if another coordinator began it.
    fn choose_retirement(&mut self, facts: &Facts, (job, log): (JobId, &JobLog)) {
        let (gone, mut promised) = (self.state.gone_before(), facts.retention.promised(job));
        let is_ballot = facts.has_protocol_23();
        if let Some(retiring) = self.retiring.as_ref().filter(|of| Some(of.before_ms) > gone) {
            let is_beaten = retiring.beaten_ms.is_some() || promised > Some(retiring.before_ms);
            let goes_on = if retiring.is_ballot {
                !is_beaten || !retiring.asked.may_outbid(facts)
            } else {
                // This attempt needs all members, so a ballot replaces it once the cluster is upgraded.
                !is_beaten && !is_ballot
            };
            if goes_on {
                return;
            }
            promised = promised.max(Some(retiring.before_ms)).max(retiring.beaten_ms);
        }
        let doubted = gone.filter(|_| self.doubts_checkpoint(facts, job));
        let due = match promised.filter(|_| promised > gone).or(doubted) {
            Some(promised) => Some(promised.saturating_add(is_ballot.into())),
            None if log.stream().stopping
                || self.state.manifest().is_some_and(Manifest::is_filling) =>
            {
                None
            }
            // A retirement would make the compaction void, so both share a checkpoint.
            None if self.state.compacting().is_some_and(|of| !of.is_complete) => None,
            None if self.state.retirement_hold(log.stream(), &self.plan, facts.now).is_some() => {
                self.state.postpone_retirement();
                None
            }
            None => self.state.next_retirement(log.stream(), &self.plan, facts.now),
        };
        let due = due.or_else(|| {
            self.wants_checkpoint(log.stream()).then(|| self.next_ballot(facts, job))?
        });
        let generation = facts.retention.generation(job).max(self.state.next_generation());
        self.retiring = due.map(|before_ms| Retiring::new(before_ms, generation, is_ballot));
        if due.is_none() {
            self.retired_at = facts.now;
        }
    }

    /// Whether something waits for a checkpoint, although no windows may be due.
    fn wants_checkpoint(&self, log: &StreamLog) -> bool {
        let Some(manifest) =
            self.state.manifest().filter(|manifest| !manifest.is_filling() && !log.stopping)
        else {
            return false;
        };
        let has_successor = manifest
            .trees
            .values()
            .any(|tree| matches!(tree.succession(), Some((_, Stage::Complete))));
        self.state.compacting().map_or(
            has_successor || self.vacuum.as_ref().is_some_and(Vacuuming::wants_checkpoint),
            |of| of.is_complete,
        )
    }

    /// The time of a checkpoint that retires nothing more. There is none without a quorum, since a promise holds up the
    /// rows of views, or if the ballots have reached the end of the next window.
    pub(super) fn next_ballot(&self, facts: &Facts, job: JobId) -> Option<i64> {
        let last = self
            .state
            .gone_before()
            .max(facts.retention.promised(job))
            .unwrap_or(Floors::NOTHING_RETIRED.start);
        let next = last.saturating_add(1);
        let retires_nothing = Floors::NOTHING_RETIRED.contains(&next)
            || self.plan.last_end_by(next) == self.plan.last_end_by(last);
        (retires_nothing && !facts.misses_too_many()).then_some(next)
    }

    /// Whether windows may be retired without this node's knowledge, and members in doubt may have lost their promises.
    /// They would store a row that supersedes a final one.
    pub(super) fn may_miss_retirement(&self, facts: &Facts) -> bool {
        self.plan.retention_step_ms().is_some()
            && facts.misses_too_many()
            && facts.doubted().next().is_some()
    }

    /// Members hold outputs that can't be read here: asks them again whether they still do.
    pub(super) fn ask_again(&mut self, facts: &Facts, job: JobId) {
        if self.retiring.as_ref().is_some_and(|of| of.asked.is_enough(facts))
            && self
                .retiring
                .iter()
                .any(|of| of.unknown(facts, job).is_some() || of.unread(&self.state).count() > 0)
        {
            self.retiring = None;
        }
    }

    /// Output batches, and entries about publishers, that members hold and that are missing here.
    pub(super) fn missing_outputs(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let unread = self.retiring.iter().flat_map(|retiring| retiring.unread(&self.state));
        let checkpoint = facts.retention.floors(job).map(|floors| floors.checkpoint);
        let checkpoint = checkpoint.map(|(edge, first)| {
            (edge, Coverage::range(first, self.state.round_end(edge, first) + 1))
        });
        let unknown = self.retiring.iter().filter_map(|retiring| retiring.unknown(facts, job));
        let lacking = unread.chain(checkpoint).filter_map(|of| reading::lacks(facts, job, of));
        lacking.chain(unknown).collect()
    }

    /// The batch that is to be sent has revisions of windows that get none any more, by a promise made
    /// meanwhile. It is given up. The next batches go to another edge, because some members may have stored
    /// it.
    pub(super) fn give_up_frozen(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let promised = facts.retention.promised(job);
        if let Step::Write { batch, sent: false, .. } = &self.step
            && promised.is_some_and(|promised| batch.oldest_ms <= promised)
        {
            self.step = Step::Idle;
            self.edge = Edge::output(facts.config.node, out.fresh_id());
        }
    }
}
