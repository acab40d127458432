//! The templates for PostgreSQL alone. They have more holes: `{A}` is an array of integers, `{S}` one of texts, `{J}` a
//! JSON value, `{I}` an interval, and `{T}` a local time. `{n}` is a small number of PostgreSQL's type `integer`.

use super::tables::Kind;

/// Whether PostgreSQL can't compute a template for DuckDB.
pub(super) fn lacks(template: &str) -> bool {
    let calls = ["if(", "month(", "median(", "regexp_", "strftime("];
    // The locale C has no upper case of `é`.
    template.contains("//")
        || template.starts_with("upper(")
        || calls.iter().any(|call| template.starts_with(call))
}

/// What can stand in one of the holes above. The first template is the simplest.
pub(super) fn fillings(hole: &str) -> Option<&'static [&'static str]> {
    Some(match hole {
        "n" => &["1", "({i} % 5)::int"],
        "A" => &[
            "array[{i}, {i}]::bigint[]",
            "array[{i}, null, 2]::bigint[]",
            "array[]::bigint[]",
            "({A} || {A})",
            "array_append({A}, ({i})::bigint)",
            "array_remove({A}, ({i})::bigint)",
            "({A})[2:3]",
        ],
        "S" => &[
            "array[{t}, {t}]",
            "string_to_array({t}, 'a')",
            "regexp_split_to_array({t}, '[ ,]*')",
            "regexp_match({t}, '(a)(b)?')",
        ],
        "J" => &[
            "to_jsonb({i})",
            "to_jsonb({S})",
            "jsonb_build_object('a', {i}, 'b', {t})",
            "jsonb_build_object('ab', {J}, 'b', {D})",
            "jsonb_build_array({b}, {t}, {J})",
            "({J} -> ({t})::text)",
            "({J} -> {n})",
            "({J} || {J})",
        ],
        "I" => &[
            "({i} * interval '7 hours 30 minutes')",
            "make_interval(0, {n}, 0, {n})",
            "({T} - {T})",
            "age({T}, {T})",
            "({I} + {I})",
            "({I} / 4)",
        ],
        "T" => &[
            "({D})::timestamp",
            "({D} + time '23:30')",
            "make_timestamp(2024, 3, 31, 12 + {n}, 5, 1.5)",
            "({D} + {I})",
        ],
        _ => return None,
    })
}

pub(super) fn scalars(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Int => &[
            "(({i})::bigint / nullif({n}, 0))",
            "gcd({i}, {i})",
            "lcm({i}, 6)",
            "ascii({t})",
            "octet_length({t})",
            "num_nulls({i}, {t})",
            "width_bucket({d}, 0, 10, 4)",
            "regexp_count({t}, 'a*')",
            "regexp_instr({t}, 'b', 2)",
            "({A})[{n}]",
            "cardinality({S})",
            "array_length({A}, 1)",
            "array_position({A}, ({i})::bigint)",
            "extract(day from {I})",
        ],
        Kind::Decimal => {
            &["to_number(to_char({d} % 99, 'S990.99'), 'S999.99')", "extract(epoch from {I})"]
        }
        Kind::Text => &[
            "md5({t})",
            "translate({t}, 'ab ', {t})",
            "format('%s|%3s|%L', {b}, {i}, {t})",
            "quote_ident({t})",
            "substr({t}, {n}, 3)",
            "overlay({t} placing {t} from 2 for {n})",
            "substring({t} from 'a(.)')",
            "regexp_substr({t}, '[ab]', 1, 2)",
            "to_char({d}, 'FM9,990.09')",
            "to_char({i}, '999PR')",
            "to_char({T}, 'Dy FMDDth Month IYYY-IW HH12:MI am')",
            "to_char({I}, 'MM DD HH24:MI')",
            "array_to_string({S}, '-')",
            "({S})::text",
            "({J})::text",
            "({J} ->> 'b')",
            "jsonb_typeof({J})",
            "({I})::text",
        ],
        Kind::Date => &["to_date(to_char({D}, 'Mon YYYY'), 'Mon YYYY')", "({T})::date"],
        Kind::Truth => &[
            "({t} ~ '^a|b$')",
            "({t} similar to '(a|b)_%')",
            "({i} {=} any({A}))",
            "({t} {=} all({S}))",
            "({A} {=} {A})",
            "({A} @> {A})",
            "({S} && {S})",
            "({J} @> {J})",
            "({J} = {J})",
            "({J} ? {t})",
            "({I} {=} {I})",
            "(({i}, {y}) {=} ({i}, {y}))",
            "(({i}, {y}) in ((1, {v}), ({i}, {y})))",
            "(({D}, {D}) overlaps ({D}, {D}))",
        ],
        Kind::Float | Kind::Rounded => &["(- {f} ^ 2 * 3)", "round({f})"],
    }
}

/// Their orders leave no ties. `{F}` is the place of `filter`.
pub(super) fn aggregates(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Text => &[
            "string_agg({c}::text, ',' order by {y} desc, {t} nulls first, {c}){F}",
            "string_agg(distinct {t}, ''){F}",
            "(array_agg({c} order by {y}, {c} desc){F})::text",
            "(array_agg(distinct ({t})::text){F})::text",
            "(jsonb_agg({c} order by {t} desc nulls last, {c}){F})::text",
            "(jsonb_object_agg(coalesce({t}, ''), {c} order by {c}){F})::text",
            "(sum({I}){F})::text",
            "(avg({n} * interval '1 month 7 hours'){F})::text",
        ],
        Kind::Int => &["regr_count({i}, {d})", "mode() within group (order by {i})"],
        Kind::Truth => &["every({b})"],
        Kind::Rounded => &[
            "corr({i}, {d})",
            "covar_pop({f}, {i})",
            "covar_samp({d}, {d})",
            "regr_slope({d}, {i})",
            "regr_intercept({f}, {i})",
            "regr_r2({i}, {i})",
        ],
        _ => &["mode() within group (order by {x} desc)"],
    }
}

/// Most rows of each of the [`TABLES`].
pub(super) const TABLE_ROWS: usize = 12;
/// Each has an integer and a text.
pub(super) const TABLES: &[&str] = &[
    "(select n, e from unnest({S}) with ordinality as u(e, n))",
    "(select g, {t} from generate_series({n}, 3) as g)",
    "(select unnest({A}), {t})",
    "(select length(value), key from jsonb_each_text(jsonb_build_object('a', {J}, 'b', {t})))",
    "(with recursive s(n, t) as (select 1, 'a'::text union all select n + 1, t || 'b' from s where n < 3) \
     select * from s)",
];
