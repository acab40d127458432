//! Adopts the tables, streams and views of a cluster that has had no catalog. Their data stays where it is.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::JobId;
use cortado_protocol::catalog::Name;
use cortado_protocol::table::LoadId;
use serde::{Deserialize, Serialize};

use crate::change::Table;
use crate::state::{Phase, State};

/// What members know of streams and of loads with a [`LoadId`], once they finish none of them without the catalog.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Released {
    /// What the specifications of the loads say.
    pub named: BTreeMap<JobId, Table>,
    /// Those with a manifest that says done. All their batches were on W disks before that.
    pub done: BTreeSet<JobId>,
    /// Those with a tombstone.
    pub deleted: BTreeSet<JobId>,
    /// The streams, each before its views. Their coordinators report which of them are dropped.
    pub names: Vec<Name>,
}

impl Released {
    pub(crate) fn merge(&mut self, other: Self) {
        self.named.extend(other.named);
        self.done.extend(other.done);
        self.deleted.extend(other.deleted);
        self.names.extend(other.names);
    }

    /// The first state of the catalog.
    pub(crate) fn state(&self) -> State {
        let mut state = State::default();
        self.names.iter().for_each(|name| state.report(name));
        for load in self.named.keys().chain(&self.done) {
            let Some(head) = LoadId::of(*load).map(|id| id.head().job()) else { continue };
            let Some(table) = self.named.get(&head) else { continue };
            let is_deleted = self.deleted.contains(load) || self.deleted.contains(&head);
            let belongs = *load == head
                || self.done.contains(&head) && self.named.get(load).is_none_or(|own| own == table);
            if belongs && !is_deleted {
                let phase =
                    if self.done.contains(load) { Phase::Committed } else { Phase::Pending };
                state.adopt(*load, phase, (head, table));
            }
        }
        state
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_the_loads_of_its_owner_that_no_member_has_deleted() {
        let id = |generation, number| LoadId::new("t", generation, number).job();
        let table = |owner: &str| Table { name: "t".into(), owner: owner.into() };
        let [head, done, open, deleted, foreign, unnamed] =
            [0, 1, 2, 3, 4, 5].map(|number| id(1, number));
        let mut all = Released {
            named: [id(0, 0), id(0, 1), head, done, open, deleted]
                .map(|load| (load, table("ann")))
                .into(),
            done: [id(0, 0), id(0, 1), head, deleted].into(),
            ..Released::default()
        };
        all.merge(Released {
            named: [(foreign, table("bob"))].into(),
            done: [done, foreign, unnamed].into(),
            deleted: [id(0, 0), deleted].into(),
            names: Vec::new(),
        });
        let [only] = &all.state().list(|_| true, &[])[..] else { panic!("one table") };
        let only = only.content.as_ref().unwrap();
        assert_eq!((&only.loads, &only.other_loads), (&vec![head, done, unnamed], &vec![open]));
    }
}
