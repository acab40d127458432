//! A courier reads one committed batch from the part of its statement, and sends it as a client would. Any node can do that, and the
//! [relay](crate::relay) asks an owner of the block.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Origin, Outbox, Relayed};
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

/// What a coordinator asks of a courier. The answer is a [`BatchOutcome`], which refuses a block that can't be read.
#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    /// The stream's owner. The courier acts in that name, so that no commit reaches the blocks of others.
    pub(super) owner: String,
    /// The block, unless the commit is skipped.
    pub(super) block: Option<Wanted>,
    pub(super) head: StreamHeader,
    pub(super) number: u64,
}

/// An order in progress.
struct Trip {
    origin: Origin,
    job: JobId,
    order: Order,
    /// The pieces of its block so far.
    read: Vec<u8>,
    until: Duration,
}

/// The orders of this node, by the tickets of their requests.
#[derive(Default)]
pub(super) struct Couriers(BTreeMap<u64, Trip>);

impl Couriers {
    /// Takes an encoded [`Order`].
    pub(super) fn begin(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        job: JobId,
        order: &[u8],
    ) {
        if let Ok(order) = frame::from_postcard(order) {
            self.read(
                out,
                Trip { origin, job, order, read: Vec::new(), until: facts.now + TIMEOUT },
            );
        }
    }

    fn read(&mut self, out: &mut Outbox, trip: Trip) {
        let Some(block) = trip.order.block.clone() else {
            return self.send(out, trip, Bytes::new());
        };
        let (ticket, wanted) = (out.relay_ticket(), Wanted { offset: trip.read.len(), ..block });
        out.relay(trip.job, Relayed::Read(ticket, trip.caller(Role::Client), wanted));
        self.0.insert(ticket, trip);
    }

    /// Takes a piece of a block.
    pub(super) fn on_read(
        &mut self,
        out: &mut Outbox,
        ticket: u64,
        pieces: Result<Bytes, ClientError>,
    ) {
        let Some(mut trip) = self.0.remove(&ticket) else { return };
        let piece = pieces
            .as_ref()
            .ok()
            .and_then(|pieces| frame::from_postcard::<Vec<Piece>>(pieces).ok()?.pop());
        if let Some(Piece { bytes, is_last, .. }) = piece {
            trip.read.extend_from_slice(&bytes);
            if !is_last {
                return self.read(out, trip);
            }
            if let Some(payload) = unpack_text(&std::mem::take(&mut trip.read).into()) {
                return self.send(out, trip, payload.into());
            }
        }
        let why = pieces.err().unwrap_or_else(|| ClientError::bad_input("a block has no events"));
        trip.answer(out, &BatchOutcome::Refused(why));
    }

    fn send(&mut self, out: &mut Outbox, trip: Trip, payload: Bytes) {
        let (ticket, Order { head, number, .. }) = (out.relay_ticket(), &trip.order);
        let header =
            BatchHeader::of_events(head.clone(), *number, content_hash(&payload), 0).sparse();
        out.relay(trip.job, Relayed::Send(ticket, trip.caller(Role::Admin), header, payload));
        self.0.insert(ticket, trip);
    }

    /// Takes the outcome of a batch.
    pub(super) fn on_sent(&mut self, out: &mut Outbox, ticket: u64, outcome: &BatchOutcome) {
        if let Some(trip) = self.0.remove(&ticket) {
            trip.answer(out, outcome);
        }
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.0.retain(|_, trip| now < trip.until);
    }
}

impl Trip {
    /// The stream's keeper. It reads only its own blocks, but what is committed is sent whoever owns the stream by now.
    fn caller(&self, role: Role) -> Caller {
        Caller::new(&*self.order.owner, role)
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
