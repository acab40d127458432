//! Searches the ids of a stream for a transaction. A search is a fold without views, so it shares their id index, and its
//! time does not depend on the number of events.

use bytes::Bytes;
use cortado_engine::{FinalError, slot_of};
use cortado_protocol::outbox::{Found, Position, Probe};
use cortado_protocol::{Slot, SlotSet, frame};

use crate::dedup::{Dedup, Sighting};
use crate::event::Facts;
use crate::fold::{Input, Sink, Worker};
use crate::plan::Columns;

/// The slots that have the events with these ids.
#[must_use]
pub fn slots_of(probes: &[Probe], slots: usize) -> SlotSet {
    probes.iter().map(|probe| slot_of(probe.id.as_bytes(), slots)).collect()
}

/// Finds the new events that are within the horizon of an event or a tombstone with their id. It leaves out the
/// outbox's batches from `end` on. Each slot answers with a [`Found`].
///
/// # Errors
/// If a batch can't be read.
pub fn find_ids(
    columns: &Columns,
    probes: &[Probe],
    end: Option<Position>,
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
    let judge = |found: &mut Found, dedup: &Dedup<'_>| {
        for (at, probe) in (0..).zip(probes) {
            let all = || dedup.sightings(&probe.id).filter(is_before_end);
            let is_deleted = |event: &Sighting| {
                let mut corrections = all().take_while(|other| !other.is_sent);
                event.is_tombstone() || corrections.any(|correction| correction.overrules(event))
            };
            let mut met = all().filter(|other| meets(probe, other)).peekable();
            if met.peek().is_some() {
                found.taken.push(at);
                found.deleted.extend(met.all(is_deleted).then_some(at));
            }
        }
    };
    // With one horizon, a fold would drop the context of ids that have no folded event.
    worker.fold(&Input { has_one_horizon: false, ..*input }, Search { probes, judge: &judge })
}

struct Search<'s> {
    probes: &'s [Probe],
    judge: &'s dyn Fn(&mut Found, &Dedup<'_>),
}

impl Sink for Search<'_> {
    type State = Found;
    type Answer = Bytes;

    fn probes(&self) -> &[Probe] {
        self.probes
    }

    fn add(&self, _: &mut Found, _: &[u8], _: &Facts<'_>) -> Result<usize, FinalError> {
        Ok(0)
    }

    fn settle(&mut self, found: &mut Found, dedup: &Dedup<'_>) -> Result<(), FinalError> {
        (self.judge)(found, dedup);
        Ok(())
    }

    fn finish(&self, found: Found) -> Result<Bytes, FinalError> {
        Ok(frame::to_postcard(&found))
    }
}
