//! The tasks of an owner on its complete slots: folds and lookups. They spill what does not fit their memory.

use bytes::Bytes;
use cortado_engine::{LookupFold, LookupRequest, Run, SlotFold, Space};
use cortado_protocol::{EntryKey, Slot, SlotSet, limits};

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
    float_sums: bool,
) -> Result<Vec<(Slot, Run)>, Stop> {
    let mut folds: Vec<_> = slots.iter().map(|slot| (slot, SlotFold::new(&plan.plan))).collect();
    if float_sums {
        folds.iter_mut().for_each(|(_, fold)| fold.plant_float_sums());
    }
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
