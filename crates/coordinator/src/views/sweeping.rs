//! Publishes the rows of views.
//!
//! A coordinator that finds rows of another one publishes again what has changed since their cuts parted.

use std::time::Duration;

use cortado_core::coordinator::{Outbox, ViewTask};
use cortado_protocol::view::ViewId;
use cortado_stream::OutputBatch;
use cortado_views::{Progress, Tree};

use super::Maintenance;
use crate::reading;
use crate::state::views::Doing;

/// A row that a successor would publish again counts like so many bytes of events.
const ROW_BYTES: u64 = 256;

impl Maintenance<'_> {
    /// Begins the sweeps that are due.
    pub(super) fn plan_sweeps(&mut self) {
        let views = self.log.views.current().map(|view| (view.id, self.farewell_to(view.id)));
        let views = Vec::from_iter(views);
        let (now, state, live) = (self.facts.now, &self.stream.state, &mut *self.live);
        // Revisions must not fall behind those of an earlier coordinator.
        let least = if live.is_ending { &state.cut() } else { &state.views.published };
        let is_torn = state.is_torn(&live.manifest.cut);
        live.manifest.trees.values_mut().for_each(Tree::keep_digests);
        for (view, successor) in views {
            let progress = live.progress();
            let (pace, manifest) = (live.paces.entry(view).or_default(), &mut live.manifest);
            // Otherwise the successor could not rely on the digests.
            let farewell = successor.filter(|_| !manifest.owes_sweep(view));
            let has_news = |tree: &Tree| {
                let is_idle = tree.sweep.is_none() && tree.succession().is_none();
                is_idle
                    && !tree.has_said_farewell
                    && (farewell.is_some() || tree.has_news(progress))
            };
            if (pace.is_due(now)
                || live.is_ending
                || live.is_awaited
                || farewell.is_some()
                || manifest.owes_sweep(view))
                && !is_torn
                && manifest.is_exact(view)
                && manifest.cut.reaches(least)
                && manifest.trees.get(&view).is_some_and(has_news)
            {
                pace.begin(now);
                // Its digests need a stamp of their own.
                let (progress, cut) =
                    (Progress { stamp: manifest.next_stamp(), ..progress }, manifest.cut.clone());
                manifest.trees.entry(view).and_modify(|tree| match farewell {
                    Some(successor) => tree.begin_farewell(cut, progress, successor),
                    None => tree.begin_sweep(cut, progress),
                });
            }
        }
    }

    /// Takes a step of the sweep that has waited longest.
    pub(super) fn sweep(&mut self, out: &mut Outbox) -> bool {
        let Some(oldest_ms) = self.stream.row_ballot(self.facts, self.job) else {
            // The wait for a checkpoint is no work, so it earns no pause.
            self.live.paces.values_mut().for_each(|pace| pace.begin(self.facts.now));
            return false;
        };
        let sweeps = self.log.views.all().filter_map(|view| {
            Some((view, self.live.manifest.trees.get(&view.id)?.sweep.as_ref()?))
        });
        let next = sweeps
            .min_by_key(|(view, _)| self.live.paces.get(&view.id).map(|pace| pace.stepped_at));
        let Some((view, sweep)) = next else { return false };
        let pattern = OutputBatch {
            oldest_ms,
            ..OutputBatch::new(sweep.cut.clone(), self.stream.state.until_ms())
        };
        let segments = reading::segments(self.facts, self.job, view, &sweep.runs);
        let task = match sweep.successor.and_then(|successor| self.log.views.get(successor)) {
            Some(successor) => {
                ViewTask::Farewell(segments, successor.clone(), sweep.clone(), pattern)
            }
            None => ViewTask::Sweep(segments, sweep.clone(), pattern),
        };
        self.live.paces.entry(view.id).or_default().step(self.facts.now);
        self.run(out, Doing::Sweep(view.id), task);
        true
    }

    pub(super) fn commit_sweep(&mut self, view: ViewId, rows: u64) {
        let refresh =
            Duration::from_millis(self.log.views.get(view).map_or(0, |view| view.spec.refresh_ms));
        self.live.paces.entry(view).or_default().end(self.facts.now, refresh);

        self.live.manifest.rows += rows;
        if rows > 0 {
            self.note_unsaved(rows * ROW_BYTES);
        }
    }
}
