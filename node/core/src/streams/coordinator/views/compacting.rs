//! Compacts the stream: turns its batches and its old outputs into [parts](cortado_stream::compaction), in steps that
//! take turns with the folds. The next checkpoint commits the parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::limits::{BATCH_BYTES, ENTRY_BYTES};
use cortado_protocol::stream::Vacuum;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, PartOf, Slot, SlotSet};
use cortado_stream::compaction::{Assembled, Holds, NewPart, PartTerms, RowFilter};
use cortado_stream::views::Scope;
use cortado_stream::{Cut, batch_set, layout_of};

use super::Maintenance;
use crate::facts::Facts;
use crate::outbox::Outbox;
use crate::storage::record::Located;
use crate::streams::coordinator::state::compacting::Compacting;
use crate::streams::coordinator::state::views::Doing;
use crate::streams::coordinator::stream::Stream;
use crate::streams::task::compacting::{Archiving, Packing};
use crate::streams::task::views::ViewTask;

/// Pause between two looks for work, and after a compaction that has failed.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const RETRY_AFTER: Duration = Duration::from_secs(20);
/// After so long without a batch, a shorter tail is compacted, too.
const QUIET_AFTER: Duration = Duration::from_secs(2);
/// Most steps of a compaction, so that a long tail holds up no retirement and survives a change of coordinator.
const STEPS: u64 = 32;
/// So many failed steps in a row end a compaction.
const FAILURES: u8 = 5;

fn whole(part: Edge) -> (Edge, Coverage) {
    (part, Coverage::range(0, 1))
}

impl Maintenance<'_> {
    /// Begins a compaction if one is due, and finds out when it is complete.
    pub(super) fn plan_compaction(&mut self) {
        let (now, gone) = (self.facts.now, self.stream.state.gone_before());
        if let Some(ended) = self
            .live
            .compacting
            .take_if(|of| of.checkpoint_ms != gone || of.failures >= FAILURES || self.log.stopping)
        {
            self.live.compact_at =
                now + if ended.failures >= FAILURES { RETRY_AFTER } else { Duration::ZERO };
        }
        if self.live.compacting.is_some() {
            return self.advance_compaction();
        }
        let vacuum = self.stream.vacuum.as_ref().and_then(|vacuum| vacuum.waiting()).cloned();
        if now < self.live.compact_at {
            return;
        }
        let may_begin = self.facts.has_protocol_24()
            && !self.log.stopping
            && self.stream.retiring.is_none()
            && !self.live.manifest.is_filling()
            && self.stream.next_ballot(self.facts, self.job).is_some();
        let is_due = may_begin && (vacuum.is_some() || self.is_compaction_due());
        // A second count needs the values of deleted events until the rows without them are published.
        let (manifest, state) = (&self.live.manifest, &self.stream.state);
        let corrections =
            Cut::from_iter(manifest.cut.edges().filter(|(edge, _)| edge.is_correction()));
        let needed = vacuum.as_ref().map_or(corrections.clone(), |(_, cut)| {
            corrections.edges().chain(cut.edges()).collect()
        });
        let has_letters = vacuum.is_some() && (state.has_letters() || state.has_late());
        let is_ready = is_due
            && !state.is_torn(&manifest.cut)
            && !manifest.has_displaced()
            && !has_letters
            && (needed == Cut::default() || manifest.has_published(&needed));
        self.live.is_awaited = is_due && !is_ready;
        self.live.compact_at = if self.live.is_awaited { now } else { now + LOOK_EVERY };
        if is_ready {
            self.live.compacting =
                Some(Box::new(self.begin_compaction(vacuum.as_ref().map(|(request, _)| request))));
        }
    }

    /// The number of entries from the floors up to these ends.
    fn above_floors(&self, ends: impl Iterator<Item = (Edge, u64)>) -> u64 {
        ends.map(|(edge, end)| end.saturating_sub(self.stream.state.floor(edge))).sum()
    }

    /// Whether enough entries of outputs could go. A compaction writes those of the views' runs again, so these do not
    /// count, and at least as many others have to go.
    fn has_many_outputs(&self) -> bool {
        let all =
            self.above_floors(self.stream.state.outputs.iter().map(|(edge, end)| (*edge, *end)));
        let runs = self.live.manifest.trees.values().flat_map(|tree| tree.live_runs());
        let of_runs: u64 =
            runs.flat_map(|run| &run.logged).map(|(_, numbers)| numbers.count()).sum();
        all.saturating_sub(of_runs)
            >= (self.facts.config.memory.stream_tail() / 4).max(64).max(of_runs)
    }

    fn is_compaction_due(&self) -> bool {
        let (state, memory, folded) =
            (&self.stream.state, &self.facts.config.memory, &self.live.manifest.cut);
        let (most, batches) =
            (memory.stream_tail(), self.above_floors(self.ends(false).into_iter()));
        let promised = Some(self.facts.retention.generation(self.job));
        let ended = state
            .sources
            .iter()
            .filter(|(edge, source)| source.ended && edge.generation() >= promised)
            .count() as u64;
        let is_quiet =
            self.facts.now >= self.stream.progress_at + QUIET_AFTER && folded.reaches(&state.cut());
        let is_crowded = self.facts.ledger.bytes().0 > memory.index / 2;
        let share = if is_quiet || is_crowded { 32 } else { 1 };
        let is_long = batches >= (most / share).max(2)
            || batches > 0 && state.tail_bytes() >= 4 * memory.stream_part() / share.min(16);
        is_long
            || ended >= (most / 64).max(8)
            || self.has_many_outputs()
            || is_quiet && !self.outdated_parts(false).is_empty()
    }

    /// For each publisher, the number behind the batches that can go into parts. Unless `all` must, one that may resume
    /// keeps its last batch, by whose hash it knows that it still has the same input.
    fn ends(&self, all: bool) -> BTreeMap<Edge, u64> {
        let end = |(edge, end): (Edge, u64)| {
            let source = self.stream.state.sources.get(&edge)?;
            let resumes = !all
                && !source.ended
                && self.log.publishers.get(&edge).is_some_and(|of| source.is_of_file(of));
            Some((edge, end.saturating_sub(resumes.into())))
        };
        self.live.manifest.cut.edges().filter_map(end).collect()
    }

    fn layout(&self) -> u64 {
        self.log
            .columns(&self.stream.plan)
            .map_or(0, |columns| layout_of(&self.stream.plan, columns))
    }

    /// The parts that lack a column, and for a vacuum those with values of retired events.
    fn outdated_parts(&self, is_vacuum: bool) -> BatchSet {
        let (now, final_ms) = (self.layout(), self.live.manifest.progress.final_ms);
        let outdated = self.stream.state.compacted().parts.iter().filter(|(_, part)| {
matches!(&part.holds, Holds::Events { panes, retired_ms, layout, .. } if *layout != now || is_vacuum && *panes.start() < final_ms && *retired_ms < final_ms)
});
        outdated.map(|(part, _)| whole(*part)).collect()
    }

    fn begin_compaction(&self, vacuum: Option<&Vacuum>) -> Compacting {
        let (state, part_bytes) = (&self.stream.state, self.facts.config.memory.stream_part());
        let (compacted, letters) =
            (state.compacted(), vacuum.map(|of| of.letters.clone()).unwrap_or_default());
        let mut floors = self.ends(vacuum.is_some());
        let tail = floors.iter().map(|(edge, end)| {
            (
                *edge,
                self.facts.not_void(
                    self.job,
                    *edge,
                    Coverage::range(state.floor(*edge).min(*end), *end),
                ),
            )
        });
        let (tail, mut parts) = (
            BatchSet::from_iter(tail.filter(|(_, numbers)| !numbers.is_empty())),
            self.outdated_parts(vacuum.is_some()),
        );
        let mut todo = tail.clone();
        if vacuum.is_none() {
            (todo, parts) = (self.first_steps(tail.clone()), self.first_steps(parts));
        }
        floors.extend(
            batch_set::minus(&tail, &todo)
                .iter()
                .filter_map(|(edge, left)| Some((*edge, left.iter().next()?))),
        );
        let deletions = Some(self.live.manifest.deletions())
            .filter(|all| vacuum.is_some() && *all != compacted.vacuumed);
        let is_filtered = |holds: &Holds| match *holds {
            Holds::Events { conflicts, .. } => conflicts > 0 && !letters.is_empty(),
            Holds::Letters { .. } => !letters.is_empty(),
            Holds::Rows { has_views, has_others, .. } => {
                has_views && deletions.is_some() || has_others && !letters.is_empty()
            }
        };
        parts.extend(
            compacted
                .parts
                .iter()
                .filter(|(_, part)| is_filtered(&part.holds))
                .map(|(part, _)| whole(*part)),
        );
        parts.extend(
            compacted
                .full_tiers(part_bytes / 4, self.stream.plan.retention_step_ms())
                .into_iter()
                .map(whole),
        );
        let replaced = parts.keys().copied().collect();
        let mut outputs =
            BatchSet::from_iter(parts.extract_if(.., |part, _| part.holds() == Some(PartOf::Rows)));
        todo.append(&mut parts);
        let archives = vacuum.is_some() || self.has_many_outputs();
        let output_floors = BTreeMap::from_iter(
            state.outputs.iter().map(|(edge, end)| (*edge, *end)).filter(|_| archives),
        );
        outputs.extend(
            output_floors
                .iter()
                .filter(|(edge, end)| state.floor(**edge) < **end)
                .map(|(edge, end)| (*edge, Coverage::range(state.floor(*edge), *end))),
        );
        let hooks = self
            .log
            .views
            .current()
            .filter(|view| view.webhook.is_some())
            .map(|view| (view.rows_of, state.delivered(&view.spec.name)));
        let rows = RowFilter {
            views: deletions.map(|_| hooks.collect()),
            letters: letters.ids.iter().copied().collect(),
            text: letters.text.clone(),
        };
        Compacting {
            checkpoint_ms: state.gone_before(),
            cut: self.live.manifest.cut.clone(),
            views: self.live.manifest.trees.keys().copied().filter(|_| archives).collect(),
            vacuum: vacuum.map(|of| of.id),
            rows: Arc::new(rows),
            floors,
            todo,
            replaced,
            output_floors,
            outputs,
            letters,
            deletions,
            ..Compacting::default()
        }
    }

    /// What the steps of one compaction take of some batches.
    fn first_steps(&self, all: BatchSet) -> BatchSet {
        let rest = (0..STEPS).fold(all.clone(), |rest, _| {
            batch_set::minus(&rest, &self.first_of(&rest, self.facts.config.memory.stream_part()).0)
        });
        batch_set::minus(&all, &rest)
    }

    /// Moves the runs of the views out of the entries that go, and notes when nothing is left to do.
    fn advance_compaction(&mut self) {
        let (manifest, until_ms) = (&mut self.live.manifest, self.stream.state.until_ms());
        let Some(compacting) = self.live.compacting.as_mut().filter(|of| !of.is_complete) else {
            return;
        };
        compacting
            .views
            .retain(|view| !manifest.begin_major_compaction(*view, &self.stream.plan, until_ms));
        let is_old = |(edge, numbers): &(Edge, Coverage)| {
            numbers.iter().next() < compacting.output_floors.get(edge).copied()
                && !numbers.is_empty()
        };
        let has_old_runs = manifest
            .trees
            .values()
            .flat_map(|tree| tree.live_runs())
            .flat_map(|run| &run.logged)
            .any(is_old);
        compacting.is_complete = compacting.todo.is_empty()
            && compacting.outputs.is_empty()
            && compacting.views.is_empty()
            && !manifest.has_major_compaction()
            && !has_old_runs;
    }

    fn terms(&self) -> PartTerms {
        let (plan, retired_ms) = (&self.stream.plan, self.live.manifest.progress.final_ms);
        let block_bytes = (ENTRY_BYTES / 2 / self.stream.slots.len().max(1)).min(BATCH_BYTES);
        PartTerms {
            retired_ms,
            kept_ms: retired_ms.saturating_sub(plan.reach_ms()),
            step_ms: plan.retention_step_ms(),
            block_bytes,
            letters: self.live.compacting.as_ref().map(|of| of.letters.clone()).unwrap_or_default(),
        }
    }

    /// Where this node has the meta slots of some entries; `None` while it lacks one.
    fn sources(&self, batches: &BatchSet) -> Option<Vec<Located>> {
        let located =
            self.facts.located(self.job, Vec::from_iter(batches.clone()).iter(), SlotSet::META);
        (located.len() as u64 == batches.values().map(Coverage::count).sum::<u64>())
            .then_some(located)
    }

    /// Takes a step of the compaction. Rows come last, when all dead letters that go are known.
    pub(super) fn pack(&mut self, out: &mut Outbox) -> bool {
        let Some(Compacting { todo, cut, .. }) = self.live.compacting.as_deref() else {
            return false;
        };
        if todo.is_empty() {
            return self.archive(out);
        }
        let (letters, events): (BatchSet, BatchSet) =
            todo.clone().into_iter().partition(|(edge, _)| edge.holds() == Some(PartOf::Letters));
        let (batches, _) = self.first_of(
            if events.is_empty() { &letters } else { &events },
            self.facts.config.memory.stream_part(),
        );
        if events.is_empty() {
            return self.assemble(out, batches, Vec::new());
        }
        if self.sources(&batches).is_none() {
            return false;
        }
        let (cut, panes) = (cut.clone(), self.stream.state.all_panes());
        self.ask_slots(
            out,
            (cut, Vec::new()),
            batches.clone(),
            &panes,
            Scope::Compact(self.terms()),
        );
        self.live.doing = Some(Doing::Pack(batches));
        true
    }

    /// Begins the task that makes parts from the answers of the slots; returns whether it does.
    pub(super) fn assemble(
        &mut self,
        out: &mut Outbox,
        batches: BatchSet,
        answers: Vec<(Slot, Bytes)>,
    ) -> bool {
        let Some(sources) = self.sources(&batches).filter(|_| self.live.compacting.is_some())
        else {
            return false;
        };
        let packing = Packing {
            plan: Arc::clone(&self.stream.plan),
            terms: self.terms(),
            layout: self.layout(),
            sources,
            answers,
            sets: self.log.schemas.clone(),
            until_ms: self.stream.state.until_ms(),
        };
        self.run(out, Doing::Pack(batches), ViewTask::Pack(packing));
        true
    }

    fn archive(&mut self, out: &mut Outbox) -> bool {
        let (state, Some(compacting)) = (&self.stream.state, self.live.compacting.as_deref())
        else {
            return false;
        };
        let Some((&source, left)) = compacting.outputs.first_key_value() else { return false };
        let first = left.iter().next().unwrap_or(0);
        let next = first..left.end().min(first + self.facts.config.memory.stream_tail());
        let Some(sources) = self.sources(&[(source, Coverage::range(next.start, next.end))].into())
        else {
            return false;
        };
        let (edge, numbers, until_ms) =
            match state.compacted().parts.get(&source).map(|part| (&part.holds, part.until_ms)) {
                Some((Holds::Rows { edge, numbers, .. }, until_ms)) => {
                    (*edge, numbers.clone(), until_ms)
                }
                _ => (source, next, state.until_ms()),
            };
        let (filter, bytes) = (Arc::clone(&compacting.rows), self.facts.config.memory.round_part);
        let archiving =
            Archiving { edge, numbers, sources, filter, fence: state.fence(), until_ms, bytes };
        self.run(out, Doing::Archive(source), ViewTask::Archive(archiving));
        true
    }

    /// The parts for these batches are durable.
    pub(super) fn commit_parts(&mut self, batches: &BatchSet, new: Assembled) {
        let Some(compacting) = &mut self.live.compacting else { return };
        compacting.todo = batch_set::minus(&compacting.todo, batches);
        let outdated = BTreeSet::from_iter(
            new.outdated.into_iter().filter(|part| compacting.replaced.insert(*part)),
        );
        compacting.todo.extend(outdated.into_iter().map(whole));
        new.sent
            .into_iter()
            .for_each(|(edge, sent)| *compacting.sent.entry(edge).or_default() += sent);
        new.valid
            .into_iter()
            .for_each(|(pane, events)| *compacting.valid.entry(pane).or_default() += events);
        Arc::make_mut(&mut compacting.rows).letters.extend(&new.deleted);
        compacting.deleted_letters.extend(new.deleted);
        compacting.made.append(&mut compacting.writing);
        compacting.failures = 0;
    }

    /// The part for the next entries of an edge, or for an older part, is durable.
    pub(super) fn commit_archive(&mut self, source: Edge, new: Assembled) {
        let Some(compacting) = &mut self.live.compacting else { return };
        let ends = compacting.writing.iter().filter_map(|(_, part)| {
            if let Holds::Rows { numbers, .. } = &part.holds { Some(numbers.end) } else { None }
        });
        let done = Coverage::range(0, if source.is_part() { 1 } else { ends.max().unwrap_or(0) });
        compacting.outputs = batch_set::minus(&compacting.outputs, &[(source, done)].into());
        self.commit_parts(&BatchSet::new(), new);
    }
}

impl Stream {
    /// Gives new parts their edges and entries.
    pub(super) fn entries_of(
        &mut self,
        facts: &Facts,
        job: JobId,
        parts: Vec<NewPart>,
    ) -> Vec<Entry> {
        let generation = facts.retention.generation(job).max(self.state.promised_generation());
        let Some(compacting) =
            self.state.views.live.as_mut().and_then(|live| live.compacting.as_mut())
        else {
            return Vec::new();
        };
        compacting.writing.clear();
        let entries = parts.into_iter().map(|NewPart { info, deltas }| {
            self.parts_written += 1;
            let edge = Edge::part(info.kind(), generation, (self.edge, self.parts_written));
            let slots = if info.kind() == PartOf::Events {
                self.slots.or(SlotSet::META)
            } else {
                SlotSet::META
            };
            compacting.writing.push((edge, info));
            Entry::new(EntryKey { job, edge, number: 0 }, Source::default(), slots, &deltas)
        });
        entries.collect()
    }

    /// A part can't be stored, so the compaction ends. A retirement may make room.
    pub(in crate::streams::coordinator) fn give_up_compaction(&mut self) {
        self.end_view_step();
        self.state
            .views
            .live
            .iter_mut()
            .filter_map(|live| live.compacting.as_mut())
            .for_each(|of| of.failures = FAILURES);
    }
}
