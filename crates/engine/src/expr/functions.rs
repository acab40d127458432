//! Compiles calls by the names of functions.

use sqlparser::ast::{Expr, Function as Call};

use super::aggregate::AggregateKind;
use super::call::{FUNCTIONS, plain_arguments, text_literal};
use super::compile::{Compiled, Compiler};
use super::function::{FloatFunction, Function, Side};
use super::program::{DatePart, Op};
use crate::types::Type;

impl Compiler<'_> {
    /// Compiles a call.
    pub(super) fn function(&mut self, call: &Call) -> Compiled {
        let name = call.name.to_string().to_ascii_lowercase();
        let name = name.as_str();
        let args = plain_arguments(call)?;
        match name {
            "coalesce" => self.coalesce(&args),
            "nullif" => self.null_if(&args),
            "greatest" => self.extreme(Function::Greatest, &args),
            "least" => self.extreme(Function::Least, &args),
            "abs" => self.absolute(&args),
            "round" => self.round(&args),
            "sqrt" => self.float_call(name, FloatFunction::SquareRoot, &args),
            "ln" => self.float_call(name, FloatFunction::Logarithm, &args),
            "exp" => self.float_call(name, FloatFunction::Exponential, &args),
            "upper" => self.text_call(name, Function::Upper, &args, (1, 0)),
            "lower" => self.text_call(name, Function::Lower, &args, (1, 0)),
            "length" => self.text_call(name, Function::Length, &args, (1, 0)),
            "replace" => self.text_call(name, Function::Replace, &args, (3, 0)),
            "left" => self.text_call(name, Function::Left, &args, (1, 1)),
            "right" => self.text_call(name, Function::Right, &args, (1, 1)),
            "ltrim" | "rtrim" => {
                let side = if name == "ltrim" { Side::Start } else { Side::End };
                match args[..] {
                    [text] => self.trim(name, side, text, None),
                    [text, characters] => self.trim(name, side, text, Some(characters)),
                    _ => Err(format!("'{name}' takes 1 or 2 arguments, found {}", args.len())),
                }
            }
            "concat" => self.concat(&args),
            "date_trunc" => self.truncate(&args),
            "date_diff" => self.difference(&args),
            "date_part" => match args[..] {
                [part, value] => self.extract(text_literal(part).unwrap_or_default(), value),
                _ => Err(format!("'date_part' takes 2 arguments, found {}", args.len())),
            },
            _ if AggregateKind::named(name).is_some() => {
                Err(format!("'{name}' belongs into 'aggregates'"))
            }
            _ => self.part(name, &args),
        }
    }

    /// Compiles `year(x)` and the like.
    fn part(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let known = matches!(name, "year_month" | "year_half" | "date" | "time");
        if !known && super::unit::part(name).is_none() {
            return Err(format!("unknown function '{name}'; expected one of: {FUNCTIONS}"));
        }
        let [arg] = args[..] else {
            return Err(format!("'{name}' takes 1 argument, found {}", args.len()));
        };
        if !known {
            return self.extract(name, arg);
        }
        let node = self.expression(arg)?;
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
            ("time", Type::Timestamp) => {
                Ok(self.node(Op::TimeOf(node), Type::Time, &[node], false))
            }
            (_, ty) => Err(format!("'{name}' can't be applied to {ty}; expected a timestamp")),
        }
    }
}
