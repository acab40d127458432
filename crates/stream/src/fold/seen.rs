//! The events of a slot in one window, grouped by their ids.
//!
//! A fold fills the windows of all its slots at once, and together they do not fit the processor's caches.
//! So events are only appended, and each window is sorted once.

use std::ops::Range;

use cortado_protocol::stream::Place;

use crate::event::Fact;
use crate::ids::hash_of;

/// An event.
pub(super) struct Seen {
    /// The hash of its id.
    pub(super) hash: u64,
    /// The place of its id in [`Events::ids`].
    id: Range<usize>,
    /// Its time, in milliseconds since the Unix epoch.
    pub(super) at_ms: i64,
    pub(super) place: Place,
    pub(super) content: u64,
    /// The number of the texts by which it is counted.
    pub(super) counted: u32,
}

/// The events with one id.
#[derive(Clone, Copy)]
pub(super) struct OfId<'e> {
    pub(super) id: &'e str,
    /// The earliest one; for equal times the one with the smallest place.
    pub(super) first: &'e Seen,
    pub(super) others: &'e [Seen],
}

impl OfId<'_> {
    /// The places of all of them.
    pub(super) fn places(self) -> impl Iterator<Item = Place> {
        self.others.iter().chain([self.first]).map(|seen| seen.place)
    }
}

/// See the module's description.
#[derive(Default)]
pub(super) struct Events {
    /// The ids of all events, one behind the other.
    ids: String,
    all: Vec<Seen>,
    is_sorted: bool,
}

impl Events {
    /// Adds an event; returns the bytes of memory that it may take, with the spare room of growing lists.
    pub(super) fn add(&mut self, fact: &Fact<'_>, place: Place, counted: u32) -> usize {
        let Fact { at_ms, content, .. } = *fact;
        let id = self.ids.len()..self.ids.len() + fact.id.len();
        self.ids.push_str(fact.id);
        self.all.push(Seen { hash: hash_of(fact.id), id, at_ms, place, content, counted });
        self.is_sorted = false;
        2 * (fact.id.len() + size_of::<Seen>())
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// The events of each id, in an order that does not depend on the order in which they were added.
    pub(super) fn by_id(&mut self) -> impl Iterator<Item = OfId<'_>> {
        let (ids, all) = self.sorted();
        let groups = all.chunk_by(move |a, b| a.hash == b.hash && a.id(ids) == b.id(ids));
        let groups = groups.filter_map(<[Seen]>::split_first);
        groups.map(move |(first, others)| OfId { id: first.id(ids), first, others })
    }

    /// The time of the first event with an id, in milliseconds since the Unix epoch.
    pub(super) fn first_ms(&mut self, id: &str) -> Option<i64> {
        let ((ids, all), wanted) = (self.sorted(), (hash_of(id), id));
        let first = all.get(all.partition_point(|seen| (seen.hash, seen.id(ids)) < wanted))?;
        (first.id(ids) == id).then_some(first.at_ms)
    }

    fn sorted(&mut self) -> (&str, &[Seen]) {
        let Self { ids, all, is_sorted } = self;
        if !std::mem::replace(is_sorted, true) {
            let rest = |seen: &Seen| (seen.id(ids), seen.at_ms, seen.place);
            all.sort_unstable_by(|a, b| a.hash.cmp(&b.hash).then_with(|| rest(a).cmp(&rest(b))));
        }
        (ids, all)
    }
}

impl Seen {
    fn id<'i>(&self, ids: &'i str) -> &'i str {
        &ids[self.id.clone()]
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::Edge;

    use super::*;

    fn add(events: &mut Events, all: &[(&str, i64, u32)]) {
        for &(id, at_ms, position) in all {
            let fact = Fact { id, at_ms, content: 0, position, keys: 0..0, paths: 0..0 };
            events.add(&fact, Place { edge: Edge::publisher("p", 0), batch: 0, position }, 0);
        }
    }

    /// Each id, the position of its first event, and the number of its others.
    fn groups(events: &mut Events) -> Vec<(&str, u32, usize)> {
        let all = events.by_id().map(|of| (of.id, of.first.place.position, of.others.len()));
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all
    }

    #[test]
    fn the_first_event_of_an_id_is_the_earliest_one_and_then_that_of_the_smallest_place() {
        let mut events = Events::default();
        add(&mut events, &[("a", 5, 0), ("b", 7, 3), ("a", 4, 1), ("b", 7, 2)]);
        assert_eq!(groups(&mut events), [("a", 1, 1), ("b", 2, 1)]);
        add(&mut events, &[("a", 3, 4), ("b", 6, 5)]);
        assert_eq!(["a", "b", "c"].map(|id| events.first_ms(id)), [Some(3), Some(6), None]);
        assert_eq!(groups(&mut events), [("a", 4, 2), ("b", 5, 2)]);
    }

    #[test]
    fn ids_with_equal_hashes_stay_apart() {
        let mut events = Events::default();
        add(&mut events, &[("a", 1, 0), ("b", 2, 1), ("a", 3, 2)]);
        events.all.iter_mut().for_each(|seen| seen.hash = hash_of("b"));
        assert_eq!(groups(&mut events), [("a", 0, 1), ("b", 1, 0)]);
        assert_eq!(events.first_ms("b"), Some(2));
    }
}
