//! Which batches a stream takes. A mapper asks the coordinator before it maps, so what the stream can't process is
//! refused before it is acknowledged: batches of a publisher that was never opened, and all events while the stream
//! is suspended or has used up its memory or its quota.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{Admission, PeerMessage, StreamAdmission, StreamNeeds};
use cortado_protocol::{Edge, JobId, NodeId, frame};

use super::Streams;
use super::gate::Held;

/// Pause between two counts of the streams' memory.
const COUNT_EVERY: Duration = Duration::from_secs(1);
/// Most schema sets in one answer.
const SETS: usize = 8;

impl Streams {
    /// Answers a mapper that has batches of a stream; returns whether this node coordinates the stream.
    pub(crate) fn on_mapper(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        to: NodeId,
        job: JobId,
        needs: &StreamNeeds,
    ) -> bool {
        let Some((log, ..)) = super::open_stream(facts, job) else { return false };
        let Some(plan) = &log.plan else { return false };
        // Another entry may still take the number of one that fewer than W disks have.
        let mut comparison = self.all.get_mut(&job).map(|stream| &mut stream.comparison);
        let mut is_durable = |number| {
            comparison.as_mut().is_some_and(|comparison| comparison.may_use(facts, number))
        };
        let sets = needs.sets.iter().filter_map(|set| log.stream().schemas.get_key_value(set));
        let sets = sets.filter(|(set, _)| is_durable(JobEntry::number_of_set(**set)));
        let sets = Vec::from_iter(sets.take(SETS));
        // The owners refuse the batches of a publisher that is over, and tell it to go on.
        let is_opened = |edge: &Edge| {
            facts.ledger.is_over(job, *edge)
                || log.stream().publishers.contains_key(edge)
                    && is_durable(JobEntry::numbers_of(*edge)[0])
        };
        let publishers = needs.publishers.iter().copied().filter(is_opened).collect();
        let held = self.all.get(&job).and_then(|stream| stream.gate.held.as_ref());
        let admission = Admission::Stream(StreamAdmission {
            rules: plan.plan.rules(),
            sets: sets.iter().map(|(number, set)| (**number, set.rules)).collect(),
            publishers,
            held: held.map(Held::refusal),
        });
        let files: Vec<_> = sets.iter().map(|(number, set)| (number, &set.files)).collect();
        let tail = frame::to_postcard(&(&plan.spec, files));
        out.send_with(to, PeerMessage::JobIs { job, admission }, tail);
        true
    }

    /// Bytes of memory that the streams took when they were last counted.
    pub(crate) fn counted_bytes(&self) -> usize {
        self.all.values().map(|stream| stream.gate.bytes).sum()
    }

    /// Counts the memory of the streams and frees that of old snapshots, if that is due.
    pub(super) fn count_memory(&mut self, facts: &Facts, out: &mut Outbox) {
        if facts.now < self.count_at {
            return;
        }
        self.count_at = facts.now + COUNT_EVERY;
        self.pins.expire(facts.now, facts.config.memory.view_pins());
        for (job, stream) in &mut self.all {
            stream.retain_segments(facts, out, *job, &self.pins);
        }
        self.all.values_mut().for_each(|stream| stream.gate.bytes = stream.state.bytes());
        let limit = facts.config.memory.streams;
        // While there is room, any stream may use it. Without room, only those above an equal share are held.
        let share =
            if self.counted_bytes() > limit { limit / self.all.len().max(1) } else { limit };
        self.all.values_mut().for_each(|stream| stream.gate.share = share);
    }
}
