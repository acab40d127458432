//! Chooses the hosts of the shards, and tells them what they have to keep in memory.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::peer::{EdgeCoverage, PeerMessage, ShardMessage};
use cortado_protocol::{Coverage, JobId, META_SLOT, NodeId, Slot, SlotSet};
use cortado_views::Hosts;

use crate::turns::Turns;

/// A host hears at least this often that its memory is still needed.
const RENEW_EVERY: Duration = Duration::from_secs(10);

/// The hosts that the shards should have. Any worker must reach them.
fn choose(facts: &Facts, job: JobId, turns: &Turns) -> Hosts {
    let (placement, me) = (facts.placement(job), facts.config.node);
    let host = |shard| {
        let owners = placement.workers(shard).cycle().skip(turns.of(shard));
        let owners = owners.take(facts.replicas());
        (shard, owners.min_by_key(|owner| !facts.is_reached_by_all(*owner)).unwrap_or(me))
    };
    let shards = (0..facts.jobs.get(job).map_or(0, |log| log.slots(&facts.config))).map(Slot);
    shards.map(host).chain([(META_SLOT, me)]).collect()
}

/// The shards of which a host lacks segments, if it lacks these entries.
pub(super) fn shards_of(missing: &[EdgeCoverage]) -> SlotSet {
    let segments = missing.iter().filter(|part| part.edge.is_output());
    segments.fold(SlotSet::EMPTY, |all, part| all.or(part.slots))
}

/// What the coordinator of one stream knows of the hosts.
#[derive(Default)]
pub(super) struct ShardHosts {
    /// The hosts that the shards should have, until the members change.
    wanted: Option<Hosts>,
    /// How many owners could not get the segments of each shard.
    turns: Turns,
    /// The names under which each node may keep something, and when it has last heard of them.
    names: BTreeMap<NodeId, (Coverage, Duration)>,
}

impl ShardHosts {
    /// The hosts that the shards should have.
    pub(super) fn wanted(&mut self, facts: &Facts, job: JobId) -> &Hosts {
        self.wanted.get_or_insert_with(|| choose(facts, job, &self.turns))
    }

    pub(super) fn turns(&self) -> &Turns {
        &self.turns
    }

    /// The members have changed.
    pub(super) fn choose_again(&mut self) {
        (self.wanted, self.turns) = (None, Turns::default());
    }

    /// Some shards go to their next owners.
    pub(super) fn pass_on(&mut self, shards: SlotSet) {
        self.turns.pass_on(shards);
        self.wanted.take_if(|_| !shards.is_empty());
    }

    /// A host is about to keep something under a name.
    pub(super) fn note(&mut self, host: NodeId, name: u64) {
        self.names.entry(host).or_default().0.insert(name);
    }

    /// Tells the hosts that have other names than the `needed` ones, and those whose leases have to be renewed.
    pub(super) fn retain(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        needed: &Coverage,
    ) {
        self.names.retain(|host, (names, told_at)| {
            if !needed.contains_all(names) || facts.now >= *told_at + RENEW_EVERY {
                let message = ShardMessage::Retain { names: needed.clone(), below: out.fresh_id() };
                out.send(*host, PeerMessage::Shards(job, message));
                (*names, *told_at) = (names.and(needed), facts.now);
            }
            !names.is_empty()
        });
    }
}
