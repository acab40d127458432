//! The relations that list columns and their defaults.

use cortado_engine::Type;
use cortado_engine::postgres::{oid_of, row_of};
use cortado_engine::sql::{Declared, Generated, StoredColumn};
use cortado_protocol::catalog::NameId;

use super::classes::table_row;
use super::constants::Storage;
use super::inventory::{Entry, Inventory, Relation};
use super::oids::{DATABASE, Schema, default_oid};
use super::sheet::{Sheet, yes_or_no};

/// What a type's modifier has more than its size.
const MODIFIER_BASE: i64 = 4;

/// The declared length of a text, and the oid and the names of its type.
fn length(column: &StoredColumn) -> Option<(i64, (u32, &'static str, &'static str))> {
    match (column.ty, column.declared?) {
        (Type::Text, Declared::Length(length)) => {
            Some((length.into(), (1_043, "varchar", "character varying")))
        }
        (Type::Text, Declared::Padded(length)) => {
            Some((length.into(), (1_042, "bpchar", "character")))
        }
        _ => None,
    }
}

/// The declared precision and scale of a decimal.
fn digits(column: &StoredColumn) -> Option<(i64, i64)> {
    match (column.ty, column.declared) {
        (Type::Decimal(scale), Some(Declared::Digits(all))) => Some((all.into(), scale.into())),
        _ => None,
    }
}

pub(super) fn pg_attribute(all: &Inventory, sheet: &mut Sheet) {
    for Relation { oid, entry, keys, .. } in &all.relations {
        for (number, column) in (1..).zip(&entry.shape.columns) {
            attribute_row(*oid, number, column, sheet)
                .set("attnotnull", column.constraints.not_null)
                .set("atthasdef", default_of(all, entry, number - 1).is_some())
                .set(
                    "attidentity",
                    identity_of(entry, number - 1).map_or("", |(letter, _)| letter),
                );
            if column.is_dropped() {
                sheet
                    .set("attname", format!("........pg.dropped.{number}........"))
                    .set("atttypid", 0)
                    .set("attisdropped", true);
            }
        }
        for key in keys {
            for (number, column) in (1..).zip(key.columns(entry)) {
                attribute_row(key.oid, number, column, sheet);
            }
        }
    }
}

fn default_of(all: &Inventory, table: &Entry, at: usize) -> Option<String> {
    let serial = table.shape.extras.identity(at).filter(|own| own.generated == Generated::Serial);
    let sequence = serial.and_then(|own| all.by_id(NameId::of(own.sequence)));
    let next = sequence.map(|own| format!("nextval('{}'::regclass)", all.shown(own)));
    next.or_else(|| table.shape.columns[at].constraints.default.clone())
}

/// When an identity column is generated: as a letter, and in words.
fn identity_of(table: &Entry, at: usize) -> Option<(&'static str, &'static str)> {
    match table.shape.extras.identity(at)?.generated {
        Generated::Serial => None,
        Generated::ByDefault => Some(("d", "BY DEFAULT")),
        Generated::Always => Some(("a", "ALWAYS")),
    }
}

fn attribute_row<'s>(
    relation: i64,
    number: usize,
    column: &StoredColumn,
    sheet: &'s mut Sheet,
) -> &'s mut Sheet {
    let is_array = column.ty.element().is_some();
    let storage = Storage::of(row_of(column.ty), is_array);
    let size = length(column)
        .map(|(length, _)| length)
        .or(digits(column).map(|(all, scale)| all << 16 | scale));
    sheet
        .row()
        .set("attrelid", relation)
        .set("attname", &column.name)
        .set("atttypid", length(column).map_or(oid_of(column.ty), |(_, (oid, ..))| oid))
        .set_all(&["attstattarget", "attcacheoff"], -1)
        .set("attlen", storage.len)
        .set("attnum", number)
        .set("attndims", u8::from(is_array))
        .set("atttypmod", size.map_or(-1, |size| size + MODIFIER_BASE))
        .set("attbyval", storage.is_by_value)
        .set("attalign", storage.align)
        .set("attstorage", storage.strategy)
        .set("attislocal", true)
        .set("attcollation", storage.collation)
}

pub(super) fn pg_attrdef(all: &Inventory, sheet: &mut Sheet) {
    for Relation { oid, entry, .. } in &all.relations {
        for number in 1..=entry.shape.columns.len() {
            let Some(default) = default_of(all, entry, number - 1) else { continue };
            sheet
                .row()
                .set("oid", default_oid(*oid, number))
                .set("adrelid", oid)
                .set("adnum", number)
                .set("adbin", default);
        }
    }
}

pub(super) fn columns(all: &Inventory, sheet: &mut Sheet) {
    for Relation { entry, .. } in all.with_rows() {
        for (number, column) in
            (1..).zip(&entry.shape.columns).filter(|(_, column)| !column.is_dropped())
        {
            table_row(entry, sheet)
                .set("column_name", &column.name)
                .set_all(&["ordinal_position", "dtd_identifier"], number)
                .set_some("column_default", default_of(all, entry, number - 1))
                .set("is_nullable", yes_or_no(!column.constraints.not_null))
                .set_all(&["is_self_referencing", "identity_cycle"], "NO")
                .set("is_identity", yes_or_no(identity_of(entry, number - 1).is_some()))
                .set_some(
                    "identity_generation",
                    identity_of(entry, number - 1).map(|(_, words)| words),
                )
                .set("is_generated", "NEVER")
                .set("is_updatable", yes_or_no(entry.takes_rows()));
            set_type(column, sheet);
        }
    }
}

fn set_type(column: &StoredColumn, sheet: &mut Sheet) {
    let row = row_of(column.ty);
    sheet
        .set("data_type", row.sql_name)
        .set("udt_catalog", DATABASE.1)
        .set("udt_schema", Schema::Catalog.name())
        .set("udt_name", row.name);
    match (column.ty, length(column)) {
        (Type::Array(_), _) => {
            sheet.set("data_type", "ARRAY").set("udt_name", format!("_{}", row.name))
        }
        (_, Some((length, (_, name, sql_name)))) => sheet
            .set("data_type", sql_name)
            .set("udt_name", name)
            .set("character_maximum_length", length)
            .set("character_octet_length", 4 * length),
        (Type::Int, _) => sheet
            .set("numeric_precision", i64::BITS)
            .set("numeric_precision_radix", 2)
            .set("numeric_scale", 0),
        (Type::Float, _) => {
            sheet.set("numeric_precision", f64::MANTISSA_DIGITS).set("numeric_precision_radix", 2)
        }
        (ty, _) if ty.is_number() => sheet
            .set_some("numeric_precision", digits(column).map(|(all, _)| all))
            .set("numeric_precision_radix", 10)
            .set_some("numeric_scale", digits(column).map(|(_, scale)| scale)),
        (Type::Date, _) => sheet.set("datetime_precision", 0),
        _ => sheet.set_some("datetime_precision", matches!(row.category, 'D' | 'T').then_some(6)),
    };
}
