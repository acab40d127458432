//! Tells whether a view's copy of a joined table still has the table's rows.
//!
//! A definition notes the fingerprint of each table as a further table, which has no columns and which its query does
//! not name. It also notes the table's owner, and the fingerprint that the catalog lists if that is another one.

use std::collections::BTreeSet;

use cortado_logical::StoredTable;
use cortado_sql::{Catalog, PUBLIC};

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
fn fingerprint(name: &str, fingerprint: i64) -> String {
    format!("{name}\0{fingerprint:x}")
}

/// The name of the entry with the owner of a table.
fn ownership(name: &str, owner: &str) -> String {
    format!("{name}\0\0{owner}")
}

impl Definition {
    /// The tables that its query joins.
    pub(super) fn copies(&self) -> impl Iterator<Item = &Frozen> {
        self.tables.iter().filter(|table| !table.columns.is_empty())
    }

    /// Appends the fingerprints that its tables have in a catalog.
    pub(super) fn add_fingerprints(&mut self, catalog: &Catalog) {
        let names = self.copies().filter_map(|Frozen { name, .. }| {
            let table = catalog.stored.get(name)?;
            let all = BTreeSet::from([table.fingerprint, table.listed_fingerprint]);
            Some(
                all.into_iter()
                    .map(|one| fingerprint(name, one))
                    .chain([ownership(name, &table.owner)]),
            )
        });
        let entry =
            |name| Frozen { name, columns: Vec::new(), kept: Vec::new(), rows: Encoded::default() };
        let entries = Vec::from_iter(names.flatten().map(entry));
        self.tables.extend(entries);
    }
}

impl View {
    /// The names of the tables that it has copied.
    #[must_use]
    pub fn joined_tables(&self) -> Vec<String> {
        self.definition.copies().map(|table| table.name.clone()).collect()
    }

    /// Whether a joined table may have changed, given the owner and the fingerprint that the catalog lists for each
    /// table of a name, if it is known. A table that is gone has no partner to offer.
    #[must_use]
    pub fn may_join_changed_table<'c>(
        &self,
        listed: impl Fn(&str) -> Option<Vec<(&'c str, i64)>>,
    ) -> bool {
        let entries = &self.definition.tables;
        let is_noted = |name: String| entries.iter().any(|entry| entry.name == name);
        let has_changed = |Frozen { name, .. }: &Frozen| {
            let unqualified = name.split_once(':').map_or(&**name, |(_, bare)| bare);
            let Some(listed) = listed(unqualified.strip_prefix(PUBLIC).unwrap_or(unqualified))
            else {
                return true;
            };
            let differs = |(_, own): &(&str, i64)| !is_noted(fingerprint(name, *own));
            // If the owner is unknown or another one by now, any table of the name may be the one.
            let own = listed.iter().find(|(owner, _)| is_noted(ownership(name, owner)));
            own.map_or_else(|| listed.iter().any(differs), differs)
        };
        entries.len() > self.definition.copies().count()
            && self.definition.copies().any(has_changed)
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
        let (entries, fingerprint) =
            (&self.definition.tables, fingerprint(name, table.fingerprint));
        match self.definition.copies().any(is_alike) {
            true if entries.iter().any(|entry| entry.name == fingerprint) => Freshness::Fresh,
            true if entries.len() == self.definition.copies().count() => Freshness::SameSize,
            _ => Freshness::Stale,
        }
    }
}
