//! The coordinator's part of retention; see [`crate::retention`].

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Coverage, Edge, JobId, NodeId};
use cortado_stream::OutputBatch;

use super::promises::Retiring;
use super::stream::{Step, Stream};
use super::{Streams, reading};
use crate::facts::Facts;
use crate::job::JobLog;
use crate::outbox::Outbox;
use crate::retention::Promised;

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
        let due = self.due(facts, (job, log));
        let Some(before_ms) = due else {
            self.retiring = None;
            return false;
        };
        // The promise for an earlier time is requested again for a later one.
        let retiring = match &mut self.retiring {
            Some(retiring) if retiring.before_ms == before_ms => retiring,
            retiring => {
                let generation = facts.retention.generation(job).max(self.state.next_generation());
                retiring.insert(Retiring::new(before_ms, generation))
            }
        };
        if retiring.asked.is_complete(facts) {
            let is_unknown = retiring.unknown(facts, job).is_some();
            if is_unknown || retiring.unread(&self.state).next().is_some() {
                return false;
            }
            let generation = retiring.generation;
            // Events that these windows do not include get their rows first.
            if self.state.settle_late(&self.plan, before_ms) {
                return false;
            }
            self.note_deliveries();
            let left = self.state.checkpoint((log.stream(), &self.plan), before_ms, generation);
            let mut batch = OutputBatch::new(self.state.cut(), self.state.until_ms());
            batch.retired = Some(Box::new(left));
            self.step = self.write(job, batch);
            return true;
        }
        let due = retiring.asked.due(facts).into_iter();
        let generation = retiring.generation;
        out.send_to_all(due, &PeerMessage::Retire { job, before_ms, generation });
        false
    }

    /// The time by which windows have to end to be retired now. An unfinished retirement is completed
    /// first, even if another coordinator began it.
    fn due(&self, facts: &Facts, (job, log): (JobId, &JobLog)) -> Option<i64> {
        let gone = self.state.gone_before();
        let promised =
            facts.retention.promised(job).filter(|at| gone.is_none_or(|gone| *at > gone));
        if promised.is_some() {
            return promised;
        }
        if log.stream().stopping {
            return None;
        }
        let due = self.state.retires_before(log.stream(), &self.plan, facts.now)?;
        (self.state.has_older(&self.plan, due) && gone.is_none_or(|gone| due > gone)).then_some(due)
    }

    /// Members hold outputs that can't be read here: asks them again whether they still do.
    pub(super) fn ask_again(&mut self, facts: &Facts) {
        let all = |retiring: &&mut Retiring| retiring.asked.open(facts).is_empty();
        if let Some(retiring) = self.retiring.as_mut().filter(all) {
            *retiring = Retiring::new(retiring.before_ms, retiring.generation);
        }
    }

    /// Output batches, and entries about publishers, that members hold and that are missing here.
    pub(super) fn missing_outputs(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let unread = self.retiring.iter().flat_map(|retiring| retiring.unread(&self.state));
        let checkpoint = facts.retention.floors(job).map(|floors| floors.checkpoint);
        let checkpoint =
            checkpoint.map(|(edge, number)| (edge, Coverage::range(number, number + 1)));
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
