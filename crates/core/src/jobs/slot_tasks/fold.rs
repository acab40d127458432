//! A fold of a stream before it runs: what it needs of the log, and the id indexes that it works with.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_protocol::job::JobEntry;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, JobId, SlotSet};
use cortado_stream::{SlotIds, batch_set};
use cortado_views::{FoldRequest, Scope};
use cortado_windows::Wanted;

use crate::facts::Facts;
use crate::maps::{SmallMap, map_of};
use crate::streams::shard_work::Destination;
use crate::streams::task::slots::{FoldTask, Target};

/// The ids of a running stream stay for its horizon after its last fold here, within these bounds.
const IDS_FOR: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(24 * 3_600));

/// A coordinator's request for a fold.
#[derive(Clone, Debug)]
pub(crate) enum Fold {
    Windows(Arc<Wanted>),
    /// With the destination of its data, unless that is the coordinator.
    Views(Arc<FoldRequest>, Option<Arc<Destination>>),
}

impl Fold {
    /// The batches that are folded, and all that may have events with their ids.
    fn batches(&self) -> (BatchSet, BatchSet) {
        match self {
            Self::Windows(wanted) => (wanted.batches(), wanted.all_batches()),
            Self::Views(request, _) => (request.batches.clone(), request.near_batches()),
        }
    }

    fn has_mixed_keys(&self) -> bool {
        matches!(self, Self::Views(request, _) if request.has_mixed_keys())
    }

    fn packs(&self) -> bool {
        matches!(self, Self::Views(request, _) if matches!(request.scope, Scope::Compact(_)))
    }

    /// The slots that store the events of these slots.
    pub(super) fn read_slots(&self, facts: &Facts, job: JobId, slots: SlotSet) -> SlotSet {
        let plan = facts.plan_of(job).filter(|_| self.has_mixed_keys());
        plan.map_or(slots, |plan| SlotSet::first(plan.spec.slots.into()))
    }

    /// The numbers of the entries of those of its views that are dropped here.
    pub(super) fn dropped(&self, facts: &Facts, job: JobId) -> Coverage {
        let Self::Views(request, _) = self else { return Coverage::default() };
        let dropped = request.views.iter().filter(|id| facts.jobs.stream(job).views.is_gone(**id));
        dropped.copied().map(JobEntry::number_of_view).collect()
    }

    /// What the fold computes, or the numbers of the entries of the job log that this node lacks for it.
    pub(super) fn target(&self, facts: &Facts, job: JobId) -> Result<Target, Coverage> {
        let request = match self {
            Self::Windows(wanted) => return Ok(Target::Windows(Arc::clone(wanted))),
            Self::Views(request, _) => Arc::clone(request),
        };
        let log = facts.jobs.stream(job);
        let (mut views, mut lacking) = (Vec::new(), Coverage::default());
        for id in &request.views {
            match log.views.get(*id) {
                Some(view) => views.push(Arc::clone(view)),
                None => _ = lacking.insert(JobEntry::number_of_view(*id)),
            }
        }
        match log.schemas.get(&request.schema_set).cloned() {
            Some(set) if lacking.is_empty() => return Ok(Target::Views { request, set, views }),
            Some(_) => {}
            None => _ = lacking.insert(JobEntry::number_of_set(request.schema_set)),
        }
        Err(lacking)
    }
}

#[derive(Default)]
struct Cached {
    /// Those that no task has.
    ids: SlotIds,
    /// Those of each task, which holds a clone while it runs.
    lent: Vec<(SlotSet, Arc<Mutex<SlotIds>>)>,
    used: Duration,
    horizon: Duration,
}

impl Cached {
    /// Takes back the ids of the tasks that have ended. One that has panicked may have left them half changed.
    fn take_back(&mut self) {
        for (_, ids) in self.lent.extract_if(.., |(_, ids)| Arc::strong_count(ids) == 1) {
            let whole = Arc::into_inner(ids).and_then(|ids| ids.into_inner().ok());
            self.ids.put_back(whole.unwrap_or_default());
        }
    }

    fn lent_slots(&self) -> SlotSet {
        self.lent.iter().fold(SlotSet::EMPTY, |all, (slots, _)| all.or(*slots))
    }
}

/// The id indexes of all streams. One fold of a slot runs at a time, so that each finds the ids of the last one.
/// Folds with mixed keys find events in other slots, so they have indexes of their own.
#[derive(Default)]
pub(super) struct IdCache(SmallMap<(JobId, bool), Cached>);

impl IdCache {
    /// Whether a task has ids that a fold of these slots needs.
    pub(super) fn is_in_use(&mut self, job: JobId, slots: SlotSet, fold: &Fold) -> bool {
        self.0.get_mut(&(job, fold.has_mixed_keys())).is_some_and(|cached| {
            cached.take_back();
            !cached.lent_slots().and(slots).is_empty()
        })
    }

    /// The batches and parts that a fold may read. These are all that are near, unless it `trusts` the index.
    pub(super) fn needs(
        &self,
        job: JobId,
        slots: SlotSet,
        fold: &Fold,
        trusts: bool,
    ) -> Vec<(Edge, Coverage)> {
        let (folded, near) = fold.batches();
        let mut all = match self.0.get(&(job, fold.has_mixed_keys())).filter(|_| trusts) {
            Some(cached) => cached.ids.unknown(slots, near),
            None => near,
        };
        batch_set::extend(&mut all, &folded);
        all.into_iter().collect()
    }

    /// The task of a fold that lacks nothing of what it needs.
    pub(super) fn task(
        &mut self,
        facts: &Facts,
        job: JobId,
        slots: SlotSet,
        fold: &Fold,
        needs: &[(Edge, Coverage)],
    ) -> Option<FoldTask> {
        let (plan, target) = (facts.plan_of(job)?, fold.target(facts, job).ok()?);
        let horizon_ms = plan.stream.as_ref().map_or(0, |stream| stream.horizon_ms());
        let (now, memory) = (facts.now, facts.config.memory.fold);
        let cached = self.0.get_or_default((job, fold.has_mixed_keys()));
        (cached.used, cached.horizon) = (now, Duration::from_millis(horizon_ms.unsigned_abs()));
        let ids = Arc::new(Mutex::new(cached.ids.take(slots)));
        cached.lent.push((slots, Arc::clone(&ids)));
        // A compaction packs a few slots at a time, and may be the only work here.
        if !fold.packs() {
            cached.ids.drop_unused(now);
        }
        let all_slots = cached.ids.slots().or(cached.lent_slots()).len().max(1);
        let batches = map_of(needs.iter().cloned());
        let entries = facts.located(job, needs.iter(), fold.read_slots(facts, job, slots));
        let ids_memory = facts.config.memory.ids / self.0.len() / all_slots * slots.len();
        let destination = if let Fold::Views(_, to) = fold { to.clone() } else { None };
        Some(FoldTask {
            plan,
            slots,
            target,
            destination,
            ids,
            batches,
            entries,
            memory,
            ids_memory,
            now,
        })
    }

    pub(super) fn tick(&mut self, facts: &Facts) {
        let (least, most) = IDS_FOR;
        self.0.retain(|(job, _), cached| {
            facts.is_running_stream(*job)
                && facts.now < cached.used + cached.horizon.clamp(least, most)
        });
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|(other, _), _| *other != job);
    }
}
