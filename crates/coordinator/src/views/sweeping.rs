//! Publishes the rows of views.
//!
//! A coordinator that finds rows of another one publishes again what has changed since their cuts parted.

use std::time::Duration;

use cortado_core::coordinator::{Outbox, ShardWork, Storage, StreamLog, SweepAnswer};
use cortado_engine::view::Heir;
use cortado_protocol::frame::FrameError;
use cortado_protocol::view::ViewId;
use cortado_stream::{Attachment, OutputBatch, PackedRows};
use cortado_views::{Manifest, Progress, Remaining, Tree};

use super::{Maintenance, query};
use crate::state::background::BackgroundTask;
use crate::state::views::{Live, ViewStep, ViewsError};

/// A row that a successor would publish again counts like so many bytes of events.
const ROW_BYTES: u64 = 256;

/// Up to so many bytes of JSON, the rows of all hosts share one entry.
const FEW_BYTES: u64 = 128 << 10;

impl Maintenance<'_> {
    /// Begins the sweeps that are due.
    pub(super) fn plan_sweeps(&mut self) {
        let views = self.log.views.current().map(|view| (view.id, self.farewell_to(view.id)));
        let views = Vec::from_iter(views);
        self.live.manifest.trees.values_mut().for_each(Tree::keep_digests);
        self.update_marks();
        let (now, state, live) = (self.facts.now, &self.stream.state, &mut *self.live);
        // Revisions must not fall behind those of an earlier coordinator.
        let least = if live.is_ending { &state.cut() } else { &state.views.published };
        let is_torn = state.is_torn(&live.manifest.cut);
        for (view, successor) in views {
            let progress = live.progress();
            let (pace, manifest) = (live.paces.entry(view).or_default(), &mut live.manifest);
            // Otherwise the successor could not rely on the digests.
            let farewell = successor.filter(|_| !manifest.owes_sweep(view));
            let has_news =
                |tree: &Tree| may_sweep(tree) && (farewell.is_some() || tree.has_news(progress));
            if (pace.is_due(now)
                || live.is_ending
                || live.is_awaited
                || farewell.is_some()
                || manifest.owes_sweep(view))
                && !is_torn
                && manifest.is_exact(view)
                && manifest.cut.reaches(least)
                && manifest.trees.get(&view).is_some_and(has_news)
                && let Some(query) = query(self.log, view)
            {
                pace.begin(now);
                // Its digests need a stamp of their own.
                let (progress, cut) =
                    (Progress { stamp: manifest.next_stamp(), ..progress }, manifest.cut.clone());
                manifest.trees.entry(view).and_modify(|tree| match farewell {
                    Some(successor) => {
                        tree.begin_farewell(query, cut, progress, successor);
                        if let Some(sweep) =
                            tree.sweep.as_mut().filter(|_| keeps_keys(self.log, view, successor))
                        {
                            sweep.remaining = Remaining::default();
                        }
                    }
                    None => tree.begin_sweep(query, cut, progress),
                });
            }
        }
    }

    /// Begins the sweeps that are due from the branch of a repair that has just ended.
    pub(super) fn sweep_repaired(&mut self) {
        let (now, state, Live { manifest, paces, .. }) =
            (self.facts.now, &self.stream.state, &mut *self.live);
        let may_publish = |branch: &Manifest| {
            branch.cut.reaches(&state.views.published) && !state.is_torn(&branch.cut)
        };
        if !manifest.repaired().is_some_and(may_publish) {
            return;
        }
        for view in self.log.views.current() {
            let pace = paces.entry(view.id).or_default();
            if pace.is_due(now)
                && manifest.trees.get(&view.id).is_some_and(may_sweep)
                && let Some(query) = view.query()
            {
                pace.begin(now);
                manifest.sweep_repaired(view.id, query);
            }
        }
    }

    /// Begins background tasks for the sweeps that have waited longest.
    pub(super) fn sweep(&mut self, out: &mut Outbox) {
        loop {
            let trees = self.live.manifest.trees.iter();
            let sweeps = trees.filter_map(|(view, tree)| Some((*view, tree.sweep.as_ref()?)));
            let open = sweeps.filter(|(view, sweep)| self.may_send(*view, sweep.id(), true));
            let next =
                open.min_by_key(|(view, _)| self.live.paces.get(view).map(|pace| pace.stepped_at));
            let Some((view, sweep)) = next else { return };
            let (id, shards, name) = (sweep.id(), sweep.remaining.shards(), out.fresh_id());
            let round = self.at_hosts(shards, |share| {
                ShardWork::Sweep(view, Box::new(sweep.within(share)), name)
            });
            self.note_name(shards, name);
            let storage = Storage::Memory(name);
            self.live.background.push(BackgroundTask { view, id, is_sweep: true, storage, round });
            self.live.paces.entry(view).or_default().step(self.facts.now);
        }
    }

    /// Begins to write the rows that all hosts have made in a step; returns whether it does.
    pub(super) fn publish(&mut self, out: &mut Outbox) -> Result<bool, ViewsError> {
        let Some(oldest_ms) = self.stream.row_ballot(self.facts, self.job) else {
            // The wait for a checkpoint is no work, so it earns no pause.
            self.live.paces.values_mut().for_each(|pace| pace.begin(self.facts.now));
            return Ok(false);
        };
        while let Some(at) =
            self.live.background.iter().position(|task| task.is_sweep && task.is_done())
        {
            let task = self.live.background.remove(at);
            if self.write_rows(&task, oldest_ms)? {
                return Ok(true);
            }
            self.sweep(out);
        }
        Ok(false)
    }

    fn write_rows(&mut self, task: &BackgroundTask, oldest_ms: i64) -> Result<bool, ViewsError> {
        let (view, views) = (task.view, &self.log.views);
        let sweep = self.live.manifest.sweep(view, task.id);
        let (Some(sweep), Some(own), Some(name)) = (sweep, views.get(view), task.name()) else {
            return Ok(false);
        };
        // Readers take only the rows of the view that has the name. They may read a farewell before or after the switch.
        let heir = sweep.successor.and_then(|heir| views.get(heir));
        let heir = heir.filter(|heir| heir.rows_of != own.rows_of);
        let mut pattern = OutputBatch::new(sweep.cut.clone(), self.stream.state.until_ms());
        pattern.oldest_ms = oldest_ms;
        let answers: Vec<SweepAnswer> = task.round.outputs()?;
        let entries = pieces_of(&answers)?.into_iter().flat_map(|rows| {
            [own].into_iter().chain(heir).map(move |view| Attachment::Rows {
                view: view.rows_of,
                output: view.spec.name.clone(),
                rows: rows.clone(),
            })
        });
        let rows = answers.iter().map(|answer| answer.rows).sum();
        let steps = answers.into_iter().map(|answer| answer.swept).collect();
        self.write(ViewStep::Sweep { view, steps, rows, name }, &pattern, entries)
    }

    pub(super) fn commit_sweep(&mut self, view: ViewId, rows: u64) {
        let refresh =
            Duration::from_millis(self.log.views.get(view).map_or(0, |view| view.spec.refresh_ms));
        self.live.paces.entry(view).or_default().end(self.facts.now, refresh);
        self.live.manifest.rows += rows;
        (self.stream.trouble, self.stream.advanced_at) = (None, self.facts.now);
        if rows > 0 {
            self.note_unsaved(rows * ROW_BYTES);
        }
    }
}

fn may_sweep(tree: &Tree) -> bool {
    tree.sweep.is_none() && tree.succession().is_none() && !tree.has_said_farewell
}

/// The rows of each entry of a step.
fn pieces_of(answers: &[SweepAnswer]) -> Result<Vec<PackedRows>, FrameError> {
    let pieces = Vec::from_iter(answers.iter().flat_map(|answer| answer.pieces.iter().cloned()));
    if pieces.len() <= 1 || answers.iter().map(|answer| answer.bytes).sum::<u64>() > FEW_BYTES {
        return Ok(pieces);
    }
    let rows: Result<Vec<_>, _> = pieces.iter().map(PackedRows::unpack).collect();
    Ok(vec![PackedRows::of(&rows?.concat())])
}

/// Whether a successor goes on with the keys and the readers of a view.
fn keeps_keys(log: &StreamLog, old: ViewId, new: ViewId) -> bool {
    let rows_of = |view| log.views.get(view).map(|view| view.rows_of);
    let heir = query(log, old).zip(query(log, new)).and_then(|(old, new)| Heir::new(old, new));
    rows_of(old) == rows_of(new) && heir.is_some_and(|heir| heir.keeps_order_of_keys())
}
