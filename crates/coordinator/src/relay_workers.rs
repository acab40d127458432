//! A worker of the [relay](crate::relay) reads one committed batch from the part of its statement, and sends it as a
//! client would. Any node can do that; the relay asks an owner of the block.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, InternalRequest, Origin, Outbox};
use cortado_engine::blocks::unpack_text;
use cortado_protocol::client::{BatchOutcome, ClientError};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::part::{Piece, Wanted};
use cortado_protocol::peer::{PeerMessage, ShardMessage};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::{JobId, content_hash, frame};
use serde::{Deserialize, Serialize};

/// A batch without an outcome begins again after this time.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// What a coordinator asks of a worker. The answer is a [`BatchOutcome`], which refuses a block that can't be read.
#[derive(Serialize, Deserialize)]
pub(super) struct RelayTask {
    /// The stream's owner. The worker acts in that name, so that no commit reaches the blocks of others.
    pub(super) owner: String,
    /// The block, unless the commit is skipped.
    pub(super) block: Option<Wanted>,
    pub(super) head: StreamHeader,
    pub(super) number: u64,
}

/// A task in progress.
struct Sending {
    origin: Origin,
    job: JobId,
    task: RelayTask,
    /// The pieces of its block so far.
    read: Vec<u8>,
    until: Duration,
}

/// The tasks of this node, by the tickets of their requests.
#[derive(Default)]
pub(super) struct RelayWorkers(BTreeMap<u64, Sending>);

impl RelayWorkers {
    /// Takes an encoded [`RelayTask`].
    pub(super) fn begin(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        job: JobId,
        task: &[u8],
    ) {
        if let Ok(task) = frame::from_postcard(task) {
            let until = facts.now + TIMEOUT;
            self.read(out, Sending { origin, job, task, read: Vec::new(), until });
        }
    }

    fn read(&mut self, out: &mut Outbox, sending: Sending) {
        let Some(block) = sending.task.block.clone() else {
            return self.send(out, sending, Bytes::new());
        };
        let wanted = Wanted { offset: sending.read.len(), ..block };
        let (ticket, caller) = (out.internal_ticket(), sending.caller(Role::Client));
        out.request(sending.job, InternalRequest::Read(ticket, caller, wanted));
        self.0.insert(ticket, sending);
    }

    /// Takes a piece of a block.
    pub(super) fn on_read(
        &mut self,
        out: &mut Outbox,
        ticket: u64,
        pieces: Result<Bytes, ClientError>,
    ) {
        let Some(mut sending) = self.0.remove(&ticket) else { return };
        let last = |pieces: &Bytes| frame::from_postcard::<Vec<Piece>>(pieces).ok()?.pop();
        if let Some(Piece { bytes, is_last, .. }) = pieces.as_ref().ok().and_then(last) {
            sending.read.extend_from_slice(&bytes);
            if !is_last {
                return self.read(out, sending);
            }
            if let Some(payload) = unpack_text(&std::mem::take(&mut sending.read).into()) {
                return self.send(out, sending, payload.into());
            }
        }
        let why = pieces.err().unwrap_or_else(|| ClientError::bad_input("a block has no events"));
        sending.answer(out, &BatchOutcome::Refused(why));
    }

    fn send(&mut self, out: &mut Outbox, sending: Sending, payload: Bytes) {
        let (ticket, RelayTask { head, number, .. }) = (out.internal_ticket(), &sending.task);
        let header =
            BatchHeader::of_events(head.clone(), *number, content_hash(&payload), 0).sparse();
        let caller = sending.caller(Role::Admin);
        out.request(sending.job, InternalRequest::Send(ticket, caller, header, payload));
        self.0.insert(ticket, sending);
    }

    /// Takes the outcome of a batch.
    pub(super) fn on_sent(&mut self, out: &mut Outbox, ticket: u64, outcome: &BatchOutcome) {
        if let Some(sending) = self.0.remove(&ticket) {
            sending.answer(out, outcome);
        }
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.0.retain(|_, sending| now < sending.until);
    }
}

impl Sending {
    /// The stream's keeper. It reads only its own blocks, but what is committed is sent whoever owns the stream by now.
    fn caller(&self, role: Role) -> Caller {
        Caller::new(&*self.task.owner, role)
    }

    fn answer(&self, out: &mut Outbox, outcome: &BatchOutcome) {
        let (coordinator, ticket) = self.origin;
        let message = PeerMessage::Shards(self.job, ShardMessage::Carried(ticket));
        out.send_with(coordinator, message, frame::to_postcard(outcome));
    }
}
