//! Compiles calls by the names of functions.

use cortado_types::Type;
use sqlparser::ast::{Expr, Function as Call};

use crate::aggregate::AggregateKind;
use crate::call::{exactly, optional, plain_arguments};
use crate::compile::{Compiled, Compiler};
use crate::function::{FloatFunction, Function, Rounding, Side};
use crate::program::{Arithmetic, DatePart, Op};
use crate::suggestion::nearest;
use crate::unit;

/// The names that an error can suggest.
const NAMES: &str = "abs ceil ceiling coalesce concat concat_ws contains date date_bin date_diff date_part date_trunc \
    day dayname dayofweek dayofyear div ends_with epoch exp floor greatest half hour if ifnull isodow isoyear least left \
    length ln log log10 log2 lower lpad ltrim make_date microsecond millisecond minute mod month monthname nullif power \
    quarter regexp_extract regexp_full_match regexp_like regexp_matches regexp_replace repeat replace reverse right round \
    rpad rtrim second sign split_part sqrt starts_with strftime strpos strptime substring time time_bucket to_char \
    to_timestamp trim trunc upper week year year_half year_month";

/// Functions whose result would differ between nodes and between attempts.
const VOLATILE: &str = "now today current_date current_time current_timestamp localtime localtimestamp random uuid \
    gen_random_uuid";

/// Aggregates of other databases. They are no slips of the pen, so they get no suggestion.
const UNSUPPORTED: &str =
    "array_agg corr covar_pop covar_samp group_concat json_agg list mode string_agg";

impl Compiler<'_> {
    /// Compiles a call.
    pub(super) fn function(&mut self, call: &Call) -> Compiled {
        let name = call.name.to_string().to_ascii_lowercase();
        let name = name.as_str();
        if VOLATILE.split(' ').any(|volatile| volatile == name) {
            return Err(format!(
                "'{name}' is not supported, because a result must be the same whenever it is computed; write the \
                 value, or pass it as a parameter"
            ));
        }
        let is_known = || !self.is_query() || NAMES.split(' ').any(|known| known == name);
        let args = &plain_arguments(call)
            .map_err(|why| if is_known() { why } else { self.unknown(name) })?[..];
        match name {
            "coalesce" => self.coalesce(args),
            "nullif" => self.null_if(exactly(name, args)?),
            "greatest" => self.extreme(Function::Greatest, args),
            "least" => self.extreme(Function::Least, args),
            "abs" => self.absolute(exactly(name, args)?),
            "round" => self.round(name, Rounding::Nearest, args),
            "sqrt" => self.float_call(name, FloatFunction::SquareRoot, args),
            "ln" => self.float_call(name, FloatFunction::Logarithm, args),
            "exp" => self.float_call(name, FloatFunction::Exponential, args),
            "upper" => self.text_call(name, Function::Upper, args),
            "lower" => self.text_call(name, Function::Lower, args),
            "length" => self.text_call(name, Function::Length, args),
            "replace" => self.text_call(name, Function::Replace, args),
            "left" => self.text_call(name, Function::Left, args),
            "right" => self.text_call(name, Function::Right, args),
            "ltrim" => self.trim_call(name, Side::Start, args),
            "rtrim" => self.trim_call(name, Side::End, args),
            "concat" => self.concat(args),
            "date_trunc" => self.truncate(args),
            "date_diff" => self.difference(exactly(name, args)?),
            "date_part" => self.named_part(exactly(name, args)?),
            "year_month" | "year_half" | "date" | "time" => self.part(name, exactly(name, args)?),
            _ if unit::part(name).is_some() => self.extract(name, exactly::<1>(name, args)?[0]),
            _ if AggregateKind::named(name).is_some() => {
                Err(format!("'{name}' belongs into 'aggregates'"))
            }
            _ => self.newer_function(name, args),
        }
    }

    /// Compiles a call that needs rules 2.
    fn newer_function(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        self.newer(name);
        match name {
            "if" => self.either(exactly(name, args)?),
            "ifnull" => self.coalesce(&exactly::<2>(name, args)?),
            "sign" => self.sign(exactly(name, args)?),
            "trunc" => self.round(name, Rounding::TowardZero, args),
            "ceiling" => self.round(name, Rounding::Ceiling, &exactly::<1>(name, args)?),
            "mod" => {
                exactly(name, args).and_then(|[l, r]| self.calculation(Arithmetic::Remainder, l, r))
            }
            "div" => self.quotient(name, exactly(name, args)?),
            "power" | "pow" => self.power(name, exactly(name, args)?),
            "log" => self.logarithm(args),
            "log10" => self.float_call(name, FloatFunction::Logarithm10, args),
            "log2" => self.float_call(name, FloatFunction::Logarithm2, args),
            "char_length" | "character_length" => self.text_call(name, Function::Length, args),
            "btrim" => self.trim_call(name, Side::Both, args),
            "concat_ws" => self.separated(args),
            "strpos" | "instr" => self.text_call(name, Function::Position, args),
            "starts_with" => self.text_call(name, Function::Has(Side::Start), args),
            "ends_with" => self.text_call(name, Function::Has(Side::End), args),
            "contains" => self.text_call(name, Function::Has(Side::Both), args),
            "split_part" => self.text_call(name, Function::SplitPart, args),
            "lpad" => self.text_call(name, Function::Pad(Side::Start), args),
            "rpad" => self.text_call(name, Function::Pad(Side::End), args),
            "repeat" => self.text_call(name, Function::Repeat, args),
            "reverse" => self.text_call(name, Function::Reverse, args),
            "regexp_matches" | "regexp_like" => self.regex_matches(name, args, false),
            "regexp_full_match" => self.regex_matches(name, args, true),
            "regexp_extract" => self.regex_extract(name, args),
            "regexp_replace" => self.regex_replace(name, args),
            "datediff" => self.difference(exactly(name, args)?),
            "date_bin" | "time_bucket" => self.bin(name, args),
            "make_date" => self.make_date(exactly(name, args)?),
            "to_timestamp" => self.seconds_to_timestamp(exactly(name, args)?),
            "strftime" | "to_char" => self.time_to_text(name, args),
            "strptime" => self.text_to_time(exactly(name, args)?),
            "dayname" => self.written(name, exactly::<1>(name, args)?[0], "%A"),
            "monthname" => self.written(name, exactly::<1>(name, args)?[0], "%B"),
            _ => Err(self.unknown(name)),
        }
    }

    fn unknown(&self, name: &str) -> String {
        if UNSUPPORTED.split(' ').any(|known| known == name) {
            return format!(
                "the aggregate '{name}' is not supported; docs/reference/functions.md lists all aggregates"
            );
        }
        let more = self.names.as_ref().map(|names| names.functions()).unwrap_or_default();
        match nearest(name, NAMES.split(' ').chain(more)) {
            Some(near) => format!("unknown function '{name}'; did you mean '{near}'?"),
            None => format!(
                "unknown function '{name}'; docs/reference/functions.md lists all functions"
            ),
        }
    }

    fn trim_call(&mut self, name: &str, side: Side, args: &[&Expr]) -> Compiled {
        let ([text], [characters]) = optional(name, args)?;
        self.trim(name, side, text, characters)
    }

    /// Compiles `date_part('part', x)`.
    fn named_part(&mut self, [part, value]: [&Expr; 2]) -> Compiled {
        match self.known_text(part, "part of a time")? {
            Some(part) => self.extract(&part, value),
            None => Ok(self.null(Type::Int)),
        }
    }

    /// Compiles `year_month(x)`, `year_half(x)`, `date(x)` and `time(x)`.
    fn part(&mut self, name: &str, [arg]: [&Expr; 1]) -> Compiled {
        let node = self.argument(arg, Type::Timestamp)?;
        match (name, self.ty(node)) {
            ("year_month", Type::Date | Type::Timestamp) => {
                Ok(self.date_part(DatePart::YearMonth, Type::YearMonth, node))
            }
            ("year_half", Type::Date | Type::Timestamp) => {
                Ok(self.date_part(DatePart::YearHalf, Type::YearHalf, node))
            }
            ("date", Type::Timestamp) => {
                Ok(self.node(Op::DateOf(node), Type::Date, &[node], false))
            }
            ("date", Type::Date | Type::Text) => {
                self.newer("date of a date or a text");
                self.convert(node, Type::Date)
            }
            ("time", Type::Timestamp) => {
                Ok(self.node(Op::TimeOf(node), Type::Time, &[node], false))
            }
            (_, ty) => Err(format!("'{name}' can't be applied to {ty:#}; expected a timestamp")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Program;

    #[test]
    fn every_suggested_name_is_known() {
        for name in NAMES.split(' ') {
            let program = &mut Program::default();
            let mut compiler = Compiler { table: "t", columns: &[], program, names: None };
            let call = crate::parse_sql(&format!("{name}(null)")).unwrap();
            let message = compiler.expression(&call).err().unwrap_or_default();
            assert!(!message.contains("unknown function"), "{message}");
        }
    }
}
