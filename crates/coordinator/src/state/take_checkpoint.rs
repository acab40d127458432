//! Puts a checkpoint in force.
//!
//! There are two ways, which give the same totals. A coordinator that has read exactly what the checkpoint includes, and
//! knows which batches its parts replace, drops what is retired and keeps the rest. That is mostly its author. Any other
//! forgets everything, begins with the checkpoint, and reads the batches above its floors again.

use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::stream::LateTimes;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::compaction::Sent;
use cortado_stream::{Checkpoint, Fence, RetiredOutput, RetiredSource, StreamPlan};

use super::index::Window;
use super::retirement::out_of_reach_ms;
use super::windows::Windows;
use super::{Age, Source, State};

impl State {
    /// Takes a checkpoint with a higher ballot than the one in force.
    pub(super) fn take_checkpoint(
        &mut self,
        now: Duration,
        plan: &StreamPlan,
        checkpoint: Arc<Checkpoint>,
        fence: Option<Arc<Fence>>,
    ) {
        if !self.has_read_as(&checkpoint, fence.as_deref()) || !self.take_parts(plan, &checkpoint) {
            *self = Self::resumed(now, checkpoint, fence);
            return;
        }
        // It has late events that no source has counted, so the numbers by publisher are unknown from now on.
        if checkpoint.late > self.counts().retired {
            self.sources.values_mut().for_each(|source| source.too_late = None);
        }
        self.compacted_bytes = checkpoint.compacted.sent().map(|part| part.bytes).sum();
        (self.checkpoint, self.fence) = (Some(Arc::clone(&checkpoint)), fence);
        self.retire_windows(plan, checkpoint.retired_ms());
        self.retire_sources(plan, &checkpoint);
        self.retire_outputs(plan, &checkpoint);
        // The checkpoint includes the late events so far, and their rows were published before it.
        (self.late, self.late_times) = (0, LateTimes::default());
        self.late_batches.clear();
        self.late_published.clear();
    }

    /// Whether the same batches and the same rounds were read here as by the author of a checkpoint.
    fn has_read_as(&self, checkpoint: &Checkpoint, fence: Option<&Fence>) -> bool {
        let own = self.cut();
        own.batches() == checkpoint.cut.batches()
            && checkpoint.cut.contains(&own)
            && fence.is_none_or(|fence| fence.read() == self.counted_outputs())
    }

    /// Drops the windows that end by a time. The batches of those whose ids can still make duplicates in kept windows
    /// stay in `index.behind`.
    fn retire_windows(&mut self, plan: &StreamPlan, before_ms: i64) {
        let kept_ms = out_of_reach_ms(plan, before_ms);
        self.index.behind.retain(|start, _| plan.end_of((0, *start)) > kept_ms);
        let retired = self.index.all.extract_if(.., |key, _| plan.end_of(*key) <= before_ms);
        for (key, window) in retired.collect::<Vec<_>>() {
            self.keep_for_duplicates(plan, key, window.batches);
        }
        self.index.behind.retain(|_, batches| plan.has_horizon() || !batches.is_empty());
        self.windows.retire(plan, before_ms);
        self.index.dirty.retain(|key| plan.end_of(*key) > before_ms);
    }

    /// Drops the publishers that are over, and raises the floors of the others.
    fn retire_sources(&mut self, plan: &StreamPlan, checkpoint: &Checkpoint) {
        let kept_ms = out_of_reach_ms(plan, checkpoint.retired_ms());
        self.sources.retain(|edge, _| !checkpoint.cut.is_over(*edge));
        self.sealed.retain(|edge| !checkpoint.cut.is_over(*edge));
        self.sources.values_mut().for_each(|source| source.age.retire(kept_ms));
    }

    /// Raises the floors of the edges of outputs, and drops the edges of past coordinators.
    fn retire_outputs(&mut self, plan: &StreamPlan, checkpoint: &Checkpoint) {
        let compacted = &checkpoint.compacted;
        for RetiredOutput { edge, floor, .. } in &checkpoint.outputs {
            if let Some(age) = self.ages.get_mut(edge).filter(|age| *floor > age.floor) {
                age.retire(checkpoint.retired_ms().min(age.keeping(*floor)));
            }
            if plan.has_columns() && compacted.archived.contains_key(edge) {
                self.ages.entry(*edge).or_default().compact(*floor, Sent::default());
            }
            let dropped = Coverage::range(0, compacted.archived_end(*edge).max(*floor));
            self.void.retain(|void, first| void != edge || !dropped.contains(*first));
            self.rowless.entry(*edge).and_modify(|numbers| *numbers = numbers.minus(&dropped));
        }
        if let Some(past) = checkpoint.past() {
            self.forget_outputs(past);
        }
    }

    /// Replaces the edges of past coordinators by one [`Edge::past`], so that their number does not grow.
    fn forget_outputs(&mut self, (past, floor): (Edge, u64)) {
        self.outputs.retain(|edge, _| !past.replaces(*edge));
        self.ages.retain(|edge, _| !past.replaces(*edge));
        self.void.retain(|edge, _| !past.replaces(*edge));
        self.rowless.retain(|edge, _| !past.replaces(*edge));
        self.unfinished.retain(|(edge, _), _| !past.replaces(*edge));
        self.views.forget(past);
        self.delivered.values_mut().for_each(|cursor| cursor.advance(past, floor, 0));
        self.outputs.insert(past, floor);
        self.ages.insert(past, Age::from(floor));
    }

    /// The state that begins with a checkpoint. Reading continues from the floors.
    pub(super) fn resumed(
        now: Duration,
        checkpoint: Arc<Checkpoint>,
        fence: Option<Arc<Fence>>,
    ) -> Self {
        let (included, until_ms) = (checkpoint.cut.clone(), checkpoint.retired_ms());
        let mut state =
            Self { dead_published: included.clone(), included, until_ms, fence, ..Self::default() };
        state.take_delivered(&checkpoint.delivered);
        for source in &checkpoint.sources {
            let RetiredSource { edge, floor, received, dead, watermark_ms, ended } = *source;
            let mut source = Source::new(now);
            (source.read, source.received, source.dead) = (floor, received, dead);
            (source.ended, source.watermark_ms) = (ended, watermark_ms);
            source.reached_ms = watermark_ms.map(|at| at.min(until_ms));
            source.age = Age::from(floor);
            source.too_late = (checkpoint.late == 0 || checkpoint.cut.of(edge) == 0).then_some(0);
            state.sources.insert(edge, source);
        }
        for RetiredOutput { edge, floor, rows } in &checkpoint.outputs {
            state.outputs.insert(*edge, *floor);
            state.ages.insert(*edge, Age::from(*floor));
            state.rows += rows;
        }
        state.windows = Windows::resumed(&checkpoint.spans);
        for (&key, &valid) in &checkpoint.compacted.valid {
            state.index.all.insert(key, Window { valid, ..Window::default() });
        }
        let compacted = &checkpoint.compacted;
        let ages = compacted.events().map(|(part, _)| compacted.parts[&part].until_ms);
        state.until_ms = ages.fold(until_ms, i64::max);
        state.compacted_bytes = checkpoint.compacted.sent().map(|part| part.bytes).sum();
        state.index.dirty = state.index.all.keys().copied().collect();
        state.checkpoint = Some(checkpoint);
        state
    }
}
