//! The tasks of a job's stages: which node has which partitions, and what has to be computed next.
//!
//! A stage begins when finished attempts cover each stage that it reads.
//! The outputs of a lost node are computed again only if a task that has not begun needs them (lineage: Zaharia et
//! al., "Resilient Distributed Datasets", NSDI 2012). A slow task gets a backup on other nodes, and the attempt that
//! ends first counts. No task is slow before one of its stage has ended: only that shows how long the work takes.
//!
//! The partitions of a stage that reads batches are slots, so its tasks go to their owners. All loads have the same
//! owners for a slot. Those of a stage that scans a view are shards, and only their hosts can compute them.
//!
//! Invariant: no other attempt of its stage shares a partition with a finished one, so no row counts twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_engine::sql::Hosted;
use cortado_engine::stages::{Source, Stages};
use cortado_membership::ring;
use cortado_protocol::client::StageProfile;
use cortado_protocol::peer::{PeerMessage, Work};
use cortado_protocol::stage::{Exchanged, Producer};
use cortado_protocol::{JobId, META_SLOT, NodeId, Slot, SlotSet, frame};

use super::placing::{Tasks, place};
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::progress::{MissingLoad, StageProgress};
use crate::jobs::slow::{self, ASK_AGAIN_AFTER, SLOW_AFTER};
use crate::jobs::sources::TableBatches;
use crate::jobs::stream_source;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Longest plan that goes with each request. A worker fetches and logs a longer one.
const LENT_BYTES: usize = 32 << 10;
/// While few tasks of its stage have ended, a task has at least a second, and one more for each so many bytes.
const SLOW_BYTES: u64 = 1 << 20;

/// Scanning so many bytes of batches costs as much as one byte of another input.
const SCAN_DISCOUNT: u64 = 16;

/// One attempt at a task.
struct Attempt {
    stage: u8,
    node: NodeId,
    partitions: SlotSet,
    /// Bytes of its input.
    bytes: u64,
    producers: Vec<Producer>,
    began: Duration,
    ask_at: Duration,
    /// Whether it has a backup, or is one.
    backed_up: bool,
    /// Whether it has shards of a view.
    scans_view: bool,
    /// How long it took, and what it made.
    done: Option<(Duration, Vec<Exchanged>)>,
}

impl Attempt {
    fn made(&self) -> impl Iterator<Item = &Exchanged> {
        self.done.iter().flat_map(|(_, made)| made)
    }
}

/// The tasks of one job, and the nodes that have their outputs.
pub(crate) struct Schedule {
    job: JobId,
    plan: Arc<BoundPlan>,
    ends: Vec<u64>,
    stages: Stages,
    all: SlotSet,
    /// For each stage, the bytes of the batches that it reads in each slot, as they were sent.
    stored: Vec<Vec<u64>>,
    attempts: BTreeMap<u64, Attempt>,
    /// The owners that could not complete a slot for a stage. A full disk is a cause: it can't take the missing batches.
    tried: SmallMap<(u8, Slot), Vec<NodeId>>,
    /// The last batches of a load that no owner could get, with the stage and the slots that wait for them.
    lacking: Option<(u8, SlotSet, MissingLoad)>,
    /// Nodes that were slow, or could not exchange pieces. They get only what no other node can do.
    shunned: BTreeSet<NodeId>,
    /// The input of all tasks that each node was given, with scans at their discount.
    given: BTreeMap<NodeId, u64>,
}

impl Schedule {
    /// The stages of a job whose summaries are all here.
    pub(super) fn new(facts: &Facts, plan: Arc<BoundPlan>, ends: Vec<u64>) -> Self {
        let (job, slots, stages) = (plan.spec.job, usize::from(plan.spec.slots), plan.stages());
        let weigh = |stage| {
            let mut bytes = vec![0; slots];
            for source in stages.reads(stage) {
                if let Some(stream) = plan.stream_of(*source) {
                    stream_source::weigh(stream, &mut bytes);
                } else if let Some((_, Hosted { shards, .. })) = plan.hosted_view(*source) {
                    let each = (shards.bytes / shards.hosts.len() as u64).clamp(1, u32::MAX.into());
                    bytes
                        .iter_mut()
                        .take(shards.hosts.len())
                        .for_each(|bytes| *bytes += each * SCAN_DISCOUNT);
                } else if let Some(batches) = TableBatches::of(&plan, &ends, *source) {
                    batches.weigh(facts, *source, &mut bytes);
                }
            }
            bytes
        };
        let (stored, all) = ((0..=stages.last()).map(weigh).collect(), SlotSet::first(slots));
        let (attempts, tried, lacking, shunned, given) = Default::default();
        Self { job, plan, ends, stages, all, stored, attempts, tried, lacking, shunned, given }
    }

    pub(super) fn check_invariants(&self) -> Checked {
        for (id, own) in (0..=self.stages.last()).flat_map(|stage| self.finished(stage)) {
            let mut others = self.of(own.stage).filter(|(other, _)| *other != id);
            others
                .all(|(_, other)| other.partitions.and(own.partitions).is_empty())
                .ok_or("a finished partition has another attempt")?;
        }
        Ok(())
    }

    /// A job whose owners hold the batches that a stage reads; `None` if it reads none.
    fn holder(&self, stage: u8) -> Option<JobId> {
        let reads = self.stages.reads(stage);
        // The tables that a query joins with a stream are mostly smaller, so they are the ones to be fetched.
        let streams = reads.iter().filter_map(|source| self.plan.stream_of(*source));
        match (streams.max_by_key(|stream| stream.cut.counted), reads.first()?) {
            (Some(stream), _) => Some(stream.job),
            (None, Source::Load { load, .. }) => Some(load.job),
            (None, _) => Some(self.job),
        }
    }

    /// The host of each shard, if a stage scans a view.
    fn hosts(&self, stage: u8) -> &[NodeId] {
        let view =
            self.stages.reads(stage).iter().find_map(|source| self.plan.hosted_view(*source));
        view.map_or(&[], |(_, hosted)| &hosted.shards.hosts)
    }

    /// Whether some stage scans a view.
    pub(super) fn needs_hosts(&self) -> bool {
        self.plan.plan.views().iter().any(|view| view.hosted.is_some())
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
    /// a scan of uploaded batches that no other task has.
    pub(super) fn advance(&mut self, facts: &Facts, out: &mut Outbox) -> bool {
        // A host has no backup.
        self.attempts.retain(|_, attempt| {
            attempt.done.is_some() || !attempt.scans_view || !facts.gets_no_answer_of(attempt.node)
        });
        let (mut needed, mut scans) = (vec![self.stages.last()], false);
        while let Some(&stage) = needed.iter().max() {
            needed.retain(|other| *other != stage);
            let open =
                self.of(stage).fold(self.all, |open, (_, attempt)| open.minus(attempt.partitions));
            if open.is_empty() {
                continue;
            }
            if self.can_begin(stage) {
                scans |= self
                    .stages
                    .reads(stage)
                    .iter()
                    .any(|source| matches!(source, Source::Upload(_)));
                self.begin(facts, out, (stage, open), None);
            } else {
                needed.extend(self.stages.inputs(stage));
            }
        }
        self.back_up(facts, out);
        for (id, attempt) in &mut self.attempts {
            if attempt.done.is_none() && facts.take_turn(&mut attempt.ask_at, ASK_AGAIN_AFTER) {
                let (job, slots) = (self.job, attempt.partitions);
                let (ends, work) = (self.ends.clone(), Work::Stage(attempt.stage));
                let request = PeerMessage::Work { job, attempt: *id, slots, ends, work };
                out.send_with(attempt.node, request, tail_of(facts, &self.plan, attempt));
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
        let mut bytes = self.stored[usize::from(stage)].clone();
        let (mut producers, mut broadcast) = (Vec::new(), 0);
        for (id, attempt) in inputs {
            producers.push((attempt.node, id));
            for made in attempt.made().filter(|made| made.to == stage) {
                let sum = match made.partition {
                    META_SLOT => Some(&mut broadcast),
                    partition => bytes.get_mut(usize::from(partition.0)),
                };
                sum.into_iter().for_each(|sum| *sum += made.bytes.min(u64::MAX >> 24));
            }
        }
        match facts.config.planted {
            Some(PlantedBug::LosePiece) if producers.len() > 1 => drop(producers.pop()),
            Some(PlantedBug::RepeatPiece) => producers.extend(producers.first().copied()),
            _ => {}
        }
        let bytes = |partition: Slot| bytes[usize::from(partition.0)];
        let holders = BTreeSet::from_iter(producers.iter().map(|(node, _)| *node));
        let least = facts.config.memory.least_input(holders.len(), broadcast);
        let discount = if self.holder(stage).is_some() { SCAN_DISCOUNT } else { 1 };
        for (node, partitions) in
            self.tasks(facts, (stage, open), bytes, least.saturating_mul(discount))
        {
            if Some(node) != slow {
                let bytes = broadcast + partitions.iter().map(bytes).sum::<u64>();
                let given = self.given.entry(node).or_default();
                *given = given.saturating_add(bytes / discount);
                let producers = producers.clone();
                let (began, backed_up) = (facts.now, slow.is_some());
                let scans_view =
                    !partitions.and(SlotSet::first(self.hosts(stage).len())).is_empty();
                let attempt = Attempt {
                    stage,
                    node,
                    partitions,
                    bytes,
                    producers,
                    began,
                    ask_at: began,
                    backed_up,
                    scans_view,
                    done: None,
                };
                self.attempts.insert(out.fresh_id(), attempt);
            }
        }
    }

    /// The nodes for these partitions. A stage that reads batches needs an owner of each slot, and the merge this node.
    fn tasks(
        &self,
        facts: &Facts,
        (stage, open): (u8, SlotSet),
        bytes: impl Fn(Slot) -> u64,
        least: u64,
    ) -> Tasks {
        let me = facts.config.node;
        let busy: BTreeSet<_> = self.attempts.values().map(|attempt| attempt.node).collect();
        let total: u64 = open.iter().map(&bytes).sum();
        // A tiny stage costs less than the messages that would move it.
        let is_tiny = total <= facts.config.memory.small_output();
        let small = facts.config.memory.least_input(0, 0);
        let given =
            |node: &NodeId| self.given.get(node).filter(|given| !is_tiny && **given > small / 2);
        let usable = |mut nodes: Vec<NodeId>| {
            prefer(&mut nodes, |node| !self.shunned.contains(node));
            // A small job stays on few nodes. In a larger one, the nodes that have done least come first.
            nodes.sort_by_key(|node| (given(node), *node != me, !busy.contains(node)));
            nodes
        };
        if let Some(holder) = self.holder(stage) {
            let placement = facts.placement(holder);
            // A node that stands in for an absent owner would have to fetch its whole share of the loads.
            let lasting = facts.lasting_placement(holder).filter(|_| holder != self.job);
            let owners = |slot: Slot| {
                if let Some(&host) = self.hosts(stage).get(usize::from(slot.0)) {
                    // In the place of a host, this node fails the query.
                    let is_gone = facts.members.is_lost(host) || facts.gets_no_answer_of(host);
                    return vec![if is_gone { me } else { host }];
                }
                let (mut owners, tried) =
                    (placement.owners(slot).collect(), self.tried.get(&(stage, slot)));
                prefer(&mut owners, |owner| tried.is_none_or(|tried| !tried.contains(owner)));
                prefer(&mut owners, |owner| {
                    lasting.as_ref().is_none_or(|lasting| lasting.slots_of(*owner).contains(slot))
                });
                usable(owners)
            };
            return place(open, &bytes, &owners, (least, me));
        }
        let count = total.div_ceil(least.max(1)).max(1) as usize;
        let mut nodes = usable(ring::owners(ring::job_key(self.job), &facts.members.live));
        nodes.truncate(if stage == self.stages.last() { 0 } else { count });
        place(open, &bytes, &|_| nodes.clone(), (0, me))
    }

    /// Asks other nodes for the partitions of slow tasks, once for each.
    fn back_up(&mut self, facts: &Facts, out: &mut Outbox) {
        let is_slow = |attempt: &Attempt| {
            let is_open = attempt.done.is_none()
                && !attempt.backed_up
                && !attempt.scans_view
                && attempt.stage != self.stages.last();
            let is_late = || {
                facts.now >= attempt.began + SLOW_AFTER
                    && self.patience(attempt).is_some_and(|time| facts.now >= attempt.began + time)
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

    /// How long a task may take before it is slow; `None` until one of its stage has ended.
    fn patience(&self, attempt: &Attempt) -> Option<Duration> {
        let all: u64 = self.of(attempt.stage).map(|(_, other)| other.bytes).sum();
        let finished = self
            .finished(attempt.stage)
            .filter_map(|(_, other)| Some((other.done.as_ref()?.0, other.bytes)));
        let (mut finished, mut done): (Vec<_>, _) = (finished.collect(), 0);
        finished.sort_unstable();
        let (longest, _) = *finished.last()?;
        let estimate = finished.into_iter().find_map(|(took, bytes)| {
            done += bytes;
            slow::patience(done, all, took)
        });
        let least = Duration::from_secs(1 + attempt.bytes / SLOW_BYTES);
        Some(estimate.unwrap_or(slow::patience_after(longest).max(least)))
    }

    /// An attempt has ended. Others at any of its partitions are not needed any more.
    pub(super) fn computed(&mut self, now: Duration, id: u64, made: Vec<Exchanged>) {
        let Some(attempt) = self.attempts.get_mut(&id).filter(|attempt| attempt.done.is_none())
        else {
            return;
        };
        attempt.done = Some((now.saturating_sub(attempt.began), made));
        let Attempt { stage, partitions, .. } = *attempt;
        self.attempts.retain(|other, rival| {
            *other == id || rival.stage != stage || rival.partitions.and(partitions).is_empty()
        });
    }

    /// Another node has taken over the output of an attempt.
    pub(super) fn moved(&mut self, id: u64, to: NodeId) {
        self.attempts.entry(id).and_modify(|attempt| attempt.node = to);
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

    /// Gives up an attempt whose node lacks something of these slots. Returns whether all owners lack it; `None` if the
    /// attempt does not count. The node may be asked again for its other slots: perhaps only it can complete them.
    pub(super) fn incomplete(&mut self, facts: &Facts, id: u64, lacked: SlotSet) -> Option<bool> {
        let Attempt { stage, node, partitions, .. } = self.attempts.remove(&id)?;
        let Some(holder) = self.holder(stage) else {
            self.shunned.insert(node);
            return Some(false);
        };
        // A node without the specification can do nothing.
        let slots =
            Some(lacked.and(partitions)).filter(|slots| !slots.is_empty()).unwrap_or(partitions);
        let (placement, mut everywhere) = (facts.placement(holder), false);
        for slot in slots.iter() {
            let tried = self.tried.get_or_default((stage, slot));
            tried.push(node);
            if placement.owners(slot).all(|owner| tried.contains(&owner)) {
                self.tried.remove(&(stage, slot));
                everywhere = true;
            }
        }
        Some(everywhere)
    }

    /// The same for a node that lacks so many batches of a load. Returns whether all owners lack them.
    pub(super) fn lacks_load(
        &mut self,
        facts: &Facts,
        id: u64,
        slots: SlotSet,
        (load, batches): (JobId, u64),
    ) -> bool {
        let Some(stage) = self.attempts.get(&id).map(|attempt| attempt.stage) else { return false };
        let everywhere = self.incomplete(facts, id, slots) == Some(true);
        if everywhere {
            let table = self.plan.table_of(load).to_owned();
            self.lacking = Some((stage, slots, MissingLoad { table, load, batches }));
        }
        everywhere
    }

    /// The batches of a load that a stage waits for, and that no live node has.
    pub(super) fn missing_load(&self) -> Option<MissingLoad> {
        let (stage, slots, missing) = self.lacking.as_ref()?;
        (!self.done(*stage).contains_all(*slots)).then(|| missing.clone())
    }

    /// Gives up the tasks and the outputs at these nodes.
    pub(super) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        self.attempts.retain(|_, attempt| !gone(attempt.node));
    }

    /// The attempts that count, by node.
    pub(super) fn by_node(&self) -> SmallMap<NodeId, Vec<u64>> {
        let mut all = SmallMap::<_, Vec<_>>::default();
        self.attempts.iter().for_each(|(id, attempt)| all.get_or_default(attempt.node).push(*id));
        all
    }

    pub(super) fn progress(&self) -> Vec<StageProgress> {
        let progress = |stage| {
            let made = self.finished(stage).flat_map(|(_, attempt)| attempt.made());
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
        (0..=self.stages.last()).filter_map(progress).collect()
    }

    /// What the attempts that count have done, by stage.
    pub(super) fn profile(&self) -> Vec<StageProfile> {
        let profile = |stage| {
            let finished = || self.finished(stage).map(|(_, attempt)| attempt);
            let sum = |measure: fn(&Exchanged) -> u64| {
                finished().flat_map(Attempt::made).map(measure).fold(0, u64::saturating_add)
            };
            let began = finished().map(|attempt| attempt.began).min().unwrap_or_default();
            let ended = finished()
                .filter_map(|attempt| Some(attempt.began + attempt.done.as_ref()?.0))
                .max();
            Some(StageProfile {
                name: self.stages.get(stage)?.to_string(),
                tasks: finished().count() as u32,
                rows: sum(|made| made.rows),
                bytes: sum(|made| made.bytes),
                millis: ended.unwrap_or_default().saturating_sub(began).as_millis() as u64,
            })
        };
        (0..=self.stages.last()).filter_map(profile).collect()
    }
}

/// Keeps only the nodes that are preferred, if any is.
fn prefer(nodes: &mut Vec<NodeId>, is_preferred: impl Fn(&NodeId) -> bool) {
    if nodes.iter().any(&is_preferred) {
        nodes.retain(is_preferred);
    }
}

/// The tail of the request for an attempt. A short query over stored tables lends its specification, so that the
/// worker does not have to fetch it and wait for its disk. So does every transient query, which no disk has.
fn tail_of(facts: &Facts, plan: &BoundPlan, attempt: &Attempt) -> Bytes {
    let is_short = !plan.uploads() && plan.spec.plan_toml.len() <= LENT_BYTES;
    if (is_short || plan.spec.job.is_query()) && attempt.node != facts.config.node {
        return frame::to_postcard(&(&attempt.producers, plan.plan.rules(), &plan.spec));
    }
    frame::to_postcard(&attempt.producers)
}

#[cfg(test)]
mod tests;
