//! The tasks of the stages that read pieces.

use cortado_protocol::{SlotSet, content_hash};
use hashbrown::HashTable;

use super::graph::{Stage, Stages};
use super::piece::{Content, Input, Output};
use super::route::route;
use super::scan::Scan;
use super::sink::Sink;
use crate::error::FinalError;
use crate::fold::Fold;
use crate::operators::join::{Reference, join, put_key_of};
use crate::operators::{Relation, order, top};
use crate::plan::{Join, Plan, Query, slot_of};
use crate::report::Report;
use crate::spill::{Run, Sorter, Space};
use crate::tally::Tally;
use crate::wire::{DeltaError, Reader};

/// What a task has made.
pub enum Computed {
    /// The input of later stages.
    Output(Output),
    /// The end.
    Merged(Merged),
}

/// What the merge has made.
#[derive(Debug)]
pub struct Merged {
    /// The result files, without the receipt.
    pub reports: Vec<Report>,
    /// What the scans behind them have read of the batches. The receipt needs it.
    pub scanned: Vec<Tally>,
}

/// Computes some partitions of a stage from a piece of each task before it ([`Output::piece`]), in any order.
///
/// # Errors
/// [`FinalError::Exchange`] if the pieces are not exactly the task's input. Other errors if the plan can't be
/// computed for these rows, or scratch files fail.
pub fn compute_pieces(
    stages: &Stages,
    (number, partitions): (u8, SlotSet),
    pieces: Vec<Run>,
    space: &Space<'_>,
) -> Result<Computed, FinalError> {
    let stage = stages.get(number).filter(|stage| *stage != Stage::Scan);
    let stage = stage.ok_or(DeltaError::Malformed("no such stage reads pieces"))?;
    let (plan, mut sink) = (&stages.plan, Sink::default());
    let mut input = Input::prove(stages, (number, partitions), pieces)?;
    if stage == Stage::Merge {
        let queries = plan.queries().iter().enumerate();
        let reports = queries
            .map(|(at, query)| merge(query, at, &mut input, space))
            .collect::<Result<_, _>>()?;
        return Ok(Computed::Merged(Merged { reports, scanned: input.scanned }));
    }
    let mut folded = match stage {
        Stage::Fold => fold(stages, partitions, &mut input, space)?,
        _ => Vec::new(),
    };
    for (at, query) in plan.queries().iter().enumerate() {
        let rows = match (stage, &query.top) {
            (Stage::Fold, _) => folded[at].take(),
            (Stage::Top, Some(best)) => top::top(best, rows_of(plan, (at, 0), &mut input), space)?,
            (Stage::Join(joined), _) if joined < query.joins.len() => {
                let (rows, next) = (rows_of(plan, (at, joined), &mut input), &query.joins[joined]);
                let reference = matches(plan, next, &rows, &input, space)?;
                join(plan, next, rows, reference, space)?
            }
            _ => continue,
        };
        if !rows.is_empty() {
            route(stages, (stage, at), rows, &mut sink, space)?;
        }
    }
    Ok(Computed::Output(sink.finish((number, partitions), input.scanned, space)?))
}

/// Computes all stages of a job in one task each, from a scan of all its deltas.
///
/// # Errors
/// If the plan can't be computed for these rows, or scratch files fail.
pub fn compute_all(stages: &Stages, scan: Scan, space: &Space<'_>) -> Result<Merged, FinalError> {
    let all = SlotSet::first(stages.partitions);
    let mut outputs = vec![scan.finish(all, space)?];
    loop {
        let stage = outputs.len() as u8;
        let pieces =
            stages.inputs(stage).iter().map(|from| outputs[usize::from(*from)].piece(stage, all));
        match compute_pieces(stages, (stage, all), pieces.collect(), space)? {
            Computed::Output(output) => outputs.push(output),
            Computed::Merged(merged) => return Ok(merged),
        }
    }
}

/// The rows that each query gets of the groups. One partition at a time is in memory.
fn fold(
    stages: &Stages,
    partitions: SlotSet,
    input: &mut Input,
    space: &Space<'_>,
) -> Result<Vec<Relation>, FinalError> {
    let plan = &stages.plan;
    let mut all: Vec<_> =
        plan.queries().iter().map(|query| Relation::empty(query.base_types())).collect();
    input.sections.sort_by_key(|section| section.partition);
    for sections in std::mem::take(&mut input.sections).chunk_by(|a, b| a.partition == b.partition)
    {
        let mut fold = Fold::new(plan);
        for section in sections {
            let Content::Groups(at) = section.content else { continue };
            fold.merge(&[(at, section.entries, section.bytes.read()?)])?;
            // A fold is in memory more than once while it turns into rows.
            if 4 * fold.bytes() > space.working() {
                fold.spill(space)?;
            }
            space.between();
        }
        fold.finish(&mut all, space)?;
    }
    let without_keys = slot_of(&[], stages.partitions);
    for (at, query) in plan.queries().iter().enumerate() {
        if partitions.contains(without_keys) && plan.aggregates_nothing(query, &input.scanned) {
            all[at] = Relation::of_nothing(query, at)?;
        }
    }
    Ok(all)
}

/// Takes the rows of a query that has done so many joins.
fn rows_of(plan: &Plan, (at, joined): (usize, usize), input: &mut Input) -> Relation {
    let query = &plan.queries()[at];
    let added = query.joins[..joined].iter().flat_map(|join| plan.joined_types(join));
    let mut rows = Relation::empty(query.base_types().into_iter().chain(added).collect());
    for section in input.sections.extract_if(.., |section| section.content == Content::Rows(at)) {
        rows.append(section.entries, section.bytes);
    }
    rows
}

/// The rows of the reference table that these rows may need.
fn matches<'j>(
    plan: &Plan,
    join: &'j Join,
    rows: &Relation,
    input: &Input,
    space: &Space<'_>,
) -> Result<Reference<'j>, FinalError> {
    let (keying, mut reference) = (&plan.keyings()[join.keying], Reference::new(plan, join));
    let (key_type, types) = ([plan.keying_key(keying)], plan.keying_columns(keying));
    let wanted = hashes_of_keys(join, rows, space)?;
    for section in input.of(Content::Keyed(join.keying)).filter(|_| !rows.is_empty()) {
        let bytes = section.bytes.read()?;
        let mut reader = Reader(&bytes);
        while !reader.is_empty() {
            let before = reader.0;
            reader.uint()?;
            reader.skip_values(&key_type)?;
            let key = &before[..before.len() - reader.0.len()];
            let (row, hash) = (reader.skip_values(&types)?, content_hash(key));
            if wanted
                .as_ref()
                .is_none_or(|wanted| wanted.find(hash, |other| *other == hash).is_some())
            {
                reference.add(key, row, space)?;
            }
        }
        space.between();
    }
    Ok(reference)
}

/// The hashes of the keys that these rows have, unless they are too many. With them, a few rows need no sort of a
/// whole table.
fn hashes_of_keys(
    join: &Join,
    rows: &Relation,
    space: &Space<'_>,
) -> Result<Option<HashTable<u64>>, FinalError> {
    if rows.len() > (space.working() / 128) as u64 {
        return Ok(None);
    }
    let (mut hashes, mut scan, mut key) = (HashTable::new(), rows.clone().scan(), Vec::new());
    while let Some(row) = scan.row()? {
        put_key_of(&mut key, join, row, &rows.types)?;
        let hash = content_hash(&key);
        hashes.entry(hash, |other| *other == hash, |other| *other).or_insert(hash);
    }
    Ok(Some(hashes))
}

/// The file of a query. The lines of each piece are in order.
fn merge(
    query: &Query,
    at: usize,
    input: &mut Input,
    space: &Space<'_>,
) -> Result<Report, FinalError> {
    let sections: Vec<_> =
        input.sections.extract_if(.., |section| section.content == Content::Rows(at)).collect();
    let mut lines = Sorter::default();
    for of_piece in sections.chunk_by(|a, b| a.piece == b.piece) {
        lines.push_run(
            of_piece.iter().flat_map(|section| section.bytes.blocks().cloned()).collect(),
        );
    }
    drop(sections);
    order::report(query, lines.finish(space)?, space)
}
