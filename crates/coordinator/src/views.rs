//! Maintains the views of a stream with columns. The coordinator plans all work on them, and the hosts of their shards do it.
//!
//! Folds are [pipelined](pipeline). Merges and sweeps are [background tasks](crate::state::background), which run
//! beside the folds. Only what they write to the coordinator's edge takes a step of the stream.

use bytes::Bytes;
use cortado_core::coordinator::{
    Facts, Outbox, ShardRequest, ShardWork, StreamLog, StreamTask, ViewTask,
};
use cortado_engine::view::{FirstKey, View};
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, Edge, JobId, Slot, SlotSet};
use cortado_stream::{Attachment, EncodedRound, OutputBatch};
use cortado_views::{Absorbed, Hosts, Resharding};

use super::reading;
use super::state::views::{Live, NextFold, ViewStep, ViewsError};
use super::stream::{Step, Stream};
use crate::slot_round::SlotRound;
use crate::stream::Phase;

mod folding;
mod membership;
mod merging;
mod moving;
pub(crate) mod pipeline;
mod saving;
mod shuffling;
mod sweeping;

/// Most background tasks at a time: of merges, and of sweeps.
const BACKGROUND_TASKS: usize = 4;

/// The work that needs a step of the stream.
#[derive(Clone, Copy)]
enum Turn {
    /// End a fold of new batches.
    Fold,
    /// Fill a new view, or repair panes.
    Refold,
    /// Write the rows of a sweep.
    Publish,
    /// Reserve entries for the smallest merge.
    Merge,
    /// The same for a merge that a save, a statement or the stream's retention waits for.
    CatchUp,
}

const TURNS: [Turn; 5] = [Turn::Fold, Turn::Publish, Turn::Merge, Turn::CatchUp, Turn::Refold];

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
        let live = self.state.take_views(self.hosts.wanted(facts, job)).transpose()?;
        let done = live.and_then(|mut live| {
            live.edge = Some(self.edge);
            let log = facts.jobs[job].stream();
            let done = work(&mut Maintenance { facts, job, log, stream: self, live: &mut live })?;
            self.state.views.live = Some(live);
            Ok(done)
        });
        if let Err(error) = &done {
            let why = &error.to_string();
            tracing::error!(%job, why, "the views are not those of their batches");
            self.start_over(facts.now, job, why);
        }
        done.ok()
    }

    /// Begins the next step of the views, if there is one; returns whether it does.
    pub(super) fn maintain(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        self.plan.has_columns()
            && self.with_views(facts, job, |views| views.begin(out, Maintenance::take_turns))
                == Some(true)
    }

    /// The same out of turn, if a fold is ready. After a repair the views may be exact, and the next duties need that moment.
    pub(super) fn end_ready_fold(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        self.next_fold().is_some_and(NextFold::is_ready)
            && self.state.views.live.as_ref().is_some_and(|live| !live.has_just_refolded)
            && self.with_views(facts, job, |views| views.begin(out, Maintenance::fold))
                == Some(true)
    }

    /// No step of the views is in progress. One that has not taken effect is taken again.
    pub(super) fn end_view_step(&mut self) {
        if let Some(live) = &mut self.state.views.live {
            live.step = None;
        }
    }

    /// All nodes have answered a phase of a fold.
    pub(super) fn go_on_folding(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        phase: Phase,
        answers: Vec<(Slot, Bytes)>,
    ) {
        if let Some(ViewStep::Fold(fold)) =
            self.state.views.live.as_mut().and_then(|live| live.step.take())
        {
            self.with_views(facts, job, |views| views.after_phase(out, fold, phase, answers));
        }
    }

    fn run_on_views(&mut self, out: &mut Outbox, job: JobId, task: ViewTask) {
        self.run_step(out, job, StreamTask::Views(Box::new(task)));
    }

    /// The reports of a fold are combined. It takes effect once its conflicts are written.
    pub(super) fn on_absorbed(
        &mut self,
        facts: &Facts,
        job: JobId,
        round: Option<Box<EncodedRound>>,
        absorbed: Absorbed,
    ) {
        let Some(Live { step: Some(ViewStep::Fold(fold)), .. }) =
            self.state.views.live.as_deref_mut()
        else {
            return;
        };
        fold.absorbed = absorbed;
        match round {
            Some(round) => self.write(job, *round),
            None => self.commit_view_step(facts, job),
        }
    }

    /// What a step of the views had to write is durable, so the step takes effect.
    pub(super) fn commit_view_step(&mut self, facts: &Facts, job: JobId) {
        if let Some(step) = self.state.views.live.as_mut().and_then(|live| live.step.take()) {
            if !matches!(step, ViewStep::Reserve(..)) {
                (self.trouble, self.advanced_at) = (None, facts.now);
            }
            self.with_views(facts, job, |views| views.commit(step));
        }
    }

    /// Gives up a fold for a view that was dropped meanwhile. No slot would answer it.
    pub(super) fn give_up_dropped(&mut self, log: &StreamLog) {
        if let (Step::Fold { .. }, Some(Live { step: Some(ViewStep::Fold(fold)), .. })) =
            (&self.step, self.state.views.live.as_deref())
            && fold.views.iter().any(|view| log.views.is_gone(*view))
        {
            self.step = Step::Idle;
        }
        self.drop_next_fold(|next| next.fold.views.iter().any(|view| log.views.is_gone(*view)));
    }

    /// The definitions of views that are missing here.
    pub(super) fn missing_of_views(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let log = &facts.jobs[job].stream().views;
        let views = self.state.manifest().into_iter().flat_map(|manifest| manifest.trees.keys());
        let unknown = views.filter(|view| log.get(**view).is_none() && !log.is_gone(**view));
        let set = Some(self.state.newest_set())
            .filter(|set| Some(*set) > facts.jobs[job].stream().newest_set().or(Some(0)));
        let numbers = unknown.map(|view| JobEntry::number_of_view(*view));
        let definitions = (Edge::JOB, numbers.chain(set.map(JobEntry::number_of_set)).collect());
        Vec::from_iter(reading::lacks(facts, job, definitions))
    }
}

impl Maintenance<'_> {
    /// Begins a step that can't wait. Without one, it plans the work, and then lets `step` begin one.
    fn begin(
        &mut self,
        out: &mut Outbox,
        step: fn(&mut Self, &mut Outbox) -> Result<bool, ViewsError>,
    ) -> Result<bool, ViewsError> {
        if self.change_views() {
            return Ok(true);
        }
        if self.live.manifest.trees.keys().any(|view| self.log.views.get(*view).is_none())
            || self.stream.state.newest_set() > self.stream.set.unwrap_or(0)
        {
            return Ok(false);
        }
        if self.compile(out) {
            return Ok(true);
        }
        self.drop_dead_tasks();
        if self.take_merged()? {
            return Ok(true);
        }
        self.install()?;
        if self.live.manifest.resharding == Resharding::Finishing {
            return Ok(self.merge(out, &|merge| merge.resharding.is_some()));
        }
        self.sweep_repaired();
        self.plan_folds(out)?;
        self.plan_heritages();
        self.plan_sweeps();
        if self.save() {
            return Ok(true);
        }
        if self.waits_for_flush() {
            return Ok(self.flush(out));
        }
        self.plan_merges(false);
        self.merge(out, &|merge| !merge.is_logged);
        self.sweep(out);
        step(self, out)
    }

    fn take_turns(&mut self, out: &mut Outbox) -> Result<bool, ViewsError> {
        for _ in TURNS {
            let turn = TURNS[self.live.turn];
            self.live.turn = (self.live.turn + 1) % TURNS.len();
            let has_begun = match turn {
                Turn::Fold => self.fold(out)?,
                Turn::Refold => self.refold(out),
                Turn::Publish => self.publish(out)?,
                Turn::Merge => self.compact(out),
                Turn::CatchUp => self.catch_up(out),
            };
            if has_begun {
                return Ok(true);
            }
        }
        let is_at_rest = self.live.background.is_empty()
            && self.live.next_fold.is_none()
            && self.live.backoff.is_over(self.facts.now);
        if is_at_rest
            && self.has_room()
            && !self.stream.state.has_letters()
            && !self.stream.state.has_late()
        {
            self.stream.advanced_at = self.facts.now;
        }
        Ok(false)
    }

    /// Begins to compile the views that are new here; returns whether there are any.
    fn compile(&mut self, out: &mut Outbox) -> bool {
        let views = self.live.manifest.trees.keys().filter_map(|view| self.log.views.get(*view));
        let new = Vec::from_iter(views.filter(|view| view.query().is_none()).cloned());
        let has_new = !new.is_empty();
        if has_new {
            self.stream.run_on_views(out, self.job, ViewTask::Compile(new));
        }
        has_new
    }

    /// Uses the runs of finished merges, and gives the views shards once all nodes know these.
    fn install(&mut self) -> Result<(), ViewsError> {
        let (log, state, manifest) = (self.log, &mut self.stream.state, &mut self.live.manifest);
        for (view, tree) in &mut manifest.trees {
            tree.install();
            if let Some((old, new)) =
                tree.succession().and_then(|(old, _)| query(log, old).zip(query(log, *view)))
            {
                tree.install_heritage(old, new)?;
            }
        }
        let had_shards = manifest.shards > 0;
        let first_key = |view| query(log, view).map_or(FirstKey::Absent, View::first_key);
        let shards = self.stream.slots.len() as u8;
        manifest.reshard(shards, first_key, &self.stream.plan, state.until_ms());
        // The merges that the stream's compaction counts on have given way.
        state.compacting.take_if(|_| !had_shards);
        if !had_shards && manifest.shards > 0 && manifest.live_runs().next().is_some() {
            tracing::info!(job = %self.job, manifest.shards, "the views have got shards");
            self.insist_on_save();
        }
        Ok(())
    }

    /// Drops the background tasks that have failed, and those whose merge or sweep is given up.
    fn drop_dead_tasks(&mut self) {
        let Live { background, manifest, backoff, .. } = &mut *self.live;
        background.retain(|task| match task.is_sweep {
            true => manifest.sweep(task.view, task.id).is_some(),
            false => manifest.merge(task.view, task.id).is_some(),
        });
        if background.extract_if(.., |task| task.round.is_broken).count() > 0 {
            backoff.fail(self.facts.now);
            self.stream.trouble.get_or_insert_with(|| {
                "a node can't read or store its shard of a view: see `cortado nodes`".to_owned()
            });
        }
    }

    /// Whether there is room for a step of a view's merge or sweep with this id.
    fn may_send(&self, view: ViewId, id: u64, is_sweep: bool) -> bool {
        let mut alike = self.live.background.iter().filter(|task| task.is_sweep == is_sweep);
        self.live.backoff.is_over(self.facts.now)
            && alike.clone().count() < BACKGROUND_TASKS
            && alike.all(|task| (task.view, task.id) != (view, id))
    }

    /// A round in which the hosts of some shards work on their shares.
    fn at_hosts(&self, shards: SlotSet, work: impl Fn(SlotSet) -> ShardWork) -> SlotRound {
        self.at(&self.live.hosts, shards, work)
    }

    /// The same for other hosts than those of the views.
    fn at(&self, hosts: &Hosts, shards: SlotSet, work: impl Fn(SlotSet) -> ShardWork) -> SlotRound {
        let coordinator = self.facts.config.node;
        let request =
            |(host, share)| (host, share, ShardRequest { coordinator, work: work(share) });
        SlotRound::at_hosts(hosts.sharing(shards).map(request))
    }

    /// The hosts of some shards are about to keep something under a name.
    fn note_name(&mut self, shards: SlotSet, name: u64) {
        self.live.hosts.sharing(shards).for_each(|(host, _)| self.stream.hosts.note(host, name));
    }

    /// Begins a step that writes some entries, or takes effect at once if there are none. Returns whether there are any.
    fn write(
        &mut self,
        step: ViewStep,
        pattern: &OutputBatch,
        attachments: impl Iterator<Item = Attachment>,
    ) -> Result<bool, ViewsError> {
        let batches = attachments
            .map(|attachment| OutputBatch { attachment: Some(attachment), ..pattern.clone() });
        let Some(round) = EncodedRound::of_all(batches) else {
            return self.commit(step).map(|()| false);
        };
        self.live.step = Some(step);
        self.stream.write(self.job, round);
        Ok(true)
    }

    fn commit(&mut self, step: ViewStep) -> Result<(), ViewsError> {
        match step {
            ViewStep::Fold(fold) => self.commit_fold(*fold)?,
            ViewStep::Reserve(view, id, storage) => self.send_merge(view, id, storage),
            ViewStep::Segments(view, id, steps, first) => self.commit_merge(view, id, steps, first),
            ViewStep::Sweep { view, steps, rows, name } => {
                self.live.manifest.swept(view, steps, name);
                self.commit_sweep(view, rows);
            }
            ViewStep::Succeed => {}
            ViewStep::Save => self.live.frozen = None,
            ViewStep::Checkpoint(manifest) => {
                if self.live.for_checkpoint().is_none() {
                    self.live.unsaved = None;
                }
                (self.live.manifest, self.live.frozen) = (*manifest, None)
            }
            ViewStep::Add(view) => {
                self.log.views.get(view).into_iter().for_each(|view| self.add(view))
            }
            ViewStep::Drop(view) => {
                self.live.manifest.drop_view(view, self.log.views.heir(view));
                self.live.paces.remove(&view);
            }
        }
        Ok(())
    }
}

/// The compiled query of a view.
fn query(log: &StreamLog, view: ViewId) -> Option<&View> {
    log.views.get(view)?.query()
}
