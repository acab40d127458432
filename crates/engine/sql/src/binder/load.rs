//! Fits the rows of a query to the table that gets them.

use std::collections::BTreeSet;

use cortado_types::Type;
use sqlparser::ast::Ident;
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, unknown, wrong};
use super::scope::{Rows, matching};
use crate::Target;

impl Binder<'_> {
    pub(super) fn load(&mut self, target: &Target, rows: Rows) -> Binding<Rows> {
        let fail = |message| wrong(message, Span::empty());
        if target.columns.is_empty() {
            let mut names = BTreeSet::new();
            if let Some(twice) = rows.columns.iter().find(|column| !names.insert(&column.name)) {
                let name = &twice.name;
                return Err(fail(format!("two columns are named '{name}'; rename one with AS")));
            }
            return Ok(Rows { order: Vec::new(), ..rows.cut() });
        }
        let places = places(target)?;
        if places.len() != rows.columns.len() {
            let (table, wanted, found) = (&target.name, places.len(), rows.columns.len());
            return Err(fail(format!("INSERT INTO {table} needs {wanted} columns, found {found}")));
        }
        let mut values = Vec::new();
        for (place, column) in target.columns.iter().enumerate() {
            let (name, to) = (&column.name, column.ty);
            let node = match places.iter().position(|given| *given == place) {
                Some(at) => self.value_of(&rows.columns[at]),
                None => self.compiler().null(to),
            };
            let from = self.ty(node);
            if !is_assignable(from, to) {
                return Err(fail(format!(
                    "column '{name}' is {to:#}, but the query gives {from:#}"
                )));
            }
            let node = self.converted(node, to);
            values
                .push((name.clone(), node.map_err(|why| fail(format!("column '{name}': {why}")))?));
        }
        Ok(self.projected(rows, values))
    }
}

/// For each column that the query gives, its place in the table.
fn places(target: &Target) -> Binding<Vec<usize>> {
    if target.given.is_empty() {
        return Ok((0..target.columns.len()).collect());
    }
    let names: Vec<_> = target.columns.iter().map(|column| column.name.as_str()).collect();
    let mut places = Vec::new();
    for name in &target.given {
        match matching(&Ident::new(name), names.iter().enumerate(), |(_, name)| name)[..] {
            [(place, _)] if !places.contains(&place) => places.push(place),
            [_] => return Err(wrong(format!("column '{name}' is listed twice"), Span::empty())),
            _ => return Err(unknown("column", name, &names, Span::empty())),
        }
    }
    Ok(places)
}

/// Whether a value is converted without a cast.
fn is_assignable(from: Type, to: Type) -> bool {
    match (from, to) {
        (Type::Text, _) | (_, Type::Text) => true,
        (Type::Date, Type::Timestamp) | (Type::Timestamp, Type::Date | Type::Time) => true,
        _ => from == to || (from.is_number() && to.is_number()),
    }
}
