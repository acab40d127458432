//! Which definitions of a view have counted the retired events of which times.
//!
//! A row's own states tell whether an aggregate has seen all events that the row has counted. They can't tell of the
//! events that an earlier `WHERE` has left out, because those have left no state. The lineage knows their times.
//!
//! It grows by some bytes with each query that the view never had, and not with a refresh.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::meaning::{Meanings, Population};

/// The past of a view. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// In the order of time, without gaps.
    eras: Vec<Era>,
    /// For the meaning of each column that the view has had, the time before which events were retired when it came.
    since_ms: BTreeMap<u64, i64>,
}

/// Times whose events were retired under definitions that group the same rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Era {
    population: Population,
    until_ms: i64,
}

impl Lineage {
    /// A definition has other hashes, because a joined table or a column of one has another name.
    pub(super) fn rename(&mut self, [before, after]: [&Meanings; 2]) {
        for era in self.eras.iter_mut().filter(|era| era.population == before.population) {
            era.population.clone_from(&after.population);
        }
        for (old, new) in before.columns.iter().zip(&after.columns) {
            if let Some(since_ms) = self.since_ms.remove(&before.population.meaning_of(*old)) {
                self.since_ms.insert(after.population.meaning_of(*new), since_ms);
            }
        }
    }

    /// One definition follows another one, while the events before a time are retired.
    pub(super) fn advance(&mut self, [old, new]: [&Meanings; 2], retired_ms: i64) {
        match self.eras.last_mut() {
            Some(last) if last.until_ms >= retired_ms => {}
            Some(last) if last.population == old.population => last.until_ms = retired_ms,
            _ => self.eras.push(Era { population: old.population.clone(), until_ms: retired_ms }),
        }
        for (view, since_ms) in [(old, i64::MIN), (new, retired_ms)] {
            for column in &view.columns {
                self.since_ms.entry(view.population.meaning_of(*column)).or_insert(since_ms);
            }
        }
    }

    /// The time before which events were retired when the view first had a column.
    pub(super) fn since_ms(&self, column: u64) -> i64 {
        self.since_ms.get(&column).copied().unwrap_or(i64::MIN)
    }

    /// Whether any definition has left out retired events that belong to a population.
    pub(super) fn lacks_events_of(&self, population: &Population) -> bool {
        self.eras.iter().any(|era| !era.population.includes(population))
    }

    /// The times of such events, since the view last had that population.
    pub(super) fn gaps(&self, population: &Population) -> Vec<Range<i64>> {
        let (mut gaps, mut from_ms) = (Vec::new(), i64::MIN);
        for era in &self.eras {
            if era.population.is_same(population) {
                gaps.clear();
            } else if !era.population.includes(population) {
                gaps.push(from_ms..era.until_ms);
            }
            from_ms = era.until_ms;
        }
        gaps
    }
}
