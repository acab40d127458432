//! A view that is ready to run.

use bytes::Bytes;
use cortado_exec::error::FinalError;
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::fuel::Budget;
use cortado_expr::{Aggregate, AggregateKind, Arithmetic, Op};
use cortado_logical::ViewTable;
use cortado_sql::Query;
use cortado_types::Field;

use super::definition::Definition;
use super::folder::Folder;
use super::key::{self, NO_WINDOW};
use super::merger::Merger;
use super::planner::ViewPlan;

/// A materialized view. It has no state: its caller keeps the keys and states that it makes.
#[derive(Debug)]
pub struct View {
    pub(super) definition: Definition,
    pub(super) plan: ViewPlan,
}

impl View {
    /// Plans a definition that was accepted, and checks that the tables of its joins can be built.
    ///
    /// # Errors
    /// A sentence that says why the bytes are no view.
    pub fn open(definition: &Bytes) -> Result<Self, String> {
        Self::open_within(definition, Budget::ACCEPTED)
    }

    /// Like [`View::open`], with this budget of steps.
    ///
    /// # Errors
    /// Like [`View::open`].
    pub fn open_within(definition: &Bytes, budget: Budget) -> Result<Self, String> {
        let definition = Definition::decode(definition)?;
        let plan = ViewPlan::new(&Query::new(&definition.query), &definition.catalog(), budget);
        let view = Self { plan: plan.map_err(|error| error.to_string())?, definition };
        view.folder().map_err(|error| error.to_string())?;
        Ok(view)
    }

    /// The text of its query.
    #[must_use]
    pub fn query(&self) -> &str {
        &self.definition.query
    }

    /// The name of its stream in that query.
    #[must_use]
    pub fn stream(&self) -> &str {
        &self.definition.stream
    }

    /// The stream's columns that it reads.
    #[must_use]
    pub fn inputs(&self) -> &[Field] {
        &self.plan.inputs
    }

    /// The columns of its rows.
    #[must_use]
    pub fn columns(&self) -> &[Field] {
        &self.plan.columns
    }

    /// The places of its keys among the columns, ascending. The window is one of them.
    #[must_use]
    pub fn key_columns(&self) -> Vec<usize> {
        (0..self.plan.columns.len()).filter(|at| self.plan.keys.contains(at)).collect()
    }

    /// The place of its window among the columns.
    #[must_use]
    pub fn window_column(&self) -> Option<usize> {
        self.plan.keys.get(self.plan.plain_keys()).copied()
    }

    /// The places of the columns whose values add up over rows: sums, counts, and linear combinations of these.
    #[must_use]
    pub fn sum_columns(&self) -> Vec<usize> {
        let (Expressions { program, roots, .. }, grouping) =
            (&self.plan.results, &self.plan.grouping);
        let is_sum = |of: &Aggregate| {
            matches!(of.kind, AggregateKind::Sum | AggregateKind::Count) && of.selection.is_none()
        };
        // The operands of a node come before it.
        let (mut adds, mut is_constant) = (Vec::<bool>::new(), Vec::<bool>::new());
        for op in program.nodes.iter().map(|node| &node.op) {
            is_constant.push(
                !matches!(op, Op::Column(_)) && op.operands().iter().all(|of| is_constant[*of]),
            );
            adds.push(match *op {
                Op::Column(at) => at
                    .checked_sub(grouping.keys.len())
                    .is_some_and(|at| is_sum(&grouping.aggregates[at])),
                Op::Rescale(of, _) | Op::Float(of) => adds[of],
                Op::Coalesce(of, other) => adds[of] && program.nodes[other].op == Op::Number(0),
                Op::Arithmetic(Arithmetic::Add | Arithmetic::Subtract, left, right) => {
                    adds[left] && adds[right]
                }
                Op::Arithmetic(Arithmetic::Multiply, left, right) if is_constant[left] => {
                    adds[right]
                }
                Op::Arithmetic(Arithmetic::Multiply | Arithmetic::Divide, left, right) => {
                    adds[left] && is_constant[right]
                }
                _ => false,
            });
        }
        (0..roots.len()).filter(|at| adds[roots[*at]]).collect()
    }

    /// Its entry in a catalog, still without a cut.
    #[must_use]
    pub fn table(&self, name: &str) -> ViewTable {
        let (keys, window) =
            (self.plan.keys[..self.plan.plain_keys()].to_vec(), self.window_column());
        ViewTable {
            name: name.to_owned(),
            columns: self.plan.columns.clone(),
            keys,
            window,
            ..ViewTable::default()
        }
    }

    /// A folder. It builds the tables of the joins, so one should serve many chunks.
    ///
    /// # Errors
    /// Those that [`View::open`] has ruled out.
    pub fn folder(&self) -> Result<Folder<'_>, FinalError> {
        Folder::new(&self.plan, &self.definition)
    }

    /// A merger without a state.
    #[must_use]
    pub fn merger(&self) -> Merger<'_> {
        Merger::new(&self.plan)
    }

    /// The window of a key, as a number that grows with time; `i64::MAX` without a window.
    #[must_use]
    #[inline]
    pub fn window_of(key: &[u8]) -> i64 {
        key::split(key).map_or(NO_WINDOW, |(_, window)| window)
    }

    /// The least window that an event at or after this time can get; `i64::MIN` without a window. It is monotone.
    #[must_use]
    pub fn first_open(&self, unix_ms: i64) -> i64 {
        self.plan.window.as_ref().map_or(i64::MIN, |window| window.least_from(unix_ms))
    }

    /// No event before this time gets this window or a later one; `None` if there is no such window.
    #[must_use]
    pub fn first_whole(&self, unix_ms: i64) -> Option<i64> {
        self.plan.window.as_ref()?.greatest_before(unix_ms).checked_add(1)
    }
}
