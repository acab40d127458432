//! The blocks of parts: clients store and read them, and this node deletes those that are garbage.

use std::collections::BTreeSet;

use cortado_protocol::JobId;
use cortado_protocol::backup::EntryRequest;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::entry::Entry;
use cortado_protocol::part::BlockRequest;
use cortado_protocol::rights::Caller;

use super::Core;
use crate::jobs::purpose::Asked;
use crate::storage::replicate::Asker;
use crate::tables::blocks;
use crate::tables::collector::Collection;
use crate::tables::upkeep::Duty;

impl Core {
    pub(super) fn on_block_request(&mut self, ticket: u64, caller: Caller, request: BlockRequest) {
        let BlockRequest::Put { part, slots, number, bytes } = request else {
            let asked = Asked { caller, request: ClientRequest::Blocks(request) };
            return self.fetching.begin(&self.facts, &mut self.out, ticket, asked);
        };
        self.store_for(ticket, blocks::entry(&self.facts, &caller, (part, slots), number, bytes));
    }

    pub(super) fn on_entry_request(&mut self, ticket: u64, caller: Caller, request: EntryRequest) {
        let EntryRequest::Write(fragment) = &request else {
            let asked = Asked { caller, request: ClientRequest::Entries(request) };
            return self.fetching.begin(&self.facts, &mut self.out, ticket, asked);
        };
        match self.reassembly.take(&self.facts, fragment).transpose() {
            Some(entry) => self.store_for(ticket, entry),
            None => self.out.reply(ticket, ClientResponse::Accepted),
        }
    }

    /// Replicates an entry that a client has sent, or tells the client why not.
    pub(super) fn store_for(&mut self, ticket: u64, entry: Result<Entry, ClientError>) {
        match entry {
            Ok(entry) => self.replicate(entry, Asker::Block(ticket)),
            Err(refused) => self.out.reply(ticket, ClientResponse::Error(refused)),
        }
    }

    /// Drops written parts or kept results.
    pub(super) fn collect(&mut self, ids: &BTreeSet<JobId>) {
        if !ids.is_empty() {
            ids.iter().for_each(|id| self.facts.ledger.collect(&mut self.out, *id));
            self.handoff.forget(ids);
        }
    }

    pub(super) fn tick_blocks(&mut self) {
        self.reassembly.tick(self.facts.now);
        self.fetching.tick(&self.facts, &mut self.out);
        let Some(Collection { parts, change }) = self.collector.look(&self.facts) else { return };
        self.collect(&parts);
        if let Some(change) = change {
            self.keep_up(JobId::default(), Duty::Change(change));
        }
    }
}
