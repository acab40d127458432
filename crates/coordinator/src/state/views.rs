//! What the outputs say about the views, and the state of the views once this coordinator maintains them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cortado_core::coordinator::Storage;
use cortado_protocol::frame::FrameError;
use cortado_protocol::view::{BatchSet, ViewId};
use cortado_protocol::{Edge, Slot};
use cortado_stream::{Attachment, Compressed, Cut, OutputBatch};
use cortado_views::{
    Absorbed, Addition, Address, FoldRequest, Hosts, KeysByView, Manifest, Merged, Progress,
    Report, Shuffle, TreeError,
};

use super::background::{BackgroundTask, Backoff};
use super::sweep_pacer::SweepPacer;
use crate::slot_round::SlotRound;

/// Most cuts of published rows that are kept for one edge.
const CUTS: usize = 64;

/// The state of the views does not fit the log. The coordinator drops it, and goes on from the latest manifest.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ViewsError {
    #[error("a manifest or an answer about the views can't be read: {0}")]
    Unreadable(#[from] FrameError),
    #[error("a pane has {found} events, and its batches say {valid}")]
    PaneCount { found: u64, valid: u64 },
    #[error(transparent)]
    Tree(#[from] TreeError),
}

/// The views of a stream with columns: their saved manifests, and the rows that were published.
#[derive(Debug, Default)]
pub(crate) struct Views {
    pub(crate) live: Option<Box<Live>>,
    /// The most advanced manifest that follows from each checkpoint.
    saved: BTreeMap<Option<i64>, Saved>,
    /// The manifest of the checkpoint in force.
    of_checkpoint: Option<Saved>,
    /// The batches behind that checkpoint that have a verdict. A later manifest may have folded a content that lost.
    pub(crate) overruled: Vec<(Edge, u64)>,
    swept: BTreeMap<Edge, Swept>,
    /// What all published rows together include.
    pub(crate) published: Cut,
    /// The conflicts as of this cut are published.
    pub(crate) told: Cut,
}

/// The rows that one coordinator has published.
#[derive(Debug, Default)]
struct Swept {
    /// From one of its manifests to the next: the number of the last entry with rows, and their least cut.
    cuts: VecDeque<(u64, Cut)>,
    /// Whether a manifest follows the last rows.
    is_saved: bool,
    /// The number of the last entry with rows of each view.
    views: BTreeMap<ViewId, u64>,
}

/// A manifest in the log.
#[derive(Debug)]
struct Saved {
    /// Its entry.
    place: (Edge, u64),
    cut: Cut,
    /// How many output batches of each edge its coordinator had read.
    outputs: BTreeMap<Edge, u64>,
    manifest: Compressed,
}

/// The views while this coordinator maintains them.
#[derive(Debug, Default)]
pub(crate) struct Live {
    pub(crate) manifest: Manifest,
    /// The edge that this coordinator writes.
    pub(crate) edge: Option<Edge>,
    pub(crate) target: Target,
    /// The step in progress.
    pub(crate) step: Option<ViewStep>,
    pub(crate) next_fold: Option<Box<NextFold>>,
    /// Whether the last fold that has ended or failed was one of a repair, or for a new view.
    pub(crate) has_just_refolded: bool,
    /// Whether a step of a repair has begun since the last step for a new view.
    pub(crate) has_passed_fill: bool,
    pub(crate) background: Vec<BackgroundTask>,
    pub(crate) backoff: Backoff,
    pub(crate) hosts: Hosts,
    /// Whether some shard waits for a flush, to go to another host.
    pub(crate) is_moving: bool,
    /// Whether a host has lost runs that only its memory had.
    pub(crate) is_lost: bool,
    pub(crate) frozen: Option<Box<Frozen>>,
    /// The repairs that have begun since something waits for all views to be exact.
    pub(crate) repairs: u32,
    /// The number of the work whose turn is next.
    pub(crate) turn: usize,
    /// Without a query, no new batches are folded before this time.
    pub(crate) fold_at: Duration,
    /// How many times its batches' bytes the last fold's answers had, if it was one of the present views.
    pub(crate) growth: Option<u64>,
    pub(crate) paces: BTreeMap<ViewId, SweepPacer>,
    /// The work that a successor would repeat, as bytes of events, and since when there has been any.
    pub(crate) unsaved: Option<(u64, Duration)>,
    /// Whether the stream ends, so that all rows become final.
    pub(crate) is_ending: bool,
    /// Whether a compaction waits for rows, so that sweeps take no pauses.
    pub(crate) is_awaited: bool,
    /// No fold behind this cut has deleted an event.
    pub(crate) deleting: Cut,
}

/// The cut up to which new batches are folded before displaced events are repaired, and its watermark.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    pub(crate) cut: Cut,
    pub(crate) closing_ms: Option<i64>,
}

/// A fold of new batches in its [first phase](crate::views::pipeline), which runs beside the steps of the stream.
#[derive(Debug)]
pub(crate) struct NextFold {
    /// The cut that it follows, and the target that it leads to.
    pub(crate) after: Cut,
    pub(crate) target: Target,
    /// See [`Manifest::shards`].
    pub(crate) shards: u8,
    pub(crate) request: FoldRequest,
    pub(crate) fold: Box<Fold>,
    pub(crate) round: SlotRound,
}

impl NextFold {
    /// Whether all slots have sent their partial states.
    pub(crate) fn is_ready(&self) -> bool {
        self.round.open.is_empty()
    }
}

/// The manifest as it was when a save began. It takes in the flushes of its runs, and is written after the last one.
#[derive(Debug)]
pub(crate) struct Frozen {
    pub(crate) manifest: Manifest,
    /// The outputs that were read then, and the checkpoint that was in force.
    pub(crate) outputs: Vec<(Edge, u64)>,
    pub(crate) checkpoint_ms: Option<i64>,
    /// Whether it is written with the checkpoint that is being prepared. No rows were published since it was frozen.
    pub(crate) is_for_checkpoint: bool,
}

/// A step of the views.
#[derive(Debug)]
pub(crate) enum ViewStep {
    Fold(Box<Fold>),
    /// Entries are reserved for a step of the merge with this id.
    Reserve(ViewId, u64, Storage),
    /// The segments of such a step are written to the meta slot, from this address on.
    Segments(ViewId, u64, Vec<Merged>, Address),
    /// So many rows of a step of a sweep are written. The hosts keep their digests under this name.
    Sweep {
        view: ViewId,
        steps: Vec<cortado_views::Swept>,
        rows: u64,
        name: u64,
    },
    /// The [`Frozen`] manifest is written.
    Save,
    /// A checkpoint is written. This manifest then replaces the present one.
    Checkpoint(Box<Manifest>),
    /// The entry that creates or drops the view is written again. Nothing may depend on it before it is on W disks.
    Add(ViewId),
    Drop(ViewId),
    /// The entry by which a successor takes its place is written.
    Succeed,
}

/// A fold in progress.
#[derive(Debug, Default)]
pub(crate) struct Fold {
    pub(crate) cut: Cut,
    pub(crate) views: Vec<ViewId>,
    /// Bytes of its batches.
    pub(crate) bytes: u64,
    /// Its batches, if they are folded again.
    pub(crate) refolded: Option<BatchSet>,
    /// Whether its events may be stored in other slots than those that fold them.
    pub(crate) has_mixed_keys: bool,
    /// Whether this node makes the segments of all shards.
    pub(crate) is_local: bool,
    pub(crate) shuffle: Shuffle,
    /// The stamp of its runs and the name of each view's run, which it gets after its first phase.
    pub(crate) stamp: u64,
    pub(crate) names: Vec<u64>,
    /// What its phases have found so far.
    pub(crate) reports: Vec<(Slot, Report)>,
    pub(crate) displaced_keys: KeysByView,
    pub(crate) additions: Vec<Vec<Addition>>,
    pub(crate) absorbed: Absorbed,
}

impl Live {
    /// The names that hosts may have something under, and that no run has yet.
    pub(crate) fn new_names(&self) -> Vec<u64> {
        let mut names = Vec::from_iter(self.background.iter().filter_map(BackgroundTask::name));
        names.extend(self.next_fold.iter().map(|next| next.fold.shuffle.fold));
        match &self.step {
            Some(ViewStep::Fold(fold)) => {
                names.extend(fold.names.iter().chain([&fold.shuffle.fold]))
            }
            Some(ViewStep::Sweep { name, .. }) => names.push(*name),
            _ => {}
        }
        names
    }

    /// The manifest that waits for the checkpoint of a compaction.
    pub(crate) fn for_checkpoint(&self) -> Option<&Manifest> {
        self.frozen
            .as_ref()
            .filter(|frozen| frozen.is_for_checkpoint)
            .map(|frozen| &frozen.manifest)
    }

    /// That manifest becomes one of an ordinary save.
    pub(crate) fn leave_checkpoint(&mut self) {
        self.frozen.iter_mut().for_each(|frozen| frozen.is_for_checkpoint = false);
    }

    /// What rows would tell now.
    pub(crate) fn progress(&self) -> Progress {
        let progress = self.manifest.progress;
        if self.is_ending { Progress { final_ms: i64::MAX, ..progress } } else { progress }
    }
}

impl Swept {
    fn add(&mut self, view: ViewId, number: u64, cut: &Cut) {
        self.views.insert(view, number);
        self.cuts.push_back((number, cut.clone()));
        let joined = match std::mem::take(&mut self.is_saved) {
            false => self.cuts.len().checked_sub(2),
            true => (self.cuts.len() > CUTS).then_some(0),
        };
        if let Some(at) = joined
            && let Some((_, earlier)) = self.cuts.remove(at)
            && earlier.batches() < self.cuts[at].1.batches()
        {
            self.cuts[at].1 = earlier;
        }
    }
}

impl Saved {
    /// That of the batch at a place, if it has one.
    fn of(place: (Edge, u64), batch: &OutputBatch) -> Option<Self> {
        let Some(Attachment::Manifest { manifest, .. }) = &batch.attachment else { return None };
        let outputs = batch.outputs.iter().copied().collect();
        Some(Self { place, cut: batch.cut.clone(), outputs, manifest: manifest.clone() })
    }

    fn rank(&self) -> (u64, u64, (Edge, u64)) {
        (self.cut.batches(), self.outputs.values().sum(), self.place)
    }
}

impl Views {
    /// Takes in an output batch with this place.
    pub(super) fn take(&mut self, (edge, number): (Edge, u64), batch: &OutputBatch) {
        let cut = &batch.cut;
        match &batch.attachment {
            Some(Attachment::Rows { view, .. }) => {
                self.swept.entry(edge).or_default().add(*view, number, cut);
                self.published.join(cut);
                if let Some(live) = self.live.as_mut().filter(|live| live.edge != Some(edge)) {
                    live.manifest.rewind(cut);
                    live.manifest.doubt(*view);
                    live.leave_checkpoint();
                }
            }
            Some(Attachment::Conflicts { is_last: true })
                if cut.batches() > self.told.batches() =>
            {
                self.told.clone_from(cut)
            }
            Some(Attachment::Manifest { checkpoint_ms, .. }) => {
                self.swept.entry(edge).or_default().is_saved = true;
                if let Some(saved) = Saved::of((edge, number), batch)
                    && self.saved.get(checkpoint_ms).is_none_or(|known| known.rank() < saved.rank())
                {
                    self.live.take_if(|live| live.manifest.cut.batches() < cut.batches());
                    self.saved.insert(*checkpoint_ms, saved);
                }
            }
            _ => {}
        }
    }

    /// A checkpoint on this edge is in force. Only states that follow from it count.
    pub(super) fn take_checkpoint(
        &mut self,
        place @ (edge, _): (Edge, u64),
        checkpoint_ms: Option<i64>,
        batch: &OutputBatch,
    ) {
        self.of_checkpoint = Saved::of(place, batch);
        self.saved = self.saved.split_off(&checkpoint_ms);
        self.live.take_if(|live| live.edge != Some(edge));
    }

    /// Forgets the coordinators that an [`Edge::past`] replaces.
    pub(super) fn forget(&mut self, past: Edge) {
        self.swept.retain(|edge, _| !past.replaces(*edge));
    }

    /// The entry of the latest manifest that follows from a checkpoint.
    pub(crate) fn saved_at(&self, checkpoint_ms: Option<i64>) -> Option<(Edge, u64)> {
        self.saved.get(&checkpoint_ms).map(|saved| saved.place)
    }

    /// Whether any rows of a view were read.
    pub(crate) fn has_rows_of(&self, view: ViewId) -> bool {
        self.swept.values().any(|swept| swept.views.contains_key(&view))
    }

    /// Whether a cut has a batch that has got a verdict since the checkpoint.
    pub(crate) fn has_overruled(&self, cut: &Cut) -> bool {
        self.overruled.iter().any(|(edge, number)| cut.has(*edge, *number))
    }

    /// The manifest to go on from, if one of the checkpoint in force was read.
    pub(super) fn latest(
        &self,
        checkpoint_ms: Option<i64>,
    ) -> Result<Option<Manifest>, FrameError> {
        let saved = self.saved.get(&checkpoint_ms).and_then(|saved| {
            if self.has_overruled(&saved.cut) { self.of_checkpoint.as_ref() } else { Some(saved) }
        });
        let Some(saved) = saved else {
            return Ok(checkpoint_ms.is_none().then(Manifest::default));
        };
        let mut manifest = Manifest::unpack(&saved.manifest)?;
        for (edge, Swept { cuts, views, .. }) in &self.swept {
            let read = saved.outputs.get(edge).copied().unwrap_or(0);
            for (_, cut) in cuts.iter().filter(|(number, _)| *number >= read) {
                manifest.rewind(cut);
            }
            for (view, _) in views.iter().filter(|(_, number)| **number >= read) {
                manifest.doubt(*view);
            }
        }
        Ok(Some(manifest))
    }
}
