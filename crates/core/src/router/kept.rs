//! Kept results: sessions store them, and each node drops its own.

use cortado_protocol::entry::EntryHead;
use cortado_protocol::kept::KeptResult;
use cortado_protocol::rights::Caller;

use super::Core;
use crate::jobs::kept;

impl Core {
    pub(super) fn keep_result(&mut self, ticket: u64, caller: &Caller, result: &KeptResult) {
        self.store_for(ticket, kept::entry(&self.facts, caller, result));
    }

    /// The ledger has taken a kept result. Handoff offers it in bulk, like a job that is done.
    pub(super) fn holds_kept(&mut self, head: &EntryHead) {
        self.kept.add(head);
        if head.key.job.is_query() || self.facts.jobs.get(head.key.job).is_none() {
            self.facts.ledger.restore_complete(head.key.job);
        }
    }

    pub(super) fn tick_kept(&mut self) {
        let over = self.kept.take_over(&self.facts);
        self.collect(&over);
    }
}
