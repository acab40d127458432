//! What one process counts, in one set.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::stream::{EventCounts, Place};
use cortado_stream::time_text;

use super::feed::{Line, key_of};
use super::published::Generation;

/// The windows of the plan, in milliseconds.
const EVERY_MS: i64 = 1_000;
/// An event contradicts one with its id that is at most so much earlier, in milliseconds.
pub(super) const HORIZON_MS: i64 = 2_100;

/// The time and the content of the events with one id, in the order in which they may count.
type Copies = BTreeMap<(i64, Place), (i64, u64)>;

/// What is counted in a window.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Counted {
    pub(super) stats: BTreeMap<String, u64>,
    /// Equal copies, and contradictions.
    pub(super) copies: (u64, u64),
}

/// What one process counts.
#[derive(Default)]
pub(super) struct Model {
    pub(super) windows: BTreeMap<String, Counted>,
    /// Events that are not valid: the place and the line of each.
    pub(super) bad: BTreeSet<(String, String)>,
    pub(super) conflicts: BTreeSet<String>,
    /// The id and the line of each valid event.
    pub(super) valid: BTreeMap<Place, (String, String)>,
}

impl Model {
    /// `counts` says which batches of each generation count.
    pub(super) fn of(
        generations: &[Generation],
        has_horizon: bool,
        counts: impl Fn(usize, u64) -> bool,
    ) -> Self {
        let mut model = Self::default();
        let mut events: BTreeMap<u64, Copies> = BTreeMap::new();
        for (at, generation) in generations.iter().enumerate() {
            for (origin, line, is_valid) in
                generation.lines().filter(|(place, ..)| counts(at, place.batch))
            {
                match line {
                    Line::Event { id, content, at_ms } if is_valid => {
                        model.valid.insert(origin, (format!("e{id}"), line.text()));
                        let rank =
                            if has_horizon { *at_ms } else { generation.sent_at_ms(origin.batch) };
                        events.entry(*id).or_default().insert((rank, origin), (*at_ms, *content));
                    }
                    _ => drop(model.bad.insert((origin.to_text(), line.text()))),
                }
            }
        }
        for copies in events.into_values() {
            if has_horizon { model.add_by_time(copies) } else { model.add_by_arrival(copies) }
        }
        model
    }

    fn add_by_time(&mut self, copies: Copies) {
        // The first one of its window, its time and content, and whether it counts.
        let mut first: Option<(i64, (i64, u64), bool)> = None;
        let mut before: Option<i64> = None;
        for ((_, origin), (at_ms, content)) in copies {
            let start = at_ms.div_euclid(EVERY_MS) * EVERY_MS;
            let window = self.windows.entry(time_text(start)).or_default();
            let is_close = before.is_some_and(|before| at_ms - before <= HORIZON_MS);
            before = Some(at_ms);
            let own = first.filter(|(window, ..)| *window == start);
            match own {
                None if !is_close => {
                    *window.stats.entry(key_of(content)).or_default() += 1;
                }
                Some((_, counts, true)) if counts == (at_ms, content) => window.copies.0 += 1,
                _ => {
                    window.copies.1 += 1;
                    self.conflicts.insert(origin.to_text());
                }
            }
            first = own.or(Some((start, (at_ms, content), !is_close)));
        }
    }

    fn add_by_arrival(&mut self, copies: Copies) {
        let mut first = None;
        for ((_, origin), (at_ms, content)) in copies {
            let start = at_ms.div_euclid(EVERY_MS) * EVERY_MS;
            let window = self.windows.entry(time_text(start)).or_default();
            match first {
                None => *window.stats.entry(key_of(content)).or_default() += 1,
                Some(original) if original == content => window.copies.0 += 1,
                Some(_) => {
                    window.copies.1 += 1;
                    self.conflicts.insert(origin.to_text());
                }
            }
            first = first.or(Some(content));
        }
    }

    /// What the stream says in the end, if no event came too late.
    pub(super) fn counts(&self) -> EventCounts {
        let sum = |count: fn(&Counted) -> u64| self.windows.values().map(count).sum::<u64>();
        let (valid, bad) = (self.valid.len() as u64, self.bad.len() as u64);
        EventCounts {
            received: valid + bad,
            counted: sum(|window| window.stats.values().sum()),
            duplicates: sum(|window| window.copies.0),
            dead: bad + sum(|window| window.copies.1),
            open: 0,
            retired: 0,
        }
    }
}
