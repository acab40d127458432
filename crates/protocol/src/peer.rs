//! Messages between nodes. The node's links carry them; the core decides what to send.
//!
//! Each node opens a link to every peer for the messages that it sends: a bidirectional stream that
//! carries [`LinkFrame`]s forward and cumulative acknowledgements back. Messages have sequence
//! numbers per sender. The receiver handles each number once and in order; the sender keeps
//! unacknowledged messages and sends them again after a reconnect.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::access::Access;
use crate::client::{ClientError, ClientRequest, ClientResponse};
use crate::expiry::{ExpireAnswer, Forgotten, Reason};
use crate::limits::PAGE_INTERVALS;
use crate::refill::{DiskStatus, RefillRequest};
use crate::rights::Caller;
use crate::stage::StageMessage;
use crate::stream::{Floors, Holding};
use crate::view::ViewId;
use crate::{Coverage, Edge, EntryKey, JobId, LogId, NodeId, Rules, Slot, SlotSet};

/// First frame in both directions of a link; the sender's [`crate::version::Terms`] are the tail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The cluster's name.
    pub cluster: String,
    /// The sender; must be the node of its certificate.
    pub node: NodeId,
    /// The sender's boot: sequence numbers start again with each boot.
    pub boot: u64,
    /// The log that the sender writes to.
    pub log: LogId,
    /// From the side that sends: the lowest sequence number that it still has. From the other side: the
    /// next number that it expects.
    pub seq: u64,
}

/// A frame of a link; the tail belongs to the message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkFrame {
    /// A message with its sequence number.
    Message {
        /// Grows by one with each message of this sender's boot to this receiver.
        seq: u64,
        /// The message.
        message: PeerMessage,
    },
    /// All messages with lower numbers have been handled.
    Ack {
        /// The next number expected.
        next: u64,
    },
}

impl LinkFrame {
    /// Reads the number of a message from the encoded head of its frame, without decoding the message.
    #[must_use]
    pub fn number_in(head: &[u8]) -> Option<u64> {
        match crate::frame::first_of_postcard::<(u32, u64)>(head) {
            Ok((0, seq)) => Some(seq),
            _ => None,
        }
    }
}

/// Coverage of some slots of an edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EdgeCoverage {
    /// The edge.
    pub edge: Edge,
    /// The slots that it is about.
    pub slots: SlotSet,
    /// The numbers.
    pub coverage: Coverage,
}

/// Cuts coverages into pages, so that each page fits a message.
#[must_use]
pub fn pages(parts: Vec<EdgeCoverage>) -> Vec<Vec<EdgeCoverage>> {
    let (mut pages, mut page, mut room) = (Vec::new(), Vec::new(), PAGE_INTERVALS);
    for mut part in parts {
        while !part.coverage.is_empty() {
            let rest = part.coverage.split_off(room);
            let next = EdgeCoverage { coverage: rest, ..part };
            room -= part.coverage.intervals().len();
            page.push(part);
            if room == 0 {
                pages.push(std::mem::take(&mut page));
                room = PAGE_INTERVALS;
            }
            part = next;
        }
    }
    if !page.is_empty() {
        pages.push(page);
    }
    pages
}

/// The first page of coverages: as much as fits a message.
#[must_use]
pub fn first_page(parts: Vec<EdgeCoverage>) -> Vec<EdgeCoverage> {
    pages(parts).into_iter().next().unwrap_or_default()
}

/// Facts that all members keep in files beside the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// A job is gone for good.
    Forgotten {
        /// The job.
        job: JobId,
        /// The proof that enough members agreed.
        proof: Forgotten,
    },
    /// Tokens and revocations.
    Access(Access),
    /// The members, and the nodes that are gone for good.
    Roster(RosterNews),
    /// Jobs that are gone for good, and whose tombstones share a state file.
    Tombstones(Vec<(JobId, Forgotten)>),
    /// What the sender has promised about the windows and the publishers of a stream.
    Promises {
        /// The stream.
        job: JobId,
        /// The promises and votes, in the core's encoding.
        promises: Bytes,
    },
}

/// A node's list of the members of the cluster. Each member has a generation, which grows with each of
/// its starts; of two values the higher one is newer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterNews {
    /// Members that the sender has on disk.
    pub known: Vec<(NodeId, u64)>,
    /// Nodes that were no members up to this generation: they handed everything over and left, were
    /// forgotten, or joined late.
    pub departed: Vec<(NodeId, u64)>,
    /// Members that joined late, or left and returned, and that enough others had on disk then.
    pub settled: Vec<(NodeId, u64)>,
    /// Hashes of certificates that must not be accepted again.
    pub barred: Vec<u64>,
}

/// A message of one node to another. docs/internals/protocol.md has the rules of their exchanges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerMessage {
    /// Log this entry (encoded in the tail) and answer [`PeerMessage::Stored`] when it is fsynced.
    Store,
    /// Like [`PeerMessage::Store`], for an entry that is only moved or copied: it is no sign of
    /// life of its job.
    Moved,
    /// The entries are fsynced in this log, for these slots.
    Stored {
        /// The log that has them.
        log: LogId,
        /// The stored entries.
        entries: Vec<(EntryKey, SlotSet)>,
    },
    /// The entry was not stored; the sender may try again later.
    NotStored {
        /// The entry.
        key: EntryKey,
        /// The reason.
        reason: NotStored,
    },
    /// The sender holds these entries of a job. The receiver, an owner of these slots, asks for
    /// those it lacks. A large offer comes in [`pages`].
    Offer {
        /// The job.
        job: JobId,
        /// The answers repeat it; the same for all pages.
        round: u64,
        /// What the sender holds.
        held: Vec<EdgeCoverage>,
    },
    /// Answer to a page of an offer: the offered entries that the receiver holds durably. The
    /// answer may need several pages itself, and is repeated when more entries are durable.
    Have {
        /// The job.
        job: JobId,
        /// From the offer.
        round: u64,
        /// Whether this is the end of the first answer to a page.
        done: bool,
        /// The log that has them.
        log: LogId,
        /// What it holds.
        held: Vec<EdgeCoverage>,
    },
    /// The sender holds these jobs, which are done, each with a hash of the coverage of all its
    /// entries. The receiver owns them.
    OfferDone {
        /// The answer repeats it.
        round: u64,
        /// The jobs.
        jobs: Vec<(JobId, u64)>,
    },
    /// Answer to [`PeerMessage::OfferDone`]: the jobs whose entries differ. The receiver holds all
    /// other jobs durably, with the same coverage.
    HaveDone {
        /// From the offer.
        round: u64,
        /// The log that has them.
        log: LogId,
        /// The jobs of which the receiver holds other entries.
        others: Vec<JobId>,
    },
    /// Send these entries if you have them, as [`PeerMessage::Moved`], then
    /// [`PeerMessage::Fetched`].
    Fetch {
        /// The job.
        job: JobId,
        /// The answer repeats it.
        round: u64,
        /// The wanted entries.
        wanted: Vec<EdgeCoverage>,
        /// Whether a job or a client waits for them. If not, the holder sends few at a time.
        urgent: bool,
    },
    /// The sender has sent all it could for a fetch.
    Fetched {
        /// The job.
        job: JobId,
        /// From the fetch.
        round: u64,
        /// How long ago the sender saw a sign of life of the job, in milliseconds; `None` if it
        /// does not know the job.
        idle_ms: Option<u64>,
        /// Whether the sender may have lost entries with its log, and its copies are not restored
        /// yet.
        lost_log: bool,
    },
    /// From the coordinator to every known member: proposes to drop the job. The receiver answers
    /// with [`PeerMessage::Expiring`]; to agree, it first writes that down.
    Expire {
        /// The job.
        job: JobId,
        /// Number of the proposal; the sender never uses it again.
        number: u64,
        /// The reason: a job that a client deletes may have shown signs of life a moment ago.
        reason: Reason,
    },
    /// Answer to [`PeerMessage::Expire`], repeated until the outcome is known.
    Expiring {
        /// The job.
        job: JobId,
        /// From the proposal.
        number: u64,
        /// Whether the receiver agrees.
        answer: ExpireAnswer,
    },
    /// The proposal is withdrawn and will never come into force.
    Withdrawn {
        /// The job.
        job: JobId,
        /// From the proposal.
        number: u64,
    },
    /// The job is gone for good: the receiver drops everything of it.
    Forgotten {
        /// The job.
        job: JobId,
        /// The proof that enough members agreed.
        proof: Forgotten,
    },
    /// A client, a refill or a drain waits until this fact is on disk. The receiver writes it down, and
    /// then answers with [`PeerMessage::Kept`].
    Keep {
        /// The answer repeats it.
        number: u64,
        /// What to write down.
        fact: Box<Fact>,
    },
    /// The fact with this number is on the sender's disk.
    Kept {
        /// From the request.
        number: u64,
    },
    /// The job is done; the tail is the manifest, an entry of the job's log. A node that holds
    /// batches of the job appends the entry to its log and then drops the batches.
    Ended {
        /// The job.
        job: JobId,
    },
    /// The sender holds batches of these jobs, which the receiver coordinates: are they done? Answered with
    /// [`PeerMessage::Ended`] or [`PeerMessage::Forgotten`] for those that are.
    HaveEnded {
        /// The jobs.
        jobs: Vec<JobId>,
    },
    /// The sender holds entries of these jobs, and the receiver was not there a moment ago: were they dropped
    /// meanwhile? Answered with [`PeerMessage::Forgotten`] for those that were.
    HaveForgotten {
        /// The jobs.
        jobs: Vec<JobId>,
    },
    /// From a stream's coordinator to every known member: windows that end by this time get no more
    /// revisions. The receiver writes that down, stores no such revision from then on, and answers with
    /// [`PeerMessage::Retiring`].
    Retire {
        /// The stream.
        job: JobId,
        /// The time, in milliseconds since the Unix epoch.
        before_ms: i64,
        /// From then on, the receiver accepts only publishers with this generation or a later one.
        generation: u32,
        /// The time from which these windows are older than the stream keeps them. A receiver whose clock has not reached it
        /// promises nothing. `None` if nothing retires, or if the sender passes on what it has promised itself.
        due_ms: Option<i64>,
    },
    /// Answer to [`PeerMessage::Retire`]. The tail has the requested time if the receiver had
    /// not promised as much before.
    Retiring {
        /// The stream.
        job: JobId,
        /// The time to which the receiver keeps: the proposed one, or a later one.
        before_ms: i64,
        /// The lowest generation of publishers that it accepts.
        generation: u32,
        /// What it holds of outputs: for each edge, the number behind the last batch.
        outputs: Vec<(Edge, u64)>,
        /// The entries of the job log that open publishers and that it holds, or that it is sending.
        publishers: Coverage,
    },
    /// The sender knew another log of the receiver, or a later state of it: the receiver has lost data.
    LogLost,
    /// To a stream's coordinator: these batches of publishers are on W disks in all slots.
    Committed {
        /// The stream.
        job: JobId,
        /// By publisher's edge.
        batches: Vec<(Edge, Coverage)>,
    },
    /// From a stream's coordinator to every known member: a publisher is gone and has to be sealed. The
    /// receiver writes that down, takes no new batch of it from then on, and answers with
    /// [`PeerMessage::Frozen`]. The tail has the coordinator's ballot, and at last the seal
    /// that it proposes.
    Freeze {
        /// The stream.
        job: JobId,
        /// The publisher's edge.
        edge: Edge,
        /// The first batch of interest.
        from: u64,
        /// The answer repeats it.
        round: u64,
    },
    /// Answer to [`PeerMessage::Freeze`]. The tail has the receiver's vote.
    Frozen {
        /// The stream.
        job: JobId,
        /// The publisher's edge.
        edge: Edge,
        /// From the question.
        round: u64,
        /// What the receiver holds of it.
        held: Vec<EdgeCoverage>,
    },
    /// Windows of a stream are retired: the receiver writes that down and drops the batches below the
    /// floors.
    Retired {
        /// The stream.
        job: JobId,
        /// What is retired.
        floors: Floors,
    },
    /// The sender's roster has changed, or the receiver does not know it.
    Roster(RosterNews),
    /// From the coordinator to an owner of some slots: do this work once the slots are complete.
    Work {
        /// The job.
        job: JobId,
        /// The answers repeat it.
        attempt: u64,
        /// The slots.
        slots: SlotSet,
        /// Declared number of batches per table.
        ends: Vec<u64>,
        /// The work. It says what the tail contains.
        work: Work,
    },
    /// A part of a slot's output; the bytes are the tail.
    Output {
        /// The job.
        job: JobId,
        /// From the request.
        attempt: u64,
        /// The slot.
        slot: Slot,
        /// Number of this part.
        part: u32,
        /// Number of all parts.
        parts: u32,
    },
    /// Some slots can't be finished yet: no live node has these batches.
    Incomplete {
        /// The job.
        job: JobId,
        /// From the request.
        attempt: u64,
        /// The missing batches.
        missing: Vec<EdgeCoverage>,
    },
    /// The work failed, and would fail again.
    WorkFailed {
        /// The job.
        job: JobId,
        /// From the request.
        attempt: u64,
        /// What went wrong.
        message: String,
    },
    /// A client's request, forwarded to the job's coordinator (or to any member, for listings).
    Ask {
        /// The answer repeats it.
        id: u64,
        /// The client.
        caller: Caller,
        /// The request.
        request: Box<ClientRequest>,
    },
    /// Answer to [`PeerMessage::Ask`]; a result chunk is the tail.
    Answer {
        /// From the question.
        id: u64,
        /// The answer.
        response: Box<ClientResponse>,
    },
    /// The sender's tokens and revocations. A node sends them when a link is ready, and when they have
    /// changed.
    Access(Access),
    /// From a mapper to the job's coordinator: asks for the job's specification and admission,
    /// because a client has sent batches. The tail has the [`StreamNeeds`] of a stream.
    JobWanted {
        /// The job.
        job: JobId,
        /// Hash of the client's name ([`crate::client_key`]).
        client: u64,
    },
    /// Answer to [`PeerMessage::JobWanted`]: the specification and the schema sets (postcard
    /// ([`crate::job::JobSpec`], `Vec<(u32, Vec<`[`crate::stream::SchemaFile`]`>)>`) in the tail) if
    /// `admission` says so.
    JobIs {
        /// The job.
        job: JobId,
        /// Whether batches are taken.
        admission: Admission,
    },
    /// From coordinators to the admission node, once a second: jobs that hold a place or want one.
    Admit {
        /// All such jobs of the sender.
        jobs: Vec<PlaceWish>,
    },
    /// Answer to [`PeerMessage::Admit`]: the places of these jobs (0 runs, 1 is next).
    Admitted {
        /// Job and place.
        jobs: Vec<(JobId, u32)>,
    },
    /// An empty message. Its acknowledgement shows that the receiver's data link and loop work.
    Ping,
    /// A message about the stages of a job.  
    Stage(JobId, StageMessage),
    /// From a stream's coordinator, before a query: which batches may have been acknowledged?
    AskHeld {
        /// The stream.
        job: JobId,
        /// The number of the question.
        round: u64,
        /// If the two nodes are a read quorum: the number under which the receiver may answer ahead, in the tail of a
        /// [`PeerMessage::Ask`].
        era: Option<u64>,
    },
    /// Answer to [`PeerMessage::AskHeld`]. The tail says what the sender holds.
    Held {
        /// The stream.
        job: JobId,
        /// From the question.
        round: u64,
    },
    /// How far the sender's disk has come, and whether the sender is recovering.
    DiskStatus(DiskStatus),
    /// From a recovering member to every member, until that answers with [`PeerMessage::Refilled`].
    Refill(RefillRequest),
    /// The sender has done its part of a step of the receiver's refill.
    Refilled {
        /// From the request.
        round: u64,
    },
    /// The tail is a message between the replicas of the catalog.
    Catalog,
    /// From a stream's coordinator to all members, when its views have taken in large batches. It is not answered.
    Pace {
        /// The stream.
        job: JobId,
        /// For each such publisher, the first batch that has to wait for the views.
        limits: Vec<(Edge, u64)>,
    },
    /// A vacuum asks a member to remove from its log all that is below these floors. Answered by [`Self::Purged`].
    Purge {
        /// The stream.
        job: JobId,
        /// Its floors.
        floors: Floors,
    },
    /// The sender's log has nothing below the floors of this time.
    Purged {
        /// The stream.
        job: JobId,
        /// See [`Floors::before_ms`].
        before_ms: i64,
    },
    /// To the catalog's leader, until the map changes: the sender has a map on disk, and all that it held then has enough
    /// copies by the map's next topology.
    Proved {
        /// The map's epoch.
        epoch: u64,
    },
    /// From a stream's coordinator to all members: which contents do they have? Answered by [`Self::Compared`].
    Compare {
        /// The stream.
        job: JobId,
        /// The number of the question.
        round: u64,
        /// The entries. Each item gets its own sums.
        asked: Vec<(Edge, Coverage)>,
    },
    /// What the sender has of those entries.
    Compared {
        /// The stream.
        job: JobId,
        /// From the question.
        round: u64,
        /// Up to two for each item of the question.
        holdings: Vec<Holding>,
    },
    /// The whole outputs of several slots. The tail has each slot with its bytes (postcard).
    Outputs {
        /// The stream.
        job: JobId,
        /// From the request.
        attempt: u64,
    },
    /// A part of the answer to [`Self::Fetch`]: some of the wanted slots are [vacant](crate::entry::EntryHead::vacant).
    Vacant {
        /// The stream.
        job: JobId,
        /// The publisher's edge.
        edge: Edge,
        /// The number of each batch, and its vacant slots.
        batches: Vec<(u64, SlotSet)>,
    },
    /// A message about the shards of a stream's views.
    Shards(JobId, ShardMessage),
}

/// What nodes tell each other about the shards of views. A coordinator *names* all that hosts keep in memory for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardMessage {
    /// From a worker of a fold to a host. The tail has some bytes of a parcel for that host's shards.
    Parcel {
        /// The node that has asked for the fold.
        coordinator: NodeId,
        /// Its name for the fold.
        fold: u64,
        /// What the parcel has.
        cargo: Cargo,
        /// Where these bytes begin.
        offset: u64,
        /// The number of all bytes.
        len: u64,
    },
    /// From a coordinator to its hosts: of all names below a number, it needs only these.
    Retain {
        /// The names.
        names: Coverage,
        /// The number.
        below: u64,
    },
    /// From a host to a coordinator: the host lacks the segments with this name.
    Lost(u64),
    /// From a coordinator to a node that has asked for the snapshot with this id. The tail says where its rows are.
    Lend(u64),
    /// To a coordinator: the sender still reads the snapshot with this id.
    Renew(u64),
    /// From a host that is to scan its shards, to the coordinator that has the snapshot.
    Borrow(Borrowing),
    /// The answer with this ticket. The tail describes the runs, and is empty if the snapshot is gone.
    Share(u64),
    /// From a coordinator to a node that is to send a committed batch. The tail says which.
    Carry(u64),
    /// The answer with this ticket. The tail has the outcome.
    Carried(u64),
    /// From a coordinator, instead of the answer with this id. The tail says which workers have the wanted events.
    Refer(u64),
    /// From that coordinator, if the workers may have copies that do not count. The node asks again.
    Recall(u64),
}

/// What a [`ShardMessage::Parcel`] has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cargo {
    /// The partial states of these slots.
    Partials(SlotSet),
    /// The segments that a coordinator has made of a small fold.
    Segments,
}

/// Asks which runs some shards of a view have in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Borrowing {
    /// Names the answer.
    pub ticket: u64,
    /// The id of the snapshot.
    pub snapshot: u64,
    /// The view.
    pub view: ViewId,
    /// The shards.
    pub shards: SlotSet,
    /// The least and the greatest window that is read.
    pub windows: (i64, i64),
}

/// A job that holds a place in the queue or wants one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceWish {
    /// The job.
    pub job: JobId,
    /// Hash of the name of the client that sent the job's batches last; 0 if it is not known.
    pub client: u64,
    /// Time of submission, in milliseconds since the Unix epoch.
    pub submitted_ms: u64,
    /// Whether it holds a place.
    pub running: bool,
}

/// Why an entry was not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotStored {
    /// The disk is at its reserve.
    Full,
    /// The job is gone for good.
    Forgotten,
    /// The ledger holds the same entry with other content: a changed dataset, or a number that was used twice.
    Conflict,
    /// The job's time to live is over at this node, and the members are deciding about it.
    Expiring,
    /// The job is done, and its batches were dropped.
    Ended,
    /// A revision of a window that gets no more revisions.
    Retired,
    /// A batch of a publisher that is sealed, or is being sealed.
    Frozen,
    /// More than this number of bytes of batches wait for the disk.
    Behind(u64),
    /// The index of the log takes more than this number of bytes of memory.
    Crowded(u64),
}

impl NotStored {
    /// What the node lacks, as the end of a sentence that says what to do; `None` if more room would
    /// not help.
    #[must_use]
    pub fn lack(self) -> Option<String> {
        match self {
            Self::Full => Some("its disk is full: free space there".to_owned()),
            Self::Behind(limit) => Some(format!(
                "its disk does not keep up: more than {} MiB of batches wait for it",
                limit >> 20
            )),
            Self::Crowded(limit) => Some(format!(
                "its index of batches has more than {} MiB of memory: let jobs end, delete some, or \
                 raise its memory_mib",
                limit >> 20
            )),
            _ => None,
        }
    }
}

/// The work of an owner on its complete slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Fold some windows of a stream; the tail contains the windows, and the batches with events in
    /// them.
    Windows,
    /// Only complete some batches of a stream; the tail names them (postcard, edge and coverage).
    Complete,
    /// Send the events of some batches of a stream; the tail names them (postcard, edge and coverage). An
    /// optional time may follow: only earlier events are wanted.
    Events,
    /// Compute the stage with this number, for the partitions that the slots name. The tail lists the
    /// [producers](crate::stage::Producer) of its input. The job's rules and specification may follow.
    Stage(u8),
    /// Fold some batches of a stream into its views; the tail names both.
    Views,
    /// The same, but partial states and blocks go straight to the nodes that keep them. The tail also says where that is.
    Direct,
    /// Work of a host on its shards of a view; the tail describes it. The output is that of the first slot.
    Shards,
}

/// Whether a job's batches are accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admission {
    /// Yes, and they are mapped by these rules.
    Running(Rules),
    /// Not yet.
    Queued {
        /// Place in the queue.
        position: u32,
    },
    /// No: the job has ended.
    Ended(ClientError),
    /// The coordinator does not know the job.
    Unknown,
    /// The answer to [`StreamNeeds`]. The tail has only the schema sets that it lists.
    Stream(StreamAdmission),
}

/// What a mapper has to know for the batches of a stream that wait there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamNeeds {
    /// The schema sets that they name.
    pub sets: Vec<u32>,
    /// The edges of their publishers.
    pub publishers: Vec<Edge>,
}

/// What a stream's coordinator tells a mapper.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamAdmission {
    /// The rules by which its plan is read.
    pub rules: Rules,
    /// The rules of the needed schema sets that are in force.
    pub sets: Vec<(u32, Rules)>,
    /// The needed publishers that were opened.
    pub publishers: Vec<Edge>,
    /// Why the stream takes no events now, if it takes none.
    pub held: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::HEAD_BYTES;

    /// Every second number, `numbers` in all, near the highest possible number.
    fn gaps(numbers: u64) -> Coverage {
        let mut coverage = Coverage::default();
        let first = crate::limits::NUMBERS - 2 * numbers;
        (0..numbers).for_each(|n| coverage.insert_range(first + 2 * n, first + 2 * n + 1));
        coverage
    }

    #[test]
    fn pages_fit_a_message_and_say_all() {
        let part = |table: usize, coverage: &Coverage| {
            let edge = Edge::table(table);
            EdgeCoverage { edge, slots: SlotSet::ALL, coverage: coverage.clone() }
        };
        assert!(pages(Vec::new()).is_empty());
        let coverage = gaps(70_000);
        let all: Vec<_> = (0..3).map(|table| part(table, &coverage)).collect();
        let pages = pages(all);
        assert_eq!(pages.len(), 7);
        let mut heard = vec![Coverage::default(); 3];
        for held in pages {
            for part in &held {
                heard[part.edge.as_table().unwrap()].union(&part.coverage);
            }
            let offer = PeerMessage::Offer { job: JobId(u128::MAX), round: u64::MAX, held };
            let bytes = postcard::to_vec(&LinkFrame::Message { seq: u64::MAX, message: offer });
            assert!(bytes.unwrap().len() < HEAD_BYTES);
        }
        assert!(heard.iter().all(|heard| *heard == coverage));
        // The most parts that one page can have.
        let many = (0..PAGE_INTERVALS).map(|_| part(63, &gaps(1))).collect();
        let pages = super::pages(many);
        assert_eq!(pages.len(), 1);
        assert!(postcard::to_vec(&pages[0]).unwrap().len() < HEAD_BYTES);
    }
}
