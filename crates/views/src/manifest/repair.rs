//! Repairs: the panes of displaced events are voided and folded again, so no aggregate has to subtract.
//!
//! If the first keys of these events are known, only their states are voided. They are *tainted* until the repair ends, and all
//! other keys can be read meanwhile. Each view decides that for itself. A view in which a displaced event has failed repairs
//! all keys, because it counts failures by pane.
//!
//! New batches are folded during such a repair. These may displace further events, so that the views are never exact.
//! Therefore the repair also goes into a *branch*: a copy of the manifest that stays at the repair's cut. Scans and sweeps read that.

use std::collections::BTreeSet;
use std::ops::Range;

use cortado_engine::view::View;
use cortado_protocol::view::ViewId;
use cortado_stream::{StreamPlan, start_of};

use super::{BatchesOf, Manifest, Refold, TAINTED};
use crate::page::Readable;
use crate::run::Void;
use crate::shard::{KeySet, KeysByView, join_keys};
use crate::tree::CROWDED;

impl Manifest {
    /// Notes the panes and the keys of displaced events.
    pub(super) fn displace(&mut self, panes: BTreeSet<i64>, keys: KeysByView) {
        if panes.is_empty() {
            return;
        }
        let before = std::mem::take(&mut self.displaced_keys);
        self.displaced_keys =
            if self.displaced.is_empty() { keys } else { join_keys(before, keys) };
        self.displaced_keys.retain(|_, keys| keys.len() <= TAINTED);
        self.displaced.extend(panes);
    }

    /// Begins the repair of the displaced events, unless one is in progress.
    pub fn begin_repair(&mut self, plan: &StreamPlan, batches_of: BatchesOf<'_>) {
        if self.displaced.is_empty() || self.is_repairing() {
            return;
        }
        let displaced = std::mem::take(&mut self.displaced);
        let mut spans = Vec::from_iter(displaced.into_iter().map(|pane| self.span_of(plan, pane)));
        spans.dedup();
        let mut keys = std::mem::take(&mut self.displaced_keys);
        // Fills know only whole panes.
        keys.retain(|view, _| self.shards > 0 && self.is_exact(*view));
        let mut panes = BTreeSet::new();
        for span in spans {
            let stamp = self.next_stamp();
            panes.extend(self.panes.range(span.clone()).map(|(start, _)| *start));
            for (view, tree) in &mut self.trees {
                let keys = keys.get(view).cloned();
                if keys.as_ref().is_none_or(|keys| !keys.is_empty()) {
                    tree.void(&Void { panes: span.clone(), stamp, keys });
                }
            }
        }
        self.refolds.iter_mut().for_each(|fill| fill.panes.retain(|pane| !panes.contains(pane)));
        let (views, cut, batches) =
            (self.trees.keys().copied().collect(), self.cut.clone(), batches_of(&panes));
        let is_of_keys = !keys.is_empty();
        let keys = is_of_keys.then_some(keys);
        self.refolds.push_front(Refold { views, cut, panes, batches, is_repair: true, keys });
        self.end_refolds();
        self.drop_branch();
        if is_of_keys && self.is_repairing() {
            // The digests of its sweeps need a stamp of their own.
            self.next_stamp();
            self.branch = Some(Box::new(self.clone()));
        }
    }

    /// The branch, from the end of its repair until the next repair begins.
    #[must_use]
    pub fn repaired(&self) -> Option<&Self> {
        self.branch.as_deref().filter(|branch| !branch.is_repairing())
    }

    /// Gives the branch up, because the views or their hosts change.
    pub fn drop_branch(&mut self) {
        self.branch = None;
    }

    /// Gives the branch up if it keeps more than so many bytes in memory, or too many runs. Nothing merges or flushes these.
    pub fn limit_branch(&mut self, bytes: u64) {
        let is_large = |branch: &mut Box<Self>| {
            branch.resident_bytes() > bytes
                || branch.trees.values().any(|tree| tree.runs.len() > 2 * CROWDED)
        };
        self.has_outgrown_branch |= self.branch.take_if(is_large).is_some();
    }

    /// Whether scans and sweeps have to wait for the end of all repairs, because a branch was too large.
    #[must_use]
    pub fn has_outgrown_branch(&self) -> bool {
        self.has_outgrown_branch && self.has_displaced()
    }

    /// Begins to publish a view as of the repaired branch, unless that was done. The repair has later stamps than the branch, so
    /// the next sweep looks at its keys again.
    pub fn sweep_repaired(&mut self, id: ViewId, view: &View) {
        if let (Some(branch), Some(tree)) = (&self.branch, self.trees.get_mut(&id))
            && branch.is_exact(id)
            && tree.published.stamp < branch.progress.stamp
            // Only marks that have not changed are those of the branch.
            && tree.marks.stamp() <= tree.published.stamp
        {
            let digests = tree.runs.iter().filter(|run| run.has_digests());
            let runs = branch.trees[&id].states().chain(digests).cloned().collect();
            tree.begin_sweep_of(runs, view, branch.cut.clone(), branch.progress);
        }
    }

    /// The times whose states may be merged with those of a pane.
    fn span_of(&self, plan: &StreamPlan, pane: i64) -> Range<i64> {
        let length =
            if Some(pane) < self.coarse_before_ms { plan.coarse_pane_ms() } else { plan.pane_ms() };
        start_of(pane, length)..start_of(pane, length).saturating_add(length)
    }

    /// The keys of a view that can't be read now; `None` if that is all of them.
    #[must_use]
    pub fn tainted(&self, view: ViewId) -> Option<KeySet> {
        self.trees.get(&view).filter(|tree| !tree.is_inheriting())?;
        let refolds = self.refolds.iter().filter(|refold| refold.views.contains(&view));
        let waiting = (!self.displaced.is_empty()).then_some(Some(&self.displaced_keys));
        let mut all = refolds.map(|refold| refold.keys.as_ref()).chain(waiting);
        all.try_fold(KeySet::new(), |all, keys| Some(&all | keys?.get(&view)?))
    }

    /// A view as it is now, unless none of its keys can be read.
    #[must_use]
    pub fn readable(&self, view: ViewId) -> Option<Readable> {
        Some(Readable { tainted: self.tainted(view)?, ..self.trees.get(&view)?.readable() })
    }
}
