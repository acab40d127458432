//! Turns a batch into deltas, one for each slot: a pure function of the batch and the plan. Mappers
//! call it.
//!
//! A delta is a list of sections: number, length, content. A section whose number is below the
//! number of pipelines holds rows or groups of that pipeline; the following ones hold rows of a reference
//! table with their keys.

use bytes::Bytes;
use cortado_exec::chunk::Vector;
use cortado_exec::sections::{Full, Sections, put_groups, put_rows};
use cortado_exec::stored;
use cortado_expr::{Aggregate, Evaluation, NodeId};
use cortado_formats::decode::{Decoded, Problem, decode};
use cortado_formats::schema::Layout;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::{META_SLOT, Slot};
use cortado_types::batch::{Batch, Column, ERROR, VALUE, Values};
use cortado_types::budget::{MAP_BYTES, MapError};
use cortado_types::wire::put_uint;
use cortado_types::{ColumnType, Language, rows_where};

use crate::map_memory::map_bytes;
use crate::plan::{Keying, Pipeline, Plan, Shape};
use crate::summary::{BatchSummary, Failure, PipelineCount};
use crate::whole;

/// The result of mapping a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mapped {
    /// The deltas that are not empty, in slot order. The last one belongs to the meta slot and
    /// holds the batch's summary.
    pub deltas: Vec<(Slot, Bytes)>,
    /// The hashes of the deltas that are compressed, taken before compression. Another compressor must not make a
    /// conflict of the same batch.
    pub identities: Vec<(Slot, u64)>,
    /// Records in the batch, rejected ones included.
    pub rows: u32,
    /// Records rejected for the whole table.
    pub rejected: u32,
}

impl Mapped {
    /// The same batch with one delta in its home slot, beside the summary.
    #[must_use]
    pub fn into_whole(self, home: Slot) -> Self {
        let (summary, deltas): (Vec<_>, Vec<_>) =
            self.deltas.into_iter().partition(|(slot, _)| *slot == META_SLOT);
        let deltas = [(home, whole::pack(&deltas))].into_iter().chain(summary).collect();
        Self { deltas, ..self }.with_identity()
    }

    /// The same batch of a load, in its home slot. Only queries that name this key of its owner can read it.
    #[must_use]
    pub fn into_stored(mut self, home: Slot, owner: u64) -> Self {
        for (slot, delta) in self.deltas.iter_mut().filter(|(slot, _)| *slot != META_SLOT) {
            (*slot, *delta) = (home, stored::owned_by(std::mem::take(delta), owner));
        }
        self.with_identity()
    }

    fn with_identity(self) -> Self {
        let of_home = self.deltas.iter().filter(|(slot, _)| *slot != META_SLOT);
        let identities = of_home.filter_map(|(slot, delta)| Some((*slot, whole::identity(delta)?)));
        Self { identities: identities.collect(), ..self }
    }

    /// The identity of a slot's delta, unless that is the hash of its bytes.
    #[must_use]
    pub fn identity(&self, slot: Slot) -> Option<u64> {
        self.identities.iter().find(|(other, _)| *other == slot).map(|(_, identity)| *identity)
    }
}

/// Turns a batch into deltas for `slots` slots (at least 1, at most
/// [`SLOTS`](cortado_protocol::limits::SLOTS)).
///
/// # Errors
/// If the deltas are larger than an entry, or their evaluation would take more than [`MAP_BYTES`].
///
/// # Panics
/// If the plan has no table `header.table`.
pub fn map_batch(
    plan: &Plan,
    slots: usize,
    layout: &Layout,
    header: &BatchHeader,
    payload: &[u8],
) -> Result<Mapped, MapError> {
    map_within(MAP_BYTES, plan, slots, layout, header, payload)
}

/// The same with another limit of memory. What fits is the same as without it.
///
/// # Errors
/// As [`map_batch`]. [`MapError::takes_memory`] says whether more memory may help.
///
/// # Panics
/// If the plan has no table `header.table`.
pub fn map_within(
    memory: usize,
    plan: &Plan,
    slots: usize,
    layout: &Layout,
    header: &BatchHeader,
    payload: &[u8],
) -> Result<Mapped, MapError> {
    let index = usize::from(header.table);
    let table = &plan.tables()[index];
    let program = plan.program(index);
    let Decoded { batch, starts, mut problems } =
        decode(table, &program.literals, layout, payload)?;
    let rejected = problems.iter().filter(|(_, problem)| !problem.is_no_data()).count() as u32;
    let rows = batch.rows as u32 + rejected;
    let needed = map_bytes(plan, index, batch.rows);
    if needed > memory {
        return Err(MapError::Memory { bytes: needed, rows: batch.rows });
    }
    let too_much = |_: Full| MapError::Output(payload.len());
    let rows_in = batch.rows;
    // Texts are copied while their buffer grows, so they get a third of what is left.
    let evaluation = Evaluation::new(program, batch, (memory - needed) / 3)
        .map_err(|_| MapError::Texts { rows: rows_in })?;
    let batch = evaluation.batch();
    let mut slices = Sections::new(slots, payload.len());
    let (mut counts, mut kept) = (Vec::new(), None);
    for (number, pipeline) in plan.pipelines().iter().enumerate().filter(|(_, s)| s.table == index)
    {
        let selection = select(pipeline, &evaluation, batch.rows);
        let problem = Problem::Arithmetic { pipeline: number };
        problems.extend(selection.errors.iter().map(|row| (starts[*row as usize], problem)));
        let types = plan.compiled().key_types(pipeline);
        match &pipeline.shape {
            Shape::Rows(nodes) => {
                let columns: Vec<_> = nodes.iter().map(|node| evaluation.column(*node)).collect();
                put_rows(&selection.rows, &columns, &types, batch, &mut slices)
                    .map_err(too_much)?;
            }
            Shape::Groups { keys, aggregates } => {
                let keys: Vec<_> = keys.iter().map(|node| evaluation.column(*node)).collect();
                put_groups(&selection.rows, &keys, &types, aggregates, &evaluation, &mut slices)
                    .map_err(too_much)?;
            }
            Shape::Stored(nodes) => {
                let vector = |(node, ty): (&usize, &ColumnType)| {
                    let column = evaluation.column(*node).gather(&selection.rows);
                    // Each row may have another part of one long text.
                    (column.copied_bytes() <= MAP_BYTES)
                        .then(|| (Vector::owning(column, batch.texts()), ty.ty))
                };
                let packed =
                    stored::pack(selection.rows.len(), nodes.iter().zip(&types).map(vector));
                kept = Some(packed.ok_or(MapError::Output(payload.len()))?);
            }
        }
        let made = kept.as_ref().map_or_else(|| slices.close(number), |(made, _)| *made);
        counts.push(PipelineCount {
            pipeline: number as u32,
            passed: selection.rows.len() as u64,
            filtered: selection.filtered,
            rejected: selection.errors.len() as u64,
            made,
        });
    }
    let keyings = plan.keyings().iter().enumerate();
    for (number, keying) in keyings.filter(|(_, keying)| keying.table == index) {
        put_keyed(plan, number, keying, batch, &mut slices).map_err(too_much)?;
        slices.close(plan.pipelines().len() + number);
    }
    let summary = BatchSummary::new(plan, header, payload, rows, rejected, counts, &problems);
    let mut deltas = kept.map_or_else(|| slices.finish(), |(_, batch)| vec![(Slot(0), batch)]);
    let explain = |start, problem| match (problem, starts.binary_search(&start)) {
        (Problem::Arithmetic { pipeline }, Ok(row))
            if plan.compiled().language >= Some(Language::V2) =>
        {
            fault(&plan.pipelines()[pipeline], &evaluation, row).unwrap_or(problem)
        }
        _ => problem,
    };
    let failure = Failure::first((table, layout), (header, payload), &problems, explain);
    deltas.push((META_SLOT, summary.encode(plan, table, failure)));
    Ok(Mapped { deltas, identities: Vec::new(), rows, rejected })
}

/// The values that a pipeline computes for the rows that pass its filter.
fn arguments(pipeline: &Pipeline) -> Vec<NodeId> {
    match &pipeline.shape {
        Shape::Rows(nodes) | Shape::Stored(nodes) => nodes.clone(),
        Shape::Groups { keys, aggregates } => {
            keys.iter().copied().chain(aggregates.iter().flat_map(Aggregate::arguments)).collect()
        }
    }
}

/// Why a pipeline can't compute a row.
fn fault(pipeline: &Pipeline, evaluation: &Evaluation<'_>, row: usize) -> Option<Problem> {
    let arguments = arguments(pipeline);
    let node = pipeline
        .filter
        .iter()
        .chain(&arguments)
        .find(|node| evaluation.column(**node).state(row) == ERROR)?;
    let column = arguments
        .iter()
        .position(|other| other == node)
        .filter(|_| matches!(pipeline.shape, Shape::Stored(_)));
    Some(Problem::Fault { code: evaluation.fault(*node, row), column })
}

/// The rows that a pipeline takes.
struct Selection {
    rows: Vec<u32>,
    errors: Vec<u32>,
    filtered: u64,
}

fn select(pipeline: &Pipeline, evaluation: &Evaluation<'_>, rows: usize) -> Selection {
    let mut selection = Selection { rows: Vec::new(), errors: vec![], filtered: 0 };
    match pipeline.filter.map(|filter| evaluation.column(filter)) {
        None => selection.rows = (0..rows as u32).collect(),
        Some(Column { values: Values::Numbers(values), states }) if states.is_empty() => {
            selection.rows = rows_where(values.iter().map(|value| *value != 0));
        }
        Some(filter) => {
            for row in 0..rows {
                let holds = matches!(&filter.values, Values::Numbers(values) if values[row] != 0);
                match filter.state(row) {
                    VALUE if holds => selection.rows.push(row as u32),
                    ERROR => selection.errors.push(row as u32),
                    _ => {}
                }
            }
        }
    }
    selection.filtered = (rows - selection.rows.len() - selection.errors.len()) as u64;
    for node in arguments(pipeline) {
        let column = evaluation.column(node);
        if column.states.contains(&ERROR) {
            let errors = &mut selection.errors;
            selection.rows.retain(|row| {
                let fine = column.state(*row as usize) != ERROR;
                if !fine {
                    errors.push(*row);
                }
                fine
            });
        }
    }
    selection
}

fn put_keyed(
    plan: &Plan,
    number: usize,
    keying: &Keying,
    batch: &Batch<'_>,
    sections: &mut Sections,
) -> Result<(), Full> {
    let texts = batch.texts();
    let types = keying.types(&plan.tables()[keying.table]);
    let (key_type, types) = (types[0], &types[1..]);
    let key = &batch.columns[keying.key];
    let mut key_bytes = Vec::new();
    for row in (0..batch.rows).filter(|row| key.state(*row) == VALUE) {
        key_bytes.clear();
        put_uint(&mut key_bytes, number as u64);
        texts.put(&mut key_bytes, key, key_type, row);
        sections.put(&key_bytes, |section| {
            for (column, ty) in keying.columns.iter().zip(types) {
                texts.put(section, &batch.columns[*column], *ty, row);
            }
        })?;
    }
    Ok(())
}
