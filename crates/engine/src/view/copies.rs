//! Tells whether a view's copy of a joined table still has the table's rows.
//!
//! A definition notes the fingerprint of each table as a further table, which has no columns and which its query does
//! not name. So the definition keeps its version, and the nodes and clients of all releases read it.

use cortado_logical::StoredTable;
use cortado_sql::Catalog;

use super::compiled::View;
use super::definition::{Definition, Frozen};
use super::page::Encoded;

/// How a view's copy compares with a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// They have the same rows.
    Fresh,
    /// They have the same columns and as many rows. The view has no fingerprint, so it can't tell more.
    SameSize,
    /// They differ.
    Stale,
}

/// The name of the entry with the fingerprint of a table.
fn fingerprint(name: &str, table: &StoredTable) -> String {
    format!("{name}\0{:x}", table.fingerprint)
}

impl Definition {
    /// The tables that its query joins.
    pub(super) fn copies(&self) -> impl Iterator<Item = &Frozen> {
        self.tables.iter().filter(|table| !table.columns.is_empty())
    }

    /// Appends the fingerprints that its tables have in a catalog.
    pub(super) fn add_fingerprints(&mut self, catalog: &Catalog) {
        let entry = |Frozen { name, .. }: &Frozen| {
            let name = fingerprint(name, catalog.stored.get(name)?);
            Some(Frozen { name, columns: Vec::new(), kept: Vec::new(), rows: Encoded::default() })
        };
        let entries: Vec<_> = self.copies().filter_map(entry).collect();
        self.tables.extend(entries);
    }
}

impl View {
    /// The names of the tables that it has copied.
    #[must_use]
    pub fn joined_tables(&self) -> Vec<String> {
        self.definition.copies().map(|table| table.name.clone()).collect()
    }

    /// Compares its copy with the table that has this name now.
    #[must_use]
    pub fn freshness(&self, name: &str, table: &StoredTable) -> Freshness {
        let columns = || table.visible().map(|column| (column.name.clone(), column.ty));
        let is_alike = |copy: &Frozen| {
            copy.name == name
                && copy.rows.rows == table.rows()
                && copy.columns.iter().map(|column| (column.name.clone(), column.ty)).eq(columns())
        };
        let (entries, fingerprint) = (&self.definition.tables, fingerprint(name, table));
        match self.definition.copies().any(is_alike) {
            true if entries.iter().any(|entry| entry.name == fingerprint) => Freshness::Fresh,
            true if entries.len() == self.definition.copies().count() => Freshness::SameSize,
            _ => Freshness::Stale,
        }
    }
}
