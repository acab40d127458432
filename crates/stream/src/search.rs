//! Searches the ids of a stream for a transaction. A search is a fold without views, so it shares their id index, and its
//! time does not depend on the number of events.

use bytes::Bytes;
use cortado_engine::{FinalError, slot_of};
use cortado_protocol::outbox::{Found, Position, Probe};
use cortado_protocol::{Slot, SlotSet, frame};

use crate::dedup::{Dedup, Outcome, Sighting};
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
    end: Position,
    input: &Input<'_>,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    let meets = |probe: &Probe, other: &Sighting| {
        let horizon_ms = columns.horizon_ms(probe.at_ms).unwrap_or(input.horizon_ms);
        Position { edge: other.place.edge, number: other.place.batch } < end
            && (-horizon_ms..=other.horizon_ms).contains(&other.at_ms.saturating_sub(probe.at_ms))
    };
    let judge = |found: &mut Found, dedup: &Dedup<'_>| {
        let taken = (0..)
            .zip(probes)
            .filter(|(_, probe)| dedup.sightings(&probe.id).any(|other| meets(probe, other)));
        taken.for_each(|(at, _)| found.taken.push(at));
    };
    // With one horizon, a fold would drop the context of ids that have no folded event.
    worker.fold(&Input { has_one_horizon: false, ..*input }, Search { probes, judge: &judge })
}

/// Counts the inserted events of some batches that an earlier event or correction keeps from counting.
///
/// # Errors
/// If a batch can't be read.
pub fn count_repeats(
    input: &Input<'_>,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    let judge = |found: &mut Found, dedup: &Dedup<'_>| {
        for history in dedup.histories() {
            let repeats = |event: &&Sighting| {
                let mut earlier =
                    history.corrections.iter().filter(|seen| seen.event.place < event.place);
                earlier.any(|seen| seen.event.overrules(event))
                    || Outcome::of(event, &history.events[history.original(event)].event)
                        != Outcome::Counted
            };
            let own = history.events.iter().filter(|seen| seen.subject().is_some());
            found.repeats += own.map(|seen| &seen.event).filter(repeats).count() as u64;
        }
    };
    worker.fold(input, Search { probes: &[], judge: &judge })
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
