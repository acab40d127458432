//! Shards: a view's rows are spread over the slots of its stream, by a hash of their first key that is not the window.
//!
//! So all windows of a customer lie in one shard. One owner of the slot is the shard's *host*: it merges, sweeps and serves
//! the shard. A view of release 0.2.0 has the meta slot as its only shard, and the coordinator as its host.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::view::FirstKey;
use cortado_protocol::view::ViewId;
use cortado_protocol::{META_SLOT, NodeId, Slot, SlotSet};
use serde::{Deserialize, Serialize};

/// The hashes of some first keys.
pub type KeySet = BTreeSet<u32>;

/// Such hashes for some views. For any other view, all keys are meant.
pub type KeysByView = BTreeMap<ViewId, KeySet>;

/// The keys that either one means.
#[must_use]
pub fn join_keys(mut one: KeysByView, other: KeysByView) -> KeysByView {
    other.into_iter().filter_map(|(view, keys)| Some((view, &one.remove(&view)? | &keys))).collect()
}

/// Says which shard has a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharding {
    /// The number of shards; 0 if the meta slot has all rows.
    pub shards: u8,
    /// How the view's keys begin.
    pub first_key: FirstKey,
}

impl Default for Sharding {
    fn default() -> Self {
        Self { shards: 0, first_key: FirstKey::Absent }
    }
}

impl Sharding {
    /// The shard of all keys with a prefix, if they have only one.
    pub(crate) fn of(self, prefix: &[u8]) -> Option<Slot> {
        match u32::from(self.shards.min(META_SLOT.0)) {
            0 => Some(META_SLOT),
            shards => Some(Slot((self.first_key.hash_of(prefix)? % shards) as u8)),
        }
    }
}

/// The shards of each host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosts(BTreeMap<NodeId, SlotSet>);

impl Hosts {
    /// The host of a shard, and all its shards.
    #[must_use]
    pub fn of(&self, shard: Slot) -> Option<(NodeId, SlotSet)> {
        self.sharing(SlotSet::ALL).find(|(_, own)| own.contains(shard))
    }

    /// The hosts of some shards, each with its share of them.
    pub fn sharing(&self, shards: SlotSet) -> impl Iterator<Item = (NodeId, SlotSet)> {
        let shares = self.0.iter().map(move |(host, own)| (*host, own.and(shards)));
        shares.filter(|(_, share)| !share.is_empty())
    }
}

impl FromIterator<(Slot, NodeId)> for Hosts {
    fn from_iter<I: IntoIterator<Item = (Slot, NodeId)>>(all: I) -> Self {
        let mut hosts = Self::default();
        all.into_iter().for_each(|(shard, host)| hosts.0.entry(host).or_default().insert(shard));
        hosts
    }
}

/// The shards that a merge or a sweep has not finished, each with the key of its next step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remaining(pub(crate) BTreeMap<Slot, Vec<u8>>);

/// The shards that a step has worked on, each with the key of its next step unless it is finished.
pub(crate) type Reached = Vec<(Slot, Option<Vec<u8>>)>;

impl Remaining {
    pub(crate) fn all_of(shards: SlotSet) -> Self {
        Self(shards.iter().map(|shard| (shard, Vec::new())).collect())
    }

    /// The shards.
    #[must_use]
    pub fn shards(&self) -> SlotSet {
        self.0.keys().copied().collect()
    }

    pub(crate) fn within(&self, shards: SlotSet) -> Self {
        let own = self.0.iter().filter(|(shard, _)| shards.contains(**shard));
        Self(own.map(|(shard, from)| (*shard, from.clone())).collect())
    }

    pub(crate) fn advance(&mut self, reached: Reached) {
        for (shard, next) in reached {
            self.0.remove(&shard);
            self.0.extend(next.map(|from| (shard, from)));
        }
    }
}
