//! Folds a slot's events of some windows: decides which events count, which are copies, and which
//! contradict another one. Owners of slots call it.
//!
//! Of several events with one id, the first one counts: the one with the earliest time, and for equal
//! times the one with the smallest place. The others are copies or contradictions if an event with the
//! id precedes them by at most the plan's horizon, whether that one counts or not. So it is decided for
//! each event by itself whether it counts, and the result depends only on the cut.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::DeltaError;
use cortado_protocol::Edge;
use cortado_protocol::stream::Place;

use crate::event::{Facts, SEPARATOR, facts_of};
use crate::ids::{IdIndex, IdSpan, hash_of};
use crate::plan::{StreamPlan, WindowKey, start_of};
use crate::texts::{Interned, Texts};

mod elsewhere;
mod finish;
mod seen;
mod wanted;

use elsewhere::{Elsewhere, Looking};
use seen::Events;
pub use wanted::{Wanted, WantedWindow};

/// The fold of one slot. The order in which deltas are added has no effect.
pub struct WindowFold<'a> {
    plan: &'a StreamPlan,
    wanted: &'a Wanted,
    windows: BTreeMap<WindowKey, (usize, Events)>,
    elsewhere: Elsewhere,
    texts: Texts,
    /// The texts by which events are counted: the numbers of those by which the window groups, then those
    /// of paths.
    counted: Interned<[u32]>,
    share: Share,
    bytes: usize,
}

/// A share of the ids of a slot. Events with different ids do not affect each other, so a slot that is too large
/// for one fold is folded share by share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// The hashes of its ids begin with so many bits, which have this value.
    bits: u32,
    value: u64,
}

impl Share {
    /// Most bits of a share. Beyond that, few ids have most events.
    const BITS: u32 = 12;

    /// Its two halves, unless it is too small for that.
    #[must_use]
    pub fn halves(self) -> Option<[Self; 2]> {
        let half = |bit| Self { bits: self.bits + 1, value: 2 * self.value + bit };
        (self.bits < Self::BITS).then(|| [half(0), half(1)])
    }

    fn has(self, id: &str) -> bool {
        self.bits == 0 || hash_of(id) >> (u64::BITS - self.bits) == self.value
    }
}

impl<'a> WindowFold<'a> {
    /// A fold of all ids, without events.
    #[must_use]
    pub fn new(plan: &'a StreamPlan, wanted: &'a Wanted) -> Self {
        Self::of_share(plan, wanted, Share::default())
    }

    /// A fold of some ids, without events.
    #[must_use]
    pub fn of_share(plan: &'a StreamPlan, wanted: &'a Wanted, share: Share) -> Self {
        let windows = wanted.windows.iter().enumerate();
        let windows = windows.map(|(at, window)| (window.key, (at, Events::default()))).collect();
        let (elsewhere, texts) = (Elsewhere::default(), Texts::default());
        Self {
            plan,
            wanted,
            windows,
            elsewhere,
            texts,
            counted: Interned::default(),
            share,
            bytes: 0,
        }
    }

    /// Adds a batch's delta, and its ids to the index.
    ///
    /// # Errors
    /// If the bytes are no delta of this plan.
    pub fn add(
        &mut self,
        index: &mut IdIndex,
        (edge, batch): (Edge, u64),
        delta: &[u8],
    ) -> Result<(), DeltaError> {
        let malformed = DeltaError::Malformed("facts of events");
        let Facts { texts, facts, numbers: of_facts } = facts_of(delta)?;
        for span in self.wanted.near.iter().filter(|span| span.has(edge, batch)) {
            index.add(self.plan, span.start_ms, (edge, batch), &facts);
        }
        let mut numbers = vec![None; texts.len()];
        let mut counted = Vec::new();
        for fact in facts.iter().filter(|fact| self.share.has(fact.id)) {
            let place = Place { edge, batch, position: fact.position };
            let mut keys = &of_facts[fact.keys.clone()];
            for (number, window) in self.plan.windows().iter().enumerate() {
                let (own, rest) = keys.split_at_checked(window.group_by.len()).ok_or(malformed)?;
                keys = rest;
                let key = (number as u16, start_of(fact.at_ms, window.every_ms));
                let Some((at, seen)) = self.windows.get_mut(&key) else { continue };
                let batches = &self.wanted.windows[*at].batches;
                let covered =
                    batches.iter().any(|(of, numbers)| *of == edge && numbers.contains(batch));
                if covered {
                    let paths = if number == 0 { &of_facts[fact.paths.clone()] } else { &[] };
                    counted.clear();
                    counted.extend(own.iter().chain(paths).map(|text| {
                        let (number, text) = (&mut numbers[*text as usize], texts[*text as usize]);
                        *number.get_or_insert_with(|| self.texts.number(text))
                    }));
                    let counted = self.counted.number(&counted);
                    self.bytes += seen.add(fact, place, counted);
                }
            }
        }
        Ok(())
    }

    /// Looks up the ids of all windows in a span. All its batches must be in the index.
    pub fn look_up(&mut self, index: &IdIndex, span: &IdSpan) {
        let (horizon, shortest) = (self.plan.horizon_ms(), self.plan.shortest_ms());
        let times = self.plan.id_span(span.start_ms);
        let Some(ids) = index.of_span(span.start_ms) else { return };
        for (key, (window, seen)) in &mut self.windows {
            let range = (key.1, self.plan.end_of(*key));
            let from = range.0.saturating_sub(horizon);
            if times.end <= from || times.start > range.1.saturating_add(horizon) {
                continue;
            }
            let wanted = &self.wanted.windows[*window];
            let of = Looking { window: *window, wanted, range, shortest, horizon, span };
            for of_id in seen.by_id() {
                for at in ids.find(of_id.first.hash) {
                    self.elsewhere.take(&of, of_id, at);
                }
            }
        }
    }

    /// The batches that have to be read again, with [`WindowFold::check`], until there are none. For each
    /// id, those of the earliest window are read first.
    #[must_use]
    pub fn unsure(&self) -> BTreeSet<(Edge, u64)> {
        self.elsewhere.unsure()
    }

    /// Searches a batch's delta for events that precede those of the windows.
    ///
    /// # Errors
    /// If the bytes are no delta of events.
    pub fn check(&mut self, of: (Edge, u64), delta: &[u8]) -> Result<(), DeltaError> {
        let time_of = |window: usize, id: &str| {
            let key = self.wanted.windows[window].key;
            let (_, seen) = self.windows.get_mut(&key)?;
            Some((key.1, seen.first_ms(id)?))
        };
        let horizon = self.plan.horizon_ms();
        self.elsewhere.check(of, &facts_of(delta)?.facts, horizon, time_of);
        Ok(())
    }

    /// All batches of [`WindowFold::unsure`] were read.
    pub fn checked(&mut self) {
        self.elsewhere.checked();
    }

    /// Estimated bytes of memory that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        // The parts that it finishes with have each text again, and lists of them.
        self.bytes + 3 * self.texts.bytes() + self.counted.bytes()
    }
}

/// The output and the part of its rows that a path stands for; `None` if it stands for a metric.
#[must_use]
pub fn part_of<'p>(plan: &'p StreamPlan, path: &'p str) -> Option<(&'p str, &'p str)> {
    let mut texts = path.split(SEPARATOR);
    let rollup = plan.rollups().get(texts.next()?.parse::<usize>().ok()?)?;
    let part = texts.nth(rollup.per.len())?;
    texts.next().is_none().then_some((&rollup.output, part))
}
