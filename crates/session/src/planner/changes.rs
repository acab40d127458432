//! Gives queries `cortado_changes`.

use cortado_engine::sql::{NamedQuery, Privileges};
use cortado_sdk::Error;

use super::definers::AS;
use super::sources::Sources;
use crate::system::changes_of;
use crate::{StatementContext, Transaction};

/// Adds the relation under a key: the table of notes, and those that wait in the catalog.
pub(super) async fn add_changes(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    key: &str,
    sources: &mut Sources,
) -> Result<(), Error> {
    let access = txn.access().await?;
    if !access.reads_all() || access.name().is_empty() {
        return Err(access
            .denied("table cortado_changes, which only admins and readers have", Privileges::SELECT)
            .into());
    }
    let notes = if cx.only_binds { Vec::new() } else { txn.waiting_notes().await? };
    let table = txn.keep_sheet(changes_of(&notes))?;
    let columns =
        table.columns.iter().map(|column| (column.name.clone(), column.name.clone())).collect();
    let mut query =
        NamedQuery { text: "FROM waiting".to_owned(), columns, ..NamedQuery::default() };
    let mut add = |name: &str, table| {
        let key = format!("{name}{AS}changes");
        sources.add_private(&key, table);
        query.sources.insert(name.to_owned(), key);
    };
    add("waiting", table);
    if let Some(moved) = txn.moved_notes().await? {
        add("moved", moved.stored());
        query.text = "SELECT * FROM moved UNION ALL SELECT * FROM waiting".to_owned();
    }
    sources.catalog.queries.insert(key.to_owned(), query);
    Ok(())
}
