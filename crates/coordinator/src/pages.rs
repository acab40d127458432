//! Clients that wait for rows from the host of a shard.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Origin, Outbox, ShardRequest};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::ViewResponse;
use cortado_protocol::{Edge, JobId, NodeId, Slot, SlotSet};

use crate::errors::refuse;
use crate::slot_round::SlotRound;

/// By then the client's node has asked again.
const PATIENCE: Duration = Duration::from_secs(10);

/// One client's request to one host.
pub(super) struct Read {
    origin: Origin,
    pub(super) job: JobId,
    pub(super) host: NodeId,
    /// Its snapshot, unless it reads a baseline.
    pub(super) snapshot: Option<u64>,
    round: SlotRound,
    since: Duration,
}

/// The reads by the numbers of their requests.
#[derive(Default)]
pub(super) struct Pages(BTreeMap<u64, Read>);

impl Pages {
    /// Asks a host for the answer to a client.
    pub(super) fn ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        snapshot: Option<u64>,
        request: (NodeId, SlotSet, ShardRequest),
    ) {
        let (host, round) = (request.0, SlotRound::at_hosts([request]));
        let mut read = Read { origin, job, host, snapshot, round, since: facts.now };
        read.round.ask(facts, out, job);
        match read.round.asked.keys().next() {
            Some(&attempt) => _ = self.0.insert(attempt, read),
            None => read.fail(out, true),
        }
    }

    /// A host sends a chunk of an output; returns whether that is for a client.
    pub(super) fn on_output(
        &mut self,
        out: &mut Outbox,
        (attempt, slot): (u64, Slot),
        chunk: (u32, u32),
        bytes: &Bytes,
    ) -> bool {
        let Some(read) = self.0.get_mut(&attempt) else { return false };
        read.round.take(attempt, slot, chunk, bytes.clone());
        if let Some((response, tail)) = read.round.outputs().ok().and_then(|mut all| all.pop()) {
            out.answer(read.origin, response, tail);
            self.0.remove(&attempt);
        }
        true
    }

    /// A host lacks these entries, or else segments in memory. Returns the read without an answer if another owner may have them.
    pub(super) fn on_incomplete(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        attempt: u64,
        missing: &[EdgeCoverage],
    ) -> Option<Read> {
        let read = self.0.remove(&attempt)?;
        let is_gone = |part: &EdgeCoverage| {
            let first = facts.retention.floors(read.job).zip(part.coverage.iter().next());
            part.edge == Edge::JOB
                || first.is_some_and(|(floors, first)| floors.is_gone(part.edge, first))
        };
        if missing.is_empty() || missing.iter().any(is_gone) {
            read.fail(out, true);
            return None;
        }
        Some(read)
    }

    /// The rows can't be computed.
    pub(super) fn on_failed(&mut self, out: &mut Outbox, attempt: u64, why: &str) {
        if let Some(read) = self.0.remove(&attempt) {
            refuse(out, read.origin, ErrorKind::Ended, why);
        }
    }

    pub(super) fn after_restart(&mut self, peer: NodeId) {
        self.0.values_mut().for_each(|read| read.round.give_up_of(|node| node == peer));
    }

    /// Ends the reads whose hosts are lost. The client's node asks the coordinator, which knows what has become of the snapshot.
    pub(super) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        self.0.retain(|_, read| facts.now < read.since + PATIENCE);
        self.0.values_mut().for_each(|read| read.round.ask(facts, out, read.job));
        let broken = self.0.extract_if(.., |_, read| read.round.is_broken);
        broken.for_each(|(_, read)| read.fail(out, false));
    }
}

impl Read {
    /// Tells the client to ask again, or to take a new snapshot if the rows of this one are gone.
    pub(super) fn fail(&self, out: &mut Outbox, is_gone: bool) {
        if is_gone && self.snapshot.is_some() {
            let expired = ClientResponse::Stream(StreamResponse::View(ViewResponse::Expired));
            return out.answer(self.origin, expired, Bytes::new());
        }
        let message = "no live node has all rows of the view: start the nodes that are down";
        refuse(out, self.origin, ErrorKind::Unavailable, message);
    }
}
