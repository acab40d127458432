//! What views hold as of a cut, computed with plain loops.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::stream::Place;
use cortado_stream::Cut;

use super::definitions::{Definition, Grouping};
use super::rows::{Group, MARKED, Table};
use crate::stream::feed::{Line, key_of};
use crate::stream::model::HORIZON_MS;
use crate::stream::plans::PANE_MS;
use crate::stream::published::Generation;

/// A valid event. The order puts the events of an id together, the earliest one first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Event {
    pub(super) id: u64,
    pub(super) at_ms: i64,
    pub(super) place: Place,
    pub(super) content: u64,
    sent_at_ms: i64,
}

/// What has become of a valid event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Counted,
    Duplicate,
    Conflict,
    TooLate,
}

/// The cut as of which the events before each time were retired.
pub(super) type Retirements = BTreeMap<i64, Cut>;

/// The events of all batches that count.
#[derive(Default)]
pub(super) struct Model {
    events: Vec<Event>,
    has_horizon: bool,
    /// The lines that are no valid events.
    pub(super) invalid: Vec<Place>,
}

impl Model {
    /// `counts` says which batches of each generation count.
    pub(super) fn of(
        generations: &[Generation],
        has_horizon: bool,
        counts: impl Fn(usize, u64) -> bool,
    ) -> Self {
        let mut model = Self { has_horizon, ..Self::default() };
        for (at, generation) in generations.iter().enumerate() {
            for (place, line, is_valid) in
                generation.lines().filter(|(place, ..)| counts(at, place.batch))
            {
                match *line {
                    Line::Event { id, content, at_ms } if is_valid => {
                        let sent_at_ms = generation.sent_at_ms(place.batch);
                        model.events.push(Event { id, at_ms, place, content, sent_at_ms });
                    }
                    _ => model.invalid.push(place),
                }
            }
        }
        model.events.sort_unstable();
        model
    }

    /// A cut with all events.
    pub(super) fn whole(&self) -> Cut {
        self.events.iter().map(|event| (event.place.edge, event.place.batch + 1)).collect()
    }

    /// The events of a cut with their fates. The fate of a retired event does not change any more.
    pub(super) fn fates(&self, cut: &Cut, retirements: &Retirements) -> Vec<(Event, Fate)> {
        let has = |cut: &Cut, event: &Event| cut.has(event.place.edge, event.place.batch);
        let mut fates = Vec::new();
        for copies in self.events.chunk_by(|a, b| a.id == b.id) {
            if !self.has_horizon {
                fates
                    .extend(by_arrival(copies.iter().filter(|event| has(cut, event)), retirements));
                continue;
            }
            for (nth, event) in copies.iter().enumerate().filter(|(_, event)| has(cut, event)) {
                let retired =
                    retirements.range(event.at_ms + 1..).next().map_or(cut, |(_, cut)| cut);
                let precedes = |other: &&Event| {
                    event.at_ms - other.at_ms <= HORIZON_MS
                        && has(cut, other)
                        && has(retired, other)
                };
                let fate = match copies[..nth].iter().find(precedes) {
                    _ if !has(retired, event) => Fate::TooLate,
                    None => Fate::Counted,
                    Some(first) if (first.at_ms, first.content) == (event.at_ms, event.content) => {
                        Fate::Duplicate
                    }
                    Some(_) => Fate::Conflict,
                };
                fates.push((*event, fate));
            }
        }
        fates
    }

    /// The events that count as of a cut, from a time on.
    pub(super) fn counted(
        &self,
        cut: &Cut,
        retirements: &Retirements,
        from_ms: Option<i64>,
    ) -> Vec<Event> {
        let fates = self.fates(cut, retirements).into_iter();
        let counted =
            fates.filter(|(event, fate)| *fate == Fate::Counted && Some(event.at_ms) >= from_ms);
        counted.map(|(event, _)| event).collect()
    }
}

/// The fates of the events with one id in a stream without a horizon: they arrive one by one, and each counts unless
/// the stream still keeps one of the others.
fn by_arrival<'e>(
    copies: impl Iterator<Item = &'e Event>,
    retirements: &Retirements,
) -> Vec<(Event, Fate)> {
    let retired_before = |event: &Event| {
        let mut all = retirements.range(0..).rev();
        all.find(|(_, cut)| !cut.has(event.place.edge, event.place.batch)).map(|(at_ms, _)| *at_ms)
    };
    let mut copies = Vec::from_iter(copies);
    copies.sort_by_key(|event| (retired_before(event), event.sent_at_ms, event.place));
    let (mut kept, mut fates) = (Vec::<&Event>::new(), Vec::new());
    for event in copies {
        let is_kept = |other: &&Event| Some(other.at_ms) >= retired_before(event);
        kept.retain(is_kept);
        let fate = match kept.first() {
            _ if !is_kept(&event) => Fate::TooLate,
            None => Fate::Counted,
            Some(first) if first.content == event.content => Fate::Duplicate,
            Some(_) => Fate::Conflict,
        };
        kept.push(event);
        fates.push((*event, fate));
    }
    fates
}

/// The rows of a view over these events.
pub(super) fn table(view: &Definition, events: &[Event]) -> Table {
    let mut groups: BTreeMap<Group, Vec<&Event>> = BTreeMap::new();
    for event in events.iter().filter(|event| view.accepts(event.content) == Some(true)) {
        let who = match view.grouping {
            Grouping::Nothing => String::new(),
            Grouping::Key => key_of(event.content),
            Grouping::Content => event.content.to_string(),
        };
        for since_ms in view.windows_of(event.at_ms) {
            groups.entry(Group { since_ms, who: who.clone() }).or_default().push(event);
        }
    }
    groups.retain(|_, events| events.len() >= view.threshold);
    groups.into_iter().map(|(group, events)| (group, aggregates(&events))).collect()
}

/// The same as it is published: the rows of the key and the pane of a failing event are marked.
pub(super) fn published_table(view: &Definition, events: &[Event]) -> Table {
    if !view.fails {
        return table(view, events);
    }
    let (unfiltered, mut table) = (table(&view.without_threshold(), events), table(view, events));
    for event in events.iter().filter(|event| view.accepts(event.content).is_none()) {
        let pane = event.at_ms.div_euclid(PANE_MS) * PANE_MS;
        for since_ms in [pane, pane + PANE_MS - 1].into_iter().flat_map(|at| view.windows_of(at)) {
            let group = Group { since_ms, who: key_of(event.content) };
            if unfiltered.contains_key(&group) {
                table.insert(group, MARKED.to_owned());
            }
        }
    }
    table
}

fn aggregates(events: &[&Event]) -> String {
    let millionths: u128 =
        events.iter().map(|event| u128::from(event.content) * 1_000_000_000_000_000_001).sum();
    let price = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
    let kinds: BTreeSet<_> = events.iter().map(|event| event.content % 5).collect();
    let (_, newest) =
        events.iter().map(|event| (event.at_ms, event.content)).max().unwrap_or_default();
    format!("{} {price} {} {newest}", events.len(), kinds.len())
}
