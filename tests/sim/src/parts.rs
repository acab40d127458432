//! The copies of the parts that writers store.
//!
//! No client hears when a part becomes garbage. So a part that is short of copies counts as *given up*, and the run fails
//! if any later list has it.

use cortado_protocol::{Edge, EntryKey, JobId};

use crate::world::World;

impl World {
    /// Writers have heard that parts are stored. From now on these must survive, also before their commits.
    pub(crate) fn promise_parts(&mut self) {
        let cores = || self.nodes.iter().filter_map(|node| Some(&node.process.as_ref()?.core));
        self.journal
            .borrow_mut()
            .promise_logged(|part| cores().any(|core| core.lists_as_logged(part)));
        let stored = std::mem::take(&mut self.journal.borrow_mut().unchecked);
        for (job, number) in stored {
            let key = EntryKey { job, edge: Edge::table(0), number };
            self.copies.promised.insert(key);
            self.expect_copies(key, self.copies.homes_ever(key), "it was acknowledged");
        }
    }

    /// A node has freed a block of a written part, which it has handed off or collected.
    pub(crate) fn freed_block(&mut self, node: usize, key: EntryKey) {
        let is_held = self.copies.count(key, |_, _| true) > 0;
        let copies = if is_held { self.copies.homes_ever(key) } else { 0 };
        self.expect_copies(key, copies, &format!("{} freed a block", self.nodes[node].id));
    }

    /// Once no node is recovering, lost disks excuse no missing copy. That is why a commit need not name its disks.
    pub(crate) fn check_refilled_parts(&mut self) {
        let written = self.copies.promised.iter().filter(|key| key.job.is_written());
        for key in Vec::from_iter(written.copied()) {
            let lost = self.copies.lost.get(&key).into_iter().flat_map(|lost| lost.values());
            let lost = lost.filter(|copy| copy.with_disk).count();
            self.expect_copies(key, self.copies.homes_ever(key) - lost, "a refill ended");
            let mut journal = self.journal.borrow_mut();
            if lost >= self.min_copies() && !journal.ever_listed.contains(&key.job) {
                journal.rehoused.insert(key.job);
            }
        }
    }

    fn expect_copies(&mut self, key: EntryKey, copies: usize, event: &str) {
        if copies < self.min_copies() && self.copies.promised.remove(&key) {
            let how = format!("{event}, and block {} had {copies} copies", key.number);
            self.journal.borrow_mut().give_up(self.now, key.job, how);
        }
    }

    /// A written part that is on a disk although no table has it, in a sentence.
    pub(crate) fn garbage_left(&self) -> Option<String> {
        let is_garbage =
            |part: JobId| part.is_written() && !self.journal.borrow().listed.contains_key(&part);
        self.copies.held.iter().filter(|(key, _)| is_garbage(key.job)).find_map(|(key, nodes)| {
            let (node, _) = nodes.iter().find(|(_, records)| !records.is_empty())?;
            Some(format!("{} keeps the unlisted part {} for ever", self.nodes[*node].id, key.job))
        })
    }
}
