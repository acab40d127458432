//! The names that mean something if no column has them: `tableoid`, `ctid` and `current_schema`.

use cortado_expr::NodeId;
use cortado_logical::Table;
use sqlparser::ast::{Ident, Value};

use super::error::Binding;
use super::expression::Block;
use super::scope::{Env, Scanned, Scope};
use crate::syntax;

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
        let text = match (&*name.value.to_lowercase(), &scanned[..]) {
            _ if !self.binder.is_corrected() || self.binder.is_view => return Ok(None),
            ("current_schema", _) if table.is_none() => "current_schema()".to_owned(),
            ("ctid", [Scanned { row: Some(row), .. }]) => {
                let id = self.binder.plan.scalars.read(*row);
                return self.compile(|compiler| compiler.invoke("row_place", &[id])).map(Some);
            }
            ("tableoid", [only]) => match &self.binder.plan.tables[only.table] {
                Table::Stored(own) => {
                    format!("{}::regclass::oid", Value::SingleQuotedString(own.name.clone()))
                }
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let scope = Scope::default();
        Block::new(self.binder, &scope, &Env::Root, "a system column")
            .value(&syntax::expression(&text)?)
            .map(Some)
    }
}
