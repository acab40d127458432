//! The relations that list constraints. A primary key is also an index.

use cortado_engine::postgres::row_of;
use cortado_engine::sql::{IndexKind, ReferenceRules};

use super::classes::table_row;
use super::constants::Storage;
use super::inventory::{Entry, Inventory, Key, Reference, Relation};
use super::oids::DATABASE;
use super::sheet::{Sheet, yes_or_no};
use crate::tables::extras::{Index, are_same_columns};

fn array(items: impl Iterator<Item = impl ToString>) -> String {
    format!("{{{}}}", Vec::from_iter(items.map(|item| item.to_string())).join(","))
}

fn numbers(places: &[usize]) -> String {
    array(places.iter().map(|at| at + 1))
}

/// The primary keys and the unique constraints, with their tables and their oids.
fn constraints(all: &Inventory) -> impl Iterator<Item = (&Relation, &Key, i64)> {
    all.keys().filter_map(|(table, key)| Some((table, key, key.constraint?)))
}

/// The key that a foreign key references.
fn referenced<'i>(reference: &Reference<'i>) -> Option<&'i Key> {
    let mut unique = reference.parent?.keys.iter().filter(|key| key.index.kind != IndexKind::Plain);
    unique.find(|key| are_same_columns(&key.index.columns(), &reference.key.referenced))
}

/// The flags of `indoption` for the words behind an item.
fn order_flags(item: &str) -> u8 {
    let item = item.to_uppercase();
    let is_descending = item.split(' ').any(|word| word == "DESC");
    let has_nulls_first =
        item.ends_with("NULLS FIRST") || is_descending && !item.ends_with("NULLS LAST");
    u8::from(is_descending) | u8::from(has_nulls_first) << 1
}

pub(super) fn pg_index(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        let Index { items, kind, clauses, .. } = &key.index;
        let collation =
            |at: usize| Storage::of(row_of(table.entry.shape.columns[at].ty), false).collation;
        let expressions =
            Vec::from_iter(items.iter().filter(|(at, _)| at.is_none()).map(|(_, text)| &**text));
        sheet
            .row()
            .set("indexrelid", key.oid)
            .set("indrelid", table.oid)
            .set_all(&["indnatts", "indnkeyatts"], items.len())
            .set("indisunique", *kind != IndexKind::Plain)
            .set("indisprimary", key.is_primary)
            .set_all(&["indimmediate", "indisvalid", "indisready", "indislive"], true)
            .set("indkey", array(items.iter().map(|(at, _)| at.map_or(0, |at| at + 1))))
            .set("indcollation", array(items.iter().map(|(at, _)| at.map_or(0, collation))))
            .set("indclass", array(items.iter().map(|_| 0)))
            .set("indoption", array(items.iter().map(|(_, rest)| order_flags(rest))))
            .set_some("indexprs", (!expressions.is_empty()).then(|| expressions.join(", ")))
            .set_some("indpred", clauses.split_once(" WHERE ").map(|(_, condition)| condition));
    }
}

pub(super) fn pg_indexes(all: &Inventory, sheet: &mut Sheet) {
    for (table, key) in all.keys() {
        sheet
            .row()
            .set("schemaname", table.entry.schema.name())
            .set("tablename", &table.entry.name)
            .set("indexname", &key.index.name)
            .set("indexdef", key.index_definition(&table.entry));
    }
}

pub(super) fn pg_constraint(all: &Inventory, sheet: &mut Sheet) {
    for (table, key, oid) in constraints(all) {
        pg_constraint_row(table, oid, &key.index.name, sheet)
            .set("contype", if key.is_primary { 'p' } else { 'u' })
            .set("connoinherit", true)
            .set("conindid", key.oid)
            .set("conkey", numbers(&key.index.columns()));
    }
    for reference @ Reference { oid, table, key, parent } in all.references() {
        pg_constraint_row(table, oid, &key.name, sheet)
            .set("contype", 'f')
            .set("connoinherit", true)
            .set("condeferrable", key.rules.is_deferrable)
            .set("condeferred", key.rules.is_deferred)
            .set("conindid", referenced(&reference).map_or(0, |key| key.oid))
            .set("confrelid", parent.map_or(0, |parent| parent.oid))
            .set("confupdtype", key.rules.on_update.letter())
            .set("confdeltype", key.rules.on_delete.letter())
            .set("confmatchtype", 's')
            .set("conkey", numbers(&key.columns))
            .set("confkey", numbers(&key.referenced));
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
    let at_once = ReferenceRules::default();
    let keys =
        constraints(all).map(|(table, key, _)| (table, &key.index.name, key.words(), at_once));
    let checks = all.checks().map(|(table, _, check)| (table, &check.name, "CHECK", at_once));
    let foreign =
        all.references().map(|own| (own.table, &own.key.name, "FOREIGN KEY", own.key.rules));
    for (table, name, kind, rules) in keys.chain(checks).chain(foreign) {
        constraint_row(&table.entry, name, sheet)
            .set("constraint_type", kind)
            .set("is_deferrable", yes_or_no(rules.is_deferrable))
            .set("initially_deferred", yes_or_no(rules.is_deferred))
            .set("enforced", "YES");
    }
}

pub(super) fn referential_constraints(all: &Inventory, sheet: &mut Sheet) {
    for reference @ Reference { table, key, parent, .. } in all.references() {
        let unique = referenced(&reference).filter(|key| key.constraint.is_some()).zip(parent);
        with_constraint(&table.entry, &key.name, sheet.row())
            .set_some("unique_constraint_catalog", unique.map(|_| DATABASE.1))
            .set_some(
                "unique_constraint_schema",
                unique.map(|(_, parent)| parent.entry.schema.name()),
            )
            .set_some("unique_constraint_name", unique.map(|(key, _)| &key.index.name))
            .set("match_option", "NONE")
            .set("update_rule", key.rules.on_update.words())
            .set("delete_rule", key.rules.on_delete.words());
    }
}

pub(super) fn check_constraints(all: &Inventory, sheet: &mut Sheet) {
    for (table, _, check) in all.checks() {
        with_constraint(&table.entry, &check.name, sheet.row())
            .set("check_clause", format!("(({}))", check.condition));
    }
}

pub(super) fn key_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key, _) in constraints(all) {
        for (number, column) in (1..).zip(key.columns(&table.entry)) {
            constraint_row(&table.entry, &key.index.name, sheet)
                .set("column_name", &column.name)
                .set("ordinal_position", number);
        }
    }
    for reference @ Reference { table, key, .. } in all.references() {
        let unique = referenced(&reference).map(|key| key.index.columns()).unwrap_or_default();
        for (number, (own, other)) in (1..).zip(key.columns.iter().zip(&key.referenced)) {
            constraint_row(&table.entry, &key.name, sheet)
                .set("column_name", &table.entry.shape.columns[*own].name)
                .set("ordinal_position", number)
                .set_some(
                    "position_in_unique_constraint",
                    unique.iter().position(|at| at == other).map(|at| at + 1),
                );
        }
    }
}

pub(super) fn constraint_column_usage(all: &Inventory, sheet: &mut Sheet) {
    for (table, key, _) in constraints(all) {
        for column in key.columns(&table.entry) {
            constraint_row(&table.entry, &key.index.name, sheet).set("column_name", &column.name);
        }
    }
    for Reference { table, key, parent, .. } in all.references() {
        let Some(Relation { entry: parent, .. }) = parent else { continue };
        for column in key.referenced.iter().filter_map(|at| parent.shape.columns.get(*at)) {
            with_constraint(&table.entry, &key.name, table_row(parent, sheet))
                .set("column_name", &column.name);
        }
    }
    for (table, _, check) in all.checks() {
        for column in &check.columns {
            constraint_row(&table.entry, &check.name, sheet).set("column_name", column);
        }
    }
}
