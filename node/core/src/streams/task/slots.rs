//! The work of the owners of slots on a stream: folds windows, and reads events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use cortado_engine::mebi;
use cortado_protocol::limits::CLIENT_FRAME_BYTES;
use cortado_protocol::{Coverage, Edge, EntryKey, META_SLOT, Slot, SlotSet, frame};
use cortado_stream::{IdIndex, Share, StreamPlan, Wanted, WindowFold, join_shares, stored_events};

use super::summary_of;
use crate::jobs::log::BoundPlan;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// Number of folds after which the ids of an unused slot are dropped.
const UNUSED_FOLDS: u64 = 200;

/// The ids that a node knows of a stream, by slot.
#[derive(Debug, Default)]
pub struct SlotIds {
    /// Each with the number of the fold that last used it.
    all: BTreeMap<Slot, (u64, IdIndex)>,
    folds: u64,
}

impl SlotIds {
    /// A fold begins.
    fn begin(&mut self) {
        self.folds += 1;
        let folds = self.folds;
        self.all.retain(|_, (used, _)| *used + UNUSED_FOLDS > folds);
    }

    fn take(&mut self, slot: Slot) -> IdIndex {
        self.all.remove(&slot).unwrap_or_default().1
    }

    fn put(&mut self, slot: Slot, ids: IdIndex) {
        self.all.insert(slot, (self.folds, ids));
    }
}

/// A slot that is folded.
struct Folding<'f> {
    slot: Slot,
    fold: WindowFold<'f>,
    ids: IdIndex,
}

/// Folds windows of a stream. Reads each batch of the windows once. Other batches are read only if their
/// ids are not known, or if an event in them may come before one of the windows.
///
/// Windows that need more than `memory` are folded in several passes: half of the slots at a time, and at last one
/// share of a slot's ids at a time. Only the copies of a few ids can't be divided, and take what they need.
pub(crate) fn windows(
    plan: &BoundPlan,
    slots: SlotSet,
    (wanted, known): (&Wanted, &Mutex<SlotIds>),
    entries: &[Located],
    records: &dyn Records,
    memory: usize,
) -> Result<Vec<(Slot, Bytes)>, Stop> {
    let Some(stream) = &plan.stream else {
        return Err(Stop::Failed("the job is no stream".to_owned()));
    };
    let known = || known.lock().unwrap_or_else(PoisonError::into_inner);
    known().begin();
    let (mut passes, mut outputs) = (vec![Pass { slots, share: Share::default() }], Vec::new());
    let mut shares = Vec::new();
    while let Some(pass) = passes.pop() {
        // Two folds of one slot at the same time are rare. The second one reads the ids again.
        let begin = |slot| {
            let mut ids = known().take(slot);
            ids.begin(&wanted.near);
            Folding { slot, fold: WindowFold::of_share(stream, wanted, pass.share), ids }
        };
        let (mut all, halves): (Vec<_>, _) =
            (pass.slots.iter().map(begin).collect(), pass.halves());
        let limit = if halves.is_some() { memory } else { usize::MAX };
        let done = add_batches(&mut all, wanted, entries, records, limit).and_then(|fits| {
            fits.then(|| look_elsewhere(&mut all, (stream, wanted), entries, records, memory))
                .transpose()
        });
        for Folding { slot, fold, ids } in all {
            known().put(slot, ids);
            if let Ok(Some(())) = done {
                shares.push(fold.finish());
                // The shares of one slot follow each other.
                if passes.last().is_none_or(|next| !next.slots.contains(slot)) {
                    let output = join_shares(wanted.windows.len(), &std::mem::take(&mut shares));
                    let unfit =
                        || Stop::Failed("the shares of a slot do not fit together".to_owned());
                    outputs.push((slot, output.ok_or_else(unfit)?));
                }
            }
        }
        if done?.is_none() {
            passes.extend(halves.into_iter().flatten());
        }
    }
    Ok(outputs)
}

/// What is folded with one reading of the batches.
#[derive(Clone, Copy)]
struct Pass {
    slots: SlotSet,
    share: Share,
}

impl Pass {
    fn halves(self) -> Option<[Self; 2]> {
        if self.slots.len() <= 1 {
            return Some(self.share.halves()?.map(|share| Self { share, ..self }));
        }
        let first: SlotSet = self.slots.iter().step_by(2).collect();
        Some([first, self.slots.minus(first)].map(|slots| Self { slots, ..self }))
    }
}

fn has(batches: &BTreeMap<Edge, Coverage>, key: &EntryKey) -> bool {
    batches.get(&key.edge).is_some_and(|numbers| numbers.contains(key.number))
}

/// Adds the batches of the windows; returns whether they fit `memory`.
fn add_batches(
    all: &mut [Folding<'_>],
    wanted: &Wanted,
    entries: &[Located],
    records: &dyn Records,
    memory: usize,
) -> Result<bool, Stop> {
    let (batches, fits) = (wanted.batches(), std::cell::Cell::new(true));
    let of_windows = entries.iter().filter(|(key, ..)| has(&batches, key));
    for_each(of_windows.take_while(|_| fits.get()), records, |entry, of| {
        let key = entry.head.key;
        for of in all.iter_mut().filter(|folding| of.contains(folding.slot)) {
            let delta = entry.delta(of.slot).unwrap_or_default();
            of.fold.add(&mut of.ids, (key.edge, key.number), &delta)?;
        }
        fits.set(all.iter().map(|of| of.fold.bytes()).sum::<usize>() <= memory);
        records.between();
        Ok(())
    })?;
    Ok(fits.get())
}

/// Finds the events in other windows that have the ids of those that were added.
fn look_elsewhere(
    all: &mut [Folding<'_>],
    (plan, wanted): (&StreamPlan, &Wanted),
    entries: &[Located],
    records: &dyn Records,
    memory: usize,
) -> Result<(), Stop> {
    for span in &wanted.near {
        let mut missing: BTreeMap<Edge, Coverage> = BTreeMap::new();
        for (edge, numbers) in all.iter().flat_map(|of| of.ids.missing(span)) {
            missing.entry(edge).or_default().union(&numbers);
        }
        let missing = entries.iter().filter(|(key, ..)| has(&missing, key));
        for_each(missing, records, |entry, of| {
            let key = entry.head.key;
            for of in all.iter_mut().filter(|folding| of.contains(folding.slot)) {
                let delta = entry.delta(of.slot).unwrap_or_default();
                of.ids.learn(plan, span.start_ms, (key.edge, key.number), &delta)?;
            }
            records.between();
            Ok(())
        })?;
        all.iter_mut().for_each(|of| of.fold.look_up(&of.ids, span));
        // The ids are read again when they are needed.
        if all.iter().map(|of| of.ids.bytes()).sum::<usize>() > memory / 2 {
            all.iter_mut().for_each(|of| of.ids.drop_span(span.start_ms));
        }
    }
    loop {
        let unsure: BTreeSet<_> = all.iter().flat_map(|of| of.fold.unsure()).collect();
        if unsure.is_empty() {
            return Ok(());
        }
        let again = entries.iter().filter(|(key, ..)| unsure.contains(&(key.edge, key.number)));
        for_each(again, records, |entry, of| {
            let key = entry.head.key;
            for of in all.iter_mut().filter(|folding| of.contains(folding.slot)) {
                let delta = entry.delta(of.slot).unwrap_or_default();
                of.fold.check((key.edge, key.number), &delta)?;
            }
            Ok(())
        })?;
        all.iter_mut().for_each(|of| of.fold.checked());
    }
}

/// Reads the events of batches, in batch order; for the meta slot, the number of events of each batch.
pub(crate) fn events(
    slots: SlotSet,
    entries: &[Located],
    records: &dyn Records,
    memory: usize,
) -> Result<Vec<(Slot, Bytes)>, Stop> {
    let of_events = slots.minus(SlotSet::META);
    let mut all: Vec<_> = of_events.iter().map(|slot| (slot, Vec::new())).collect();
    let mut counts: Vec<(u64, u32)> = Vec::new();
    let mut taken = 0;
    for_each(entries, records, |entry, of| {
        let number = entry.head.key.number;
        for (slot, events) in all.iter_mut().filter(|(slot, _)| of.contains(*slot)) {
            let delta = entry.delta(*slot).unwrap_or_default();
            taken += delta.len();
            events.extend(stored_events(number, &delta)?);
        }
        if slots.contains(META_SLOT) && of.contains(META_SLOT) {
            let summary = summary_of(&entry.delta(META_SLOT).unwrap_or_default())?;
            counts.push((number, summary.valid));
        }
        // Twice, because the output is another copy. What fits an answer can always be read.
        if 2 * taken > memory && taken > CLIENT_FRAME_BYTES {
            return Err(Stop::Failed(format!(
                "the events of {} batches take {} at one node: ask for fewer",
                entries.len(),
                mebi(taken)
            )));
        }
        Ok(())
    })?;
    let events = all.into_iter().map(|(slot, events)| (slot, frame::to_postcard(&events)));
    let counts = slots.contains(META_SLOT).then(|| (META_SLOT, frame::to_postcard(&counts)));
    Ok(events.chain(counts).collect())
}
