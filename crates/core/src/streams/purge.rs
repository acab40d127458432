//! What a vacuum takes off a member's disk: the stream's entries below its floors, and the parts that have brought events.

use std::collections::BTreeSet;

use cortado_catalog::State;
use cortado_protocol::JobId;
use cortado_protocol::entry::EntryHead;
use cortado_protocol::stream::Floors;

/// The records that a purge removes.
#[derive(Debug)]
pub struct Purged {
    job: JobId,
    floors: Floors,
    /// No part with events of an earlier version is needed, except those that are `listed`.
    version: u64,
    listed: BTreeSet<JobId>,
}

impl Purged {
    pub(crate) fn new(state: Option<&State>, job: JobId, floors: Floors) -> Self {
        let listed =
            state.iter().flat_map(|state| state.parts()).filter(|part| part.has_events()).collect();
        Self { job, floors, version: state.map_or(0, |state| state.purged()), listed }
    }

    /// Whether this node's copy of the catalog says which parts a purge up to these floors has to remove.
    pub(crate) fn is_known(state: Option<&State>, job: JobId, floors: &Floors) -> bool {
        let outbox = state.and_then(|state| state.outbox(job));
        outbox.is_none_or(|outbox| {
            outbox.status.end.is_none() || outbox.status.fence.purged >= Some(floors.before_ms)
        })
    }

    pub(crate) fn has_part(&self, part: JobId) -> bool {
        part.has_events() && part.version() < self.version && !self.listed.contains(&part)
    }

    /// Whether it has the record with this head.
    #[must_use]
    pub fn has(&self, head: &[u8]) -> bool {
        EntryHead::decode(head).is_ok_and(|EntryHead { key, .. }| {
            key.job == self.job && self.floors.is_gone(key.edge, key.number)
                || self.has_part(key.job)
        })
    }
}
