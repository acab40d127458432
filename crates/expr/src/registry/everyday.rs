//! PostgreSQL's functions of numbers, texts and patterns that the first language lacks.

use cortado_types::Choice;
use cortado_types::Type::{
    Date, Decimal, Float, LocalTimestamp, Numeric, Quotient, Text, Time, Timestamp, Uuid,
};
use cortado_types::float::pack;

use super::entry::{Entry, bound, kernel, rowwise};
use crate::aggregate::packed;
use crate::call::exactly;
use crate::function::Rounding;
use crate::kernels::casts;
use crate::kernels::numbers::exact;
use crate::kernels::rowwise::value;
use crate::kernels::searches::groups;
use crate::kernels::texts::{letters, quotes, template};
use crate::matcher::Extra::{Flags, Whole};
use crate::pattern::{number, time};
use crate::signature::Param::{self, Number, Of};
use crate::signature::{BOOL, INT, TEXT, TEXTS};

const FLOAT: Param = Of(Float);
/// In radians.
const DEGREE: f64 = std::f64::consts::PI / 180.0;

pub(super) static ENTRIES: &[Entry] = &[
    // Numbers.
    bound("num_nulls", |c, name, args| c.null_count(name, args, true)),
    bound("num_nonnulls", |c, name, args| c.null_count(name, args, false)),
    rowwise("width_bucket", &[Number, Number, Number, INT], INT, |r| value(exact::bucket(r)?))
        .fallible(),
    rowwise("gcd", &[INT; 2], INT, |r| value(exact::gcd(r.number(0), r.number(1))?)).fallible(),
    rowwise("lcm", &[INT; 2], INT, |r| value(exact::lcm(r.number(0), r.number(1))?)).fallible(),
    rowwise("factorial", &[INT], Of(Decimal(0)), |r| value(exact::factorial(r.number(0))?))
        .fallible(),
    rowwise("trim_scale", &[Number], Of(Numeric(0)), |r| value(r.numeric(0)?)),
    rowwise("pg_size_pretty", &[INT], TEXT, |r| value(exact::size(r.number(0)))),
    rowwise("pi", &[], FLOAT, |_| value(pack(std::f64::consts::PI)?)),
    kernel("cbrt", &[Float], Float, |a, _| Ok(a.floats(libm::cbrt))),
    kernel("degrees", &[Float], Float, |a, _| Ok(a.floats(|angle| angle / DEGREE))).fallible(),
    kernel("radians", &[Float], Float, |a, _| Ok(a.floats(|angle| angle * DEGREE))),
    kernel("sin", &[Float], Float, |a, _| Ok(a.floats(libm::sin))),
    kernel("cos", &[Float], Float, |a, _| Ok(a.floats(libm::cos))),
    kernel("tan", &[Float], Float, |a, _| Ok(a.floats(libm::tan))),
    kernel("cot", &[Float], Float, |a, _| Ok(a.floats(|angle| 1.0 / libm::tan(angle)))).fallible(),
    kernel("asin", &[Float], Float, |a, _| Ok(a.floats(libm::asin))).fallible(),
    kernel("acos", &[Float], Float, |a, _| Ok(a.floats(libm::acos))).fallible(),
    kernel("atan", &[Float], Float, |a, _| Ok(a.floats(libm::atan))),
    rowwise("atan2", &[FLOAT; 2], FLOAT, |r| value(pack(libm::atan2(r.float(0), r.float(1)))?)),
    kernel("sinh", &[Float], Float, |a, _| Ok(a.floats(libm::sinh))).fallible(),
    kernel("cosh", &[Float], Float, |a, _| Ok(a.floats(libm::cosh))).fallible(),
    kernel("tanh", &[Float], Float, |a, _| Ok(a.floats(libm::tanh))),
    kernel("asinh", &[Float], Float, |a, _| Ok(a.floats(libm::asinh))),
    kernel("acosh", &[Float], Float, |a, _| Ok(a.floats(libm::acosh))).fallible(),
    kernel("atanh", &[Float], Float, |a, _| Ok(a.floats(libm::atanh))).fallible(),
    // Texts.
    rowwise("overlay", &[TEXT, TEXT, INT, INT], TEXT, letters::overlay).optional(1).fallible(),
    rowwise("initcap", &[TEXT], TEXT, |r| value(letters::initcap(r.text(0)))),
    rowwise("translate", &[TEXT; 3], TEXT, |r| {
        value(letters::translate(r.text(0), r.text(1), r.text(2)))
    }),
    rowwise("md5", &[TEXT], TEXT, |r| value(letters::md5(r.bytes(0)))),
    rowwise("ascii", &[TEXT], INT, |r| {
        value(r.text(0).chars().next().map_or(0, |first| first as i64))
    }),
    rowwise("chr", &[INT], TEXT, |r| value(letters::of_code(r.narrow(0))?)).fallible(),
    rowwise("to_hex", &[INT], TEXT, |r| value(format!("{:x}", r.narrow(0)))),
    rowwise("octet_length", &[TEXT], INT, |r| value(r.bytes(0).len())),
    rowwise("bit_length", &[TEXT], INT, |r| value(8 * r.bytes(0).len())),
    rowwise("quote_ident", &[TEXT], TEXT, |r| value(quotes::name(r.text(0)))),
    bound("quote_literal", |c, name, args| c.quoted(exactly(name, args)?)),
    bound("quote_nullable", |c, name, args| c.quoted_or_null(exactly(name, args)?)),
    bound("format", |c, name, args| c.format(name, args)),
    // Regular expressions.
    bound("regexp_match", |c, name, args| c.regex_search(name, args, "match_groups", &[Flags])),
    bound("regexp_split_to_array", |c, name, args| {
        c.regex_search(name, args, "match_gaps", &[Flags])
    }),
    bound("regexp_count", |c, name, args| {
        c.regex_search(name, args, "match_count", &[Whole(1), Flags])
    }),
    bound("regexp_substr", |c, name, args| {
        c.regex_search(name, args, "match_part", &[Whole(1), Whole(1), Flags, Whole(0)])
    }),
    bound("regexp_instr", |c, name, args| {
        c.regex_search(name, args, "match_place", &[Whole(1), Whole(1), Whole(0), Flags, Whole(0)])
    }),
    // Patterns.
    bound("to_number", |c, name, args| c.read_number(name, exactly(name, args)?)),
    bound("to_date", |c, name, args| c.read_time(name, exactly(name, args)?)),
    // Times.
    rowwise("make_time", &[INT, INT, FLOAT], Of(Time), |r| value(exact::time(r)?)).fallible(),
    rowwise("make_timestamp", &[INT, INT, INT, INT, INT, FLOAT], Of(LocalTimestamp), |r| {
        value(exact::timestamp(r)?)
    })
    .fallible(),
    bound("make_timestamptz", |c, name, args| c.made_instant(name, args)),
    bound("timezone", |c, name, args| {
        exactly(name, args).and_then(|[zone, time]| c.in_zone(time, zone))
    }),
];

pub(super) static INTERNAL: &[Entry] = &[
    // Numbers.
    rowwise("num_truths", &[BOOL; 2], INT, |r| {
        value((0..r.types().len()).map(|at| r.number(at)).sum::<i128>())
    })
    .variadic(),
    rowwise("whole_number", &[Number], INT, |r| value(exact::whole(r.numeric(0)?)?)).fallible(),
    rowwise("round_by_row", &[Number, INT], Of(Numeric(0)), |r| {
        value(r.numeric(0)?.rounded(Rounding::Nearest, i16::try_from(r.number(1)).ok()?.into())?)
    })
    .fallible(),
    rowwise("trunc_by_row", &[Number, INT], Of(Numeric(0)), |r| {
        value(r.numeric(0)?.rounded(Rounding::TowardZero, i16::try_from(r.number(1)).ok()?.into())?)
    })
    .fallible(),
    rowwise("numeric_power", &[Number, INT], Of(Quotient(Choice::QUOTIENT_SCALE)), |r| {
        value(r.numeric(0)?.raised(r.narrow(1))?)
    })
    .fallible(),
    rowwise("postgres_text", &[Param::Item], TEXT, |r| casts::compound(r, Text, 0)),
    // The 15 digits that each float holds.
    kernel("reliable_digits", &[Float], Float, |a, _| {
        Ok(a.floats(|all| {
            format!("{all:.14e}").parse().ok().filter(|few: &f64| few.is_finite()).unwrap_or(all)
        }))
    }),
    // Texts.
    rowwise("quote_text", &[TEXT], TEXT, |r| value(quotes::literal(r.text(0)))),
    rowwise("fill_template", &[TEXT; 2], TEXT, template::fill).variadic().nulls_from(1).fallible(),
    // Regular expressions.
    rowwise("match_groups", &[TEXT; 2], TEXTS, groups::first).fallible(),
    rowwise("match_gaps", &[TEXT; 2], TEXTS, groups::split),
    rowwise("match_count", &[TEXT, TEXT, INT], INT, groups::how_many).fallible(),
    rowwise("match_part", &[TEXT, TEXT, INT, INT, INT], TEXT, groups::part).fallible(),
    rowwise("match_place", &[TEXT, TEXT, INT, INT, INT, INT], INT, groups::place).fallible(),
    // Patterns. The compiler checks the types, which vary.
    kernel("number_to_char", &[], Text, number::to_text).fallible(),
    kernel("time_to_char", &[], Text, time::to_text).fallible(),
    kernel("interval_to_char", &[], Text, time::span_to_text).fallible(),
    kernel("text_to_number", &[], Numeric(0), number::of_text).fallible(),
    kernel("text_to_date", &[], Date, time::of_text).fallible(),
    kernel("text_to_timestamp", &[], Timestamp, time::of_text).fallible(),
    // The arguments of aggregates.
    rowwise("list_entry", &[], TEXT, packed::entry).nulls_from(0),
    rowwise("float_pair", &[FLOAT; 2], Of(Uuid), |r| value(packed::pair(r))),
];
