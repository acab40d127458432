//! Rows of events that came too late for their windows: the owners of the slots pick these events from their batches.

use std::sync::Arc;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, LateInput, Outbox, StreamTask};
use cortado_protocol::{Coverage, JobId, Slot, SlotSet};
use cortado_stream::{LateEvents, OutputBatch};

use super::stream::{Folded, Step, Stream};
use crate::slot_round::SlotRound;

impl Stream {
    /// Asks for the events of batches with late events, if there are any; returns whether it does.
    pub(super) fn read_late(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        let Some(late) = self.state.next_late() else { return false };
        let numbers: Coverage = late.batches.iter().map(|batch| batch.number).collect();
        // The meta slot of a part has the names of its publishers.
        let slots = if late.edge.is_part() { self.slots.or(SlotSet::META) } else { self.slots };
        let last_window = late.batches.iter().flat_map(|batch| &batch.windows).max();
        let before_ms = last_window.map(|start| self.plan.end_of((0, *start)));
        let mut slots = Box::new(SlotRound::events_before(slots, late.edge, &numbers, before_ms));
        slots.ask(facts, out, job);
        self.step = Step::Fold { slots, then: Folded::Late(late) };
        true
    }

    /// Stores the times of late events with the views in a batch, after which their summaries are not read again.
    pub(super) fn attach_late_times(&self, batch: &mut OutputBatch) {
        if self.plan.has_columns() || batch.end.is_some() {
            batch.late_times = self.state.late_times(&self.plan);
        }
    }

    /// Makes the rows of late events.
    pub(super) fn tell_late(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        late: LateEvents,
        outputs: Vec<(Slot, Bytes)>,
    ) {
        let (plan, entry_bytes) = (Arc::clone(&self.plan), facts.config.memory.round_entry);
        let (cut, until_ms) = (self.state.cut(), self.state.until_ms());
        let input = Box::new(LateInput { plan, cut, until_ms, late, outputs, entry_bytes });
        self.run_step(out, job, StreamTask::Late(input));
    }
}
