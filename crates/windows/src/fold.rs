//! The work of a slot's owner: deduplicates the events of the wanted windows, and counts them.

use bytes::Bytes;
use cortado_engine::{DeltaError, FinalError};
use cortado_protocol::Slot;
use cortado_stream::{Dedup, Facts, Input, Sighting, Sink, StreamPlan, Worker};

use crate::request::Request;
use crate::shape::Partials;
use crate::texts::EventTexts;
use crate::totals::join;
use crate::wanted::Wanted;

/// Folds windows: for each slot its partial result of each window, in the order in which they are wanted.
///
/// # Errors
/// If a batch can't be read.
pub fn fold_windows(
    plan: &StreamPlan,
    wanted: &Wanted,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    let request = Request::new(plan, wanted);
    let role = |event: &Sighting| request.role(event);
    let (batches, near) = (&wanted.batches(), &wanted.all_batches());
    let (horizon_ms, epochs) = (plan.horizon_ms(), &wanted.epochs);
    let input = Input { batches, near, role: &role, horizon_ms, has_one_horizon: true, epochs };
    worker.fold(&input, Windows(&request))
}

struct Windows<'w>(&'w Request<'w>);

#[derive(Default)]
struct SlotState {
    group: EventTexts,
    /// The partials of the groups so far.
    partials: Vec<Bytes>,
}

impl Sink for Windows<'_> {
    type State = SlotState;
    type Answer = Bytes;

    fn add(&self, state: &mut SlotState, _: &[u8], facts: &Facts<'_>) -> Result<usize, FinalError> {
        Ok(state.group.add(facts, self.0.keys_before(usize::MAX))?)
    }

    fn settle(&mut self, state: &mut SlotState, dedup: &Dedup<'_>) -> Result<(), FinalError> {
        let group = std::mem::take(&mut state.group);
        let mut partials = Partials::new(self.0, &group);
        dedup.histories().for_each(|history| partials.add(history, dedup));
        state.partials.push(partials.encode());
        // Groups repeat their keys, so their partials are joined whenever they have doubled.
        if state.partials.iter().map(Bytes::len).sum::<usize>() > 2 * state.partials[0].len() {
            state.partials = vec![self.finish(std::mem::take(state))?];
        }
        Ok(())
    }

    fn finish(&self, state: SlotState) -> Result<Bytes, FinalError> {
        Ok(join(self.0.wanted.windows.len(), &state.partials)
            .ok_or(DeltaError::Malformed("parts of windows"))?)
    }
}
