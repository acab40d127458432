//! The baseline: all rows of a view as of the newest checkpoint.
//!
//! Retention drops published rows, also the last one of a key that has not changed since. So a new follower reads the
//! baseline first, and then the published rows that are kept. The baseline takes no space, because the log keeps the
//! runs of a checkpoint until the next one. Every coordinator goes on from that checkpoint, so no later row lacks an
//! event of the baseline.
//!
//! Its rows have places on [`Baseline::EDGE`], so a cursor can point into it. A batch is a range of a shard's keys, which
//! segments of the longest run bound. A row's number is that of its key in the range.
//!
//! Publishing quiet rows again would send final rows to webhooks once more, and write whole views to the log.

use cortado_engine::view::View;
use cortado_protocol::stream::{self, Floors, Row};
use cortado_protocol::view::{KeyRange, ViewId};
use cortado_protocol::{Edge, META_SLOT, Slot, SlotSet};
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::cursor::Cursor;
use crate::digests::digest_of;
use crate::error::TreeError;
use crate::manifest::Manifest;
use crate::marks::Marks;
use crate::page::Readable;
use crate::revisions::Label;
use crate::rows::Rows;
use crate::run::{self, Reading};
use crate::scan::{Group, Scan};
use crate::sweep::Progress;

/// Number of batches that each checkpoint has for its ranges of keys.
const BATCHES: u64 = 1 << 15;
/// A time before all events, in milliseconds since the Unix epoch.
const EARLIEST_MS: i64 = -(1 << 46);
/// Most rows of a page.
const PAGE_ROWS: usize = 4_096;

/// A view as of a checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Baseline {
    /// Its runs.
    pub view: Readable,
    cut: Cut,
    progress: Progress,
    checkpoint_ms: i64,
    marks: Marks,
}

impl Baseline {
    /// The edge of outputs on which its rows have their places. It has no entries.
    pub const EDGE: Edge = Edge(1 << 62);

    /// The baseline in the manifest of a checkpoint; `None` if the view is newer.
    #[must_use]
    pub fn of(manifest: &Manifest, view: ViewId, cut: Cut, checkpoint_ms: i64) -> Option<Self> {
        let tree = manifest.trees.get(&view)?;
        let (view, marks) = (tree.readable(), tree.marks.clone());
        Some(Self { view, cut, progress: manifest.progress, checkpoint_ms, marks })
    }

    /// The numbers of the batches of a checkpoint. A later one has greater numbers, so a reader begins again there.
    #[must_use]
    pub fn batches(checkpoint_ms: i64) -> std::ops::Range<u64> {
        let earliest_ms =
            if checkpoint_ms < EARLIEST_MS { Floors::NOTHING_RETIRED.start } else { EARLIEST_MS };
        let rank = checkpoint_ms.max(earliest_ms).abs_diff(earliest_ms).min(u64::MAX / BATCHES - 1);
        rank * BATCHES..(rank + 1) * BATCHES
    }

    /// The numbers of a shard's batches.
    fn batches_of(&self, shard: Slot) -> std::ops::Range<u64> {
        let all = Self::batches(self.checkpoint_ms);
        let each = BATCHES / u64::from(META_SLOT.0 + 1);
        let first = all.start + each * u64::from(shard.0);
        // A cursor at the end of all batches would point into the next checkpoint.
        if shard == META_SLOT { all.start..all.end - 1 } else { first..first + each }
    }

    /// The shard with the next rows behind a cursor, and what its host needs. `None` if the cursor is behind all rows.
    #[must_use]
    pub fn next_shard(&self, after: &stream::Cursor) -> Option<(Slot, Self)> {
        let is_unread = |shard: &Slot| after.of(Self::EDGE).0 < self.batches_of(*shard).end;
        let shard = run::shards_of(&self.view.runs).iter().find(is_unread)?;
        let view = self.view.within(&KeyRange::all(), SlotSet::one(shard));
        Some((shard, Self { view, cut: self.cut.clone(), marks: self.marks.clone(), ..*self }))
    }

    /// The next rows of that shard behind the cursor, which moves on.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn page(
        &self,
        shard: Slot,
        after: &mut stream::Cursor,
        label: Label<'_>,
        reading: Reading<'_>,
    ) -> Result<Vec<Row>, TreeError> {
        let std::ops::Range { start: first, end: behind } = self.batches_of(shard);
        let (batch, skipped) = after.of(Self::EDGE).max((first, 0));
        let Some(start) = self.start_of(shard, batch - first, reading)? else {
            after.advance(Self::EDGE, behind, 0);
            return Ok(Vec::new());
        };
        let end = self.start_of(shard, batch - first + 1, reading)?;
        let goes_on = |scan: &Scan<'_>| {
            scan.peek().is_some_and(|key| end.as_deref().is_none_or(|end| key < end))
        };
        let (view, mut scan) = (reading.view, Scan::new(&self.view.runs, shard, &start, reading)?);
        let kept = self.view.expired_ms.map_or(i64::MIN, |at| view.first_open(at));
        let (mut rows, mut group) = (Rows::new(view), Group::default());
        let (mut numbers, mut number) = (Vec::new(), 0);
        while rows.bytes() <= reading.step_bytes
            && numbers.len() < PAGE_ROWS
            && goes_on(&scan)
            && scan.next(&mut group)?
        {
            if number >= skipped && group.has_state() && View::window_of(&group.key) >= kept {
                rows.push(&group)?;
                numbers.push(number);
            }
            number += 1;
        }
        let frontiers = self.progress.frontiers(view);
        let json = label.json(view, &rows, (&self.cut, &self.marks), frontiers, None)?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        let mut taken = 0;
        for (&row, json) in numbers.iter().zip(json) {
            if bytes > reading.step_bytes {
                break;
            }
            bytes += json.len();
            taken += 1;
            // `HAVING` may hide the row.
            if !digest_of(&json).is_empty() {
                page.push(Row { edge: Self::EDGE, batch, row, json });
            }
        }
        let next = match numbers.get(taken) {
            Some(row) => (batch, *row),
            None if goes_on(&scan) => (batch, number),
            None if end.is_some() => (batch + 1, 0),
            None => (behind, 0),
        };
        after.advance(Self::EDGE, next.0, next.1);
        Ok(page)
    }

    /// The least key of the range with this number; `None` behind the last range.
    fn start_of(
        &self,
        shard: Slot,
        range: u64,
        reading: Reading<'_>,
    ) -> Result<Option<Vec<u8>>, TreeError> {
        let runs = self.view.runs.iter().map(|run| Cursor::new(run, shard, reading));
        let Some(longest) = runs.max_by_key(Cursor::segments) else { return Ok(None) };
        let (segments, batches) = (longest.segments() as u64, self.batches_of(shard));
        Ok(match range.saturating_mul(segments.div_ceil(batches.end - batches.start)) {
            segment if segment >= segments => None,
            0 => Some(Vec::new()),
            segment => Some(longest.first_key(segment as usize)?.to_vec()),
        })
    }
}
