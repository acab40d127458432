//! The parts of a stream as of a checkpoint. Times are milliseconds since the Unix epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use cortado_protocol::stream::{Digest, Place};
use cortado_protocol::{Edge, META_SLOT, PartOf, Slot, frame};
use serde::{Deserialize, Serialize};

use crate::Compressed;
use crate::plan::WindowKey;

/// So many small parts of about one size are merged.
const FAN_IN: usize = 8;
/// Most parts with rows that one step merges.
const LONGEST_RUN: usize = 256;

/// The parts, and what their batches had told the coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compacted {
    /// The parts.
    pub parts: BTreeMap<Edge, PartInfo>,
    /// Those that were replaced or retired, until their generation is over.
    pub dropped: BTreeSet<Edge>,
    /// The number of valid events in parts, by window.
    pub valid: BTreeMap<WindowKey, u64>,
    /// For each edge of outputs, the number behind the last entry that has gone into a part.
    pub archived: BTreeMap<Edge, u64>,
    /// The same of the entries that have lost the rows of their views in a vacuum.
    pub erased: BTreeMap<Edge, u64>,
    /// The number of deletions that there had been when the last vacuum began.
    pub vacuumed: u64,
    /// Whether a part may have a correction.
    pub has_corrections: bool,
    /// The newest schema set that any of their batches has named.
    pub schema_set: u32,
    /// How far the watermarks of live publishers have come, and how far those of all.
    pub reached_ms: [Option<i64>; 2],
    /// The time by which windows are retired, if the ballots have run ahead of it.
    pub retired_ms: Option<i64>,
    /// For each open publisher that has any, its batches in parts.
    pub digests: BTreeMap<Edge, Digest>,
}

/// What a coordinator knows of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartInfo {
    /// It ages from this time.
    pub until_ms: i64,
    /// Bytes of its events or letters as they were sent, or of its rows.
    pub bytes: u64,
    /// What it has.
    pub holds: Holds,
}

/// The content of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Holds {
    /// Events.
    Events {
        /// The starts of their first and their last pane.
        panes: RangeInclusive<i64>,
        /// Their number, without tombstones.
        events: u64,
        /// The number of the conflicts among them that keep their values.
        conflicts: u64,
        /// Earlier events were retired when it was written, and are erased.
        retired_ms: i64,
        /// See [`crate::layout_of`].
        layout: u64,
    },
    /// Dead letters.
    Letters {
        /// Their number.
        letters: u64,
        /// The least and the greatest generation of their publishers.
        generations: RangeInclusive<u32>,
        /// The least and the greatest number of their batches.
        batches: RangeInclusive<u64>,
    },
    /// Entries with published rows.
    Rows {
        /// Their edge.
        edge: Edge,
        /// Their numbers, with those of entries that have no rows.
        numbers: Range<u64>,
        /// Whether some rows are of views.
        has_views: bool,
        /// Whether some are of other outputs.
        has_others: bool,
    },
}

impl PartInfo {
    /// What kind of part it is.
    #[must_use]
    pub fn kind(&self) -> PartOf {
        match self.holds {
            Holds::Events { .. } => PartOf::Events,
            Holds::Letters { .. } => PartOf::Letters,
            Holds::Rows { .. } => PartOf::Rows,
        }
    }

    /// The step of this length in which it retires.
    fn step(&self, step_ms: Option<i64>) -> Option<i64> {
        step_ms.map(|step| self.until_ms.saturating_sub(1).div_euclid(step))
    }

    /// Whether it may have the dead letter of a place.
    #[must_use]
    pub fn may_have_letter(&self, place: Place) -> bool {
        let Holds::Letters { generations, batches, .. } = &self.holds else { return false };
        batches.contains(&place.batch)
            && place.edge.generation().is_some_and(|generation| generations.contains(&generation))
    }
}

impl Compacted {
    /// The number behind the entries of an edge of outputs that have gone into parts.
    #[must_use]
    pub fn archived_end(&self, edge: Edge) -> u64 {
        self.archived.get(&edge).copied().unwrap_or(0)
    }

    /// The parts with events, each with the starts of its first and its last pane.
    pub fn events(&self) -> impl Iterator<Item = (Edge, RangeInclusive<i64>)> {
        self.parts.iter().filter_map(|(edge, part)| match &part.holds {
            Holds::Events { panes, .. } => Some((*edge, panes.clone())),
            _ => None,
        })
    }

    /// The parts with rows of an edge from a number on, in order.
    #[must_use]
    pub fn rows_from(&self, output: Edge, from: u64) -> Vec<(Range<u64>, Edge, &PartInfo)> {
        let mut all =
            Vec::from_iter(self.parts.iter().filter_map(|(part, info)| match &info.holds {
                Holds::Rows { edge, numbers, .. } if *edge == output && numbers.end > from => {
                    Some((numbers.clone(), *part, info))
                }
                _ => None,
            }));
        all.sort_by_key(|(numbers, ..)| numbers.start);
        all
    }

    /// The parts with events or letters that count as kept bytes.
    pub fn sent(&self) -> impl Iterator<Item = &PartInfo> {
        self.parts.values().filter(|part| part.kind() != PartOf::Rows)
    }

    /// The number of dead letters in parts.
    #[must_use]
    pub fn letters(&self) -> u64 {
        let letters = |part: &PartInfo| match part.holds {
            Holds::Letters { letters, .. } | Holds::Events { conflicts: letters, .. } => letters,
            Holds::Rows { .. } => 0,
        };
        self.parts.values().map(letters).sum()
    }

    /// The small parts that are enough for a merge (size-tiered compaction). A part is small below `small` bytes. Parts
    /// that retire in different steps stay apart.
    #[must_use]
    pub fn full_tiers(&self, small: u64, step_ms: Option<i64>) -> Vec<Edge> {
        let mut tiers = BTreeMap::<_, Vec<_>>::new();
        for (edge, part) in
            self.parts.iter().filter(|(_, part)| part.bytes < small && part.kind() != PartOf::Rows)
        {
            let tier = (small / part.bytes.max(1)).ilog(FAN_IN as u64).min(3);
            tiers.entry((part.kind(), part.step(step_ms), tier)).or_default().push(*edge);
        }
        tiers.into_values().filter(|parts| parts.len() >= FAN_IN).flatten().collect()
    }

    /// The runs of small parts with rows that are enough for a merge, each in the order of its rows. A run has no gap, at most
    /// `most` bytes, and one step of retention. No part has more than half of its run, so each merge at least doubles a row's part.
    #[must_use]
    pub fn runs_of_rows(&self, most: u64, step_ms: Option<i64>) -> Vec<Vec<Edge>> {
        let all = self.parts.iter().filter_map(|(part, info)| match &info.holds {
            Holds::Rows { edge, numbers, .. } => Some((*edge, numbers, *part, info)),
            _ => None,
        });
        let (mut all, mut runs) = (Vec::from_iter(all), Vec::new());
        all.sort_by_key(|(edge, numbers, ..)| (*edge, numbers.start));
        let adjacent = all.chunk_by(|(edge, numbers, _, info), (next_edge, next, _, next_info)| {
            (edge, numbers.end, info.step(step_ms))
                == (next_edge, next.start, next_info.step(step_ms))
        });
        for mut rest in adjacent {
            while !rest.is_empty() {
                let (mut bytes, mut largest) = (0, 0);
                let fitting = rest.iter().take(LONGEST_RUN).take_while(|(.., info)| {
                    let fits = bytes + info.bytes <= most;
                    if fits {
                        (bytes, largest) = (bytes + info.bytes, largest.max(info.bytes));
                    }
                    fits
                });
                let run = Vec::from_iter(fitting.map(|(_, _, part, _)| *part));
                let pays = run.len() >= FAN_IN && 2 * largest <= bytes;
                rest = &rest[if pays { run.len() } else { 1 }..];
                runs.extend(pays.then_some(run));
            }
        }
        runs
    }

    /// Takes parts off the list.
    pub fn remove(&mut self, mut which: impl FnMut(Edge, &PartInfo) -> bool) {
        self.dropped.extend(
            self.parts.extract_if(.., |edge, part| which(*edge, part)).map(|(edge, _)| edge),
        );
    }
}

/// A part that is ready to be written.
#[derive(Clone, Debug)]
pub struct NewPart {
    /// What the directory says of it.
    pub info: PartInfo,
    /// If it has events: its step of retention, and its number in that step.
    pub place: Option<(i64, usize)>,
    /// Its deltas, in the order of their slots. One without bytes is stored by its slot.
    pub deltas: Vec<(Slot, Bytes)>,
}

impl NewPart {
    /// A part that has only its meta slot.
    pub(super) fn of_meta(info: PartInfo, content: &impl Serialize) -> Self {
        let deltas = vec![(META_SLOT, frame::to_postcard(&Compressed::of(content)))];
        Self { info, place: None, deltas }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The runs among parts of these sizes. A part's place is its edge and its only number.
    fn runs(sizes: &[u64], absent: u64, until_ms: impl Fn(u64) -> i64) -> Vec<Vec<u64>> {
        let part = |(at, bytes): (u64, &u64)| {
            let (edge, numbers) = (Edge(99), at..at + 1);
            let holds = Holds::Rows { edge, numbers, has_views: true, has_others: false };
            (Edge(at), PartInfo { until_ms: until_ms(at), bytes: *bytes, holds })
        };
        let parts = (0..).zip(sizes).filter(|(at, _)| *at != absent).map(part).collect();
        let runs = Compacted { parts, ..Compacted::default() }.runs_of_rows(1_000, Some(100));
        runs.iter().map(|run| run.iter().map(|part| part.0).collect()).collect()
    }

    #[test]
    fn small_parts_with_rows_merge_unless_a_gap_a_step_or_a_size_parts_them() {
        let numbers = |range: Range<u64>| Vec::from_iter(range);
        assert_eq!(runs(&[10; 9], 9, |_| 1), [numbers(0..9)]);
        assert_eq!(runs(&[10; 12], 3, |_| 1), [numbers(4..12)]);
        assert_eq!(runs(&[10; 12], 12, |at| 93 + at as i64), [numbers(0..8)]);
        assert_eq!(runs(&[100; 19], 19, |_| 1), [numbers(0..10), numbers(10..19)]);
        assert_eq!(runs(&[500, 1, 1, 1, 1, 1, 1, 1, 1], 9, |_| 1), [numbers(1..9)]);
    }
}
