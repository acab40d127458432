//! Finds out what a coordinator has to read next, and which batches it lacks.

use std::collections::BTreeSet;

use cortado_core::Located;
use cortado_core::coordinator::{Archived, Facts, OutputRun, Parts, StreamTask};
use cortado_protocol::entry::Source;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, PartOf, SlotSet};
use cortado_stream::Cut;

use super::state::State;

/// Most entries that one task reads.
const AT_ONCE: usize = 256;

/// The task that reads the next rounds that were published, if there are any.
pub(super) fn published(facts: &Facts, job: JobId, state: &State) -> Option<StreamTask> {
    let whole_from = |edge, first| {
        let (end, last) = (run_end(facts, job, edge, first), state.round_end(edge, first));
        (last < end).then(|| (edge, Coverage::range(first, end.min(last + AT_ONCE as u64))))
    };
    let awaited = awaited_checkpoint(facts, job, state);
    if awaited.is_none()
        && let Some((edge, numbers, parts)) = state.unread_archives().next()
    {
        let parts =
            parts.into_iter().map(|part| facts.located_at(job, part, 0)).collect::<Option<_>>()?;
        return Some(StreamTask::Archived(Archived { edge, numbers, parts }));
    }
    let wanted: Vec<_> = match awaited {
        Some((edge, first)) => {
            let only = |(edge, _)| (edge, Coverage::range(first, state.round_end(edge, first) + 1));
            whole_from(edge, first).map(only).into_iter().collect()
        }
        None => {
            let edges = facts.ledger.edges(job, Edge::is_output);
            edges.filter_map(|(edge, _)| whole_from(edge, state.read_of(edge))).collect()
        }
    };
    let entries = facts.located(job, wanted.iter(), SlotSet::META);
    (!entries.is_empty()).then_some(StreamTask::Published(entries))
}

/// The place of the newest checkpoint, until it was read. Without it nothing behind the floors can be read.
fn awaited_checkpoint(facts: &Facts, job: JobId, state: &State) -> Option<(Edge, u64)> {
    let floors = facts.retention.floors(job)?;
    (state.checkpoint_ballot() < Some(floors.before_ms)).then_some(floors.checkpoint)
}

/// The number behind the durable entries of an edge that follow each other from a number on.
pub(super) fn run_end(facts: &Facts, job: JobId, edge: Edge, from: u64) -> u64 {
    let runs = facts.ledger.edge(job, edge).map_or(&[][..], |index| index.meta().intervals());
    runs.iter().find(|(start, end)| (*start..*end).contains(&from)).map_or(from, |(_, end)| *end)
}

/// What the first durable batch of a publisher from this number on was made from.
pub(super) fn source(facts: &Facts, job: JobId, edge: Edge, number: u64) -> Option<Source> {
    Some(facts.ledger.edge(job, edge)?.sources(number).next()?.1)
}

/// The entries of an edge of outputs from a number on, for a reader. Those from `hidden` on are left out.
pub(super) fn run(facts: &Facts, job: JobId, edge: Edge, from: u64, hidden: u64) -> OutputRun {
    let end = run_end(facts, job, edge, from).min(hidden).max(from);
    let wanted = (edge, Coverage::range(from, end.min(from.saturating_add(AT_ONCE as u64))));
    let held = facts.ledger.edge(job, edge).map_or(0, |index| index.meta().end());
    let entries = facts.located(job, [wanted].iter(), SlotSet::META);
    OutputRun { edge, floor: facts.ledger.floor(job, edge), entries, end, held }
}

/// The task that reads the summaries of the next batches that may be read, if there are any. Publishers take turns,
/// beginning with the one that has waited longest, so that none can keep the others from being read.
pub(super) fn summaries(
    facts: &Facts,
    job: JobId,
    state: &State,
    mut may_read: impl FnMut(Edge, u64) -> bool,
) -> Option<StreamTask> {
    if state.is_full() || awaited_checkpoint(facts, job, state).is_some() {
        return None;
    }
    let mut entries = Vec::new();
    for (edge, index) in facts.ledger.edges(job, Edge::is_publisher) {
        let (seal, mut next) = (facts.seal(job, edge), state.read_of(edge));
        let heard_at = state.sources.get(&edge).map(|source| source.heard_at);
        let counting = index
            .meta_from(next)
            .filter(|(number, _)| seal.is_none_or(|seal| seal.counts(*number)));
        for (turn, (number, record)) in counting.take(AT_ONCE).enumerate() {
            next = seal.map_or(next, |seal| seal.next(next));
            if number != next || !may_read(edge, number) {
                break;
            }
            next += 1;
            entries
                .push(((turn, heard_at), (EntryKey { job, edge, number }, record, SlotSet::META)));
        }
    }
    entries.sort_by_key(|(order, _)| *order);
    let entries: Vec<_> = entries.into_iter().take(AT_ONCE).map(|(_, located)| located).collect();
    (!entries.is_empty()).then_some(StreamTask::Summaries(entries))
}

/// Batches that are missing here, although later ones of their edge are here or some output
/// includes them, or that are `wanted`.
pub(super) fn gaps(
    facts: &Facts,
    job: JobId,
    state: &State,
    wanted: &Cut,
) -> Vec<(Edge, Coverage)> {
    let edges = facts.ledger.edges(job, Edge::is_publisher).map(|(edge, _)| edge);
    let edges: BTreeSet<_> =
        edges.chain(state.included().edges().chain(wanted.edges()).map(|(edge, _)| edge)).collect();
    let gap = |edge: Edge| {
        let read = state.read_of(edge);
        let last = facts.ledger.edge(job, edge).map_or(0, |index| index.meta().end());
        let is_open = state.sources.get(&edge).is_some_and(|source| !source.ended);
        let last = match edge.is_old_statement() && is_open {
            true if read == 0 => 0,
            true => last.max(read + 1),
            false => last,
        };
        let last = facts.seal(job, edge).map_or(last.max(wanted.of(edge)), |seal| seal.end);
        let end = last.max(state.included().of(edge));
        let wanted = facts.not_void(job, edge, Coverage::range(read.min(end), end));
        lacks(facts, job, (edge, wanted))
    };
    edges.into_iter().filter_map(gap).collect()
}

/// The part of some batches of an edge that is missing here, if any is.
pub(super) fn lacks(
    facts: &Facts,
    job: JobId,
    (edge, wanted): (Edge, Coverage),
) -> Option<(Edge, Coverage)> {
    let missing = match facts.ledger.edge(job, edge) {
        Some(index) => wanted.minus(index.meta()),
        None => wanted,
    };
    (!missing.is_empty()).then_some((edge, missing))
}

/// How many batches of an edge are durable here without a gap, and how many behind a gap. Batches that
/// do not count make no gap.
pub(super) fn beyond_gap(facts: &Facts, job: JobId, edge: Edge) -> (u64, u64) {
    let Some(index) = facts.ledger.edge(job, edge) else { return (0, 0) };
    let here = match facts.seal(job, edge) {
        None => index.meta().clone(),
        Some(seal) => {
            let mut here = index.meta().and(&Coverage::range(0, seal.end));
            here.union(&seal.void);
            here
        }
    };
    let prefix = match here.intervals().first() {
        Some((0, end)) => *end,
        _ => 0,
    };
    (prefix, here.count() - prefix)
}

/// The last entry that this node has of each edge of outputs.
pub(super) fn last_outputs(facts: &Facts, job: JobId) -> Vec<Located> {
    let edges = facts.ledger.edges(job, Edge::is_output);
    edges
        .filter_map(|(edge, held)| facts.located_at(job, edge, held.meta().end().checked_sub(1)?))
        .collect()
}

/// Where this node has the parts with letters or rows, if the stream has any.
pub(super) fn parts(facts: &Facts, job: JobId, state: Option<&State>) -> Option<Parts> {
    let floors = facts.retention.floors(job)?;
    let all = Vec::from_iter(floors.parts(PartOf::Letters).chain(floors.parts(PartOf::Rows)));
    let located =
        all.iter().filter_map(|part| Some((*part, facts.located_at(job, *part, 0)?))).collect();
    let known = state
        .and_then(State::last_checkpoint)
        .filter(|checkpoint| checkpoint.before_ms == floors.before_ms);
    let entries = || {
        let (edge, first) = floors.checkpoint;
        let numbers = Coverage::range(first, run_end(facts, job, edge, first));
        facts.located(job, [(edge, numbers)].iter(), SlotSet::META)
    };
    (!all.is_empty()).then(|| Parts { checkpoint: known.cloned().ok_or_else(entries), located })
}
