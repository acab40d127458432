//! The relations that list tables, streams and views.

use std::collections::BTreeMap;

use cortado_engine::sql::Generated;
use cortado_protocol::catalog::NameId;

use super::inventory::{Entry, Inventory, Relation};
use super::oids::{BTREE, DATABASE, HEAP, STREAM, Schema, default_oid};
use super::sheet::{Sheet, yes_or_no};
use cortado_rights::Kind;

/// The oids of three system tables.
const PG_ATTRDEF: i64 = 2_604;
const PG_CLASS: i64 = 1_259;
const PG_REWRITE: i64 = 2_618;

pub(super) fn pg_class(all: &Inventory, sheet: &mut Sheet) {
    for Relation { oid, entry, keys, .. } in &all.relations {
        let (kind, method, identity) = match entry.kind {
            _ if entry.is_sequence() => ('S', 0, 'n'),
            Kind::PlainView => ('v', 0, 'n'),
            Kind::View => ('m', HEAP, 'd'),
            Kind::Stream => ('r', STREAM, 'd'),
            Kind::Table | Kind::Snapshot => ('r', HEAP, 'd'),
        };
        class_row(all, entry, sheet)
            .set("oid", oid)
            .set("relname", &entry.name)
            .set("relkind", kind)
            .set("relam", method)
            .set("relnatts", entry.shape.columns.len())
            .set("relhastriggers", has_triggers(entry))
            .set("relchecks", entry.shape.checks.len())
            .set_some("relacl", entry.holders.acl(&entry.owner, entry.privileges()))
            .set("relhasrules", entry.kind == Kind::PlainView && !entry.schema.is_system())
            .set("relhasindex", !keys.is_empty())
            .set("relreplident", identity);
        for key in keys {
            class_row(all, entry, sheet)
                .set("oid", key.oid)
                .set("relname", &key.index.name)
                .set("relkind", 'i')
                .set("relam", BTREE)
                .set("relnatts", key.index.items.len())
                .set("relreplident", 'n');
        }
    }
}

/// PostgreSQL keeps foreign keys by triggers, so psql looks for them only in such tables.
fn has_triggers(entry: &Entry) -> bool {
    let extras = &entry.shape.extras;
    !(entry.is_sequence() || extras.foreign_keys.is_empty() && extras.referrers.is_empty())
}

/// Begins a row with what an index shares with its table.
fn class_row<'s>(all: &Inventory, entry: &Entry, sheet: &'s mut Sheet) -> &'s mut Sheet {
    sheet
        .row()
        .set("relnamespace", entry.schema.oid())
        .set_some("relowner", all.roles.get(&entry.owner))
        .set("relpersistence", if entry.schema == Schema::Temporary { 't' } else { 'p' })
        .set("reltuples", -1)
        .set("relispopulated", true)
}

pub(super) fn pg_tables(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, keys, .. } in all.of_kinds(&[Kind::Table, Kind::Stream]) {
        sheet
            .row()
            .set("schemaname", entry.schema.name())
            .set("tablename", &entry.name)
            .set("tableowner", &entry.owner)
            .set("hasindexes", !keys.is_empty())
            .set_all(&["hasrules", "hastriggers", "rowsecurity"], false);
    }
}

pub(super) fn pg_views(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, .. } in all.of_kinds(&[Kind::PlainView]) {
        sheet
            .row()
            .set("schemaname", entry.schema.name())
            .set("viewname", &entry.name)
            .set("viewowner", &entry.owner)
            .set_some("definition", entry.shape.query.as_ref());
    }
}

pub(super) fn pg_description(all: &Inventory, sheet: &mut Sheet) {
    for Relation { oid, entry, .. } in &all.relations {
        for (number, text) in &entry.shape.extras.comments {
            sheet
                .row()
                .set("objoid", oid)
                .set("classoid", PG_CLASS)
                .set("objsubid", number)
                .set("description", text);
        }
    }
}

/// Which column owns a sequence, which default takes its numbers, and what each plain view reads. Its rule has the oid of the view.
pub(super) fn pg_depend(all: &Inventory, sheet: &mut Sheet) {
    let mut depend = |[class, oid]: [i64; 2], on: i64, column: usize, kind: char| {
        sheet
            .row()
            .set("classid", class)
            .set("objid", oid)
            .set("refclassid", PG_CLASS)
            .set("refobjid", on)
            .set("refobjsubid", column)
            .set("deptype", kind);
    };
    for Relation { oid, entry, .. } in &all.relations {
        let (extras, sequence) = (&entry.shape.extras, |id| all.by_id(NameId::of(id)));
        for (column, own) in
            extras.owned.iter().filter_map(|(column, id)| Some((*column, sequence(*id)?)))
        {
            let is_identity =
                extras.identity(column).is_some_and(|own| own.generated != Generated::Serial);
            depend([PG_CLASS, own.oid], *oid, column + 1, if is_identity { 'i' } else { 'a' });
        }
        for identity in extras.identities.iter().filter(|own| own.generated == Generated::Serial) {
            let default = [PG_ATTRDEF, default_oid(*oid, identity.column + 1)];
            sequence(identity.sequence)
                .into_iter()
                .for_each(|own| depend(default, own.oid, 0, 'n'));
        }
    }
    let objects = all.of_kinds(&[Kind::Table, Kind::PlainView]);
    let named = BTreeMap::from_iter(objects.map(|relation| (relation.entry.full_name(), relation)));
    for view in all.of_kinds(&[Kind::PlainView]).filter(|view| !view.entry.schema.is_system()) {
        let (names, ids) = &view.entry.shape.reads;
        let sources = names
            .iter()
            .filter_map(|name| named.get(name).copied())
            .chain(ids.iter().filter_map(|id| all.by_id(*id)));
        for (source, kind) in sources.map(|source| (source, 'n')).chain([(view, 'i')]) {
            depend([PG_REWRITE, view.oid], source.oid, 0, kind);
        }
    }
}

pub(super) fn pg_rewrite(all: &Inventory, sheet: &mut Sheet) {
    for view in all.of_kinds(&[Kind::PlainView]).filter(|view| !view.entry.schema.is_system()) {
        sheet
            .row()
            .set_all(&["oid", "ev_class"], view.oid)
            .set("rulename", "_RETURN")
            .set("ev_type", '1')
            .set("ev_enabled", 'O')
            .set("is_instead", true);
    }
}

pub(super) fn pg_matviews(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, .. } in all.of_kinds(&[Kind::View]) {
        sheet
            .row()
            .set("schemaname", entry.schema.name())
            .set("matviewname", &entry.name)
            .set("matviewowner", &entry.owner)
            .set("hasindexes", false)
            .set("ispopulated", true)
            .set_some("definition", entry.shape.query.as_ref());
    }
}

/// Begins a row of `information_schema` about a relation.
pub(super) fn table_row<'s>(entry: &Entry, sheet: &'s mut Sheet) -> &'s mut Sheet {
    sheet
        .row()
        .set("table_catalog", DATABASE.1)
        .set("table_schema", entry.schema.name())
        .set("table_name", &entry.name)
}

/// PostgreSQL leaves materialized views out. Here they are the meters, which the query builders of dashboards must find.
pub(super) fn tables(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, .. } in all.with_rows() {
        let kind = match entry.kind {
            Kind::PlainView => "VIEW",
            Kind::View => "MATERIALIZED VIEW",
            _ if entry.schema == Schema::Temporary => "LOCAL TEMPORARY",
            _ => "BASE TABLE",
        };
        table_row(entry, sheet)
            .set("table_type", kind)
            .set("is_insertable_into", yes_or_no(entry.takes_rows()))
            .set("is_typed", "NO");
    }
}

pub(super) fn views(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, .. } in all.of_kinds(&[Kind::PlainView]) {
        table_row(entry, sheet)
            .set_some("view_definition", entry.shape.query.as_ref())
            .set("check_option", "NONE")
            .set_all(&["is_updatable", "is_insertable_into", "is_trigger_updatable"], "NO")
            .set_all(&["is_trigger_deletable", "is_trigger_insertable_into"], "NO");
    }
}
