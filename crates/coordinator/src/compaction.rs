//! Compacts a stream: turns its batches and its old outputs into [parts](cortado_stream::compaction), in steps that
//! take turns with the other duties. Slots pack and store their own blocks meanwhile, and the coordinator adds the meta slot.
//! The next checkpoint commits the parts.

mod planning;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Located;
use cortado_core::coordinator::{
    Archiving, Assembling, Destination, Facts, Outbox, StreamLog, StreamTask,
};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::limits::{BATCH_BYTES, ENTRY_BYTES};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, PartOf, Slot, SlotSet};
use cortado_stream::batch_set::{self, whole};
use cortado_stream::compaction::{Assembled, Holds, NewPart, PartInfo, PartNames, PartTerms};
use cortado_views::{Run, Scope, Tree};

use self::planning::Planned;
use super::reading;
use super::state::compacting::{self, Compacting};
use super::state::epochs::kept_ms;
use super::stream::{Step, Stream};
use crate::slot_round::{First, SlotRound};

/// Pause between two looks for work, and after a compaction that has failed.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const RETRY_AFTER: Duration = Duration::from_secs(20);
/// So many failed steps in a row end a compaction.
const FAILURES: u8 = 5;
/// The steps of one turn, in a longer compaction that holds up a retirement.
const BURST: u64 = 4;

/// The slots that a worker packs at a time. Its folds wait for that, because both use its index of ids.
const SLICE: usize = 4;

/// Where this node has the meta slots of some entries; `None` while it lacks one.
fn sources(facts: &Facts, job: JobId, batches: &BatchSet) -> Option<Vec<Located>> {
    let located = facts.located(job, Vec::from_iter(batches.clone()).iter(), SlotSet::META);
    (located.len() as u64 == batches.values().map(Coverage::count).sum::<u64>()).then_some(located)
}

impl Stream {
    /// Begins the next step of a compaction, if one runs or is due; returns whether it does.
    pub(super) fn compact(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        let (in_force, is_stopping) =
            (self.state.checkpoint_ballot(), facts.jobs[job].stream().stopping);
        let is_over = |compacting: &mut Box<Compacting>| {
            compacting.checkpoint_ms != in_force || compacting.failures >= FAILURES || is_stopping
        };
        if self.state.compacting.take_if(is_over).is_some_and(|ended| ended.failures >= FAILURES) {
            self.compact_at = facts.now + RETRY_AFTER;
        }
        if self.plan.has_columns() && self.state.manifest().is_none()
            || self.state.newest_set() > self.set.unwrap_or(0)
        {
            return false;
        }
        if self.state.compacting.is_none() && facts.now >= self.compact_at {
            let planned = self.plan_compaction(facts, job);
            if let Some(live) = &mut self.state.views.live {
                live.is_awaited = matches!(planned, Planned::Waits);
            }
            match planned {
                Planned::Nothing => self.compact_at = facts.now + LOOK_EVERY,
                Planned::Waits => {}
                Planned::Begins(compacting) => self.state.compacting = Some(compacting),
            }
        }
        self.advance_compaction();
        // Rows come last, when all dead letters that go are known.
        let Some(compacting) = self.state.compacting() else { return false };
        let begun = match compacting.step {
            Some(_) => self.take_blocks(facts, out, job),
            None if compacting.todo.is_empty() => self.archive(facts, out, job),
            None => self.pack(facts, out, job),
        };
        begun.is_some()
    }

    /// Whether the compaction takes the next step, too. With one step for each round, it may archive rounds no faster
    /// than they come, and each retirement would wait longer than the last.
    pub(super) fn compaction_keeps_turn(&self, facts: &Facts, log: &StreamLog) -> bool {
        let due = |passed_ms| self.state.retires_before(log, &self.plan, (facts.now, passed_ms));
        let steps = self.state.compacting().map_or(0, |compacting| compacting.steps);
        steps > BURST
            && !steps.is_multiple_of(BURST)
            && facts.passed_ms().and_then(due).is_some_and(|due| {
                Some(due) > self.state.retired_ms() && !self.is_held(facts, log, due)
            })
    }

    /// Moves the runs of the views out of the entries that go, and notes when nothing is left to do.
    fn advance_compaction(&mut self) {
        let until_ms = self.state.until_ms();
        let Some(compacting) =
            self.state.compacting.as_mut().filter(|compacting| !compacting.is_complete)
        else {
            return;
        };
        let has_moved_runs = self.state.views.live.as_mut().is_none_or(|live| {
            let manifest = &mut live.manifest;
            let is_old = |(edge, numbers): (Edge, Coverage)| {
                numbers.iter().next() < compacting.output_floors.get(&edge).copied()
                    && !numbers.is_empty()
            };
            let has_old_runs = |tree: &Tree| tree.live_runs().flat_map(Run::logged).any(is_old);
            if compacting.views.is_empty() {
                // A successor may have taken over runs since it has moved its own.
                let is_due = |tree: &Tree| {
                    tree.sweep.is_none() && tree.compactions.is_empty() && has_old_runs(tree)
                };
                let due = manifest.trees.iter().filter(|(_, tree)| is_due(tree));
                compacting.views.extend(due.map(|(view, _)| *view));
            }
            compacting
                .views
                .retain(|view| !manifest.begin_major_compaction(*view, &self.plan, until_ms));
            compacting.views.is_empty()
                && !manifest.has_major_compaction()
                && !manifest.live_runs().flat_map(Run::logged).any(is_old)
        });
        compacting.is_complete =
            compacting.todo.is_empty() && compacting.outputs.is_empty() && has_moved_runs;
    }

    /// Bytes of events, as they were sent, that go into one part. With many slots, it grows so that their blocks compress well.
    fn part_bytes(&self, facts: &Facts) -> u64 {
        facts.config.memory.stream_part() * (self.slots.len() as u64 / 16).max(1)
    }

    fn part_terms(&self, compacting: &Compacting) -> PartTerms {
        let retired_ms = self.state.retired_ms().map_or(i64::MIN, |at| self.plan.last_end_by(at));
        PartTerms {
            retired_ms,
            erased_ms: self.erased_ms(),
            kept_ms: kept_ms(&self.plan, retired_ms, self.state.epochs()),
            step_ms: self.plan.retention_step_ms(),
            block_bytes: (ENTRY_BYTES / 2 / self.slots.len().max(1)).min(BATCH_BYTES),
            letters: compacting.letters.clone(),
        }
    }

    fn begin_step(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, input: BatchSet) {
        let generation = facts.retention.generation(job).max(self.state.promised_generation());
        let names = PartNames { generation, writer: self.edge, step: out.fresh_id() };
        let batches = input.iter().filter(|(edge, _)| edge.is_publisher());
        let hashes = batches.flat_map(|(edge, numbers)| {
            let hash =
                |number| Some((*edge, number, reading::source(facts, job, *edge, number)?.content));
            numbers.iter().filter_map(hash)
        });
        if let Some(compacting) = &mut self.state.compacting {
            let hashes = hashes.collect();
            compacting.steps += 1;
            let (round, parts, outcome) = Default::default();
            compacting.step =
                Some(compacting::Step { names, round, input, hashes, parts, outcome });
        }
    }

    /// Begins to pack the next events or dead letters, unless this node lacks some. Only dead letters take a step of the stream.
    fn pack(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<()> {
        let compacting = self.state.compacting()?;
        let is_letters = |(edge, _): &(Edge, Coverage)| edge.holds() == Some(PartOf::Letters);
        let (letters, events): (BatchSet, BatchSet) =
            compacting.todo.clone().into_iter().partition(is_letters);
        let next = if events.is_empty() { &letters } else { &events };
        let (batches, _) = self.first_of(facts, job, next, self.part_bytes(facts));
        sources(facts, job, &batches)?;
        let (cut, scope) = (compacting.cut.clone(), Scope::Compact(self.part_terms(compacting)));
        self.begin_step(facts, out, job, batches.clone());
        if events.is_empty() {
            return self.assemble(facts, out, job, Vec::new());
        }
        let panes = self.state.index.all_panes();
        let request = self.fold_request(facts.jobs[job].stream(), cut, batches, &panes, scope);
        // No local fold waits for the ids of a slot that is being packed.
        let first = if self.works_locally(facts, job) { First::Another } else { First::Worker };
        let Compacting { step, turns, .. } = self.state.compacting.as_deref_mut()?;
        let step = step.as_mut()?;
        let to = Some(Destination::Parts(step.names));
        let round = step.round.insert(
            SlotRound::views(self.slots, &request, to).beginning_with(first).exclusive(SLICE),
        );
        round.turns.clone_from(turns);
        None
    }

    /// Goes on with a step once all slots have answered.
    fn take_blocks(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<()> {
        let step = self.state.compacting.as_mut()?.step.as_mut()?;
        let round = step.round.take_if(|round| round.open.is_empty())?;
        self.assemble(facts, out, job, Vec::from_iter(round.done))
    }

    /// Begins the task that makes parts from the answers of the slots.
    fn assemble(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        answers: Vec<(Slot, Bytes)>,
    ) -> Option<()> {
        let (compacting, log) = (self.state.compacting()?, facts.jobs[job].stream());
        let packing = Assembling {
            plan: Arc::clone(&self.plan),
            terms: self.part_terms(compacting),
            layout: self.layout(log),
            sources: sources(facts, job, &compacting.step.as_ref()?.input)?,
            answers,
            sets: log.schemas.clone(),
            until_ms: self.state.until_ms(),
        };
        self.run_step(out, job, StreamTask::Pack(Box::new(packing)));
        Some(())
    }

    /// Begins to pack the next entries of outputs, or to merge or filter older parts of them.
    fn archive(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<()> {
        let (state, compacting) = (&self.state, self.state.compacting()?);
        let (&source, left) = compacting.outputs.first_key_value()?;
        let merged = compacting.merges.iter().find(|run| run.contains(&source)).cloned();
        let parts = merged.unwrap_or_else(|| Vec::from_iter(source.is_part().then_some(source)));
        let rows_of = |part: Option<&Edge>| match state.compacted().parts.get(part?)? {
            PartInfo { holds: Holds::Rows { edge, numbers, .. }, until_ms, .. } => {
                Some((*edge, numbers.clone(), *until_ms))
            }
            _ => None,
        };
        let (edge, numbers, until_ms, sources) = if source.is_part() {
            let ((edge, first, _), (_, last, until_ms)) =
                (rows_of(parts.first())?, rows_of(parts.last())?);
            let located = parts.iter().map(|part| sources(facts, job, &[whole(*part)].into()));
            (edge, first.start..last.end, until_ms, located.collect::<Option<Vec<_>>>()?.concat())
        } else {
            let first = left.iter().next()?;
            let next = first..left.end().min(first + facts.config.memory.stream_tail());
            let entries = [(source, Coverage::range(next.start, next.end))].into();
            let read = batch_set::minus(&entries, &state.rowless);
            (source, next, state.until_ms(), sources(facts, job, &read)?)
        };
        let archiving = Archiving {
            edge,
            numbers,
            sources,
            filter: Arc::clone(&compacting.rows),
            fence: state.fence(),
            until_ms,
            bytes: facts.config.memory.round_entry,
        };
        self.begin_step(facts, out, job, parts.into_iter().map(whole).collect());
        self.run_step(out, job, StreamTask::Archive(Box::new(archiving)));
        Some(())
    }

    /// The task of a step has ended: gives its parts their edges, and stores them.
    pub(super) fn store_parts(&mut self, job: JobId, mut outcome: Assembled) {
        let compacting = self.state.compacting.as_deref_mut();
        let Some(Compacting { step: Some(step), .. }) = compacting else { return };
        let mut entries = Vec::new();
        for (nth, NewPart { info, place, deltas }) in outcome.parts.drain(..).enumerate() {
            let edge = step.names.edge(info.kind(), place.unwrap_or((0, nth)));
            let stored = deltas.iter().filter(|(_, delta)| delta.is_empty()).map(|(slot, _)| *slot);
            let events = if info.kind() == PartOf::Events { self.slots } else { SlotSet::EMPTY };
            let slots = events.minus(stored.collect()).or(SlotSet::META);
            let key = EntryKey { job, edge, number: 0 };
            step.parts.push((edge, info));
            entries.push(Entry::new(key, Source::default(), slots, &deltas));
        }
        step.outcome = outcome;
        self.store(entries);
    }

    /// Stores the next one of the step's remaining parts. Without any, the step takes effect.
    pub(super) fn store(&mut self, mut rest: Vec<Entry>) {
        if let Some(entry) = rest.pop() {
            self.step = Step::Store { entry, rest, sent: false };
        } else {
            (self.step, self.trouble) = (Step::Idle, None);
            self.state.compacting.iter_mut().for_each(|compacting| compacting.commit_step());
        }
    }

    /// The stream is between two steps. One of the compaction that has not taken effect is taken again, unless slots work on it.
    pub(super) fn end_compaction_step(&mut self) {
        let has_failed =
            |step: &mut compacting::Step| step.round.as_ref().is_none_or(|round| round.is_broken);
        if let Some(compacting) = &mut self.state.compacting
            && let Some(step) = compacting.step.take_if(has_failed)
        {
            step.round.into_iter().for_each(|round| compacting.turns.follow(round.turns));
            compacting.failures += 1;
        }
    }

    /// A part can't be stored, so the compaction ends. A retirement may make room.
    pub(super) fn give_up_compaction(&mut self) {
        self.state.compacting.iter_mut().for_each(|compacting| compacting.failures = FAILURES);
    }

    /// The entries that the compaction needs, and that are missing here.
    pub(super) fn missing_of_compaction(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let Some(compacting) = self.state.compacting() else { return Vec::new() };
        let left = compacting.todo.iter().chain(&compacting.outputs);
        left.filter_map(|(edge, numbers)| reading::lacks(facts, job, (*edge, numbers.clone())))
            .collect()
    }
}
