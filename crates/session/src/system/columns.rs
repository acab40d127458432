//! The relations that list columns and their defaults.

use cortado_engine::Type;
use cortado_engine::postgres::{PgType, find, oid_named, oid_of, row_of};
use cortado_engine::sql::{Choice, Declared, Generated, StoredColumn};
use cortado_protocol::catalog::NameId;

use super::classes::table_row;
use super::constants::Storage;
use super::inventory::{Entry, Inventory, Relation};
use super::oids::{DATABASE, Schema, default_oid};
use super::sheet::{Sheet, yes_or_no};

/// What a type's modifier has more than its size.
const MODIFIER_BASE: i64 = 4;

/// The declared length of a text.
fn length(column: &StoredColumn) -> Option<i64> {
    column.declared?.length().filter(|_| column.ty == Type::Text).map(i64::from)
}

/// The type that a column was declared with.
fn type_of(column: &StoredColumn) -> &'static PgType {
    let oid = match (column.ty, column.declared) {
        (Type::Text, Some(Declared::Length(_) | Declared::Varying)) => oid_named("varchar"),
        (Type::Text, Some(Declared::Padded(_))) => oid_named("bpchar"),
        _ => None,
    };
    oid.and_then(find).map_or_else(|| row_of(column.ty), |(row, _)| row)
}

/// The declared fractional digits of a timestamp.
fn precision(column: &StoredColumn) -> Option<i64> {
    match column.declared? {
        Declared::Digits(digits) if column.ty.is_timestamp() => Some(digits.into()),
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
    next.or_else(|| written_default(&table.shape.columns[at]))
}

/// Tools know a constant by the spelling that PostgreSQL gives it.
fn written_default(column: &StoredColumn) -> Option<String> {
    let text = column.constraints.default.as_ref()?;
    let inside = text.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    Some(match (&*text.to_lowercase(), inside) {
        _ if !column.constraints.settings.has(Choice::Revised) => text.clone(),
        (truth @ ("true" | "false"), _) => truth.to_owned(),
        (_, Some(inside)) if !inside.replace("''", "").contains('\'') => {
            let brackets = if column.ty.element().is_some() { "[]" } else { "" };
            format!("{text}::{}{brackets}", type_of(column).sql_name)
        }
        _ => text.clone(),
    })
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
    let size = length(column).or(digits(column).map(|(all, scale)| all << 16 | scale));
    sheet
        .row()
        .set("attrelid", relation)
        .set("attname", &column.name)
        .set("atttypid", if is_array { oid_of(column.ty) } else { type_of(column).oid })
        .set_all(&["attstattarget", "attcacheoff"], -1)
        .set("attlen", storage.len)
        .set("attnum", number)
        .set("attndims", u8::from(is_array))
        .set("atttypmod", size.map(|size| size + MODIFIER_BASE).or(precision(column)).unwrap_or(-1))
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
    let row = type_of(column);
    sheet
        .set("data_type", row.sql_name)
        .set("udt_catalog", DATABASE.1)
        .set("udt_schema", Schema::Catalog.name())
        .set("udt_name", row.name);
    match (column.ty, length(column)) {
        (Type::Array(_), _) => {
            sheet.set("data_type", "ARRAY").set("udt_name", format!("_{}", row.name))
        }
        (_, Some(length)) => {
            sheet.set("character_maximum_length", length).set("character_octet_length", 4 * length)
        }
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
        _ => sheet.set_some(
            "datetime_precision",
            matches!(row.category, 'D' | 'T').then(|| precision(column).unwrap_or(6)),
        ),
    };
}
