//! Checks that every member map has the copies that it relies on.

use std::collections::BTreeSet;

use cortado_core::Core;
use cortado_protocol::topology::Copies;
use cortado_protocol::{EntryKey, SlotSet};

use crate::copies::all_slots;
use crate::world::World;

impl World {
    /// The cores that run and are not cut off for good.
    pub(crate) fn inner_cores(&self) -> impl Iterator<Item = &Core> {
        let inner = self.nodes.iter().filter(|node| !self.cut_off.contains(&node.index));
        inner.filter_map(|node| Some(&node.process.as_ref()?.core))
    }

    /// The copies that all acknowledged batches have.
    pub(crate) fn proved_copies(&self) -> Copies {
        self.map.current.copies.unwrap_or_else(|| self.config.first_copies())
    }

    /// Their W.
    pub(crate) fn min_copies(&self) -> usize {
        self.proved_copies().min_copies.into()
    }

    /// Checks all acknowledged batches if a node is the first to obey a map.
    pub(crate) fn watch_map(&mut self, node: usize) {
        let map = self.nodes[node].process.as_ref().map(|process| process.core.member_map());
        if let Some(map) = map.filter(|map| map.epoch > self.map.epoch) {
            let (before, map) = (self.proved_copies(), map.clone());
            self.map = map;
            if self.proved_copies().at_least(before) != self.proved_copies() {
                self.violation =
                    Some(format!("the copies have fallen from {before}: {:?}", self.map));
            }
            self.copies.promised.clone().into_iter().for_each(|key| self.check_spread(key));
        }
    }

    /// An acknowledged batch is on W members that are not out, and in W zones if the map relies on zones. Batches that have lost
    /// a copy are excused. So are the blocks of tables, which nodes free without a trace.
    pub(crate) fn check_spread(&mut self, key: EntryKey) {
        let mut cores = self.nodes.iter().filter_map(|node| Some(&node.process.as_ref()?.core));
        if self.map.epoch == 0
            || key.job.is_part()
            || self.copies.lost.contains_key(&key)
            || !self.copies.is_acknowledged(&key)
            || cores.any(|core| {
                key.number < core.floor(key.job, key.edge) || core.is_forgotten(key.job)
            })
        {
            return;
        }
        let (topology, needed) = (&self.map.current, self.min_copies());
        let domains =
            if topology.demands_zones(needed) { self.scenario.zones } else { self.nodes.len() };
        let held = self.copies.held.get(&key).into_iter().flatten();
        let held: Vec<(usize, SlotSet)> =
            held.map(|(node, records)| (*node, all_slots(records.values()))).collect();
        for slot in
            self.copies.own_slots(key, all_slots(held.iter().map(|(_, slots)| slots))).iter()
        {
            let holders = held.iter().filter(|(node, slots)| {
                slots.contains(slot) && !topology.out.contains(&self.nodes[*node].id)
            });
            if BTreeSet::from_iter(holders.map(|(node, _)| node % domains)).len() < needed {
                self.violation.get_or_insert(format!(
                    "{slot:?} of {key:?} has too few copies for {topology:?}"
                ));
            }
        }
    }

    /// A node at which a member is still out or lacks its zone, in a sentence.
    pub(crate) fn unsettled_map(&self) -> Option<String> {
        let zoned = if self.scenario.zones > 0 { self.nodes.len() } else { 0 };
        let mut maps = self
            .inner_cores()
            .filter(|core| core.catalog().is_some_and(|status| status.problem.is_none()))
            .map(Core::member_map);
        let open = maps.find(|map| {
            map.next.is_some() || !map.current.out.is_empty() || map.current.zones.len() != zoned
        })?;
        Some(format!("a node keeps the map {open:?}"))
    }
}
