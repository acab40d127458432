//! Says which windows are retired, and which are due for that. `next_checkpoint` makes the checkpoint of a retirement, and
//! `take_checkpoint` puts one in force.

use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::Edge;
use cortado_protocol::stream::{Cursor, Floors, LateSpan, Retirement};
use cortado_stream::compaction::Compacted;
use cortado_stream::{Checkpoint, StreamPlan, WindowCount, WindowKey};

use super::{Source, State, webhooks};

/// The batches of windows that end by this time can go, once those that end by `retired_ms` are retired. The batches of
/// later ones stay, because their ids can still make duplicates in kept windows.
pub(super) fn out_of_reach_ms(plan: &StreamPlan, retired_ms: i64) -> i64 {
    retired_ms.saturating_sub(plan.reach_ms())
}

impl State {
    /// Whether a window is retired.
    pub(super) fn is_retired(&self, plan: &StreamPlan, window: WindowKey) -> bool {
        self.checkpoint
            .as_ref()
            .is_some_and(|checkpoint| plan.end_of(window) <= checkpoint.retired_ms())
    }

    /// Whether the checkpoint in force includes a batch.
    pub(super) fn is_checkpointed(&self, edge: Edge, number: u64) -> bool {
        self.checkpoint.as_ref().is_some_and(|checkpoint| checkpoint.cut.has(edge, number))
    }

    /// The checkpoint in force.
    pub(crate) fn last_checkpoint(&self) -> Option<&Arc<Checkpoint>> {
        self.checkpoint.as_ref()
    }

    /// The ballot of that checkpoint.
    pub(crate) fn checkpoint_ballot(&self) -> Option<i64> {
        self.checkpoint.as_ref().map(|checkpoint| checkpoint.before_ms)
    }

    /// The first ballot behind it.
    pub(crate) fn row_ballot(&self) -> i64 {
        self.checkpoint_ballot().unwrap_or(i64::MIN).saturating_add(1)
    }

    /// Windows that end by this time are retired, unless the checkpoints have only committed parts.
    pub(crate) fn retired_ms(&self) -> Option<i64> {
        Some(self.checkpoint.as_ref()?.retired_ms())
            .filter(|at| !Floors::NOTHING_RETIRED.contains(at))
    }

    /// What is retired, for clients.
    pub(crate) fn retirement(&self, plan: &StreamPlan) -> Option<Retirement> {
        let checkpoint = self.checkpoint.as_ref()?;
        Some(Retirement {
            before_ms: plan.last_end_by(checkpoint.retired_ms()),
            counted: checkpoint.counted,
            publishers: checkpoint.over.publishers,
            batches: checkpoint.cut.over(),
            known_below: checkpoint.cut.generation(),
        })
    }

    /// The lowest generation for new publishers. Because of it, publishers that have ended can be dropped.
    pub(crate) fn next_generation(&self) -> u32 {
        let ended = self.sources.iter().filter(|(edge, source)| source.ended && !edge.is_outbox());
        let next = ended.filter_map(|(edge, _)| Some(edge.generation()? + 1)).max();
        // Past coordinators, and parts that were written in vain, go with their generation.
        let has_parts = self.compacting().is_some() || *self.compacted() != Compacted::default();
        let step = has_parts || self.outputs.len() > 2;
        self.promised_generation().saturating_add(step.into()).max(next.unwrap_or(0))
    }

    /// The lowest generation that the last checkpoint allows.
    pub(crate) fn promised_generation(&self) -> u32 {
        self.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.generation)
    }

    /// Whether nothing is kept of a publisher that is in the last checkpoint.
    pub(crate) fn has_nothing_of(&self, edge: Edge) -> bool {
        let source = self.sources.get(&edge);
        self.checkpoint.is_some() && source.is_some_and(|source| source.age.floor == source.read)
    }

    /// A batch has events in a retired window. If the checkpoint does not include the batch, they came too
    /// late to count. An event lies in one window of the plan's first kind.
    pub(super) fn came_late(
        &mut self,
        plan: &StreamPlan,
        count: WindowCount,
        (edge, number): (Edge, u64),
        bytes: u64,
    ) {
        if count.key.0 == 0 && !self.is_checkpointed(edge, number) {
            let events = u64::from(count.events);
            self.late += events;
            self.late_times.add(LateSpan { times: count.key.1..plan.end_of(count.key), events });
            if let Some(Source { too_late: Some(too_late), .. }) = self.sources.get_mut(&edge) {
                *too_late += events;
            }
            self.note_late((edge, number), (count.key.1, Some(events)), bytes);
        }
    }

    /// Windows that end by this time have to be retired now, by the watermark. When all publishers are
    /// silent or have ended, the watermark is that of the last one. A clock that is ahead may have moved it, so it counts only
    /// up to the time that has passed in the cluster.
    pub(crate) fn retires_before(
        &self,
        log: &StreamLog,
        plan: &StreamPlan,
        (now, passed_ms): (Duration, i64),
    ) -> Option<i64> {
        let watermark = self.watermark(log, plan, now)?;
        let reached = self.reached_ms(log, false).or_else(|| self.reached_ms(log, true))?;
        let at = watermark.min(reached).min(passed_ms);
        // The ballots of a stream with windows must not pass the end of a kept one, so that is retired ahead of its step.
        let is_at_end = |last: i64| plan.last_end_by(last.saturating_add(1)) > last;
        let lacks_ballots = !plan.has_columns() && self.retired_ms().is_some_and(is_at_end);
        let retention_ms = plan.retention_ms().filter(|_| lacks_ballots);
        let aged = retention_ms.map(|ms| plan.last_end_by(at.saturating_sub(ms)));
        // Without a horizon, an event that is too late for one kind of windows would still take its id in a longer one.
        let aligned = |at| if plan.has_horizon() { at } else { plan.first_kept_after(at) };
        // A publisher that promises nothing has the least watermark.
        plan.retires_before(at)
            .max(self.retires_for_size(plan, at))
            .map(aligned)
            .max(aged)
            .filter(|at| *at >= Floors::NOTHING_RETIRED.end)
    }

    /// How far the watermark of any live publisher has come; with `backfill`, of any publisher.
    pub(super) fn reached_ms(&self, log: &StreamLog, backfill: bool) -> Option<i64> {
        let publishers = self.publishers(log).filter(|publisher| backfill || !publisher.backfill);
        let sources = publishers.filter_map(|publisher| self.sources.get(&publisher.edge()));
        let reached = sources.filter_map(|source| source.reached_ms).max();
        reached.max(self.compacted().reached_ms[usize::from(backfill)])
    }

    /// The positions of all webhooks.
    pub(super) fn delivered_to_webhooks(&self, log: &StreamLog, plan: &StreamPlan) -> Vec<Cursor> {
        webhooks(log, plan).map(|hook| self.delivered(&hook.output)).collect()
    }

    /// Windows that end by this time have to be retired, so that the kept events do not exceed the plan's limit of bytes.
    fn retires_for_size(&self, plan: &StreamPlan, watermark_ms: i64) -> Option<i64> {
        let mut over = self.kept_bytes().checked_sub(plan.retention_bytes()?)?;
        if over == 0 {
            return None;
        }
        let mut by_time: Vec<_> =
            self.sources.values().flat_map(|source| source.age.by_time()).collect();
        by_time.extend(self.compacted().sent().map(|part| (part.until_ms, part.bytes)));
        by_time.sort_unstable();
        let mut until_ms = i64::MIN;
        for (at_ms, bytes) in by_time {
            until_ms = at_ms;
            over = over.saturating_sub(bytes);
            if over == 0 {
                break;
            }
        }
        plan.retires_for_size(until_ms, watermark_ms)
    }

    /// Bytes of the kept events, as they were sent.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.tail_bytes() + self.compacted_bytes
    }

    /// The time by which windows are retired now, if any are due. Those that wait for a round when they become due
    /// are published first.
    pub(crate) fn next_retirement(
        &mut self,
        log: &StreamLog,
        plan: &StreamPlan,
        times: (Duration, i64),
    ) -> Option<i64> {
        let retired_ms = self.retired_ms();
        let Some(latest_ms) =
            self.retires_before(log, plan, times).filter(|at| Some(*at) > retired_ms)
        else {
            self.due = None;
            return None;
        };
        self.due.take_if(|(before_ms, _)| *before_ms > latest_ms || Some(*before_ms) <= retired_ms);
        let (before_ms, awaited) = self.due.get_or_insert_with(|| {
            let dirty = self.index.dirty.iter().copied();
            (latest_ms, dirty.filter(|key| plan.end_of(*key) <= latest_ms).collect())
        });
        awaited.retain(|key| self.index.dirty.contains(key));
        // Views catch up during the retirement.
        (awaited.is_empty() || plan.has_columns()).then_some(*before_ms)
    }
}
