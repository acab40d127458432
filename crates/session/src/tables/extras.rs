//! What a table has beside its columns and its checks. Columns are named by their places, which never change.
//!
//! A unique index and the counter of an identity are *companions*: hidden tables of the same owner. An index has the
//! keys of its table's rows as its primary key, so it is searched, merged and checked for conflicts like any table.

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
pub struct Extras {
    /// That of the primary key, if a statement has given it one.
    pub(crate) key_name: Option<String>,
    pub(crate) indexes: Vec<Index>,
    pub(crate) foreign_keys: Vec<ForeignKey>,
    /// The tables whose foreign keys reference this one.
    pub(crate) referrers: BTreeSet<JobId>,
    pub(crate) identities: Vec<Identity>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) column: usize,
    pub(crate) numbering: Numbering,
    /// The first number of its counter, which `RESTART` may have set.
    pub(crate) first: i64,
    /// A companion without rows, whose count of loads says how many numbers are taken.
    pub(crate) counter: JobId,
}

impl Extras {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether whoever changes rows has to know of them.
    pub(crate) fn are_binding(&self) -> bool {
        self.companions().next().is_some()
            || !self.foreign_keys.is_empty()
            || !self.referrers.is_empty()
    }

    /// The unique indexes, with their companions.
    pub(crate) fn uniques(&self) -> impl Iterator<Item = (&Index, JobId)> + Send {
        self.indexes.iter().filter_map(|index| Some((index, index.companion?)))
    }

    pub(crate) fn companions(&self) -> impl Iterator<Item = JobId> + Send {
        let counters = self.identities.iter().map(|identity| identity.counter);
        self.uniques().map(|(_, companion)| companion).chain(counters)
    }

    pub(crate) fn identity(&self, column: usize) -> Option<&Identity> {
        self.identities.iter().find(|identity| identity.column == column)
    }

    /// Takes the new ids of a restore. Returns the names of the foreign keys that it drops, because their tables have none.
    pub(super) fn follow(&mut self, ids: &BTreeMap<JobId, JobId>) -> Vec<String> {
        let lost = self.foreign_keys.extract_if(.., |key| !ids.contains_key(&key.table));
        let lost = lost.map(|key| key.name).collect();
        self.referrers = self.referrers.iter().filter_map(|id| ids.get(id).copied()).collect();
        let companions = self.indexes.iter_mut().flat_map(|index| &mut index.companion);
        let counters = self.identities.iter_mut().map(|identity| &mut identity.counter);
        let tables = self.foreign_keys.iter_mut().map(|key| &mut key.table);
        companions.chain(counters).chain(tables).for_each(|id| *id = *ids.get(id).unwrap_or(id));
        lost
    }
}

/// The name of a table's companion.
pub(crate) fn companion_name(table: JobId, companion: JobId) -> String {
    format!("{COMPANION}{table} {:016x}", companion.0 as u64)
}

/// The table that an object belongs to, if it is an index or a counter.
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

impl Identity {
    /// What follows the type of its column.
    pub(crate) fn clause(&self) -> String {
        let Numbering { generated, start, increment, bounds: [least, most] } = self.numbering;
        let when = if generated == Generated::Always { "ALWAYS" } else { "BY DEFAULT" };
        let options = match (start, increment, least, most) {
            (1, 1, 1, i64::MAX) => String::new(),
            _ => format!(
                " (START WITH {start} INCREMENT BY {increment} MINVALUE {least} MAXVALUE {most})"
            ),
        };
        format!(" GENERATED {when} AS IDENTITY{options}")
    }
}
