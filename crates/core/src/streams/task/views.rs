//! The tasks of a coordinator for its views.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::backup::{Extent, Image};
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, SlotSet, frame};
use cortado_stream::{Attachment, Cut, EncodedRound, OutputBatch};
use cortado_views::{Address, Baseline, Manifest, Pinned, Run, TreeError, absorb};

use super::parts::read;
use super::values::StreamOutput;
use crate::maps::map_of;
use crate::storage::reading::{Records, Stop};
use crate::storage::record::Located;
use crate::streams::definition::DefinitionError;
use crate::streams::view_log::StoredView;

/// Most dead letters of conflicts in one entry.
const LETTERS: usize = 512;

/// Work on the views of a stream.
#[derive(Debug)]
pub enum ViewTask {
    /// Compile their queries.
    Compile(Vec<Arc<StoredView>>),
    /// Combine the reports of the slots about a fold.
    Absorb(Absorbing),
    /// Find the views of a stream that has ended, in the last batch of each edge of outputs.
    End(Vec<Located>),
    /// Find the baseline of a view in a checkpoint.
    Checkpoint(Located, ViewId),
    /// Add the segments of shards to the image of a stream.
    Image {
        /// The image.
        image: Image,
        /// The manifests that a restored stream may read.
        manifests: Vec<Located>,
        /// The entries that may be its end.
        ends: Vec<Located>,
    },
}

/// The input of [`ViewTask::Absorb`].
#[derive(Debug)]
pub struct Absorbing {
    /// What each slot has reported.
    pub reports: Vec<Bytes>,
    /// The views of the fold, in its order.
    pub views: Vec<ViewId>,
    /// The conflicts as of this cut are published.
    pub told: Cut,
    /// The pattern for the output batches with conflicts.
    pub pattern: OutputBatch,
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

pub(super) fn execute(task: ViewTask, records: &dyn Records) -> Result<StreamOutput, Stop> {
    match task {
        ViewTask::Absorb(absorbing) => absorbed(absorbing),
        ViewTask::Compile(views) => {
            views.iter().try_for_each(|view| view.compiled().map(drop))?;
            Ok(StreamOutput::Compiled)
        }
        ViewTask::Checkpoint(located, view) => baseline_in(read(&located, records)?.batch, view),
        ViewTask::Image { mut image, manifests, ends } => {
            let runs = stored_runs(&manifests, &ends, records)?;
            image.extents.extend(extents_of(&runs, &image));
            Ok(StreamOutput::Image(frame::to_postcard(&image)))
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

/// The runs that some manifests and ends name.
fn stored_runs(
    manifests: &[Located],
    ends: &[Located],
    records: &dyn Records,
) -> Result<Vec<Run>, Stop> {
    let mut runs = Vec::new();
    for located in manifests {
        if let Some(Attachment::Manifest { manifest, .. }) =
            read(located, records)?.batch.attachment
        {
            let trees = Manifest::unpack(&manifest).map_err(TreeError::from)?.trees;
            runs.extend(trees.values().flat_map(|tree| tree.live_runs().cloned()));
        }
    }
    for located in ends {
        if let Some(Attachment::End(end)) = read(located, records)?.batch.attachment {
            runs.extend(Pinned::unpack(&end)?.views.into_values().flat_map(|view| view.runs));
        }
    }
    Ok(runs)
}

/// The extents with the segments that some runs have in shards. Each has what fits one entry.
fn extents_of(runs: &[Run], image: &Image) -> Vec<Extent> {
    let stripes =
        runs.iter().flat_map(|run| &run.stripes).filter(|stripe| stripe.shards != SlotSet::META);
    let mut extents = Vec::new();
    for (address, stripe) in map_of(stripes.map(|stripe| (stripe.address, stripe))) {
        let Address::Log(edge, number) = address else { continue };
        if image.heritage.floors.as_ref().is_some_and(|floors| floors.is_gone(edge, number)) {
            continue;
        }
        let extent =
            |slots| Extent { edge, numbers: Coverage::range(number, number + 1), slots, check: 0 };
        match stripe.bytes <= ENTRY_BYTES as u64 / 2 {
            true => extents.push(extent(stripe.shards)),
            false => extents.extend(stripe.shards.iter().map(SlotSet::one).map(extent)),
        }
    }
    extents
}

fn baseline_in(checkpoint: OutputBatch, view: ViewId) -> Result<StreamOutput, Stop> {
    let Some(Attachment::Manifest { checkpoint_ms: Some(at_ms), manifest }) = checkpoint.attachment
    else {
        return Err(TreeError::Malformed.into());
    };
    let manifest = Manifest::unpack(&manifest).map_err(TreeError::from)?;
    Ok(StreamOutput::Baseline(Baseline::of(&manifest, view, checkpoint.cut, at_ms).map(Box::new)))
}

fn absorbed(Absorbing { reports, views, told, pattern }: Absorbing) -> Result<StreamOutput, Stop> {
    let mut absorbed = absorb(&reports, &views)?;
    let letters = absorbed.take_letters(&pattern.cut, &told);
    let entries = letters.chunks(LETTERS).zip((0..letters.len().div_ceil(LETTERS)).rev());
    let round = EncodedRound::of_all(entries.map(|(rows, more)| OutputBatch {
        rows: rows.to_vec(),
        attachment: Some(Attachment::Conflicts { is_last: more == 0 }),
        ..pattern.clone()
    }));
    Ok(StreamOutput::Absorbed(round.map(Box::new), Box::new(absorbed)))
}
