//! A compaction of the stream in progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_protocol::stream::{LetterFilter, Place};
use cortado_protocol::view::{BatchSet, ViewId};
use cortado_stream::Cut;
use cortado_stream::compaction::{PartInfo, RowFilter, Sent};

/// It belongs to the views' state, and so is given up with that. Its parts are then garbage of an old generation.
#[derive(Debug, Default)]
pub(crate) struct Compacting {
    /// The checkpoint that it follows from. Any other one makes it void.
    pub(crate) checkpoint_ms: Option<i64>,
    /// Events are judged as of this cut.
    pub(crate) cut: Cut,
    /// The batches below these numbers go into parts, and those of them and of the old parts that are left.
    pub(crate) floors: BTreeMap<Edge, u64>,
    pub(crate) todo: BatchSet,
    /// The old parts that it writes again.
    pub(crate) replaced: BTreeSet<Edge>,
    /// The new parts: those that are durable, and those of the present step.
    pub(crate) made: Vec<(Edge, PartInfo)>,
    pub(crate) writing: Vec<(Edge, PartInfo)>,
    pub(crate) sent: BTreeMap<Edge, Sent>,
    pub(crate) valid: BTreeMap<i64, u64>,
    /// The entries of outputs below these numbers go into parts, and those that are left.
    pub(crate) output_floors: BTreeMap<Edge, u64>,
    pub(crate) outputs: BatchSet,
    /// The views whose runs still have to leave those entries.
    pub(crate) views: BTreeSet<ViewId>,
    /// The id of the vacuum that it serves.
    pub(crate) vacuum: Option<u64>,
    pub(crate) letters: LetterFilter,
    pub(crate) rows: Arc<RowFilter>,
    /// If it erases the rows of views: the number of deletions when it began.
    pub(crate) deletions: Option<u64>,
    pub(crate) deleted_letters: BTreeSet<Place>,
    /// The steps in a row that have failed.
    pub(crate) failures: u8,
    /// Whether only its checkpoint is missing, and the time of that checkpoint once it is being written.
    pub(crate) is_complete: bool,
    pub(crate) committed_ms: Option<i64>,
}
