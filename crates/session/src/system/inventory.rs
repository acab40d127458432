//! All that a session sees, with oids.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_engine::sql::{
    Check, EVERYONE, IndexKind, Privileges, StoredColumn, identifier, key_of,
};
use cortado_engine::{CatalogObject, ObjectKind};
use cortado_protocol::catalog::NameId;

use super::holders::Holders;
use super::layout::{LAYOUTS, Layout};
use super::oids::{FIRST_VIEW, Oids, SYSTEM, Schema};
use crate::tables::Extras;
use crate::tables::extras::{ForeignKey, Index, column_list};
use cortado_rights::Kind;
use cortado_rights::{Access, Acl};

/// The definition of a table, a stream or a view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    /// Without ranges. Those of a plain view are texts until its query is bound.
    pub(crate) columns: Vec<StoredColumn>,
    pub(crate) checks: Vec<Check>,
    pub(crate) extras: Extras,
    /// What a plain view reads: full names, and the ids of streams and materialized views.
    pub(crate) reads: (Vec<String>, Vec<NameId>),
    /// That of a view.
    pub(crate) query: Option<String>,
    /// Those of a table.
    pub(crate) bytes: Option<u64>,
    /// The last number that a sequence has given.
    pub(crate) last_value: Option<i64>,
}

/// A table, a stream or a view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) schema: Schema,
    /// The shortest name by which the session reaches it, behind its schema.
    pub(crate) name: String,
    pub(crate) owner: String,
    pub(crate) shape: Arc<Shape>,
    pub(crate) holders: Holders,
}

#[derive(Clone)]
pub(crate) struct Relation {
    pub(super) oid: i64,
    pub(crate) entry: Entry,
    pub(super) keys: Vec<Key>,
    /// The oid of each foreign key.
    foreign_keys: Vec<i64>,
    /// The oid of each `CHECK` constraint.
    checks: Vec<i64>,
}

/// An index. Clients know a primary key or a unique constraint as an index and a constraint with one name.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) oid: i64,
    pub(super) constraint: Option<i64>,
    pub(super) is_primary: bool,
    pub(super) index: Index,
}

/// A foreign key, and the table that it references if the caller sees that.
#[derive(Clone, Copy)]
pub(super) struct Reference<'i> {
    pub(super) oid: i64,
    pub(super) table: &'i Relation,
    pub(super) key: &'i ForeignKey,
    pub(super) parent: Option<&'i Relation>,
}

/// The relations and the owners that one caller sees, each with its oid.
#[derive(Clone)]
pub(crate) struct Inventory {
    pub(crate) viewer: Viewer,
    /// The caller, the owners and the roles.
    pub(super) roles: BTreeMap<String, i64>,
    /// With those of the system.
    pub(crate) relations: Vec<Relation>,
    /// The place of each there.
    places: BTreeMap<NameId, usize>,
    /// The oids of the relations that a name without a schema does not reach.
    beyond: BTreeSet<i64>,
}

/// A caller, and the schemas and roles that it sees.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Viewer {
    pub(super) me: String,
    pub(super) is_admin: bool,
    /// With their owners and their privileges.
    pub(super) schemas: BTreeMap<String, (String, Holders)>,
    /// Whether it is `pg_dump`.
    is_dump: bool,
    /// With their members.
    pub(super) roles: BTreeMap<String, BTreeSet<String>>,
    /// The schemas in which it finds names, unless that is `public` alone.
    path: Option<Vec<String>>,
}

impl Viewer {
    pub(crate) fn new(access: &Access, path: Option<Vec<String>>, is_dump: bool) -> Self {
        let schemas =
            access.rights.schemas.iter().filter(|(_, acl)| !access.privileges_in(acl).is_empty());
        let described = |acl: &Acl| {
            let (own, is_owner) = (access.privileges_in(acl), access.owns_schema(acl));
            (acl.owner.clone().unwrap_or_default(), Holders::new(access, own, Some(acl), is_owner))
        };
        let schemas = schemas.map(|(name, acl)| (name.clone(), described(acl))).collect();
        let is_known = |name: &&String| access.reads_all() || access.is_grantee(name);
        let roles = access.rights.roles.iter().filter(|(role, _)| is_known(role));
        let roles = roles
            .map(|(role, members)| {
                (role.clone(), members.iter().filter(is_known).cloned().collect())
            })
            .collect();
        Self {
            me: access.name().to_owned(),
            is_admin: access.is_admin(),
            schemas,
            is_dump,
            roles,
            path,
        }
    }

    /// Each name that has privileges, also as a member of a role, with a list of them. The owner has `all`.
    fn holders(&self, holders: &Holders, owner: &str, all: Privileges) -> Vec<(String, String)> {
        let grants = holders.grants.iter().map(|(name, has)| (&**name, *has));
        let (mut open, mut found) = (
            Vec::from_iter(grants.chain([(owner, all), (&self.me, holders.own)])),
            BTreeSet::new(),
        );
        while let Some((name, has)) = open.pop() {
            if found.insert((name.to_owned(), has.to_string())) {
                open.extend(
                    self.roles.get(name).into_iter().flatten().map(|member| (&**member, has)),
                );
            }
        }
        found.into_iter().collect()
    }
}

impl Inventory {
    pub(crate) fn new(viewer: Viewer, entries: &BTreeMap<NameId, Entry>) -> Self {
        let (mut oids, mut relations) =
            (Oids::default(), Vec::from_iter(LAYOUTS.iter().map(Relation::of_system)));
        viewer.schemas.keys().for_each(|schema| _ = oids.of_schema(schema));
        let mut names = BTreeSet::from_iter(
            entries.values().map(|entry| (entry.schema.clone(), entry.name.clone())),
        );
        let named_keys = entries
            .values()
            .filter_map(|entry| Some((entry.schema.clone(), entry.shape.extras.key_name.clone()?)));
        names.extend(named_keys);
        let places = entries.keys().copied().zip(relations.len()..).collect();
        for (NameId { stream, view }, entry) in entries {
            let oid = oids.of(&format!("{stream} {}", serde_json::json!(view)));
            let (places, extras) = (key_of(&entry.shape.columns), &entry.shape.extras);
            let primary = (!places.is_empty()).then(|| {
                let stem =
                    extras.key_name.clone().unwrap_or_else(|| format!("{}_pkey", entry.name));
                let (mut name, mut number) = (stem.clone(), 0);
                while !names.insert((entry.schema.clone(), name.clone()))
                    && extras.key_name.is_none()
                {
                    number += 1;
                    name = format!("{stem}{number}");
                }
                let [own, constraint] =
                    ["index", "key"].map(|what| oids.of(&format!("{what} {oid}")));
                let items = places.into_iter().map(|at| (Some(at), String::new())).collect();
                let (kind, clauses) = (IndexKind::Constraint, String::new());
                let index = Index { name, kind, method: None, items, clauses, companion: None };
                Key { oid: own, constraint: Some(constraint), is_primary: true, index }
            });
            let mut of = |what: &str, name: &str| oids.of(&format!("{what} {oid} {name}"));
            let others = extras.indexes.iter().map(|index| Key {
                oid: of("index", &index.name),
                constraint: (index.kind == IndexKind::Constraint).then(|| of("key", &index.name)),
                is_primary: false,
                index: index.clone(),
            });
            let keys = primary.into_iter().chain(others).collect();
            let foreign_keys =
                extras.foreign_keys.iter().map(|key| of("foreign", &key.name)).collect();
            let checks = entry.shape.checks.iter();
            let checks =
                checks.map(|check| oids.of(&format!("check {oid} {}", check.name))).collect();
            relations.push(Relation { oid, entry: entry.clone(), keys, foreign_keys, checks });
        }
        let owners = BTreeSet::from_iter(
            entries
                .values()
                .map(|entry| &entry.owner)
                .chain([&viewer.me])
                .chain(viewer.schemas.values().map(|(owner, _)| owner))
                .chain(viewer.roles.keys())
                .chain(viewer.roles.values().flatten()),
        );
        let roles = owners.into_iter().map(|name| (name.clone(), oids.of(&format!("role {name}"))));
        let roles = roles.chain([(SYSTEM.1.to_owned(), SYSTEM.0)]).collect();
        let all = Self { viewer, roles, relations, places, beyond: BTreeSet::new() };
        Self { beyond: all.beyond_path(), ..all }
    }

    /// That of temporary tables exists only with them.
    pub(super) fn schemas(&self) -> BTreeSet<Schema> {
        let used = self.relations.iter().map(|relation| relation.entry.schema.clone());
        let created = self.viewer.schemas.keys().map(|name| Schema::Created(name.as_str().into()));
        used.chain(created).chain([Schema::Public]).collect()
    }

    /// The owner of a schema.
    pub(super) fn owner_of(&self, schema: &Schema) -> &str {
        self.viewer.schemas.get(schema.name()).map_or(SYSTEM.1, |(owner, _)| owner)
    }

    fn beyond_path(&self) -> BTreeSet<i64> {
        let public = ["public".to_owned()];
        let path = self.viewer.path.as_deref().unwrap_or(&public);
        let place = |entry: &Entry| path.iter().position(|schema| schema == entry.schema.name());
        let stored = self.relations.iter().filter(|relation| {
            matches!(relation.entry.schema, Schema::Public | Schema::Created(_))
        });
        let (mut stored, mut found) = (Vec::from_iter(stored), BTreeSet::new());
        stored.sort_by_key(|relation| place(&relation.entry));
        stored
            .retain(|Relation { entry, .. }| place(entry).is_none() || !found.insert(&entry.name));
        stored.into_iter().map(|relation| relation.oid).collect()
    }

    pub(super) fn of_kinds(&self, kinds: &[Kind]) -> impl Iterator<Item = &Relation> {
        self.relations
            .iter()
            .filter(|Relation { entry, .. }| kinds.contains(&entry.kind) && !entry.is_sequence())
    }

    pub(super) fn by_id(&self, id: NameId) -> Option<&Relation> {
        self.relations.get(*self.places.get(&id)?)
    }

    /// All but the sequences.
    pub(super) fn with_rows(&self) -> impl Iterator<Item = &Relation> {
        self.relations.iter().filter(|relation| !relation.entry.is_sequence())
    }

    /// The name of a relation as SQL, with its schema if it needs that.
    pub(super) fn shown(&self, relation: &Relation) -> String {
        if self.beyond.contains(&relation.oid) {
            relation.entry.qualified()
        } else {
            identifier(&relation.entry.name)
        }
    }

    /// The indexes, with their tables.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&Relation, &Key)> {
        self.relations.iter().flat_map(|table| table.keys.iter().map(move |key| (table, key)))
    }

    pub(super) fn references(&self) -> impl Iterator<Item = Reference<'_>> {
        self.relations.iter().flat_map(move |table| {
            let own = table.foreign_keys.iter().zip(&table.entry.shape.extras.foreign_keys);
            own.map(move |(oid, key)| Reference {
                oid: *oid,
                table,
                key,
                parent: self.by_id(NameId::of(key.table)),
            })
        })
    }

    /// The `CHECK` constraints, with their tables and their oids.
    pub(super) fn checks(&self) -> impl Iterator<Item = (&Relation, i64, &Check)> {
        self.relations.iter().flat_map(|table| {
            let own = table.checks.iter().zip(&table.entry.shape.checks);
            own.map(move |(oid, check)| (table, *oid, check))
        })
    }

    /// What functions know about each oid.
    pub(crate) fn objects(&self) -> BTreeMap<i64, CatalogObject> {
        let (mut all, beyond) = (BTreeMap::new(), &self.beyond);
        let object = |kind, schema: &str, name: &str, definition| CatalogObject {
            kind,
            name: name.to_owned(),
            schema: schema.to_owned(),
            definition,
            ..CatalogObject::default()
        };
        for schema in self.schemas() {
            let open = if schema.is_system() { Privileges::USAGE } else { Privileges::OF_SCHEMAS };
            let holders = match self.viewer.schemas.get(schema.name()) {
                Some((owner, own)) => self.viewer.holders(own, owner, Privileges::OF_SCHEMAS),
                None => vec![(EVERYONE.to_owned(), open.to_string())],
            };
            all.insert(
                schema.oid(),
                CatalogObject {
                    holders,
                    ..object(ObjectKind::Schema, "", schema.name(), String::new())
                },
            );
        }
        for (name, oid) in &self.roles {
            all.insert(*oid, object(ObjectKind::Role, "", name, String::new()));
        }
        for (table, oid, Check { name, condition, .. }) in self.checks() {
            let (schema, text) = (table.entry.schema.name(), format!("CHECK (({condition}))"));
            all.insert(oid, object(ObjectKind::Constraint, schema, name, text));
        }
        for Reference { oid, table, key, parent } in self.references() {
            let Some(parent) = parent else { continue };
            let text = key.clause(
                &self.shown(parent),
                [&table.entry.shape.columns, &parent.entry.shape.columns],
            );
            all.insert(
                oid,
                object(ObjectKind::Constraint, table.entry.schema.name(), &key.name, text),
            );
        }
        for Relation { oid, entry, keys, .. } in &self.relations {
            let (schema, query) = (entry.schema.name(), entry.shape.query.clone());
            let own = object(ObjectKind::Relation, schema, &entry.name, query.unwrap_or_default());
            let (needs_schema, comments) =
                (beyond.contains(oid), entry.shape.extras.comments.clone().into_iter().collect());
            let owned = entry.shape.extras.owned.iter().filter_map(|(column, id)| {
                Some((
                    entry.shape.columns[*column].name.clone(),
                    self.by_id(NameId::of(*id))?.entry.qualified(),
                ))
            });
            let (sequences, holders) = (
                owned.collect(),
                self.viewer.holders(&entry.holders, &entry.owner, entry.privileges()),
            );
            all.insert(
                *oid,
                CatalogObject {
                    bytes: entry.shape.bytes,
                    needs_schema,
                    comments,
                    sequences,
                    holders,
                    ..own
                },
            );
            for key @ Key { index, .. } in keys {
                let own =
                    object(ObjectKind::Relation, schema, &index.name, key.index_definition(entry));
                all.insert(key.oid, CatalogObject { needs_schema, ..own });
                let text = format!(
                    "{} ({})",
                    key.words(),
                    column_list(&entry.shape.columns, &index.columns())
                );
                all.extend(
                    key.constraint.map(|oid| {
                        (oid, object(ObjectKind::Constraint, schema, &index.name, text))
                    }),
                );
            }
        }
        all
    }
}

impl Relation {
    fn of_system(layout: &Layout) -> Self {
        let entry = Entry {
            kind: if layout.oid < FIRST_VIEW { Kind::Table } else { Kind::PlainView },
            schema: layout.schema.clone(),
            name: layout.name.to_owned(),
            owner: SYSTEM.1.to_owned(),
            shape: Arc::new(Shape { columns: layout.columns.clone(), ..Shape::default() }),
            holders: Holders { own: Privileges::SELECT, ..Holders::default() },
        };
        Self {
            oid: layout.oid,
            entry,
            keys: Vec::new(),
            foreign_keys: Vec::new(),
            checks: Vec::new(),
        }
    }
}

impl Entry {
    /// Its name behind its schema, as SQL.
    fn qualified(&self) -> String {
        format!("{}.{}", identifier(self.schema.name()), identifier(&self.name))
    }

    /// The name by which plain views know it, if it is a table or a plain view.
    pub(crate) fn full_name(&self) -> String {
        match &self.schema {
            Schema::Public if !self.name.contains(':') => format!("{}:{}", self.owner, self.name),
            schema => schema.qualify(&self.name),
        }
    }

    pub(super) fn is_sequence(&self) -> bool {
        self.shape.extras.numbering.is_some()
    }

    /// All that there are on it.
    pub(super) fn privileges(&self) -> Privileges {
        if self.is_sequence() { Privileges::OF_SEQUENCES } else { Privileges::OF_RELATIONS }
    }

    /// Whether statements change its rows.
    pub(super) const fn takes_rows(&self) -> bool {
        matches!(self.kind, Kind::Table | Kind::Stream) && !self.schema.is_system()
    }
}

impl Key {
    pub(super) fn columns<'e>(&self, table: &'e Entry) -> impl Iterator<Item = &'e StoredColumn> {
        self.index.columns().into_iter().map(|at| &table.shape.columns[at])
    }

    pub(super) fn index_definition(&self, table: &Entry) -> String {
        self.index.statement(&table.qualified(), &table.shape.columns)
    }

    /// Those of its constraint.
    pub(super) const fn words(&self) -> &'static str {
        if self.is_primary { "PRIMARY KEY" } else { "UNIQUE" }
    }
}
