//! The manifest: the state of all views of a stream as of one cut.
//!
//! It is a function of the cut's batches, so a coordinator writes it only now and then. Its successor takes any
//! manifest since the last checkpoint, and folds the batches behind that one again.
//!
//! Two coordinators need not agree: either manifest is right. Each checkpoint has a manifest, because its events can't
//! be folded again. A promise to retire bars the rows of all coordinators that lack the checkpoint, so a final row
//! stays as it is.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cortado_engine::view::Lineage;
use cortado_protocol::stream::LateTimes;
use cortado_protocol::view::{BatchSet, FailedEvents, Succession, ViewId, ViewStatus};
use cortado_protocol::{Coverage, frame};
use cortado_stream::{Compressed, Cut, StreamPlan, batch_set, start_of};
use serde::{Deserialize, Serialize};

use crate::absorb::{Absorbed, Added};
use crate::address::Address;
use crate::compaction::{Aging, Compaction, Heritage, Legacy};
use crate::digests::Digests;
use crate::failure::without_values;
use crate::folded::{Counts, StatementCounts};
use crate::manifest_format::{FieldsV24, FieldsV25, FieldsV26, Format};
use crate::run::Run;
use crate::run_format;
use crate::shard::KeysByView;
use crate::sweep::{Progress, Sweep, Swept};
use crate::tree::{History, Stage, Tree};

mod repair;
mod resharding;

/// Most displaced events of one fold whose keys are looked up.
pub const DISPLACED: usize = 1 << 16;
/// Most tainted keys of a view.
const TAINTED: usize = 256;
/// Number of earlier manifests that [`Manifest::rewind`] can go back to.
const HISTORY: usize = 8;

/// The state of all views of a stream as of one cut. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The batches that are folded.
    pub cut: Cut,
    /// Its last stamp, the closed windows, and the retired ones.
    pub progress: Progress,
    /// The counts of the panes that are not retired, by their starts.
    pub panes: BTreeMap<i64, Counts>,
    /// Number of rows that were published.
    pub rows: u64,
    /// The views.
    pub trees: BTreeMap<ViewId, Tree>,
    /// Panes that have to be folded again, and have no [`Refold`] yet.
    displaced: BTreeSet<i64>,
    /// The keys of their displaced events.
    #[serde(skip)]
    displaced_keys: KeysByView,
    /// A repair comes first.
    pub refolds: VecDeque<Refold>,
    /// The start of the oldest pane that was retired.
    oldest_ms: Option<i64>,
    /// Compactions may have joined earlier panes to coarse ones.
    coarse_before_ms: Option<i64>,
    /// Its cut and progress when it was last written.
    history: VecDeque<(Cut, Progress)>,
    /// What statements have done to the events. It is stored from protocol 24 on.
    #[serde(skip)]
    pub statements: StatementCounts,
    /// How often a view has forgotten retired events. It is stored from protocol 24 on.
    #[serde(skip)]
    forgettings: u64,
    /// The number of shards of all views; 0 while their runs lie in the meta slot. It is stored from protocol 25 on.
    #[serde(skip)]
    pub shards: u8,
    /// The times of all events that have become conflicts. They are stored in the newest format.
    #[serde(skip)]
    pub conflicts: LateTimes,
    /// How far the views are with getting shards.
    #[serde(skip)]
    pub resharding: Resharding,
    /// The [branch](repair) of the last repair of keys.
    #[serde(skip)]
    branch: Option<Box<Self>>,
    /// Whether a branch has become too large since the views were last exact.
    #[serde(skip)]
    has_outgrown_branch: bool,
}

/// How far the views are with getting shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Resharding {
    /// They have not begun, or are finished.
    #[default]
    Idle,
    /// The logged runs are copied.
    Copying,
    /// The other runs are copied. No run may be added.
    Finishing,
}

/// Events that some views lack, although the manifest's cut has their batches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refold {
    /// The views.
    pub views: Vec<ViewId>,
    /// The events are those that count as of this cut.
    pub cut: Cut,
    /// The starts of their panes.
    pub panes: BTreeSet<i64>,
    /// The batches that are left.
    pub batches: BatchSet,
    /// Whether it repairs panes with displaced events. Otherwise it fills a new view.
    pub is_repair: bool,
    /// The keys that lack them, unless all do. They are stored from protocol 25 on.
    #[serde(skip)]
    pub keys: Option<KeysByView>,
}

/// Gives the batches of a manifest's cut that have events in some panes.
type BatchesOf<'b> = &'b dyn Fn(&BTreeSet<i64>) -> BatchSet;

impl Manifest {
    /// Its stored form.
    #[must_use]
    pub fn pack(&self) -> Compressed {
        let histories = self.trees.iter().filter(|(_, tree)| tree.history != History::default());
        let histories = histories.map(|(view, tree)| (*view, tree.history.clone())).collect();
        let lineages = self.trees.iter().filter(|(_, tree)| tree.lineage != Lineage::default());
        let lineages = lineages.map(|(view, tree)| (*view, tree.lineage.clone())).collect();
        let statements = self.statements.clone();
        let v24 = FieldsV24 { statements, forgettings: self.forgettings, histories };
        let sharded = self.trees.iter().filter(|_| self.shards > 0);
        let sharded =
            sharded.map(|(view, tree)| (*view, (tree.sharding, run_format::left_out(&tree.runs))));
        let repaired = self.refolds.front().and_then(|repair| repair.keys.clone());
        let v25 =
            FieldsV25 { v24, lineages, shards: self.shards, sharded: sharded.collect(), repaired };
        let lacking = self.trees.iter().map(|(view, tree)| {
            (*view, (tree.lacking.clone(), tree.unmatched.clone(), tree.marks.clone()))
        });
        let lacking = lacking.filter(|(_, lacks)| *lacks != Default::default()).collect();
        let conflicts = self.conflicts.clone();
        Compressed::of(&(self, Format::oldest_for(FieldsV26 { v25, lacking, conflicts })))
    }

    /// Reads what [`Manifest::pack`] has made.
    ///
    /// # Errors
    /// If it is no manifest.
    pub fn unpack(packed: &Compressed) -> Result<Self, frame::FrameError> {
        let bytes = packed.bytes()?;
        let (mut manifest, rest): (Self, _) = postcard::take_from_bytes(&bytes)
            .map_err(|_| frame::FrameError::Malformed("not a manifest"))?;
        let FieldsV26 { v25, mut lacking, conflicts } = FieldsV26::decode(rest)?;
        let FieldsV25 { v24, mut lineages, shards, mut sharded, repaired } = v25;
        let FieldsV24 { statements, forgettings, mut histories } = v24;
        for (view, tree) in &mut manifest.trees {
            tree.history = histories.remove(view).unwrap_or_default();
            (tree.lacking, tree.unmatched, tree.marks) = lacking.remove(view).unwrap_or_default();
            tree.lineage = lineages.remove(view).unwrap_or_default();
            let (sharding, runs) = sharded.remove(view).unwrap_or_default();
            tree.sharding = sharding;
            tree.runs.extend(runs);
        }
        if let Some(repair) = manifest.refolds.front_mut() {
            repair.keys = repaired;
        }
        Ok(Self { statements, forgettings, shards, conflicts, ..manifest })
    }

    /// A number that grows whenever values are deleted.
    #[must_use]
    pub fn deletions(&self) -> u64 {
        self.statements.deleted + self.forgettings
    }

    /// Earlier events are retired, if there were any.
    #[must_use]
    pub fn retired_ms(&self) -> Option<i64> {
        self.oldest_ms.map(|_| self.progress.final_ms)
    }

    /// A stamp above all earlier ones.
    pub fn next_stamp(&mut self) -> u64 {
        self.progress.stamp += 1;
        self.progress.stamp
    }

    /// Whether panes with displaced events are being folded again.
    #[must_use]
    pub fn is_repairing(&self) -> bool {
        self.refolds.front().is_some_and(|refold| refold.is_repair)
    }

    /// Whether panes with displaced events are not repaired yet.
    #[must_use]
    pub fn has_displaced(&self) -> bool {
        !self.displaced.is_empty() || self.is_repairing()
    }

    /// Whether a new view is being filled.
    #[must_use]
    pub fn is_filling(&self) -> bool {
        self.refolds.back().is_some_and(|refold| !refold.is_repair)
            || self.trees.values().any(Tree::is_inheriting)
    }

    /// Whether a view has exactly the events that count as of the cut.
    #[must_use]
    pub fn is_exact(&self, view: ViewId) -> bool {
        self.displaced.is_empty()
            && self.trees.get(&view).is_some_and(|tree| !tree.is_inheriting())
            && self.refolds.iter().all(|refold| !refold.views.contains(&view))
    }

    /// Whether all views are exact, and have the batches of this cut.
    #[must_use]
    pub fn has_folded(&self, cut: &Cut) -> bool {
        self.displaced.is_empty()
            && self.refolds.is_empty()
            && !self.is_filling()
            && self.cut.reaches(cut)
    }

    /// All runs that are still needed.
    pub fn live_runs(&self) -> impl Iterator<Item = &Run> {
        let of_branch =
            self.branch.iter().flat_map(|branch| branch.trees.values()).flat_map(Tree::states);
        self.trees.values().flat_map(Tree::live_runs).chain(of_branch)
    }

    /// The merges of all views.
    pub fn merges(&self) -> impl Iterator<Item = (ViewId, &Compaction)> {
        self.trees
            .iter()
            .flat_map(|(view, tree)| tree.compactions.iter().map(|merge| (*view, merge)))
    }

    /// A view's merge with this id, unless it has ended or is given up.
    #[must_use]
    pub fn merge(&self, view: ViewId, id: u64) -> Option<&Compaction> {
        self.trees.get(&view)?.compactions.iter().find(|merge| merge.id() == id)
    }

    /// The same for a sweep.
    #[must_use]
    pub fn sweep(&self, view: ViewId, id: u64) -> Option<&Sweep> {
        self.trees.get(&view)?.sweep.as_ref().filter(|sweep| sweep.id() == id)
    }

    /// Bytes of the runs that are only in memory. The manifest can be written when there are none.
    #[must_use]
    pub fn resident_bytes(&self) -> u64 {
        let runs = self.trees.values().flat_map(|tree| &tree.runs);
        runs.filter(|run| run.is_resident()).map(|run| run.bytes).sum()
    }

    /// Lets a copy of an earlier state use its flushed runs. Returns whether the `present` one still flushes all its other runs.
    pub fn follow_flushes(&mut self, present: &Self) -> bool {
        self.trees.iter_mut().all(|(view, tree)| {
            tree.install();
            let goes_on = |merge: &&Compaction| {
                merge.is_flush() && present.merge(*view, merge.id()).is_some()
            };
            let flushed = tree.compactions.iter().filter(goes_on).flat_map(|merge| &merge.inputs);
            let flushed = BTreeSet::from_iter(flushed.map(|run| run.id));
            tree.runs.iter().all(|run| !run.is_resident() || flushed.contains(&run.id))
        })
    }

    /// Adds a view, and has it filled.
    pub fn add_view(&mut self, view: ViewId, batches_of: BatchesOf<'_>) {
        self.drop_branch();
        self.trees.insert(view, Tree { from_ms: self.retired_ms(), ..Tree::default() });
        let panes = self.panes.keys().copied().collect();
        let (views, cut, batches) = (vec![view], self.cut.clone(), batches_of(&panes));
        self.refolds.push_back(Refold { views, cut, panes, batches, ..Refold::default() });
        self.end_refolds();
    }

    /// Drops a view. If it has an `heir`, that one goes on from its published rows.
    pub fn drop_view(&mut self, view: ViewId, heir: Option<ViewId>) {
        self.drop_branch();
        let old = self.trees.remove(&view);
        let awaited = old.as_ref().and_then(Tree::succession);
        if let Some(stays) = awaited.and_then(|(awaited, _)| self.trees.get_mut(&awaited)) {
            stays.take_farewell_back();
        }
        if let Some((old, new)) = old.zip(heir.and_then(|heir| self.trees.get_mut(&heir))) {
            new.succeed(old);
        }
        self.refolds.iter_mut().for_each(|refold| refold.views.retain(|other| *other != view));
        self.end_refolds();
    }

    /// Takes in a fold of the new batches up to this cut.
    pub fn folded(&mut self, cut: Cut, absorbed: Absorbed) {
        self.cut = cut;
        for (pane, change) in &absorbed.counts {
            *self.panes.entry(*pane).or_default() += *change;
        }
        self.displace(absorbed.displaced, absorbed.displaced_keys);
        self.statements.add(&absorbed.statements);
        self.add_runs(absorbed.views);
    }

    /// Takes in a fold of these batches of the first [`Refold`].
    pub fn refolded(&mut self, batches: &BatchSet, absorbed: Absorbed) {
        if let Some(branch) = self.branch.as_mut().filter(|branch| branch.is_repairing()) {
            branch.refolded(batches, absorbed.clone());
        }
        if let Some(refold) = self.refolds.front_mut() {
            refold.batches = batch_set::minus(&refold.batches, batches);
        }
        self.add_runs(absorbed.views);
        self.end_refolds();
        if !self.has_displaced() {
            self.drop_branch();
            self.has_outgrown_branch = false;
        }
    }

    fn add_runs(&mut self, mut added: BTreeMap<ViewId, Added>) {
        for (view, tree) in &mut self.trees {
            tree.add(added.remove(view).unwrap_or_default(), self.progress.stamp + 1);
        }
    }

    fn end_refolds(&mut self) {
        self.refolds.retain(|refold| {
            !(refold.views.is_empty() || refold.panes.is_empty() || refold.batches.is_empty())
        });
    }

    /// Begins the compactions that are due. With `flush`, all runs in memory go to the log. New entries of the log
    /// are kept until `until_ms`.
    pub fn plan_compactions(&mut self, plan: &StreamPlan, until_ms: i64, flush: bool) {
        let aging = self.aging(plan);
        // The log drops entries only from the start of an edge, so a run moves before it would keep others there.
        let next_ms = aging.retired_ms.saturating_add(plan.retention_step_ms().unwrap_or(0));
        let is_old = |run: &Run| {
            !run.is_resident()
                && (run.until_ms <= next_ms && run.until_ms < until_ms
                    || run.void_keys() > 2 * TAINTED)
        };
        for tree in self.trees.values_mut() {
            tree.compactions.retain(|compaction| compaction.is_logged || !flush);
            let is_wanted = |run: &&Run| if flush { run.is_resident() } else { is_old(run) };
            let mut due = Vec::from_iter(tree.idle_runs().filter(is_wanted).cloned());
            let (is_due, has_digests) =
                (!due.is_empty(), due.first().is_some_and(Run::has_digests));
            due.retain(|run| run.has_digests() == has_digests);
            if let Some(inputs) = if is_due { Some(due) } else { tree.full_tier() } {
                self.progress.stamp += 1;
                let is_logged = is_due || !inputs.iter().any(Run::is_resident);
                tree.begin_compaction(inputs, is_logged, (self.progress.stamp, until_ms), aging);
            }
        }
    }

    /// Begins to write all runs of a view again, without the keys that have no row. Returns `false` while other
    /// compactions of the view run.
    pub fn begin_major_compaction(
        &mut self,
        view: ViewId,
        plan: &StreamPlan,
        until_ms: i64,
    ) -> bool {
        let aging = Aging { is_major: true, ..self.aging(plan) };
        let Some(tree) = self.trees.get_mut(&view) else { return true };
        if !tree.compactions.is_empty() {
            return false;
        }
        let kinds: (Vec<_>, Vec<_>) = tree.runs.iter().cloned().partition(Run::has_digests);
        for inputs in <[_; 2]>::from(kinds).into_iter().filter(|inputs| !inputs.is_empty()) {
            self.progress.stamp += 1;
            tree.begin_compaction(inputs, true, (self.progress.stamp, until_ms), aging);
        }
        // It may quote a deleted value.
        tree.error = tree.error.take().map(|error| without_values(&error).to_owned());
        true
    }

    /// Whether such a compaction runs.
    #[must_use]
    pub fn has_major_compaction(&self) -> bool {
        self.merges().any(|(_, merge)| merge.aging.is_major)
    }

    /// What compactions may forget now, in any view.
    pub(crate) fn aging(&mut self, plan: &StreamPlan) -> Aging {
        let (coarse_ms, retired_ms) = (plan.coarse_pane_ms(), self.progress.final_ms);
        // Most displaced events are recent, and a short pane is repaired sooner.
        let newest = self.panes.keys().next_back();
        let recent = newest.map(|pane| start_of(pane.saturating_sub(plan.pane_ms()), coarse_ms));
        self.coarse_before_ms = self.coarse_before_ms.max(recent);
        let coarse_before_ms = self.coarse_before_ms.unwrap_or(i64::MIN);
        Aging { coarse_before_ms, coarse_ms, retired_ms, ..Aging::default() }
    }

    /// Marks the published rows that lack an event, in the views that are exact.
    pub fn update_marks(
        &mut self,
        pane_ms: i64,
        is_acknowledged: impl Fn(ViewId, &FailedEvents) -> bool,
    ) {
        let has_any =
            |tree: &Tree| !tree.marks.is_empty() || tree.failed.values().any(|events| *events > 0);
        let views = self.trees.iter().filter(|(view, tree)| has_any(tree) && self.is_exact(**view));
        for view in Vec::from_iter(views.map(|(view, _)| *view)) {
            let Some(tree) = self.trees.get_mut(&view) else { continue };
            let mut failed = tree.failed_events(pane_ms, self.progress.final_ms);
            failed
                .iter_mut()
                .for_each(|failed| failed.is_acknowledged = is_acknowledged(view, failed));
            tree.marks.update(&failed, self.progress.stamp + 1);
        }
    }

    /// Whether marks have changed since the last sweep. Only an exact view can publish them.
    #[must_use]
    pub fn has_unpublished_marks(&self) -> bool {
        self.trees.values().any(|tree| tree.marks.stamp() > tree.published.stamp)
    }

    /// A step of a sweep is published. Its hosts keep the digests under a name.
    pub fn swept(&mut self, view: ViewId, steps: Vec<Swept>, name: u64) {
        let id = self.next_stamp();
        self.trees
            .entry(view)
            .and_modify(|tree| tree.advance_sweep(steps, Address::Memory(name), id));
    }

    /// Whether a view has counted events that are retired.
    #[must_use]
    pub fn has_retired_events(&self, view: ViewId) -> bool {
        self.trees.get(&view).is_some_and(|tree| tree.from_ms != self.retired_ms())
    }

    /// Adds a view that is to replace another one, and whose rows are stored as those of `rows_of`.
    pub fn add_successor(
        &mut self,
        (view, rows_of): (ViewId, ViewId),
        succession: &Succession,
        is_whole: bool,
        batches_of: BatchesOf<'_>,
    ) {
        if !self.trees.contains_key(&succession.of) {
            return;
        }
        self.drop_branch();
        if is_whole {
            self.trees.insert(view, Tree::default());
        } else {
            self.add_view(view, batches_of);
        }
        self.forgettings += u64::from(!succession.forgotten.is_empty());
        let stage = if succession.has_same_keys { Stage::Inheriting } else { Stage::Complete };
        if let Some(tree) = self.trees.get_mut(&view) {
            tree.history = History {
                digests: Digests { are_kept: true, ..Digests::default() },
                rows_of: Some(rows_of),
                succession: Some((succession.of, stage)),
                unknown: Vec::new(),
            };
        }
    }

    /// Begins the compaction by which a view inherits, unless it runs or has to wait.
    pub fn begin_heritage(
        &mut self,
        view: ViewId,
        heritage: Heritage,
        plan: &StreamPlan,
        until_ms: i64,
    ) {
        let is_due = self.trees.get(&view).is_some_and(|tree| {
            tree.is_inheriting()
                && tree.compactions.iter().all(|compaction| compaction.heritage.is_none())
        });
        // The keys that only the new view has may lack retired events, too.
        let is_filled = self.refolds.iter().all(|refold| !refold.views.contains(&view));
        if !is_due || !self.is_exact(heritage.old) || !is_filled {
            return;
        }
        let has_retired_events = self.has_retired_events(heritage.old);
        let (old, aging, id) =
            (self.trees[&heritage.old].clone(), self.aging(plan), self.next_stamp());
        let Some(new) = self.trees.get_mut(&view) else { return };
        if heritage.is_whole {
            (new.runs, new.compactions, new.failed, new.lacking, new.unmatched) =
                Default::default();
        }
        new.inherit_failures(&old, |pane| heritage.is_whole || pane < aging.retired_ms);
        (new.from_ms, new.expired_ms, new.error) =
            (old.from_ms, old.expired_ms, new.error.take().or(old.error.clone()));
        let inputs = old.states().chain(new.states()).cloned().collect();
        let output = Run { id, until_ms, ..Run::default() };
        let aging = Aging { expired_ms: old.purged_ms(), ..aging };
        new.compactions.push(Compaction {
            heritage: Some(heritage),
            legacy: has_retired_events.then(|| Legacy {
                lineage: old.lineage.clone(),
                unknown: old.history.unknown.clone(),
                unknown_aggregates: BTreeSet::new(),
            }),
            ..Compaction::new(inputs, output, true, aging)
        });
    }

    /// A copy of its present state may become that of a checkpoint.
    pub fn show(&mut self) {
        self.trees.values_mut().for_each(|tree| tree.show(self.progress.stamp));
    }

    /// It is that of a checkpoint, whose `cut` has the same batches as its own.
    pub fn checkpoint(&mut self, cut: Cut) {
        self.statements.repeats.retain(|edge, _| !cut.is_over(*edge));
        self.cut = cut;
        self.trees.values_mut().for_each(|tree| tree.checkpoint(self.progress.stamp));
    }

    /// Whether the successor of a view waits until the view has published what their checkpoint shows. Otherwise the
    /// successor could not rely on the digests, and would publish all rows.
    #[must_use]
    pub fn owes_sweep(&self, view: ViewId) -> bool {
        let shown = self.trees.get(&view).and_then(|tree| tree.history.digests.shown);
        let waits = |tree: &Tree| {
            tree.succession() == Some((view, Stage::Saved)) && shown <= tree.history.digests.shown
        };
        shown.is_some() && self.trees.values().any(waits)
    }

    /// Retires the events before a time. Those before `aged_ms` are older than the retention; a limit of bytes may
    /// retire later ones, which shortens the life of no view. `outlives_ms` says how much longer a view is kept.
    pub fn retire(&mut self, retired_ms: i64, aged_ms: i64, outlives_ms: impl Fn(ViewId) -> i64) {
        self.progress.final_ms = retired_ms;
        self.oldest_ms =
            self.oldest_ms.or(self.panes.range(..retired_ms).next().map(|(start, _)| *start));
        self.panes = self.panes.split_off(&retired_ms);
        for (view, tree) in &mut self.trees {
            tree.outlives_ms = outlives_ms(*view);
            tree.retire(retired_ms, aged_ms);
        }
    }

    /// It is about to be written.
    pub fn mark(&mut self) {
        self.history.push_back((self.cut.clone(), self.progress));
        self.history.retain_back(HISTORY);
    }

    /// Another coordinator has published rows as of this cut. They may have higher revisions than this manifest's
    /// rows, and yet lack events. So whatever changed since both agreed is published again.
    pub fn rewind(&mut self, other: &Cut) {
        self.drop_branch();
        let agreed = self.history.iter().rfind(|(cut, _)| other.contains(cut));
        let agreed = agreed.map_or_else(Progress::default, |(_, progress)| *progress);
        for tree in self.trees.values_mut() {
            tree.published.stamp = tree.published.stamp.min(agreed.stamp);
            tree.published.closed_ms = tree.published.closed_ms.min(agreed.closed_ms);
            tree.published_cut = Cut::default();
            tree.give_up_sweep();
        }
    }

    /// Another coordinator has published rows under the id of this view, which its digests do not know.
    pub fn doubt(&mut self, rows_of: ViewId) {
        for (view, Tree { history, .. }) in &mut self.trees {
            if history.rows_of.unwrap_or(*view) == rows_of {
                history.digests.are_doubted = history.digests.are_kept;
            }
        }
    }

    /// Whether the rows of all views are published as of these batches.
    #[must_use]
    pub fn has_published(&self, cut: &Cut) -> bool {
        let is_told = |(view, tree): (&ViewId, &Tree)| {
            tree.published_cut.reaches(cut)
                || self.is_exact(*view) && !tree.has_news(tree.published)
        };
        self.cut.reaches(cut) && self.trees.iter().all(is_told)
    }

    /// The state of a view, for clients.
    #[must_use]
    pub fn status(&self, id: ViewId, name: &str) -> ViewStatus {
        let (new, tree) = (Tree::default(), self.trees.get(&id));
        let fill =
            self.refolds.iter().find(|refold| !refold.is_repair && refold.views.contains(&id));
        let filling = fill.map(|fill| fill.batches.values().map(Coverage::count).sum());
        let filling = if tree.is_some() { filling } else { Some(self.cut.batches()) };
        let Tree { from_ms, expired_ms, failed, error, published_cut, .. } = tree.unwrap_or(&new);
        let is_told = self.is_exact(id) && tree.is_some_and(|tree| !tree.has_news(tree.published));
        let published = frame::to_postcard(if is_told { &self.cut } else { published_cut });
        let failed = failed.values().sum();
        let error = error.clone().filter(|_| failed > 0);
        let expired_ms = expired_ms.filter(|at| self.oldest_ms.is_some_and(|oldest| oldest < *at));
        let (name, from_ms) = (name.to_owned(), *from_ms);
        ViewStatus { id, name, filling, from_ms, expired_ms, published, failed, error }
    }
}
