//! Checks `FOR UPDATE` and `FOR SHARE`. They change no plan: the session takes the locks.

use sqlparser::ast::{Ident, LockClause, NonBlock, Query, Spanned, TableFactor, TableWithJoins};

use super::Binder;
use super::error::{Binding, refuse, unknown};
use super::scope::matching;

impl Binder<'_> {
    pub(super) fn check_lock(&self, lock: &LockClause, query: &Query) -> Binding<()> {
        let LockClause { lock_type: _, of, nonblock } = lock;
        self.only_in_queries("FOR UPDATE or FOR SHARE", query.span())?;
        refuse(&[(*nonblock == Some(NonBlock::SkipLocked), "SKIP LOCKED")], || query.span())?;
        let Some(of) = of else { return Ok(()) };
        let from = query.body.as_select().into_iter().flat_map(|select| &select.from);
        let known = Vec::from_iter(from.flat_map(names_in).map(|name| &*name.value));
        let name = of.0.last().and_then(|name| name.as_ident()).filter(|_| of.0.len() == 1);
        match name.is_some_and(|name| !matching(name, &known, |name| name).is_empty()) {
            true => Ok(()),
            false => Err(unknown("table", &of.to_string(), &known, of.span())),
        }
    }
}

/// The names by which a query knows these tables.
fn names_in(tables: &TableWithJoins) -> Vec<&Ident> {
    let joined = tables.joins.iter().map(|join| &join.relation);
    let names = [&tables.relation].into_iter().chain(joined).flat_map(|table| match table {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. } => vec![&alias.name],
        TableFactor::Table { name, .. } => {
            Vec::from_iter(name.0.last().and_then(|name| name.as_ident()))
        }
        TableFactor::NestedJoin { table_with_joins, .. } => names_in(table_with_joins),
        _ => Vec::new(),
    });
    names.collect()
}
