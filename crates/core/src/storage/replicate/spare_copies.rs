//! The copies of posts beyond the first W. No answer waits for them, so they go to their owners in bulk, and share a packet and a sync.
//!
//! To an owner, that is a slow link. A copy that never comes is handed off to it later, like any other that it lacks.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::entry::EntryHead;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{NodeId, SlotSet};

use crate::facts::Facts;
use crate::outbox::Outbox;

/// The copies wait for the next tick, unless they have so many bytes.
const BYTES: usize = 256 << 10;
/// After this time without W answers, a post goes to all its owners.
pub(super) const LATE_AFTER: Duration = Duration::from_millis(20);
/// So do the posts of the following time.
const WARY_FOR: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct SpareCopies {
    waiting: Vec<(NodeId, Bytes)>,
    bytes: usize,
    wary_until: Duration,
}

impl SpareCopies {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The owners that can wait for an entry: all but those that fold it, this node, and as many others as W needs.
    pub(super) fn owners_of(&self, facts: &Facts, head: &EntryHead) -> Vec<NodeId> {
        let is_post = head.key.edge.is_publisher()
            && !facts.config.memory.is_large_batch(head.source.bytes as usize);
        if !is_post || facts.now < self.wary_until || facts.recovering().next().is_some() {
            return Vec::new();
        }
        let (placement, coordinator) =
            (facts.placement(head.key.job), facts.coordinator(head.key.job));
        let mut needed = vec![coordinator, facts.config.node];
        if !placement.is_whole_at(coordinator) {
            let slots = head.slots.minus(SlotSet::META);
            needed.extend(slots.iter().filter_map(|slot| placement.workers(slot).next()));
        }
        let (mut first, mut spare): (Vec<_>, Vec<_>) =
            placement.by_owner.iter().copied().partition(|(owner, _)| needed.contains(owner));
        spare.retain(|&(owner, slots)| {
            let unsafe_slots =
                head.slots.minus(facts.map.safe_slots(&first, facts.first_min_copies()));
            let is_spare = unsafe_slots.and(slots).is_empty();
            first.extend((!is_spare).then_some((owner, slots)));
            is_spare
        });
        spare.into_iter().map(|(owner, _)| owner).collect()
    }

    /// The first owners of a post have not answered in time, or have refused it.
    pub(super) fn note_late(&mut self, now: Duration) {
        self.wary_until = now + WARY_FOR;
    }

    /// Takes a copy of an entry that is durable.
    pub(super) fn add(&mut self, out: &mut Outbox, owner: NodeId, entry: Bytes) {
        self.bytes += entry.len();
        self.waiting.push((owner, entry));
        if self.bytes >= BYTES {
            self.send(out);
        }
    }

    pub(super) fn send(&mut self, out: &mut Outbox) {
        self.bytes = 0;
        self.waiting
            .drain(..)
            .for_each(|(owner, entry)| out.send_with(owner, PeerMessage::Store, entry));
    }
}
