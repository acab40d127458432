//! The work of the owners of slots on a stream: folds batches, and reads events.

mod fold;

use bytes::Bytes;
use cortado_engine::mebi;
use cortado_protocol::limits::CLIENT_FRAME_BYTES;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::{META_SLOT, Slot, SlotSet, frame};
use cortado_stream::{stored_events, without_columns};

pub(crate) use self::fold::{FoldTask, Target};
use super::summary_of;
use crate::maps::SmallMap;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// About the bytes of an event in an answer, beside its id and its line.
const FACT_BYTES: usize = 20;

/// Reads the events of batches, in batch order; for the meta slot, the number of events of each batch. Of a part
/// it reads the deltas, which a client decodes.
pub(crate) fn events(
    slots: SlotSet,
    entries: &[Located],
    before_ms: Option<i64>,
    records: &dyn Records,
    memory: usize,
) -> Result<Vec<(Slot, Bytes)>, Stop> {
    if entries.first().is_some_and(|(key, ..)| key.edge.is_part()) {
        let mut all = SmallMap::default();
        slots.iter().for_each(|slot| _ = all.insert(slot, Bytes::new()));
        for_each(entries, records, |entry, wanted| {
            for (slot, delta) in entry.deltas().filter(|(slot, _)| wanted.contains(*slot)) {
                all.insert(slot, without_columns(delta)?);
            }
            Ok(())
        })?;
        return Ok(Vec::from_iter(all));
    }
    let of_events = slots.minus(SlotSet::META);
    let mut all: Vec<_> = of_events.iter().map(|slot| (slot, Vec::new())).collect();
    let mut counts: Vec<(u64, u32)> = Vec::new();
    let mut taken = 0;
    for_each(entries, records, |entry, wanted| {
        let number = entry.head.key.number;
        for (slot, events) in all.iter_mut().filter(|(slot, _)| wanted.contains(*slot)) {
            let delta = entry.delta(*slot).unwrap_or_default();
            let mut stored = stored_events(number, &delta)?;
            stored.retain(|event| before_ms.is_none_or(|at| event.at_ms < at));
            taken += stored
                .iter()
                .map(|event| event.raw.len() + event.id.len() + FACT_BYTES)
                .sum::<usize>();
            events.extend(stored);
        }
        if slots.contains(META_SLOT) && wanted.contains(META_SLOT) {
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
    let events = all.into_iter().map(|(slot, events)| (slot, StoredEvent::encode_all(&events)));
    let counts = slots.contains(META_SLOT).then(|| (META_SLOT, frame::to_postcard(&counts)));
    Ok(events.chain(counts).collect())
}
