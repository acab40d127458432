//! The invariants that the [header of the state](super) lists.

use super::{Phase, State};
use crate::checked::Checked;

impl State {
    pub(crate) fn check_invariants(&self) -> Checked {
        let marks = [self.named, self.purged, self.forgotten, self.recovered];
        marks.iter().all(|mark| *mark <= self.version).ok_or("a mark is ahead of the version")?;
        let mut versions = self.decided.iter().map(|decided| decided.version);
        (versions.clone().is_sorted() && versions.next_back() <= Some(self.version))
            .ok_or("the verdicts are out of order")?;
        self.check_loads()?;
        self.check_inline()?;
        self.objects.check_invariants()?;
        self.outboxes.values().try_for_each(|outbox| outbox.check_invariants())
    }

    fn check_loads(&self) -> Checked {
        for (id, load) in &self.loads {
            let table = self.objects.get(&load.table).ok_or("a load has no table")?;
            (!self.garbage.contains(id)).ok_or("a load of a table is garbage")?;
            let is_read = table.content.loads.contains(id) || table.has_part(*id);
            (load.phase != Phase::Pending || !is_read).ok_or("queries read a pending load")?;
        }
        Ok(())
    }
}
