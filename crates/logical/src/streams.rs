//! The entries of streams and views in a catalog.

use std::ops::Range;

use cortado_protocol::epochs::Epochs;
use cortado_protocol::view::{MIXED_KEYS, Shards, Snapshot};
use cortado_protocol::{Coverage, Edge, JobId};
use cortado_types::Field;
use serde::{Deserialize, Serialize};

/// A stream as a table: its rows are the events that count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamTable {
    /// Its name.
    pub name: String,
    /// The client that it belongs to. The nodes that scan it compare this with the stream's own log.
    pub owner: String,
    /// Its job.
    pub job: JobId,
    /// The slots of that job.
    pub slots: u8,
    /// Its columns, which can all be null.
    pub columns: Vec<Field>,
    /// The column that has the time of an event.
    pub time: Option<String>,
    /// The state that a query reads.
    pub cut: StreamCut,
    /// Whether it has windows instead of views. No fold has then counted its open windows, and [`StreamCut::counted`]
    /// is an upper bound.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_windows: bool,
}

impl StreamTable {
    /// A stream that is in no cluster. That is enough to define a view.
    #[must_use]
    pub fn unplaced(name: &str, columns: Vec<Field>, time: Option<String>) -> Self {
        Self {
            name: name.to_owned(),
            owner: String::new(),
            job: JobId(0),
            slots: 1,
            columns,
            time,
            cut: StreamCut::default(),
            has_windows: false,
        }
    }
}

/// What a plan keeps of a [`Snapshot`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamCut {
    /// See [`Snapshot::cut`].
    pub hash: String,
    /// See [`Snapshot::kept`].
    pub kept: Vec<(Edge, Coverage)>,
    /// See [`Snapshot::times`].
    pub times: Range<i64>,
    /// See [`Snapshot::counted`].
    pub counted: u64,
    /// See [`Snapshot::schema_set`].
    pub schema_set: u32,
    /// See [`Snapshot::epochs`].
    #[serde(default, skip_serializing_if = "Epochs::is_first")]
    pub epochs: Epochs,
    /// The payloads of the batches that the query's transaction has not committed yet. With these, `counted` is only an
    /// upper bound.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncommitted: Vec<String>,
}

impl StreamCut {
    /// The batches that a scan reads.
    pub fn batches(&self) -> impl Iterator<Item = &(Edge, Coverage)> {
        self.kept.iter().filter(|(edge, _)| *edge != MIXED_KEYS)
    }

    /// Whether they have the mark [`MIXED_KEYS`].
    #[must_use]
    pub fn has_mixed_keys(&self) -> bool {
        self.kept.iter().any(|(edge, _)| *edge == MIXED_KEYS)
    }
}

impl From<&Snapshot> for StreamCut {
    fn from(snapshot: &Snapshot) -> Self {
        let Snapshot { counted, schema_set, .. } = *snapshot;
        Self {
            hash: snapshot.cut.clone(),
            kept: snapshot.kept.clone().into_iter().collect(),
            times: snapshot.times.clone(),
            counted,
            schema_set,
            epochs: snapshot.epochs.clone(),
            uncommitted: Vec::new(),
        }
    }
}

/// A materialized view as a table; see `View::table`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewTable {
    /// Its name.
    pub name: String,
    /// Its columns, which can all be null.
    pub columns: Vec<Field>,
    /// The places of its keys but the window, in the order in which they are encoded.
    pub keys: Vec<usize>,
    /// The place of its window.
    pub window: Option<usize>,
    /// The state of its stream that a query reads.
    pub cut: StreamCut,
    /// The key in the catalog of a file that has its rows, until the catalog is in force. A cluster's job reads no pages.
    pub file: Option<String>,
    /// The key in the catalog of a table that has its rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// Where its shards are, if their hosts scan it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosted: Option<Box<Hosted>>,
}

/// A view that the hosts of its shards scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosted {
    /// Its stream.
    pub job: JobId,
    /// The client that it belongs to. The hosts compare this with the stream's own log.
    pub owner: String,
    /// The shards.
    pub shards: Shards,
}

impl Hosted {
    /// About how many rows it has.
    #[must_use]
    pub const fn rows(&self) -> u64 {
        const ROW_BYTES: u64 = 8;
        self.shards.bytes.div_ceil(ROW_BYTES)
    }
}
