//! Lets the manifest have the views that the job log has.
//!
//! A successor is filled beside the view that it replaces, and inherits from it. It takes that view's place only once a
//! checkpoint has it, since a later coordinator could not make it again. If its rows have other keys, the old view
//! publishes its own as deleted just before.

use cortado_core::coordinator::{StoredView, job_log_entry};
use cortado_protocol::Edge;
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::Cursor;
use cortado_protocol::view::ViewId;
use cortado_views::{Heritage, Stage, Tree};

use super::Maintenance;
use crate::state::views::ViewStep;
use crate::stream::Step;

impl Maintenance<'_> {
    /// Begins to add, drop or replace a view; returns whether it does.
    pub(super) fn change_views(&mut self) -> bool {
        let (log, trees) = (&self.log.views, &self.live.manifest.trees);
        let dropped = trees.keys().copied().find(|view| log.is_gone(*view)).map(|view| {
            let succeeded = log.heir(view).map(|heir| JobEntry::Succeeded(heir, view));
            (ViewStep::Drop(view), succeeded.unwrap_or(JobEntry::DropView(view)))
        });
        let succession =
            || log.all().find_map(|view| self.end_of_succession(view, log.awaited(view)?));
        let may_add = |view: &StoredView| {
            view.succession.is_none()
                || log.awaited(view).is_some_and(|old| trees.contains_key(&old))
        };
        let added = || {
            log.all()
                .find(|view| !trees.contains_key(&view.id) && may_add(view))
                .map(|view| (ViewStep::Add(view.id), view.entry()))
        };
        let Some((step, entry)) = dropped.or_else(succession).or_else(added) else { return false };
        self.live.step = Some(step);
        self.stream.step = Step::Record { entry: job_log_entry(self.job, &entry), sent: false };
        true
    }

    /// The step by which a waiting successor takes its place or is given up, if that is due.
    fn end_of_succession(&self, view: &StoredView, old: ViewId) -> Option<(ViewStep, JobEntry)> {
        let (manifest, is_orphan) = (&self.live.manifest, self.log.views.is_gone(old));
        let tree = manifest.trees.get(&view.id);
        let is_saved = tree
            .is_some_and(|tree| tree.succession().is_none_or(|(_, stage)| stage == Stage::Saved));
        if is_saved && !is_orphan {
            let owes_rows = match self.farewell_to(old) {
                Some(_) => manifest.trees.get(&old).is_some_and(|tree| !tree.has_said_farewell),
                None => manifest.owes_sweep(old),
            };
            let waits = owes_rows || self.stream.doubts_checkpoint(self.facts, self.job);
            return (!waits).then_some((ViewStep::Succeed, JobEntry::Succeeded(view.id, old)));
        }
        let would_lose_rows = tree.is_none()
            && manifest.has_retired_events(old)
            && view.succession.as_ref().is_some_and(|succession| !succession.has_same_keys);
        (is_orphan || would_lose_rows || self.log.stopping)
            .then_some((ViewStep::Drop(view.id), JobEntry::DropView(view.id)))
    }

    /// The successor that is ready to take the place of a view, if it may end the keys of that view's rows.
    pub(super) fn farewell_to(&self, old: ViewId) -> Option<ViewId> {
        let (views, trees) = (&self.log.views, &self.live.manifest.trees);
        let new = views.all().find(|view| views.awaited(view) == Some(old))?;
        let (before, after) = (&views.get(old)?.spec, &new.spec);
        let is_ready = trees.get(&new.id)?.succession() == Some((old, Stage::Saved));
        (is_ready && (before.name != after.name || before.definition != after.definition))
            .then_some(new.id)
    }

    /// What a successor takes from the view that it replaces.
    fn heritage_of(&self, view: &StoredView) -> Option<Heritage> {
        let succession = view.succession.as_ref()?;
        let is_whole = self.log.views.get(succession.of)?.spec.definition == view.spec.definition;
        let forgotten = succession.forgotten[..].into();
        Some(Heritage { old: succession.of, is_whole, forgotten })
    }

    pub(super) fn plan_heritages(&mut self) {
        for view in self.log.views.all() {
            let succession =
                self.live.manifest.trees.get(&view.id).and_then(|tree| tree.succession());
            if matches!(succession, Some((_, Stage::Inheriting)))
                && let Some(heritage) = self.heritage_of(view)
            {
                let until_ms = self.stream.state.until_ms();
                self.live.manifest.begin_heritage(view.id, heritage, &self.stream.plan, until_ms);
            }
        }
    }

    pub(super) fn add(&mut self, view: &StoredView) {
        let is_whole = self.heritage_of(view).is_some_and(|heritage| heritage.is_whole);
        let (state, manifest) = (&mut self.stream.state, &mut self.live.manifest);
        let cut = manifest.cut.clone();
        let batches_of = &|panes: &_| state.batches_of(panes, &cut);
        match &view.succession {
            Some(succession) => {
                manifest.add_successor((view.id, view.rows_of), succession, is_whole, batches_of)
            }
            None => manifest.add_view(view.id, batches_of),
        }
        manifest.trees.entry(view.id).and_modify(Tree::keep_digests);
        // An earlier coordinator may have published rows of the view, but none of these is retired.
        if state.views.has_rows_of(view.id) {
            manifest.doubt(view.id);
        }
        self.live.growth = None;
        let named = self.log.views.named(&view.spec.name);
        if view.webhook.is_some()
            && named.is_none_or(|named| named.id == view.id || named.webhook.is_none())
        {
            let mut start = Cursor::default();
            for (edge, held) in self.facts.ledger.edges(self.job, Edge::is_output) {
                start.advance(edge, held.floor(), 0);
            }
            state.take_delivered(&[(view.spec.name.clone(), start)]);
        }
    }
}
