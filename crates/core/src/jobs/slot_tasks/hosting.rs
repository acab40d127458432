//! What this node keeps in memory as a host of shards, and what a request for them needs of the log.
//!
//! All of that memory can be computed again from a manifest. It stays while its coordinator asks for that.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{Cargo, EdgeCoverage};
use cortado_protocol::{Coverage, EntryKey, JobId, META_SLOT, NodeId, Slot, SlotSet, frame};
use cortado_views::{Address, BlockCache, Run};

use crate::facts::Facts;
use crate::jobs::sources::{Lack, of_log, whole_log};
use crate::maps::SmallMap;
use crate::storage::excerpt::Excerpt;
use crate::streams::shard_work::{Inputs, Named, ShardRequest, ShardWork};
use crate::streams::task::shard_reader::{Segment, ShardReader};
use crate::streams::task::shards::ShardTask;

/// How long the memory stays after the last word of its coordinator.
const LEASE: Duration = Duration::from_secs(60);

/// A block stays in the cache for at least this time after its last use.
const CACHED_FOR: Duration = Duration::from_secs(20);

/// The fold of a parcel, and what it has.
type ParcelId = (u64, Cargo);

/// The memory of this host, by stream and coordinator.
pub(crate) struct Hosting {
    leases: SmallMap<(JobId, NodeId), Lease>,
    cache: BlockCache,
    /// When its unused blocks are dropped next.
    drop_at: Duration,
}

/// What this host keeps for one coordinator of a stream.
#[derive(Debug)]
pub(crate) struct Lease {
    until: Duration,
    /// By name and shard.
    segments: BTreeMap<(u64, Slot), Bytes>,
    /// The greatest name that it has had. Segments with a greater one may be on their way.
    newest: u64,
    /// By fold and slots.
    parcels: SmallMap<(u64, SlotSet), Bytes>,
    /// The first bytes of a parcel, by its sender and by whether it has segments. These overtake partial states.
    arriving: SmallMap<(NodeId, bool), (ParcelId, Vec<u8>)>,
    cache: BlockCache,
}

impl Lease {
    fn new(cache: BlockCache) -> Self {
        let (until, segments, newest, parcels, arriving) = Default::default();
        Self { until, segments, newest, parcels, arriving, cache }
    }

    pub(super) fn keep(&mut self, named: Named) {
        for (name, stripe) in named {
            self.segments.extend(stripe.into_iter().map(|(shard, bytes)| ((name, shard), bytes)));
            self.newest = self.newest.max(name);
        }
    }

    /// Takes a chunk of a parcel of a fold. After a gap, the parcel is lost.
    pub(crate) fn receive(
        &mut self,
        from: NodeId,
        parcel: ParcelId,
        offset: u64,
        len: u64,
        chunk: &[u8],
    ) {
        let from = (from, parcel.1 == Cargo::Segments);
        let begun = self.arriving.remove(&from).filter(|(other, _)| *other == parcel && offset > 0);
        let mut bytes = begun.map(|(_, bytes)| bytes).unwrap_or_default();
        if bytes.len() as u64 != offset {
            return;
        }
        bytes.extend_from_slice(chunk);
        match parcel {
            _ if bytes.len() as u64 != len => _ = self.arriving.insert(from, (parcel, bytes)),
            (fold, Cargo::Partials(slots)) => _ = self.parcels.insert((fold, slots), bytes.into()),
            (_, Cargo::Segments) => self.keep(frame::from_postcard(&bytes).unwrap_or_default()),
        }
    }

    /// Drops what has a name below a number, unless that is one of these.
    pub(crate) fn retain(&mut self, names: &Coverage, below: u64) {
        let stays = |name: u64| name >= below || names.contains(name);
        self.segments.retain(|(name, _), _| stays(*name));
        self.parcels.retain(|(fold, _), _| stays(*fold));
        // Segments outlast the name of their fold.
        self.arriving.retain(|_, ((fold, cargo), _)| *cargo == Cargo::Segments || stays(*fold));
    }

    /// The least name of a stripe of some runs that should be here, and is not.
    pub(super) fn lacked(&self, runs: &[Run]) -> Option<u64> {
        let lacks = |&(name, shards): &(u64, SlotSet)| {
            shards.iter().any(|shard| !self.segments.contains_key(&(name, shard)))
        };
        runs.iter().flat_map(Run::resident).filter(lacks).map(|(name, _)| name).min()
    }

    /// Whether the coordinator's segments with a name may still come. It does not wait for their arrival, so the request
    /// of another node may overtake them.
    pub(super) const fn may_come(&self, name: u64) -> bool {
        name > self.newest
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
        let mut copy = Self::new(self.cache.clone());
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
        let (cache, step_bytes) = (self.cache.clone(), facts.config.memory.view_step());
        Some(ShardReader { views, segments, cache, step_bytes })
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
    pub(super) fn new(cache_bytes: usize) -> Self {
        Self {
            leases: SmallMap::default(),
            cache: BlockCache::within(cache_bytes),
            drop_at: Duration::ZERO,
        }
    }

    /// What is kept for a coordinator. It stays for longer.
    pub(crate) fn lease(&mut self, now: Duration, job: JobId, coordinator: NodeId) -> &mut Lease {
        let lease = self
            .leases
            .get_or_insert((job, coordinator), Lease::new(self.cache.of(job, coordinator)));
        lease.until = now + LEASE;
        lease
    }

    /// Bytes of all segments and parcels.
    pub(crate) fn bytes(&self) -> usize {
        self.leases
            .values()
            .flat_map(|lease| lease.segments.values().chain(lease.parcels.values()))
            .map(Bytes::len)
            .sum()
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.leases.retain(|_, lease| now < lease.until);
        if now >= self.drop_at {
            self.cache.drop_unused();
            self.drop_at = now + CACHED_FOR;
        }
    }

    pub(super) fn forget(&mut self, job: JobId) {
        if self.leases.extract_if(|(other, _), _| *other == job).count() > 0 {
            self.cache.forget(job);
        }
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
