//! What the catalog shows to `pg_dump`: only things that PostgreSQL can restore.
//!
//! Streams and materialized views are tables, since PostgreSQL could not compute the rows of retired events. So is a plain view
//! of the dialect `cortado`, whose text would mean something else.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::sql::{Choice, Description, NamedQuery, identifier};
use cortado_protocol::catalog::NameId;
use cortado_sdk::{Error, Reply};

use super::Planner;
use super::definers::AS;
use crate::system::{Entry, Layout, Schema, Shape};
use crate::{Kind, StatementContext, Transaction};

type Entries = BTreeMap<NameId, Entry>;

impl Planner {
    pub(super) fn portable<'a>(
        &'a mut self,
        txn: &'a mut Transaction,
        cx: StatementContext<'a>,
        mut all: Entries,
    ) -> Reply<'a, Entries> {
        Box::pin(async move {
            all.retain(|_, entry| entry.schema != Schema::Temporary);
            let names = all.clone();
            for (id, entry) in all.iter_mut().filter(|(_, entry)| entry.kind != Kind::Table) {
                let mut shape = Shape::clone(&entry.shape);
                shape.query = None;
                if entry.kind == Kind::PlainView {
                    let described = self.describe_view(txn, cx, entry).await?;
                    if described.columns.is_empty() {
                        let message = format!(
                            "the view '{}' can't be read, so no dump can have it; repair it or drop it",
                            entry.name
                        );
                        return Err(Error::incomplete(message));
                    }
                    shape.query = portable_query(&txn.query(id.stream).await?, &described, &names);
                    shape.columns = described.stored_columns();
                }
                entry.kind = if shape.query.is_some() { Kind::PlainView } else { Kind::Table };
                entry.shape = Arc::new(shape);
            }
            Ok(all)
        })
    }
}

/// The query of a view with the present names and schemas of its sources, and with its own columns.
fn portable_query(view: &NamedQuery, described: &Description, all: &Entries) -> Option<String> {
    let name_of = |key: &str| {
        let key = key.split(AS).next()?;
        if Layout::named(key).is_some() {
            return key.split_once('.').map(|(schema, name)| (schema.to_owned(), name.to_owned()));
        }
        let found = all.values().find(|entry| entry.full_name() == key)?;
        Some((found.schema.name().to_owned(), found.name.clone()))
    };
    let text = described
        .with_names(&view.text, name_of)
        .filter(|_| view.settings.has(Choice::ShortNames))?;
    let has_star = text.replace("(*)", "").split('*').skip(1).any(|rest| {
        let rest = rest.trim_start().to_lowercase();
        rest.starts_with(',') || rest.starts_with("from")
    });
    if !has_star && view.columns.iter().all(|(inner, outer)| inner == outer) {
        return Some(format!(" {text}\n;"));
    }
    let items = view
        .columns
        .iter()
        .map(|(inner, outer)| format!("{} AS {}", identifier(inner), identifier(outer)));
    Some(format!(" SELECT {} FROM ({text}\n) AS own;", Vec::from_iter(items).join(", ")))
}
