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

/// The upkeep that belongs to no job goes by these ids.
const COLLECTOR: JobId = JobId(0);
const WRITE_BACK: JobId = JobId(1);

impl Core {
    pub(super) fn on_block_request(&mut self, ticket: u64, caller: Caller, request: BlockRequest) {
        match request {
            BlockRequest::Put { part, slots, number, bytes } => {
                let entry = blocks::entry(&self.facts, &caller, (part, slots), number, bytes);
                self.store_for(ticket, entry);
            }
            BlockRequest::WriteBack(part) => match self.write_back.entry(&self.facts, part) {
                Some(entry) => self.replicate(entry, Asker::Block(ticket)),
                None => self.out.reply(ticket, ClientResponse::Accepted),
            },
            BlockRequest::Read(_) => {
                let asked = Asked { caller, request: ClientRequest::Blocks(request) };
                self.fetching.begin(&self.facts, &mut self.out, ticket, asked);
            }
        }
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

    fn write_blocks_back(&mut self) {
        let (mut entries, change) = self.write_back.look(&self.facts);
        entries.retain(|entry| !self.replicator.has(entry.head.key));
        entries.into_iter().for_each(|entry| self.replicate(entry, Asker::Nobody));
        if let Some(change) = change {
            self.keep_up(WRITE_BACK, Duty::Change(change));
        }
    }

    pub(super) fn tick_blocks(&mut self) {
        self.write_blocks_back();
        self.reassembly.tick(self.facts.now);
        self.fetching.tick(&self.facts, &mut self.out);
        let Some(Collection { parts, change }) = self.collector.look(&self.facts) else { return };
        self.collect(&parts);
        if let Some(change) = change {
            self.keep_up(COLLECTOR, Duty::Change(change));
        }
    }
}
