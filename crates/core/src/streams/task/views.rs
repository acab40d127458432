//! The tasks of a coordinator for its views.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::{Having, Heir};
use cortado_protocol::backup::Jumps;
use cortado_protocol::stream::Cursor;
use cortado_protocol::view::{PageRequest, ViewId};
use cortado_protocol::{Edge, JobId, Slot};
use cortado_stream::{Attachment, Cut, EncodedRound, OutputBatch, PackedRows};
use cortado_views::{
    Baseline, Compaction, Label, Merged, Pinned, Readable, Reading, Sweep, Swept, TreeError, absorb,
};

use super::parts::read;
use super::values::{Change, StreamOutput};
use crate::storage::reading::{Records, Stop};
use crate::storage::record::Located;
use crate::streams::definition::DefinitionError;
use crate::streams::view_log::StoredView;

/// Most dead letters of conflicts in one entry.
const LETTERS: usize = 512;
/// Bytes of a view's rows after which an entry ends, before compression.
const ROWS_BYTES: usize = 2 << 20;

/// Work on the views of a stream. An output batch in a task is the pattern for those that the task makes.
#[derive(Debug)]
pub enum ViewTask {
    /// Combine the answers of the slots to a fold.
    Absorb(Absorbing),
    /// Take a step of a compaction.
    Compact(Segments, Compaction, OutputBatch),
    /// Take a step of a compaction that reads another view, for this one.
    Inherit(Segments, Arc<StoredView>, Compaction, OutputBatch),
    /// Take a step of a sweep.
    Sweep(Segments, Sweep, OutputBatch),
    /// Take a step of the sweep by which a view ends its keys, unless this successor goes on with them.
    Farewell(Segments, Arc<StoredView>, Sweep, OutputBatch),
    /// Read a page for a client.
    Page {
        /// Its segments.
        segments: Segments,
        /// The view as of the client's snapshot.
        view: Readable,
        /// The rows that are wanted.
        page: PageRequest,
        /// Whether those are left out that `HAVING` hides.
        having: Having,
        /// The places of the columns that are wanted, unless all are.
        columns: Option<BTreeSet<usize>>,
    },
    /// Find the views of a stream that has ended, in the last batch of each edge of outputs.
    End(Vec<Located>),
    /// Find the baseline of a view in a checkpoint.
    Checkpoint(Located, ViewId),
    /// Read rows of a baseline for a new follower.
    Baseline {
        /// Its segments.
        segments: Segments,
        /// The baseline.
        baseline: Baseline,
        /// The follower's position.
        after: Cursor,
        /// Where the follower goes on behind the baseline.
        kept_from: Cursor,
    },
}

/// The input of [`ViewTask::Absorb`].
#[derive(Debug)]
pub struct Absorbing {
    /// The answer of each slot.
    pub answers: Vec<(Slot, Bytes)>,
    /// The views of the fold, in its order.
    pub views: Vec<Arc<StoredView>>,
    /// The stamp of the new runs.
    pub stamp: u64,
    /// The conflicts as of this cut are published.
    pub told: Cut,
    /// The pattern for the output batches with conflicts.
    pub pattern: OutputBatch,
}

/// A view, and where this node's log has the segments of some of its runs.
#[derive(Debug)]
pub struct Segments {
    /// The stream.
    pub job: JobId,
    /// The view whose runs they are.
    pub view: Arc<StoredView>,
    /// The segments, by edge and number.
    pub located: BTreeMap<(Edge, u64), Located>,
    /// About the most bytes that one step reads.
    pub step_bytes: usize,
    /// The jumps of revisions after restores.
    pub jumps: Jumps,
}

impl From<TreeError> for Stop {
    fn from(error: TreeError) -> Self {
        match error {
            TreeError::Missing => Self::Unreadable(Vec::new()),
            error => Self::Failed(error.to_string()),
        }
    }
}

impl From<DefinitionError> for Stop {
    fn from(error: DefinitionError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl Segments {
    fn label(&self) -> Label<'_> {
        Label { name: &self.view.spec.name, ids: (self.job, self.view.id), jumps: &self.jumps }
    }

    fn read<T>(
        &self,
        records: &dyn Records,
        work: impl FnOnce(Reading<'_>) -> Result<T, TreeError>,
    ) -> Result<T, Stop> {
        let stopped = RefCell::new(None);
        let load = |edge, number| {
            let located = self.located.get(&(edge, number)).ok_or(TreeError::Missing)?;
            match read(located, records).map(|entry| entry.batch.attachment) {
                Ok(Some(Attachment::Segment(segment))) => Ok(segment),
                other => {
                    stopped.replace(other.err());
                    Err(TreeError::Malformed)
                }
            }
        };
        let view = self.view.compiled()?;
        work(Reading { view, load: &load, step_bytes: self.step_bytes })
            .map_err(|error| stopped.take().unwrap_or(error.into()))
    }
}

pub(super) fn execute(task: ViewTask, records: &dyn Records) -> Result<StreamOutput, Stop> {
    match task {
        ViewTask::Absorb(absorbing) => absorbed(absorbing),
        ViewTask::Compact(segments, compaction, pattern) => {
            let merged = segments.read(records, |reading| compaction.step(reading))?;
            Ok(compacted(merged, &compaction, &pattern))
        }
        ViewTask::Inherit(segments, heir, compaction, pattern) => {
            let heir = heir.compiled()?;
            let merged = segments.read(records, |reading| compaction.inherit(reading, heir))?;
            Ok(compacted(merged, &compaction, &pattern))
        }
        ViewTask::Sweep(segments, sweep, pattern) => {
            let swept = segments.read(records, |reading| sweep.step(segments.label(), reading))?;
            Ok(published(swept, &[&segments.view], &pattern))
        }
        ViewTask::Farewell(segments, successor, sweep, pattern) => {
            let (old, new) = (&*segments.view, &*successor);
            // Readers take only the rows of the view that has the name. They may read these before or after the switch.
            let readers = if old.rows_of == new.rows_of { &[old][..] } else { &[old, new] };
            let compiled = (old.compiled()?, new.compiled()?);
            let keeps_keys =
                Heir::new(compiled.0, compiled.1).is_some_and(|heir| heir.keeps_order_of_keys());
            let swept = match keeps_keys && old.rows_of == new.rows_of {
                true => Swept::default(),
                false => segments.read(records, |reading| sweep.step(segments.label(), reading))?,
            };
            Ok(published(swept, readers, &pattern))
        }
        ViewTask::Page { segments, view, page, having, columns } => {
            let wanted = |at| columns.as_ref().is_none_or(|columns| columns.contains(&at));
            segments
                .read(records, |reading| {
                    view.page_of_columns(&page.range, &page.from, having, &wanted, reading)
                })
                .map(StreamOutput::Page)
        }
        ViewTask::Checkpoint(located, view) => baseline_in(read(&located, records)?.batch, view),
        ViewTask::Baseline { segments, baseline, after: mut cursor, kept_from } => {
            let rows = segments
                .read(records, |reading| baseline.page(&mut cursor, segments.label(), reading))?;
            if rows.is_none() {
                cursor.join(&kept_from);
            }
            Ok(StreamOutput::Rows { rows: rows.unwrap_or_default(), cursor, ended: false, gone: 0 })
        }
        ViewTask::End(ends) => {
            for located in &ends {
                match read(located, records)?.batch {
                    OutputBatch { attachment: Some(Attachment::End(end)), late_times, .. } => {
                        let mut end = Box::new(Pinned::unpack(&end)?);
                        end.snapshot.late = late_times;
                        return Ok(StreamOutput::End(Some(end)));
                    }
                    OutputBatch { end: Some(_), .. } => return Ok(StreamOutput::End(None)),
                    _ => {}
                }
            }
            Err(TreeError::Missing.into())
        }
    }
}

/// The entries with the rows of a step, for the readers of each of some views.
fn published(swept: Swept, views: &[&StoredView], pattern: &OutputBatch) -> StreamOutput {
    let mut bytes = 0;
    let pieces = swept.rows.split_inclusive(|row| {
        bytes = bytes % ROWS_BYTES + row.len();
        bytes >= ROWS_BYTES
    });
    let entries = pieces.flat_map(|rows| {
        views.iter().map(move |view| Attachment::Rows {
            view: view.rows_of,
            output: view.spec.name.clone(),
            rows: PackedRows::of(rows),
        })
    });
    let (round, rows) = (attached(pattern, entries), swept.rows.len() as u64);
    StreamOutput::Views(
        round.map(Box::new),
        Change::Swept { next: swept.next, rows, digests: swept.digests },
    )
}

fn compacted(merged: Merged, compaction: &Compaction, pattern: &OutputBatch) -> StreamOutput {
    let logged = merged.segments.iter().filter(|_| compaction.is_logged);
    let round = attached(pattern, logged.cloned().map(Attachment::Segment));
    StreamOutput::Views(round.map(Box::new), Change::Merged(merged))
}

fn baseline_in(checkpoint: OutputBatch, view: ViewId) -> Result<StreamOutput, Stop> {
    let Some(Attachment::Manifest { checkpoint_ms: Some(at_ms), manifest }) = checkpoint.attachment
    else {
        return Err(TreeError::Malformed.into());
    };
    let manifest = cortado_views::Manifest::unpack(&manifest).map_err(TreeError::from)?;
    Ok(StreamOutput::Baseline(Baseline::of(&manifest, view, checkpoint.cut, at_ms).map(Box::new)))
}

fn attached(pattern: &OutputBatch, all: impl Iterator<Item = Attachment>) -> Option<EncodedRound> {
    EncodedRound::of_all(
        all.map(|attachment| OutputBatch { attachment: Some(attachment), ..pattern.clone() }),
    )
}

fn absorbed(
    Absorbing { answers, views, stamp, told, pattern }: Absorbing,
) -> Result<StreamOutput, Stop> {
    let views: Result<Vec<_>, DefinitionError> =
        views.iter().map(|view| Ok((view.id, view.compiled()?))).collect();
    let answers: Vec<_> = answers.into_iter().map(|(_, answer)| answer).collect();
    let mut absorbed = absorb(&answers, &views?, stamp)?;
    let letters = absorbed.take_letters(&pattern.cut, &told);
    let entries = letters.chunks(LETTERS).zip((0..letters.len().div_ceil(LETTERS)).rev());
    let round = EncodedRound::of_all(entries.map(|(rows, more)| OutputBatch {
        rows: rows.to_vec(),
        attachment: Some(Attachment::Conflicts { is_last: more == 0 }),
        ..pattern.clone()
    }));
    Ok(StreamOutput::Views(round.map(Box::new), Change::Absorbed(absorbed)))
}
