//! The [epochs](cortado_protocol::epochs) of a stream without a horizon.
//!
//! A retirement drops none of its batches, since no part has their outcomes yet. A compaction follows instead, and the
//! checkpoint of that drops the retired events.

use std::ops::Range;
use std::sync::LazyLock;

use cortado_protocol::epochs::Epochs;
use cortado_protocol::stream::Floors;
use cortado_protocol::view::{ALL_TIMES, BatchSet};
use cortado_stream::{Cut, StreamPlan};

use super::State;
use super::index::union;
use super::retirement::out_of_reach_ms;

/// Earlier events decide nothing about others, when the windows that end by a time are retired.
pub(crate) fn kept_ms(plan: &StreamPlan, retired_ms: i64, epochs: &Epochs) -> i64 {
    if plan.has_horizon() { out_of_reach_ms(plan, retired_ms) } else { epochs.kept_ms() }
}

impl State {
    /// Those of the checkpoint in force.
    pub(crate) fn epochs(&self) -> &Epochs {
        static FIRST: LazyLock<Epochs> = LazyLock::new(Epochs::default);
        self.checkpoint.as_ref().map_or(&FIRST, |checkpoint| &checkpoint.epochs)
    }

    /// The epochs as of the next checkpoint, which retires the windows that end by a time.
    pub(super) fn next_epochs(&self, plan: &StreamPlan, retired_ms: i64) -> Epochs {
        let mut epochs = self.epochs().clone();
        if !plan.has_horizon() && retired_ms >= Floors::NOTHING_RETIRED.end {
            epochs.begin(plan.first_kept_after(retired_ms), self.cut().edges());
        }
        epochs.compact(|edge| {
            let source = self.sources.get(&edge);
            source.map_or(u64::MAX, |source| self.compacted_age(edge, &source.age).0.floor)
        });
        epochs
    }

    /// The batches of a cut, and the parts that a scan of some panes needs. Parts of other times matter only for
    /// repeats in batches, and the folds have counted these.
    pub(super) fn batches_for_scan(&self, times: &Range<i64>, cut: &Cut) -> BatchSet {
        let counts = self.manifest().filter(|manifest| manifest.cut.reaches(cut));
        let may_repeat = |pane: &i64| {
            counts.is_none_or(|manifest| {
                manifest.panes.get(pane).is_some_and(|pane| pane.duplicates + pane.conflicts != 0)
            })
        };
        let mut panes = self.index.all.range((0, times.start)..(0, times.end));
        let needs_all = panes.any(|((_, pane), of)| !of.batches.is_empty() && may_repeat(pane));
        self.with_parts(union(self.index.panes_in(ALL_TIMES), cut), |panes| {
            needs_all || times.start <= *panes.end() && *panes.start() < times.end
        })
    }

    /// All batches of a cut that have events, and all parts.
    pub(crate) fn all_batches(&self, cut: &Cut) -> BatchSet {
        self.with_parts(union(self.index.panes_in(ALL_TIMES), cut), |_| true)
    }
}
