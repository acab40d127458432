//! What one part of a statement with changes inside `WITH` knows of the others.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use cortado_engine::sql::{StoredTable, WithPart};
use cortado_protocol::JobId;

use crate::tables::Table;

/// The part that runs.
pub(crate) struct WithScope<'a> {
    pub(crate) part: &'a WithPart,
    pub(crate) earlier: &'a EarlierParts,
    /// Takes the rows that the part changes, if it has `RETURNING`. `None` for the main statement.
    pub(crate) changed: Option<&'a OnceLock<StoredTable>>,
}

/// What the parts before it have done.
#[derive(Default)]
pub(crate) struct EarlierParts {
    /// The rows that their `RETURNING` reads, under hidden names.
    pub(crate) changed: BTreeMap<String, StoredTable>,
    /// Their tables, as these were before the statement.
    pub(crate) originals: BTreeMap<JobId, Table>,
}
