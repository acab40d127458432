//! Gives the columns of a result the types `oid` and `"char"`, if they only pass on such values of `pg_catalog`.
//! Expressions know neither type, but drivers decode by them.

use cortado_expr::{Function, Op};
use cortado_types::Type;

use super::Binder;
use super::scope::Rows;
use crate::lineage::declarations;

impl Binder<'_> {
    pub(super) fn with_catalog_types(&mut self, mut rows: Rows) -> Rows {
        if self
            .plan
            .tables
            .iter()
            .all(|table| table.fields().iter().all(|field| field.ty == field.ty.plain()))
        {
            return rows;
        }
        let declared = declarations(&self.plan, &rows.relation);
        let scalars = &mut self.plan.scalars;
        let mut all = scalars.passed(rows.relation.columns());
        for column in &mut rows.columns {
            let Some(&(item, _)) = declared.get(&column.id).filter(|(ty, _)| *ty != ty.plain())
            else {
                continue;
            };
            let own = scalars.column_type(column.id);
            let Some(ty) = [Some(item), Type::array_of(item)]
                .into_iter()
                .flatten()
                .find(|ty| ty.plain() == own)
            else {
                continue;
            };
            let value = Op::Call(Function::Relabel, [scalars.read(column.id)].into());
            column.id = scalars.declare(&column.name, ty);
            all.push((column.id, scalars.program.apply(value, ty)));
        }
        rows.relation = rows.relation.project(all);
        rows
    }
}
