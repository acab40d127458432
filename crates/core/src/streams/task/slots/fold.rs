//! The task that folds some slots of a stream, from this node's log.

use std::cell::Cell;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, EntryKey, Slot, SlotSet};
use cortado_stream::compaction::PartNames;
use cortado_stream::rekey::{RekeyedDeltas, Rekeying};
use cortado_stream::{Batch, Deltas, SlotIds, VisitBlock, Worker, batch_set};
use cortado_views::{FoldRequest, TreeError, fold_slots, fold_views};
use cortado_windows::{Wanted, fold_windows};

use crate::jobs::log::BoundPlan;
use crate::maps::SmallMap;
use crate::storage::excerpt::visit_block;
use crate::storage::reading::{Records, ScratchOf, Stop, for_each, read_entry};
use crate::storage::record::Located;
use crate::streams::log::StoredSet;
use crate::streams::shard_work::{Destination, Products, split};
use crate::streams::task::shards::shares;
use crate::streams::view_log::StoredView;

/// What a fold computes.
#[derive(Debug)]
pub(crate) enum Target {
    Windows(Arc<Wanted>),
    Views { request: Arc<FoldRequest>, set: Arc<StoredSet>, views: Vec<Arc<StoredView>> },
}

/// A fold of some slots, for windows or for views.
#[derive(Debug)]
pub struct FoldTask {
    pub(crate) plan: Arc<BoundPlan>,
    pub(crate) slots: SlotSet,
    pub(crate) target: Target,
    /// Where its data goes, unless that is the coordinator.
    pub(crate) destination: Option<Arc<Destination>>,
    /// No other task has them meanwhile.
    pub(crate) ids: Arc<Mutex<SlotIds>>,
    /// The batches that were located.
    pub(crate) batches: BatchSet,
    /// Their entries that may have events of the slots, in order.
    pub entries: Vec<Located>,
    /// See [`Worker`] for these.
    pub(crate) memory: usize,
    pub(crate) ids_memory: usize,
    pub(crate) now: Duration,
}

impl FoldTask {
    /// The name of its kind, in metrics.
    pub(crate) fn name(&self) -> &'static str {
        match self.target {
            Target::Windows(_) => "fold_windows",
            Target::Views { .. } => "fold_views",
        }
    }

    /// The output of each slot. If the index loses batches that were not located, the task stops with an empty list
    /// of unreadable records.
    pub(crate) fn run(&self, records: &dyn Records) -> Result<Products, Stop> {
        let Some(stream) = &self.plan.stream else {
            return Err(Stop::Failed("the job is no stream".to_owned()));
        };
        let mut ids = self.ids.lock().unwrap_or_else(PoisonError::into_inner);
        let Self { slots, memory, ids_memory, now, .. } = *self;
        let (deltas, scratch) = (
            &Logged { task: self, records, last: Cell::new(None) },
            &ScratchOf { records, demand: None },
        );
        let worker = Worker { slots, deltas, ids: &mut ids, scratch, memory, ids_memory, now };
        let plain = |outputs: Vec<_>| Ok(Products::from(outputs));
        let outputs = match &self.target {
            Target::Windows(wanted) => fold_windows(stream, wanted, worker).map(plain),
            Target::Views { request, set, views } => {
                let views: Result<Vec<_>, _> = views.iter().map(|view| view.compiled()).collect();
                let columns = set.columns(stream)?;
                let rekeying =
                    Rekeying { plan: stream, slots: self.plan.spec.slots.into(), wanted: slots };
                let rekeyed = RekeyedDeltas { stored: deltas, rekeying };
                let worker = if request.has_mixed_keys() {
                    Worker { deltas: &rekeyed, ..worker }
                } else {
                    worker
                };
                match self.destination.as_deref() {
                    None => fold_views(stream, columns, &views?, request, worker).map(plain),
                    Some(Destination::Hosts(shuffle)) => {
                        fold_slots(stream, columns, &views?, request, worker)
                            .map(|answers| split(shuffle, answers))
                    }
                    Some(Destination::Parts(names)) => {
                        fold_views(stream, columns, &views?, request, worker)
                            .map(|answers| self.parts(*names, answers))
                    }
                }
            }
        };
        if let Some(error) = ids.take_error() {
            tracing::warn!(job = %self.plan.spec.job, %error, "ids of a stream are read from the log again");
        }
        if matches!(outputs, Err(FinalError::Damaged)) {
            // All unreadable batches are reported together, so that one fetch replaces them. The parts are too many.
            let is_suspect = |entry: &&Located| {
                !entry.0.edge.is_part() || deltas.last.get() == Some(batch_of(entry))
            };
            for_each(self.entries.iter().filter(is_suspect), records, |_, _| Ok(()))?;
            return Err(Stop::Unreadable(Vec::new()));
        }
        Ok(outputs??)
    }

    /// Moves the blocks of some answers into this worker's shares of the parts.
    fn parts(
        &self,
        names: PartNames,
        mut outputs: Vec<(Slot, Bytes)>,
    ) -> Result<Products, TreeError> {
        let (job, mut parts) = (self.plan.spec.job, SmallMap::<_, Vec<_>>::default());
        for (slot, answer) in &mut outputs {
            for (edge, block) in names.take_blocks(answer)? {
                parts.get_or_default(EntryKey { job, edge, number: 0 }).push((*slot, block));
            }
        }
        let entries = parts.iter().flat_map(|(key, deltas)| shares(*key, deltas)).collect();
        Ok(Products { outputs, entries, ..Products::default() })
    }
}

struct Logged<'l> {
    task: &'l FoldTask,
    records: &'l dyn Records,
    /// The batch or part that was read last.
    last: Cell<Option<Batch>>,
}

impl Logged<'_> {
    fn entries_of(&self, batch: Batch) -> impl Iterator<Item = &Located> {
        self.last.set(Some(batch));
        let entries = &self.task.entries;
        let rest = &entries[entries.partition_point(|entry| batch_of(entry) < batch)..];
        rest.iter().take_while(move |entry| batch_of(entry) == batch)
    }
}

fn batch_of((key, ..): &Located) -> Batch {
    (key.edge, key.number)
}

impl Deltas for Logged<'_> {
    fn list(&self, wanted: &BatchSet) -> Result<Vec<Batch>, FinalError> {
        let FoldTask { batches, entries, .. } = self.task;
        let is_located = |(edge, numbers): (&Edge, &Coverage)| {
            numbers.is_empty() || batches.get(edge).is_some_and(|held| held.contains_all(numbers))
        };
        if !wanted.iter().all(is_located) {
            return Err(FinalError::Damaged);
        }
        let is_wanted =
            |(edge, number): &Batch| wanted.get(edge).is_some_and(|held| held.contains(*number));
        let mut listed: Vec<_> = entries.iter().map(batch_of).filter(is_wanted).collect();
        listed.dedup();
        Ok(listed)
    }

    fn read(&self, batch: Batch) -> Result<Vec<(Slot, Bytes)>, FinalError> {
        let mut deltas = Vec::new();
        for located in self.entries_of(batch) {
            let entry = read_entry(located, self.records).ok_or(FinalError::Damaged)?;
            deltas.extend(entry.deltas().filter(|(slot, _)| located.2.contains(*slot)));
        }
        Ok(deltas)
    }

    fn block(&self, part: Edge, slot: Slot, visit: VisitBlock<'_>) -> Result<(), FinalError> {
        assert!(batch_set::contains(&self.task.batches, (part, 0)), "a fold has all parts near it");
        match self.entries_of((part, 0)).find(|(.., slots)| slots.contains(slot)) {
            Some(located) => {
                visit_block(located, slot, self.records, visit).ok_or(FinalError::Damaged)?
            }
            None => Ok(()),
        }
    }
}
