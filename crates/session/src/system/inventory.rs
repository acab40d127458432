//! All that a session sees, with oids.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_engine::sql::{StoredColumn, identifier, key_of};
use cortado_engine::{CatalogObject, ObjectKind};
use cortado_protocol::catalog::NameId;

use super::layout::{LAYOUTS, Layout};
use super::oids::{FIRST_VIEW, Oids, SYSTEM, Schema};
use crate::kind::Kind;

/// The definition of a table, a stream or a view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    /// Without ranges. Those of a plain view are texts until its query is bound.
    pub(crate) columns: Vec<StoredColumn>,
    /// That of a view.
    pub(crate) query: Option<String>,
    /// Those of a table.
    pub(crate) bytes: Option<u64>,
}

/// A table, a stream or a view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) schema: Schema,
    /// The shortest name by which the session reaches it.
    pub(crate) name: String,
    pub(crate) owner: String,
    pub(crate) shape: Arc<Shape>,
}

#[derive(Clone)]
pub(crate) struct Relation {
    pub(super) oid: i64,
    pub(crate) entry: Entry,
    pub(super) key: Option<Key>,
}

/// A primary key, which clients know as an index and a constraint with one name.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) index: i64,
    pub(super) constraint: i64,
    pub(super) name: String,
    /// The places of its columns.
    pub(super) places: Vec<usize>,
}

/// The relations and the owners that one caller sees, each with its oid.
#[derive(Clone)]
pub(crate) struct Inventory {
    pub(super) me: String,
    pub(super) is_admin: bool,
    /// The caller and the owners.
    pub(super) roles: BTreeMap<String, i64>,
    /// With those of the system.
    pub(crate) relations: Vec<Relation>,
}

impl Inventory {
    pub(crate) fn new(me: String, is_admin: bool, entries: &BTreeMap<NameId, Entry>) -> Self {
        let (mut oids, mut relations) =
            (Oids::default(), Vec::from_iter(LAYOUTS.iter().map(Relation::of_system)));
        let mut names =
            BTreeSet::from_iter(entries.values().map(|entry| (entry.schema, entry.name.clone())));
        for (NameId { stream, view }, entry) in entries {
            let (oid, places) = (
                oids.of(&format!("{stream} {}", serde_json::json!(view))),
                key_of(&entry.shape.columns),
            );
            let key = (!places.is_empty()).then(|| {
                let (mut name, mut number) = (format!("{}_pkey", entry.name), 0);
                while !names.insert((entry.schema, name.clone())) {
                    number += 1;
                    name = format!("{}_pkey{number}", entry.name);
                }
                let [index, constraint] =
                    ["index", "key"].map(|what| oids.of(&format!("{what} {oid}")));
                Key { index, constraint, name, places }
            });
            relations.push(Relation { oid, entry: entry.clone(), key });
        }
        let owners = BTreeSet::from_iter(entries.values().map(|entry| &entry.owner).chain([&me]));
        let roles = owners.into_iter().map(|name| (name.clone(), oids.of(&format!("role {name}"))));
        Self {
            roles: roles.chain([(SYSTEM.1.to_owned(), SYSTEM.0)]).collect(),
            me,
            is_admin,
            relations,
        }
    }

    /// That of temporary tables exists only with them.
    pub(super) fn schemas(&self) -> BTreeSet<Schema> {
        self.relations
            .iter()
            .map(|relation| relation.entry.schema)
            .chain([Schema::Public])
            .collect()
    }

    pub(super) fn of_kinds(&self, kinds: &[Kind]) -> impl Iterator<Item = &Relation> {
        self.relations.iter().filter(|relation| kinds.contains(&relation.entry.kind))
    }

    /// The tables that have a primary key.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&Relation, &Key)> {
        self.relations.iter().filter_map(|relation| Some((relation, relation.key.as_ref()?)))
    }

    /// What functions know about each oid.
    pub(crate) fn objects(&self) -> BTreeMap<i64, CatalogObject> {
        let mut all = BTreeMap::new();
        let mut add = |oid, kind, schema: &str, name: &str, definition| {
            all.insert(
                oid,
                CatalogObject {
                    kind,
                    name: name.to_owned(),
                    schema: schema.to_owned(),
                    definition,
                    bytes: None,
                },
            );
        };
        for schema in self.schemas() {
            add(schema.oid(), ObjectKind::Schema, "", schema.name(), String::new());
        }
        for (name, oid) in &self.roles {
            add(*oid, ObjectKind::Role, "", name, String::new());
        }
        for Relation { oid, entry, key } in &self.relations {
            let schema = entry.schema.name();
            add(
                *oid,
                ObjectKind::Relation,
                schema,
                &entry.name,
                entry.shape.query.clone().unwrap_or_default(),
            );
            if let Some(key) = key {
                add(
                    key.index,
                    ObjectKind::Relation,
                    schema,
                    &key.name,
                    key.index_definition(entry),
                );
                add(
                    key.constraint,
                    ObjectKind::Constraint,
                    schema,
                    &key.name,
                    format!("PRIMARY KEY ({})", key.list(entry)),
                );
            }
        }
        for relation in &self.relations {
            all.entry(relation.oid).and_modify(|object| object.bytes = relation.entry.shape.bytes);
        }
        all
    }
}

impl Relation {
    fn of_system(layout: &Layout) -> Self {
        let entry = Entry {
            kind: if layout.oid < FIRST_VIEW { Kind::Table } else { Kind::PlainView },
            schema: layout.schema,
            name: layout.name.to_owned(),
            owner: SYSTEM.1.to_owned(),
            shape: Arc::new(Shape { columns: layout.columns.clone(), ..Shape::default() }),
        };
        Self { oid: layout.oid, entry, key: None }
    }
}

impl Entry {
    /// Whether statements change its rows.
    pub(super) const fn takes_rows(&self) -> bool {
        matches!(self.kind, Kind::Table | Kind::Stream) && !self.schema.is_system()
    }
}

impl Key {
    pub(super) fn columns<'e>(&self, table: &'e Entry) -> impl Iterator<Item = &'e StoredColumn> {
        self.places.iter().map(|at| &table.shape.columns[*at])
    }

    pub(super) fn index_definition(&self, table: &Entry) -> String {
        let [index, name] = [&self.name, &table.name].map(|name| identifier(name));
        format!(
            "CREATE UNIQUE INDEX {index} ON {}.{name} USING btree ({})",
            table.schema.name(),
            self.list(table)
        )
    }

    fn list(&self, table: &Entry) -> String {
        Vec::from_iter(self.columns(table).map(|column| identifier(&column.name))).join(", ")
    }
}
