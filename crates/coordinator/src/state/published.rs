//! Takes in the rounds that were published, by this coordinator or another one.
//!
//! A row's revision grows with its cut, so two coordinators may publish one revision from different cuts. Coordinators
//! and readers then compare the cuts. If the winning row lacks batches, the window is published again.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::{PublishedBatch, Unfinished};
use cortado_protocol::Edge;
use cortado_stream::compaction::Sent;
use cortado_stream::{Attachment, Fence, OutputBatch, StreamPlan};

use super::State;
use super::windows::PublishedIn;

impl State {
    /// Applies a published round, if it is the next one of its edge. A newer checkpoint takes effect also out of order,
    /// because the rounds before it may be dropped already.
    pub(crate) fn published(&mut self, now: Duration, plan: &StreamPlan, round: PublishedBatch) {
        let PublishedBatch { edge, numbers, mut batch } = round;
        let (first, last) = numbers.into_inner();
        let is_rowless = batch.retired.is_some()
            || matches!(
                batch.attachment,
                Some(Attachment::Segment(_) | Attachment::Manifest { .. })
            );
        self.take_checkpoint_of(now, plan, (edge, last), &mut batch);
        self.unfinished.remove(&(edge, first));
        if !self.advance_output(edge, first..last + 1) {
            return;
        }
        if is_rowless {
            self.rowless.entry(edge).or_default().insert_range(first, last + 1);
        }
        // The checkpoint was made without this round, and has retired windows that the round revises.
        let is_void =
            self.fence.as_ref().is_some_and(|fence| fence.bars(edge, first, batch.oldest_ms));
        let rows = if is_void { 0 } else { batch.windows.len() as u64 };
        self.rows += rows;
        if let Some(step_ms) = plan.retention_step_ms() {
            let held = Sent { rows, ..Sent::default() };
            self.ages.entry(edge).or_default().add(step_ms, batch.until_ms, last + 1 - first, held);
        }
        if is_void {
            self.void.entry(edge).or_insert(first);
        } else {
            self.views.take((edge, last), &batch);
            self.take_rows(plan, (edge, first), batch);
        }
    }

    /// Takes the checkpoint out of the round that ends at `place`, if it has one. An earlier one than that in force is
    /// dropped.
    fn take_checkpoint_of(
        &mut self,
        now: Duration,
        plan: &StreamPlan,
        place: (Edge, u64),
        batch: &mut OutputBatch,
    ) {
        let fence = Fence::of(batch).map(Arc::new);
        let Some(checkpoint) = batch.retired.take() else { return };
        if self.checkpoint_ballot() < Some(checkpoint.before_ms) {
            self.take_checkpoint(now, plan, checkpoint.into(), fence);
            self.checkpoint_late_times = std::mem::take(&mut batch.late_times);
            self.views.take_checkpoint(place, self.checkpoint_ballot(), batch);
            self.views.take(place, batch);
        }
    }

    /// Moves the position of an edge of outputs past a round; returns whether that was its next one.
    fn advance_output(&mut self, edge: Edge, numbers: Range<u64>) -> bool {
        if self.is_over(edge) {
            return false;
        }
        let read = self.outputs.entry(edge).or_default();
        let is_next = *read == numbers.start;
        if is_next {
            *read = numbers.end;
        }
        is_next
    }

    /// What the round that begins at `place` has rows for waits no longer: windows, late events and dead letters.
    fn take_rows(&mut self, plan: &StreamPlan, place: (Edge, u64), batch: OutputBatch) {
        let OutputBatch { cut, mut windows, late, outputs, delivered, attachment, .. } = batch;
        self.take_delivered(&delivered);
        self.take_late_rows(&late);
        // The checkpoint has the counts of retired windows.
        windows.retain(|window| !self.is_retired(plan, window.key));
        let round = PublishedIn { place, cut: Arc::new(cut), outputs: outputs.into() };
        for key in self.windows.take_round(&mut self.index, plan, windows, &round) {
            self.due.iter_mut().for_each(|(_, awaited)| _ = awaited.remove(&key));
        }
        self.included.join(&round.cut);
        // The rounds of views have attachments. The dead letters of invalid events go in the other rounds.
        if attachment.is_none() {
            self.dead_published.join(&round.cut);
            self.dead.retain(|(edge, number), _| !self.dead_published.has(*edge, *number));
        }
    }

    /// Notes where each of these incomplete rounds ends, so that it is read again only once all its entries are here.
    pub(crate) fn await_entries(&mut self, rounds: &[Unfinished]) {
        self.unfinished.extend(rounds.iter().map(|round| ((round.edge, round.first), round.last)));
    }

    /// The last number of the round that begins with this one, as far as it is known.
    pub(crate) fn round_end(&self, edge: Edge, first: u64) -> u64 {
        self.unfinished.get(&(edge, first)).copied().unwrap_or(first)
    }

    /// The first number of the next round of an edge, if that round lacks entries here.
    pub(crate) fn awaited(&self, edge: Edge) -> Option<u64> {
        Some(self.read_of(edge)).filter(|first| self.unfinished.contains_key(&(edge, *first)))
    }

    /// How far the checkpoint's author had read each edge. It makes the later rounds void that revise a retired window.
    pub(crate) fn fence(&self) -> Option<Arc<Fence>> {
        self.fence.clone()
    }

    /// Whether the checkpoint has ruled out a round of an edge.
    pub(crate) fn has_void_round(&self, edge: Edge) -> bool {
        self.void.contains_key(&edge)
    }

    /// The number of output batches of each edge that were read and count. None counts after a void round, so its
    /// coordinator goes on with another edge.
    pub(crate) fn counted_outputs(&self) -> Vec<(Edge, u64)> {
        let counted = |(edge, read): (&Edge, &u64)| (*edge, *self.void.get(edge).unwrap_or(read));
        self.outputs.iter().map(counted).filter(|(_, counted)| *counted > 0).collect()
    }
}
