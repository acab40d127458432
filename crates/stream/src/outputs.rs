//! Output batches: what a coordinator publishes.
//!
//! The end of a stream lists the output batches that count. Readers skip the others, which a coordinator on the smaller
//! side of a partition may have written.

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::{Cursor, LateTimes};
use cortado_protocol::view::ViewId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::compaction::Compacted;
use crate::compressed::Compressed;
use crate::cut::Cut;
use crate::packed_rows::PackedRows;
use crate::plan::WindowKey;
use crate::retirement::{Checkpoint, LateBatch};

/// A published batch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputBatch {
    /// When the first window with a row in it ends, in milliseconds since the Unix epoch;
    /// `i64::MAX` without rows of windows; for a checkpoint see [`crate::Fence`]. It is the first field, see [`OutputBatch::peek_oldest`].
    pub oldest_ms: i64,
    /// No event of the included batches, and no row, has a later time.
    pub until_ms: i64,
    /// The batches that it includes.
    pub cut: Cut,
    /// The windows with rows in it.
    pub windows: Vec<PublishedWindow>,
    /// The rows, as readers get them.
    pub rows: Vec<OutputRow>,
    /// For the last batch of a stream: how many output batches of each edge of a coordinator count,
    /// this one included. A reader that has read them has all rows.
    pub end: Option<Vec<(Edge, u64)>>,
    /// The checkpoint of the windows that are retired with this batch.
    pub retired: Option<Box<Checkpoint>>,
    /// Batches with late events whose rows are in this batch.
    pub late: Vec<(Edge, LateBatch)>,
    /// Number of output batches of each edge that the coordinator had read when it began this one.
    pub outputs: Vec<(Edge, u64)>,
    /// Positions of the deliveries to webhooks, by output.
    pub delivered: Vec<(String, Cursor)>,
    /// What it has for views. It is encoded behind the batch.
    #[serde(skip)]
    pub attachment: Option<Attachment>,
    /// With the views of a checkpoint or of the end: all events that came too late. They are
    /// encoded behind the attachment, if there are any.
    #[serde(skip)]
    pub late_times: LateTimes,
}

/// What an output batch of a stream with columns may have. Variants are only appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attachment {
    /// A segment of a view's run. An empty one reserves the entry's other slots for the segments of shards.
    Segment(Bytes),
    /// Rows of a view, as of the batch's cut.
    Rows {
        /// The view.
        view: ViewId,
        /// Its name.
        output: String,
        /// The rows.
        rows: PackedRows,
    },
    /// The batch's rows are dead letters of conflicts.
    Conflicts {
        /// Whether all conflicts as of its cut are published with them.
        is_last: bool,
    },
    /// The manifest of the views as of the batch's cut.
    Manifest {
        /// The time of the checkpoint that it follows from.
        checkpoint_ms: Option<i64>,
        /// The manifest.
        manifest: Compressed,
    },
    /// The views at the end of the stream, as `cortado_views::Pinned` packs them.
    End(Compressed),
}

/// A published revision of a window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedWindow {
    /// The window.
    pub key: WindowKey,
    /// Events that count.
    pub counted: u64,
    /// Copies of them.
    pub duplicates: u64,
    /// Events that contradict one of them.
    pub conflicts: u64,
    /// Its contributions to roll-ups, by path.
    pub paths: Vec<(String, u64)>,
    /// Its counts by the texts that it is grouped by, if the plan has alerts over it.
    pub groups: Vec<(Vec<String>, u64)>,
    /// The groups for which there is an alert: number of the alert among those over this window, and
    /// texts.
    pub alerts: Vec<(u16, Vec<String>)>,
}

/// A row of an output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputRow {
    /// The output's name.
    pub output: String,
    /// A JSON object.
    pub json: String,
}

impl OutputRow {
    /// A row with these fields.
    pub fn new(output: &str, row: Map<String, Value>) -> Self {
        // A map with texts as keys always has JSON.
        Self { output: output.to_owned(), json: serde_json::to_string(&row).unwrap_or_default() }
    }
}

impl OutputBatch {
    /// A batch without rows.
    #[must_use]
    pub fn new(cut: Cut, until_ms: i64) -> Self {
        Self { oldest_ms: i64::MAX, until_ms, cut, ..Self::default() }
    }

    /// Reads only the end of the first window from an encoded batch; `None` if the bytes are no output
    /// batch.
    #[must_use]
    pub fn peek_oldest(bytes: &[u8]) -> Option<i64> {
        frame::first_of_postcard(bytes).ok()
    }

    /// The bytes of the entry.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        frame::to_postcard(self)
    }

    /// The parts and the epochs that its checkpoint lists, if that knows of any.
    pub(crate) fn directory(&self) -> Option<Compressed> {
        let Checkpoint { compacted, epochs, .. } = &**self.retired.as_ref()?;
        let knows_any = *compacted != Compacted::default() || !epochs.is_first();
        knows_any.then(|| Compressed::with_tail(compacted, epochs))
    }

    pub(crate) fn with_directory(
        mut self,
        directory: Option<Compressed>,
    ) -> Result<Self, FrameError> {
        if let Some((checkpoint, directory)) = self.retired.as_mut().zip(directory) {
            (checkpoint.compacted, checkpoint.epochs) =
                frame::with_optional_tail(&directory.bytes()?)?;
        }
        Ok(self)
    }

    /// Reads what [`OutputBatch::encode`] wrote, or the state of a round of several entries.
    ///
    /// # Errors
    /// If the bytes are no output batch.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        let (batch, directory): (Self, _) = frame::with_optional_tail(bytes)?;
        batch.with_directory(directory)
    }
}
