//! The runs of one view, and the work on them that is in progress.

use std::collections::BTreeMap;

use cortado_engine::view::{Lineage, View};
use cortado_protocol::view::{FailedEvents, UnknownColumns, ViewId};
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::absorb::Added;
use crate::address::Address;
use crate::compaction::{Aging, Compaction, RETIRED};
use crate::digests::{Digests, Owed};
use crate::error::TreeError;
use crate::lack::{Lack, Lacking, Unmatched};
use crate::marks::Marks;
use crate::page::Readable;
use crate::run::{self, Run, Void};
use crate::shard::{KeySet, Remaining, Sharding};
use crate::sweep::{Progress, Sweep, Swept};

/// So many runs of about one size are merged (size-tiered compaction).
const FAN_IN: usize = 8;
/// All runs below eight times this many bytes count as of one size.
const SMALL_BYTES: u64 = 1 << 10;
/// Number of runs at which folds wait for compactions. It is more than all tiers can have without a compaction.
pub(crate) const CROWDED: usize = 12 * FAN_IN;

/// Most keys that are known to lack events. Beyond them, all rows of a pane fail.
const LACKING: usize = 1_024;

/// The log-structured merge tree of one view. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tree {
    #[serde(with = "crate::run_format")]
    pub(crate) runs: Vec<Run>,
    /// Which shard has a row. It is stored from protocol 25 on.
    #[serde(skip)]
    pub sharding: Sharding,
    /// What its rows have told.
    pub(crate) published: Progress,
    pub(crate) published_cut: Cut,
    /// The events that the view leaves out, by the start of the pane, and why for one of them.
    pub(crate) failed: BTreeMap<i64, u64>,
    pub(crate) error: Option<String>,
    /// Which ones they are. It is stored in [`FieldsV26`](super::manifest_format::FieldsV26).
    #[serde(skip)]
    pub(crate) lacking: Lacking,
    /// The events of the kept panes that lack a partner in a join. They are stored there, too.
    #[serde(skip)]
    pub(crate) unmatched: Unmatched,
    /// The rows that lack a failed event. They are stored there, too.
    #[serde(skip)]
    pub(crate) marks: Marks,
    /// Earlier events were retired when the view was created.
    pub(crate) from_ms: Option<i64>,
    /// How much longer than the events its windows are kept, in milliseconds.
    pub(crate) outlives_ms: i64,
    /// Windows that end by this time are dropped.
    pub(crate) expired_ms: Option<i64>,
    /// Compactions, of which no two have a run in common.
    #[serde(skip)]
    pub compactions: Vec<Compaction>,
    /// The sweep.
    #[serde(skip)]
    pub sweep: Option<Sweep>,
    /// It is stored in [`FieldsV24`](super::manifest_format::FieldsV24).
    #[serde(skip)]
    pub(crate) history: History,
    /// It is stored in [`FieldsV25`](super::manifest_format::FieldsV25).
    #[serde(skip)]
    pub(crate) lineage: Lineage,
    /// Whether this coordinator has told its readers of the keys that end with it.
    #[serde(skip)]
    pub has_said_farewell: bool,
}

/// What a tree knows from protocol 24 on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    pub(crate) digests: Digests,
    /// The view under whose id these rows are stored, if that is another one.
    pub(crate) rows_of: Option<ViewId>,
    /// How far it is, while it is to replace another view.
    pub(crate) succession: Option<(ViewId, Stage)>,
    pub(crate) unknown: Vec<UnknownColumns>,
}

/// The stages of a view that is to replace another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// It still has to inherit.
    Inheriting,
    /// It has inherited.
    Complete,
    /// A checkpoint has it, so no coordinator needs the other view any more.
    Saved,
}

impl Tree {
    /// The view as it is now.
    #[must_use]
    pub fn readable(&self) -> Readable {
        let Self { expired_ms, sharding, .. } = *self;
        let runs = self.states().cloned().collect();
        Readable { runs, expired_ms, sharding, tainted: KeySet::new() }
    }

    pub(crate) fn states(&self) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(|run| !run.has_digests())
    }

    /// The view that it is to replace, and how far it is.
    #[must_use]
    pub fn succession(&self) -> Option<(ViewId, Stage)> {
        self.history.succession
    }

    pub(crate) fn is_inheriting(&self) -> bool {
        matches!(self.history.succession, Some((_, Stage::Inheriting)))
    }

    /// The columns that it can't compute for all rows.
    #[must_use]
    pub fn unknown(&self) -> &[UnknownColumns] {
        &self.history.unknown
    }

    /// The number of retired events that it leaves out.
    #[must_use]
    pub fn retired_failures(&self) -> u64 {
        self.failed.get(&RETIRED).copied().unwrap_or(0)
    }

    /// From now on it keeps digests of its rows.
    pub fn keep_digests(&mut self) {
        if !self.history.digests.are_kept {
            let has_rows = !self.runs.is_empty();
            self.history.digests = Digests {
                are_kept: true,
                are_doubted: has_rows,
                owed: if has_rows { Owed::Digests } else { Owed::Changes },
                shown: None,
            };
            self.sweep = None;
        }
    }

    /// A checkpoint with this stamp has it.
    pub(crate) fn checkpoint(&mut self, stamp: u64) {
        self.history.succession.iter_mut().for_each(|(_, stage)| *stage = Stage::Saved);
        self.show(stamp);
    }

    /// New readers may begin with its rows as of this stamp.
    pub(crate) fn show(&mut self, stamp: u64) {
        let changed = self.states().map(|run| run.bounds.stamp).chain([self.marks.stamp()]).max();
        if self.history.digests.are_kept && changed > Some(self.published.stamp) {
            self.history.digests.shown.get_or_insert(stamp);
            if let Some(sweep) =
                self.sweep.as_mut().filter(|sweep| changed > Some(sweep.until.stamp))
            {
                sweep.next_shown.get_or_insert(stamp);
            }
        }
    }

    /// All runs that are still needed.
    pub fn live_runs(&self) -> impl Iterator<Item = &Run> {
        self.merged_runs().chain(self.sweep.iter().flat_map(|sweep| &sweep.runs))
    }

    /// Its runs, with the inputs and the outputs of its compactions.
    pub fn merged_runs(&self) -> impl Iterator<Item = &Run> {
        let compactions = self.compactions.iter();
        let outputs = compactions.flat_map(|merge| merge.inputs.iter().chain([&merge.output]));
        self.runs.iter().chain(outputs)
    }

    /// Whether compactions are so far behind that no run may be added.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        self.runs.len() >= CROWDED && !self.compactions.is_empty()
    }

    /// Takes in a fold. The next sweep has at least this stamp.
    pub(crate) fn add(&mut self, added: Added, stamp: u64) {
        let Added { run, failed, error, failing_keys, unmatched } = added;
        // Another coordinator may have marked the rows of an event that does not count here.
        self.marks.touch(failing_keys, stamp);
        for (pane, (events, lack)) in unmatched {
            let (known, mut all) = self.unmatched.remove(&pane).unwrap_or_default();
            let others: usize = self.unmatched.values().map(|(_, lack)| lack.keys.len()).sum();
            all.join(lack, LACKING.saturating_sub(others));
            self.unmatched.insert(pane, (known + events, all));
        }
        self.runs.extend(Some(run).filter(Run::is_resident));
        failed.into_iter().for_each(|(pane, events, lack)| self.add_failures(pane, events, lack));
        self.error = error.or(self.error.take());
    }

    fn add_failures(&mut self, pane: i64, events: u64, lack: Lack) {
        let failed = self.failed.entry(pane).or_default();
        if events == 0 {
            return;
        }
        let earlier =
            (*failed > 0).then(|| self.lacking.remove(&pane).unwrap_or_else(Lack::unknown));
        *failed += events;
        let others: usize = self.lacking.values().map(|lack| lack.keys.len()).sum();
        let mut all = earlier.unwrap_or_default();
        all.join(lack, LACKING.saturating_sub(others));
        self.lacking.insert(pane, all);
    }

    /// The events that it leaves out. Those before `retired_ms` are one group.
    #[must_use]
    pub fn failed_events(&self, pane_ms: i64, retired_ms: i64) -> Vec<FailedEvents> {
        let of_pane = |(&pane, &events): (&i64, &u64)| {
            let end = if pane == RETIRED { retired_ms } else { pane.saturating_add(pane_ms) };
            self.lacking.get(&pane).unwrap_or(&Lack::unknown()).described(pane..end, events)
        };
        self.failed.iter().filter(|(_, events)| **events > 0).map(of_pane).collect()
    }

    /// The kept events for which a joined table has no partner.
    pub fn unmatched_events(&self, pane_ms: i64) -> impl Iterator<Item = FailedEvents> {
        let all = self.unmatched.iter();
        all.map(move |(&pane, (events, lack))| {
            lack.described(pane..pane.saturating_add(pane_ms), *events)
        })
    }

    /// Takes over the failures that another view has in some panes.
    pub(crate) fn inherit_failures(&mut self, old: &Self, is_wanted: impl Fn(i64) -> bool) {
        for (pane, events) in old.failed.iter().filter(|(pane, _)| is_wanted(**pane)) {
            self.failed.insert(*pane, *events);
            self.lacking.remove(pane);
            self.lacking.extend(old.lacking.get(pane).map(|lack| (*pane, lack.clone())));
        }
        let unmatched = old.unmatched.iter().filter(|(pane, _)| is_wanted(**pane));
        self.unmatched.extend(unmatched.map(|(pane, events)| (*pane, events.clone())));
        self.marks.inherit(&old.marks, is_wanted);
    }

    /// Some panes are folded again. Only a fold of all their keys counts their failures again.
    pub(crate) fn void(&mut self, void: &Void) {
        let runs = self.runs.iter_mut().filter(|run| run.bounds.has_pane_in(&void.panes));
        runs.for_each(|run| run.void(void));
        self.compactions.iter_mut().for_each(|compaction| compaction.output.void(void));
        self.failed.retain(|pane, _| void.keys.is_some() || !void.panes.contains(pane));
        self.unmatched.retain(|pane, _| void.keys.is_some() || !void.panes.contains(pane));
        self.lacking.retain(|pane, _| self.failed.contains_key(pane));
        self.error.take_if(|_| self.failed.values().all(|events| *events == 0));
    }

    /// See [`Manifest::retire`](super::Manifest::retire).
    pub(crate) fn retire(&mut self, retired_ms: i64, aged_ms: i64) {
        self.expired_ms =
            self.expired_ms.max(Some(aged_ms.min(retired_ms).saturating_sub(self.outlives_ms)));
        self.unmatched = self.unmatched.split_off(&retired_ms);
        let retired = Vec::from_iter(self.failed.extract_if(..retired_ms, |_, _| true));
        self.failed.insert(RETIRED, 0);
        for (pane, events) in retired {
            let lack = self.lacking.remove(&pane).unwrap_or_else(Lack::unknown);
            self.add_failures(RETIRED, events, lack);
        }
    }

    /// Compactions drop the windows that end by this time. They are expired, and their final rows are published.
    pub(crate) fn purged_ms(&self) -> Option<i64> {
        self.expired_ms.map(|at| at.min(self.published.final_ms))
    }

    /// The runs that no compaction reads.
    pub(crate) fn idle_runs(&self) -> impl Iterator<Item = &Run> {
        let inputs = || {
            let own = self.compactions.iter().filter(|compaction| compaction.heritage.is_none());
            own.flat_map(|compaction| &compaction.inputs)
        };
        self.runs.iter().filter(move |run| inputs().all(|input| input.id != run.id))
    }

    /// Idle runs of one size and in one place, if they are enough for a merge.
    pub(crate) fn full_tier(&self) -> Option<Vec<Run>> {
        let mut tiers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for run in self.idle_runs() {
            let tier = (run.bytes / SMALL_BYTES).max(1).ilog(FAN_IN as u64);
            // A merge asks the host of each shard, so the runs of single posts first join each other.
            let is_spread = tier > 0 || run::shards_of([run]).len() >= FAN_IN / 2;
            tiers
                .entry((tier, is_spread, run.is_resident(), run.has_digests()))
                .or_default()
                .push(run);
        }
        Some(tiers.into_values().find(|runs| runs.len() >= FAN_IN)?.into_iter().cloned().collect())
    }

    /// Begins a merge into a run with this id, whose entries are kept until this time.
    pub(crate) fn begin_compaction(
        &mut self,
        inputs: Vec<Run>,
        is_logged: bool,
        (id, until_ms): (u64, i64),
        aging: Aging,
    ) {
        let aging =
            Aging { expired_ms: self.purged_ms(), published: self.published.stamp, ..aging };
        let output = Run { id, until_ms, ..Run::default() };
        self.compactions.push(Compaction::new(inputs, output, is_logged, aging));
    }

    /// Takes the place of another view. The next sweep publishes the rows that differ from those of that view.
    pub(crate) fn succeed(&mut self, old: Self) {
        // It lacks the windows that the old view has purged, and must not publish them as deleted.
        self.published.final_ms = self.published.final_ms.max(old.purged_ms().unwrap_or(i64::MIN));
        let has_its_readers = self.history.succession.take().is_some_and(|(replaced, _)| {
            self.history.rows_of == Some(old.history.rows_of.unwrap_or(replaced))
        });
        if has_its_readers {
            let Digests { are_kept, are_doubted, shown, .. } = old.history.digests;
            self.history.digests.are_doubted |= are_doubted || !are_kept || shown.is_some();
            self.runs.extend(old.runs.into_iter().filter(Run::has_digests));
        }
        self.history.digests.owed = Owed::Rows;
    }

    /// Replaces the inputs of finished compactions by their outputs. Those that make shards wait for each other.
    pub fn install(&mut self) {
        let is_ready = |merge: &mut Compaction| {
            merge.is_done()
                && merge.heritage.is_none()
                && merge.resharding.is_none_or(|new| new == self.sharding)
        };
        for Compaction { inputs, output, .. } in self.compactions.extract_if(.., is_ready) {
            self.runs.retain(|run| inputs.iter().all(|input| input.id != run.id));
            self.runs.extend(Some(output).filter(|run| run.bytes > 0));
        }
    }

    /// Takes what it has inherited from the old view, if that is finished.
    ///
    /// # Errors
    /// If the views have different keys.
    pub fn install_heritage(&mut self, old: &View, new: &View) -> Result<(), TreeError> {
        for merge in
            self.compactions.extract_if(.., |merge| merge.is_done() && merge.heritage.is_some())
        {
            if let Some((inheritance, legacy)) = merge.inheritance(old, new)?.zip(merge.legacy) {
                (self.lineage, self.history.unknown) =
                    inheritance.finish(&legacy.unknown_aggregates, &legacy.unknown);
            }
            self.history.succession =
                merge.heritage.map(|heritage| (heritage.old, Stage::Complete));
            self.runs.extend(Some(merge.output).filter(|run| run.bytes > 0));
        }
        Ok(())
    }

    /// Whether rows may have changed between the last sweep and this progress.
    #[must_use]
    pub fn has_news(&self, now: Progress) -> bool {
        let Progress { stamp, closed_ms, final_ms } = self.published;
        let has_passed = now.closed_ms > closed_ms.max(final_ms) || now.final_ms > final_ms;
        self.history.digests.owed > Owed::Changes
            || self.history.digests.shown.is_some()
            || self.marks.stamp() > stamp
            || self.states().any(|run| has_passed || run.bounds.stamp > stamp)
    }

    /// Begins to publish what has changed.
    pub fn begin_sweep(&mut self, view: &View, cut: Cut, now: Progress) {
        self.begin_sweep_of(self.runs.clone(), view, cut, now);
    }

    /// The same for the runs that it had at an earlier cut.
    pub(crate) fn begin_sweep_of(&mut self, runs: Vec<Run>, view: &View, cut: Cut, now: Progress) {
        let (since, purged_ms) = (self.published, self.purged_ms());
        let until = Progress { final_ms: now.final_ms.max(since.final_ms), ..now };
        let (digests, marks) = (self.history.digests, self.marks.clone());
        let mut sweep =
            Sweep { runs, cut, since, until, purged_ms, digests, marks, ..Sweep::default() };
        sweep.remaining = Remaining::all_of(run::shards_of(sweep.changed_runs(view).0));
        self.sweep = Some(sweep);
    }

    /// Begins to publish all keys as deleted, because a successor gives its rows other keys or other readers.
    pub fn begin_farewell(&mut self, view: &View, cut: Cut, now: Progress, successor: ViewId) {
        self.begin_sweep(view, cut, now);
        if let Some(sweep) = &mut self.sweep {
            (sweep.successor, sweep.digests.owed) = (Some(successor), Owed::Rows);
            sweep.digests.are_doubted |= sweep.digests.shown.is_some();
            sweep.remaining = Remaining::all_of(run::shards_of(&sweep.runs));
        }
    }

    /// Gives up its sweep. The next one publishes the rows again that a farewell has ended.
    pub fn give_up_sweep(&mut self) {
        if self.sweep.take().is_some_and(|sweep| sweep.successor.is_some()) {
            self.history.digests.owed = Owed::Rows;
        }
    }

    /// Its successor is given up, so it publishes the rows again that a farewell has ended.
    pub(crate) fn take_farewell_back(&mut self) {
        let has_begun = self.sweep.take_if(|sweep| sweep.successor.is_some()).is_some();
        if std::mem::take(&mut self.has_said_farewell) || has_begun {
            self.history.digests.owed = Owed::Rows;
        }
    }

    /// The rows of a step of some hosts are published. Their digests become the run with this id.
    pub(crate) fn advance_sweep(&mut self, steps: Vec<Swept>, digests: Address, id: u64) {
        let Some(sweep) = &mut self.sweep else { return };
        let mut run = Run { id, ..Run::default() };
        for step in steps {
            run.extend(&step.digests, digests);
            sweep.remaining.advance(step.reached);
        }
        self.runs.extend(Some(run).filter(Run::is_resident));
        match self.sweep.take_if(|sweep| sweep.remaining.0.is_empty()) {
            Some(Sweep { successor: Some(_), .. }) => self.has_said_farewell = true,
            Some(sweep) => {
                (self.published, self.published_cut) = (sweep.until, sweep.cut);
                self.history.digests = Digests {
                    are_kept: sweep.digests.are_kept,
                    shown: sweep.next_shown,
                    ..Digests::default()
                };
            }
            None => {}
        }
    }
}
