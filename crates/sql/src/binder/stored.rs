//! Binds what the catalog stores: a table without its deleted rows and dropped columns, and the query of a view.

use std::collections::BTreeMap;

use cortado_expr::{Comparison, Declared, Op};
use cortado_logical::{
    ColumnId, HIDDEN, JoinKind, LOAD_COLUMN, ROW_COLUMN, Relation, StoredTable, Table, key_of,
};
use cortado_types::{Choice, SqlState, Type};
use sqlparser::ast::Ident;

use super::Binder;
use super::error::{Binding, coded, duplicate, refuse};
use super::scope::{Column, Entry, Env, Rows, Scanned, Scope};
use crate::catalog::NamedQuery;
use crate::error::{Place, SqlError, Unprepared};
use crate::syntax;

impl<'c> Binder<'c> {
    /// The place of a table in the plan.
    pub(super) fn place_of(&mut self, table: &Table) -> usize {
        let tables = &mut self.plan.tables;
        tables.iter().position(|known| known == table).unwrap_or_else(|| {
            tables.push(table.clone());
            tables.len() - 1
        })
    }

    /// The rows of a table, given its place and the columns of its scan. A mask is an anti-join on the ids of rows.
    pub(super) fn stored(
        &mut self,
        stored: &StoredTable,
        (table, mut columns): (usize, Vec<(ColumnId, usize)>),
        scope: &mut Scope,
    ) -> Relation {
        scope.0.retain(|entry| !entry.name.starts_with(HIDDEN));
        let key = Vec::from_iter(key_of(&stored.columns).into_iter().map(|at| columns[at].0));
        if !key.is_empty() && !self.is_view {
            self.keyed.push([key, columns.iter().map(|(id, _)| *id).collect()]);
        }
        for (id, at) in &columns {
            let declared = stored.columns[*at].declared.filter(|own| match own {
                Declared::Vector => {
                    self.has(Choice::Revised) || stored.columns[*at].ty == Type::Text
                }
                _ => matches!(own, Declared::Padded(_)),
            });
            self.plan.scalars.program.remarks.declared.extend(declared.map(|own| (*id, own)));
            // The nodes bind a view again, and know only the types of its tables.
            let has_bits = matches!(stored.columns[*at].declared, Some(Declared::Bits(_)));
            self.set_width(*id, has_bits && !self.is_view);
        }
        let first = scope.0.first().map(|entry| entry.id);
        if stored.masks.is_empty() && !stored.shows_ids && !self.may_name_rows {
            self.scanned.push(Scanned { first, table, row: None });
            return Relation::Stored { table, columns };
        }
        let scalars = &mut self.plan.scalars;
        let (load, row) = (scalars.declare("load", Type::Text), scalars.declare("row", Type::Int));
        columns.extend([load, row].into_iter().zip(stored.columns.len()..));
        self.scanned.push(Scanned { first, table, row: Some(row) });
        if stored.shows_ids {
            scope.0.extend([Entry::new(LOAD_COLUMN, load), Entry::new(ROW_COLUMN, row)]);
        }
        let all = Relation::Stored { table, columns };
        if stored.masks.is_empty() {
            return all;
        }
        let id = scalars.declare("deleted", Type::Int);
        let is_deleted = Op::Compare(Comparison::Equal, scalars.read(row), scalars.read(id));
        let conditions = vec![scalars.logic(is_deleted)];
        let deleted = Relation::Stored {
            table: self.place_of(&Table::Stored(stored.deleted())),
            columns: vec![(id, 0)],
        };
        all.join(JoinKind::Anti, deleted, conditions)
    }

    pub(super) fn named_query(&mut self, name: &Ident, view: &'c NamedQuery) -> Binding<Rows> {
        refuse(&[(self.is_view, "a view in a materialized view")], || name.span)?;
        let outer = (self.inside.replace(view), std::mem::take(&mut self.parameters));
        self.views_deep += 1;
        let rows = self.under(view.settings.clone(), |this| this.rows_of(name, view));
        self.views_deep -= 1;
        (self.inside, self.parameters) = outer;
        let place = Place::of(name.span.start);
        let is_named = std::mem::replace(&mut self.has_named_view, rows.is_err());
        rows.map_err(|error| match error {
            Unprepared::Wrong(error) if is_named => SqlError { place, ..error }.into(),
            Unprepared::Wrong(SqlError { code, message, .. }) => {
                coded(code, format!("in the view '{}': {message}", name.value), name.span)
            }
            Unprepared::NeedsTable(table, error) => {
                Unprepared::NeedsTable(table, SqlError { place, ..error })
            }
            other => other,
        })
    }

    fn rows_of(&mut self, name: &Ident, view: &NamedQuery) -> Binding<Rows> {
        let language = self.catalog.language;
        let before = self.plan.scalars.program.remarks.subject_calls;
        let tree = syntax::query(self.tokens(&view.text)?, language)?;
        let rows = self.query(&tree, &Env::Root)?.cut();
        if view.needs_subject && self.plan.scalars.program.remarks.subject_calls == before {
            let message = "permission denied: a derived token reads only granted views that use token_subject()";
            return Err(coded(SqlState::FORBIDDEN, message, name.span));
        }
        let column = |(inner, outer): &(String, String)| {
            let named = Vec::from_iter(rows.columns.iter().filter(|column| column.name == *inner));
            match named[..] {
                [column] => Ok(Column { name: outer.clone(), ..column.clone() }),
                [] => {
                    let message = format!("unknown column '{inner}'");
                    Err(coded(SqlState::UNDEFINED_COLUMN, message, name.span))
                }
                _ => Err(duplicate(inner, name.span)),
            }
        };
        let columns = view.columns.iter().map(column).collect::<Binding<_>>()?;
        let rows = Rows { columns, ..rows };
        Ok(if view.is_barrier { self.behind_barrier(rows) } else { rows })
    }

    /// The same rows, through a projection that keeps the expressions above it from all other rows.
    fn behind_barrier(&mut self, rows: Rows) -> Rows {
        let (mut new_ids, scalars) = (BTreeMap::new(), &mut self.plan.scalars);
        for id in rows.ids().into_iter().chain(rows.order.iter().map(|key| key.column)) {
            new_ids.entry(id).or_insert_with(|| scalars.twin(id));
        }
        scalars.barriers.extend(new_ids.values());
        let projected = new_ids.iter().map(|(old, new)| (*new, scalars.read(*old))).collect();
        let Rows { relation, mut columns, mut order, .. } = rows;
        columns.iter_mut().for_each(|column| column.id = new_ids[&column.id]);
        order.iter_mut().for_each(|key| key.column = new_ids[&key.column]);
        Rows { order, ..Rows::new(relation.project(projected), columns) }
    }
}
