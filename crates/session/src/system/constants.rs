//! The relations that describe the server.

use cortado_engine::Type;
use cortado_engine::postgres::{PgType, TYPES};
use cortado_engine::sql::Variables;

use super::oids::{BTREE, DATABASE, DEFAULT_COLLATION, HEAP, STREAM, SYSTEM, Schema, TABLESPACE};
use super::sheet::Sheet;
use crate::context::{Cursor, Environment};

/// PostgreSQL's number for this encoding.
const UTF8: i64 = 6;

/// How PostgreSQL would keep the values of a type.
pub(super) struct Storage {
    pub(super) len: i16,
    pub(super) is_by_value: bool,
    pub(super) align: char,
    pub(super) strategy: char,
    pub(super) collation: i64,
}

impl Storage {
    pub(super) fn of(ty: &PgType, is_array: bool) -> Self {
        let len = if is_array { -1 } else { ty.len };
        let align = match (len, ty.len) {
            (_, 8) => 'd',
            _ if ty.ty == Type::Interval => 'd',
            (-1 | 4, _) => 'i',
            (2, _) => 's',
            _ => 'c',
        };
        let strategy = match len {
            0.. => 'p',
            _ if ty.ty.is_number() && !is_array => 'm',
            _ => 'x',
        };
        let collation = if ty.ty == Type::Text { DEFAULT_COLLATION } else { 0 };
        Self { len, is_by_value: (1..=8).contains(&len), align, strategy, collation }
    }
}

pub(super) fn pg_type(sheet: &mut Sheet) {
    for ty in TYPES {
        type_row(sheet, &Storage::of(ty, false), ty.receive.trim_end_matches("recv"))
            .set("oid", ty.oid)
            .set("typname", ty.name)
            .set("typcategory", ty.category)
            .set("typarray", ty.array_oid);
        type_row(sheet, &Storage::of(ty, true), "array_")
            .set("oid", ty.array_oid)
            .set("typname", format!("_{}", ty.name))
            .set("typcategory", 'A')
            .set("typelem", ty.oid)
            .set("typsubscript", "array_subscript_handler");
    }
}

/// The names of a type's routines begin with the `stem`.
fn type_row<'s>(sheet: &'s mut Sheet, storage: &Storage, stem: &str) -> &'s mut Sheet {
    sheet
        .row()
        .set("typnamespace", Schema::Catalog.oid())
        .set("typowner", SYSTEM.0)
        .set("typlen", storage.len)
        .set("typbyval", storage.is_by_value)
        .set("typtype", 'b')
        .set("typisdefined", true)
        .set("typdelim", ',')
        .set("typinput", format!("{stem}in"))
        .set("typoutput", format!("{stem}out"))
        .set("typreceive", format!("{stem}recv"))
        .set("typsend", format!("{stem}send"))
        .set("typalign", storage.align)
        .set("typstorage", storage.strategy)
        .set("typtypmod", -1)
        .set("typcollation", storage.collation)
}

pub(super) fn pg_am(sheet: &mut Sheet) {
    for (oid, name, kind) in [(HEAP, "heap", 't'), (STREAM, "stream", 't'), (BTREE, "btree", 'i')] {
        sheet.row().set("oid", oid).set("amname", name).set("amtype", kind);
    }
}

pub(super) fn pg_collation(sheet: &mut Sheet) {
    for (oid, name, provider, locale) in [
        (DEFAULT_COLLATION, "default", 'd', ""),
        (950, "C", 'c', "C"),
        (951, "POSIX", 'c', "POSIX"),
    ] {
        sheet
            .row()
            .set("oid", oid)
            .set("collname", name)
            .set("collnamespace", Schema::Catalog.oid())
            .set("collowner", SYSTEM.0)
            .set("collprovider", provider)
            .set("collisdeterministic", true)
            .set("collencoding", -1)
            .set_all(&["collcollate", "collctype"], locale);
    }
}

pub(super) fn pg_database(sheet: &mut Sheet) {
    let fixed = Variables::default();
    sheet
        .row()
        .set_all(&["oid", "datlastsysoid"], DATABASE.0)
        .set("datname", DATABASE.1)
        .set("datdba", SYSTEM.0)
        .set("encoding", UTF8)
        .set("datcollate", fixed.get("lc_collate"))
        .set("datctype", fixed.get("lc_ctype"))
        .set("datallowconn", true)
        .set("datconnlimit", -1)
        .set("dattablespace", TABLESPACE);
}

pub(super) fn pg_tablespace(sheet: &mut Sheet) {
    sheet.row().set("oid", TABLESPACE).set("spcname", "pg_default").set("spcowner", SYSTEM.0);
}

pub(super) fn pg_settings(Environment { variables, .. }: &Environment, sheet: &mut Sheet) {
    for (name, value) in variables.all() {
        sheet
            .row()
            .set("name", name)
            .set("setting", value)
            .set("boot_val", Variables::default().get(name))
            .set("pending_restart", false);
    }
}

pub(super) fn pg_cursors(Environment { cursors, .. }: &Environment, sheet: &mut Sheet) {
    for Cursor { name, script, is_held } in cursors {
        sheet
            .row()
            .set("name", name)
            .set("statement", script.text())
            .set("is_holdable", is_held)
            .set_all(&["is_binary", "is_scrollable"], false);
    }
}
