//! A view that is ready to run.

use std::sync::OnceLock;

use bytes::Bytes;
use cortado_exec::error::FinalError;
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::fuel::{self, Budget};
use cortado_expr::{Aggregate, AggregateKind, Arithmetic, CompileError, Function, Op};
use cortado_logical::ViewTable;
use cortado_protocol::Rules;
use cortado_sql::binder::corrections;
use cortado_sql::{Query, Work};
use cortado_types::wire::Cell;
use cortado_types::{Field, Language, Numeric, Settings, Type};

use super::bound::BoundView;
use super::definition::Definition;
use super::folder::Folder;
use super::key::{self, FirstKey, NO_WINDOW};
use super::merger::Merger;
use super::planner::ViewPlan;

/// A materialized view. It has no state: its caller keeps the keys and states that it makes.
#[derive(Debug)]
pub struct View {
    pub(super) definition: Definition,
    pub(super) plan: ViewPlan,
    faults: OnceLock<Option<String>>,
}

impl View {
    /// Plans a definition that was accepted, and checks that the tables of its joins can be built.
    ///
    /// # Errors
    /// A sentence that says why the bytes are no view.
    pub fn open(definition: &Bytes) -> Result<Self, CompileError> {
        Self::open_within(definition, Budget::ACCEPTED)
    }

    /// Like [`View::open`], with this budget of steps. Unless the definition was accepted before, this checks that its
    /// plan is that of its query.
    ///
    /// # Errors
    /// Like [`View::open`].
    pub fn open_within(definition: &Bytes, budget: Budget) -> Result<Self, CompileError> {
        let definition = Definition::decode(definition)?;
        let catalog = definition.catalog();
        let bind = || {
            BoundView::new(&Query::new(&definition.query), &catalog)
                .map_err(|error| error.to_string().into())
        };
        let bound = || match &definition.plan {
            None => bind(),
            Some(plan) if budget == Budget::ACCEPTED || bind()?.to_json() == *plan => {
                BoundView::from_json(plan)
            }
            Some(_) => {
                Err("the view's plan is not that of its query: use one release for all".into())
            }
        };
        let plan = fuel::run(budget, || ViewPlan::new(bound()?, &catalog))??;
        let view = Self { plan, definition, faults: OnceLock::new() };
        view.folder().map_err(|error| error.to_string())?;
        Ok(view)
    }

    /// Checks that all nodes with these rules can open a definition.
    ///
    /// # Errors
    /// A sentence that says what to do.
    pub fn check_rules(definition: &[u8], rules: Rules) -> Result<(), CompileError> {
        let is_known = Definition::language_of(definition)? <= Language::of(rules);
        if is_known { Ok(()) } else { Err(Rules::V3.needed_by("this version of a view").into()) }
    }

    /// The definition of the same query and the same copies of tables, for a stream in which a column has this type.
    ///
    /// # Errors
    /// A sentence that says why the query can't take the type.
    pub fn with_input(&self, input: &Field) -> Result<Bytes, CompileError> {
        let mut definition = self.definition.clone();
        let columns = definition.columns.iter_mut();
        columns.filter(|column| column.name == input.name).for_each(|column| column.ty = input.ty);
        let (query, catalog) = (Query::new(&definition.query), definition.catalog());
        let bound = fuel::run(Budget::NEW, || BoundView::new(&query, &catalog))?;
        let plan = bound.map_err(|error| error.to_string())?.to_json();
        definition.plan = definition.plan.and(Some(plan));
        definition.encode().ok_or_else(|| "its definition would be too large".into())
    }

    /// What its version of SQL does with its query, and a new view would not: `rounds each quotient …`.
    #[must_use]
    pub fn faults(&self) -> Option<&str> {
        let find = || {
            let work = Work::Reports(vec![(String::new(), Query::new(self.query()))]);
            let found =
                fuel::run(Budget::ACCEPTED, || corrections(&work, &self.definition.catalog()))
                    .ok()?;
            found.iter().map(ToString::to_string).reduce(|all, next| format!("{all}, and {next}"))
        };
        self.faults.get_or_init(|| self.definition.plan.is_none().then(find)?).as_deref()
    }

    /// The text of its query.
    #[must_use]
    pub fn query(&self) -> &str {
        &self.definition.query
    }

    /// The dialect and the zone of its query.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.definition.settings
    }

    /// Whether `HAVING` hides some of its keys.
    #[must_use]
    pub fn has_having(&self) -> bool {
        !self.plan.having.roots.is_empty()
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
        let is_sum = |aggregate: &Aggregate| {
            matches!(aggregate.kind, AggregateKind::Sum | AggregateKind::Count)
                && aggregate.selection.is_none()
        };
        let is_zero = |value: Cell<'_>| match value {
            Cell::Number(number) => number == 0,
            Cell::Text(bytes) => Numeric::decode(bytes) == Some(Numeric::default()),
        };
        // The operands of a node come before it.
        let (mut adds, mut is_constant) = (Vec::<bool>::new(), Vec::<bool>::new());
        for (op, ty) in program.nodes.iter().map(|node| (&node.op, node.ty.ty)) {
            is_constant.push(
                !matches!(op, Op::Column(_))
                    && op.operands().iter().all(|operand| is_constant[*operand]),
            );
            adds.push(match *op {
                Op::Column(at) => at
                    .checked_sub(grouping.keys.len())
                    .is_some_and(|at| is_sum(&grouping.aggregates[at])),
                Op::Rescale(operand, _) | Op::Float(operand) => adds[operand],
                Op::Call(
                    Function::Cast { .. } | Function::Narrow { .. } | Function::Relabel,
                    ref operands,
                ) => {
                    let is_whole =
                        ty == Type::Int && program.nodes[operands[0]].ty.ty.scale() == Some(0);
                    adds[operands[0]] && (ty.is_numeric() || ty == Type::Float || is_whole)
                }
                Op::Coalesce(operand, other) => {
                    adds[operand] && program.literal(other).is_some_and(is_zero)
                }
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
        Merger::new(&self.plan, 1)
    }

    /// How its keys begin.
    #[must_use]
    pub fn first_key(&self) -> FirstKey {
        let keys = &self.plan.grouping.keys[..self.plan.plain_keys()];
        keys.first().map_or(FirstKey::Absent, FirstKey::of_column)
    }

    /// Whether a key has one of the listed values at each of some places; see `KeyRange::later`. A damaged key has them, so that its
    /// reader fails.
    #[must_use]
    pub fn has_values(&self, mut key: &[u8], listed: &[(usize, Vec<Vec<u8>>)]) -> bool {
        let keys = &self.plan.grouping.keys[..self.plan.plain_keys()];
        for (place, column) in keys.iter().enumerate() {
            let Some(value) = FirstKey::of_column(column).of(key) else { break };
            let lacks =
                |values: &[Vec<u8>]| values.binary_search_by(|own| own[..].cmp(value)).is_err();
            if listed.iter().any(|(at, values)| *at == place && lacks(values)) {
                return false;
            }
            key = &key[value.len()..];
        }
        true
    }

    /// The window of a key, as a number that grows with time; `i64::MAX` without a window.
    #[must_use]
    #[inline]
    pub fn window_of(key: &[u8]) -> i64 {
        key::split(key).map_or(NO_WINDOW, |(_, window)| window)
    }

    /// Ends the values of a key with such a window.
    #[inline]
    pub fn put_window(key: &mut Vec<u8>, window: i64) {
        key::put_window(key, Some(Cell::Number(window.into())));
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
