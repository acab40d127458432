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
struct Running {
    origin: Origin,
    job: JobId,
    task: RelayTask,
    /// The pieces of its block so far.
    read: Vec<u8>,
    until: Duration,
}

/// The tasks of this node, by the tickets of their requests.
#[derive(Default)]
pub(super) struct RelayWorkers(BTreeMap<u64, Running>);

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
            self.read(
                out,
                Running { origin, job, task, read: Vec::new(), until: facts.now + TIMEOUT },
            );
        }
    }

    fn read(&mut self, out: &mut Outbox, running: Running) {
        let Some(block) = running.task.block.clone() else {
            return self.send(out, running, Bytes::new());
        };
        let (ticket, wanted) =
            (out.internal_ticket(), Wanted { offset: running.read.len(), ..block });
        out.request(
            running.job,
            InternalRequest::Read(ticket, running.caller(Role::Client), wanted),
        );
        self.0.insert(ticket, running);
    }

    /// Takes a piece of a block.
    pub(super) fn on_read(
        &mut self,
        out: &mut Outbox,
        ticket: u64,
        pieces: Result<Bytes, ClientError>,
    ) {
        let Some(mut running) = self.0.remove(&ticket) else { return };
        let piece = pieces
            .as_ref()
            .ok()
            .and_then(|pieces| frame::from_postcard::<Vec<Piece>>(pieces).ok()?.pop());
        if let Some(Piece { bytes, is_last, .. }) = piece {
            running.read.extend_from_slice(&bytes);
            if !is_last {
                return self.read(out, running);
            }
            if let Some(payload) = unpack_text(&std::mem::take(&mut running.read).into()) {
                return self.send(out, running, payload.into());
            }
        }
        let why = pieces.err().unwrap_or_else(|| ClientError::bad_input("a block has no events"));
        running.answer(out, &BatchOutcome::Refused(why));
    }

    fn send(&mut self, out: &mut Outbox, running: Running, payload: Bytes) {
        let (ticket, RelayTask { head, number, .. }) = (out.internal_ticket(), &running.task);
        let header =
            BatchHeader::of_events(head.clone(), *number, content_hash(&payload), 0).sparse();
        out.request(
            running.job,
            InternalRequest::Send(ticket, running.caller(Role::Admin), header, payload),
        );
        self.0.insert(ticket, running);
    }

    /// Takes the outcome of a batch.
    pub(super) fn on_sent(&mut self, out: &mut Outbox, ticket: u64, outcome: &BatchOutcome) {
        if let Some(running) = self.0.remove(&ticket) {
            running.answer(out, outcome);
        }
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.0.retain(|_, running| now < running.until);
    }
}

impl Running {
    /// The stream's keeper. It reads only its own blocks, but what is committed is sent whoever owns the stream by now.
    fn caller(&self, role: Role) -> Caller {
        Caller::new(&*self.task.owner, role)
    }

    fn answer(&self, out: &mut Outbox, outcome: &BatchOutcome) {
        let (coordinator, ticket) = self.origin;
        out.send_with(
            coordinator,
            PeerMessage::Shards(self.job, ShardMessage::Carried(ticket)),
            frame::to_postcard(outcome),
        );
    }
}
