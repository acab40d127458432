//! The id indexes that one node has of a stream.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::ScratchError;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Edge, Slot, SlotSet};

use super::batch_index::BatchIndex;
use super::part_index::PartIndex;
use crate::batch_set::{contains, extend, minus, without_parts};
use crate::plan::NO_HORIZON_MS;

/// The shortest and the longest time for which ids stay that no fold needs.
const COLD_AFTER: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(600));

/// Where a fold looks for ids.
pub(crate) struct Near {
    pub(crate) batches: Arc<BatchSet>,
    pub(crate) parts: BTreeSet<Edge>,
}

impl Near {
    pub(crate) fn of(all: &BatchSet) -> Self {
        let parts = all.keys().filter(|edge| edge.is_part() && contains(all, (**edge, 0)));
        Self { batches: Arc::new(without_parts(all)), parts: parts.copied().collect() }
    }
}

/// The ids of one slot.
#[derive(Default)]
pub(crate) struct Indexes {
    pub(crate) batches: BatchIndex,
    pub(crate) parts: PartIndex,
}

/// The ids that a node knows of a stream, by slot. They only make folds quicker.
#[derive(Default)]
pub struct SlotIds(BTreeMap<Slot, Box<Indexes>>);

impl SlotIds {
    /// The slots that it has ids of.
    #[must_use]
    pub fn slots(&self) -> SlotSet {
        self.0.keys().copied().collect()
    }

    /// Takes the ids of some slots out.
    #[must_use]
    pub fn take(&mut self, slots: SlotSet) -> Self {
        Self(self.0.extract_if(.., |slot, _| slots.contains(*slot)).collect())
    }

    /// Puts back what was taken out.
    pub fn put_back(&mut self, taken: Self) {
        self.0.extend(taken.0);
    }

    /// Drops the slots that no fold has needed for long.
    pub fn drop_unused(&mut self, now: Duration) {
        self.0.retain(|_, of| of.batches.used >= now.saturating_sub(COLD_AFTER.1));
    }

    /// What a fold of some slots may read of the batches near it: all parts, and the batches that an index lacks.
    #[must_use]
    pub fn unknown(&self, slots: SlotSet, mut near: BatchSet) -> BatchSet {
        let batches = near.extract_if(.., |edge, _| !edge.is_part()).collect();
        for slot in slots.iter() {
            match self.0.get(&slot) {
                Some(indexes) => extend(&mut near, &minus(&batches, &indexes.batches.batches)),
                None => extend(&mut near, &batches),
            }
        }
        near
    }

    /// Estimated bytes of memory that they take.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.values().map(|of| of.batches.bytes() + of.parts.bytes()).sum()
    }

    /// Why ids were lost since the last call, if any were.
    pub fn take_error(&mut self) -> Option<ScratchError> {
        let errors =
            self.0.values_mut().flat_map(|of| [of.batches.error.take(), of.parts.error.take()]);
        errors.fold(None, Option::or)
    }

    /// A fold of these slots begins. All slots share the memory equally, and the parts may take three quarters of it.
    ///
    /// Ids go once no fold has needed them for a quarter of the horizon: a late event may need them again. Without
    /// a horizon, each fold needs all that are kept.
    pub(crate) fn begin(
        &mut self,
        slots: SlotSet,
        (near, horizon_ms): (&Near, i64),
        now: Duration,
        memory: usize,
    ) {
        let each = memory / slots.or(self.0.keys().copied().collect()).len().max(1);
        let ((least, most), has_horizon) = (COLD_AFTER, horizon_ms != NO_HORIZON_MS);
        let quarter = Duration::from_millis(horizon_ms.unsigned_abs() / 4);
        let since =
            now.saturating_sub(if has_horizon { quarter.clamp(least, most) } else { least });
        for slot in slots.iter() {
            let Indexes { batches, parts } = self.of(slot);
            parts.begin(&near.parts, now, each / 4 * 3);
            parts.drop_cold(since);
            batches.begin(&near.batches, now, each.saturating_sub(parts.bytes()).max(each / 4));
            batches.drop_cold(since);
            batches.live = (!has_horizon).then(|| Arc::clone(&near.batches));
        }
    }

    pub(crate) fn of(&mut self, slot: Slot) -> &mut Indexes {
        self.0.entry(slot).or_default()
    }
}

impl fmt::Debug for SlotIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SlotIds({} bytes)", self.bytes())
    }
}
