//! The names that mean something if no column has them: `tableoid`, `ctid` and `current_schema`.

use cortado_expr::NodeId;
use cortado_logical::{ColumnId, Table};
use sqlparser::ast::{Ident, Value};

use super::error::Binding;
use super::expression::Block;
use super::scope::{Entry, Env, Scope};
use crate::syntax;

/// The id of a row as PostgreSQL's block and offset.
const PLACE: &str = "'(' || id // 65535 || ',' || id % 65535 + 1 || ')'";

/// One use of a stored table.
pub(super) struct Scanned {
    /// Its first column, by which scopes know it.
    pub(super) first: Option<ColumnId>,
    /// Its place in the plan.
    pub(super) table: usize,
    /// The column with the ids of its rows, if that is read.
    pub(super) row: Option<ColumnId>,
}

/// Whether a text may name rows by their `ctid`.
#[must_use]
pub fn names_rows(text: &str) -> bool {
    text.as_bytes().windows(4).any(|word| word.eq_ignore_ascii_case(b"ctid"))
}

impl Block<'_, '_> {
    /// `None` unless it is such a name, of exactly one table.
    pub(super) fn system_column(
        &mut self,
        table: Option<&Ident>,
        name: &Ident,
    ) -> Binding<Option<NodeId>> {
        let entries = self.scope.of(table);
        let is_named = |own: &&Scanned| entries.iter().any(|entry| Some(entry.id) == own.first);
        let scanned = Vec::from_iter(self.binder.scanned.iter().filter(is_named));
        let (text, row) = match (&*name.value.to_lowercase(), &scanned[..]) {
            _ if !self.binder.is_corrected() || self.binder.is_view => return Ok(None),
            ("current_schema", _) if table.is_none() => ("current_schema()".to_owned(), None),
            ("ctid", [Scanned { row: Some(row), .. }]) => (PLACE.to_owned(), Some(*row)),
            ("tableoid", [only]) => match &self.binder.plan.tables[only.table] {
                Table::Stored(own) => (
                    format!("{}::regclass::oid", Value::SingleQuotedString(own.name.clone())),
                    None,
                ),
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let scope = Scope(Vec::from_iter(row.map(|row| Entry::new("id", row))));
        Block::new(self.binder, &scope, &Env::Root, "a system column")
            .value(&syntax::expression(&text)?)
            .map(Some)
    }
}
