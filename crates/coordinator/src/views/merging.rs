//! Merges the runs of views.
//!
//! Hosts store the segments of a logged run in their own slots of the coordinator's entries. The coordinator *reserves* these first,
//! by writing their meta slots. So no number gets two contents, and segments age like all other outputs.

use bytes::Bytes;
use cortado_core::coordinator::{MergeAnswer, Outbox, ShardWork, Storage};
use cortado_protocol::view::ViewId;
use cortado_stream::{Attachment, Cut, EncodedRound, OutputBatch};
use cortado_views::{Address, Compaction, Merged, Run};

use super::Maintenance;
use crate::state::background::BackgroundTask;
use crate::state::views::{ViewStep, ViewsError};

impl Maintenance<'_> {
    /// Begins the merges that are due. With `flush`, runs in memory go to the log.
    pub(super) fn plan_merges(&mut self, flush: bool) {
        self.live.manifest.plan_compactions(&self.stream.plan, self.stream.state.until_ms(), flush);
    }

    /// Goes on with the smallest merges.
    pub(super) fn compact(&mut self, out: &mut Outbox) -> bool {
        let is_over =
            self.live.is_ending && self.live.manifest.has_folded(&self.stream.state.cut());
        !is_over && self.merge(out, &|_| true)
    }

    /// Goes on with the merges that a save, a successor, shards or the stream's compaction wait for. Under load, smaller merges would
    /// always come first.
    pub(super) fn catch_up(&mut self, out: &mut Outbox) -> bool {
        let compacting = self.stream.state.compacting();
        let moves_runs = compacting.is_some_and(|compacting| !compacting.output_floors.is_empty());
        let is_awaited = |merge: &Compaction| {
            merge.is_flush()
                || merge.heritage.is_some()
                || merge.resharding.is_some()
                || moves_runs && !merge.inputs.iter().all(Run::is_resident)
        };
        !self.live.is_ending && self.merge(out, &is_awaited)
    }

    /// Begins background tasks for some merges, the smallest first. Returns whether it begins a step, to reserve
    /// entries for one.
    pub(super) fn merge(
        &mut self,
        out: &mut Outbox,
        is_wanted: &dyn Fn(&Compaction) -> bool,
    ) -> bool {
        loop {
            let manifest = &self.live.manifest;
            let is_open = |&(view, merge): &(ViewId, &Compaction)| {
                !merge.is_done() && is_wanted(merge) && self.may_send(view, merge.id(), false)
            };
            let next = manifest.merges().filter(is_open).min_by_key(|(_, merge)| merge.bytes());
            let Some((view, merge)) = next else { return false };
            if !merge.is_logged {
                self.send_merge(view, merge.id(), Storage::Memory(out.fresh_id()));
            } else if manifest.shards == 0 && merge.resharding.is_none() {
                self.send_merge(view, merge.id(), Storage::Answer);
            } else {
                self.reserve(view, merge.id(), merge.entries);
                return true;
            }
        }
    }

    fn reserve(&mut self, view: ViewId, id: u64, count: u64) {
        let (edge, state) = (self.stream.edge, &self.stream.state);
        let storage = Storage::Log { edge, first: state.read_of(edge), count };
        self.live.step = Some(ViewStep::Reserve(view, id, storage));
        let mut batch = OutputBatch::new(Cut::default(), state.until_ms());
        batch.attachment = Some(Attachment::Segment(Bytes::new()));
        let mut round = EncodedRound::new(batch, usize::MAX);
        round.entries.resize(count as usize, round.entries[0].clone());
        self.stream.write(self.job, round);
    }

    pub(super) fn send_merge(&mut self, view: ViewId, id: u64, storage: Storage) {
        let Some(merge) = self.live.manifest.merge(view, id) else { return };
        let shards = merge.remaining.shards();
        let round = self.at_hosts(shards, |share| {
            ShardWork::Merge(view, Box::new(merge.within(share)), storage)
        });
        let task = BackgroundTask { view, id, is_sweep: false, storage, round };
        task.name().into_iter().for_each(|name| self.note_name(shards, name));
        self.live.background.push(task);
    }

    /// Takes in the finished tasks of merges. Returns whether it begins a step, to write segments for the meta slot.
    pub(super) fn take_merged(&mut self) -> Result<bool, ViewsError> {
        while let Some(at) =
            self.live.background.iter().position(|task| !task.is_sweep && task.is_done())
        {
            let BackgroundTask { view, id, storage, round, .. } = self.live.background.remove(at);
            let (steps, segments): (Vec<_>, Vec<_>) =
                round.outputs::<MergeAnswer>()?.into_iter().unzip();
            let needed = steps.iter().map(|step| step.addition.stripes()).max().unwrap_or(0);
            match storage {
                Storage::Memory(name) => self.commit_merge(view, id, steps, Address::Memory(name)),
                Storage::Log { count, .. } if needed > count => {
                    self.merges_of(view, id).for_each(|merge| merge.entries = needed)
                }
                Storage::Log { edge, first, .. } => {
                    self.commit_merge(view, id, steps, Address::Log(edge, first))
                }
                Storage::Answer => {
                    let (edge, state) = (self.stream.edge, &self.stream.state);
                    let first = Address::Log(edge, state.read_of(edge));
                    let step = ViewStep::Segments(view, id, steps, first);
                    let pattern = OutputBatch::new(Cut::default(), state.until_ms());
                    let segments = segments.into_iter().flatten().map(Attachment::Segment);
                    if self.write(step, &pattern, segments)? {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }

    pub(super) fn commit_merge(
        &mut self,
        view: ViewId,
        id: u64,
        steps: Vec<Merged>,
        first: Address,
    ) {
        (self.stream.trouble, self.stream.advanced_at) = (None, self.facts.now);
        for merge in self.merges_of(view, id) {
            steps.iter().for_each(|step| merge.advance(step.clone(), first));
        }
    }

    /// A view's merge with this id, in the present manifest and in the frozen one.
    fn merges_of(&mut self, view: ViewId, id: u64) -> impl Iterator<Item = &mut Compaction> {
        let frozen = self.live.frozen.as_mut().map(|frozen| &mut frozen.manifest);
        let manifests = frozen.into_iter().chain([&mut self.live.manifest]);
        let trees = manifests.filter_map(move |manifest| manifest.trees.get_mut(&view));
        trees.flat_map(|tree| &mut tree.compactions).filter(move |merge| merge.id() == id)
    }
}
