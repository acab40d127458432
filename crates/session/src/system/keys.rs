//! The relations that list constraints. A primary key is also an index.

use cortado_engine::postgres::row_of;

use super::classes::table_row;
use super::constants::Storage;
use super::inventory::{Entry, Inventory, Key, Relation};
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
        pg_constraint_row(table, key.constraint, &key.name, sheet)
            .set("contype", 'p')
            .set("connoinherit", true)
            .set("conindid", key.index)
            .set("conkey", numbers(key));
    }
    for (table, oid, check) in all.checks() {
        let columns = (1..).zip(&table.entry.shape.columns);
        let read = columns.filter(|(_, column)| check.columns.contains(&column.name));
        pg_constraint_row(table, oid, &check.name, sheet)
            .set("contype", 'c')
            .set("conkey", array(read.map(|(number, _)| number)))
            .set("conbin", format!("({})", check.condition));
    }
}

fn pg_constraint_row<'s>(
    table: &Relation,
    oid: i64,
    name: &str,
    sheet: &'s mut Sheet,
) -> &'s mut Sheet {
    sheet
        .row()
        .set("oid", oid)
        .set("conname", name)
        .set("connamespace", table.entry.schema.oid())
        .set_all(&["convalidated", "conislocal"], true)
        .set("conrelid", table.oid)
        .set_all(&["confupdtype", "confdeltype", "confmatchtype"], ' ')
}

fn constraint_row<'s>(table: &Entry, name: &str, sheet: &'s mut Sheet) -> &'s mut Sheet {
    with_constraint(table, name, table_row(table, sheet))
}

fn with_constraint<'s>(table: &Entry, name: &str, row: &'s mut Sheet) -> &'s mut Sheet {
    row.set("constraint_catalog", DATABASE.1)
        .set("constraint_schema", table.schema.name())
        .set("constraint_name", name)
}

pub(super) fn table_constraints(all: &Inventory, sheet: &mut Sheet) {
    let keys = all.keys().map(|(table, key)| (table, &key.name, "PRIMARY KEY"));
    let checks = all.checks().map(|(table, _, check)| (table, &check.name, "CHECK"));
    for (table, name, kind) in keys.chain(checks) {
        constraint_row(&table.entry, name, sheet)
            .set("constraint_type", kind)
            .set_all(&["is_deferrable", "initially_deferred"], "NO")
            .set("enforced", "YES");
    }
}

pub(super) fn check_constraints(all: &Inventory, sheet: &mut Sheet) {
    for (table, _, check) in all.checks() {
        with_constraint(&table.entry, &check.name, sheet.row())
            .set("check_clause", format!("(({}))", check.condition));
    }
}

pub(super) fn key_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        for (number, column) in (1..).zip(key.columns(&table.entry)) {
            constraint_row(&table.entry, &key.name, sheet)
                .set("column_name", &column.name)
                .set("ordinal_position", number);
        }
    }
}

pub(super) fn constraint_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        for column in key.columns(&table.entry) {
            constraint_row(&table.entry, &key.name, sheet).set("column_name", &column.name);
        }
    }
    for (table, _, check) in all.checks() {
        for column in &check.columns {
            constraint_row(&table.entry, &check.name, sheet).set("column_name", column);
        }
    }
}
