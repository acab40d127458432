//! The batches of clients, on their way to the mapper.

use cortado_protocol::client::{BatchOutcome, ClientError};
use cortado_protocol::{Edge, JobId};

use super::Core;
use crate::jobs::purpose::Batch;

impl Core {
    pub(super) fn on_batch(&mut self, batch: Batch) {
        if batch.header.stream.as_ref().is_some_and(|head| head.edge().is_outbox()) {
            let refused =
                ClientError::bad_input("only a commit sends the batches of SQL statements");
            return self.out.answer_batch(&batch, BatchOutcome::Refused(refused));
        }
        if let Some(batch) = self.pacing.admit(&self.facts, batch) {
            self.mapper.on_batch(&self.facts, &mut self.out, batch);
        }
    }

    pub(super) fn on_pace(&mut self, job: JobId, limits: Vec<(Edge, u64)>) {
        self.pacing.set(&self.facts, job, limits);
        self.tick_pacing();
    }

    pub(super) fn tick_pacing(&mut self) {
        for batch in self.pacing.release(&self.facts, &mut self.out) {
            self.mapper.on_batch(&self.facts, &mut self.out, batch);
        }
    }
}
