//! Puts the input of the next round together: its windows, their batches, and the dead letters.

use std::collections::BTreeMap;

use cortado_protocol::{Coverage, Edge};
use cortado_stream::{Cut, StreamPlan, WindowKey};
use cortado_windows::{Known, Wanted, WantedWindow};

use super::State;
use super::index::Window;

/// The input of a round.
pub(crate) struct Round {
    pub(crate) cut: Cut,
    pub(crate) wanted: Wanted,
    /// The batches with dead letters that are included for the first time.
    pub(crate) fresh: Vec<(Edge, Coverage)>,
    /// What else the coordinator knows.
    pub(crate) known: Known,
}

impl State {
    /// The next round, if anything can be published now. Windows that end by `frozen_ms` get no more
    /// revisions.
    pub(crate) fn next_round(
        &mut self,
        plan: &StreamPlan,
        watermark_ms: Option<i64>,
        frozen_ms: Option<i64>,
    ) -> Option<Round> {
        let keys = self.windows.choose(&self.index, plan, watermark_ms, frozen_ms);
        if keys.is_empty() && self.dead.is_empty() {
            return None;
        }
        let parts = self.parts_near(plan, &keys);
        let windows = keys.iter().map(|key| {
            let Window { batches, valid, published } = &self.index.all[key];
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
        let (near, epochs) = (self.near(plan, &keys, &parts), self.epochs().clone());
        Some(Round {
            cut: self.cut(),
            wanted: Wanted { windows: windows.collect(), near, epochs },
            fresh: fresh.into_iter().collect(),
            known: self.known(plan, &keys),
        })
    }

    /// What a round needs beside the slots' outputs.
    pub(crate) fn known(&self, plan: &StreamPlan, keys: &[WindowKey]) -> Known {
        Known {
            until_ms: self.age_of_rows(plan),
            ballot_ms: (!plan.has_horizon()).then(|| self.row_ballot()),
            outputs: self.outputs.iter().map(|(edge, read)| (*edge, *read)).collect(),
            ..self.windows.known(&self.index, plan, keys)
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
    pub(crate) fn dead_published_of(&self, edge: Edge) -> u64 {
        let first = self.dead.range((edge, 0)..=(edge, u64::MAX)).next();
        first.map_or_else(|| self.read_of(edge), |((_, number), _)| *number)
    }
}
