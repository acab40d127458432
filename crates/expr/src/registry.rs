//! The functions of one row. The compiler, its suggestions and the completion of the prompt read this table, and a
//! test compares it with `docs/reference/functions.md`.

mod compound;
mod entry;
mod everyday;

use cortado_types::Type::{self, Bool, Date, Float, Int, LocalTimestamp, Text, Time, Timestamp};

pub(crate) use self::entry::Form;
use self::entry::{Entry, bound, kernel, syntax};
use crate::call::exactly;
use crate::compile::sets;
use crate::error::CompileError;
use crate::function::Side::{Both, End, Start};
use crate::function::{Function, Rounding, Scalar};
use crate::kernels::{dates, numbers, searches, texts};
use crate::program::{Arithmetic, Op};
use crate::signature::{Param, Signature};

/// The functions of all languages. Each entry begins with the names of its function. A view stores the first one.
static ENTRIES: &[Entry] = &[
    // Choices.
    bound("coalesce", |c, _, args| c.coalesce(args)),
    bound("ifnull", |c, name, args| c.coalesce(&exactly::<2>(name, args)?)),
    bound("nullif", |c, name, args| c.null_if(exactly(name, args)?)),
    bound("if", |c, name, args| c.either(exactly(name, args)?)),
    bound("greatest", |c, _, args| c.extreme(Function::Greatest, args)),
    bound("least", |c, _, args| c.extreme(Function::Least, args)),
    // Numbers.
    syntax("ceil floor"),
    bound("abs", |c, name, args| c.absolute(exactly(name, args)?)),
    bound("sign", |c, name, args| c.sign(exactly(name, args)?)),
    bound("round", |c, name, args| c.round(name, Rounding::Nearest, args)),
    bound("trunc", |c, name, args| c.round(name, Rounding::TowardZero, args)),
    bound("ceiling", |c, name, args| c.round(name, Rounding::Ceiling, &exactly::<1>(name, args)?)),
    bound("mod", |c, name, args| {
        exactly(name, args).and_then(|[l, r]| c.calculation(Arithmetic::Remainder, l, r))
    }),
    bound("div", |c, name, args| c.quotient(name, exactly(name, args)?)),
    bound("log", |c, _, args| c.logarithm(args)),
    kernel("power pow", &[Float, Float], Float, |a, _| Ok(numbers::power(a.take(), a.rows)))
        .fallible(),
    kernel("rint", &[Float], Float, |a, _| Ok(a.floats(libm::rint))),
    kernel("sqrt", &[Float], Float, |a, _| Ok(a.floats(libm::sqrt))).fallible(),
    kernel("exp", &[Float], Float, |a, _| Ok(a.floats(libm::exp))).fallible(),
    kernel("ln", &[Float], Float, |a, _| Ok(a.floats(libm::log))).fallible(),
    kernel("log10", &[Float], Float, |a, _| Ok(a.floats(libm::log10))).fallible(),
    kernel("log2", &[Float], Float, |a, _| Ok(a.floats(libm::log2))).fallible(),
    // Texts.
    syntax("position substr substring trim"),
    bound("ltrim", |c, name, args| c.trim_call(name, Start, args)),
    bound("rtrim", |c, name, args| c.trim_call(name, End, args)),
    bound("btrim", |c, name, args| c.trim_call(name, Both, args)),
    bound("concat", |c, _, args| c.concat(args)),
    bound("concat_ws", |c, _, args| c.separated(args)),
    kernel("upper", &[Text], Text, |a, out| texts::change_case(true, a, out)),
    kernel("lower", &[Text], Text, |a, out| texts::change_case(false, a, out)),
    kernel("length char_length character_length", &[Text], Int, |a, _| Ok(texts::length(a))),
    kernel("replace", &[Text, Text, Text], Text, texts::replace),
    kernel("repeat", &[Text, Int], Text, texts::repeat),
    kernel("reverse", &[Text], Text, texts::reverse),
    kernel("left", &[Text, Int], Text, |a, _| texts::end_of_text(Start, a)),
    kernel("right", &[Text, Int], Text, |a, _| texts::end_of_text(End, a)),
    kernel("lpad", &[Text, Int, Text], Text, |a, out| texts::pad(Start, a, out))
        .last_defaults_to(" "),
    kernel("rpad", &[Text, Int, Text], Text, |a, out| texts::pad(End, a, out))
        .last_defaults_to(" "),
    // Searches.
    kernel("strpos instr", &[Text, Text], Int, |a, _| Ok(searches::position(a))),
    kernel("starts_with", &[Text, Text], Bool, |a, _| Ok(searches::has(Start, a))),
    kernel("ends_with", &[Text, Text], Bool, |a, _| Ok(searches::has(End, a))),
    kernel("contains", &[Text, Text], Bool, |a, _| Ok(searches::has(Both, a))),
    kernel("split_part", &[Text, Text, Int], Text, |a, _| searches::split_part(a))
        .fallible_unless(|last| matches!(last, Op::Number(part) if *part != 0)),
    bound("regexp_matches regexp_like", |c, name, args| c.regex_matches(name, args, false)),
    bound("regexp_full_match", |c, name, args| c.regex_matches(name, args, true)),
    bound("regexp_extract", |c, name, args| c.regex_extract(name, args)),
    bound("regexp_replace", |c, name, args| c.regex_replace(name, args)),
    // Times.
    syntax("extract"),
    bound(PARTS, |c, name, args| c.extract(name, exactly::<1>(name, args)?[0])),
    bound("year_month year_half date time", |c, name, args| c.part(name, exactly(name, args)?)),
    bound("date_part", |c, name, args| c.named_part(exactly(name, args)?)),
    bound("date_trunc", |c, _, args| c.truncate(args)),
    bound("date_diff datediff", |c, name, args| c.difference(exactly(name, args)?)),
    bound("date_bin time_bucket", |c, name, args| c.bin(name, args)),
    bound("to_timestamp", |c, name, args| c.any_to_timestamp(name, args)),
    bound("to_char", |c, name, args| c.patterned(name, args)),
    bound("strftime", |c, name, args| c.time_to_text(name, args)),
    bound("strptime", |c, name, args| c.text_to_time(exactly(name, args)?)),
    bound("dayname", |c, name, args| c.written(name, exactly::<1>(name, args)?[0], "%A")),
    bound("monthname", |c, name, args| c.written(name, exactly::<1>(name, args)?[0], "%B")),
    kernel("make_date", &[Int, Int, Int], Date, |a, _| Ok(dates::make(a.take(), a.rows)))
        .fallible(),
    // The session.
    bound("now current_timestamp transaction_timestamp", |c, name, args| {
        c.now(name, args, Timestamp)
    }),
    bound("current_date today", |c, name, args| c.now(name, args, Date)),
    bound("localtimestamp", |c, name, args| c.now(name, args, LocalTimestamp)),
    bound("localtime", |c, name, args| c.now(name, args, Time)),
    bound("current_user session_user user", |c, name, args| {
        c.fact(name, args, |context| context.user)
    }),
    bound("current_database current_catalog", |c, name, args| {
        c.fact(name, args, |_| "cortado".into())
    }),
    bound("current_schema", |c, name, args| c.current_schema(name, args)),
    bound("token_subject", |c, name, args| c.subject(name, args)),
    bound("version", |c, name, args| {
        c.fact(name, args, |mut context| {
            format!("PostgreSQL {}", context.variables.remove("server_version").unwrap_or_default())
        })
    }),
    bound("current_setting", |c, name, args| c.setting(name, exactly(name, args)?)),
];

const PARTS: &str = "year isoyear half quarter month week day dayofweek isodow dayofyear hour minute second \
                     millisecond microsecond epoch";

/// The functions that users call by their names.
fn public() -> impl Iterator<Item = &'static Entry> {
    ENTRIES.iter().chain(everyday::ENTRIES).chain(compound::entries())
}

/// These, and then the internal ones. Users write an operator or another function in their place.
fn entries() -> impl Iterator<Item = &'static Entry> {
    public().chain(everyday::INTERNAL).chain(compound::internal())
}

/// The names of all functions of one row, also of those that give sets.
pub fn function_names() -> impl Iterator<Item = &'static str> {
    public().flat_map(Entry::names).chain(sets::names())
}

impl Scalar {
    pub(crate) fn named(name: &str) -> Option<Self> {
        entries().position(|entry| entry.names().any(|known| known == name)).map(Self)
    }

    pub(crate) fn is_public(self) -> bool {
        self.0 < public().count()
    }

    pub(crate) fn name(self) -> &'static str {
        self.entry().names().next().unwrap_or_default()
    }

    pub(crate) fn entry(self) -> &'static Entry {
        entries().nth(self.0).expect("it was found there")
    }

    /// Whether the first language lacks it.
    pub(crate) fn is_newer(self) -> bool {
        self.0 >= ENTRIES.len()
    }

    /// The type of its result, which must not vary.
    pub(crate) fn gives(self) -> Type {
        match self.entry().form {
            Form::Kernel { gives, .. }
            | Form::Rowwise(Signature { gives: Param::Of(gives), .. }) => gives,
            _ => unreachable!("the type of '{}' varies", self.name()),
        }
    }
}

impl From<Scalar> for String {
    fn from(scalar: Scalar) -> Self {
        scalar.name().to_owned()
    }
}

impl TryFrom<String> for Scalar {
    type Error = CompileError;

    fn try_from(name: String) -> Result<Self, CompileError> {
        Self::named(&name).ok_or_else(|| format!("this release has no function '{name}'").into())
    }
}
