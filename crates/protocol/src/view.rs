//! Materialized views of streams, and the snapshots that queries read.
//!
//! A query asks a stream's coordinator for a [`Snapshot`], which includes every batch that was acknowledged before.
//! It then reads views page by page from the hosts of their shards, or names these [`Shards`] or the snapshot's batches in the plan of a job.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::epochs::Epochs;
use crate::gaps::{LateGaps, ViewGaps};
use crate::late_times::LateTimes;
use crate::outbox::Position;
use crate::{Coverage, Edge, NodeId};

/// Most views of one stream.
pub const VIEWS: usize = 256;
/// Most bytes of [`ViewSpec::definition`].
pub const DEFINITION_BYTES: usize = 3 << 19;
/// Most look-ups of one [`ViewRequest::LookUps`].
pub const LOOK_UPS: usize = 256;
/// A retention that no window outlives: about 270 years, in milliseconds.
pub const FOREVER_MS: i64 = 100_000 * 86_400_000;
/// The times of all events.
pub const ALL_TIMES: Range<i64> = i64::MIN..i64::MAX;

/// Some batches of each edge.
pub type BatchSet = BTreeMap<Edge, Coverage>;

/// The edge that marks a set of batches of which some compare keys by spelling and others by value. The events of
/// a key may then lie in any slot. A client copies the set into its plan, so the mark needs no support there.
pub const MIXED_KEYS: Edge = Edge::JOB;

/// Tells the views of a stream apart. Of the views that had one name, the last one has the greatest id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ViewId(pub u64);

/// What `CREATE MATERIALIZED VIEW` says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewSpec {
    /// Its name, which is also the name of its output.
    pub name: String,
    /// Its query with everything that the query names, as the engine encodes it.
    pub definition: Bytes,
    /// How long its windows are kept. `None` is for ever, and less than the stream's retention stands for that retention.
    pub retention_ms: Option<i64>,
    /// The least time between two publications of its changed rows.
    pub refresh_ms: u64,
    /// The keys of a `[[webhooks]]` table without `output`, as TOML. No node returns their secrets.
    pub webhook: Option<String>,
}

/// New options of a view. Those that are `None` stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewOptions {
    /// See [`ViewSpec::name`].
    pub name: Option<String>,
    /// See [`ViewSpec::retention_ms`].
    pub retention_ms: Option<i64>,
    /// See [`ViewSpec::refresh_ms`].
    pub refresh_ms: Option<u64>,
    /// The keys of [`ViewSpec::webhook`] that change. An empty URL removes the webhook.
    pub webhook: Option<String>,
}

/// How a view follows another one. It is filled beside that one, inherits what that one keeps of retired events, and
/// then takes its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// A random number of the statement.
    pub statement: u64,
    /// The view that it replaces.
    pub of: ViewId,
    /// Whether both have the same keys. Otherwise nothing can be inherited.
    pub has_same_keys: bool,
    /// For each of its aggregating columns, the name and whether the other view computes its aggregates, too.
    pub columns: Vec<(String, bool)>,
    /// Hashes of the keys whose retired events it does not inherit, in order.
    pub forgotten: Vec<u128>,
}

/// Columns of a view that are null in rows with events before a time, because they were added or changed when these
/// events were retired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownColumns {
    /// Their names.
    pub columns: Vec<String>,
    /// That time, in milliseconds since the Unix epoch.
    pub before_ms: i64,
}

/// A client's request about the views of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewRequest {
    /// Adds a view. Answered by the job's status once that is durable, or by a conflict if a different view has the
    /// name.
    Create(ViewSpec),
    /// Drops a view. Answered by the job's status once that is durable.
    Drop(ViewId),
    /// Answered by [`ViewResponse::Views`].
    List,
    /// Answered by [`ViewResponse::Definition`].
    Definition(ViewId),
    /// Asks for a snapshot in which these views can be read, unless they are dropped or still filling. Answered by
    /// [`ViewResponse::Snapshot`], or after some seconds by "unavailable" with the reason.
    Snapshot {
        /// A random number of the query. A repeated request waits only for the batches that the first one found, so
        /// it gets its answer although the views never catch up with the publishers.
        query: u64,
        /// The views.
        views: Vec<ViewId>,
        /// The times of the events that the query reads, in milliseconds since the Unix epoch; empty if it reads none.
        times: Range<i64>,
    },
    /// Answered by [`ViewResponse::Page`] or [`ViewResponse::Expired`].
    Page {
        /// Its rows.
        page: PageRequest,
        /// Whether it lacks the rows that `HAVING` hides.
        is_filtered: bool,
        /// The places of the columns to compute; `None` stands for all. The others may be null, and their expressions
        /// can't fail.
        columns: Option<BTreeSet<usize>>,
    },
    /// Answered by [`ViewResponse::Options`].
    Options(ViewId),
    /// Changes the options of a view, except its name. Answered by the job's status once that is durable.
    Alter(ViewId, ViewOptions),
    /// Replaces a view by one with this definition, or with its own if that is empty. The first and the last answer are the
    /// job's status. In between they are [`ViewResponse::Filling`].
    Replace(Succession, ViewOptions, Bytes),
    /// Asks which id a view has now, after all its replacements. Answered by [`ViewResponse::Current`].
    Current(ViewId),
    /// Answered by [`ViewResponse::Gaps`]. A stream without columns answers it, too.
    Gaps,
    /// Ends the warnings of some gaps. Answered by the job's status once that is durable, or by a conflict if the stream
    /// does not have them.
    Acknowledge(Acknowledgement),
    /// Like [`ViewRequest::Snapshot`] without events, for look-ups by key. It does not wait for rows that are being counted
    /// again, and a page with such a row is [`ViewResponse::Expired`].
    SnapshotForKeys {
        /// A random number of the query.
        query: u64,
        /// The views.
        views: Vec<ViewId>,
    },
    /// Asks where a page and all later ones are. Answered by [`ViewResponse::Shards`] or [`ViewResponse::Expired`].
    Shards(PageRequest),
    /// Answered by [`ViewResponse::Workers`]. A stream without columns answers it, too.
    Workers,
    /// Answered by [`ViewResponse::Unmatched`].
    Unmatched(ViewId),
    /// Asks for the first pages of several look-ups, with one request to each host. Answered by [`ViewResponse::LookedUp`] or
    /// [`ViewResponse::Expired`].
    LookUps {
        /// See [`Snapshot::id`].
        snapshot: u64,
        /// The view.
        view: ViewId,
        /// At most [`LOOK_UPS`].
        wanted: Vec<LookUp>,
    },
}

impl ViewRequest {
    /// The id of the snapshot whose rows it is about, if any.
    #[must_use]
    pub const fn snapshot(&self) -> Option<u64> {
        match self {
            Self::Page { page, .. } | Self::Shards(page) => Some(page.snapshot),
            Self::LookUps { snapshot, .. } => Some(*snapshot),
            _ => None,
        }
    }
}

/// The rows that a query wants of a view, without those that `HAVING` hides.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookUp {
    /// Their keys.
    pub range: KeyRange,
    /// The places of the columns to compute.
    pub columns: BTreeSet<usize>,
}

/// Some rows of a view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The rows, as the engine encodes them.
    pub rows: Bytes,
    /// Where the next page begins, if there is one.
    pub next: Option<Vec<u8>>,
}

/// The pages of some look-ups, each with the place of its look-up in the request.
pub type FoundPages = Vec<(usize, Page)>;

/// [Gaps](crate::gaps) that somebody has dealt with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Acknowledgement {
    /// Events that came too late, with those that were acknowledged before.
    Late(LateTimes),
    /// Those of a view. They hold for its successors, too.
    View(ViewId, ViewGaps),
    /// All events that a view leaves out, also the kept ones.
    Failures(ViewId, FailedPanes),
    /// All conflicts so far.
    Conflicts(LateTimes),
}

/// The number and the digest of some [`FailedEvents`], by the start of their times.
pub type FailedPanes = BTreeMap<i64, (u64, u64)>;

/// Asks for the next rows of a view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageRequest {
    /// See [`Snapshot::id`].
    pub snapshot: u64,
    /// The view.
    pub view: ViewId,
    /// Which rows are wanted.
    pub range: KeyRange,
    /// From the page before; empty for the first one.
    pub from: Vec<u8>,
}

/// Some rows of a view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// Their encoded keys begin with one of these, which are in ascending order.
    pub prefixes: Vec<Vec<u8>>,
    /// Their least and their greatest window.
    pub windows: (i64, i64),
    /// For some keys behind those prefixes: the key's place, and its encoded values in ascending order. Other rows are read, but
    /// not computed, so they can't make a query fail.
    pub later: Vec<(usize, Vec<Vec<u8>>)>,
}

impl KeyRange {
    /// All rows.
    #[must_use]
    pub fn all() -> Self {
        Self { prefixes: vec![Vec::new()], windows: (i64::MIN, i64::MAX), later: Vec::new() }
    }
}

/// A node's answer about views.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewResponse {
    /// The views of the stream, ordered by id.
    Views(Vec<ViewStatus>),
    /// The tail is [`ViewSpec::definition`].
    Definition,
    /// A snapshot. The tail is its whole cut, [`Snapshot::late`], [`Snapshot::unknown`] and [`Snapshot::failed`] (postcard).
    Snapshot(Box<Snapshot>),
    /// The tail has rows, as the engine encodes a page. A page may be empty although another one follows.
    Page {
        /// Where the next page begins, unless this is the last one.
        next: Option<Vec<u8>>,
    },
    /// The coordinator does not have the snapshot any more. The query begins again with a new one.
    Expired,
    /// A view without its definition, and without the secrets of its webhook.
    Options(ViewSpec),
    /// The successor of a view still has to be filled from so many batches.
    Filling(u64),
    /// The id that a view has now; `None` if it was dropped.
    Current(Option<ViewId>),
    /// What the stream and its views lack for good.
    Gaps {
        /// The events that came too late.
        late: LateGaps,
        /// The gaps of each view, also the acknowledged ones.
        views: BTreeMap<ViewId, ViewGaps>,
    },
    /// Where some rows are; `None` if the view has no shards yet.
    Shards(Option<Shards>),
    /// What each node does for the stream, ordered by id.
    Workers(Vec<Worker>),
    /// The kept events for which a view's copies of its joined tables have no partner, by pane.
    Unmatched(Vec<FailedEvents>),
    /// The tail has [`FoundPages`]. A look-up whose key is tainted, whose page is large or fails, or whose host is slow, is left out.
    /// Its query asks for its own [`ViewRequest::Page`].
    LookedUp,
}

/// Where some rows of a view are, as of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shards {
    /// The node that has the snapshot.
    pub coordinator: NodeId,
    /// See [`Snapshot::id`].
    pub snapshot: u64,
    /// The view.
    pub view: ViewId,
    /// The host of each shard.
    pub hosts: Vec<NodeId>,
    /// The bytes of the runs that may have the rows.
    pub bytes: u64,
    /// The rows take at least about so many pages.
    pub pages: u64,
}

/// What one node does for a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    /// The node.
    pub node: NodeId,
    /// Whether it coordinates the stream.
    pub coordinates: bool,
    /// The number of slots that it owns.
    pub stores: u8,
    /// The number of slots that it folds.
    pub folds: u8,
    /// The number of shards that it hosts.
    pub hosts: u8,
}

/// The state of a view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewStatus {
    /// Its id.
    pub id: ViewId,
    /// Its name.
    pub name: String,
    /// Number of batches from which it still has to be filled; `None` if it is filled.
    pub filling: Option<u64>,
    /// It lacks the events before this time, which were retired when it was created.
    pub from_ms: Option<i64>,
    /// It has dropped the windows that end by this time.
    pub expired_ms: Option<i64>,
    /// All rows that had changed as of this cut are published (postcard). Rows of a later cut may be under way.
    pub published: Bytes,
    /// Events that it leaves out, because one of its expressions can't be computed for them, and events with
    /// a stored value that an added column can't read.
    pub failed: u64,
    /// Why that is so for one of them.
    pub error: Option<String>,
}

/// Some events that a view leaves out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedEvents {
    /// Their times, in milliseconds since the Unix epoch. Those of retired events begin at `i64::MIN`.
    pub times: Range<i64>,
    /// Their number.
    pub events: u64,
    /// The hashes of the first keys of their rows, if all are known.
    pub keys: Option<Vec<u32>>,
    /// The wrapping sum of the hashes of their contents.
    pub digest: u64,
    /// Whether the view's owner has accepted the rows without them.
    pub is_acknowledged: bool,
}

/// A stream as of one cut.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Names it in requests for pages.
    pub id: u64,
    /// The hash of the cut, as published rows have it.
    pub cut: String,
    /// The number of batches in the cut.
    pub batches: u64,
    /// The times that were asked for, as far as their events are kept. They are widened to whole panes, and for a
    /// stream that has ended, to all panes.
    pub times: Range<i64>,
    /// The batches of the cut that decide which events count in these times. See also [`MIXED_KEYS`].
    pub kept: BatchSet,
    /// Earlier events are retired, in milliseconds since the Unix epoch.
    pub from_ms: Option<i64>,
    /// The number of events that count in `times`.
    pub counted: u64,
    /// The newest schema set, which may change the stream's columns.
    pub schema_set: u32,
    /// Whether the stream has ended.
    pub ended: bool,
    /// All views of the stream.
    pub views: Vec<ViewStatus>,
    /// The events that came too late. They travel in the tail.
    #[serde(skip)]
    pub late: LateTimes,
    /// The columns that views can't compute for all rows. They travel in the tail, too.
    #[serde(skip)]
    pub unknown: BTreeMap<ViewId, Vec<UnknownColumns>>,
    /// The events that views leave out. They travel in the tail, too.
    #[serde(skip)]
    pub failed: BTreeMap<ViewId, Vec<FailedEvents>>,
    /// The times of the events that have become conflicts. They travel in the tail, too.
    #[serde(skip)]
    pub conflicts: LateGaps,
    /// Those of the kept batches. They travel in the tail, too.
    #[serde(skip)]
    pub epochs: Epochs,
    /// Where the cut ends in the outbox. The reader takes it from the cut.
    #[serde(skip)]
    pub outbox: Option<Position>,
}

impl Snapshot {
    /// Whether it has a view, and that view is filled.
    #[must_use]
    pub fn has_filled(&self, id: ViewId) -> bool {
        self.views.iter().any(|view| view.id == id && view.filling.is_none())
    }
}
