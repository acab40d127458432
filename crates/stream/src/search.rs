//! Searches the ids of a stream for a transaction. A search is a fold without views, so it shares their id index, and its
//! time does not depend on the number of events.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::{FinalError, slot_of};
use cortado_protocol::outbox::{Found, Position, Probe};
use cortado_protocol::{Slot, SlotSet, frame};
use serde::{Deserialize, Serialize};

use crate::dedup::{Dedup, Sighting};
use crate::event::Facts;
use crate::fold::{Input, Sink, Worker};
use crate::plan::Columns;

/// The slots that have the events with these ids.
#[must_use]
pub fn slots_of(probes: &[Probe], slots: usize) -> SlotSet {
    probes.iter().map(|probe| slot_of(probe.id.as_bytes(), slots)).collect()
}

/// The ids that a search looks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// New events with these ids.
    pub probes: Vec<Probe>,
    /// The number of the stream's slots.
    pub slots: usize,
    /// The outbox's batches from here on are left out.
    pub end: Option<Position>,
}

/// Finds the new events that are within the horizon of an event or a tombstone with their id. Each slot answers with a
/// [`Found`].
///
/// # Errors
/// If a batch can't be read.
pub fn find_ids(
    columns: &Columns,
    Wanted { probes, slots, end }: &Wanted,
    input: &Input<'_>,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    let is_before_end = |other: &&Sighting| {
        end.is_none_or(|end| Position { edge: other.place.edge, number: other.place.batch } < end)
    };
    let meets = |probe: &Probe, other: &Sighting| {
        let horizon_ms = columns.horizon_ms(probe.at_ms).unwrap_or(input.horizon_ms);
        other.at_ms >= input.epochs.since_ms
            && (-horizon_ms..=other.horizon_ms).contains(&other.at_ms.saturating_sub(probe.at_ms))
    };
    let judge = |found: &mut Found, dedup: &Dedup<'_>, (at, probe): (u32, &Probe)| {
        let all = dedup.sightings(&probe.id).filter(is_before_end);
        all.clone().for_each(|other| found.cover(other.at_ms..other.at_ms.saturating_add(1)));
        let is_deleted = |event: &Sighting| {
            let mut corrections = all.clone().take_while(|other| !other.is_sent);
            event.is_tombstone() || corrections.any(|correction| correction.overrules(event))
        };
        let mut met = all.clone().filter(|other| meets(probe, other)).peekable();
        if met.peek().is_some() {
            found.taken.push(at);
            found.deleted.extend(met.all(is_deleted).then_some(at));
        }
    };
    let mut by_slot = BTreeMap::<_, Vec<_>>::new();
    for (at, probe) in (0..).zip(probes) {
        by_slot.entry(slot_of(probe.id.as_bytes(), *slots)).or_default().push((at, probe));
    }
    // With one horizon, a fold would drop the context of ids that have no folded event.
    worker.fold(&Input { has_one_horizon: false, ..*input }, Search { by_slot, judge: &judge })
}

/// A probe with its index.
type Numbered<'p> = (u32, &'p Probe);

struct Search<'s> {
    by_slot: BTreeMap<Slot, Vec<Numbered<'s>>>,
    judge: &'s dyn Fn(&mut Found, &Dedup<'_>, Numbered<'_>),
}

impl<'s> Sink for Search<'s> {
    /// The probes of the slot, and what they have met.
    type State = (Vec<Numbered<'s>>, Found);
    type Answer = Bytes;

    fn seek(&self, slot: Slot, (probes, _): &mut Self::State, dedup: &mut Dedup<'_>) {
        *probes = self.by_slot.get(&slot).cloned().unwrap_or_default();
        dedup.seek(probes.iter().map(|(_, probe)| &*probe.id));
    }

    fn add(&self, _: &mut Self::State, _: &[u8], _: &Facts<'_>) -> Result<usize, FinalError> {
        Ok(0)
    }

    fn settle(
        &mut self,
        (probes, found): &mut Self::State,
        dedup: &Dedup<'_>,
    ) -> Result<(), FinalError> {
        probes.iter().for_each(|probe| (self.judge)(found, dedup, *probe));
        Ok(())
    }

    fn finish(&self, (_, found): Self::State) -> Result<Bytes, FinalError> {
        Ok(frame::to_postcard(&found))
    }
}
