//! Decides when a compaction begins, and what it takes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::{Facts, StreamLog};
use cortado_protocol::stream::Vacuum;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, JobId, PartOf};
use cortado_stream::batch_set::whole;
use cortado_stream::compaction::{Holds, RowFilter};
use cortado_stream::{Cut, batch_set, layout_of};
use cortado_views::{Manifest, Resharding};

use crate::state::compacting::Compacting;
use crate::stream::Stream;

/// After so long without a batch, a shorter tail is compacted, too.
const QUIET_AFTER: Duration = Duration::from_secs(2);
/// Most steps of a compaction, so that a long tail holds up no retirement and survives a change of coordinator.
const STEPS: u64 = 32;
/// Fewer entries of outputs are not worth a compaction.
const FEW_OUTPUTS: u64 = 64;

/// What a look at a stream finds.
pub(super) enum Planned {
    Nothing,
    /// A compaction is due, but rows have to be published first.
    Waits,
    Begins(Box<Compacting>),
}

struct Planner<'p> {
    facts: &'p Facts,
    job: JobId,
    log: &'p StreamLog,
    stream: &'p Stream,
    manifest: Option<&'p Manifest>,
    /// The batches that may go into parts. Views fold only batches, and windows fold parts, too.
    cut: Cut,
}

impl Stream {
    pub(super) fn plan_compaction(&self, facts: &Facts, job: JobId) -> Planned {
        let (log, manifest) = (facts.jobs[job].stream(), self.state.manifest());
        let may_begin = !log.stopping
            && self.retiring.is_none()
            && !manifest.is_some_and(Manifest::is_filling)
            && manifest.is_none_or(|manifest| manifest.resharding == Resharding::Idle)
            && self.next_ballot(facts, job).is_some();
        if !may_begin {
            return Planned::Nothing;
        }
        let cut = manifest.map_or_else(|| self.state.cut(), |manifest| manifest.cut.clone());
        let planner = Planner { facts, job, log, stream: self, manifest, cut };
        let vacuum = self.vacuums.waiting();
        if vacuum.is_none() && !planner.is_due() {
            Planned::Nothing
        } else if planner.is_ready(vacuum.map(|(_, cut)| cut)) {
            Planned::Begins(Box::new(planner.begin(vacuum.map(|(request, _)| request))))
        } else {
            Planned::Waits
        }
    }

    /// The columns that new parts store.
    pub(super) fn layout(&self, log: &StreamLog) -> u64 {
        log.columns(&self.plan).map_or(0, |columns| layout_of(&self.plan, columns))
    }

    /// The values of earlier events are erased. Windows need theirs as long as they are in reach of a kept one.
    pub(super) fn erased_ms(&self) -> i64 {
        self.state.manifest().map_or(i64::MIN, |manifest| manifest.progress.final_ms)
    }
}

impl Planner<'_> {
    /// Whether the rows are published that a compaction needs, or a vacuum of these batches.
    fn is_ready(&self, vacuumed: Option<&Cut>) -> bool {
        let state = &self.stream.state;
        // A second count needs the values of deleted events until the rows without them are published.
        let deleting = state.views.live.iter().flat_map(|live| live.deleting.edges());
        let deleting = deleting.filter(|(edge, _)| edge.is_outbox());
        let corrections = self.cut.edges().filter(|(edge, _)| edge.is_correction()).chain(deleting);
        let needed = Cut::from_iter(corrections.chain(vacuumed.into_iter().flat_map(Cut::edges)));
        let has_letters = vacuumed.is_some() && (state.has_letters() || state.has_late());
        !state.is_torn(&self.cut)
            && !has_letters
            && self.manifest.is_none_or(|manifest| {
                !manifest.has_displaced()
                    && (needed == Cut::default() || manifest.has_published(&needed))
            })
    }

    /// The number of entries from the floors up to these ends.
    fn above_floors(&self, ends: impl Iterator<Item = (Edge, u64)>) -> u64 {
        ends.map(|(edge, end)| end.saturating_sub(self.stream.state.floor(edge))).sum()
    }

    /// Whether enough entries of outputs could go. A compaction writes those of the views' runs again, so these do not
    /// count, and at least as many others have to go. A quiet stream also frees the runs that merges have replaced.
    fn has_many_outputs(&self) -> bool {
        let all =
            self.above_floors(self.stream.state.outputs.iter().map(|(edge, end)| (*edge, *end)));
        let of_runs: u64 = self.stream.state.segments().map(|(_, numbers)| numbers.count()).sum();
        let rowless: u64 = self.stream.state.rowless.values().map(Coverage::count).sum();
        all.saturating_sub(of_runs)
            >= (self.facts.config.memory.stream_tail() / 4).max(FEW_OUTPUTS).max(of_runs)
            || self.is_quiet() && rowless.saturating_sub(of_runs) >= FEW_OUTPUTS + of_runs / 2
    }

    fn is_quiet(&self) -> bool {
        self.stream.gathering.is_quiet_for(self.facts.now, QUIET_AFTER)
            && self.cut.reaches(&self.stream.state.cut())
    }

    fn is_due(&self) -> bool {
        let (state, memory) = (&self.stream.state, &self.facts.config.memory);
        let (most, batches) =
            (memory.stream_tail(), self.above_floors(self.ends(false).into_iter()));
        let promised = Some(self.facts.retention.generation(self.job));
        let ended = state.sources.iter().filter(|(edge, source)| {
            source.ended && !edge.is_outbox() && edge.generation() >= promised
        });
        let is_quiet = self.is_quiet();
        let is_crowded = self.facts.ledger.bytes().0 > memory.index / 2;
        let share = if is_quiet || is_crowded { 32 } else { 1 };
        let is_long = batches >= (most / share).max(2)
            || batches > 0 && state.tail_bytes() >= 4 * memory.stream_part() / share.min(16);
        is_long
            || state.epochs().kept_ms() < state.epochs().since_ms
            || ended.count() as u64 >= (most / 64).max(8)
            || self.has_many_outputs()
            || is_quiet && !self.outdated_parts(false).is_empty()
    }

    /// For each publisher, the number behind the batches that can go into parts. Unless `all` must, one that may resume
    /// keeps its last batch, so that it can compare its input with that batch.
    fn ends(&self, all: bool) -> BTreeMap<Edge, u64> {
        let end = |(edge, end): (Edge, u64)| {
            let source = self.stream.state.sources.get(&edge)?;
            let publisher = self.log.publishers.get(&edge);
            let epochs = self.stream.state.epochs();
            let holds_retired_events = epochs.of((edge, end.saturating_sub(1))) < epochs.since_ms;
            let resumes = !all
                && !holds_retired_events
                && !source.ended
                && publisher.is_some_and(|own| source.is_of_file(own));
            Some((edge, end.saturating_sub(resumes.into())))
        };
        self.cut.edges().filter_map(end).collect()
    }

    /// The parts that lack a column, and for a vacuum those with values of retired events.
    fn outdated_parts(&self, is_vacuum: bool) -> BatchSet {
        let (now, erased_ms) = (self.stream.layout(self.log), self.stream.erased_ms());
        let outdated = self.stream.state.compacted().parts.iter().filter(|(_, part)| {
            let Holds::Events { panes, retired_ms, layout, .. } = &part.holds else { return false };
            *layout != now || is_vacuum && *panes.start() < erased_ms && *retired_ms < erased_ms
        });
        outdated.map(|(part, _)| whole(*part)).collect()
    }

    fn begin(&self, vacuum: Option<&Vacuum>) -> Compacting {
        let (state, part_bytes) = (&self.stream.state, self.stream.part_bytes(self.facts));
        let (compacted, letters) =
            (state.compacted(), vacuum.map(|vacuum| vacuum.letters.clone()).unwrap_or_default());
        let mut floors = self.ends(vacuum.is_some());
        let tail = floors.iter().map(|(edge, end)| {
            let numbers = Coverage::range(state.floor(*edge).min(*end), *end);
            (*edge, self.facts.not_void(self.job, *edge, numbers))
        });
        let tail = BatchSet::from_iter(tail.filter(|(_, numbers)| !numbers.is_empty()));
        let (mut todo, mut parts) = (tail.clone(), self.outdated_parts(vacuum.is_some()));
        if vacuum.is_none() {
            (todo, parts) = (self.first_steps(tail.clone()), self.first_steps(parts));
        }
        let left = batch_set::minus(&tail, &todo);
        floors.extend(left.iter().filter_map(|(edge, left)| Some((*edge, left.iter().next()?))));
        let deletions = self.manifest.map(Manifest::deletions);
        let deletions = deletions.filter(|all| vacuum.is_some() && *all != compacted.vacuumed);
        let is_filtered = |holds: &Holds| match *holds {
            Holds::Events { conflicts, ref panes, retired_ms, .. } => {
                let may_have_late = Some(retired_ms.max(*panes.start())) < state.retired_ms();
                (conflicts > 0 || may_have_late) && !letters.is_empty()
            }
            Holds::Letters { .. } => !letters.is_empty(),
            Holds::Rows { has_views, has_others, .. } => {
                has_views && deletions.is_some() || has_others && !letters.is_empty()
            }
        };
        let filtered = compacted.parts.iter().filter(|(_, part)| is_filtered(&part.holds));
        let step_ms = self.stream.plan.retention_step_ms();
        let merges = compacted.runs_of_rows(self.facts.config.memory.round_entry as u64, step_ms);
        let small =
            compacted.full_tiers(part_bytes / 4, step_ms).into_iter().chain(merges.concat());
        parts.extend(filtered.map(|(part, _)| *part).chain(small).map(whole));
        let replaced = parts.keys().copied().collect();
        let mut outputs =
            BatchSet::from_iter(parts.extract_if(.., |part, _| part.holds() == Some(PartOf::Rows)));
        todo.append(&mut parts);
        let archives = vacuum.is_some() || self.has_many_outputs();
        let output_floors = if archives { state.outputs.clone() } else { BTreeMap::new() };
        for (&edge, &end) in output_floors.iter().filter(|(edge, end)| state.floor(**edge) < **end)
        {
            outputs.insert(edge, Coverage::range(state.floor(edge), end));
        }
        let views = self.manifest.iter().filter(|_| archives).flat_map(|all| all.trees.keys());
        let hooks = self.log.views.current().filter(|view| view.webhook.is_some());
        let hooks = hooks.map(|view| (view.rows_of, state.delivered(&view.spec.name)));
        let rows = RowFilter {
            views: deletions.map(|_| hooks.collect()),
            letters: letters.ids.iter().copied().collect(),
            text: letters.text.clone(),
        };
        Compacting {
            checkpoint_ms: state.checkpoint_ballot(),
            digests: compacted.digests.clone(),
            cut: self.cut.clone(),
            views: views.copied().collect(),
            vacuum: vacuum.map(|vacuum| vacuum.id),
            rows: Arc::new(rows),
            floors,
            todo,
            replaced,
            output_floors,
            outputs,
            merges,
            letters,
            deletions,
            ..Compacting::default()
        }
    }

    /// What the steps of one compaction take of some batches.
    fn first_steps(&self, all: BatchSet) -> BatchSet {
        let limit = self.stream.part_bytes(self.facts);
        let rest = (0..STEPS).fold(all.clone(), |rest, _| {
            batch_set::minus(&rest, &self.stream.first_of(self.facts, self.job, &rest, limit).0)
        });
        batch_set::minus(&all, &rest)
    }
}
