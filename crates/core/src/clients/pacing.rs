//! Holds the large batches of a publisher while the views of its stream lag, so that queries have little to wait for. The
//! router calls it.
//!
//! A limit comes from the stream's coordinator, and lasts only briefly. So publishers go on if the views stand still.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::client::BatchOutcome;
use cortado_protocol::{Edge, JobId};

use crate::facts::Facts;
use crate::jobs::purpose::Batch;
use crate::outbox::Outbox;

/// How long a limit holds.
const LASTS: Duration = Duration::from_secs(2);
/// The client sends a batch again that has waited for so long.
const PATIENCE: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct Pacing {
    /// The first batch of a publisher that waits, and the end of that limit.
    limits: BTreeMap<(JobId, Edge), (u64, Duration)>,
    /// With the time of their arrival. The gates of the client port bound them.
    held: Vec<(Batch, Duration)>,
}

impl Pacing {
    pub(crate) fn is_busy(&self) -> bool {
        !self.held.is_empty()
    }

    /// Returns a new batch, unless it has to wait.
    pub(crate) fn admit(&mut self, facts: &Facts, batch: Batch) -> Option<Batch> {
        if !facts.config.memory.is_large_batch(batch.payload.len()) || !self.bars(facts, &batch) {
            return Some(batch);
        }
        self.held.push((batch, facts.now));
        None
    }

    /// A coordinator sends new limits.
    pub(crate) fn set(&mut self, facts: &Facts, job: JobId, limits: Vec<(Edge, u64)>) {
        self.limits.extend(
            limits.into_iter().map(|(edge, first)| ((job, edge), (first, facts.now + LASTS))),
        );
    }

    /// Returns the batches that may go on now, and answers those that have waited too long.
    pub(crate) fn release(&mut self, facts: &Facts, out: &mut Outbox) -> Vec<Batch> {
        self.limits.retain(|_, (_, until)| facts.now < *until);
        let mut free = Vec::new();
        for (batch, since) in std::mem::take(&mut self.held) {
            if !self.bars(facts, &batch) {
                free.push(batch);
            } else if facts.now < since + PATIENCE {
                self.held.push((batch, since));
            } else {
                let reason = "the stream's views are catching up".to_owned();
                out.answer_batch(&batch, BatchOutcome::Retry { reason });
            }
        }
        free
    }

    fn bars(&self, facts: &Facts, Batch { job, header, .. }: &Batch) -> bool {
        let limit = header.stream.as_ref().and_then(|head| self.limits.get(&(*job, head.edge())));
        limit.is_some_and(|(first, until)| header.number >= *first && facts.now < *until)
    }
}
