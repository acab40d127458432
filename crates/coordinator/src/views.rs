//! Maintains the views of a stream with columns, one short step at a time.
//!
//! Folds of new batches take turns with the other work: compactions, sweeps that publish rows, and fills of new views.
//! So a query waits for one such step at most, and no load keeps any of them from being done.

use bytes::Bytes;
use cortado_core::coordinator::{
    Absorbing, Change, Facts, Outbox, StreamLog, StreamTask, ViewTask,
};
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Coverage, Edge, JobId, Slot};
use cortado_stream::{EncodedRound, OutputBatch};

use super::reading;
use super::state::views::{Doing, Live, ViewsError};
use super::stream::{Step, Stream};

mod folding;
mod membership;
mod saving;
mod sweeping;

/// A stream whose views are taken out for a step.
struct Maintenance<'m> {
    facts: &'m Facts,
    job: JobId,
    log: &'m StreamLog,
    stream: &'m mut Stream,
    live: &'m mut Live,
}

impl Stream {
    /// Works on the views. After an error they go on from the latest manifest.
    fn with_views<T>(
        &mut self,
        facts: &Facts,
        job: JobId,
        work: impl FnOnce(&mut Maintenance<'_>) -> Result<T, ViewsError>,
    ) -> Option<T> {
        let done = self.state.take_views().transpose()?.and_then(|mut live| {
            live.edge = Some(self.edge);
            let log = facts.jobs[job].stream();
            let done = work(&mut Maintenance { facts, job, log, stream: self, live: &mut live })?;
            self.state.views.live = Some(live);
            Ok(done)
        });
        done.inspect_err(|error| {
            let why = &error.to_string();
            tracing::error!(%job, why, "the views are not those of their batches");
            self.start_over(facts.now, job, why);
        })
        .ok()
    }

    /// Begins the next step of the views, if there is one; returns whether it does.
    pub(super) fn maintain(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        self.plan.has_columns()
            && self.with_views(facts, job, |views| views.begin(out)) == Some(true)
    }

    /// No step of the views is in progress. One that has not taken effect is taken again.
    pub(super) fn end_view_step(&mut self) {
        if let Some(live) = &mut self.state.views.live {
            (live.doing, live.outcome) = (None, None);
        }
    }

    /// All slots have answered a fold.
    pub(super) fn absorb(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        answers: Vec<(Slot, Bytes)>,
    ) {
        let (until_ms, told) = (self.state.until_ms(), self.state.views.told.clone());
        let Some(Live { doing: Some(Doing::Fold(fold)), manifest, growth, .. }) =
            self.state.views.live.as_deref_mut()
        else {
            return;
        };
        let log = &facts.jobs[job].stream().views;
        let Some(views) = fold.views.iter().map(|view| log.get(*view).cloned()).collect() else {
            return;
        };
        let answered: u64 = answers.iter().map(|(_, answer)| answer.len() as u64).sum();
        *growth = Some(answered / fold.bytes.max(1));
        let (stamp, pattern) =
            (manifest.next_stamp(), OutputBatch::new(fold.cut.clone(), until_ms));
        let task = ViewTask::Absorb(Absorbing { answers, views, stamp, told, pattern });
        self.run_on_views(out, job, task);
    }

    fn run_on_views(&mut self, out: &mut Outbox, job: JobId, task: ViewTask) {
        self.run_step(out, job, StreamTask::Views(Box::new(task)));
    }

    /// The task of a step has ended.
    pub(super) fn on_view_task(
        &mut self,
        facts: &Facts,
        job: JobId,
        round: Option<Box<EncodedRound>>,
        change: Change,
    ) {
        let Some(live) = &mut self.state.views.live else { return };
        live.outcome = Some(change);
        match round {
            Some(round) => self.write(job, *round),
            None => self.commit_view_step(facts, job),
        }
    }

    /// What a step of the views had to write is durable, so the step takes effect.
    pub(super) fn commit_view_step(&mut self, facts: &Facts, job: JobId) {
        if let Some(doing) = self.state.views.live.as_mut().and_then(|live| live.doing.take()) {
            (self.trouble, self.advanced_at) = (None, facts.now);
            self.with_views(facts, job, |views| views.commit(doing));
        }
    }

    /// Gives up a fold for a view that was dropped meanwhile. No slot would answer it.
    pub(super) fn give_up_dropped(&mut self, log: &StreamLog) {
        if let (Step::Fold { .. }, Some(Live { doing: Some(Doing::Fold(fold)), .. })) =
            (&self.step, self.state.views.live.as_deref())
            && fold.views.iter().any(|view| log.views.is_gone(*view))
        {
            self.step = Step::Idle;
        }
    }

    /// The segments and the definitions of views that are missing here.
    pub(super) fn missing_of_views(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let log = &facts.jobs[job].stream().views;
        let views = self.state.manifest().into_iter().flat_map(|manifest| manifest.trees.keys());
        let unknown = views.filter(|view| log.get(**view).is_none() && !log.is_gone(**view));
        let set = Some(self.state.newest_set())
            .filter(|set| Some(*set) > facts.jobs[job].stream().newest_set().or(Some(0)));
        let numbers = unknown.map(|view| JobEntry::number_of_view(*view));
        let definitions = (Edge::JOB, numbers.chain(set.map(JobEntry::number_of_set)).collect());
        let wanted = self.state.segments().cloned().chain([definitions]);
        wanted.filter_map(|wanted| reading::lacks(facts, job, wanted)).collect()
    }
}

impl Maintenance<'_> {
    fn begin(&mut self, out: &mut Outbox) -> Result<bool, ViewsError> {
        if self.change_views() {
            return Ok(true);
        }
        if self.live.manifest.trees.keys().any(|view| self.log.views.get(*view).is_none())
            || self.stream.state.newest_set() > self.stream.set.unwrap_or(0)
        {
            return Ok(false);
        }
        self.install();
        self.plan_folds()?;
        self.plan_heritages();

        self.plan_sweeps();
        if self.is_save_due() {
            return Ok(self.save(out));
        }
        let either = Self::fold_or_catch_up;
        let turns = [Self::fold, Self::compact, either, Self::sweep, either, Self::catch_up];
        for _ in turns {
            let work = turns[self.live.turn];
            self.live.turn = (self.live.turn + 1) % turns.len();
            if work(self, out) {
                return Ok(true);
            }
        }
        if self.has_room() && !self.stream.state.has_letters() && !self.stream.state.has_late() {
            self.stream.advanced_at = self.facts.now;
        }
        Ok(false)
    }

    /// A statement and the stream's retention wait until the views have caught up. So a fold that no query or publisher
    /// waits for gives them its turn, and followers get their rows later. Each fold also adds runs, whose merges and flushes
    /// would delay the views further.
    fn fold_or_catch_up(&mut self, out: &mut Outbox) -> bool {
        !self.is_fold_awaited(&self.stream.state.cut()) && self.catch_up(out) || self.fold(out)
    }

    fn commit(&mut self, doing: Doing) -> Result<(), ViewsError> {
        match (doing, self.live.outcome.take()) {
            (Doing::Fold(fold), Some(Change::Absorbed(absorbed))) => {
                self.commit_fold(fold, absorbed)?
            }
            (Doing::Compact { view, at, first }, Some(Change::Merged(merged))) => {
                if let Some(tree) = self.live.manifest.trees.get_mut(&view) {
                    tree.compactions[at].advance(merged, first);
                }
            }
            (Doing::Sweep(view), Some(Change::Swept { next, rows, digests })) => {
                self.live.manifest.swept(view, next, digests);
                self.commit_sweep(view, rows);
            }
            (Doing::Succeed, _) => {}
            (Doing::Save(manifest), _) => {
                (self.live.manifest, self.live.unsaved) = (*manifest, None)
            }
            (Doing::Add(view), _) => {
                self.log.views.get(view).into_iter().for_each(|view| self.add(view))
            }
            (Doing::Drop(view), _) => {
                self.live.manifest.drop_view(view, self.log.views.heir(view));
                self.live.paces.remove(&view);
            }
            (doing, _) => return Err(ViewsError::Outcome(Box::new(doing))),
        }
        Ok(())
    }

    fn run(&mut self, out: &mut Outbox, doing: Doing, task: ViewTask) {
        self.live.doing = Some(doing);
        self.stream.run_on_views(out, self.job, task);
    }
}
