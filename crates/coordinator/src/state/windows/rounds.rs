//! Chooses the windows of the next round.
//!
//! Rounds take closed windows in *sweeps*: all that wait at one moment, oldest first. A window that gets new events
//! meanwhile waits for the next sweep. So neither old windows nor new ones can keep the others from their turn.

use std::collections::{BTreeMap, BTreeSet};

use cortado_stream::{Cut, StreamPlan, WindowKey};
use cortado_windows::{Known, Recent};

use super::{Revision, Windows};
use crate::state::index::{Window, WindowIndex};

/// Most windows of a round.
const WINDOWS_PER_ROUND: usize = 512;
/// Number of events after which a round takes no more windows.
const EVENTS_PER_ROUND: u64 = 40_000;
/// The same for the intervals of batches and the edges of cuts that the request to the slots names.
const NAMED_PER_ROUND: usize = 100_000;

impl Window {
    /// How many intervals and edges a request for it names.
    fn named(&self) -> usize {
        let intervals = self.batches.values().map(|batches| batches.intervals().len());
        intervals.sum::<usize>()
            + self.published.as_ref().map_or(0, |last| last.cut.edges().count())
    }
}

impl Windows {
    /// The windows of the next round, in order. Windows that end by `frozen_ms` get no more revisions.
    pub(crate) fn choose(
        &mut self,
        index: &WindowIndex,
        plan: &StreamPlan,
        watermark_ms: Option<i64>,
        frozen_ms: Option<i64>,
    ) -> Vec<WindowKey> {
        let may_change = |key: &WindowKey| frozen_ms.is_none_or(|at| plan.end_of(*key) > at);
        let is_due = |key: &WindowKey| {
            may_change(key) && watermark_ms.is_some_and(|at| plan.closes(*key, at))
        };
        self.sweep.retain(|(_, key)| is_due(key) && index.dirty.contains(key));
        if self.sweep.is_empty() {
            let due = index.dirty.iter().copied().filter(is_due);
            self.sweep = due.map(|key| (plan.end_of(key), key)).collect();
        }
        // Closed windows may wait for affected ones, and the other way round. A round takes its share of
        // each, so that both make progress.
        let touched =
            self.touched.keys().copied().filter(|key| may_change(key) && index.dirty.contains(key));
        // Affected windows may wait for each other, too. Those stay in each round, until it has them all.
        let (waiting, touched): (Vec<_>, Vec<_>) =
            touched.partition(|key| self.waiting.contains(key));
        let closed =
            self.sweep.iter().map(|(_, key)| *key).filter(|key| !self.touched.contains_key(key));
        let shares = share_of(index, touched.into_iter()).chain(share_of(index, closed));
        let mut keys = Vec::from_iter(shares.chain(waiting));
        keys.sort_unstable();
        keys
    }

    /// Whether closed windows are left that the last round did not take.
    pub(crate) fn is_behind(&self) -> bool {
        !self.sweep.is_empty()
    }

    /// What the rows of some windows need of the published ones.
    pub(crate) fn known(
        &self,
        index: &WindowIndex,
        plan: &StreamPlan,
        keys: &[WindowKey],
    ) -> Known {
        Known {
            spans: self.spans(plan, keys),
            recent: self.recent(index, plan, keys),
            first: first(index, plan, keys),
            ..Known::default()
        }
    }

    /// The last revisions of the windows that have alerts, and of those with which they are compared.
    fn recent(&self, index: &WindowIndex, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<Recent> {
        let mut near: BTreeMap<&WindowKey, &Revision> = BTreeMap::new();
        for key in keys {
            let lookback = plan.lookback(key.0);
            if lookback > 0 {
                near.extend(self.revisions.range(plan.before(*key, lookback)..=*key));
            }
        }
        let recent = |(key, last): (&WindowKey, &Revision)| Recent {
            key: *key,
            revision: index.cut_of(*key).map_or(0, Cut::batches),
            counts: last.groups.clone(),
            alerts: last.alerts.to_vec(),
        };
        near.into_iter().map(recent).collect()
    }
}

/// The first of some windows, as many as a round takes; at least one.
fn share_of(
    index: &WindowIndex,
    keys: impl Iterator<Item = WindowKey>,
) -> impl Iterator<Item = WindowKey> {
    let (mut events, mut named) = (0, 0);
    keys.take(WINDOWS_PER_ROUND).take_while(move |key| {
        let has_room = events < EVENTS_PER_ROUND && named < NAMED_PER_ROUND;
        events += index.all[key].valid;
        named += index.all[key].named();
        has_room
    })
}

/// The first window of each kind that has alerts.
fn first(index: &WindowIndex, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<WindowKey> {
    let kinds: BTreeSet<_> = keys.iter().map(|(kind, _)| *kind).collect();
    let kinds = kinds.into_iter().filter(|kind| plan.lookback(*kind) > 0);
    kinds.filter_map(|kind| Some(*index.all.range((kind, i64::MIN)..).next()?.0)).collect()
}
