//! The blocks that are part of their commits: when a commit may have some, and their write-back. The router calls it.
//!
//! The catalog's record is their write-ahead log. Soon after, its leader stores the blocks of tables like any others, many in one
//! sync. Until then every node answers reads from its replica. Events are never written back, since they go into their streams.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_catalog::Change;
use cortado_protocol::catalog::{InlineBlock, InlineBlocks};
use cortado_protocol::client::ClientError;
use cortado_protocol::entry::Entry;
use cortado_protocol::limits::INLINE_BYTES;
use cortado_protocol::rights::Caller;
use cortado_protocol::{JobId, NodeId};

use super::blocks;
use crate::facts::Facts;

const WRITE_BACK_EVERY: Duration = Duration::from_millis(250);

/// The bytes of blocks that a commit may have. There is no room unless the commit is as durable as a part, and the blocks can be
/// written back.
pub(crate) fn room(facts: &Facts) -> usize {
    let members = Vec::from_iter(facts.roster.all());
    let suffice = |nodes: &[NodeId]| facts.suffice(nodes.iter().copied());
    let state = facts.catalog.state().filter(|_| {
        facts.peers.full.is_empty()
            && facts.replicas_suffice().is_ok()
            && facts.catalog.all_majorities(&members, suffice)
    });
    state.map_or(0, |state| {
        facts.config.memory.inline.saturating_sub(state.inline_bytes()).min(INLINE_BYTES)
    })
}

/// Checks the blocks that a client sends with a commit.
pub(crate) fn check(caller: &Caller, all: &InlineBlocks) -> Result<(), ClientError> {
    if all.values().map(|block| block.bytes.len()).sum::<usize>() > INLINE_BYTES {
        return Err(ClientError::bad_input("these blocks are too large for a commit"));
    }
    all.iter()
        .try_for_each(|(part, block)| blocks::check(caller, (*part, block.slots), 0, &block.bytes))
}

/// The write-back at this node.
#[derive(Default)]
pub(crate) struct WriteBack {
    look_at: Duration,
    /// The parts that this node has put on W disks, while the catalog has their blocks.
    stored: BTreeSet<JobId>,
}

impl WriteBack {
    /// The entry for the inline block of a part, unless that needs none.
    pub(crate) fn entry(&self, facts: &Facts, part: JobId) -> Option<Entry> {
        let InlineBlock { slots, bytes } = facts.inline_block(part)?;
        let is_due = !part.has_events() && !self.stored.contains(&part);
        is_due.then(|| blocks::entry_of((part, *slots), 0, bytes.clone()))
    }

    /// An entry of a job or a part is on W disks.
    pub(crate) fn on_stored(&mut self, facts: &Facts, part: JobId) {
        if !part.has_events() && facts.inline_block(part).is_some() {
            self.stored.insert(part);
        }
    }

    /// The entries to replicate now, and the change that frees the earlier ones.
    pub(crate) fn look(&mut self, facts: &Facts) -> (Vec<Entry>, Option<Change>) {
        let state = facts.catalog.state();
        let Some(state) = state.filter(|_| facts.take_turn(&mut self.look_at, WRITE_BACK_EVERY))
        else {
            return (Vec::new(), None);
        };
        self.stored.retain(|part| state.inline().contains_key(part));
        let leader = facts.catalog.leader(facts.now);
        let writes = leader == Some(facts.config.node) && facts.replicas_suffice().is_ok();
        let due =
            state.inline().keys().filter(|_| writes).filter_map(|part| self.entry(facts, *part));
        let frees = leader.is_some() && !self.stored.is_empty();
        (due.collect(), frees.then(|| Change::WrittenBack(self.stored.iter().copied().collect())))
    }
}
