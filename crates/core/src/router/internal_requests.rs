//! The coordinator of streams as a client of its own node: it reads the blocks of committed events, and sends them as
//! batches. So they take the way of all other batches.

use std::sync::Arc;

use cortado_catalog::Change;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::part::BlockRequest;

use super::Core;
use crate::coordinator::Event;
use crate::effect::Effect;
use crate::jobs::purpose::Batch;
use crate::outbox::{InternalRequest, Out};
use crate::tables::upkeep::Duty;

impl Core {
    pub(super) fn on_internal(&mut self, out: Out) {
        match out {
            Out::Internal(job, request) => self.on_internal_request(job, *request),
            Out::Effect(Effect::BatchReply(ticket, reply)) => {
                self.tell_streams(Event::BatchSent(ticket, reply.outcome))
            }
            Out::Effect(Effect::Reply(ticket, response, tail)) => {
                let pieces = match *response {
                    ClientResponse::Error(error) => Err(error),
                    _ => Ok(tail),
                };
                self.tell_streams(Event::BlocksRead(ticket, pieces));
            }
            _ => {}
        }
    }

    fn on_internal_request(&mut self, job: JobId, request: InternalRequest) {
        match request {
            InternalRequest::Read(ticket, caller, wanted) => {
                self.on_block_request(ticket, caller, BlockRequest::Read(vec![wanted]))
            }
            InternalRequest::Send(ticket, caller, header, payload) => {
                let batch = Batch { ticket, job, caller: Arc::new(caller), header, payload };
                self.mapper.on_batch(&self.facts, &mut self.out, batch);
            }
            InternalRequest::Raise(fence) => {
                self.keep_up(job, Duty::Change(Change::Fence(job, fence.into())))
            }
        }
    }

    /// Lets the streams with outboxes go on, if the catalog has changed. Returns whether it has.
    pub(super) fn follow_outboxes(&mut self) -> bool {
        let Some(state) =
            self.facts.catalog.state().filter(|state| state.version() != self.followed)
        else {
            return false;
        };
        self.followed = state.version();
        let own = state.outboxes().map(|(job, _)| job).filter(|job| self.streams.works(*job));
        Vec::from_iter(own).into_iter().for_each(|job| self.drive_stream(job));
        true
    }
}
