//! The types as PostgreSQL's clients know them.

use crate::column_type::Type::{
    self, Bool, Date, Float, Int, Interval, Json, LocalTimestamp, Numeric, Text, Time, Timestamp,
    Uuid,
};
use crate::ordered::{put_number, take_number};

/// The type of the routines that tools leave out of their lists.
const TRIGGER: u32 = 2_279;

/// A row of `pg_type`.
#[derive(Clone, Copy, Debug)]
pub struct PgType {
    pub oid: u32,
    pub array_oid: u32,
    pub name: &'static str,
    /// Its name in the SQL standard.
    pub sql_name: &'static str,
    /// What holds its values.
    pub ty: Type,
    /// In bytes; -1 if that varies.
    pub len: i16,
    pub category: char,
    /// Some drivers tell a type by the name of the routine that reads its binary form.
    pub receive: &'static str,
}

const fn row(
    [oid, array_oid]: [u32; 2],
    [name, sql_name, receive]: [&'static str; 3],
    ty: Type,
    len: i16,
    category: char,
) -> PgType {
    PgType { oid, array_oid, name, sql_name, ty, len, category, receive }
}

/// Of the rows with one `ty`, results have the first.
#[rustfmt::skip]
pub static TYPES: &[PgType] = &[
    row([25, 1009], ["text", "text", "textrecv"], Text, -1, 'S'),
    row([19, 1003], ["name", "name", "namerecv"], Text, 64, 'S'),
    row([18, 1002], ["char", "\"char\"", "charrecv"], Type::Char, 1, 'S'),
    row([1042, 1014], ["bpchar", "character", "bpcharrecv"], Text, -1, 'S'),
    row([1043, 1015], ["varchar", "character varying", "varcharrecv"], Text, -1, 'S'),
    row([16, 1000], ["bool", "boolean", "boolrecv"], Bool, 1, 'B'),
    row([20, 1016], ["int8", "bigint", "int8recv"], Int, 8, 'N'),
    row([21, 1005], ["int2", "smallint", "int2recv"], Int, 2, 'N'),
    row([23, 1007], ["int4", "integer", "int4recv"], Int, 4, 'N'),
    row([26, 1028], ["oid", "oid", "oidrecv"], Type::Oid, 4, 'N'),
    row([701, 1022], ["float8", "double precision", "float8recv"], Float, 8, 'N'),
    row([700, 1021], ["float4", "real", "float4recv"], Float, 4, 'N'),
    row([1700, 1231], ["numeric", "numeric", "numeric_recv"], Numeric(0), -1, 'N'),
    row([1082, 1182], ["date", "date", "date_recv"], Date, 4, 'D'),
    row([1083, 1183], ["time", "time without time zone", "time_recv"], Time, 8, 'D'),
    row([1114, 1115], ["timestamp", "timestamp without time zone", "timestamp_recv"], LocalTimestamp, 8, 'D'),
    row([1184, 1185], ["timestamptz", "timestamp with time zone", "timestamptz_recv"], Timestamp, 8, 'D'),
    row([1186, 1187], ["interval", "interval", "interval_recv"], Interval, 16, 'T'),
    row([2950, 2951], ["uuid", "uuid", "uuid_recv"], Uuid, 16, 'U'),
    row([3802, 3807], ["jsonb", "jsonb", "jsonb_recv"], Json, -1, 'U'),
    row([114, 199], ["json", "json", "json_recv"], Json, -1, 'U'),
];

/// The row for the values of a type, or for the items of an array. What PostgreSQL lacks is a text.
pub fn row_of(ty: Type) -> &'static PgType {
    let ty = ty.element().unwrap_or(ty);
    let ty = if ty != Int && ty.shown_scale().is_some() { Numeric(0) } else { ty };
    TYPES.iter().find(|row| row.ty == ty).unwrap_or(&TYPES[0])
}

pub fn oid_of(ty: Type) -> u32 {
    if ty.element().is_some() { row_of(ty).array_oid } else { row_of(ty).oid }
}

/// The row with an oid, and whether the oid is that of its array.
pub fn find(oid: u32) -> Option<(&'static PgType, bool)> {
    TYPES
        .iter()
        .find(|row| [row.oid, row.array_oid].contains(&oid))
        .map(|row| (row, row.oid != oid))
}

/// The oid of a name such as `int8`, `varchar(10)` or `bigint[]`.
pub fn oid_named(name: &str) -> Option<u32> {
    let name = name.trim().to_ascii_lowercase();
    let name = name.strip_prefix("pg_catalog.").unwrap_or(&name);
    let element = name.strip_suffix("[]").or(name.strip_prefix('_'));
    let name = match element.unwrap_or(name).split('(').next()? {
        "int" => "int4",
        "float" => "float8",
        "decimal" => "numeric",
        "char" => "bpchar",
        "trigger" => return Some(TRIGGER),
        name => name,
    };
    let row =
        TYPES.iter().find(|row| row.name == name.trim_matches('"') || row.sql_name == name)?;
    Some(if element.is_some() { row.array_oid } else { row.oid })
}

/// The name of a type, with the length or the digits in `typmod`, which is negative if there are none.
pub fn format_type(oid: u32, typmod: i32) -> String {
    let Some((row, is_array)) = find(oid) else {
        return if oid == 0 { "-" } else { "???" }.to_owned();
    };
    if let (Some(zone), 0.., false) = (row.sql_name.strip_prefix("timestamp"), typmod, is_array) {
        return format!("timestamp({typmod}){zone}");
    }
    let size = match (row.name, typmod.saturating_sub(4)) {
        ("numeric", size @ 0..) => format!("({},{})", size >> 16, size & 0xffff),
        ("varchar" | "bpchar", size @ 0..) => format!("({size})"),
        _ => String::new(),
    };
    format!("{}{size}{}", row.sql_name, if is_array { "[]" } else { "" })
}

/// The `typmod` of a `numeric` with declared digits.
pub fn numeric_modifier(digits: u8, scale: u8) -> i32 {
    (i32::from(digits) << 16 | i32::from(scale)) + 4
}

/// An item of an access control list. An empty grantee is everybody.
pub fn acl_item(grantee: &str, letters: &str, owner: &str) -> String {
    let [grantee, owner] = [grantee, owner].map(|name| {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if is_plain { name.to_owned() } else { format!("\"{name}\"") }
    });
    format!("{grantee}={letters}/{owner}")
}

/// The bytes of a [`Type::NamedOid`].
pub fn named_oid(oid: i128, name: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_number(oid, &mut bytes);
    bytes.extend_from_slice(name);
    bytes
}

/// Reads what [`named_oid`] gave.
pub fn oid_and_name(mut bytes: &[u8]) -> (i128, &[u8]) {
    (take_number(&mut bytes).unwrap_or_default(), bytes)
}

/// The rows in a block of a `ctid`.
const BLOCK_ROWS: i128 = 65_535;

/// The `ctid` of a row. Like a [`named_oid`], it compares as a number, which is the id of the row.
pub fn row_place(id: i128) -> Vec<u8> {
    named_oid(id, format!("({},{})", id / BLOCK_ROWS, id % BLOCK_ROWS + 1).as_bytes())
}

/// A `ctid`, or a `regproc`; `-` is none. No relation lists routines, so the oid is a hash of the name.
pub(crate) fn routine(name: &str) -> Option<Vec<u8>> {
    if let Some(place) = name.strip_prefix('(') {
        let (block, offset) = place.strip_suffix(')')?.split_once(',')?;
        let (block, offset) =
            (block.parse::<u32>().ok()?, offset.parse::<u16>().ok()?.checked_sub(1)?);
        return Some(row_place(i128::from(block) * BLOCK_ROWS + i128::from(offset)));
    }
    let name = name.strip_prefix("pg_catalog.").unwrap_or(name).split('(').next()?;
    let hash =
        name.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
    let oid = if name == "-" { 0 } else { hash | 1 << 31 };
    (!name.is_empty()).then(|| named_oid(oid.into(), name.as_bytes()))
}

/// The shortest text of a float, with an exponent where PostgreSQL has one.
pub fn float_text(value: f64) -> String {
    let scientific = format!("{value:e}");
    match scientific.split_once('e').map(|(digits, exponent)| (digits, exponent.parse::<i32>())) {
        Some((digits, Ok(exponent @ (..-4 | 15..)))) => format!("{digits}e{exponent:+03}"),
        _ => value.to_string(),
    }
}
