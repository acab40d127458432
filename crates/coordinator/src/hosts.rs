//! Chooses the hosts of the shards, and tells them what they have to keep in memory.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::peer::{PeerMessage, ShardMessage};
use cortado_protocol::{Coverage, JobId, META_SLOT, NodeId, Slot, SlotSet};
use cortado_views::Hosts;

/// A host hears at least this often that its memory is still needed.
const RENEW_EVERY: Duration = Duration::from_secs(10);

/// What the coordinator of one stream knows of the hosts.
#[derive(Default)]
pub(super) struct HostBook {
    /// The hosts that the shards should have, until the members change.
    wanted: Option<Hosts>,
    /// How many owners could not get the segments of a shard.
    passed_on: BTreeMap<Slot, usize>,
    /// The names under which each node may keep something, and when it has last heard of them.
    names: BTreeMap<NodeId, (Coverage, Duration)>,
}

impl HostBook {
    /// The hosts that the shards should have. Any worker must reach them.
    pub(super) fn wanted(&mut self, facts: &Facts, job: JobId) -> &Hosts {
        self.wanted.get_or_insert_with(|| {
            let (placement, me) = (facts.placement(job), facts.config.node);
            let host = |shard| {
                let turn = self.passed_on.get(&shard).copied().unwrap_or(0);
                let owners =
                    placement.workers(shard).cycle().skip(turn).take(facts.config.replicas.into());
                (shard, owners.min_by_key(|owner| !facts.is_reached_by_all(*owner)).unwrap_or(me))
            };
            let shards =
                (0..facts.jobs.get(job).map_or(0, |log| log.slots(&facts.config))).map(Slot);
            shards.map(host).chain([(META_SLOT, me)]).collect()
        })
    }

    /// The members have changed.
    pub(super) fn choose_again(&mut self) {
        (self.wanted, self.passed_on) = (None, BTreeMap::new());
    }

    /// Some shards go to their next owners.
    pub(super) fn pass_on(&mut self, shards: SlotSet) {
        for shard in shards.iter() {
            *self.passed_on.entry(shard).or_default() += 1;
            self.wanted = None;
        }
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
