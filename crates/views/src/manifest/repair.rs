//! Repairs: the panes of displaced events are voided and folded again, so no aggregate has to subtract.
//!
//! If the first keys of these events are known, only their states are voided. They are *tainted* until the repair ends, and all
//! other keys can be read meanwhile.

use std::collections::BTreeSet;
use std::ops::Range;

use cortado_protocol::view::ViewId;
use cortado_stream::{StreamPlan, start_of};

use super::{BatchesOf, DISPLACED, Manifest, Refold};
use crate::page::Readable;
use crate::run::Void;
use crate::shard::{KeySet, KeysByView};

impl Manifest {
    /// Notes the panes of displaced events, with their keys if these are known.
    pub(super) fn displace(&mut self, panes: BTreeSet<i64>, keys: Option<KeysByView>) {
        if panes.is_empty() {
            return;
        }
        let known = match self.displaced_keys.take() {
            _ if self.displaced.is_empty() => keys,
            Some(mut before) => keys.and_then(|keys| {
                let join = |(view, more): (_, KeySet)| Some((view, &before.remove(&view)? | &more));
                keys.into_iter().map(join).collect()
            }),
            None => None,
        };
        self.displaced_keys = known.filter(|all| all.values().all(|keys| keys.len() <= DISPLACED));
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
        let keys = self.displaced_keys.take().filter(|keys| self.can_repair_only(keys, &spans));
        let mut panes = BTreeSet::new();
        for span in spans {
            let stamp = self.next_stamp();
            panes.extend(self.panes.range(span.clone()).map(|(start, _)| *start));
            for (view, tree) in &mut self.trees {
                let keys = keys.as_ref().map(|all| all[view].clone());
                if keys.as_ref().is_none_or(|keys| !keys.is_empty()) {
                    tree.void(&Void { panes: span.clone(), stamp, keys });
                }
            }
        }
        self.refolds.iter_mut().for_each(|fill| fill.panes.retain(|pane| !panes.contains(pane)));
        let (views, cut, batches) =
            (self.trees.keys().copied().collect(), self.cut.clone(), batches_of(&panes));
        self.refolds.push_front(Refold { views, cut, panes, batches, is_repair: true, keys });
        self.end_refolds();
    }

    /// Whether a repair may be limited to some keys. Fills, and the counts of failed events, know only whole panes.
    fn can_repair_only(&self, keys: &KeysByView, spans: &[Range<i64>]) -> bool {
        let fits = |(view, tree): (_, &crate::tree::Tree)| {
            keys.contains_key(view)
                && spans.iter().all(|span| tree.failed.range(span.clone()).next().is_none())
        };
        self.shards > 0 && !self.is_filling() && self.trees.iter().all(fits)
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
        let waiting = (!self.displaced.is_empty()).then_some(&self.displaced_keys);
        let mut all = refolds.map(|refold| &refold.keys).chain(waiting);
        all.try_fold(KeySet::new(), |all, keys| Some(&all | keys.as_ref()?.get(&view)?))
    }

    /// A view as it is now, unless none of its keys can be read.
    #[must_use]
    pub fn readable(&self, view: ViewId) -> Option<Readable> {
        Some(Readable { tainted: self.tainted(view)?, ..self.trees.get(&view)?.readable() })
    }
}
