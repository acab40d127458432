//! Compiles functions of dates and times, and their arithmetic.

use sqlparser::ast::{BinaryOperator, Expr, Interval as IntervalExpr};

use super::{Compiled, Compiler};
use crate::expr::call::text_literal;
use crate::expr::function::{ClockPart, Function, Interval, Unit};
use crate::expr::program::{Arithmetic, DatePart, NodeId, Op};
use crate::expr::unit::{self, PARTS, Part, UNITS};
use crate::time_format::TimeFormat;
use crate::types::Type;

/// Fractional digits of seconds since 1970.
const EPOCH_SCALE: u8 = 9;

impl Compiler<'_> {
    /// Compiles `extract(part from x)`, `date_part('part', x)` and `part(x)`.
    pub(in crate::expr) fn extract(&mut self, name: &str, from: &Expr) -> Compiled {
        let part = unit::part(name)
            .ok_or_else(|| format!("there is no part '{name}' of a time; expected {PARTS}"))?;
        let node = self.expression(from)?;
        let wrong = |ty| Err(format!("'{name}' can't be applied to {ty}; expected a timestamp"));
        match (part, self.ty(node)) {
            (Part::Date(part), Type::Date | Type::Timestamp) => {
                Ok(self.date_part(part, Type::Int, node))
            }
            (Part::Clock(part), Type::Timestamp | Type::Time) => Ok(self.clock_part(part, node)),
            (Part::Epoch, Type::Date | Type::Timestamp) => {
                let node = self.as_timestamp(node);
                let op = Op::Call(Function::Epoch, [node].into());
                Ok(self.node(op, Type::Decimal(EPOCH_SCALE), &[node], false))
            }
            (_, ty) => wrong(ty),
        }
    }

    /// A part of the day of a date or timestamp.
    pub(in crate::expr) fn date_part(&mut self, part: DatePart, ty: Type, node: NodeId) -> NodeId {
        let date = match self.ty(node) {
            Type::Timestamp => self.node(Op::DateOf(node), Type::Date, &[node], false),
            _ => node,
        };
        self.node(Op::DatePart(part, date), ty, &[date], false)
    }

    fn clock_part(&mut self, part: ClockPart, node: NodeId) -> NodeId {
        let time = match self.ty(node) {
            Type::Timestamp => self.node(Op::TimeOf(node), Type::Time, &[node], false),
            _ => node,
        };
        self.node(Op::Call(Function::Clock(part), [time].into()), Type::Int, &[time], false)
    }

    /// A date as the timestamp of its start.
    pub(in crate::expr) fn as_timestamp(&mut self, node: NodeId) -> NodeId {
        match self.ty(node) {
            Type::Date => {
                let op = Op::Call(Function::Midnight, [node].into());
                self.node(op, Type::Timestamp, &[node], false)
            }
            _ => node,
        }
    }

    /// Compiles an argument that must be a date or a timestamp, as a timestamp.
    fn moment(&mut self, name: &str, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Date | Type::Timestamp => Ok(self.as_timestamp(node)),
            ty => Err(format!("'{name}' can't be applied to {ty}; expected a date or timestamp")),
        }
    }

    /// Compiles `date_trunc('unit', x)`.
    pub(in crate::expr) fn truncate(&mut self, args: &[&Expr]) -> Compiled {
        let [name, value] = args[..] else {
            return Err(format!("'date_trunc' takes 2 arguments, found {}", args.len()));
        };
        let unit = unit_literal(name)?;
        let node = self.moment("date_trunc", value)?;
        let op = Op::Call(Function::Truncate(unit), [node].into());
        // A week can begin before the first year.
        Ok(self.node(op, Type::Timestamp, &[node], unit == Unit::Week))
    }

    /// Compiles `x at time zone 'Europe/Madrid'`.
    pub(in crate::expr) fn in_zone(&mut self, time: &Expr, zone: &Expr) -> Compiled {
        let name = text_literal(zone).ok_or_else(|| {
            format!("{zone} is no time zone; expected a text such as 'Europe/Madrid'")
        })?;
        TimeFormat::Iso.zone(name)?;
        let (time, zone) = (self.expression(time)?, self.expression(zone)?);
        if self.ty(time) != Type::Timestamp {
            return Err(format!(
                "'at time zone' can't be applied to {}; expected a timestamp",
                self.ty(time)
            ));
        }
        if matches!(self.program.nodes[time].op, Op::Call(Function::InZone, _)) {
            return Err("'at time zone' takes a time in UTC, and this is a local one; say it once, and give \
                        the column a `zone` if its times are local"
                .to_owned());
        }
        let op = Op::Call(Function::InZone, [time, zone].into());
        Ok(self.node(op, Type::Timestamp, &[time, zone], true))
    }

    /// Compiles `date_diff('unit', start, end)`.
    pub(in crate::expr) fn difference(&mut self, args: &[&Expr]) -> Compiled {
        let [name, start, end] = args[..] else {
            return Err(format!("'date_diff' takes 3 arguments, found {}", args.len()));
        };
        let unit = unit_literal(name)?;
        if unit == Unit::Week {
            let message = "'date_diff' can't count weeks, which databases count in different ways; \
                           expected for example date_diff('day', start, end) / 7";
            return Err(message.to_owned());
        }
        let start = self.moment("date_diff", start)?;
        let end = self.moment("date_diff", end)?;
        let op = Op::Call(Function::Difference(unit), [start, end].into());
        Ok(self.node(op, Type::Int, &[start, end], false))
    }

    /// Compiles `x + interval '1 day'` and the like; `None` if there is no interval.
    pub(in crate::expr) fn shifted(
        &mut self,
        left: &Expr,
        op: &BinaryOperator,
        right: &Expr,
    ) -> Result<Option<NodeId>, String> {
        let (time, interval) = match (left, op, right) {
            (time, BinaryOperator::Plus, Expr::Interval(interval))
            | (Expr::Interval(interval), BinaryOperator::Plus, time) => {
                (time, read_interval(interval)?)
            }
            (time, BinaryOperator::Minus, Expr::Interval(interval)) => {
                (time, read_interval(interval)?.negated())
            }
            _ => return Ok(None),
        };
        let node = self.moment("interval", time)?;
        let op = Op::Call(Function::Shift(interval), [node].into());
        Ok(Some(self.node(op, Type::Timestamp, &[node], true)))
    }

    /// Compiles sums and differences with dates: a date and days, or two dates.
    pub(in crate::expr) fn date_arithmetic(
        &mut self,
        op: Arithmetic,
        l: NodeId,
        r: NodeId,
    ) -> Compiled {
        let (day, days) = match (op, self.ty(l), self.ty(r)) {
            (Arithmetic::Subtract, Type::Date, Type::Date) => {
                return Ok(self.node(Op::Arithmetic(op, l, r), Type::Int, &[l, r], false));
            }
            (Arithmetic::Add, Type::Date, Type::Int) => (l, r),
            (Arithmetic::Add, Type::Int, Type::Date) => (r, l),
            (Arithmetic::Subtract, Type::Date, Type::Int) => {
                let zero = self.node(Op::Number(0), Type::Int, &[], false);
                let negated = Op::Arithmetic(Arithmetic::Subtract, zero, r);
                (l, self.node(negated, Type::Int, &[r], true))
            }
            (Arithmetic::Subtract, Type::Timestamp | Type::Date, Type::Timestamp | Type::Date) => {
                return Err(
                    "the difference of timestamps needs a unit, as in date_diff('second', \
                            start, end)"
                        .to_owned(),
                );
            }
            (_, l, r) => {
                return Err(format!("{l} and {r} can't be calculated with; expected numbers"));
            }
        };
        let op = Op::Call(Function::AddDays, [day, days].into());
        Ok(self.node(op, Type::Date, &[day, days], true))
    }
}

fn unit_literal(expr: &Expr) -> Result<Unit, String> {
    let unit = text_literal(expr).and_then(unit::unit);
    unit.ok_or_else(|| format!("{expr} is no unit of time; expected one of the texts {UNITS}"))
}

fn read_interval(interval: &IntervalExpr) -> Result<Interval, String> {
    let wrong = || {
        format!(
            "'{interval}' is not supported; expected for example interval '1 month 2 days' or interval 90 day"
        )
    };
    let unit = match &interval.leading_field {
        Some(field) => Some(unit::unit(&field.to_string()).ok_or_else(wrong)?),
        None => None,
    };
    let text = match &*interval.value {
        Expr::Value(value) => value.value.to_string(),
        other => other.to_string(),
    };
    let text = text.trim_matches('\'');
    let supported = interval.last_field.is_none() && interval.leading_precision.is_none();
    let read = if supported { unit::interval(text, unit) } else { None };
    read.ok_or_else(wrong)
}
