//! Binds the conditions of `CHECK` constraints. They read nothing but their row.

use cortado_expr::NodeId;
use cortado_logical::{Check, ColumnId, Scalars};
use cortado_types::{Field, SqlState};
use sqlparser::tokenizer::{Location, Span};

use super::Binder;
use super::error::{Binding, coded, refuse};
use super::expression::Block;
use super::scope::{Entry, Env, Rows, Scope};
use crate::{Catalog, SqlError, Unprepared, syntax};

/// A bound condition. The id of a column is its place in the row.
pub struct BoundCheck {
    /// Its expressions.
    pub scalars: Scalars,
    /// The condition.
    pub node: NodeId,
    /// Where its text names a column, and which.
    pub reads: Vec<(Location, ColumnId)>,
}

/// Binds a constraint of a table with this name and these columns. Call it within [`cortado_expr::fuel::run`].
pub fn bind_check(check: &Check, table: &str, columns: &[Field]) -> Result<BoundCheck, SqlError> {
    let catalog = Catalog::default();
    let mut binder = Binder::new(&catalog);
    let entry = |Field { name, ty }: &Field| Entry {
        table: table.to_owned(),
        ..Entry::new(name, binder.plan.scalars.declare(name, ty.plain()))
    };
    let scope = Scope(columns.iter().map(entry).collect());
    let node = binder.check_condition(check, &scope).map_err(|error| match error {
        Unprepared::Wrong(error) => error,
        other => SqlError::new(other.to_string(), None),
    })?;
    let reads = binder.reads.iter().map(|read| (read.at.start, read.column)).collect();
    Ok(BoundCheck { scalars: binder.plan.scalars, node, reads })
}

impl Binder<'_> {
    /// Inserts a column for each condition `at` a place. The first `width` columns are those of the table.
    pub(super) fn with_conditions(
        &mut self,
        rows: Rows,
        checks: &[Check],
        width: usize,
        at: usize,
    ) -> Binding<Rows> {
        let scope = Scope::of_columns(&rows.columns[..width]);
        let mut values = Vec::from_iter(
            rows.columns.iter().map(|column| (column.name.clone(), self.read(column.id))),
        );
        for (at, check) in (at..).zip(checks) {
            values.insert(at, (check.name.clone(), self.check_condition(check, &scope)?));
        }
        Ok(self.projected(rows, values))
    }

    fn check_condition(&mut self, check: &Check, row: &Scope) -> Binding<NodeId> {
        let node = self.under(check.settings.clone(), |this| {
            let expr = syntax::expression(&check.condition)?;
            let selects = this.used.selects;
            let mut block = Block::new(this, row, &Env::Root, "CHECK");
            let node = block.condition(&expr);
            let has_subquery = !block.joins.is_empty() || this.used.selects > selects;
            refuse(&[(has_subquery, "a subquery")], Span::empty).and(node)
        });
        node.map_err(|error| {
            let (code, why) = match error {
                Unprepared::Wrong(SqlError { code, message, .. }) => (code, message),
                _ => (
                    SqlState::UNSUPPORTED,
                    "a condition can read only its row, and not the time or the session".to_owned(),
                ),
            };
            coded(code, format!("CHECK ({}): {why}", check.condition), Span::empty())
        })
    }
}
