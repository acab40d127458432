//! Gives the columns of a result what their tables declare, if they only pass values on: digits, blanks, and the types
//! `oid` and `"char"` of `pg_catalog`. Expressions know none of these, but drivers decode by them.

use cortado_expr::{Declared, Function, NodeId, Op};
use cortado_logical::{ColumnId, StoredColumn, Table};
use cortado_types::{Choice, Type};

use super::Binder;
use super::scope::Rows;
use crate::lineage::declarations;

impl Binder<'_> {
    pub(super) fn as_declared(&mut self, mut rows: Rows) -> Rows {
        // The nodes bind a view again, and know only the types of its tables.
        let says_more = |column: &StoredColumn| {
            column.ty != column.ty.plain()
                || !self.is_view
                    && matches!(
                        column.declared,
                        Some(Declared::Digits(_) | Declared::Padded(_) | Declared::Vector)
                    )
        };
        let mut tables = self.plan.tables.iter();
        if !tables
            .any(|table| matches!(table, Table::Stored(own) if own.columns.iter().any(says_more)))
        {
            return rows;
        }
        let (sources, mut added) = (declarations(&self.plan, &rows.relation), Vec::new());
        for (at, column) in rows.columns.iter_mut().enumerate() {
            let Some(&(ty, declared)) = sources.get(&column.id) else { continue };
            let own = self.plan.scalars.column_type(column.id);
            if let (Type::Decimal(_), Some(Declared::Digits(digits)), true) =
                (ty, declared, ty == own)
            {
                self.found.digits.insert(at, digits);
            } else if let Some(value) = self.shown(column.id, ty, declared) {
                column.id = self.plan.scalars.declare(&column.name, self.ty(value));
                added.push((column.id, value));
            }
        }
        if !added.is_empty() {
            let passed = self.plan.scalars.passed(rows.relation.columns());
            rows.relation = rows.relation.project([passed, added].concat());
        }
        rows
    }

    /// What a client gets of a column, unless that is its value.
    fn shown(
        &mut self,
        column: ColumnId,
        item: Type,
        declared: Option<Declared>,
    ) -> Option<NodeId> {
        let (own, value) = (self.plan.scalars.column_type(column), self.read(column));
        if let (Some(Declared::Padded(length)), Type::Text, false) = (declared, own, self.is_view) {
            return Some(self.compiler().with_blanks(value, length));
        }
        if declared == Some(Declared::Vector)
            && own.element().is_some()
            && item.plain() == own
            && self.has(Choice::Revised)
        {
            return self.compiler().vector_text(value).ok();
        }
        let mut types = [Some(item), Type::array_of(item)].into_iter().flatten();
        let ty = types.find(|ty| *ty != own && ty.plain() == own)?;
        Some(self.plan.scalars.program.apply(Op::Call(Function::Relabel, [value].into()), ty))
    }
}
