//! Takes in the rounds that were published, by this coordinator or another one.

use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::Edge;
use cortado_stream::compaction::Sent;
use cortado_stream::{Attachment, Cut, Fence, OutputBatch, PublishedWindow, StreamPlan, group_key};

use super::span::OutputsRead;
use super::{Published, State};
use crate::streams::task::{PublishedBatch, Unfinished};

impl State {
    /// Adds a published round.
    pub(in crate::streams::coordinator) fn published(
        &mut self,
        now: Duration,
        plan: &StreamPlan,
        round: PublishedBatch,
    ) {
        let PublishedBatch { edge, numbers, mut batch } = round;
        let (first, last, fence) = (*numbers.start(), *numbers.end(), Fence::of(&batch));
        let is_rowless = batch.retired.is_some()
            || matches!(
                batch.attachment,
                Some(Attachment::Segment(_) | Attachment::Manifest { .. })
            );
        if let Some(gone) = batch.retired.take() {
            let before = self.gone_before();
            self.take_checkpoint(now, plan, gone.into(), fence.map(Arc::new));
            if self.gone_before() > before {
                self.gone_late_times = std::mem::take(&mut batch.late_times);
                self.views.take_checkpoint(edge, self.gone_before(), &batch);
                self.views.take((edge, last), &batch);
            }
        }
        self.unfinished.remove(&(edge, first));
        if self.is_over(edge) {
            return;
        }
        let read = self.outputs.entry(edge).or_default();
        if *read != first {
            return;
        }
        *read = last + 1;
        if is_rowless {
            self.rowless.entry(edge).or_default().insert_range(first, last + 1);
        }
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
            return;
        }
        self.views.take((edge, last), &batch);
        let OutputBatch { cut, mut windows, late, outputs, delivered, attachment, .. } = batch;
        self.take_delivered(&delivered);
        self.take_told(&late);
        // The checkpoint contains the others.
        windows.retain(|window| !self.is_gone(plan, window.key));
        let keys: Vec<_> = windows.iter().map(|window| window.key).collect();
        let (cut, outputs): (_, Arc<[_]>) = (Arc::new(cut), outputs.into());
        for window in windows {
            self.take_window(plan, window, (edge, first), (&cut, &outputs));
        }
        self.touch_sums(plan, &keys, (edge, first), &outputs);
        self.included.join(&cut);
        if attachment.is_none() {
            self.lettered.join(&cut);
            self.dead.retain(|(edge, number), _| !self.lettered.has(*edge, *number));
        }
    }

    /// Takes in a revision of a window, unless a newer one is known.
    fn take_window(
        &mut self,
        plan: &StreamPlan,
        published: PublishedWindow,
        place: (Edge, u64),
        (cut, outputs): (&Arc<Cut>, &OutputsRead),
    ) {
        let PublishedWindow { key, counted, duplicates, conflicts, paths, groups, alerts } =
            published;
        let window = self.windows.entry(key).or_default();
        let before = window.published.as_ref();
        if before.is_none_or(|before| is_newer(cut, &before.cut)) {
            let texts = &mut self.texts;
            let now = Published {
                paths: paths.into_iter().map(|(path, count)| (texts.share(&path), count)).collect(),
                groups: groups
                    .into_iter()
                    .map(|(group, n)| (texts.share(&group_key(&group)), n))
                    .collect(),
                alerts: alerts.into(),
                place,
                outputs: Arc::clone(outputs),
                cut: Arc::clone(cut),
                counted,
                duplicates,
                conflicts,
            };
            for span in plan.spans_of(key) {
                let sum = self.spans.entry(span).or_default();
                sum.add(span, &now.paths);
                before.iter().for_each(|before| sum.remove(span, &before.paths));
            }
            window.published = Some(now);
        }
        if window.is_dirty(self.touched.get(&key)) {
            // Another coordinator may have published the window with batches that this one did not know.
            self.dirty.insert(key);
        } else {
            self.dirty.remove(&key);
            self.touched.remove(&key);
            self.sweep.remove(&(plan.end_of(key), key));
            self.due.iter_mut().for_each(|(_, awaited)| _ = awaited.remove(&key));
        }
        self.touch_unseen(plan, key);
    }

    /// Some rounds are not read before their last parts are here.
    pub(in crate::streams::coordinator) fn await_parts(&mut self, rounds: &[Unfinished]) {
        self.unfinished.extend(rounds.iter().map(|round| ((round.edge, round.first), round.last)));
    }

    /// The last number of the round that begins with this one, as far as it is known.
    pub(in crate::streams::coordinator) fn round_end(&self, edge: Edge, first: u64) -> u64 {
        self.unfinished.get(&(edge, first)).copied().unwrap_or(first)
    }

    /// The first number of the next round of an edge, if that round lacks parts here.
    pub(in crate::streams::coordinator) fn awaited(&self, edge: Edge) -> Option<u64> {
        Some(self.read_of(edge)).filter(|first| self.unfinished.contains_key(&(edge, *first)))
    }

    /// The rounds that nobody reads.
    pub(in crate::streams::coordinator) fn fence(&self) -> Option<Arc<Fence>> {
        self.fence.clone()
    }

    /// Whether the checkpoint has ruled out a round of an edge.
    pub(in crate::streams::coordinator) fn has_void_round(&self, edge: Edge) -> bool {
        self.void.contains_key(&edge)
    }

    /// The number of output batches of each edge that were read and count. None counts behind a void round, so its
    /// coordinator goes on with another edge.
    pub(in crate::streams::coordinator) fn counted_outputs(&self) -> Vec<(Edge, u64)> {
        let counted = |(edge, read): (&Edge, &u64)| (*edge, *self.void.get(edge).unwrap_or(read));
        self.outputs.iter().map(counted).filter(|(_, counted)| *counted > 0).collect()
    }
}

/// Whether a cut supersedes another one: whether it contains it. If neither contains the other, all
/// nodes choose the same one, until the union of both is published.
fn is_newer(cut: &Cut, before: &Cut) -> bool {
    cut.contains(before)
        || !before.contains(cut)
            && (cut.batches(), cut.hash_text()) > (before.batches(), before.hash_text())
}
