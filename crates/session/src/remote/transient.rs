//! Runs a query on the nodes without a job log. If its coordinator is lost, the query begins again under a new id.

use cortado_protocol::JobId;
use cortado_sdk::Error;
use cortado_sdk::requests::await_done;

use super::{Remote, STATUS_WAIT, fetching};
use crate::job::{Done, Job};
use crate::listener::{Event, Listener};
use crate::terms;

/// A query that loses its coordinator so often may be what ends those nodes.
const ATTEMPTS: usize = 5;

impl Remote {
    pub(super) async fn query(
        &mut self,
        job: &Job,
        keeps: bool,
        is_profiled: bool,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        for _ in 0..ATTEMPTS {
            let id = terms::new_query_id(keeps);
            match self.attempt(job, id, is_profiled, listener).await {
                Err(Error::NotFound(_)) => self.running = None,
                outcome => {
                    self.running
                        .take_if(|_| keeps && matches!(outcome, Ok(_) | Err(Error::Ended(_))));
                    // A cancellation also frees the rows that the coordinator holds. It gives up a silent session anyway.
                    if !matches!(outcome, Err(Error::Unreachable(_))) {
                        drop(self.cancel_job().await);
                    }
                    return outcome;
                }
            }
        }
        Err(Error::unreachable(format!(
            "the query has lost its coordinator {ATTEMPTS} times. It is safe to try again"
        )))
    }

    async fn attempt(
        &mut self,
        job: &Job,
        id: JobId,
        is_profiled: bool,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        self.submit(job, id).await?;
        if id.keeps_result() {
            listener.tell(Event::Submitted(id));
        }
        let status = await_done(&*self.port, id, STATUS_WAIT, listener).await?;
        let done = fetching::fetch(&self.port, &status, &self.temporary).await?;
        let stages = if is_profiled { self.profile(id).await? } else { Vec::new() };
        Ok(Done { job: done.job.filter(|id| id.keeps_result()), stages, ..done })
    }
}
