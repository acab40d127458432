//! Computes a task: proves its input, and runs the fragments of its stage, or merges their lines.

use cortado_exec::dataflow::{Sends, Source};
use cortado_exec::error::FinalError;
use cortado_exec::operators::pack::Packed;
use cortado_exec::report::Report;
use cortado_exec::spill::{Run, Sorter, Space};
use cortado_protocol::{Slot, SlotSet};
use cortado_types::Tally;
use cortado_types::wire::DeltaError;

use super::batches::Batches;
use super::graph::Stages;
use super::piece::{Input, Output};
use super::sink::Sink;
use super::task::Task;

/// What a task has made.
pub enum Computed {
    /// The input of later stages.
    Output(Output),
    /// The end.
    Merged(Merged),
}

/// What the merge has made.
#[derive(Debug, Default)]
pub struct Merged {
    /// The result files, without the receipt.
    pub reports: Vec<Report>,
    /// By pipeline, what the scans behind them have read of the job's own batches. The receipt needs it.
    pub scanned: Vec<Tally>,
    /// The parts of a job that writes, in the order of its queries.
    pub packed: Vec<Packed>,
}

/// Computes some partitions of a stage from a piece of each task before it ([`Output::piece`]), in any order, and from
/// the batches in the slots with these numbers.
///
/// # Errors
/// [`FinalError::Exchange`] if the pieces are not exactly the task's input. Other errors if the plan can't be
/// computed for these rows, or scratch files fail.
pub fn compute(
    stages: &Stages,
    (stage, partitions): (u8, SlotSet),
    (pieces, batches): (Vec<Run>, &dyn Batches),
    space: &Space<'_>,
) -> Result<Computed, FinalError> {
    stages.get(stage).ok_or(DeltaError::Malformed("no such stage"))?;
    let input = Input::prove(stages, (stage, partitions), pieces)?;
    if stage == stages.last() {
        return merge(stages, input, space).map(Computed::Merged);
    }
    let task = Task {
        stages,
        partitions,
        input: input.into(),
        batches,
        space,
        join_memory: 0.into(),
        recursions: Default::default(),
    };
    let (mut sink, fragments) = (Sink::default(), stages.dataflow().fragments.iter().enumerate());
    for (exchange, _) in fragments.filter(|(_, fragment)| fragment.stage == stage) {
        task.send(exchange, &mut sink)?;
    }
    Ok(Computed::Output(sink.finish(
        (stage, partitions),
        task.input.into_inner().scanned,
        space,
    )?))
}

/// Computes all stages of a job in one task each.
///
/// # Errors
/// If the plan can't be computed for these rows, or scratch files fail.
pub fn compute_all(
    stages: &Stages,
    batches: &dyn Batches,
    space: &Space<'_>,
) -> Result<Merged, FinalError> {
    compute_watched(stages, batches, space, |_| ())
}

/// The same. It shows each stage's output when it is made.
pub(crate) fn compute_watched(
    stages: &Stages,
    batches: &dyn Batches,
    space: &Space<'_>,
    mut watch: impl FnMut(&Output),
) -> Result<Merged, FinalError> {
    let (all, mut pieces) =
        (SlotSet::first(stages.partitions), vec![Vec::new(); usize::from(stages.last()) + 1]);
    for stage in 0..=stages.last() {
        match compute(
            stages,
            (stage, all),
            (std::mem::take(&mut pieces[usize::from(stage)]), batches),
            space,
        )? {
            Computed::Merged(merged) => return Ok(merged),
            Computed::Output(output) => {
                watch(&output);
                for to in (stage..=stages.last()).filter(|to| stages.inputs(*to).contains(&stage)) {
                    pieces[usize::from(to)].push(output.piece(to, all));
                }
            }
        }
    }
    Err(DeltaError::Malformed("no such stage").into())
}

/// The file of each query. The lines of each piece are in order.
fn merge(stages: &Stages, mut input: Input, space: &Space<'_>) -> Result<Merged, FinalError> {
    let mut merged = Merged { scanned: scanned(stages, &input.scanned)?, ..Merged::default() };
    for (exchange, fragment) in stages.dataflow().fragments.iter().enumerate() {
        let Sends::Lines(_, lines) = &fragment.sends else { continue };
        let mut sorted = Sorter::default();
        for of_piece in input.take(exchange, Slot(0)).chunk_by(|a, b| a.piece == b.piece) {
            sorted.push_run(
                of_piece.iter().flat_map(|section| section.bytes.blocks().cloned()).collect(),
                of_piece.iter().map(|section| section.bytes.len() as usize).max().unwrap_or(0),
            );
        }
        let sorted = sorted.finish(space)?;
        match &lines.packing {
            Some(packing) => merged.packed.push(lines.pack(packing, sorted, space)?),
            None => merged.reports.push(lines.report(sorted, space)?),
        }
    }
    Ok(merged)
}

/// Checks that each scan of a stored table has read exactly its loads, each scan of a stream the events of its cut, and
/// all scans of one pipeline the same. Returns what they have read of each pipeline.
fn scanned(stages: &Stages, by_scan: &[Option<Tally>]) -> Result<Vec<Tally>, FinalError> {
    let mut by_pipeline = vec![None; stages.plan.pipelines().len()];
    for (scan, read) in stages.dataflow().scans.iter().zip(by_scan) {
        let (read, mut stored) = (read.unwrap_or_default(), Tally::default());
        for source in &scan.sources {
            match (source, by_pipeline.get_mut(scan.section)) {
                (Source::Load { load, .. }, _) => stored.merge(load.tally()),
                (Source::Stream(at), _) => {
                    let stream = &stages.plan.streams()[*at];
                    let counted = stream.cut.counted;
                    let is_bound = stream.has_windows || !stream.cut.uncommitted.is_empty();
                    stored.entries = if is_bound { counted.min(read.entries) } else { counted };
                    if read != stored {
                        return Err(FinalError::Events {
                            stream: scan.table.clone(),
                            counted: stored.entries,
                            scanned: read.entries,
                        });
                    }
                }
                (Source::View(_), _) => stored = read,
                (Source::Upload(_), first) => {
                    stored = first.map_or(read, |first| *first.get_or_insert(read))
                }
            }
        }
        if read != stored {
            return Err(FinalError::Tally {
                query: scan.table.clone(),
                made: stored.sections,
                folded: read.sections,
            });
        }
    }
    Ok(by_pipeline.into_iter().map(Option::unwrap_or_default).collect())
}
