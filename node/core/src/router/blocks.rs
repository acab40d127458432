//! The blocks of parts: clients store and read them, and this node deletes those that are garbage.

use std::collections::BTreeSet;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::part::BlockRequest;
use cortado_protocol::rights::Caller;

use super::Core;
use crate::storage::replicate::Asker;
use crate::tables::blocks;
use crate::tables::collector::Collection;
use crate::tables::upkeep::Duty;

impl Core {
    pub(super) fn on_block_request(&mut self, ticket: u64, caller: Caller, request: BlockRequest) {
        match request {
            BlockRequest::Read(wanted) => {
                self.fetching.begin(&self.facts, &mut self.out, ticket, caller, wanted)
            }
            BlockRequest::Put { part, slots, number, bytes } => {
                match blocks::entry(&self.facts, &caller, (part, slots), number, bytes) {
                    Ok(entry) => self.replicate(entry, Asker::Block(vec![ticket])),
                    Err(refused) => {
                        self.out.reply(ticket, ClientResponse::Error(refused), Bytes::new())
                    }
                }
            }
        }
    }

    /// Drops written parts or kept results.
    pub(super) fn collect(&mut self, ids: &BTreeSet<JobId>) {
        if !ids.is_empty() {
            ids.iter().for_each(|id| self.facts.ledger.collect(&mut self.out, *id));
            self.handoff.forget_parts(ids);
        }
    }

    pub(super) fn tick_blocks(&mut self) {
        self.fetching.tick(&self.facts, &mut self.out);
        let Some(Collection { parts, change }) = self.collector.look(&self.facts) else { return };
        self.collect(&parts);
        if let Some(change) = change {
            self.keep_up(JobId::default(), Duty::Change(change));
        }
    }
}
