//! The end of some work: its products go to their places, and then its outputs go to the node that has asked.

use cortado_protocol::EntryKey;
use cortado_protocol::entry::{Entry, EntryHead};

use super::{Sent, SlotTasks, Storing};
use crate::facts::Facts;
use crate::jobs::purpose::WorkKey;
use crate::outbox::Outbox;
use crate::streams::shard_work::Products;
use crate::streams::shipping;

impl SlotTasks {
    /// The task of some work has made these. Returns the entries that have to be replicated.
    pub(crate) fn on_products(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        losses: u64,
        products: Products,
    ) -> Vec<Entry> {
        self.advance_folds(facts, out);
        let Some(work) = self.all.get_mut(&key) else { return Vec::new() };
        let Products { outputs, resident, entries, parcels } = products;
        if !resident.is_empty() {
            self.hosting.lease(facts.now, work.job, key.0).keep(resident);
        }
        shipping::send(out, work.job, key.0, parcels);
        let heads = entries.iter().map(|entry| entry.head.clone()).collect();
        (work.running, work.storing) = (true, Some(Storing { outputs, entries: heads, losses }));
        self.answer_if_stored(facts, out, key);
        entries
    }

    /// A share of an entry is on W disks.
    pub(crate) fn on_stored(&mut self, facts: &Facts, out: &mut Outbox, head: &EntryHead) {
        for key in self.storing(head.key) {
            if let Some(storing) = self.all.get_mut(&key).and_then(|work| work.storing.as_mut()) {
                storing.entries.retain(|other| other != head);
            }
            self.answer_if_stored(facts, out, key);
        }
    }

    /// An entry could not be stored.
    pub(crate) fn on_not_stored(&mut self, facts: &Facts, out: &mut Outbox, entry: EntryKey) {
        self.storing(entry)
            .into_iter()
            .for_each(|key| self.give_back(facts, out, key, entry.job, Vec::new()));
    }

    /// The work that waits for an entry.
    fn storing(&self, entry: EntryKey) -> Vec<WorkKey> {
        let waits = |storing: &Storing| storing.entries.iter().any(|head| head.key == entry);
        self.all
            .iter()
            .filter(|(_, work)| work.storing.as_ref().is_some_and(waits))
            .map(|(key, _)| *key)
            .collect()
    }

    fn answer_if_stored(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) {
        let Some(work) = self.all.get_mut(&key) else { return };
        let Some(Storing { outputs, losses, .. }) =
            work.storing.take_if(|storing| storing.entries.is_empty())
        else {
            return;
        };
        let job = work.job;
        self.all.remove(&key);
        if key.0 == facts.config.node || facts.members.is_reachable(key.0) {
            self.sent.insert(key, Sent { job, at: facts.now, losses });
        }
        shipping::send_outputs(out, key, job, &outputs);
    }
}
