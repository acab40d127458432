//! Streams: jobs without an end, whose batches publishers send as long as they like.
//!
//! A stream is a job with a plan that has a `[stream]` table and no tables of files. Each publisher
//! numbers its batches on an edge of its own ([`crate::Edge::publisher`]). The stream's coordinator
//! publishes outputs on an edge of its own ([`crate::Edge::output`]).

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::epochs::Arrival;
use crate::outbox::{Found, OutboxRequest};
use crate::view::{ViewRequest, ViewResponse};
use crate::{Coverage, Edge, NodeId, PartOf, Rules, Slot, frame};

mod contents;
mod digest;
mod late;
mod place;
mod rows;
mod seed;
mod stall;
mod vacuum;

pub use contents::{Content, Holding, Verdict};
pub use digest::Digest;
pub use late::{Lateness, RetirementHold};
pub use place::Place;
pub use rows::{Cursor, GOES_ON, Row, RowPages};
pub use seed::WebhookSeed;
pub use stall::{Stall, StallCause};
pub use vacuum::{LetterFilter, Vacuum, Vacuumed};

pub use crate::late_times::{LateSpan, LateTimes};

/// The part of a batch's head that only batches of events have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamHeader {
    /// The publisher's name.
    pub publisher: String,
    /// The generation of its edge.
    pub generation: u32,
    /// The schema set that the events are validated with.
    pub schema_set: u32,
    /// No later batch of this edge has an event older than this (milliseconds since the Unix
    /// epoch). A promise that may be broken: an older event is late.
    pub low_watermark_ms: i64,
    /// The publisher's clock, in milliseconds since the Unix epoch.
    pub sent_at_ms: i64,
    /// Whether this is the last batch of the edge.
    pub last: bool,
}

impl StreamHeader {
    /// The edge of the batch.
    #[must_use]
    pub fn edge(&self) -> Edge {
        Edge::publisher(&self.publisher, self.generation)
    }
}

/// One generation of a publisher, as an entry of the job log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publisher {
    /// Its name.
    pub name: String,
    /// Counts the times that it was opened after it had ended, from 0.
    pub generation: u32,
    /// When it was opened, by its own clock, in milliseconds since the Unix epoch.
    pub opened_ms: i64,
    /// Whether it imports old data: windows do not wait for it, but their retirement does.
    pub backfill: bool,
    /// The schema set that its batches name if they can be made again: then they are the same as before.
    pub schema_set: u32,
    /// Batches of its source that earlier generations have delivered. The highest bit marks a source that is cut into large batches.
    pub skip: u64,
}

impl Publisher {
    /// The bit of [`Publisher::skip`] that marks a bulk publisher.
    const BULK: u64 = 1 << 63;

    /// Whether it cuts its source into large batches. All generations of one source agree on that.
    #[must_use]
    pub fn is_bulk(&self) -> bool {
        self.skip & Self::BULK != 0 && !self.edge().is_statement()
    }

    /// The same as a bulk publisher.
    #[must_use]
    pub fn bulk(self) -> Self {
        Self { skip: self.skip | Self::BULK, ..self }
    }

    /// The batches of its source that earlier generations have delivered.
    #[must_use]
    pub const fn skipped(&self) -> u64 {
        self.skip & !Self::BULK
    }

    /// The same behind so many batches of its source.
    #[must_use]
    pub fn skipping(self, batches: u64) -> Self {
        Self { skip: self.skip & Self::BULK | batches, ..self }
    }

    /// The edge of its batches.
    #[must_use]
    pub fn edge(&self) -> Edge {
        Edge::publisher(&self.name, self.generation)
    }

    /// The publisher of a stream's outbox that follows the one with this generation. No catalog has used its edge at this
    /// version, which it keeps as its `skip`.
    #[must_use]
    pub fn of_outbox(after: Option<u32>, unused_at: u64) -> Self {
        let generation = after.map_or(Edge::FIRST_OUTBOX, |after| after.saturating_add(1));
        let name = Edge::sql_publisher(Edge::SQL_PUBLISHERS - 1);
        Self { name, generation, backfill: true, skip: unused_at, ..Self::default() }
    }
}

/// A file of a schema set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchemaFile {
    /// Its name, for example `envelope.json`.
    pub name: String,
    /// A JSON Schema.
    pub text: String,
}

/// A client's request about a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamRequest {
    /// Asks for the status of the stream. Answered by [`StreamResponse::Status`], with [`StreamStatus::tail`].
    Status,
    /// Puts a schema set in force: the rules of the batches that name it, its number, which is one more than the newest
    /// one's, and its files. Answered by the job's status once it is durable.
    PutSchemas(Rules, u32, Vec<SchemaFile>),
    /// Opens the edge of a publisher. Answered by the job's status once it is durable.
    Open(Publisher),
    /// Asks for the newest schema set. Answered by [`StreamResponse::Schemas`].
    Schemas,
    /// Ends the stream once all publishers have ended. Answered by the job's status once that is
    /// durable.
    Stop,
    /// Asks which batches of an edge have arrived. Answered by
    /// [`crate::client::ClientResponse::Coverage`].
    Coverage {
        /// The edge of a publisher.
        edge: Edge,
        /// The first batch number of interest.
        from: u64,
        /// Whether only batches count that are complete in all slots. After a power cut everywhere, a
        /// batch that was not acknowledged may be there in part.
        whole: bool,
    },
    /// Asks for published rows. Answered by [`StreamResponse::Rows`] with the rows as tail
    /// (postcard, `Vec<`[`Row`]`>`).
    Rows {
        /// The output's name.
        output: String,
        /// The client's position; empty for the beginning.
        after: Cursor,
    },
    /// Asks for an event that is not counted. Answered by [`StreamResponse::Dead`] with the line as
    /// tail.
    Dead(Place),
    /// Asks for the valid events of some batches, copies and contradictions among them. Answered by
    /// [`StreamResponse::Events`].
    Events {
        /// The edge of a publisher.
        edge: Edge,
        /// The first batch.
        from: u64,
        /// How many batches.
        batches: u16,
    },
    /// Asks which batches an output batch includes. Answered by [`StreamResponse::Cut`].
    Cut {
        /// The edge of the coordinator that published it.
        edge: Edge,
        /// Its number.
        batch: u64,
    },
    /// Sends a row to the webhook of its output again. Answered by [`StreamResponse::Sending`].
    Deliver(Place),
    /// Asks for the position before the newest rows. Answered by [`StreamResponse::Rows`] without
    /// rows.
    Latest {
        /// The number of newest windows whose rows are wanted.
        windows: u16,
    },
    /// Like [`StreamRequest::Schemas`], for the set with this number.
    SchemaSet(u32),
    /// Lets a suspended or disputed stream go on, or the webhooks of a restored one. Answered by the job's status once that is durable.
    Resume,
    /// A request about views, for a stream that has columns.
    View(ViewRequest),
    /// Asks which parts the stream has. Answered by [`StreamResponse::Parts`].
    Parts,
    /// Asks for a slot of a part. Answered by [`StreamResponse::Part`].
    Part(Edge, Slot),
    /// Begins a vacuum, or asks for its outcome. Answered by [`StreamResponse::Vacuumed`].
    Vacuum(Vacuum),
    /// Gives the stream another name. Answered by the job's status once that is durable.
    Rename(String),
    /// Answered by [`ClientResponse::Chunk`](crate::client::ClientResponse::Chunk), with an
    /// [`Image`](crate::backup::Image) as tail.
    Image,
    /// A request of a transaction.
    Outbox(OutboxRequest),
    /// Asks for the secret that signs the requests to this output's webhook, if that names none. Answered by
    /// [`ClientResponse::Chunk`](crate::client::ClientResponse::Chunk), with the secret as tail.
    WebhookSecret(String),
}

/// A node's answer about a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamResponse {
    /// To [`StreamRequest::Status`].
    Status(Box<StreamStatus>),
    /// To [`StreamRequest::Schemas`].
    Schemas {
        /// Its number.
        set: u32,
        /// Its files.
        files: Vec<SchemaFile>,
        /// The rules of the batches that name it.
        rules: Rules,
    },
    /// To [`StreamRequest::Rows`].
    Rows {
        /// Whether no more rows will come.
        ended: bool,
        /// The client's position after these rows, which may be further than the last of them.
        cursor: Cursor,
        /// Output batches before these rows that the client has not read, and that are retired.
        gone: u64,
    },
    /// To [`StreamRequest::Dead`].
    Dead {
        /// The reason why it is not counted.
        reason: String,
        /// Where in the event the reason is: a JSON Pointer (RFC 6901), or nothing.
        path: String,
    },
    /// To [`StreamRequest::Events`], with one tail: for each slot the bytes (postcard,
    /// `Vec<`[`bytes::Bytes`]`>`) of its events (postcard, `Vec<`[`StoredEvent`]`>`).
    Events {
        /// The batch after those in the answer. If it is the requested one although there are batches behind
        /// it, the events of this many batches do not fit one answer.
        next: u64,
        /// Batches of the edge that are durable without a gap.
        prefix: u64,
        /// Valid events of these batches that are on no disk any more, although no member is away. They
        /// belong to batches that were never acknowledged.
        lost: u64,
        /// Requested batches that are retired, counted from the first one.
        gone: u64,
    },
    /// To [`StreamRequest::Cut`].
    Cut {
        /// Edges of publishers of earlier generations that are not listed are included completely.
        generation: u32,
        /// Number of batches on these edges.
        over: u64,
        /// Number of included batches of each other edge.
        edges: Vec<(Edge, u64)>,
    },
    /// To [`StreamRequest::Deliver`]: the row is being sent.
    Sending,
    /// To [`StreamRequest::View`].
    View(ViewResponse),
    /// To [`StreamRequest::Parts`].
    Parts {
        /// They list the parts, and the first batch of each publisher that is in none.
        floors: Option<Floors>,
        /// The stream's number of slots.
        slots: u8,
    },
    /// To [`StreamRequest::Part`], with the slot's delta as tail.
    Part,
    /// To [`StreamRequest::Vacuum`]; `None` while it runs.
    Vacuumed(Option<Vacuumed>),
    /// The answer to a search of ids.
    Found(Found),
}

/// A valid event, as an owner of its slot keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEvent {
    /// Its batch.
    pub batch: u64,
    /// Its line in the batch, from 0.
    pub position: u32,
    /// Its time, in milliseconds since the Unix epoch.
    pub at_ms: i64,
    /// Its id: the same text for all spellings of a UUID.
    pub id: String,
    /// A hash of its content, which does not depend on the order of its fields and the space
    /// between them.
    pub content: u64,
    /// The line as it was sent. It is empty if the event is erased, and for the mark that a `DELETE` leaves.
    pub raw: bytes::Bytes,
    /// What else decides whether it counts.
    #[serde(skip)]
    pub terms: EventTerms,
}

/// What deduplication knows of an event beside its released fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventTerms {
    /// Its horizon in milliseconds, unless that is the one with which the stream began.
    pub horizon_ms: Option<i64>,
    /// The hash of its id, if it comes from a part. An erased event has no other id.
    pub id_hash: Option<u128>,
    /// A hash of the spelling of its key, if it comes from a part and is compared by that.
    pub spelling: Option<u32>,
    /// When it has arrived, if its stream has no horizon.
    #[serde(skip)]
    pub arrival: Option<Arrival>,
    /// Whether the part of such a stream says that it does not count. The event that is the reason may be gone.
    #[serde(skip)]
    pub is_outranked: bool,
}

impl StoredEvent {
    /// The bytes of the events of a slot. Their terms follow as a second value, if any has some, and their arrivals as
    /// a third.
    #[must_use]
    pub fn encode_all(events: &[Self]) -> Bytes {
        let terms = Vec::from_iter(events.iter().map(|event| event.terms));
        match terms.iter().all(|terms| *terms == EventTerms::default()) {
            true => frame::to_postcard(&events),
            false => {
                let arrivals = terms.iter().map_while(|of| Some((of.arrival?, of.is_outranked)));
                frame::to_postcard_with_tail(&(events, &terms), &Vec::from_iter(arrivals))
            }
        }
    }

    /// Reads what [`StoredEvent::encode_all`] wrote.
    ///
    /// # Errors
    /// If the bytes are no events.
    pub fn decode_all(bytes: &[u8]) -> Result<Vec<Self>, frame::FrameError> {
        let (mut events, rest): (Vec<Self>, _) = postcard::take_from_bytes(bytes)
            .map_err(|_| frame::FrameError::Malformed("not events"))?;
        let (mut terms, arrivals): (Vec<EventTerms>, Vec<(Arrival, bool)>) =
            if rest.is_empty() { Default::default() } else { frame::with_optional_tail(rest)? };
        for (terms, (arrival, is_outranked)) in terms.iter_mut().zip(arrivals) {
            (terms.arrival, terms.is_outranked) = (Some(arrival), is_outranked);
        }
        events.iter_mut().zip(terms).for_each(|(event, terms)| event.terms = terms);
        Ok(events)
    }
}

/// The batches that count of a publisher that is gone: those below the end, without the void ones.
/// The void ones are incomplete on all disks together.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Seal {
    /// The number behind the last batch that counts.
    pub end: u64,
    /// Numbers below it that do not count.
    pub void: Coverage,
}

impl Seal {
    /// Whether a batch counts.
    #[must_use]
    pub fn counts(&self, number: u64) -> bool {
        number < self.end && !self.void.contains(number)
    }

    /// The first number from one on that is not void.
    #[must_use]
    pub fn next(&self, number: u64) -> u64 {
        let void =
            self.void.intervals().iter().find(|(start, end)| (*start..*end).contains(&number));
        void.map_or(number, |(_, end)| *end)
    }
}

/// The retired part of a stream: the batches below these numbers, of publishers and of outputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Floors {
    /// The ballot of the checkpoint. No window that ends after this time is retired.
    pub before_ms: i64,
    /// The output batch with the checkpoint: edge and number.
    pub checkpoint: (Edge, u64),
    /// Edges of publishers of earlier generations are over if they have no floor here: they have
    /// ended, and all their batches are retired.
    pub generation: u32,
    /// The first number that is kept, by edge and in their order. All edges of publishers of earlier
    /// generations are listed that are not over.
    pub floors: Vec<(Edge, u64)>,
}

impl Floors {
    /// The time of a checkpoint is also its ballot. One that retires nothing has a time in this range, before all
    /// events.
    pub const NOTHING_RETIRED: std::ops::Range<i64> = -(1 << 50)..-(1 << 50) + (1 << 40);

    /// The parts that hold something of a kind.
    pub fn parts(&self, holds: PartOf) -> impl Iterator<Item = Edge> {
        self.floors
            .iter()
            .filter(move |(edge, floor)| edge.holds() == Some(holds) && *floor == 0)
            .map(|(edge, _)| *edge)
    }

    /// The [`Edge::past`] and its floor, if edges of outputs are over.
    #[must_use]
    pub fn past(&self) -> Option<(Edge, u64)> {
        let first = self.floors.partition_point(|(edge, _)| *edge < Edge::past(0));
        self.floors.get(first).copied().filter(|(edge, _)| edge.is_past())
    }

    /// Whether nothing of an edge is kept, or will ever be.
    #[must_use]
    pub fn is_over(&self, edge: Edge) -> bool {
        if edge.is_output() {
            return self.past().is_some_and(|(past, _)| past.replaces(edge));
        }
        edge.generation().is_some_and(|generation| generation < self.generation)
            && self.floors.binary_search_by_key(&edge, |(edge, _)| *edge).is_err()
    }

    /// Whether a batch is retired.
    #[must_use]
    pub fn is_gone(&self, edge: Edge, batch: u64) -> bool {
        match self.floors.binary_search_by_key(&edge, |(edge, _)| *edge) {
            Ok(at) => batch < self.floors[at].1,
            Err(_) => self.is_over(edge),
        }
    }
}

/// The status of a stream, as its coordinator sees it.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StreamStatus {
    /// The node that answers.
    pub coordinator: Option<NodeId>,
    /// The newest schema set, if there is one.
    pub schema_set: Option<u32>,
    /// Whether `stop` was asked for.
    pub stopping: bool,
    /// Whether it has ended.
    pub ended: bool,
    /// The publishers, ordered by name and generation.
    pub publishers: Vec<PublisherStatus>,
    /// Windows that end by this time are closed, in milliseconds since the Unix epoch; `None` if no
    /// publisher has sent anything, `i64::MAX` if all have ended.
    pub watermark_ms: Option<i64>,
    /// Events of the batches that are read.
    pub events: EventCounts,
    /// Windows that are not closed yet and have events.
    pub open_windows: u64,
    /// Windows that are closed.
    pub closed_windows: u64,
    /// Window rows published, revisions included.
    pub published: u64,
    /// How much earlier the newest published window ends than the newest one that has events, in
    /// milliseconds; `None` if no window is published yet, and after the end.
    pub lag_ms: Option<u64>,
    /// What is retired, if anything is.
    pub retired: Option<Retirement>,
    /// The lowest generation for new publishers.
    pub generation: u32,
    /// Bytes of the events that are kept, as they were sent; 0 without a time of retention, and after the
    /// end.
    pub kept_bytes: u64,
    /// The webhooks of the plan.
    pub webhooks: Vec<WebhookStatus>,
    /// What the stream waits for now, as a sentence.
    pub waits_for: Option<String>,
    /// Why the stream does not advance, if it does not. It travels in [`StreamStatus::tail`].
    #[serde(skip)]
    pub stall: Option<Stall>,
    /// It travels in the tail, too; `None` after the end.
    #[serde(skip)]
    pub lateness: Option<Lateness>,
}

/// The last status of a stream, as its log has it (JSON).
#[derive(Serialize, Deserialize)]
pub struct EndedStatus {
    /// The fields of its released encoding.
    #[serde(flatten)]
    pub status: StreamStatus,
    /// See [`StreamStatus::deleted`].
    #[serde(default, skip_serializing_if = "is_zero")]
    pub deleted: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the signature that serde needs")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl StreamStatus {
    /// The tail of the answer with this status: the fields that the log does not keep.
    #[must_use]
    pub fn tail(&self) -> Bytes {
        frame::to_postcard(&(&self.stall, &self.lateness))
    }

    /// The status with the fields in the tail of its answer.
    #[must_use]
    pub fn with_tail(self, tail: &[u8]) -> Self {
        let (stall, lateness) = frame::from_postcard(tail).unwrap_or_default();
        Self { stall, lateness, ..self }
    }
}

/// A webhook, as the stream's coordinator sees it. Counts are those since it has been the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookStatus {
    /// The output whose rows it receives.
    pub output: String,
    /// Its scheme and host. The rest of the URL is a secret.
    pub webhook: String,
    /// Rows that it has accepted.
    pub delivered: u64,
    /// Rows that became dead letters after the last attempt.
    pub failed: u64,
    /// Rows that are being sent, or wait for the next attempt.
    pub waiting: u64,
    /// Why the last attempt failed, until one succeeds.
    pub error: Option<String>,
}

/// Counts of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EventCounts {
    /// Events received.
    pub received: u64,
    /// Counted in published windows.
    pub counted: u64,
    /// Copies of counted events, in published windows.
    pub duplicates: u64,
    /// Dead letters of the validation, and of conflicts in published windows.
    pub dead: u64,
    /// Valid events in windows that are not published yet, or published without them.
    pub open: u64,
    /// Valid events that arrived after their window was retired: they are not counted.
    pub retired: u64,
}

/// The retired part of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirement {
    /// Windows that end by this time get no more revisions, in milliseconds since the Unix epoch.
    pub before_ms: i64,
    /// Events that count in them.
    pub counted: u64,
    /// Number of publishers, with each generation counted, that have ended and of which nothing is kept.
    /// They are not in [`StreamStatus::publishers`] any more.
    pub publishers: u64,
    /// Number of batches that they have sent.
    pub batches: u64,
    /// Publishers of earlier generations that are not in the status are among these.
    pub known_below: u32,
}

impl StreamStatus {
    /// Windows that end by this time are retired, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn retired_ms(&self) -> Option<i64> {
        self.retired
            .map(|retired| retired.before_ms)
            .filter(|at| *at >= Floors::NOTHING_RETIRED.end)
    }

    /// Whether the retired windows had any events.
    #[must_use]
    pub fn has_retired_events(&self) -> bool {
        self.retired.is_some_and(|retired| retired.counted > 0) || self.events.retired > 0
    }

    /// The events that corrections have deleted or replaced, with their retries. [`EventCounts::duplicates`] includes
    /// them.
    #[must_use]
    pub fn deleted(&self) -> u64 {
        self.lateness.as_ref().map_or(0, |lateness| lateness.deleted)
    }

    /// The duplicates without the [deleted](Self::deleted) events, as users see them.
    #[must_use]
    pub fn duplicates(&self) -> u64 {
        self.events.duplicates.saturating_sub(self.deleted())
    }

    /// The generation with which a publisher of this name is opened next.
    #[must_use]
    pub fn next_generation(&self, name: &str) -> u32 {
        let of_name = self.publishers.iter().filter(|status| status.publisher.name == name);
        let next = of_name.map(|status| status.publisher.generation + 1).max();
        self.generation.max(next.unwrap_or_default())
    }
}

/// A publisher, as the stream's coordinator sees it.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PublisherStatus {
    /// What its entry in the job log says.
    pub publisher: Publisher,
    /// Batches of its gap-free durable prefix.
    pub prefix: u64,
    /// Durable batches beyond a gap.
    pub beyond_gap: u64,
    /// Its low watermark, in milliseconds since the Unix epoch; `None` if it has sent nothing.
    pub watermark_ms: Option<i64>,
    /// Events of the prefix.
    pub events: u64,
    /// Dead letters of the prefix.
    pub dead: u64,
    /// Whether its last batch is in the prefix.
    pub ended: bool,
    /// Whether windows do not wait for it, because it has brought nothing new for the plan's `idle`.
    pub idle: bool,
    /// Which of its batches count, if it was sealed.
    pub sealed: Option<Seal>,
    /// Durable batches with events that no published window includes yet; 0 after the end of the stream.
    pub waiting: u64,
    /// How long its low watermark has stood still, in milliseconds, as far as this coordinator knows; 0 after
    /// the end of the stream.
    pub still_ms: u64,
    /// How long after its time the last batch was read, in milliseconds: the publisher is slowed down, catches
    /// up, or its clock is behind. 0 for the batches of a file, which have no time, and after the end of the
    /// stream.
    pub late_ms: u64,
    /// The node that has refused its batches a moment ago, if there is one.
    pub refused: Option<Refusal>,
}

/// A node that has no room for a publisher's batches. The publisher sends them again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The node.
    pub node: NodeId,
    /// What it lacks, as the end of a sentence that says what to do.
    pub lack: String,
    /// How long it has refused batches, in milliseconds.
    pub for_ms: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_only_move_on_and_round_trip() {
        let node = |name: &str| name.parse().unwrap();
        let (a, b) = (Edge::output(node("a"), 1), Edge::output(node("b"), 1));
        let mut cursor = Cursor::default();
        assert_eq!(Cursor::from_text(&cursor.to_text()), Some(Cursor::default()));
        cursor.advance(a, 3, 7);
        cursor.advance(b, 0, 1);
        cursor.advance(a, 2, 9);
        assert_eq!((cursor.of(a), cursor.of(b)), ((3, 7), (0, 1)));
        let mut other = Cursor::default();
        other.advance(a, 3, 8);
        assert!(cursor.reaches(&Cursor::default()) && !cursor.reaches(&other));
        assert!(!other.reaches(&cursor));
        assert_eq!(Cursor::from_text(&cursor.to_text()), Some(cursor));
        let place = Place { edge: Edge::publisher("p", 0), batch: 5, position: 17 };
        assert_eq!(Place::from_text(&place.to_text()), Some(place));
        assert!(
            ["", "1-2-3", "8000000000000001-1", "x-1-1"]
                .iter()
                .all(|bad| Place::from_text(bad).is_none())
        );
        for bad in ["", "x", "1.2.3", "c000000000000000.1", "4000000000000000.1.1.1"] {
            assert_eq!(Cursor::from_text(bad), None, "{bad}");
        }
    }
}
