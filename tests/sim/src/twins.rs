//! Twins: a node comes back with other contents under the numbers of batches that were acknowledged without it.
//!
//! That is what a partition leaves if both sides use one number.

use cortado_protocol::EntryKey;
use cortado_protocol::entry::Entry;

use crate::copies::all_slots;
use crate::event::Event;
use crate::world::World;

impl World {
    /// Ends a node, and starts it later with twins.
    pub(crate) fn leave_twins(&mut self, node: usize) {
        self.end(node);
        self.twins_due.insert(node);
        let delay = self.delay(500_000, 4_000_000);
        self.plan(delay, Event::Start(node));
    }

    /// Writes the twins to the disk of a node that is about to start. Each has the content of a neighbour.
    pub(crate) fn plant_twins(&mut self, node: usize) {
        if !self.twins_due.remove(&node) {
            return;
        }
        let is_missed = |key: &&EntryKey| {
            key.edge.is_publisher()
                && !self.copies.twinned.contains_key(key)
                && self.copies.held.get(key).is_some_and(|nodes| !nodes.contains_key(&node))
        };
        let twin = |key: &EntryKey| {
            let real = self.read_entry(*key).filter(|real| real.head.source.bytes > 0)?;
            let numbers = [key.number + 1, key.number.wrapping_sub(1)].into_iter();
            let neighbours = numbers.map(|number| EntryKey { number, ..*key });
            let mut twin = neighbours
                .filter(|neighbour| !self.copies.twinned.contains_key(neighbour))
                .find_map(|neighbour| self.read_entry(neighbour))?;
            twin.head.key = *key;
            (twin.head.source != real.head.source).then_some(twin)
        };
        let twins = Vec::from_iter(self.copies.promised.iter().filter(is_missed).filter_map(twin));
        for key in twins.iter().map(|twin| twin.head.key) {
            let slots =
                all_slots(self.copies.held[&key].values().flat_map(|records| records.values()));
            self.copies.twinned.insert(key, slots);
        }
        let unix_ms = self.unix_ms(node);
        self.nodes[node].append_while_down(&twins, unix_ms);
    }

    /// An entry, from the log of some running node.
    fn read_entry(&self, key: EntryKey) -> Option<Entry> {
        self.copies.held.get(&key)?.iter().find_map(|(node, records)| {
            let reader = &self.nodes[*node].process.as_ref()?.reader;
            Entry::decode(&reader.read(*records.keys().next()?).ok()?.1).ok()
        })
    }
}
