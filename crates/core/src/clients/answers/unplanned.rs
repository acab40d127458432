//! Requests that wait for a task that plans. They are then handled from their start, since anything may have changed.

use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;

use crate::jobs::purpose::{Asked, Origin};
use crate::outbox::Outbox;

/// After this time the entry node has to ask again. So no request stays here whose client has left.
const PATIENCE: Duration = Duration::from_secs(2);

struct Parked {
    job: JobId,
    origin: Origin,
    asked: Asked,
    until: Duration,
}

/// The waiting requests, in the order of their arrival.
#[derive(Default)]
pub(crate) struct Unplanned(Vec<Parked>);

impl Unplanned {
    pub(crate) fn park(&mut self, now: Duration, job: JobId, origin: Origin, asked: Asked) {
        self.0.push(Parked { job, origin, asked, until: now + PATIENCE });
    }

    /// Takes the requests about a job.
    pub(crate) fn take(&mut self, job: JobId) -> Vec<(Origin, Asked)> {
        self.0
            .extract_if(.., |parked| parked.job == job)
            .map(|parked| (parked.origin, parked.asked))
            .collect()
    }

    /// Answers the requests that have waited too long.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Outbox) {
        for Parked { origin, .. } in self.0.extract_if(.., |parked| parked.until <= now) {
            out.refuse(origin, ClientError::unavailable("the coordinator is still planning"));
        }
    }
}
