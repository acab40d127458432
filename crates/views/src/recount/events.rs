//! Which events count, as of any cut.

use cortado_protocol::epochs::Arrival;
use cortado_protocol::stream::{Place, StoredEvent};
use cortado_protocol::{Edge, wide_hash};
use cortado_stream::rekey::rekeyed;
use cortado_stream::statement::TOMBSTONE;
use cortado_stream::{Cut, StreamPlan, untimed};
use hashbrown::HashMap;

struct Event {
    /// A hash of its id.
    id: u128,
    at_ms: i64,
    compared: Compared,
    place: Place,
    horizon_ms: i64,
    is_tombstone: bool,
    arrival: Option<Arrival>,
    /// Whether its part says that it does not count.
    is_outranked: bool,
    content: u64,
}

impl Event {
    /// Puts the events of an id together, the one that counts first.
    fn rank(&self) -> impl Ord + use<> {
        (self.id, self.arrival.ok_or(self.at_ms), self.compared, self.place)
    }

    /// Whether events of this time were kept when it arrived.
    fn has_met(&self, at_ms: i64) -> bool {
        self.arrival.is_none_or(|arrival| at_ms >= arrival.since_ms)
    }
}

/// How the rules of an event compare its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Compared {
    BySpelling(u32),
    ByValue,
}

/// The valid events of a stream, numbered in the order in which they are added, and the numbers of the corrections in parts.
#[derive(Default)]
pub struct KeptEvents(Vec<Event>, Vec<usize>);

/// The same events, with the ones that precede each.
pub struct Deduplicated {
    events: Vec<Event>,
    /// For each event, the one before it with its id, or itself.
    previous: Vec<usize>,
    /// The numbers of the corrections of each id that has any.
    corrections: HashMap<u128, Vec<usize>>,
    from_ms: Option<i64>,
    /// A cut with all events.
    whole: Cut,
    /// The corrections that are in parts.
    erased: Cut,
}

impl KeptEvents {
    /// Adds events of a publisher.
    pub fn add(&mut self, plan: &StreamPlan, edge: Edge, events: &[StoredEvent]) {
        for event @ &StoredEvent { batch, position, at_ms, content, .. } in events {
            let by_spelling =
                |spelling: Option<u32>| spelling.map_or(Compared::ByValue, Compared::BySpelling);
            let (id, compared) = match (event.terms.id_hash, rekeyed(plan, event)) {
                (Some(id), _) => (id, by_spelling(event.terms.spelling)),
                (None, Some(new)) => {
                    (wide_hash(new.id.as_bytes()), Compared::BySpelling(new.spelling))
                }
                (None, None) => (wide_hash(event.id.as_bytes()), Compared::ByValue),
            };
            let place = Place { edge, batch, position };
            let horizon_ms = event.terms.horizon_ms.unwrap_or(plan.horizon_ms());
            let is_tombstone = place.is_correction() && content == TOMBSTONE;
            if place.is_correction() && event.terms.id_hash.is_some() {
                self.1.push(self.0.len());
            }
            self.0.push(Event {
                id,
                at_ms,
                compared,
                place,
                horizon_ms,
                is_tombstone,
                arrival: event.terms.arrival,
                is_outranked: event.terms.is_outranked,
                content,
            });
        }
    }

    /// All events were added. Those before `from_ms` are retired: they do not count here, but may precede others.
    #[must_use]
    pub fn finish(self, from_ms: Option<i64>) -> Deduplicated {
        let Self(events, compacted) = self;
        let mut previous: Vec<_> = (0..events.len()).collect();
        let (mut order, mut corrections) = (previous.clone(), HashMap::<_, Vec<_>>::new());
        for number in order.extract_if(.., |number| events[*number].place.is_correction()) {
            corrections.entry(events[number].id).or_default().push(number);
        }
        order.sort_unstable_by_key(|number| events[*number].rank());
        for pair in order.windows(2).filter(|pair| events[pair[0]].id == events[pair[1]].id) {
            previous[pair[1]] = pair[0];
        }
        // An inserted event that outranks posts has erased nothing, unless another event has its id.
        let has_rival = |event: &&Event| {
            corrections[&event.id].len() > 1
                || order.binary_search_by_key(&event.id, |number| events[*number].id).is_ok()
        };
        let erasing = compacted.iter().map(|number| &events[*number]).filter(has_rival);
        let erased = erasing.map(|event| (event.place.edge, event.place.batch + 1)).collect();
        let places = events.iter().map(|event| event.place);
        let whole = places.map(|place| (place.edge, place.batch.saturating_add(1))).collect();
        Deduplicated { events, previous, corrections, from_ms, whole, erased }
    }
}

impl Deduplicated {
    /// Whether an event counts in a cut. If only its part speaks against it, the reason is retired, and was in each cut.
    pub(super) fn counts(&self, number: usize, cut: &Cut) -> bool {
        let has_retired_rival =
            self.events[number].is_outranked && self.rivals(number).next().is_none();
        self.is_first(number, cut) && !has_retired_rival
    }

    /// The events that precede one and keep it from counting, the last one first.
    fn rivals(&self, number: usize) -> impl Iterator<Item = &Event> {
        let event = &self.events[number];
        let before = |number: &usize| Some(self.previous[*number]).filter(|other| other != number);
        let earlier =
            std::iter::successors(before(&number), before).map(|other| &self.events[other]);
        let has_its_key = |other: &&Event| {
            other.compared == event.compared
                || [other.compared, event.compared].contains(&Compared::ByValue)
        };
        let is_near =
            |other: &&Event| event.at_ms.abs_diff(other.at_ms) <= event.horizon_ms.unsigned_abs();
        earlier
            .take_while(move |other| event.arrival.is_some() || is_near(other))
            .filter(move |other| is_near(other) && event.has_met(other.at_ms) && has_its_key(other))
    }

    /// Whether a cut has an event, no rival, and no correction of it.
    fn is_first(&self, number: usize, cut: &Cut) -> bool {
        let event = &self.events[number];
        let has = |event: &Event| cut.has(event.place.edge, event.place.batch);
        let outranks = |correction: &Event| match event.at_ms.saturating_sub(correction.at_ms) {
            distance if event.place.is_correction() => {
                distance == 0 && correction.place > event.place
            }
            distance => {
                (-correction.horizon_ms..=event.horizon_ms).contains(&distance)
                    && correction.has_met(correction.at_ms.min(event.at_ms))
                    && event.has_met(correction.at_ms)
            }
        };
        let mut corrections =
            self.corrections.get(&event.id).into_iter().flatten().map(|other| &self.events[*other]);
        if event.is_tombstone
            || corrections.any(|correction| has(correction) && outranks(correction))
        {
            return false;
        }
        has(event) && Some(event.at_ms) >= self.from_ms && !self.rivals(number).any(has)
    }

    /// Whether an event has other content than its original, if its stream has no horizon.
    #[must_use]
    pub fn is_conflict(&self, number: usize) -> Option<bool> {
        let event = &self.events[number];
        let differs = |original: &Event| untimed(original.content) != untimed(event.content);
        event.arrival.map(|_| self.rivals(number).last().is_some_and(differs))
    }

    /// Whether an event counts among all, and whether a statement has corrected any with its id.
    #[must_use]
    pub fn outcome(&self, number: usize) -> (bool, bool) {
        (self.counts(number, &self.whole), self.corrections.contains_key(&self.events[number].id))
    }

    pub(super) const fn erased(&self) -> &Cut {
        &self.erased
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
