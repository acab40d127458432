//! Compiles the arithmetic and the functions of intervals.

use cortado_types::Type::{self, Date, Interval, LocalTimestamp, Time, Timestamp};
use cortado_types::wire::Cell;
use cortado_types::{Choice, interval};
use sqlparser::ast::{Expr, Function as Call, FunctionArg, FunctionArgExpr};

use super::rows::row_fields;
use super::{Compiled, Compiler};
use crate::call::{argument_list, optional};
use crate::error::CompileError;
use crate::function::{ClockPart, Function, Unit};
use crate::program::Arithmetic::{self, Add, Divide, Multiply, Subtract};
use crate::program::NodeId;
use crate::unit::{self, Extracted};

/// The arguments of `make_interval`.
const UNITS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];

impl Compiler<'_> {
    /// A calculation that takes or gives an interval; `None` for any other.
    pub(super) fn interval_arithmetic(
        &mut self,
        op: Arithmetic,
        l: NodeId,
        r: NodeId,
    ) -> Result<Option<NodeId>, CompileError> {
        if !self.program.is_corrected() {
            return Ok(None);
        }
        let (l, r) = (self.operand_beside(op, l, r)?, self.operand_beside(op, r, l)?);
        let calculated = match (op, self.ty(l), self.ty(r)) {
            (Multiply, Interval, _) => self.invoke_as("*", "interval_times", &[l, r]),
            (Divide, Interval, _) => self.invoke_as("/", "interval_divided", &[l, r]),
            (Add, Interval, Interval) => self.invoke("interval_plus", &[l, r]),
            (Add, Time, Interval) => self.invoke("time_plus", &[l, r]),
            (Add, Date | Timestamp | LocalTimestamp, Interval) => self.shift(l, r),
            (Multiply, _, Interval)
            | (Add, Interval, _)
            | (Add, Time, Date | Timestamp | LocalTimestamp) => self.arithmetic(op, r, l),
            (Subtract, _, Interval) => {
                self.invoke("interval_negated", &[r]).and_then(|r| self.arithmetic(Add, l, r))
            }
            (Add | Subtract, Date | Timestamp | LocalTimestamp, Time)
            | (Subtract, Interval, Time) => {
                self.convert(r, Interval).and_then(|r| self.arithmetic(op, l, r))
            }
            (Subtract, Time, Time) => {
                self.convert(l, Interval).and_then(|l| self.arithmetic(op, l, r))
            }
            (Subtract, one, other) if one.is_timestamp() || other.is_timestamp() => {
                self.invoke_as("-", "timestamp_minus", &[l, r])
            }
            (Subtract, Date, Date) => self.date_arithmetic(op, l, r),
            _ => return Ok(None),
        };
        calculated.map(Some)
    }

    /// Gives a type to a literal or a parameter that is added to a time or an interval, or taken from one.
    fn operand_beside(&mut self, op: Arithmetic, node: NodeId, other: NodeId) -> Compiled {
        let is_such = |ty: Type| matches!(self.program.literal(node), Some(Cell::Text(text)) if ty.read(text, &jiff::tz::TimeZone::UTC).is_some());
        let ty = match (op, self.ty(other)) {
            _ if !self.is_untyped(node) => return Ok(node),
            (Subtract, Date) if is_such(Date) => Date,
            (Subtract, ty @ (Timestamp | LocalTimestamp | Time))
                if is_such(ty) || !is_such(Interval) =>
            {
                ty
            }
            (Add | Subtract, Interval) if !is_such(Interval) => Timestamp,
            (Add | Subtract, Timestamp | LocalTimestamp | Time | Interval) => Interval,
            _ => return Ok(node),
        };
        self.coerce("+", node, ty)
    }

    fn shift(&mut self, time: NodeId, by: NodeId) -> Compiled {
        let time = self.as_local(time);
        if let Some(Cell::Text(bytes)) = self.program.literal(by)
            && let Some(known) = interval::Interval::decode(bytes)
        {
            return self.moved_by(time, known);
        }
        self.invoke("timestamp_plus", &[time, by])
    }

    /// Compiles `extract` of an interval.
    pub(super) fn interval_part(&mut self, name: &str, part: Extracted, node: NodeId) -> Compiled {
        let node = self.convert(node, Interval)?;
        let scale = match part {
            Extracted::Epoch => {
                let seconds = self.invoke_as(name, "interval_epoch", &[node])?;
                return self.shown_epoch(seconds, Interval);
            }
            Extracted::Clock(ClockPart::Second) => 6,
            Extracted::Clock(ClockPart::Millisecond) => 3,
            _ if unit::unit(name).is_some_and(|unit| unit != Unit::Week) => 0,
            _ => {
                return Err(format!(
                    "an interval has no part '{name}'; its length in seconds is its epoch"
                )
                .into());
            }
        };
        let name = self.text_literal(name);
        let number = self.invoke("interval_part", &[node, name])?;
        if self.program.has(Choice::Functions) {
            return Ok(self.call(Function::Relabel, Type::Decimal(scale), &[number], false));
        }
        let unit = self.integer(10_i64.pow(scale.into()));
        Ok(self.call(Function::Quotient, Type::Int, &[number, unit], false))
    }

    /// Compiles `age(end, start)`, and `age(start)`, which ends at today's midnight.
    pub(crate) fn age(&mut self, args: &[&Expr]) -> Compiled {
        let (_, [start]) = optional::<1, 1>("age", args)?;
        let mut ends =
            Vec::from_iter(start.is_none().then(|| self.now("age", &[], Date)).transpose()?);
        for arg in args {
            ends.push(self.moment_by("age", arg, Self::as_local)?);
        }
        let ends = [self.convert(ends[0], LocalTimestamp)?, self.convert(ends[1], LocalTimestamp)?];
        self.invoke_as("age", "timestamp_age", &ends)
    }

    /// Compiles `make_interval(1, days => 2)`.
    pub(super) fn make_interval(&mut self, call: &Call) -> Compiled {
        let wrong = || {
            format!(
                "'{call}' is no call of make_interval, which takes each of {} once",
                UNITS.join(", ")
            )
        };
        let (Some(args), None, None) = (argument_list(call), &call.filter, &call.over) else {
            return Err(wrong().into());
        };
        let mut given = [None; UNITS.len()];
        for (at, arg) in args.iter().enumerate() {
            let (at, expr) = match arg {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => (Some(at), expr),
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(expr), operator: _ } => {
                    (UNITS.iter().position(|unit| name.value.eq_ignore_ascii_case(unit)), expr)
                }
                _ => return Err(wrong().into()),
            };
            *at.and_then(|at| given.get_mut(at)).filter(|own| own.is_none()).ok_or_else(wrong)? =
                Some(self.expression(expr)?);
        }
        let zero = self.integer(0);
        self.invoke("make_interval", &given.map(|node| node.unwrap_or(zero)))
    }

    /// Compiles `(start, end) OVERLAPS (start, length)`.
    pub(super) fn overlaps(&mut self, spans: [&Expr; 2]) -> Compiled {
        let mut ends = Vec::new();
        for span in spans {
            let [start, end] = self.arguments(&row_fields(span).unwrap_or_default())?[..] else {
                return Err(format!(
                    "{span} is no span of time; expected (start, end) or (start, interval)"
                )
                .into());
            };
            let end =
                if self.ty(end) == Interval { self.arithmetic(Add, start, end)? } else { end };
            ends.extend([start, end]);
        }
        let ty = Some(self.common_type(&ends)?)
            .filter(|ty| matches!(ty, Date | LocalTimestamp | Time))
            .unwrap_or(Timestamp);
        for node in &mut ends {
            *node = self.coerce("OVERLAPS", *node, ty)?;
        }
        self.invoke("overlaps", &ends)
    }
}
