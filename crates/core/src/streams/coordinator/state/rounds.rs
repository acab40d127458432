//! Chooses the windows of the next round.
//!
//! Rounds take closed windows in *sweeps*: all that wait at one moment, oldest first. A window that gets new events
//! meanwhile waits for the next sweep. So neither old windows nor new ones can keep the others from their turn.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::{Coverage, Edge};
use cortado_stream::{Cut, Known, Recent, StreamPlan, Wanted, WantedWindow, WindowKey};

use super::{Published, State, Window};

/// Most windows of a round.
const WINDOWS_PER_ROUND: usize = 512;
/// Number of events after which a round takes no more windows.
const EVENTS_PER_ROUND: u64 = 40_000;
/// The same for the intervals of batches and the edges of cuts that the request to the slots names.
const NAMED_PER_ROUND: usize = 100_000;

/// The input of a round.
pub(in crate::streams::coordinator) struct Round {
    pub(in crate::streams::coordinator) cut: Cut,
    pub(in crate::streams::coordinator) wanted: Wanted,
    /// The batches with dead letters that are included for the first time.
    pub(in crate::streams::coordinator) fresh: Vec<(Edge, Coverage)>,
    /// What else the coordinator knows.
    pub(in crate::streams::coordinator) known: Known,
}

impl Window {
    /// How many intervals and edges a request for it names.
    fn named(&self) -> usize {
        let intervals = self.batches.values().map(|batches| batches.intervals().len());
        intervals.sum::<usize>()
            + self.published.as_ref().map_or(0, |last| last.cut.edges().count())
    }
}

impl State {
    /// The next round, if anything can be published now. Windows that end by `frozen_ms` get no more
    /// revisions.
    pub(in crate::streams::coordinator) fn next_round(
        &mut self,
        plan: &StreamPlan,
        watermark_ms: Option<i64>,
        frozen_ms: Option<i64>,
    ) -> Option<Round> {
        let may_change = |key: &WindowKey| frozen_ms.is_none_or(|at| plan.end_of(*key) > at);
        let is_due = |key: &WindowKey| {
            may_change(key) && watermark_ms.is_some_and(|at| plan.closes(*key, at))
        };
        self.sweep.retain(|(_, key)| is_due(key) && self.dirty.contains(key));
        if self.sweep.is_empty() {
            let due = self.dirty.iter().copied().filter(is_due);
            self.sweep = due.map(|key| (plan.end_of(key), key)).collect();
        }
        // Closed windows may wait for affected ones, and the other way round. A round takes its share of
        // each, so that both make progress.
        let touched =
            self.touched.keys().copied().filter(|key| may_change(key) && self.dirty.contains(key));
        let closed =
            self.sweep.iter().map(|(_, key)| *key).filter(|key| !self.touched.contains_key(key));
        let mut keys: Vec<_> = self.share_of(touched).chain(self.share_of(closed)).collect();
        keys.sort_unstable();
        if keys.is_empty() && self.dead.is_empty() {
            return None;
        }
        let parts = self.parts_near(plan, &keys);
        let windows = keys.iter().map(|key| {
            let Window { batches, valid, published } = &self.windows[key];
            let batches = batches.iter().map(|(edge, coverage)| (*edge, coverage.clone()));
            let before = published.as_ref().map(|before| Cut::clone(&before.cut));
            WantedWindow {
                key: *key,
                batches: parts.within(key.1..plan.end_of(*key)).chain(batches).collect(),
                valid: *valid,
                before,
            }
        });
        let mut fresh: BTreeMap<Edge, Coverage> = BTreeMap::new();
        for (edge, number) in self.dead.keys() {
            fresh.entry(*edge).or_default().insert(*number);
        }
        Some(Round {
            cut: self.cut(),
            wanted: Wanted { windows: windows.collect(), near: self.near(plan, &keys, &parts) },
            fresh: fresh.into_iter().collect(),
            known: self.known(plan, &keys),
        })
    }

    /// The first of some windows, as many as a round takes; at least one.
    fn share_of(&self, keys: impl Iterator<Item = WindowKey>) -> impl Iterator<Item = WindowKey> {
        let (mut events, mut named) = (0, 0);
        keys.take(WINDOWS_PER_ROUND).take_while(move |key| {
            let has_room = events < EVENTS_PER_ROUND && named < NAMED_PER_ROUND;
            events += self.windows[key].valid;
            named += self.windows[key].named();
            has_room
        })
    }

    /// Whether closed windows are left that the last round did not take.
    pub(in crate::streams::coordinator) fn is_behind(&self) -> bool {
        !self.sweep.is_empty()
    }

    /// What a round needs beside the slots' parts.
    pub(in crate::streams::coordinator) fn known(
        &self,
        plan: &StreamPlan,
        keys: &[WindowKey],
    ) -> Known {
        Known {
            spans: self.spans(plan, keys),
            recent: self.recent(plan, keys),
            first: self.first(plan, keys),
            until_ms: self.age_of_rows(plan),
            outputs: self.outputs.iter().map(|(edge, read)| (*edge, *read)).collect(),
            ..Known::default()
        }
    }

    /// The time from which the rows of a round age: that of the newest valid event. If that says nothing about the
    /// next watermark, the rows of dead letters age from their arrival.
    fn age_of_rows(&self, plan: &StreamPlan) -> i64 {
        let is_by_arrival = plan.has_arrival_times() || self.until_ms <= 0;
        let senders = self.dead.keys().filter_map(|(edge, _)| self.sources.get(edge));
        senders
            .filter(|_| is_by_arrival)
            .map(|source| source.sent_at_ms)
            .fold(self.until_ms, i64::max)
    }

    /// The batches of a publisher whose invalid events all have their rows: a prefix.
    pub(in crate::streams::coordinator) fn lettered_of(&self, edge: Edge) -> u64 {
        let first = self.dead.range((edge, 0)..=(edge, u64::MAX)).next();
        first.map_or_else(|| self.read_of(edge), |((_, number), _)| *number)
    }

    /// The last revisions of the windows that have alerts, and of those with which they are compared.
    fn recent(&self, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<Recent> {
        let mut near: BTreeMap<WindowKey, &Published> = BTreeMap::new();
        for key in keys {
            let lookback = plan.lookback(key.0);
            if lookback > 0 {
                let from = plan.before(*key, lookback);
                let published = self.windows.range(from..=*key);
                near.extend(
                    published.filter_map(|(other, w)| Some((*other, w.published.as_ref()?))),
                );
            }
        }
        let recent = |(key, last): (WindowKey, &Published)| Recent {
            key,
            revision: last.cut.batches(),
            counts: last.groups.clone(),
            alerts: last.alerts.to_vec(),
        };
        near.into_iter().map(recent).collect()
    }

    /// The first window of each kind that has alerts.
    fn first(&self, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<WindowKey> {
        let kinds: BTreeSet<_> = keys.iter().map(|(kind, _)| *kind).collect();
        let kinds = kinds.into_iter().filter(|kind| plan.lookback(*kind) > 0);
        kinds.filter_map(|kind| Some(*self.windows.range((kind, i64::MIN)..).next()?.0)).collect()
    }
}
