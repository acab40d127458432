//! Which events count, as of any cut.

use cortado_protocol::stream::{Place, StoredEvent};
use cortado_protocol::{Edge, wide_hash};

use crate::cut::Cut;
use crate::plan::StreamPlan;
use crate::rekey::rekeyed;

/// The order puts the events of an id together, the earliest one first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    /// A hash of its id.
    id: u128,
    at_ms: i64,
    compared: Compared,
    place: Place,
}

/// How the rules of an event compare its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Compared {
    BySpelling(u32),
    ByValue,
}

/// The valid events of a stream, numbered in the order in which they are added.
#[derive(Default)]
pub struct KeptEvents(Vec<Event>);

/// The same events, with the ones that precede each.
pub struct Deduplicated {
    events: Vec<Event>,
    /// For each event, the one before it with its id, or itself.
    previous: Vec<usize>,
    horizon_ms: i64,
    from_ms: Option<i64>,
    /// A cut with all events.
    whole: Cut,
}

impl KeptEvents {
    /// Adds events of a publisher.
    pub fn add(&mut self, plan: &StreamPlan, edge: Edge, events: &[StoredEvent]) {
        for event @ &StoredEvent { batch, position, at_ms, .. } in events {
            let (id, compared) = match rekeyed(plan, event) {
                Some(new) => (wide_hash(new.id.as_bytes()), Compared::BySpelling(new.spelling)),
                None => (wide_hash(event.id.as_bytes()), Compared::ByValue),
            };
            self.0.push(Event { id, at_ms, compared, place: Place { edge, batch, position } });
        }
    }

    /// All events were added. Those before `from_ms` are retired: they do not count here, but may precede others.
    #[must_use]
    pub fn finish(self, horizon_ms: i64, from_ms: Option<i64>) -> Deduplicated {
        let events = self.0;
        let mut previous: Vec<_> = (0..events.len()).collect();
        let mut order = previous.clone();
        order.sort_unstable_by_key(|number| &events[*number]);
        for pair in order.windows(2).filter(|pair| events[pair[0]].id == events[pair[1]].id) {
            previous[pair[1]] = pair[0];
        }
        let whole =
            events.iter().map(|of| (of.place.edge, of.place.batch.saturating_add(1))).collect();
        Deduplicated { events, previous, horizon_ms, from_ms, whole }
    }
}

impl Deduplicated {
    /// Whether a cut has an event, and no other one with its id that precedes it within the horizon.
    pub(super) fn counts(&self, number: usize, cut: &Cut) -> bool {
        let event = &self.events[number];
        let has = |event: &Event| cut.has(event.place.edge, event.place.batch);
        let before = |number: &usize| Some(self.previous[*number]).filter(|other| other != number);
        let earlier =
            std::iter::successors(before(&number), before).map(|other| &self.events[other]);
        let has_its_key = |other: &&Event| {
            other.compared == event.compared
                || [other.compared, event.compared].contains(&Compared::ByValue)
        };
        let near =
            earlier.take_while(|other| event.at_ms.saturating_sub(other.at_ms) <= self.horizon_ms);
        has(event) && Some(event.at_ms) >= self.from_ms && !near.filter(has_its_key).any(has)
    }

    pub(super) fn time_of(&self, number: usize) -> i64 {
        self.events[number].at_ms
    }

    /// The number of events that count.
    #[must_use]
    pub fn counted(&self) -> u64 {
        (0..self.events.len()).filter(|number| self.counts(*number, &self.whole)).count() as u64
    }

    /// A cut with all events.
    #[must_use]
    pub fn cut(&self) -> &Cut {
        &self.whole
    }
}
