//! The functions with which clients read `pg_catalog`.

use cortado_types::ObjectKind::{Constraint, Relation, Role};
use cortado_types::Type::{Bool, Int, Text};
use cortado_types::interval::Interval;
use cortado_types::{Element, Item, Type, array, postgres};

use crate::call::{exactly, optional};
use crate::kernels::arrays::identifiers;
use crate::kernels::rowwise::{or_null, value};
use crate::registry::entry::{Entry, bound, rowwise};
use crate::signature::Param::{self, Of};
use crate::signature::{BOOL, INT, INTS, TEXT};

/// There are no shared comments, partitions, triggers, rules, statistics or routines.
const ABOUT_NOTHING: &str = "shobj_description pg_get_partkeydef \
    pg_get_partition_constraintdef pg_get_triggerdef pg_get_ruledef pg_get_statisticsobjdef_columns pg_get_function_result \
    pg_get_function_arguments pg_get_function_identity_arguments pg_get_functiondef pg_tablespace_location";

const PRIVILEGED: &str = "has_table_privilege has_sequence_privilege has_column_privilege has_any_column_privilege \
    has_schema_privilege";
const TEXTS: Param = Of(Type::Array(Element::Text));

/// The names or the values of options such as `a=1`.
fn option_parts<'o>(options: impl Iterator<Item = Option<Item<'o>>>, part: usize) -> Vec<u8> {
    let of = |option: Item<'_>| {
        Some(String::from_utf8_lossy(option.bytes()).splitn(2, '=').nth(part)?.to_owned())
    };
    array::of(options.map(|option| of(option?)))
}

pub(super) static ENTRIES: &[Entry] = &[
    bound("pg_typeof", |c, name, args| c.type_of(exactly(name, args)?)),
    bound("to_regclass to_regtype to_regnamespace to_regrole", |c, name, args| {
        c.find_oid(name, exactly(name, args)?)
    }),
    bound("pg_get_userbyid", |c, name, args| {
        c.about(name, exactly(name, args)?, Role, |object| &object.name)
    }),
    bound("pg_get_viewdef", |c, name, args| {
        c.about(name, optional::<1, 1>(name, args)?.0, Relation, |object| &object.definition)
    }),
    bound("pg_get_constraintdef", |c, name, args| {
        c.about(name, optional::<1, 1>(name, args)?.0, Constraint, |object| &object.definition)
    }),
    bound("obj_description", |c, name, args| {
        c.comment(name, optional::<1, 1>(name, args)?.0, None)
    }),
    bound("col_description", |c, name, args| {
        exactly(name, args).and_then(|[table, column]| c.comment(name, [table], Some(column)))
    }),
    bound("pg_get_indexdef", |c, name, args| c.index_definition(name, args)),
    bound("pg_table_is_visible", |c, name, args| c.is_visible(name, exactly(name, args)?)),
    bound("pg_table_size pg_relation_size pg_total_relation_size", |c, name, args| {
        c.size(name, exactly(name, args)?)
    }),
    bound("pg_get_serial_sequence", |c, name, args| c.owned_sequence(name, exactly(name, args)?)),
    bound("pg_my_temp_schema", |c, name, args| c.temporary_schema(name, exactly(name, args)?)),
    bound("acldefault", |c, name, args| c.default_acl(name, exactly(name, args)?)),
    bound(PRIVILEGED, |c, name, args| c.has_privilege(name, args)),
    bound("set_config", |c, name, args| c.performed(name, args, &[Text, Text, Bool], Text)),
    bound("nextval currval lastval setval", |c, name, args| {
        c.performed(name, args, &[Text, Int, Bool], Int)
    }),
    bound("pg_advisory_lock pg_advisory_unlock_all", |c, name, args| {
        c.performed(name, args, &[Int; 2], Text)
    }),
    bound("pg_try_advisory_lock pg_advisory_unlock", |c, name, args| {
        c.performed(name, args, &[Int; 2], Bool)
    }),
    bound(ABOUT_NOTHING, |c, _, args| c.arguments(args).map(|_| c.null(Type::Text))),
    rowwise("format_type", &[INT, INT], TEXT, |r| {
        value(postgres::format_type(r.number(0) as u32, r.number(1) as i32))
    })
    .nulls_from(1),
    rowwise("pg_get_expr", &[TEXT, INT, BOOL], TEXT, |r| value(r.bytes(0))).optional(1),
    rowwise("pg_encoding_to_char", &[INT], TEXT, |r| {
        value(if r.number(0) == 6 { "UTF8" } else { "" })
    }),
    // All of these are in `pg_catalog`, which is always searched.
    rowwise(
        "pg_type_is_visible pg_function_is_visible pg_collation_is_visible",
        &[INT],
        BOOL,
        |_| value(true),
    ),
    rowwise("pg_relation_is_publishable pg_is_other_temp_schema", &[INT], BOOL, |_| value(false)),
    rowwise("pg_is_in_recovery", &[], BOOL, |_| value(false)),
    bound("current_schemas", |c, name, args| c.current_schemas(name, exactly(name, args)?)),
];

pub(super) static INTERNAL: &[Entry] = &[
    rowwise("type_oid", &[TEXT], INT, |r| or_null(postgres::oid_named(r.text(0)).map(i64::from))),
    rowwise("name_key", &[TEXT], TEXT, |r| {
        or_null(identifiers(r.text(0)).map(|parts| parts.join(".").to_lowercase()))
    }),
    rowwise("named_oid", &[INT, TEXT], Of(Type::NamedOid), |r| {
        let name = r.cell(1).map_or_else(
            || if r.number(0) == 0 { "-".into() } else { r.number(0).to_string().into() },
            Item::from,
        );
        value(postgres::named_oid(r.number(0), name.bytes()))
    })
    .nulls_from(1),
    rowwise("named_types", &[INTS], Of(Type::Array(Element::NamedOid)), |r| {
        let named =
            |oid| postgres::named_oid(oid, postgres::format_type(oid as u32, -1).as_bytes());
        value(array::of(
            r.items(0)
                .map(|item| if let Item::Number(oid) = item? { Some(named(oid)) } else { None }),
        ))
    }),
    rowwise("row_place", &[INT], Of(Type::NamedOid), |r| value(postgres::row_place(r.number(0)))),
    rowwise("vector_place", &[INT], INT, |r| value(r.narrow(0).saturating_add(1))),
    rowwise("name_item", &[TEXT, INT], TEXT, |r| {
        let at = usize::try_from(r.number(1) - 1).ok();
        or_null(at.and_then(|at| r.text(0).chars().nth(at)).map(String::from))
    }),
    rowwise("column_key", &[INT, TEXT], TEXT, |r| value(format!("{} {}", r.number(0), r.text(1)))),
    rowwise("owners_acl", &[TEXT, TEXT], TEXTS, |r| {
        let letters = match r.text(0) {
            "r" => "arwdDxt",
            "s" => "rwU",
            "n" => "UC",
            _ => "U",
        };
        value(array::of([Some(postgres::acl_item(r.text(1), letters, r.text(1)))]))
    }),
    rowwise("option_names", &[TEXTS], TEXTS, |r| value(option_parts(r.items(0), 0))),
    rowwise("option_values", &[TEXTS], TEXTS, |r| value(option_parts(r.items(0), 1))),
    rowwise("without_blanks", &[TEXT], TEXT, |r| value(r.text(0).trim_end_matches(' '))),
    rowwise("rounded_interval", &[Of(Type::Interval), INT], Of(Type::Interval), |r| {
        let (whole, unit) = (Interval::decode(r.bytes(0))?, 10_i128.pow(9 - r.number(1) as u32));
        let nanos = (whole.nanos + whole.nanos.signum() * unit / 2) / unit * unit;
        value(Interval { nanos, ..whole }.encode()?)
    })
    .fallible(),
    rowwise("index_column", &[TEXT, INT], TEXT, |r| {
        let Ok(at) = usize::try_from(r.number(1) - 1) else { return value(r.text(0)) };
        let (using, mut is_quoted) = (r.text(0).split_once(" USING "), false);
        let columns = using.and_then(|(_, all)| all.split_once(" (")?.1.strip_suffix(')'));
        let is_between = |c| {
            is_quoted ^= c == '"';
            c == ',' && !is_quoted
        };
        or_null(columns.map(|all| all.split(is_between).nth(at).unwrap_or_default().trim()))
    }),
    rowwise("placed_items", &[INTS], Of(Type::Array(Element::PlacedItem)), |r| {
        let placed = |(item, at): (_, i128)| {
            if let Some(Item::Number(own)) = item { Some(own << 32 | at) } else { None }
        };
        value(array::of(r.items(0).zip(1..).map(placed)))
    }),
    rowwise("field_x", &[Of(Type::PlacedItem)], INT, |r| value(r.number(0) >> 32)),
    rowwise("field_n", &[Of(Type::PlacedItem)], INT, |r| value(i64::from(r.number(0) as u32))),
    // Its columns have flags.
    rowwise("int8and", &[INT, INT], INT, |r| value(r.number(0) & r.number(1))),
    rowwise("int8or", &[INT, INT], INT, |r| value(r.number(0) | r.number(1))),
    rowwise("int8shr", &[INT, INT], INT, |r| {
        value(r.narrow(0).checked_shr(r.number(1).try_into().ok()?)?)
    })
    .fallible(),
    rowwise("int8shl", &[INT, INT], INT, |r| {
        value(r.narrow(0).checked_shl(r.number(1).try_into().ok()?)?)
    })
    .fallible(),
];
