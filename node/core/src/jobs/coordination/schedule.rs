//! The tasks of a job's stages: which node has which partitions, and what has to be computed next.
//!
//! The finished attempts of a stage never share a partition. A stage begins when they cover each stage that it reads.
//! The outputs of a lost node are computed again only if a task that has not begun needs them (lineage: Zaharia et
//! al., "Resilient Distributed Datasets", NSDI 2012). A slow task gets a backup on other nodes, and the attempt that
//! ends first counts (Dean, Ghemawat, "MapReduce", 2004, §3.6).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_engine::stages::Stages;
use cortado_membership::ring;
use cortado_protocol::peer::{EdgeCoverage, PeerMessage, Work};
use cortado_protocol::stage::{Exchanged, Producer};
use cortado_protocol::{Edge, JobId, NodeId, Slot, SlotSet, frame};

use super::placing::{Tasks, place};
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::progress::StageProgress;
use crate::outbox::Outbox;

/// A request without an answer is repeated after this time: the worker may have dropped it while it saw its
/// coordinator as down. A worker that still works on it ignores the repeat.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// When one in so many bytes of a stage are done, the time for all is estimated.
const SAMPLE_SHARE: u32 = 3;
/// A task is slow after so many times the estimated time, plus [`SLOW_AFTER`].
const SLOW_TIMES: u32 = 2;
const SLOW_AFTER: Duration = Duration::from_millis(250);
/// Without an estimate, a task is slow after a second, and one more for each so many bytes.
const SLOW_BYTES: u64 = 1 << 20;

/// One attempt at a task.
struct Attempt {
    stage: u8,
    node: NodeId,
    partitions: SlotSet,
    /// Bytes of its input.
    bytes: u64,
    producers: Vec<Producer>,
    began: Duration,
    asked_at: Option<Duration>,
    /// Whether it has a backup, or is one.
    backed_up: bool,
    /// How long it took, and what it made.
    done: Option<(Duration, Vec<Exchanged>)>,
}

/// See the module's description.
pub(crate) struct Schedule {
    job: JobId,
    ends: Vec<u64>,
    stages: Stages,
    all: SlotSet,
    /// Bytes of the batches in each slot, as they were sent.
    stored: Vec<u64>,
    attempts: BTreeMap<u64, Attempt>,
    /// The owners that could not complete a slot. A full disk is a cause: it can't take the missing batches.
    tried: BTreeMap<Slot, Vec<NodeId>>,
    /// Nodes that were slow, or could not exchange pieces. They get only what no other node can do.
    shunned: BTreeSet<NodeId>,
}

impl Schedule {
    /// The stages of a job whose summaries are all here.
    pub(super) fn new(facts: &Facts, plan: &BoundPlan, ends: Vec<u64>) -> Self {
        let (job, slots) = (plan.spec.job, usize::from(plan.spec.slots));
        let (mut stored, mut spread) = (vec![0; slots], 0);
        for (table, end) in ends.iter().enumerate() {
            let sources = facts
                .ledger
                .edge(job, Edge::table(table))
                .into_iter()
                .flat_map(|held| held.sources(0));
            for (number, source) in sources.take_while(|(number, _)| number < end) {
                let bytes = u64::from(source.bytes).max(1);
                *plan
                    .home(table, number)
                    .map_or(&mut spread, |home| &mut stored[usize::from(home.0)]) += bytes;
            }
        }
        stored.iter_mut().for_each(|bytes| *bytes += spread.div_ceil(slots as u64));
        let (attempts, tried, shunned) = Default::default();
        Self {
            job,
            ends,
            stages: plan.stages(),
            all: SlotSet::first(slots),
            stored,
            attempts,
            tried,
            shunned,
        }
    }

    fn of(&self, stage: u8) -> impl Iterator<Item = (u64, &Attempt)> {
        self.attempts
            .iter()
            .map(|(id, attempt)| (*id, attempt))
            .filter(move |(_, attempt)| attempt.stage == stage)
    }

    fn finished(&self, stage: u8) -> impl Iterator<Item = (u64, &Attempt)> {
        self.of(stage).filter(|(_, attempt)| attempt.done.is_some())
    }

    fn done(&self, stage: u8) -> SlotSet {
        self.finished(stage).fold(SlotSet::EMPTY, |done, (_, attempt)| done.or(attempt.partitions))
    }

    fn can_begin(&self, stage: u8) -> bool {
        self.stages.inputs(stage).iter().all(|input| self.done(*input) == self.all)
    }

    /// Begins the tasks that are needed and possible, and repeats the requests that are due. Returns whether it began
    /// a scan of slots that no other task has.
    pub(super) fn advance(&mut self, facts: &Facts, out: &mut Outbox) -> bool {
        let (mut needed, mut scans) = (BTreeSet::from([self.stages.last()]), false);
        while let Some(stage) = needed.pop_last() {
            let open =
                self.of(stage).fold(self.all, |open, (_, attempt)| open.minus(attempt.partitions));
            if open.is_empty() {
                continue;
            }
            if self.can_begin(stage) {
                scans |= stage == Stages::SCAN;
                self.begin(facts, out, (stage, open), None);
            } else {
                needed.extend(self.stages.inputs(stage));
            }
        }
        self.back_up(facts, out);
        for (id, attempt) in self.attempts.iter_mut().filter(|(_, attempt)| attempt.done.is_none())
        {
            if attempt.asked_at.is_none_or(|at| facts.now >= at + ASK_AGAIN_AFTER) {
                attempt.asked_at = Some(facts.now);
                let (ends, work) = (self.ends.clone(), Work::Stage(attempt.stage));
                let request = PeerMessage::Work {
                    job: self.job,
                    attempt: *id,
                    slots: attempt.partitions,
                    ends,
                    work,
                };
                out.send_with(attempt.node, request, frame::to_postcard(&attempt.producers));
            }
        }
        scans
    }

    /// Makes attempts for these partitions of a stage, perhaps as backups of a `slow` node.
    fn begin(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (stage, open): (u8, SlotSet),
        slow: Option<NodeId>,
    ) {
        let inputs = self.stages.inputs(stage).iter().flat_map(|input| self.finished(*input));
        let (mut producers, mut bytes) = (Vec::new(), vec![0; self.stored.len()]);
        for (id, attempt) in inputs {
            producers.push((attempt.node, id));
            for made in
                attempt.done.iter().flat_map(|(_, made)| made).filter(|made| made.to == stage)
            {
                if let Some(bytes) = bytes.get_mut(usize::from(made.partition.0)) {
                    *bytes += made.bytes.min(u64::MAX >> 16);
                }
            }
        }
        match facts.config.planted {
            Some(PlantedBug::LosePiece) if producers.len() > 1 => drop(producers.pop()),
            Some(PlantedBug::RepeatPiece) => producers.extend(producers.first().copied()),
            _ => {}
        }
        let bytes = if stage == Stages::SCAN { self.stored.clone() } else { bytes };
        let bytes = |partition: Slot| bytes[usize::from(partition.0)];
        for (node, partitions) in self.tasks(facts, (stage, open), bytes) {
            if Some(node) != slow {
                let (bytes, producers) = (partitions.iter().map(bytes).sum(), producers.clone());
                let (began, backed_up) = (facts.now, slow.is_some());
                let attempt = Attempt {
                    stage,
                    node,
                    partitions,
                    bytes,
                    producers,
                    began,
                    asked_at: None,
                    backed_up,
                    done: None,
                };
                self.attempts.insert(out.fresh_id(), attempt);
            }
        }
    }

    /// The nodes for these partitions. A scan needs an owner of each slot, and the merge this node.
    fn tasks(
        &self,
        facts: &Facts,
        (stage, open): (u8, SlotSet),
        bytes: impl Fn(Slot) -> u64,
    ) -> Tasks {
        let (me, least) = (facts.config.node, facts.config.memory.task as u64);
        let usable = |mut nodes: Vec<NodeId>| {
            if nodes.iter().any(|node| !self.shunned.contains(node)) {
                nodes.retain(|node| !self.shunned.contains(node));
            }
            nodes.sort_by_key(|node| *node != me);
            nodes
        };
        if stage == Stages::SCAN {
            let placement = facts.placement(self.job);
            let is_new = |slot, owner: &NodeId| {
                self.tried.get(&slot).is_none_or(|tried| !tried.contains(owner))
            };
            let owners = |slot| {
                let new: Vec<_> =
                    placement.owners(slot).filter(|owner| is_new(slot, owner)).collect();
                usable(if new.is_empty() { placement.owners(slot).collect() } else { new })
            };
            // Scanning costs little for each byte that was sent.
            return place(open, bytes, owners, (16 * least, me));
        }
        let count = open.iter().map(&bytes).sum::<u64>().div_ceil(least.max(1)).max(1) as usize;
        let mut nodes =
            usable(ring::owners(ring::slot_key(self.job, Slot(0)), &facts.members.live));
        nodes.truncate(if stage == self.stages.last() { 0 } else { count });
        place(open, bytes, |_| nodes.clone(), (0, me))
    }

    /// Asks other nodes for the partitions of slow tasks, once for each.
    fn back_up(&mut self, facts: &Facts, out: &mut Outbox) {
        let is_slow = |attempt: &Attempt| {
            let is_open =
                attempt.done.is_none() && !attempt.backed_up && attempt.stage != self.stages.last();
            let is_late = || {
                facts.now >= attempt.began + SLOW_AFTER
                    && facts.now >= attempt.began + self.patience(attempt)
            };
            is_open && is_late() && self.can_begin(attempt.stage)
        };
        let slow: Vec<_> = self
            .attempts
            .iter()
            .filter(|(_, attempt)| is_slow(attempt))
            .map(|(id, _)| *id)
            .collect();
        for id in slow {
            let Some(attempt) = self.attempts.get_mut(&id) else { continue };
            attempt.backed_up = true;
            let Attempt { stage, node, partitions, .. } = *attempt;
            tracing::info!(job = %self.job, %node, stage, "slow: other nodes are asked too");
            self.shunned.insert(node);
            self.begin(facts, out, (stage, partitions), Some(node));
        }
    }

    /// How long a task may take before it is slow.
    fn patience(&self, attempt: &Attempt) -> Duration {
        let all: u64 = self.of(attempt.stage).map(|(_, other)| other.bytes).sum();
        let finished = self
            .finished(attempt.stage)
            .filter_map(|(_, of)| Some((of.done.as_ref()?.0, of.bytes)));
        let (mut finished, mut done): (Vec<_>, _) = (finished.collect(), 0);
        finished.sort_unstable();
        let sample = finished.into_iter().find(|(_, bytes)| {
            done += bytes;
            done * u64::from(SAMPLE_SHARE) >= all
        });
        let unknown = Duration::from_secs(1 + attempt.bytes / SLOW_BYTES);
        sample.map_or(unknown, |(took, _)| took * SAMPLE_SHARE * SLOW_TIMES + SLOW_AFTER)
    }

    /// An attempt has ended. Others at any of its partitions are not needed any more.
    pub(super) fn computed(&mut self, now: Duration, id: u64, made: Vec<Exchanged>) {
        let Some(attempt) = self.attempts.get_mut(&id).filter(|attempt| attempt.done.is_none())
        else {
            return;
        };
        attempt.done = Some((now.saturating_sub(attempt.began), made));
        let Attempt { stage, partitions, .. } = *attempt;
        self.attempts.retain(|other, of| {
            *other == id || of.stage != stage || of.partitions.and(partitions).is_empty()
        });
    }

    /// Whether this attempt counts.
    pub(super) fn has(&self, id: u64) -> bool {
        self.attempts.contains_key(&id)
    }

    /// Gives up an attempt whose producer has lost its output.
    pub(super) fn input_gone(&mut self, id: u64, producer: u64) {
        if self.attempts.remove(&id).is_some() {
            self.attempts.remove(&producer);
        }
    }

    /// Gives up an attempt whose producer does not answer. If only these two nodes are cut apart, another consumer
    /// gets the output. If this node does not get it either, it is lost.
    pub(super) fn input_silent(&mut self, me: NodeId, id: u64, producer: u64) {
        let Some(consumer) = self.attempts.remove(&id) else { return };
        if consumer.node == me {
            self.shunned.extend(self.attempts.remove(&producer).map(|producer| producer.node));
        } else if self.has(producer) {
            self.shunned.insert(consumer.node);
        }
    }

    /// Gives up an attempt whose node lacks something. Returns whether all owners lack it; `None` if the attempt does
    /// not count. The node may be asked again for its other slots: perhaps only it can complete them.
    pub(super) fn incomplete(
        &mut self,
        facts: &Facts,
        id: u64,
        missing: &[EdgeCoverage],
    ) -> Option<bool> {
        let Attempt { stage, node, partitions, .. } = self.attempts.remove(&id)?;
        if stage != Stages::SCAN {
            self.shunned.insert(node);
            return Some(false);
        }
        let lacked =
            missing.iter().fold(SlotSet::EMPTY, |all, part| all.or(part.slots)).and(partitions);
        // A node without the specification can do nothing.
        let slots = if lacked.is_empty() { partitions } else { lacked };
        let (placement, mut everywhere) = (facts.placement(self.job), false);
        for slot in slots.iter() {
            let tried = self.tried.entry(slot).or_default();
            tried.push(node);
            if placement.owners(slot).all(|owner| tried.contains(&owner)) {
                self.tried.remove(&slot);
                everywhere = true;
            }
        }
        Some(everywhere)
    }

    /// Gives up the tasks and the outputs at these nodes.
    pub(super) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        self.attempts.retain(|_, attempt| !gone(attempt.node));
    }

    /// The attempts that count, by node.
    pub(super) fn by_node(&self) -> BTreeMap<NodeId, Vec<u64>> {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        self.attempts
            .iter()
            .for_each(|(id, attempt)| all.entry(attempt.node).or_default().push(*id));
        all
    }

    /// The progress of each stage.
    pub(super) fn progress(&self) -> Vec<StageProgress> {
        let of = |stage| {
            let made = self
                .finished(stage)
                .flat_map(|(_, attempt)| &attempt.done)
                .flat_map(|(_, made)| made);
            let running = self.of(stage).filter(|(_, attempt)| attempt.done.is_none());
            let workers: BTreeSet<_> = running.map(|(_, attempt)| attempt.node).collect();
            Some(StageProgress {
                stage: self.stages.get(stage)?,
                done: self.done(stage).len() as u32,
                total: self.all.len() as u32,
                rows: made.map(|made| made.rows).fold(0, u64::saturating_add),
                workers: workers.into_iter().collect(),
            })
        };
        (0..=self.stages.last()).filter_map(of).collect()
    }
}

#[cfg(test)]
mod tests;
