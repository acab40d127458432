//! Binds the queries whose rows become parts. A block has the columns of its table, then the load of each row, and
//! after a compaction also its id.

use cortado_expr::{NodeId, Parameters};
use cortado_logical::{Duplicates, LOAD_COLUMN, Packing, ROW_COLUMN, SortKey, key_of};
use cortado_protocol::client_key;
use cortado_protocol::part::PartKind;
use cortado_types::Type;
use sqlparser::ast::Query;
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, wrong};
use super::scope::{Env, Rows};
use crate::spec::{Origin, Write};

impl Binder<'_> {
    /// The rows of a part, in an order in which only equal rows tie, or those that violate a key.
    pub(super) fn part(
        &mut self,
        write: &Write,
        kind: PartKind,
        query: &Query,
    ) -> Binding<(Rows, Packing)> {
        let duplicates =
            if write.rows.is_some() { Duplicates::Ambiguous } else { Duplicates::KeepFirst };
        let of_mask = Packing {
            table: write.target.name.clone(),
            owner: client_key(&write.owner),
            stored: 1,
            required: Vec::new(),
            checks: Vec::new(),
            key: vec![0],
            duplicates,
        };
        if kind == PartKind::Mask {
            let mut rows = self.query(query, &Env::Root)?;
            let ids = self.take_hidden(&mut rows, &[(ROW_COLUMN, Type::Int)])?;
            let rows = self.projected(rows, ids);
            return Ok((Rows { order: rows.total_order(), ..rows }, of_mask));
        }
        let rows = self.table_rows(write, query)?;
        let columns = &self.found.columns;
        let packing = Packing {
            stored: rows.columns.len() - self.found.checks.len() - write.target.checks.len(),
            checks: write.target.checks.clone(),
            required: (0..columns.len()).filter(|at| columns[*at].constraints.not_null).collect(),
            key: key_of(columns),
            duplicates: write.duplicates,
            ..of_mask
        };
        Ok((rows, packing))
    }

    fn table_rows(&mut self, write: &Write, query: &Query) -> Binding<Rows> {
        const HIDDEN: [(&str, Type); 2] = [(LOAD_COLUMN, Type::Text), (ROW_COLUMN, Type::Int)];
        if write.target.columns.is_empty() && !matches!(write.origin, Origin::New(_)) {
            return Err(wrong("the table has no columns", Span::empty()));
        }
        let mut rows = self.rows_for(&write.target, query)?.cut();
        self.number_values(&mut rows, "number");
        let (assigned, hidden) = match write.origin {
            Origin::New(load) => {
                let id = match self.signature {
                    [] => self.value_of_text(&format!("'{}'", load.job()))?,
                    _ => self.plan.scalars.program.parameter(Parameters::LOAD, Type::Text),
                };
                (usize::MAX, vec![(LOAD_COLUMN.to_owned(), id)])
            }
            Origin::Changed(assigned) => (assigned, self.take_hidden(&mut rows, &HIDDEN[..1])?),
            Origin::Merged => (0, self.take_hidden(&mut rows, &HIDDEN)?),
        };
        let mut values = self.fitted(&write.target, &rows, assigned)?;
        let (width, given) = (self.found.columns.len(), rows.order.clone());
        values.splice(width..width, hidden);
        let (checks, fitted) = (&write.target.checks, values.len());
        let selected = fitted + checks.len();
        values.extend(given.iter().map(|by| ("order".to_owned(), self.read(by.column))));
        let mut rows = self.projected(rows, values);
        if !checks.is_empty() {
            rows = self.with_conditions(rows, checks, width, fitted)?;
        }
        let (ids, key) = (rows.ids(), key_of(&self.found.columns));
        rows.columns.truncate(selected);
        rows.order = key.iter().map(|at| SortKey::ascending(ids[*at])).collect();
        if write.origin == Origin::Merged {
            rows.order.push(SortKey::ascending(ids[width + 1]));
        } else if key.is_empty()
            || matches!(write.duplicates, Duplicates::KeepFirst | Duplicates::Keep)
        {
            rows.order.extend(
                given.iter().zip(&ids[selected..]).map(|(by, id)| SortKey { column: *id, ..*by }),
            );
            rows.order = rows.total_order();
            // New rows all have the same load.
            rows.order
                .retain(|by| by.column != ids[width] || !matches!(write.origin, Origin::New(_)));
        }
        Ok(rows)
    }

    /// Removes the last columns of some rows, and returns their values under these names.
    fn take_hidden(
        &mut self,
        rows: &mut Rows,
        hidden: &[(&str, Type)],
    ) -> Binding<Vec<(String, NodeId)>> {
        let last = rows.columns.split_off(rows.columns.len().saturating_sub(hidden.len()));
        let types = last.iter().map(|column| self.plan.scalars.column_type(column.id));
        if !types.eq(hidden.iter().map(|(_, ty)| *ty)) {
            return Err(wrong("the query lacks the ids of its rows", Span::empty()));
        }
        let names = hidden.iter().map(|(name, _)| (*name).to_owned());
        Ok(names.zip(last.iter().map(|column| self.read(column.id))).collect())
    }
}
