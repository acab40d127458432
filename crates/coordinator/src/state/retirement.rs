//! Windows whose time of retention is over, and their checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::stream::{Cursor, Floors, LateSpan, LateTimes, Publisher, Retirement};
use cortado_protocol::{Coverage, Edge};
use cortado_stream::compaction::{Compacted, Sent};
use cortado_stream::{
    Checkpoint, Cut, Fence, GoneOutput, GoneSource, StreamPlan, WindowCount, WindowKey,
};

use super::index::Window;
use super::windows::Windows;
use super::{Age, Source, State};

/// Most seals that a stream keeps of publishers whose batches are all in parts.
const SEALS: usize = 4_096;

impl State {
    /// Whether a window is retired.
    pub(super) fn is_gone(&self, plan: &StreamPlan, window: WindowKey) -> bool {
        self.gone.as_ref().is_some_and(|gone| plan.end_of(window) <= gone.retired_ms())
    }

    /// The checkpoint in force.
    pub(crate) fn last_checkpoint(&self) -> Option<&Arc<Checkpoint>> {
        self.gone.as_ref()
    }

    /// Its ballot.
    pub(crate) fn gone_before(&self) -> Option<i64> {
        self.gone.as_ref().map(|gone| gone.before_ms)
    }

    /// The first ballot behind it.
    pub(crate) fn row_ballot(&self) -> i64 {
        self.gone_before().unwrap_or(i64::MIN).saturating_add(1)
    }

    /// Windows that end by this time are retired, unless the checkpoints have only committed parts.
    pub(crate) fn retired_ms(&self) -> Option<i64> {
        Some(self.gone.as_ref()?.retired_ms()).filter(|at| !Floors::NOTHING_RETIRED.contains(at))
    }

    /// What is retired, for clients.
    pub(crate) fn retirement(&self, plan: &StreamPlan) -> Option<Retirement> {
        let gone = self.gone.as_ref()?;
        Some(Retirement {
            before_ms: plan.last_end_by(gone.retired_ms()),
            counted: gone.counted,
            publishers: gone.over.publishers,
            batches: gone.cut.over(),
            known_below: gone.cut.generation(),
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
        self.gone.as_ref().map_or(0, |gone| gone.generation)
    }

    /// Whether nothing is kept of a publisher that is in the last checkpoint.
    pub(crate) fn has_nothing_of(&self, edge: Edge) -> bool {
        let source = self.sources.get(&edge);
        self.gone.is_some() && source.is_some_and(|source| source.age.floor == source.read)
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
        let settled = self.gone.as_ref().is_some_and(|gone| gone.cut.has(edge, number));
        if count.key.0 == 0 && !settled {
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
        let reached = publishers
            .filter_map(|publisher| self.sources.get(&publisher.edge())?.reached_ms)
            .max();
        reached.max(self.compacted().reached_ms[usize::from(backfill)])
    }

    /// The positions of all webhooks.
    pub(super) fn delivered_to_webhooks<'s>(
        &'s self,
        log: &'s StreamLog,
        plan: &'s StreamPlan,
    ) -> impl Iterator<Item = Cursor> {
        let of_views = log.views.current().filter_map(|view| view.webhook.as_ref());
        plan.webhooks().iter().chain(of_views).map(|hook| self.delivered(&hook.output))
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
        let gone = self.retired_ms();
        let Some(latest_ms) = self.retires_before(log, plan, times).filter(|at| Some(*at) > gone)
        else {
            self.due = None;
            return None;
        };
        self.due.take_if(|(before_ms, _)| *before_ms > latest_ms || Some(*before_ms) <= gone);
        let (before_ms, awaited) = self.due.get_or_insert_with(|| {
            let dirty = self.index.dirty.iter().copied();
            (latest_ms, dirty.filter(|key| plan.end_of(*key) <= latest_ms).collect())
        });
        awaited.retain(|key| self.index.dirty.contains(key));
        // Views catch up during the retirement.
        (awaited.is_empty() || plan.has_columns()).then_some(*before_ms)
    }

    /// The first entry of an edge of outputs that stays when the windows that end by a time are retired, and what goes.
    /// Rows are kept until they are `delivered`, and segments while a view has them.
    pub(super) fn retired_outputs(
        &self,
        edge: Edge,
        before_ms: i64,
        delivered: &[Cursor],
    ) -> (u64, Sent) {
        let segments = self.segments().filter(|(logged, _)| *logged == edge);
        let segments = segments.filter_map(|(_, numbers)| numbers.iter().next());
        let needed =
            delivered.iter().map(|done| done.of(edge).0).chain(segments).min().unwrap_or(u64::MAX);
        self.ages
            .get(&edge)
            .map_or_else(Default::default, |age| age.after(before_ms.min(age.keeping(needed))))
    }

    /// The checkpoint of the windows that end by a time. Everything that was published of them was read.
    /// `generation` is the lowest one of new publishers, if all members have promised that.
    pub(crate) fn checkpoint(
        &self,
        (log, plan): (&StreamLog, &StreamPlan),
        before_ms: i64,
        generation: Option<u32>,
    ) -> Checkpoint {
        let mut left = self.gone.as_deref().cloned().unwrap_or_default();
        left.before_ms = before_ms;
        let delivered = self.delivered.iter();
        left.delivered = delivered.map(|(output, at)| (output.clone(), at.clone())).collect();
        left.late += self.late;
        if self.retired_ms().is_none_or(|at| at < plan.last_end_by(before_ms)) {
            left.spans = self.windows.retired_spans(plan, before_ms);
        }
        for (key, window) in
            self.index.all.iter().filter(|(key, _)| plan.end_of(**key) <= before_ms)
        {
            let published = window.published.as_ref();
            if key.0 == 0 {
                left.late += window.open();
                left.counted += published.map_or(0, |last| last.counted);
                left.duplicates += published.map_or(0, |last| last.duplicates);
                left.conflicts += published.map_or(0, |last| last.conflicts);
            }
            left.windows += u64::from(published.is_some());
        }
        left.epochs = self.next_epochs(plan, before_ms);
        left.compacted = self.next_parts((log, plan), (before_ms, &left.epochs), left.generation);
        let has_parts = left.compacted != Compacted::default();
        let before: BTreeMap<_, _> = left.sources.iter().map(|gone| (gone.edge, gone)).collect();
        let kept_ms = before_ms.saturating_sub(plan.reach_ms());
        let source = |(edge, source): (&Edge, &Source)| {
            let (age, mut sent) = self.compacted_age(*edge, &source.age);
            let (floor, retired) = age.after(kept_ms);
            sent += retired;
            let Sent { rows: received, dead, .. } = sent;
            let (ended, watermark_ms) = match source.ended && floor == source.read {
                true => (true, source.watermark_ms),
                false if has_parts && floor == source.read => (false, source.watermark_ms),
                false => (false, source.reached_ms.map(|at| at.min(before_ms))),
            };
            let known = before.get(edge);
            let received = received + known.map_or(0, |gone| gone.received);
            let dead = dead + known.map_or(0, |gone| gone.dead);
            GoneSource { edge: *edge, floor, received, dead, watermark_ms, ended }
        };
        // All members had promised this before the last checkpoint, so all publishers before that generation
        // are known.
        let known_below = left.generation;
        left.generation = generation.unwrap_or(known_below);
        // If its events can't be told from new ones, a publisher that returns needs its seal to go on.
        let needs_seals = has_parts
            && (plan.id_fields().is_empty() || plan.has_arrival_times())
            && log.seals.len() <= SEALS;
        let leaves = |source: &GoneSource| {
            let is_known =
                source.edge.generation().is_some_and(|generation| generation < known_below);
            is_known
                && source.ended
                && source.floor == self.read_of(source.edge)
                && !(needs_seals
                    && log.seals.contains_key(&source.edge)
                    && !source.edge.is_statement())
        };
        let sources: Vec<_> = self.sources.iter().map(source).collect();
        // The generation after a sealed one sends its uncounted batches, and a later generation has to know
        // both.
        let of_publisher = |publisher: &Publisher| (publisher.name.clone(), publisher.opened_ms);
        let publisher = |source: &GoneSource| log.publishers.get(&source.edge).map(of_publisher);
        let staying = sources.iter().filter(|source| !leaves(source));
        let staying: BTreeSet<_> = staying.filter_map(publisher).collect();
        let stays =
            |source: &GoneSource| publisher(source).is_some_and(|source| staying.contains(&source));
        let (over, sources): (Vec<_>, Vec<_>) =
            sources.into_iter().partition(|source| leaves(source) && !stays(source));
        let mut batches = left.cut.over();
        for GoneSource { floor, received, dead, .. } in over {
            batches += floor;
            left.over.publishers += 1;
            left.over.received += received;
            left.over.dead += dead;
        }
        let read = sources.iter().map(|source| (source.edge, self.read_of(source.edge)));
        left.cut = Cut::new(known_below, batches, read);
        let before: BTreeMap<_, _> =
            left.outputs.iter().map(|output| (output.edge, output.rows)).collect();
        let delivered = Vec::from_iter(self.delivered_to_webhooks(log, plan));
        let output = |edge: &Edge| {
            let (floor, held) = self.retired_outputs(*edge, before_ms, &delivered);
            // The manifest has all that the coordinator of views needs of archived entries.
            let archived = if plan.has_columns() { left.compacted.archived_end(*edge) } else { 0 };
            let rows = held.rows + before.get(edge).copied().unwrap_or_default();
            GoneOutput { edge: *edge, floor: floor.max(archived), rows }
        };
        let outputs = self.outputs.keys().map(output).collect();
        (left.sources, left.outputs) = (sources, outputs);
        left
    }

    /// Windows are retired. The coordinator that made the checkpoint keeps its knowledge of the other
    /// windows. Every other node reads again from the floors, because another coordinator may have
    /// read other batches.
    pub(super) fn take_checkpoint(
        &mut self,
        now: Duration,
        plan: &StreamPlan,
        left: Arc<Checkpoint>,
        fence: Option<Arc<Fence>>,
    ) {
        if self.gone.as_ref().is_some_and(|gone| gone.before_ms >= left.before_ms) {
            return;
        }
        let own = self.cut();
        let has_other_rounds =
            fence.as_ref().is_some_and(|fence| fence.read() != self.counted_outputs());
        if own.batches() != left.cut.batches()
            || !left.cut.contains(&own)
            || has_other_rounds
            || !self.take_parts(plan, &left)
        {
            *self = Self::resumed(now, left, fence);
            return;
        }
        if left.late > self.counts().retired {
            self.sources.values_mut().for_each(|source| source.too_late = None);
        }
        self.compacted_bytes = left.compacted.sent().map(|part| part.bytes).sum();
        let before_ms = left.retired_ms();
        (self.gone, self.fence) = (Some(Arc::clone(&left)), fence);
        let kept_ms = before_ms.saturating_sub(plan.reach_ms());
        self.index.behind.retain(|start, _| plan.end_of((0, *start)) > kept_ms);
        let retired = self.index.all.extract_if(.., |key, _| plan.end_of(*key) <= before_ms);
        for (key, window) in retired.collect::<Vec<_>>() {
            self.keep_behind(plan, key, window.batches);
        }
        self.index.behind.retain(|_, batches| plan.has_horizon() || !batches.is_empty());
        self.windows.retire(plan, before_ms);
        self.index.dirty.retain(|key| plan.end_of(*key) > before_ms);
        self.sources.retain(|edge, _| !left.cut.is_over(*edge));
        self.sealed.retain(|edge| !left.cut.is_over(*edge));
        self.sources.values_mut().for_each(|source| source.age.retire(kept_ms));
        for GoneOutput { edge, floor, .. } in &left.outputs {
            let age = self.ages.get_mut(edge);
            if let Some(age) = age.filter(|age| *floor > age.floor) {
                age.retire(before_ms.min(age.keeping(*floor)));
            }
            if plan.has_columns() && left.compacted.archived.contains_key(edge) {
                self.ages.entry(*edge).or_default().compact(*floor, Sent::default());
            }
            let gone = Coverage::range(0, left.compacted.archived_end(*edge).max(*floor));
            self.void.retain(|void, first| void != edge || !gone.contains(*first));
            self.rowless.entry(*edge).and_modify(|numbers| *numbers = numbers.minus(&gone));
        }
        if let Some(past) = left.past() {
            self.forget_outputs(past);
        }
        (self.late, self.late_times) = (0, LateTimes::default());
        self.late_batches.clear();
        self.told_late.clear();
    }

    /// Puts an [`Edge::past`] in the place of its edges.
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
    pub(super) fn resumed(now: Duration, left: Arc<Checkpoint>, fence: Option<Arc<Fence>>) -> Self {
        let (included, until_ms) = (left.cut.clone(), left.retired_ms());
        let mut state =
            Self { lettered: included.clone(), included, until_ms, fence, ..Self::default() };
        state.take_delivered(&left.delivered);
        for source in &left.sources {
            let GoneSource { edge, floor, received, dead, watermark_ms, ended } = *source;
            let mut source = Source::new(now);
            (source.read, source.received, source.dead) = (floor, received, dead);
            (source.ended, source.watermark_ms) = (ended, watermark_ms);
            source.reached_ms = watermark_ms.map(|at| at.min(until_ms));
            source.age = Age::from(floor);
            source.too_late = (left.late == 0 || left.cut.of(edge) == 0).then_some(0);
            state.sources.insert(edge, source);
        }
        for GoneOutput { edge, floor, rows } in &left.outputs {
            state.outputs.insert(*edge, *floor);
            state.ages.insert(*edge, Age::from(*floor));
            state.rows += rows;
        }
        state.windows = Windows::resumed(&left.spans);
        for (&key, &valid) in &left.compacted.valid {
            state.index.all.insert(key, Window { valid, ..Window::default() });
        }
        let ages = left.compacted.events().map(|(part, _)| left.compacted.parts[&part].until_ms);
        state.until_ms = ages.fold(until_ms, i64::max);
        state.compacted_bytes = left.compacted.sent().map(|part| part.bytes).sum();
        state.index.dirty = state.index.all.keys().copied().collect();
        state.gone = Some(left);
        state
    }
}
