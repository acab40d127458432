//! Pages: the rows of a view that a query reads.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::view::{Having, View, Wanted};
use cortado_protocol::limits::BATCH_BYTES;
use cortado_protocol::view::{KeyRange, Snapshot, ViewId};
use cortado_stream::{Compressed, Cut};
use serde::{Deserialize, Serialize};

use crate::error::TreeError;
use crate::rows::Rows;
use crate::run::{Reading, Run};
use crate::scan::{Group, Scan};

/// A snapshot with the views that can be read in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pinned {
    /// What a client is told.
    pub snapshot: Snapshot,
    /// Its cut.
    pub cut: Cut,
    /// The views.
    pub views: BTreeMap<ViewId, Readable>,
}

/// A view as of one cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readable {
    /// Its runs.
    pub runs: Vec<Run>,
    /// Windows that end by this time are dropped, although runs may still have them.
    pub expired_ms: Option<i64>,
}

/// Some rows of a view.
#[derive(Debug)]
pub struct Page {
    /// The rows, as the engine encodes them.
    pub rows: Bytes,
    /// The key at which the next page begins, if there is one.
    pub next: Option<Vec<u8>>,
}

impl Pinned {
    /// Its stored form, at the end of a stream.
    #[must_use]
    pub fn pack(&self) -> Compressed {
        Compressed::with_tail(self, &self.snapshot.unknown)
    }

    /// Reads what [`Pinned::pack`] has made.
    ///
    /// # Errors
    /// If it is no snapshot.
    pub fn unpack(packed: &Compressed) -> Result<Self, TreeError> {
        let (mut pinned, unknown): (Self, _) = packed.value_and_tail()?;
        pinned.snapshot.unknown = unknown;
        Ok(pinned)
    }
}

impl Readable {
    /// The id and the bytes of each run that is in memory. Snapshots share the runs with equal ids.
    pub fn resident_runs(&self) -> impl Iterator<Item = (u64, u64)> {
        self.runs.iter().filter(|run| run.is_resident()).map(|run| (run.id, run.bytes))
    }

    /// The rows of a range from a key on.
    ///
    /// # Errors
    /// If a run can't be read, or a row can't be computed.
    pub fn page(
        &self,
        range: &KeyRange,
        from: &[u8],
        having: Having,
        reading: Reading<'_>,
    ) -> Result<Page, TreeError> {
        self.page_of_columns(range, from, having, &|_| true, reading)
    }

    /// The same, if only some columns are needed.
    ///
    /// # Errors
    /// If a run can't be read, or one of these columns can't be computed.
    pub fn page_of_columns(
        &self,
        range: &KeyRange,
        from: &[u8],
        having: Having,
        wanted: Wanted<'_>,
        reading: Reading<'_>,
    ) -> Result<Page, TreeError> {
        let (view, mut prefixes) = (reading.view, &range.prefixes[..]);
        let kept = self.expired_ms.map_or(i64::MIN, |at| view.first_open(at));
        let (least, greatest) = (range.windows.0.max(kept), range.windows.1);
        let runs = self.runs.iter().filter(|run| run.bounds.meets((least, greatest)));
        let mut scan =
            Scan::new(runs, prefixes.first().map_or(from, |first| from.max(first)), reading)?;
        let (mut rows, mut group, mut read) = (Rows::new(view), Group::default(), 0);
        // Each page opens all runs, so a long read takes larger ones.
        let bytes = if from.is_empty() { reading.step_bytes } else { 6 * reading.step_bytes };
        while read < 8 * bytes
            && rows.bytes() <= bytes
            && scan.skip_to(&mut prefixes)?.is_some()
            && scan.next(&mut group)?
        {
            read += group.bytes();
            if group.has_state() && (least..=greatest).contains(&View::window_of(&group.key)) {
                rows.push(&group)?;
            }
        }
        let (mut rows, mut next) = (rows.all(), scan.skip_to(&mut prefixes)?);
        // Expressions may make rows far longer than their states.
        loop {
            match view.page_with(&rows, having, wanted) {
                Ok(page) if page.len() <= BATCH_BYTES => {
                    return Ok(Page { rows: page, next: next.map(<[u8]>::to_vec) });
                }
                Err(error) if rows.len() <= 1 => return Err(error.into()),
                _ if rows.len() <= 1 => {
                    let why = format!("a row has more than {BATCH_BYTES} bytes");
                    return Err(TreeError::Query(why));
                }
                _ => next = Some(rows.split_off(rows.len() / 2)[0].0),
            }
        }
    }
}
