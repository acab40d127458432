//! The outbox of a stream: the events of transactions, on their way from the catalog into the stream.
//!
//! The payloads of a session's batches are the blocks of a part. The commit lists that part, and gives its blocks
//! the next numbers on the outbox's [edge](crate::Edge::is_outbox). The stream's coordinator sends them from there, like
//! a publisher. A batch is a function of what was committed, so two coordinators send the same bytes.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{Edge, JobId};

/// Most ids of one [`OutboxRequest::Find`].
pub const PROBES: usize = crate::limits::EVENTS_PER_BATCH;

/// The place before a batch of an outbox. A later edge follows all batches of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The edge.
    pub edge: Edge,
    /// The number of the batch.
    pub number: u64,
}

/// What one transaction writes to one stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEvents {
    /// The part whose blocks are the payloads. All are on W disks, or inline.
    pub part: JobId,
    /// The slots of that part.
    pub slots: u8,
    /// Its number of blocks.
    pub batches: u32,
    /// The schema set that has checked the events.
    pub schema_set: u32,
    /// The clock of the session after that check, in milliseconds since the Unix epoch.
    pub sent_at_ms: i64,
    /// The time of the oldest event or correction.
    pub oldest_ms: i64,
    /// The time of the newest inserted event, if there is one.
    pub newest_ms: Option<i64>,
}

/// What a stream tells the catalog, so that the catalog takes no events which could not count. Fences are
/// [joined](Fence::join), so neither their order nor their repetition matters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    /// The earlier batches are in the stream.
    pub taken: Option<Position>,
    /// Earlier events are retired.
    pub retired_ms: Option<i64>,
    /// The ballot of a checkpoint that is about to be written, and the time before which it retires events.
    pub retiring: Option<(i64, i64)>,
    /// The ballot of a checkpoint that `retired_ms` includes. No earlier ballot retires anything more.
    pub checkpoint: Option<i64>,
    /// The newest schema set.
    pub schema_set: u32,
    /// This edge has lost batches, and takes no more.
    pub abandoned: Option<Edge>,
    /// The ballot of the checkpoint that a vacuum purges. The events that were stored before it are never committed.
    pub purged: Option<i64>,
    /// Whether the stream is to end.
    pub is_stopped: bool,
}

impl Fence {
    /// The fence that rules out what either of two does.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self {
            taken: self.taken.max(other.taken),
            retired_ms: self.retired_ms.max(other.retired_ms),
            retiring: self.retiring.max(other.retiring),
            checkpoint: self.checkpoint.max(other.checkpoint),
            schema_set: self.schema_set.max(other.schema_set),
            abandoned: self.abandoned.max(other.abandoned),
            purged: self.purged.max(other.purged),
            is_stopped: self.is_stopped || other.is_stopped,
        }
    }

    /// The time before which no transaction may write events.
    #[must_use]
    pub fn bound_ms(&self) -> Option<i64> {
        let retiring = self.retiring.filter(|(ballot, _)| Some(*ballot) > self.checkpoint);
        self.retired_ms.max(retiring.map(|(_, before_ms)| before_ms))
    }
}

/// An outbox as a session sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxStatus {
    /// The place behind all committed batches.
    pub end: Option<Position>,
    /// Whether the next commit goes there. After a recovery of the catalog, lost commits may have those numbers.
    pub is_open: bool,
    /// What it takes no more.
    pub fence: Fence,
    /// Its end at the last recovery of the catalog.
    pub recovered_at: Option<Position>,
    /// The first edge that it has opened since.
    pub reopened: Option<Edge>,
}

impl OutboxStatus {
    /// Whether the catalog has lost the commit of a batch, if the stream has that batch after a recovery.
    #[must_use]
    pub fn has_lost(&self, batch: Position) -> bool {
        batch.edge.is_outbox()
            && Some(batch) >= self.recovered_at
            && self.reopened.is_none_or(|edge| batch.edge < edge)
    }

    /// The place of the next commit, unless that needs a new edge.
    #[must_use]
    pub fn next(&self) -> Option<Position> {
        self.end.filter(|_| self.is_open)
    }
}

/// A new event whose id is looked up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    /// Its id.
    pub id: String,
    /// Its time, in milliseconds since the Unix epoch.
    pub at_ms: i64,
}

/// What a transaction asks a stream's coordinator. Each `query` is a random number, as in
/// [`ViewRequest::Snapshot`](crate::view::ViewRequest::Snapshot).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutboxRequest {
    /// Asks before a commit whether the stream has room for these events, and whether their clock is right.
    Admit(StoredEvents),
    /// Waits until the stream has all that was committed up to this version of the catalog, on W disks.
    Await(u64),
    /// Keeps the stream for a moment from reading later commits, so that a list of the catalog can catch up with it.
    Pause {
        /// That of the [`OutboxRequest::Pin`] that follows.
        query: u64,
    },
    /// Asks for a snapshot with all views and all times.
    Pin {
        /// The query.
        query: u64,
        /// The snapshot has the batches before this place. It has no later ones, unless the stream has read them already.
        end: Option<Position>,
    },
    /// Keeps a pinned snapshot, and asks for it with the events of fewer times. The answer may be that it has expired.
    Narrow {
        /// Its id.
        snapshot: u64,
        /// The times.
        times: Range<i64>,
    },
    /// Asks which of some new events have an id that the stream has or had within the horizon, in either direction.
    Find {
        /// The query.
        query: u64,
        /// Later batches of the outbox are left out. A caller that only reads names no place.
        end: Option<Position>,
        /// The events.
        probes: Vec<Probe>,
    },
    /// Lets no replacement of a view begin for some seconds, so that a snapshot can copy the views.
    KeepViews {
        /// A random number, by which the request is renewed or ended.
        holder: u64,
        /// Whether it ends.
        is_over: bool,
    },
}

/// What a search of a stream's ids has found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The indexes of the probes whose ids are taken.
    pub taken: Vec<u32>,
    /// Those of them whose events are all deleted.
    pub deleted: Vec<u32>,
    /// The times from the first to the last event or correction with one of the ids, if there is one.
    pub times: Option<Range<i64>>,
}

impl Found {
    /// Adds what another search has found. The probes of that one begin at the index `first`.
    pub fn add(&mut self, first: u32, other: Self) {
        let moved = |index: u32| index.saturating_add(first);
        self.taken.extend(other.taken.into_iter().map(moved));
        self.deleted.extend(other.deleted.into_iter().map(moved));
        other.times.into_iter().for_each(|times| self.cover(times));
    }

    /// Lets its times include these.
    pub fn cover(&mut self, times: Range<i64>) {
        let all = self.times.get_or_insert(times.clone());
        *all = all.start.min(times.start)..all.end.max(times.end);
    }
}
