//! The relations that list primary keys, as indexes and as constraints.

use cortado_engine::postgres::row_of;

use super::classes::table_row;
use super::constants::Storage;
use super::inventory::{Entry, Inventory, Key};
use super::oids::DATABASE;
use super::sheet::Sheet;

fn array(items: impl Iterator<Item = impl ToString>) -> String {
    format!("{{{}}}", Vec::from_iter(items.map(|item| item.to_string())).join(","))
}

fn numbers(key: &Key) -> String {
    array(key.places.iter().map(|at| at + 1))
}

pub(super) fn pg_index(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        let collations =
            key.columns(&table.entry).map(|column| Storage::of(row_of(column.ty), false).collation);
        sheet
            .row()
            .set("indexrelid", key.index)
            .set("indrelid", table.oid)
            .set_all(&["indnatts", "indnkeyatts"], key.places.len())
            .set_all(&["indisunique", "indisprimary", "indimmediate"], true)
            .set_all(&["indisvalid", "indisready", "indislive"], true)
            .set("indkey", numbers(key))
            .set("indcollation", array(collations))
            .set_all(&["indclass", "indoption"], array(key.places.iter().map(|_| 0)));
    }
}

pub(super) fn pg_indexes(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        sheet
            .row()
            .set("schemaname", table.entry.schema.name())
            .set("tablename", &table.entry.name)
            .set("indexname", &key.name)
            .set("indexdef", key.index_definition(&table.entry));
    }
}

pub(super) fn pg_constraint(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        sheet
            .row()
            .set("oid", key.constraint)
            .set("conname", &key.name)
            .set("connamespace", table.entry.schema.oid())
            .set("contype", 'p')
            .set_all(&["convalidated", "conislocal", "connoinherit"], true)
            .set("conrelid", table.oid)
            .set("conindid", key.index)
            .set_all(&["confupdtype", "confdeltype", "confmatchtype"], ' ')
            .set("conkey", numbers(key));
    }
}

fn constraint_row<'s>(table: &Entry, key: &Key, sheet: &'s mut Sheet) -> &'s mut Sheet {
    table_row(table, sheet)
        .set("constraint_catalog", DATABASE.1)
        .set("constraint_schema", table.schema.name())
        .set("constraint_name", &key.name)
}

pub(super) fn table_constraints(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        constraint_row(&table.entry, key, sheet)
            .set("constraint_type", "PRIMARY KEY")
            .set_all(&["is_deferrable", "initially_deferred"], "NO")
            .set("enforced", "YES");
    }
}

pub(super) fn key_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        for (number, column) in (1..).zip(key.columns(&table.entry)) {
            constraint_row(&table.entry, key, sheet)
                .set("column_name", &column.name)
                .set("ordinal_position", number);
        }
    }
}

pub(super) fn constraint_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        for column in key.columns(&table.entry) {
            constraint_row(&table.entry, key, sheet).set("column_name", &column.name);
        }
    }
}
