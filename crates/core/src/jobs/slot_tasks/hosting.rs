//! What this node keeps in memory as a host of shards, and what a request for them needs of the log.
//!
//! All of that memory can be computed again from a manifest. It stays while its coordinator asks for that.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, EntryKey, JobId, META_SLOT, NodeId, Slot, SlotSet};
use cortado_views::{Address, Fences, Run};

use crate::facts::Facts;
use crate::jobs::sources::{Lack, of_log, whole_log};
use crate::maps::SmallMap;
use crate::storage::excerpt::Excerpt;
use crate::streams::shard_work::{Inputs, ShardRequest, ShardWork};
use crate::streams::task::shard_reader::{Segment, ShardReader};
use crate::streams::task::shards::ShardTask;

/// How long the memory stays after the last word of its coordinator.
const LEASE: Duration = Duration::from_secs(60);

/// The memory of this host, by stream and coordinator.
#[derive(Default)]
pub(crate) struct Hosting(SmallMap<(JobId, NodeId), Lease>);

/// What this host keeps for one coordinator of a stream.
#[derive(Debug, Default)]
pub(crate) struct Lease {
    until: Duration,
    /// By name and shard.
    segments: BTreeMap<(u64, Slot), Bytes>,
    /// By fold and slots.
    parcels: SmallMap<(u64, SlotSet), Bytes>,
    /// The first bytes of a parcel, by its sender.
    arriving: SmallMap<NodeId, ((u64, SlotSet), Vec<u8>)>,
    fences: Fences,
}

impl Lease {
    /// Keeps the segments of a stripe.
    pub(super) fn keep(&mut self, name: u64, stripe: Vec<(Slot, Bytes)>) {
        self.segments.extend(stripe.into_iter().map(|(shard, bytes)| ((name, shard), bytes)));
    }

    /// Takes a chunk of the parcel of a fold and some slots. After a gap, the parcel is lost.
    pub(crate) fn receive(
        &mut self,
        from: NodeId,
        parcel: (u64, SlotSet),
        offset: u64,
        len: u64,
        chunk: &[u8],
    ) {
        let begun = self.arriving.remove(&from).filter(|(other, _)| *other == parcel && offset > 0);
        let mut bytes = begun.map(|(_, bytes)| bytes).unwrap_or_default();
        if bytes.len() as u64 != offset {
            return;
        }
        bytes.extend_from_slice(chunk);
        if bytes.len() as u64 == len {
            self.parcels.insert(parcel, bytes.into());
        } else {
            self.arriving.insert(from, (parcel, bytes));
        }
    }

    /// Drops what has a name below a number, unless that is one of these.
    pub(crate) fn retain(&mut self, names: &Coverage, below: u64) {
        let stays = |name: u64| name >= below || names.contains(name);
        self.segments.retain(|(name, _), _| stays(*name));
        self.parcels.retain(|(fold, _), _| stays(*fold));
        self.arriving.retain(|_, ((fold, _), _)| stays(*fold));
    }

    /// The name of a stripe of some runs that should be here, and is not.
    pub(super) fn lost(&self, runs: &[Run]) -> Option<u64> {
        let lacks = |&(name, shards): &(u64, SlotSet)| {
            shards.iter().any(|shard| !self.segments.contains_key(&(name, shard)))
        };
        runs.iter().flat_map(Run::resident).find(lacks).map(|(name, _)| name)
    }

    /// Whether some work lacks partial states.
    pub(super) fn awaits(&self, work: &ShardWork) -> bool {
        let ShardWork::Absorb { fold, slots, .. } = *work else { return false };
        let here = self.parcels.keys().filter(|(other, _)| *other == fold);
        !here.fold(slots, |open, (_, slots)| open.minus(*slots)).is_empty()
    }

    /// The task of a request that lacks nothing.
    pub(super) fn task(
        &mut self,
        facts: &Facts,
        job: JobId,
        shards: SlotSet,
        request: Arc<ShardRequest>,
    ) -> Option<ShardTask> {
        let is_absorbed =
            |name| matches!(request.work, ShardWork::Absorb { fold, .. } if fold == name);
        Some(ShardTask {
            job,
            slot: shards.iter().next().unwrap_or(META_SLOT),
            reader: self.reader(facts, job, &request.work.inputs())?,
            parcels: self
                .parcels
                .extract_if(|(fold, _), _| is_absorbed(*fold))
                .map(|(_, bytes)| bytes)
                .collect(),
            jumps: facts.jobs.get(job)?.stream().heritage.jumps.clone(),
            request,
        })
    }

    /// The segments of some runs, for a scan that may outlast their snapshot; `None` if one is not here.
    pub(super) fn copy(&self, runs: &[Run]) -> Option<Self> {
        let mut copy = Self { fences: self.fences.clone(), ..Self::default() };
        for (name, shards) in runs.iter().flat_map(Run::resident) {
            for place in shards.iter().map(|shard| (name, shard)) {
                copy.segments.insert(place, self.segments.get(&place)?.clone());
            }
        }
        Some(copy)
    }

    /// The reader of some inputs, if all are here.
    pub(super) fn reader(
        &self,
        facts: &Facts,
        job: JobId,
        inputs: &Inputs<'_>,
    ) -> Option<ShardReader> {
        let log = facts.jobs.get(job)?.stream();
        let (mut views, mut segments) = (BTreeMap::new(), BTreeMap::new());
        for stripe in inputs.runs.iter().flat_map(|run| &run.stripes) {
            for shard in stripe.shards.iter() {
                let segment = self.segment(facts, job, stripe.address, shard)?;
                segments.insert((stripe.address, shard), segment);
            }
        }
        for id in &inputs.views {
            views.insert(*id, Arc::clone(log.views.get(*id)?));
        }
        let (fences, step_bytes) = (self.fences.clone(), facts.config.memory.view_step());
        Some(ShardReader { views, segments, fences, step_bytes })
    }

    fn segment(&self, facts: &Facts, job: JobId, address: Address, shard: Slot) -> Option<Segment> {
        match address {
            Address::Memory(name) => {
                self.segments.get(&(name, shard)).cloned().map(Segment::Resident)
            }
            Address::Log(edge, number) => {
                let (record, fingerprint) =
                    facts.ledger.edge(job, edge)?.record_of(number, shard)?;
                let located = (EntryKey { job, edge, number }, record, SlotSet::one(shard));
                Some(Segment::Logged(Excerpt { located, fingerprint }))
            }
        }
    }
}

impl Hosting {
    /// What is kept for a coordinator. It stays for longer.
    pub(crate) fn lease(&mut self, now: Duration, job: JobId, coordinator: NodeId) -> &mut Lease {
        let lease = self.0.get_or_default((job, coordinator));
        lease.until = now + LEASE;
        lease
    }

    /// Bytes of all segments and parcels.
    pub(crate) fn bytes(&self) -> usize {
        self.0
            .values()
            .flat_map(|lease| lease.segments.values().chain(lease.parcels.values()))
            .map(Bytes::len)
            .sum()
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.0.retain(|_, lease| now < lease.until);
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|(other, _), _| *other != job);
    }
}

/// The entries with the segments that some work reads.
fn logged(inputs: &Inputs<'_>) -> impl Iterator<Item = EdgeCoverage> {
    inputs.runs.iter().flat_map(|run| &run.stripes).filter_map(|stripe| match stripe.address {
        Address::Log(edge, number) => Some(EdgeCoverage {
            edge,
            slots: stripe.shards,
            coverage: Coverage::range(number, number + 1),
        }),
        Address::Memory(_) => None,
    })
}

/// What some work needs, although it is retired or dropped here.
pub(super) fn gone(facts: &Facts, job: JobId, inputs: &Inputs<'_>) -> Vec<EdgeCoverage> {
    let views = &facts.jobs.stream(job).views;
    let dropped = inputs.views.iter().copied().filter(|view| views.is_gone(*view));
    let dropped = of_log(dropped.map(JobEntry::number_of_view).collect());
    let retired =
        logged(inputs).filter(|part| part.coverage.end() <= facts.ledger.floor(job, part.edge));
    retired.chain([dropped]).filter(|part| !part.coverage.is_empty()).collect()
}

/// What some work lacks of the log.
pub(super) fn lack(facts: &Facts, job: JobId, inputs: &Inputs<'_>) -> Option<Lack> {
    let is_here = |part: &EdgeCoverage| {
        let held =
            facts.ledger.edge(job, part.edge).map(|held| held.slots(part.coverage.end() - 1, true));
        held.is_some_and(|held| held.contains_all(part.slots))
    };
    let (is_known, views) = (facts.knows(job), &facts.jobs.stream(job).views);
    let unknown = inputs.views.iter().filter(|view| !is_known || views.get(**view).is_none());
    let definitions = match is_known || facts.ledger.has_spec(job) {
        true => of_log(unknown.copied().map(JobEntry::number_of_view).collect()),
        false => whole_log(),
    };
    let wanted = [definitions].into_iter().chain(logged(inputs).filter(|part| !is_here(part)));
    let wanted = Vec::from_iter(wanted.filter(|part| !part.coverage.is_empty()));
    if wanted.is_empty() {
        return None;
    }
    let gaps = facts.ledger.missing(job, wanted);
    Some(if gaps.is_empty() { Lack::Pending(job) } else { Lack::Gaps(job, gaps) })
}
