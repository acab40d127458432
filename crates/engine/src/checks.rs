//! Tests single events against `CHECK` constraints, with the kernels of queries.

use std::collections::BTreeSet;

use cortado_exec::chunk::Builder;
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::CompileError;
use cortado_expr::fuel::{self, Budget};
use cortado_logical::Check;
use cortado_sql::{BoundCheck, bind_check};
use cortado_types::batch::{ERROR, VALUE};
use cortado_types::wire::Cell;
use cortado_types::{Field, Value};

/// Compiled constraints.
#[derive(Debug)]
pub struct Checks {
    all: Vec<Check>,
    conditions: Vec<Expressions>,
    inputs: Vec<usize>,
    /// The columns at these places.
    fields: Vec<Field>,
}

impl Checks {
    /// Compiles the constraints of events with these columns.
    ///
    /// # Errors
    /// If a condition is wrong.
    pub fn new(all: Vec<Check>, columns: &[Field]) -> Result<Self, CompileError> {
        fuel::run(Budget::NEW, || {
            let bound = all.iter().map(|check| bind_check(check, "", columns));
            let bound: Vec<_> = bound.collect::<Result<_, _>>().map_err(|error| error.message)?;
            let reads = bound.iter().flat_map(|check| &check.reads).map(|(_, column)| *column);
            let inputs = Vec::from_iter(BTreeSet::from_iter(reads));
            let compile = |BoundCheck { scalars, node, .. }: &BoundCheck| {
                Expressions::new(scalars, &[*node], &inputs).ok_or(fuel::Stopped::TooComplex)
            };
            let conditions = bound.iter().map(compile).collect::<Result<_, _>>()?;
            let fields = inputs.iter().map(|at| columns[*at].clone()).collect();
            Ok(Self { all, conditions, inputs, fields })
        })?
    }

    /// The constraints.
    #[must_use]
    pub fn all(&self) -> &[Check] {
        &self.all
    }

    /// The places of the columns that they read.
    #[must_use]
    pub fn inputs(&self) -> &[usize] {
        &self.inputs
    }

    /// The first one that is false, or can't be computed, for these values of the [inputs](Self::inputs).
    pub fn violated<'v>(&self, values: impl Iterator<Item = Value<'v>>) -> Option<&Check> {
        let mut row = Builder::new(&self.fields);
        row.push_values(values);
        let row = row.take();
        let is_violated = |condition: &Expressions| {
            let mut passes = false;
            let outcome = condition.evaluate(&row, &mut |evaluated| {
                let column = evaluated.evaluation.column(condition.roots[0]);
                passes = match column.state(0) {
                    VALUE => column.cell(0, evaluated.evaluation.texts()) != Cell::Number(0),
                    state => state != ERROR,
                };
                Ok(true)
            });
            outcome.is_err() || !passes
        };
        self.conditions.iter().position(is_violated).map(|at| &self.all[at])
    }
}
