//! The hidden table with a caller's idempotency keys.

use cortado_engine::Type;
use cortado_engine::sql::StoredColumn;
use cortado_protocol::catalog::{Keys, Object};
use cortado_sdk::Error;

use crate::Run;
use crate::tables::Table;

/// The name of each caller's table of idempotency keys.
pub const TABLE: &str = "\0requests";
/// Hashes of the key and of the script, the first statement of the transaction, Unix seconds, JSON, the id of a load, and
/// [marks](super::marks).
const COLUMNS: [(&str, Type); 7] = [
    ("id", Type::Text),
    ("script", Type::Text),
    ("place", Type::Int),
    ("made", Type::Int),
    ("answers", Type::Text),
    ("job", Type::Text),
    ("marks", Type::Text),
];

/// The table of a caller's keys, which may be new.
pub(super) async fn keys_of(run: &mut Run<'_>, owner: String) -> Result<Table, Error> {
    let is_own = |object: &&Object| object.owner == owner;
    let listed = run.txn.catalog().await?.named(TABLE).find(is_own).map(|object| object.id);
    if let Some(id) = listed {
        return run.txn.table(id, &Keys::NONE).await.map(with_all_columns);
    }
    let id = run.txn.new_id().await?.job();
    Ok(with_all_columns(Table { id, name: TABLE.to_owned(), owner, ..Table::default() }))
}

/// Adds the columns that a table of keys lacks, because it is new or of an earlier release.
pub(super) fn with_all_columns(mut table: Table) -> Table {
    let lacking = COLUMNS.into_iter().skip(table.columns.len());
    table.columns.extend(lacking.map(|(name, ty)| StoredColumn::new(name, ty)));
    table.columns[0].constraints.key = Some(0);
    table
}
