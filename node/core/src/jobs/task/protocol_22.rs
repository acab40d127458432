//! The tasks of a job while protocol 22 is in force, which has no stages. Owners fold their slots and look rows up.
//! The coordinator makes the result of their outputs.

use bytes::Bytes;
use cortado_engine::stages::Merged;
use cortado_engine::{Final, FinalStep, LookupFold, LookupRequest, Run, SlotFold, Space, mebi};
use cortado_protocol::{EntryKey, JobId, Slot, SlotSet, limits};

use super::{Ending, TaskOutput};
use crate::jobs::log::BoundPlan;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// Most bytes of entries that are collected before they are added.
const FOLD_BYTES: usize = 16 << 20;

pub(super) fn fold(
    plan: &BoundPlan,
    slots: SlotSet,
    entries: &[Located],
    (records, space): (&dyn Records, &Space<'_>),
) -> Result<Vec<(Slot, Run)>, Stop> {
    let mut folds: Vec<_> = slots.iter().map(|slot| (slot, SlotFold::new(&plan.plan))).collect();
    let counted: Vec<_> = (0..plan.plan.tables().len()).map(|t| plan.plan.counts(t)).collect();
    let table =
        |key: &EntryKey| key.edge.as_table().filter(|table| counted.get(*table) == Some(&true));
    let mut waiting = 0;
    let mut deltas = vec![Vec::new(); limits::SLOTS];
    let wanted = entries.iter().filter(|(key, ..)| table(key).is_some());
    for_each(wanted, records, |entry, of| {
        let Some(table) = table(&entry.head.key) else { return Ok(()) };
        for (slot, delta) in entry.deltas().filter(|(slot, _)| of.and(slots).contains(*slot)) {
            deltas[usize::from(slot.0)].push((table, delta));
        }
        waiting += entry.data.len();
        // States take several times the bytes of their deltas.
        if waiting < FOLD_BYTES.min(space.working() / 16) {
            return Ok(());
        }
        waiting = 0;
        add_all(&mut folds, &mut deltas, (records, space))?;
        records.between();
        Ok(())
    })?;
    add_all(&mut folds, &mut deltas, (records, space))?;
    // A fold that has spilled needs memory to merge its runs.
    if folds.iter().any(|(_, fold)| fold.has_spilled()) {
        spill_to(&mut folds, space.working() / 4, space)?;
    }
    folds.into_iter().map(|(slot, fold)| Ok((slot, fold.finish(space)?))).collect()
}

/// Adds the collected deltas, slot by slot: the state of one slot fits the processor's caches, that
/// of all slots does not.
fn add_all(
    folds: &mut [(Slot, SlotFold)],
    deltas: &mut [Vec<(usize, Bytes)>],
    (records, space): (&dyn Records, &Space<'_>),
) -> Result<(), Stop> {
    for (slot, fold) in folds.iter_mut() {
        fold.add_all(&std::mem::take(&mut deltas[usize::from(slot.0)]))?;
    }
    records.takes(spill_to(folds, space.working(), space)?);
    Ok(())
}

/// Spills the largest folds until all fit in so many bytes; returns how many they need then.
fn spill_to(
    folds: &mut [(Slot, SlotFold)],
    memory: usize,
    space: &Space<'_>,
) -> Result<usize, Stop> {
    let mut before = usize::MAX;
    loop {
        let all: usize = folds.iter().map(|(_, fold)| fold.bytes()).sum();
        let Some((_, largest)) = folds.iter_mut().max_by_key(|(_, fold)| fold.bytes()) else {
            return Ok(0);
        };
        // A fold turns into its output slot by slot, so one slot is in memory more than once.
        let needed = all + 3 * largest.bytes();
        if needed <= memory || all >= before {
            return Ok(needed);
        }
        before = all;
        largest.spill(space)?;
    }
}

pub(super) fn lookup(
    plan: &BoundPlan,
    LookupRequest { table, keys }: LookupRequest,
    entries: &[Located],
    (records, space): (&dyn Records, &Space<'_>),
) -> Result<Vec<(Slot, Run)>, Stop> {
    let fold = |(slot, keys)| (slot, LookupFold::new(&plan.plan, table, keys));
    let mut folds: Vec<_> = keys.into_iter().map(fold).collect();
    for_each(entries, records, |entry, of| {
        for (slot, fold) in &mut folds {
            let delta = entry.delta(*slot).filter(|_| of.contains(*slot));
            if let Some(delta) = delta.filter(|delta| !delta.is_empty()) {
                fold.add(&delta)?;
            }
        }
        let needed = folds.iter().map(|(_, fold)| fold.bytes()).sum();
        records.takes(needed);
        if needed > space.working() {
            folds.iter_mut().try_for_each(|(_, fold)| fold.spill(space))?;
        }
        records.between();
        Ok(())
    })?;
    folds.into_iter().map(|(slot, fold)| Ok((slot, fold.finish(space)?))).collect()
}

/// Why a job fails whose outputs exceed this number of bytes.
pub(crate) fn too_large(limit: usize) -> String {
    format!(
        "a result of more than {} needs protocol 23: upgrade all nodes first; see `cortado nodes`",
        mebi(limit)
    )
}

/// The outputs in memory, if they have at most `limit` bytes.
pub(super) fn loaded(outputs: Vec<(Slot, Run)>, limit: usize) -> Result<TaskOutput, Stop> {
    if outputs.iter().map(|(_, output)| output.len()).sum::<u64>() > limit as u64 {
        return Err(Stop::Failed(too_large(limit)));
    }
    let loaded = outputs.into_iter().map(|(slot, output)| Ok((slot, output.read()?)));
    loaded.collect::<Result<_, _>>().map(TaskOutput::Outputs)
}

/// A finish that waits for rows of reference tables.
pub struct Finishing {
    ending: Ending,
    last: Final,
}

impl Finishing {
    pub(super) fn new(ending: Ending, outputs: Vec<(Slot, Bytes)>) -> Result<Box<Self>, Stop> {
        let mut last = Final::new(&ending.plan.plan, usize::from(ending.plan.spec.slots));
        outputs.into_iter().try_for_each(|(slot, output)| last.add(slot, output.into()))?;
        Ok(Box::new(Self { ending, last }))
    }

    pub(super) fn job(&self) -> JobId {
        self.ending.plan.spec.job
    }

    /// Goes on with these rows, by table and slot.
    pub(super) fn step(
        mut self: Box<Self>,
        rows: Vec<(usize, Slot, Bytes)>,
        (records, space): (&dyn Records, &Space<'_>),
    ) -> Result<TaskOutput, Stop> {
        rows.into_iter()
            .try_for_each(|(table, slot, rows)| self.last.add_rows(table, slot, rows.into()))?;
        match self.last.next(space)? {
            FinalStep::Lookup(requests) => Ok(TaskOutput::Lookups(self, requests)),
            FinalStep::Done(reports) => self
                .ending
                .results(Merged { reports, scanned: self.last.folded().to_vec() }, records),
        }
    }
}

impl std::fmt::Debug for Finishing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Finishing").field("job", &self.job()).finish_non_exhaustive()
    }
}
