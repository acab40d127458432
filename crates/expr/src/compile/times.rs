//! Compiles functions of dates and times, and their arithmetic.

use cortado_types::Choice;
use cortado_types::Type::{self, Date, LocalTimestamp, Timestamp};
use cortado_types::calendar::{self, NANOS_PER_DAY};
use cortado_types::time_format::TimeFormat;
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::call::{exactly, optional};
use crate::error::{CompileError, inapplicable};
use crate::function::{ClockPart, Function, Interval, Rounding, Unit};
use crate::program::{Arithmetic, DatePart, NodeId, Op};
use crate::remarks::Correction;
use crate::time_pattern;
use crate::unit::{self, Extracted, PARTS, UNITS};

/// Fractional digits of seconds since 1970.
const EPOCH_SCALE: u8 = 9;
/// A bin without an origin starts at this Monday, in nanoseconds since 1970.
pub const BIN_ORIGIN: i128 = (calendar::days_from_civil(2000, 1, 3) * NANOS_PER_DAY) as i128;

/// Makes a timestamp of a date.
type FromDate<C> = fn(&mut C, NodeId) -> NodeId;

impl Compiler<'_> {
    /// Compiles `extract(part from x)`, `date_part('part', x)` and `part(x)`.
    pub(crate) fn extract(&mut self, name: &str, from: &Expr) -> Compiled {
        let part = unit::part(name)
            .ok_or_else(|| format!("there is no part '{name}' of a time; expected {PARTS}"))?;
        let node = self.argument(from, Timestamp)?;
        match (part, self.ty(node)) {
            (_, Type::Interval) | (Extracted::Epoch, Type::Time) => {
                self.interval_part(name, part, node)
            }
            (Extracted::Date(part), Date | Timestamp | LocalTimestamp) => {
                let number = self.date_part(part, Type::Int, node);
                Ok(self.divisible(number))
            }
            (Extracted::Clock(part), Timestamp | LocalTimestamp | Type::Time) => {
                let scale = match part {
                    _ if !self.program.has(Choice::Functions) => {
                        return Ok(self.clock_part(part, node));
                    }
                    ClockPart::Second => 6,
                    ClockPart::Millisecond => 3,
                    _ => 0,
                };
                let number =
                    self.clock_part(if scale > 0 { ClockPart::Microsecond } else { part }, node);
                Ok(self.call(Function::Relabel, Type::Decimal(scale), &[number], false))
            }
            (Extracted::Epoch, ty @ (Date | Timestamp | LocalTimestamp)) => {
                let node = self.as_local(node);
                let seconds =
                    self.call(Function::Epoch, Type::Decimal(EPOCH_SCALE), &[node], false);
                self.shown_epoch(seconds, ty)
            }
            (_, ty) => inapplicable(name, ty, "a timestamp"),
        }
    }

    /// Compiles `date_part('part', x)`.
    pub(crate) fn named_part(&mut self, [part, value]: [&Expr; 2]) -> Compiled {
        let node = match self.known_text(part, "part of a time")? {
            Some(part) => self.extract(&part, value)?,
            None => self.null(Type::Int),
        };
        if self.program.has(Choice::Functions) { self.float(node) } else { Ok(node) }
    }

    /// Compiles `year_month(x)`, `year_half(x)`, `date(x)` and `time(x)`.
    pub(crate) fn part(&mut self, name: &str, [arg]: [&Expr; 1]) -> Compiled {
        let node = self.argument(arg, Timestamp)?;
        match (name, self.ty(node)) {
            ("year_month", Date | Timestamp | LocalTimestamp) => {
                Ok(self.date_part(DatePart::YearMonth, Type::YearMonth, node))
            }
            ("year_half", Date | Timestamp | LocalTimestamp) => {
                Ok(self.date_part(DatePart::YearHalf, Type::YearHalf, node))
            }
            ("date", Timestamp | LocalTimestamp) => Ok(self.node(Op::DateOf(node), Date, false)),
            ("date", Date | Type::Text) => {
                self.newer("date of a date or a text");
                self.convert(node, Date)
            }
            ("time", Timestamp | LocalTimestamp) => {
                Ok(self.node(Op::TimeOf(node), Type::Time, false))
            }
            (_, ty) => inapplicable(name, ty, "a timestamp"),
        }
    }

    /// A part of the day of a date or timestamp.
    pub(crate) fn date_part(&mut self, part: DatePart, ty: Type, node: NodeId) -> NodeId {
        let date = match self.ty(node) {
            Timestamp | LocalTimestamp => self.node(Op::DateOf(node), Date, false),
            _ => node,
        };
        self.node(Op::DatePart(part, date), ty, false)
    }

    fn clock_part(&mut self, part: ClockPart, node: NodeId) -> NodeId {
        let time = match self.ty(node) {
            Timestamp | LocalTimestamp => self.node(Op::TimeOf(node), Type::Time, false),
            _ => node,
        };
        self.call(Function::Clock(part), Type::Int, &[time], false)
    }

    /// A date as the timestamp of its start.
    pub(crate) fn as_timestamp(&mut self, node: NodeId) -> NodeId {
        match self.ty(node) {
            Date => self.call(Function::Midnight, Timestamp, &[node], false),
            _ => node,
        }
    }

    /// Compiles an argument that must be a date or a timestamp, as a timestamp.
    fn moment(&mut self, name: &str, expr: &Expr) -> Compiled {
        self.moment_by(name, expr, Self::as_timestamp)
    }

    /// The same with this conversion of a date.
    pub(super) fn moment_by(
        &mut self,
        name: &str,
        expr: &Expr,
        convert: FromDate<Self>,
    ) -> Compiled {
        let node = self.argument(expr, Timestamp)?;
        self.checked_moment(name, node, convert)
    }

    fn checked_moment(&mut self, name: &str, node: NodeId, convert: FromDate<Self>) -> Compiled {
        match self.ty(node) {
            Date | Timestamp | LocalTimestamp => Ok(convert(self, node)),
            ty => inapplicable(name, ty, "a date or timestamp"),
        }
    }

    /// The null that a function of this time gives for a null argument.
    fn no_moment(&mut self, name: &str, time: &Expr, convert: FromDate<Self>) -> Compiled {
        if !self.program.has(Choice::LocalTimestamp) {
            return Ok(self.null(Timestamp));
        }
        self.moment_by(name, time, convert).map(|node| self.null(self.ty(node)))
    }

    /// Compiles `date_trunc('unit', x)` and `date_trunc('unit', x, 'zone')`.
    pub(crate) fn truncate(&mut self, args: &[&Expr]) -> Compiled {
        let ([name, value], [zone]) = optional("date_trunc", args)?;
        let Some(unit) = self.known_unit(name)? else {
            return self.no_moment("date_trunc", value, Self::as_timestamp);
        };
        let node = self.argument(value, Timestamp)?;
        if self.ty(node) == Type::Interval && zone.is_none() {
            let unit = self.expression(name)?;
            return self.invoke_as("date_trunc", "interval_trunc", &[node, unit]);
        }
        let node = self.checked_moment("date_trunc", node, Self::as_timestamp)?;
        if let Some(zone) = zone {
            self.newer("date_trunc with a time zone");
            let Some(zone) = self.zone(zone)? else { return Ok(self.null(Timestamp)) };
            if matches!(self.program.nodes[node].op, Op::Call(Function::InZone, _)) {
                return Err(
                    "'date_trunc' with a zone takes a time in UTC; name the zone once".into()
                );
            }
            let relabel = Op::Call(Function::Relabel, [node].into());
            let operands = [self.in_session_zone(&relabel, Timestamp).unwrap_or(node), zone];
            return Ok(self.call(Function::TruncateIn(unit), Timestamp, &operands, true));
        }
        // A week can begin before the first year.
        Ok(self.call(Function::Truncate(unit), self.ty(node), &[node], unit == Unit::Week))
    }

    /// Compiles `date_diff('unit', start, end)`.
    pub(crate) fn difference(&mut self, [name, start, end]: [&Expr; 3]) -> Compiled {
        let Some(unit) = self.known_unit(name)? else { return Ok(self.null(Type::Int)) };
        if unit == Unit::Week {
            let message = "'date_diff' can't count weeks, which databases count in different ways; \
                           expected for example date_diff('day', start, end) / 7";
            return Err(message.into());
        }
        let start = self.moment("date_diff", start)?;
        let end = self.moment("date_diff", end)?;
        Ok(self.call(Function::Difference(unit), Type::Int, &[start, end], false))
    }

    /// Compiles sums and differences with dates: a date and days, or two dates.
    pub(crate) fn date_arithmetic(&mut self, op: Arithmetic, l: NodeId, r: NodeId) -> Compiled {
        let (day, days) = match (op, self.ty(l), self.ty(r)) {
            (Arithmetic::Subtract, Date, Date) => {
                return Ok(self.node(Op::Arithmetic(op, l, r), Type::Int, false));
            }
            (Arithmetic::Add, Date, Type::Int) => (l, r),
            (Arithmetic::Add, Type::Int, Date) => (r, l),
            (Arithmetic::Subtract, Date, Type::Int) => {
                let zero = self.integer(0);
                let negated = Op::Arithmetic(Arithmetic::Subtract, zero, r);
                (l, self.node(negated, Type::Int, true))
            }
            (Arithmetic::Subtract, l, r)
                if [l, r].iter().all(|ty| ty.is_timestamp() || *ty == Date) =>
            {
                let message = "the difference of timestamps needs a unit, as in \
                               date_diff('second', start, end)";
                return Err(message.into());
            }
            (_, l, r) => {
                return Err(
                    format!("{l:#} and {r:#} can't be calculated with; expected numbers").into()
                );
            }
        };
        Ok(self.call(Function::AddDays, Date, &[day, days], true))
    }

    /// Compiles `date_bin(width, x, origin)`. Without an origin, weeks begin on Monday.
    pub(crate) fn bin(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let ([width, time], [origin]) = optional(name, args)?;
        let convert = if origin.is_some() { Self::as_timestamp } else { Self::as_local };
        let Some(nanos) = self.width(name, width)? else {
            return self.no_moment(name, time, convert);
        };
        let time = self.moment_by(name, time, convert)?;
        let origin = match origin {
            Some(origin) if !self.program.remarks.settings.is_default() => {
                let origin = self.argument(origin, self.ty(time))?;
                self.convert(origin, self.ty(time))?
            }
            Some(origin) => self.moment(name, origin)?,
            None => self.program.apply(Op::Number(BIN_ORIGIN), Timestamp),
        };
        Ok(self.call(Function::Bin(nanos), self.ty(time), &[time, origin], true))
    }

    /// The nanoseconds of the width of a bin; `None` for a null.
    pub fn width(&mut self, name: &str, width: &Expr) -> Result<Option<i128>, CompileError> {
        let Some(interval) = self.interval(width)? else { return Ok(None) };
        let nanos = i128::from(interval.days) * i128::from(NANOS_PER_DAY) + interval.nanos;
        if interval.months != 0 || nanos <= 0 {
            return Err(format!(
                "'{name}' needs a width above 0 without months or years, not {width}; for months use date_trunc"
            ).into());
        }
        Ok(Some(nanos))
    }

    /// The start and the end of the bin of so many nanoseconds in which a time or a date lies.
    pub fn bin_ends(&mut self, nanos: i128, time: NodeId, origin: NodeId) -> [NodeId; 2] {
        let operands = [self.as_timestamp(time), origin];
        let start = self.call(Function::Bin(nanos), self.ty(operands[0]), &operands, true);
        let shift = Function::Shift(Interval { nanos, ..Interval::default() });
        [start, self.call(shift, self.ty(start), &[start], true)]
    }

    /// A timestamp whose seconds have so many fractional digits.
    pub(super) fn rounded_time(&mut self, time: NodeId, digits: u8) -> NodeId {
        let width = 10_i128.pow((EPOCH_SCALE - digits).into());
        let half = Interval { nanos: width / 2, ..Interval::default() };
        let later = self.call(Function::Shift(half), self.ty(time), &[time], true);
        let origin = self.program.apply(Op::Number(BIN_ORIGIN), Timestamp);
        self.call(Function::Bin(width), self.ty(time), &[later, origin], true)
    }

    /// Seconds with the digits that the dialect has for this type.
    pub(super) fn shown_epoch(&mut self, seconds: NodeId, input: Type) -> Compiled {
        if self.program.has(Choice::Functions) {
            self.rounded(Rounding::Floor, seconds, if input == Date { 0 } else { 6 })
        } else {
            Ok(seconds)
        }
    }

    /// Compiles `to_timestamp(seconds)`.
    pub(crate) fn seconds_to_timestamp(&mut self, [seconds]: [&Expr; 1]) -> Compiled {
        let seconds = self.numeric("to_timestamp", seconds)?;
        let nanos = self.convert(seconds, Type::Decimal(EPOCH_SCALE))?;
        Ok(self.call(Function::FromEpoch, Timestamp, &[nanos], true))
    }

    /// Compiles `strftime(x, pattern)` and `to_char(x, pattern)`.
    pub(crate) fn time_to_text(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let [time, pattern] = exactly(name, args)?;
        let Some(pattern) = self.known_text(pattern, "pattern")? else {
            return Ok(self.null(Type::Text));
        };
        if name == "to_char" && time_pattern::misread_field(&pattern).is_some() {
            // Only the first language comes here with `to_char`.
            self.program.remarks.corrections.insert(Correction::Pattern);
        }
        let translate =
            if name == "to_char" { time_pattern::of_to_char } else { time_pattern::of_strftime };
        self.written(name, time, &translate(&pattern)?)
    }

    /// A time as a text, by a translated pattern.
    pub(crate) fn written(&mut self, name: &str, time: &Expr, pattern: &str) -> Compiled {
        let operands = [self.moment(name, time)?, self.text_literal(pattern)];
        Ok(self.call(Function::WriteTime, Type::Text, &operands, true))
    }

    /// Compiles `strptime(text, pattern)`.
    pub(crate) fn text_to_time(&mut self, [text, pattern]: [&Expr; 2]) -> Compiled {
        let Some(pattern) = self.known_text(pattern, "pattern")? else {
            return Ok(self.null(Timestamp));
        };
        TimeFormat::parse(&pattern, false)?;
        let operands = [self.text("strptime", text)?, self.text_literal(&pattern)];
        Ok(self.call(Function::ReadTime, Timestamp, &operands, true))
    }

    /// `None` for a null.
    fn known_unit(&mut self, expr: &Expr) -> Result<Option<Unit>, CompileError> {
        let wrong =
            || format!("{expr} is no unit of time; expected one of the texts {UNITS}").into();
        self.known_text(expr, "unit of time")?
            .map(|name| unit::unit(&name).ok_or_else(wrong))
            .transpose()
    }
}
