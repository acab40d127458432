//! Parts with published rows. The rows keep their places, so the cursors of readers stay valid. Rounds keep
//! what they say of windows, because a new coordinator learns their last revisions from them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::{Cursor, Place};
use cortado_protocol::view::ViewId;
use serde_json::{Map, Value};

use super::directory::{Holds, NewPart, PartInfo};
use super::letters::contains;
use crate::compressed::Compressed;
use crate::outputs::{OutputBatch, OutputRow};
use crate::round_entries::OutputEntry;

/// The rows that a vacuum removes.
#[derive(Clone, Debug, Default)]
pub struct RowFilter {
    /// If the rows of views go: for each view with a webhook, the position up to which its rows are delivered.
    pub views: Option<BTreeMap<ViewId, Cursor>>,
    /// The dead letters with these ids.
    pub letters: BTreeSet<Place>,
    /// The dead letters that contain this text.
    pub text: Option<String>,
}

/// Some entries of an edge of outputs, by their numbers. Rounds without rows are left out.
#[derive(Debug, Default)]
pub struct Archive {
    /// The entries.
    pub entries: Vec<(u64, Bytes)>,
    /// Their bytes.
    pub bytes: usize,
    /// The ids of the dead letters that the filter has removed.
    pub deleted: BTreeSet<Place>,
    until_ms: Option<i64>,
    has_views: bool,
    has_others: bool,
}

impl Archive {
    /// The entries in the meta slot of a part.
    ///
    /// # Errors
    /// If it has none.
    pub fn decode(delta: &[u8]) -> Result<Vec<(u64, Bytes)>, FrameError> {
        frame::from_postcard::<Compressed>(delta)?.value()
    }

    /// Adds the rows of an entry that a filter leaves.
    pub fn add(&mut self, (edge, number): (Edge, u64), entry: OutputEntry, filter: &RowFilter) {
        let view = entry.view();
        let OutputEntry { batch, trailer } = entry;
        let OutputBatch { cut, until_ms, mut rows, attachment, windows, outputs, .. } = batch;
        self.until_ms = self.until_ms.max(Some(until_ms));
        for row in &mut rows {
            if let Some(id) = filter.names(row) {
                // The row keeps its number, and belongs to no output.
                *row = OutputRow { output: String::new(), json: String::new() };
                self.deleted.insert(id);
            }
        }
        let is_kept = |view| {
            let Some(hooks) = &filter.views else { return true };
            hooks.get(&view).is_some_and(|done| done.of(edge).0 <= number)
        };
        let attachment = attachment.filter(|_| view.is_some_and(is_kept));
        let has_others = rows.iter().any(|row| !row.output.is_empty());
        if attachment.is_some() || has_others || trailer.is_some() {
            (self.has_views, self.has_others) =
                (self.has_views || attachment.is_some(), self.has_others || has_others);
            let empty = OutputBatch::new(cut, until_ms);
            let batch = OutputBatch { rows, attachment, windows, outputs, ..empty };
            let entry = OutputEntry { batch, trailer }.encode();
            self.bytes += entry.len();
            self.entries.push((number, entry));
        }
    }

    /// The part that stands for these numbers of an edge. It ages from `until_ms` if it has had no entry.
    #[must_use]
    pub fn finish(&self, edge: Edge, numbers: Range<u64>, until_ms: i64) -> NewPart {
        let holds =
            Holds::Rows { edge, numbers, has_views: self.has_views, has_others: self.has_others };
        let until_ms = self.until_ms.unwrap_or(until_ms);
        NewPart::of_meta(PartInfo { until_ms, bytes: self.bytes as u64, holds }, &self.entries)
    }
}

impl RowFilter {
    /// The id of a row, if it is a dead letter that goes.
    fn names(&self, row: &OutputRow) -> Option<Place> {
        if self.letters.is_empty() && self.text.is_none() {
            return None;
        }
        self.id_if_named(&serde_json::from_str(&row.json).ok()?)
    }

    /// The same for the fields of a row.
    #[must_use]
    pub fn id_if_named(&self, fields: &Map<String, Value>) -> Option<Place> {
        let id = Place::from_text(fields.get("dead_id")?.as_str()?)?;
        let values =
            ["raw", "event_id"].into_iter().filter_map(|field| fields.get(field)?.as_str());
        let has_text =
            |text: &str| values.into_iter().any(|value| contains(value.as_bytes(), text));
        (self.letters.contains(&id) || self.text.as_deref().is_some_and(has_text)).then_some(id)
    }
}
