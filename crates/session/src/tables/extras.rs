//! What a table has beside its columns and its checks. Columns are named by their places, which never change.
//!
//! A unique index is a *companion*: a hidden table of the same owner. It has the keys of its table's rows as its primary key,
//! so it is searched, merged and checked for conflicts like any table. A sequence is a table without rows.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::sql::{
    Generated, IndexKind, Numbering, ReferenceRules, ReferentialAction, StoredColumn, identifier,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Object;
use serde::{Deserialize, Serialize};

/// How the name of a companion begins. The id of its table follows.
const COMPANION: &str = "\0of ";

/// The indexes, the foreign keys, the identities and the comments of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Extras {
    /// That of the primary key, if a statement has given it one.
    pub(crate) key_name: Option<String>,
    pub(crate) indexes: Vec<Index>,
    pub(crate) foreign_keys: Vec<ForeignKey>,
    /// The tables whose foreign keys reference this one, or whose columns use or own this sequence.
    pub(crate) referrers: BTreeSet<JobId>,
    pub(crate) identities: Vec<Identity>,
    /// The sequences that go when one of its columns goes.
    pub(crate) owned: Vec<(usize, JobId)>,
    /// `None` unless it is a sequence.
    pub(crate) numbering: Option<Numbering>,
    pub(crate) comments: Comments,
}

/// The comment on a relation, under 0, and those on its columns, under their numbers.
pub(crate) type Comments = BTreeMap<u16, String>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Index {
    pub(crate) name: String,
    pub(crate) kind: IndexKind,
    pub(crate) method: Option<String>,
    /// Each item: a column and what follows its name, or an expression.
    pub(crate) items: Vec<(Option<usize>, String)>,
    /// Its `INCLUDE` and its `WHERE`.
    pub(crate) clauses: String,
    /// A plain index has none, since it is only recorded.
    pub(crate) companion: Option<JobId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForeignKey {
    pub(crate) name: String,
    pub(crate) columns: Vec<usize>,
    pub(crate) table: JobId,
    /// For each of the columns, the one in that table.
    pub(crate) referenced: Vec<usize>,
    pub(crate) rules: ReferenceRules,
}

/// A column that takes the numbers of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) column: usize,
    pub(crate) generated: Generated,
    pub(crate) sequence: JobId,
}

impl Extras {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether whoever changes rows has to know of them.
    pub(crate) fn are_binding(&self) -> bool {
        self.numbering.is_some() || self.linked().next().is_some()
    }

    /// The unique indexes, with their companions.
    pub(crate) fn uniques(&self) -> impl Iterator<Item = (&Index, JobId)> + Send {
        self.indexes.iter().filter_map(|index| Some((index, index.companion?)))
    }

    /// What is dropped, restored and given away with it.
    pub(crate) fn belongings(&self) -> impl Iterator<Item = JobId> + Send {
        self.uniques().map(|(_, companion)| companion).chain(self.owned.iter().map(|(_, id)| *id))
    }

    /// The tables that it references, and the sequences that it uses or owns. Each has it among its referrers.
    pub(crate) fn referenced(&self) -> impl Iterator<Item = JobId> + Send {
        let sequences = self
            .identities
            .iter()
            .map(|own| own.sequence)
            .chain(self.owned.iter().map(|(_, id)| *id));
        self.foreign_keys.iter().map(|key| key.table).chain(sequences)
    }

    /// All tables that it names.
    pub(crate) fn linked(&self) -> impl Iterator<Item = JobId> + Send {
        self.belongings().chain(self.referenced()).chain(self.referrers.iter().copied())
    }

    pub(crate) fn identity(&self, column: usize) -> Option<&Identity> {
        self.identities.iter().find(|identity| identity.column == column)
    }

    /// Whether a sequence is that of an identity. Those of `serial` and of defaults can leave their columns.
    pub(crate) fn has_identity_of(&self, sequence: JobId) -> bool {
        self.identities
            .iter()
            .any(|own| own.sequence == sequence && own.generated != Generated::Serial)
    }

    /// Forgets the other tables that are `gone`. Returns the constraints and defaults that it loses, in words.
    pub(crate) fn forget(
        &mut self,
        columns: &[StoredColumn],
        is_gone: impl Fn(JobId) -> bool,
    ) -> Vec<String> {
        self.referrers.retain(|id| !is_gone(*id));
        self.owned.retain(|(_, id)| !is_gone(*id));
        let keys = self.foreign_keys.extract_if(.., |key| is_gone(key.table));
        let defaults = self.identities.extract_if(.., |own| is_gone(own.sequence));
        let defaults = defaults.map(|own| {
            format!("the default of the column {}", column_list(columns, &[own.column]))
        });
        keys.map(|key| format!("the foreign key \"{}\"", key.name)).chain(defaults).collect()
    }

    /// Takes the new ids of some tables.
    pub(crate) fn follow(&mut self, ids: &BTreeMap<JobId, JobId>) {
        let new = |id: &JobId| *ids.get(id).unwrap_or(id);
        self.referrers = self.referrers.iter().map(new).collect();
        let companions = self.indexes.iter_mut().flat_map(|index| &mut index.companion);
        let used = self.identities.iter_mut().map(|identity| &mut identity.sequence);
        let tables = self.foreign_keys.iter_mut().map(|key| &mut key.table);
        let owned = self.owned.iter_mut().map(|(_, id)| id);
        companions.chain(used).chain(tables).chain(owned).for_each(|id| *id = new(id));
    }
}

/// The name of a table's companion.
pub(crate) fn companion_name(table: JobId, companion: JobId) -> String {
    format!("{COMPANION}{table} {:016x}", companion.0 as u64)
}

/// The table that an object belongs to, if it is an index.
#[must_use]
pub fn table_of_companion(object: &Object) -> Option<JobId> {
    object.name.strip_prefix(COMPANION)?.split(' ').next()?.parse().ok()
}

/// The names of some columns, with commas between them.
pub(crate) fn column_list(columns: &[StoredColumn], places: &[usize]) -> String {
    let named = places.iter().filter_map(|at| columns.get(*at));
    Vec::from_iter(named.map(|column| identifier(&column.name))).join(", ")
}

/// Whether two lists have the same columns, in any order.
pub(crate) fn are_same_columns(one: &[usize], other: &[usize]) -> bool {
    one.len() == other.len() && BTreeSet::from_iter(one) == BTreeSet::from_iter(other)
}

impl Index {
    pub(crate) fn columns(&self) -> Vec<usize> {
        self.items.iter().filter_map(|(column, _)| *column).collect()
    }

    /// Its `CREATE INDEX`, given the name of its table in SQL.
    pub(crate) fn statement(&self, table: &str, columns: &[StoredColumn]) -> String {
        let item =
            |(at, rest): &(Option<usize>, String)| column_list(columns, at.as_slice()) + rest;
        let items = Vec::from_iter(self.items.iter().map(item)).join(", ");
        let unique = if self.kind == IndexKind::Plain { "" } else { "UNIQUE " };
        let (name, method) = (identifier(&self.name), self.method.as_deref().unwrap_or("btree"));
        format!("CREATE {unique}INDEX {name} ON {table} USING {method} ({items}){}", self.clauses)
    }
}

impl ForeignKey {
    /// Its clause, given the name of the referenced table in SQL, and the columns of both tables.
    pub(crate) fn clause(&self, table: &str, [own, other]: [&[StoredColumn]; 2]) -> String {
        let (own, other) = (column_list(own, &self.columns), column_list(other, &self.referenced));
        let mut text = format!("FOREIGN KEY ({own}) REFERENCES {table}({other})");
        for (event, action) in [("UPDATE", self.rules.on_update), ("DELETE", self.rules.on_delete)]
        {
            if action != ReferentialAction::NoAction {
                text += &format!(" ON {event} {}", action.words());
            }
        }
        text.extend(self.rules.is_deferrable.then_some(" DEFERRABLE"));
        text.extend(self.rules.is_deferred.then_some(" INITIALLY DEFERRED"));
        text
    }
}
