//! Clients that wait for rows from the hosts of shards.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Origin, Outbox, ShardRequest};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::{FoundPages, ViewResponse};
use cortado_protocol::{Edge, JobId, NodeId, Slot, SlotSet, frame};

use crate::errors::refuse;
use crate::slot_round::SlotRound;

/// By then the client's node has asked again.
const PATIENCE: Duration = Duration::from_secs(10);
/// Look-ups that are found wait so long for the other hosts.
const OTHERS_WITHIN: Duration = Duration::from_millis(100);
/// After this time, the look-ups of a request ask one by one.
const ANY_WITHIN: Duration = Duration::from_secs(1);

/// A host, some of its shards, and what it is to do with them.
type AtHost = (NodeId, SlotSet, ShardRequest);

/// What a client waits for.
pub(super) enum Wanted {
    /// The answer of one host.
    Page(AtHost),
    /// The pages that some hosts find in time.
    LookUps(Vec<AtHost>),
}

/// The same without the work.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Page { host: NodeId },
    LookUps,
}

/// One client's request.
pub(super) struct Read {
    origin: Origin,
    pub(super) job: JobId,
    kind: Kind,
    /// Its snapshot, unless it reads a baseline.
    pub(super) snapshot: Option<u64>,
    round: SlotRound,
    since: Duration,
}

/// The reads, each by the number of its first request.
#[derive(Default)]
pub(super) struct Pages(BTreeMap<u64, Read>);

impl Pages {
    /// Asks the hosts for the answer to a client.
    pub(super) fn ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        snapshot: Option<u64>,
        wanted: Wanted,
    ) {
        let (kind, round) = match wanted {
            Wanted::Page(at) => (Kind::Page { host: at.0 }, SlotRound::at_hosts([at])),
            Wanted::LookUps(requests) => (Kind::LookUps, SlotRound::at_hosts(requests)),
        };
        let mut read = Read { origin, job, kind, snapshot, round, since: facts.now };
        read.round.ask(facts, out, job);
        match read.round.asked.keys().next() {
            Some(&attempt) => _ = self.0.insert(attempt, read),
            None => read.fail(out, true),
        }
    }

    /// The read that waits for the request with this number.
    fn find(&mut self, attempt: u64) -> Option<(u64, &mut Read)> {
        let (first, read) = self.0.range_mut(..=attempt).next_back()?;
        read.round.asked.contains_key(&attempt).then_some((*first, read))
    }

    fn remove(&mut self, attempt: u64) -> Option<Read> {
        let (first, _) = self.find(attempt)?;
        self.0.remove(&first)
    }

    /// A host sends a chunk of an output; returns whether that is for a client.
    pub(super) fn on_output(
        &mut self,
        out: &mut Outbox,
        (attempt, slot): (u64, Slot),
        chunk: (u32, u32),
        bytes: &Bytes,
    ) -> bool {
        let Some((first, read)) = self.find(attempt) else { return false };
        read.round.take(attempt, slot, chunk, bytes.clone());
        if read.round.open.is_empty() {
            read.answer(out);
            self.0.remove(&first);
        }
        true
    }

    /// A host lacks these entries, or else segments in memory. Returns the read and its host if another owner may have them.
    pub(super) fn on_incomplete(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        attempt: u64,
        missing: &[EdgeCoverage],
    ) -> Option<(Read, NodeId)> {
        let read = self.remove(attempt)?;
        let is_gone = |part: &EdgeCoverage| {
            let first = facts.retention.floors(read.job).zip(part.coverage.iter().next());
            part.edge == Edge::JOB
                || first.is_some_and(|(floors, first)| floors.is_gone(part.edge, first))
        };
        match read.kind {
            Kind::Page { host } if !missing.is_empty() && !missing.iter().any(is_gone) => {
                Some((read, host))
            }
            _ => {
                read.fail(out, true);
                None
            }
        }
    }

    /// The rows can't be computed.
    pub(super) fn on_failed(&mut self, out: &mut Outbox, attempt: u64, why: &str) {
        match self.remove(attempt) {
            Some(read @ Read { kind: Kind::LookUps, .. }) => read.answer(out),
            Some(read) => refuse(out, read.origin, ErrorKind::Ended, why),
            None => {}
        }
    }

    pub(super) fn after_restart(&mut self, peer: NodeId) {
        self.0.values_mut().for_each(|read| read.round.give_up_of(|node| node == peer));
    }

    /// Ends the reads whose hosts are lost. The client's node asks the coordinator, which knows what has become of the snapshot.
    pub(super) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        self.0.retain(|_, read| facts.now < read.since + PATIENCE);
        self.0.values_mut().for_each(|read| read.round.ask(facts, out, read.job));
        let broken =
            self.0.extract_if(.., |_, read| read.round.is_broken || read.is_held_up(facts.now));
        broken.for_each(|(_, read)| read.fail(out, false));
    }
}

impl Read {
    /// Whether it has look-ups, and waits no longer for a slow host.
    fn is_held_up(&self, now: Duration) -> bool {
        let patience = if self.round.done.is_empty() { ANY_WITHIN } else { OTHERS_WITHIN };
        self.kind == Kind::LookUps && now >= self.since + patience
    }

    /// Passes on what the hosts have sent.
    fn answer(&self, out: &mut Outbox) {
        if self.kind == Kind::LookUps {
            let found = self.round.outputs::<FoundPages>().unwrap_or_default().concat();
            let response = ClientResponse::Stream(StreamResponse::View(ViewResponse::LookedUp));
            out.answer(self.origin, response, frame::to_postcard(&found));
        } else if let Some((response, tail)) =
            self.round.outputs().ok().and_then(|mut all| all.pop())
        {
            out.answer(self.origin, response, tail);
        }
    }

    /// Tells the client to ask again, or to take a new snapshot if the rows of this one are gone. Look-ups that were not
    /// found learn that when they ask for their own pages.
    pub(super) fn fail(&self, out: &mut Outbox, is_gone: bool) {
        if self.kind == Kind::LookUps {
            return self.answer(out);
        }
        if is_gone && self.snapshot.is_some() {
            let expired = ClientResponse::Stream(StreamResponse::View(ViewResponse::Expired));
            return out.answer(self.origin, expired, Bytes::new());
        }
        let message = "no live node has all rows of the view: start the nodes that are down";
        refuse(out, self.origin, ErrorKind::Unavailable, message);
    }
}
