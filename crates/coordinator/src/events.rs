//! Clients that read the events of a stream, or ask which batches are complete. The owners of all slots
//! close their gaps, and then send what they have of these batches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Origin, Outbox};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind, TableCoverage};
use cortado_protocol::limits::CLIENT_FRAME_BYTES;
use cortado_protocol::outbox::Found;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::{StoredEvent, StreamResponse};
use cortado_protocol::{Coverage, Edge, JobId, META_SLOT, NodeId, PartOf, Slot, SlotSet, frame};
use serde::{Deserialize, Serialize};

use super::reading;
use crate::errors::refuse;
use crate::slot_round::SlotRound;

mod referral;

/// Most batches in one answer.
const BATCHES: u16 = 64;
/// Most clients that are served at the same time.
const CLIENTS: usize = 16;
/// Most searches at the same time.
const SEARCHES: usize = 1_024;
/// Time after which the client has to ask again.
const PATIENCE: Duration = Duration::from_secs(20);

/// A client's request.
struct Read {
    job: JobId,
    edge: Edge,
    slots: SlotRound,
    wanted: RequestKind,
    since: Duration,
    /// Whether the stream's coordinator waits for it, and no client.
    for_stream: bool,
    /// Whether a coordinator has [referred](referral) it to this node.
    is_referred: bool,
    /// The slots in which all members lack some of its batches.
    lost_slots: SlotSet,
}

/// The kinds of requests.
#[derive(Serialize, Deserialize)]
enum RequestKind {
    /// The events of the batches from `from` up to `next`. Slots that no owner could complete are left out: a
    /// batch that was not acknowledged may be missing there.
    Events { from: u64, next: u64, prefix: u64, gone: u64, left_out: SlotSet },
    /// A search of ids.
    Search,
    /// One slot of a part.
    Part,
    /// The batches that are complete in all slots, on W nodes each: the nodes that confirmed that, and the
    /// number of owners of each slot that were asked.
    Whole { there: TableCoverage, holders: BTreeMap<Slot, BTreeSet<NodeId>>, turns: usize },
}

/// The requests for events and for complete batches that wait for the owners of slots.
#[derive(Default)]
pub(super) struct Reads {
    all: BTreeMap<Origin, Read>,
    /// The requests that this coordinator has referred to their clients' nodes, each with its stream and the time.
    referred: BTreeMap<Origin, (JobId, Duration)>,
    /// Answers for the coordinators of streams: which batches of a publisher are complete, if that could be
    /// found out.
    pub(super) checked: Vec<(JobId, Edge, Option<Coverage>)>,
    /// The searches that have ended.
    pub(super) searched: Vec<Searched>,
}

/// The end of a search of ids.
pub(super) struct Searched {
    pub(super) job: JobId,
    pub(super) id: u64,
    pub(super) outcome: Result<Found, ClientError>,
}

impl Reads {
    /// A client requests the events of some batches. Returns the answer if there is one now.
    pub(super) fn begin(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        (edge, from, batches): (Edge, u64, u16),
    ) -> Option<ClientResponse> {
        if let Some(floors) = facts.retention.floors(job)
            && floors.parts(PartOf::Events).next().is_some()
            && (floors.is_over(edge) || from < facts.ledger.floor(job, edge))
        {
            return Some(compacted());
        }
        if facts.ledger.is_over(job, edge) {
            let response = StreamResponse::Events { next: from, prefix: from, lost: 0, gone: 0 };
            return Some(ClientResponse::Stream(response));
        }
        let (prefix, _) = reading::beyond_gap(facts, job, edge);
        let gone = facts.ledger.floor(job, edge).saturating_sub(from);
        let from = from + gone;
        let next = prefix.min(from.saturating_add(u64::from(batches.clamp(1, BATCHES))));
        if next <= from {
            let response = StreamResponse::Events { next: from, prefix, lost: 0, gone };
            return Some(ClientResponse::Stream(response));
        }
        let slots = slots_of(facts, job);
        let batches = facts.not_void(job, edge, Coverage::range(from, next));
        let slots = SlotRound::events(slots, edge, &batches);
        let wanted = RequestKind::Events { from, next, prefix, gone, left_out: SlotSet::EMPTY };
        self.refer_or_ask(facts, out, origin, Read::new(facts, job, edge, slots, wanted))
    }

    /// A client requests a slot of a part. Returns the answer if there is one now.
    pub(super) fn begin_part(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        (edge, slot): (Edge, Slot),
    ) -> Option<ClientResponse> {
        if edge.holds() != Some(PartOf::Events) || !slots_of(facts, job).contains(slot) {
            let message = "no part of the stream has such a slot";
            return Some(ClientResponse::error(ErrorKind::BadInput, message));
        }
        if facts.ledger.floor(job, edge) > 0 {
            return Some(compacted());
        }
        let slots = SlotRound::events(SlotSet::one(slot), edge, &Coverage::range(0, 1));
        self.refer_or_ask(facts, out, origin, Read::new(facts, job, edge, slots, RequestKind::Part))
    }

    /// A client asks which batches are complete in all slots, so that it sends the others. Returns the
    /// answer if there is one now.
    pub(super) fn check(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        (edge, from): (Edge, u64),
    ) -> Option<ClientResponse> {
        let there = facts.coverage((job, edge), from, None);
        if there.batches.is_empty() {
            return Some(ClientResponse::Coverage(there));
        }
        self.ask(facts, out, origin, Read::whole_of(facts, (job, edge), there))
    }

    /// Begins a search of ids, if there is room. Returns the number under which it ends.
    pub(super) fn search(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        slots: SlotRound,
    ) -> Option<u64> {
        let read = Read::new(facts, job, Edge::JOB, slots, RequestKind::Search);
        let read = Read { for_stream: true, ..read };
        let id = out.fresh_id();
        self.ask(facts, out, (facts.config.node, id), read).is_none().then_some(id)
    }

    /// Checks for a stream's coordinator which batches are complete in all slots.
    pub(super) fn check_for_stream(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        (edge, batches): (Edge, &Coverage),
    ) {
        let from = batches.intervals().first().map_or(0, |(start, _)| *start);
        let mut there = facts.coverage((job, edge), from, None);
        there.batches.retain(|(number, _)| batches.contains(*number));
        if there.batches.is_empty() {
            return self.checked.push((job, edge, Some(Coverage::default())));
        }
        let mut read = Read { for_stream: true, ..Read::whole_of(facts, (job, edge), there) };
        read.slots.ask(facts, out, job);
        self.all.insert((facts.config.node, out.fresh_id()), read);
    }

    fn ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        mut read: Read,
    ) -> Option<ClientResponse> {
        let is_search = |read: &Read| matches!(read.wanted, RequestKind::Search);
        let alike = self.all.values().filter(|other| is_search(other) == is_search(&read)).count();
        if alike >= if is_search(&read) { SEARCHES } else { CLIENTS } {
            let message = "many clients read events: try again";
            return Some(ClientResponse::error(ErrorKind::Unavailable, message));
        }
        read.slots.ask(facts, out, read.job);
        self.all.insert(origin, read);
        None
    }

    /// A worker sends a chunk of a slot's events.
    pub(super) fn on_output(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt, slot): (JobId, u64, Slot),
        chunk: (u32, u32),
        bytes: &Bytes,
    ) {
        for read in self.all.values_mut().filter(|read| read.job == job) {
            if let RequestKind::Whole { holders, .. } = &mut read.wanted
                && let Some(asked) = read.slots.asked.get(&attempt)
                && asked.slots.contains(slot)
            {
                holders.entry(slot).or_default().insert(asked.node);
            }
            read.slots.take(attempt, slot, chunk, bytes.clone());
        }
        self.finish(facts, out);
    }

    /// Answers the requests that are complete. If fewer than W nodes have a batch, the next owners are
    /// asked, which fetch it.
    fn finish(&mut self, facts: &Facts, out: &mut Outbox) {
        for read in self.all.values_mut().filter(|read| read.slots.open.is_empty()) {
            let Read { job, edge, slots, wanted, .. } = read;
            let RequestKind::Whole { there, holders, turns } = wanted else { continue };
            let few = held_by_few(facts, holders);
            // All owners are asked at most once. If fewer than W of them answer, the client asks
            // again later.
            if !few.is_empty() && *turns < facts.replicas() {
                *slots = SlotRound::complete(few, *turns, *edge, &there.coverage());
                *turns += 1;
                slots.ask(facts, out, *job);
            }
        }
        // Events that do not fit an answer are dropped.
        let done =
            |_: &Origin, read: &mut Read| read.slots.open.is_empty() || !fits(read.slots.bytes);
        for (origin, read) in self.all.extract_if(.., done) {
            if matches!(read.wanted, RequestKind::Search) {
                self.searched.push(Searched { job: read.job, id: origin.1, outcome: read.found() });
            } else if read.for_stream {
                self.checked.push((read.job, read.edge, read.whole(facts)));
            } else {
                read.finish(facts, out, origin);
            }
        }
    }

    /// A worker can't complete its slots. That `is_proof` of a loss only if all members have answered it. The next tick asks
    /// the next owners. Asking at once would never end on a node that is alone, because it is its own worker.
    pub(super) fn on_incomplete(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        attempt: u64,
        lacks: &[EdgeCoverage],
        is_proof: bool,
    ) {
        for read in self.all.values_mut() {
            let Some(lacking) = read.slots.pass_on(attempt, lacks).filter(|_| !read.is_referred)
            else {
                continue;
            };
            match &mut read.wanted {
                // The client asks again, and then learns if the part is gone.
                RequestKind::Part | RequestKind::Search => {
                    read.since = read.since.min(facts.now.saturating_sub(PATIENCE / 2))
                }
                // A slot is left out once all its owners were asked.
                RequestKind::Events { from, next, left_out, .. } => {
                    let gone = lacking.and(read.slots.turns.exhausted(facts));
                    if is_proof && *next == *from + 1 {
                        read.lost_slots = read.lost_slots.or(lacking);
                    }
                    if gone.is_empty() || *next == *from + 1 {
                        *left_out = left_out.or(gone);
                        read.slots.leave_out(gone);
                    } else {
                        // The other batches may be whole in that slot.
                        *next = *from + 1;
                        let batch =
                            facts.not_void(read.job, read.edge, Coverage::range(*from, *next));
                        read.slots =
                            SlotRound::events(slots_of(facts, read.job), read.edge, &batch);
                    }
                }
                // Incomplete batches are dropped from the question, and it is asked again for the
                // others.
                RequestKind::Whole { there, holders, turns } => {
                    let before = there.batches.len();
                    for part in lacks.iter().filter(|part| part.edge == read.edge) {
                        there.batches.retain(|(number, _)| !part.coverage.contains(*number));
                    }
                    if there.batches.len() < before {
                        let all = match there.batches.is_empty() {
                            true => SlotSet::EMPTY,
                            false => slots_of(facts, read.job),
                        };
                        read.slots = SlotRound::complete(all, 0, read.edge, &there.coverage());
                        (*holders, *turns) = (BTreeMap::new(), 1);
                        read.slots.ask(facts, out, read.job);
                    }
                }
            }
        }
        self.finish(facts, out);
    }

    /// Work on slots fails on every worker.
    pub(super) fn on_work_failed(&mut self, out: &mut Outbox, attempt: u64, why: &str) {
        let failed = |_: &Origin, read: &mut Read| read.slots.give_up(attempt);
        for (origin, read) in self.all.extract_if(.., failed) {
            match read.wanted {
                RequestKind::Search => {
                    let outcome = Err(ClientError::ended(why));
                    self.searched.push(Searched { job: read.job, id: origin.1, outcome });
                }
                _ if read.for_stream => self.checked.push((read.job, read.edge, None)),
                // The events of several batches may take too much memory.
                RequestKind::Events { from, next, prefix, gone, .. } if next - from > 1 => {
                    ask_for_fewer(out, origin, from, (prefix, gone));
                }
                _ => refuse(out, origin, ErrorKind::Ended, why),
            }
        }
    }

    /// Requests to these nodes are lost: those about one job, or about all jobs.
    pub(super) fn give_up_of(&mut self, job: Option<JobId>, gone: impl Fn(NodeId) -> bool) {
        for read in self.all.values_mut().filter(|read| job.is_none_or(|job| job == read.job)) {
            read.slots.give_up_of(&gone);
        }
    }

    /// Repeats the requests that are due, and gives up those whose time is over.
    pub(super) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        self.referred.retain(|_, (_, since)| facts.now < *since + PATIENCE);
        let late = |_: &Origin, read: &mut Read| {
            let is_in_vain = if read.is_referred {
                read.slots.is_broken
            } else {
                !facts.is_coordinator(read.job)
            };
            is_in_vain || facts.now >= read.since + PATIENCE
        };
        for (origin, read) in self.all.extract_if(.., late) {
            // Its query has a shorter patience.
            if matches!(read.wanted, RequestKind::Search) {
                continue;
            }
            if read.for_stream {
                self.checked.push((read.job, read.edge, None));
                continue;
            }
            let message = "the events could not be read in time: try again";
            refuse(out, origin, ErrorKind::Unavailable, message);
        }
        for read in self.all.values_mut() {
            read.slots.ask(facts, out, read.job);
        }
    }

    /// In case of doubt, some owner may send a copy that does not count. So the clients that wait for events or their hashes ask again.
    pub(super) fn refuse_events(
        &mut self,
        out: &mut Outbox,
        job: JobId,
        doubt: impl Fn() -> Option<String>,
    ) {
        let has_reads = !(self.all.is_empty() && self.referred.is_empty());
        let Some(why) = has_reads.then(doubt).flatten() else { return };
        self.recall(out, job);
        self.all.retain(|origin, read| {
            let has_contents =
                matches!(read.wanted, RequestKind::Events { .. } | RequestKind::Whole { .. });
            if read.job != job || read.for_stream || !has_contents {
                return true;
            }
            refuse(out, *origin, ErrorKind::Unavailable, &why);
            false
        });
    }

    /// The job was dropped.
    pub(super) fn forget(&mut self, out: &mut Outbox, job: JobId) {
        for (origin, _) in self.all.extract_if(.., |_, read| read.job == job && !read.for_stream) {
            refuse(out, origin, ErrorKind::NotFound, "the stream was dropped");
        }
    }
}

impl Read {
    /// A request of a client that begins now.
    fn new(facts: &Facts, job: JobId, edge: Edge, slots: SlotRound, wanted: RequestKind) -> Self {
        let (since, lost_slots) = (facts.now, SlotSet::EMPTY);
        Self { job, edge, slots, wanted, since, for_stream: false, is_referred: false, lost_slots }
    }

    /// A check which of the batches on this node are complete in all slots.
    fn whole_of(facts: &Facts, (job, edge): (JobId, Edge), there: TableCoverage) -> Self {
        let slots = SlotRound::complete(slots_of(facts, job), 0, edge, &there.coverage());
        let wanted = RequestKind::Whole { there, holders: BTreeMap::new(), turns: 1 };
        Self::new(facts, job, edge, slots, wanted)
    }

    /// The batches that are complete in all slots, on W nodes each.
    fn whole(&self, facts: &Facts) -> Option<Coverage> {
        match &self.wanted {
            RequestKind::Whole { there, holders, .. } if held_by_few(facts, holders).is_empty() => {
                Some(there.coverage())
            }
            _ => None,
        }
    }

    /// What all slots of a search have found.
    fn found(&self) -> Result<Found, ClientError> {
        let unread = || ClientError::unavailable("a slot's ids could not be read: try again");
        let found = self.slots.outputs::<Found>().ok().filter(|_| self.slots.open.is_empty());
        let mut all = Found::default();
        found.ok_or_else(unread)?.into_iter().for_each(|of_slot| all.add(0, of_slot));
        Ok(all)
    }

    fn finish(self, facts: &Facts, out: &mut Outbox, origin: Origin) {
        match self.wanted {
            // Its stream answers.
            RequestKind::Search => {}
            RequestKind::Part => {
                let delta = self.slots.done.into_values().next().unwrap_or_default();
                out.answer(origin, ClientResponse::Stream(StreamResponse::Part), delta);
            }
            RequestKind::Events { from, prefix, gone, .. } if !fits(self.slots.bytes) => {
                ask_for_fewer(out, origin, from, (prefix, gone));
            }
            RequestKind::Events { from, next, prefix, gone, left_out } => {
                let mut parts = self.slots.done;
                let counts = parts.remove(&META_SLOT).unwrap_or_default();
                let parts: Vec<Bytes> = parts.into_values().collect();
                let lost = if left_out.is_empty() { 0 } else { lacking(&counts, &parts) };
                if !left_out.is_empty() && facts.ledger.floor(self.job, self.edge) > from {
                    let message = "batches were retired meanwhile: try again";
                    return refuse(out, origin, ErrorKind::Unavailable, message);
                }
                // Without the summaries the number of events is unknown. This node had them when it was
                // asked. If it does not have them any more, the next answer ends before these batches.
                let is_unknown = left_out.contains(META_SLOT);
                let is_proved = facts.away() == 0 && self.lost_slots.contains_all(left_out);
                if is_unknown || lost > 0 && !is_proved {
                    let message = match is_unknown && facts.away() == 0 {
                        true => {
                            "no node could read the summary of these batches just now: try again"
                        }
                        false => "events are only on nodes that do not answer: try again",
                    };
                    return refuse(out, origin, ErrorKind::Unavailable, message);
                }
                let response = StreamResponse::Events { next, prefix, lost, gone };
                let tail = frame::to_postcard(&parts);
                out.answer(origin, ClientResponse::Stream(response), tail);
            }
            RequestKind::Whole { holders, .. } if !held_by_few(facts, &holders).is_empty() => {
                let message = "too few nodes have the batches: try again";
                refuse(out, origin, ErrorKind::Unavailable, message);
            }
            RequestKind::Whole { mut there, .. } => {
                match facts.seal(self.job, self.edge) {
                    Some(seal) => there.batches.retain(|(number, _)| seal.counts(*number)),
                    None if facts.is_closed(self.job, self.edge) => {
                        let message =
                            "the publisher was silent for long, and is being sealed: try again";
                        return refuse(out, origin, ErrorKind::Unavailable, message);
                    }
                    None => {}
                }
                out.answer(origin, ClientResponse::Coverage(there), Bytes::new());
            }
        }
    }
}

/// The answer to a reader whose batches or parts have gone into other parts.
fn compacted() -> ClientResponse {
    let message = "these events were compacted meanwhile: run the command again, with the program `cortado` of this release";
    ClientResponse::error(ErrorKind::Conflict, message)
}

/// The slots that too few nodes have confirmed to be complete.
fn held_by_few(facts: &Facts, holders: &BTreeMap<Slot, BTreeSet<NodeId>>) -> SlotSet {
    let few = holders.iter().filter(|(_, nodes)| !facts.suffice(nodes.iter().copied()));
    few.map(|(slot, _)| *slot).collect()
}

/// Whether parts of this size fit an answer to a client, with their headers.
fn fits(bytes: usize) -> bool {
    bytes < CLIENT_FRAME_BYTES - (64 << 10)
}

/// Answers without batches, although there are some: the client has to ask for fewer.
fn ask_for_fewer(out: &mut Outbox, origin: Origin, from: u64, (prefix, gone): (u64, u64)) {
    let response = StreamResponse::Events { next: from, prefix, lost: 0, gone };
    out.answer(origin, ClientResponse::Stream(response), Bytes::new());
}

/// How many events are missing in the slots' parts, compared with the summaries of the batches.
fn lacking(counts: &Bytes, parts: &[Bytes]) -> u64 {
    let counts: Vec<(u64, u32)> = frame::from_postcard(counts).unwrap_or_default();
    let valid = counts.iter().map(|(_, valid)| u64::from(*valid)).sum::<u64>();
    let events = |part: &Bytes| {
        StoredEvent::decode_all(part)
            .map_or(0, |events| events.iter().filter(|event| !event.raw.is_empty()).count() as u64)
    };
    valid.saturating_sub(parts.iter().map(events).sum())
}

/// All slots of a stream, with the meta slot.
fn slots_of(facts: &Facts, job: JobId) -> SlotSet {
    let slots = facts.jobs.get(job).map_or(0, |log| log.slots(&facts.config));
    SlotSet::first(usize::from(slots)).or(SlotSet::META)
}
