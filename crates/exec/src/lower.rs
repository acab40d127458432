//! Lowers a logical plan to a dataflow: puts exchanges where an operator needs rows together, and cuts the trees there.
//!
//! Rows change tasks by a hash of keys, as a broadcast, or as sorted lines for the coordinator's merge.

mod aggregates;
mod flow;
mod joins;
mod leaves;
mod lowering;
mod recursion;
mod selectivity;
mod text_memory;

use cortado_expr::{CompileError, NodeId, fuel};
use cortado_logical::{
    ColumnId, Expansion, Logical, Output, Relation, Scalars, SortKey, Table, Top, Window,
};
use cortado_types::Field;

pub use self::flow::lost_column;
use self::flow::{Flow, Reads};
pub use self::lowering::Mapped;
pub(crate) use self::lowering::Uploads;
use self::lowering::{Lowering, Needed};
use crate::dataflow::{Dataflow, Does, Kind, Operator, Sends};
use crate::operators::sort::Lines;

/// The dataflow of a plan that has no files and no dependent joins left. See `Lines::marks_empty`.
pub fn lower(
    plan: &mut Logical,
    uploads: Uploads<'_>,
    marks_empty: bool,
) -> Result<Dataflow, CompileError> {
    let Logical { scalars, tables, outputs, shared, .. } = plan;
    let shared = shared.iter().map(|groups| (groups, None)).collect();
    Lowering { uploads, shared, ..Lowering::new(scalars, tables) }.outputs(outputs, marks_empty)
}

/// The same without exchanges: each output is one fragment.
pub fn lower_for_one_task(plan: &mut Logical) -> Result<Dataflow, CompileError> {
    Lowering { is_one_task: true, ..Lowering::new(&mut plan.scalars, &plan.tables) }
        .outputs(&plan.outputs, true)
}

/// The last fragment of a relation without uploads, with exactly these columns, and the fragments that it reads.
pub fn lower_fragment(
    relation: &Relation,
    columns: Vec<ColumnId>,
    scalars: &mut Scalars,
    tables: &[Table],
) -> Result<(Operator, Dataflow), CompileError> {
    let mut lowering = Lowering::new(scalars, tables);
    let flow = lowering
        .lower(relation, &columns.iter().copied().collect())?
        .pick(lowering.scalars, columns)?;
    flow.reads.check(0)?;
    Ok((flow.operator, lowering.dataflow))
}

impl Lowering<'_> {
    fn outputs(mut self, outputs: &[Output], marks_empty: bool) -> Result<Dataflow, CompileError> {
        let lines = outputs.iter().map(|output| self.output(output, marks_empty));
        let lines = lines.collect::<Result<Vec<_>, _>>()?;
        self.dataflow.add_merge(lines.into_iter());
        text_memory::divide(&mut self.dataflow);
        Ok(self.dataflow)
    }

    fn output(&mut self, output: &Output, marks_empty: bool) -> Result<usize, CompileError> {
        let Output {
            name,
            relation,
            select,
            order,
            offset,
            limit,
            is_unrounded,
            has_offsets,
            packing,
        } = output;
        let needed =
            select.iter().map(|(_, column)| *column).chain(order.iter().map(|by| by.column));
        let mut flow = self.exactly(relation, &needed.collect())?;
        let order = placed(&flow, order)?;
        if let Some(limit) = limit {
            let n = limit.saturating_add(*offset);
            let (top, columns) = (
                Top { per: Vec::new(), by: order.clone(), offset: 0, n, all_ties: false },
                flow.columns.clone(),
            );
            flow = flow.then(self.scalars, columns, |input| Does::Top(input, top));
        }
        let field = |(name, column): &(String, ColumnId)| {
            let ty = self.scalars.column_type(*column);
            Ok((
                Field { name: name.clone(), ty: if *is_unrounded { ty.unrounded() } else { ty } },
                flow.place(*column)?,
            ))
        };
        let select = select.iter().map(field).collect::<Result<_, CompileError>>()?;
        let lines = Lines {
            name: name.clone(),
            select,
            order,
            offset: *offset,
            limit: *limit,
            marks_empty,
            has_offsets: *has_offsets,
            packing: packing.clone(),
        };
        self.dataflow.add_fragment(Sends::Lines(flow.operator, lines), flow.reads)
    }

    /// A relation with exactly these columns, by ascending ids.
    fn exactly(&mut self, relation: &Relation, needed: &Needed) -> Result<Flow, CompileError> {
        self.lower(relation, needed)?.pick(self.scalars, needed.iter().copied().collect())
    }

    fn lower(&mut self, relation: &Relation, needed: &Needed) -> Result<Flow, CompileError> {
        fuel::check()?;
        if !self.recursions.is_empty() && relation.open_recursions().is_empty() {
            return self.kept(relation, needed);
        }
        match relation {
            Relation::Values { columns, rows } => {
                let row = |row: &Vec<NodeId>| self.expressions(row, &[]);
                let rows = rows.iter().map(row).collect::<Result<_, _>>()?;
                Ok(Flow::new(self.scalars, columns.clone(), Does::Values(rows), Reads::default()))
            }
            Relation::Files { .. } => Err(lost_column()),
            Relation::Stored { table, columns } => Ok(self.stored(*table, columns, &[], needed)),
            Relation::Upload { upload, columns } => self.upload(*upload, columns, needed),
            Relation::Filter { input, conditions } => {
                let read = needed | &self.scalars.columns_of(conditions.iter().copied());
                let flow = match &**input {
                    Relation::Stored { table, columns } => {
                        self.stored(*table, columns, conditions, &read)
                    }
                    input => self.lower(input, &read)?,
                };
                let columns: Vec<_> = needed.iter().copied().collect();
                let (kept, conditions) =
                    (flow.places(&columns)?, self.expressions(conditions, &flow.columns)?);
                Ok(flow.then(self.scalars, columns, |input| Does::Filter(input, kept, conditions)))
            }
            Relation::Project { input, columns } => {
                let columns: Vec<_> =
                    columns.iter().copied().filter(|(id, _)| needed.contains(id)).collect();
                let flow = self.lower(
                    input,
                    &self.scalars.columns_of(columns.iter().map(|(_, node)| *node)),
                )?;
                self.project(flow, &columns)
            }
            Relation::Aggregate { .. } => self.aggregate(relation, needed),
            Relation::Join(join) => self.join(join, needed),
            Relation::Bloom { input, number, keys } => self.bloom(input, (*number, keys), needed),
            Relation::Window { input, window } => self.window(input, window),
            Relation::Top { input, top } => self.top(input, top),
            Relation::Expand { input, expansion } => self.expand(input, expansion.clone(), needed),
            Relation::Recursive(recursion) => self.recursion(recursion),
            Relation::Previous { number, columns } => self.previous(*number, columns),
            Relation::Union { columns, inputs } => {
                let needed_of = |all: &[ColumnId]| -> Vec<_> {
                    columns
                        .iter()
                        .zip(all)
                        .filter(|(id, _)| needed.contains(id))
                        .map(|(_, own)| *own)
                        .collect()
                };
                let flow = |(input, own): &(Relation, Vec<ColumnId>)| {
                    self.lower(input, &needed_of(own).into_iter().collect())?
                        .pick(self.scalars, needed_of(own))
                };
                let inputs = inputs.iter().map(flow).collect::<Result<_, _>>()?;
                Ok(self.union(needed_of(columns), inputs))
            }
        }
    }

    fn expand(
        &mut self,
        input: &Relation,
        mut expansion: Expansion,
        needed: &Needed,
    ) -> Result<Flow, CompileError> {
        let mut columns = Vec::from_iter(needed - &expansion.columns().collect());
        let mut projected = self.scalars.passed(columns.iter().copied());
        for argument in expansion.arguments() {
            let column = self.scalars.declare("argument", self.scalars.ty(*argument));
            projected.push((column, std::mem::replace(argument, column)));
        }
        let read = self.scalars.columns_of(projected.iter().map(|(_, node)| *node));
        let flow = self.lower(input, &read)?;
        let flow = self.project(flow, &projected)?;
        for argument in expansion.arguments() {
            *argument = flow.place(*argument)?;
        }
        let kept = flow.places(&columns)?;
        columns.extend(expansion.columns());
        Ok(flow.then(self.scalars, columns, |input| Does::Expand(input, kept, expansion)))
    }

    /// All columns take part, since they break ties.
    fn window(&mut self, input: &Relation, window: &Window) -> Result<Flow, CompileError> {
        let flow = self.exactly(input, &input.columns().into_iter().collect())?;
        let flow = self.exchanged(flow, &window.partition, Kind::Window)?;
        let (mut columns, mut calls) = (flow.columns.clone(), window.calls.clone());
        for call in &mut calls {
            columns.push(std::mem::replace(&mut call.column, columns.len()));
            for column in call.function.arguments(&mut call.frame) {
                *column = flow.place(*column)?;
            }
        }
        let window = Window {
            partition: flow.places(&window.partition)?,
            order: placed(&flow, &window.order)?,
            calls,
        };
        Ok(flow.then(self.scalars, columns, |input| Does::Window(input, window)))
    }

    /// Each task takes its own top before the exchange. All columns take part, since they break ties.
    fn top(&mut self, input: &Relation, top: &Top) -> Result<Flow, CompileError> {
        let flow = self.exactly(input, &input.columns().into_iter().collect())?;
        let (whole, columns) = (
            Top { per: flow.places(&top.per)?, by: placed(&flow, &top.by)?, ..*top },
            flow.columns.clone(),
        );
        let partial = Top { offset: 0, n: top.n.saturating_add(top.offset), ..whole.clone() };
        let flow = flow.then(self.scalars, columns.clone(), |input| Does::Top(input, partial));
        Ok(self
            .exchanged(flow, &top.per, Kind::Top)?
            .then(self.scalars, columns, |input| Does::Top(input, whole)))
    }
}

/// An order by the places of its columns.
fn placed(flow: &Flow, order: &[SortKey]) -> Result<Vec<SortKey>, CompileError> {
    order.iter().map(|by| Ok(SortKey { column: flow.place(by.column)?, ..*by })).collect()
}
