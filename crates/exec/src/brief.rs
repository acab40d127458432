//! Runs a tree of operators over a few rows that are at hand, without exchanges.

use std::borrow::Cow;

use cortado_expr::Parameters;
use cortado_types::Field;

use crate::chunk::{Builder, CHUNK_ROWS, COPY_BYTES, Chunk, Emit};
use crate::dataflow::{Does, Operator};
use crate::error::FinalError;
use crate::operators::aggregate::in_one_task;
use crate::operators::filter::passing;
use crate::operators::join::HashJoin;
use crate::operators::project::{project, values};
use crate::operators::sort::Lines;
use crate::operators::top::top;
use crate::spill::Space;
use crate::typed_rows::TypedRows;

/// One run of the operators that [`lower_for_one_task`](crate::lower::lower_for_one_task) has made.
pub struct BriefRun<'r> {
    pub parameters: &'r Parameters,
    /// By scan, the rows of its table.
    pub scanned: &'r [&'r Chunk],
    pub view_rows: ViewRows<'r>,
    pub space: &'r Space<'r>,
}

/// Emits some columns of the view that a scan reads.
pub type ViewRows<'r> = &'r dyn Fn(usize, &[Field], Emit<'_>) -> Result<(), FinalError>;

impl BriefRun<'_> {
    /// Whether it can run an operator, given its inputs. The others make many rows, or serve them.
    pub const fn takes(does: &Does) -> bool {
        matches!(
            does,
            Does::Values(_)
                | Does::Stored { .. }
                | Does::Rows { .. }
                | Does::Pick(..)
                | Does::Filter(..)
                | Does::Project(..)
                | Does::Top(..)
                | Does::Union(_)
                | Does::LocalJoin { .. }
                | Does::LocalGroups(..)
        )
    }

    /// It also fails if the rows turn out to be many.
    pub fn run(
        &self,
        Operator { fields, does }: &Operator,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let Self { parameters, scanned, view_rows, space } = *self;
        let emit: Emit<'_> = &mut |chunk| match chunk.rows {
            0 => Ok(()),
            _ => {
                space.between()?;
                chunk.check_row_bytes().and_then(|()| emit(chunk))
            }
        };
        match does {
            Does::Values(rows) => rows.iter().try_for_each(|row| {
                values(std::slice::from_ref(&*row.with_values(parameters)), fields, emit)
            }),
            Does::Stored { scan, columns } => emit(scanned[*scan].pick(columns)),
            Does::Rows { scan } => view_rows(*scan, fields, emit),
            Does::Pick(input, columns) => self.run(input, &mut |chunk| emit(chunk.pick(columns))),
            Does::Filter(input, kept, conditions) => {
                let conditions = conditions.with_values(parameters);
                self.run(input, &mut |chunk| {
                    emit(chunk.pick(kept).select(&passing(&conditions, &chunk)?))
                })
            }
            Does::Project(input, kept, computed) => {
                let computed = computed.with_values(parameters);
                self.run(input, &mut |chunk| project((kept, &computed), &chunk, emit))
            }
            Does::Top(input, best) => {
                top(best, fields, &mut |_, emit| self.run(input, emit), space, emit)
            }
            Does::Union(inputs) => inputs.iter().try_for_each(|input| self.run(input, emit)),
            Does::LocalJoin { join, built, inputs } => {
                let join = match join.conditions.as_ref().map(|all| all.with_values(parameters)) {
                    Some(Cow::Owned(all)) => &HashJoin { conditions: Some(all), ..*join.clone() },
                    _ => &**join,
                };
                join.run_in_memory(
                    *built,
                    self.collect(&inputs[0], CHUNK_ROWS)?.take(),
                    &mut |emit| self.run(&inputs[1], emit),
                    space,
                    emit,
                )
            }
            Does::LocalGroups(input, grouping, expressions) => {
                let expressions = expressions.with_values(parameters);
                let few = grouping
                    .aggregates
                    .is_empty()
                    .then(|| self.collect(input, CHUNK_ROWS).map(|mut all| all.take()))
                    .transpose()?;
                let mut feed = |emit: Emit<'_>| match &few {
                    Some(rows) => rows.clone().emit_by(CHUNK_ROWS, emit),
                    None => self.run(input, &mut |rows| rows.emit_by(CHUNK_ROWS, emit)),
                };
                match &few {
                    Some(row) if row.rows == 1 => project((&[], &expressions), row, emit),
                    _ => in_one_task((grouping, &expressions), &mut feed, space, emit),
                }
            }
            _ => Err(not_brief()),
        }
    }

    fn collect(&self, operator: &Operator, most: usize) -> Result<Builder, FinalError> {
        let mut all = Builder::new(&operator.fields);
        self.run(operator, &mut |chunk| {
            let fits = all.rows() + chunk.rows <= chunk.rows_within(COPY_BYTES).min(most)
                && all.bytes() <= COPY_BYTES;
            fits.then(|| all.append(&chunk)).ok_or_else(not_brief)
        })?;
        Ok(all)
    }

    /// The result of a query.
    pub fn rows(&self, operator: &Operator, lines: &Lines) -> Result<TypedRows, FinalError> {
        lines.typed(self.collect(operator, usize::MAX)?)?.ok_or_else(not_brief)
    }
}

fn not_brief() -> FinalError {
    FinalError::Spec("the query needs stages".to_owned())
}
