//! The id indexes that one node has of a stream.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::ScratchError;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Slot, SlotSet};

use super::index::IdIndex;
use crate::batch_set::{extend, minus};
use crate::plan::NO_HORIZON_MS;

/// The shortest and the longest time for which ids stay that no fold needs.
const COLD_AFTER: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(600));

/// The ids that a node knows of a stream, by slot. They only make folds quicker.
#[derive(Default)]
pub struct SlotIds(BTreeMap<Slot, IdIndex>);

impl SlotIds {
    /// Those of some batches that the index of any of these slots lacks.
    #[must_use]
    pub fn lacking(&self, slots: SlotSet, near: &BatchSet) -> BatchSet {
        let (mut all, none) = (BatchSet::new(), BatchSet::new());
        for slot in slots.iter() {
            extend(&mut all, &minus(near, self.0.get(&slot).map_or(&none, IdIndex::batches)));
        }
        all
    }

    /// Estimated bytes of memory that they take.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.values().map(IdIndex::bytes).sum()
    }

    /// Why ids were lost since the last call, if any were.
    pub fn take_error(&mut self) -> Option<ScratchError> {
        self.0.values_mut().fold(None, |found, index| found.or(index.error.take()))
    }

    /// A fold of these slots begins. All indexes share the memory equally.
    pub(crate) fn begin(&mut self, slots: SlotSet, near: &BatchSet, now: Duration, memory: usize) {
        let all = slots.or(self.0.keys().copied().collect());
        slots.iter().for_each(|slot| self.of(slot).begin(near, now, memory / all.len()));
    }

    /// A stream without a horizon has only these batches and parts.
    pub(crate) fn keep_only(&mut self, live: &BatchSet) {
        let live = Arc::new(live.clone());
        self.0.values_mut().for_each(|index| index.live = Some(Arc::clone(&live)));
    }

    /// Drops the ids that no fold has needed for a quarter of the horizon: a late event may need them again. Without
    /// a horizon, each fold needs all that are kept.
    pub(crate) fn drop_cold(&mut self, now: Duration, horizon_ms: i64) {
        let (least, most) = COLD_AFTER;
        let horizon_ms = if horizon_ms == NO_HORIZON_MS { 0 } else { horizon_ms };
        let after = Duration::from_millis(horizon_ms.unsigned_abs() / 4).clamp(least, most);
        self.0.retain(|_, index| index.used() >= now.saturating_sub(most));
        self.0.values_mut().for_each(|index| index.drop_cold(index.used().saturating_sub(after)));
    }

    pub(crate) fn of(&mut self, slot: Slot) -> &mut IdIndex {
        self.0.entry(slot).or_default()
    }
}

impl fmt::Debug for SlotIds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SlotIds({} bytes)", self.bytes())
    }
}
