//! Compiles the functions that write and read values by patterns and templates.

use cortado_types::wire::Cell;
use cortado_types::{Choice, SqlState, Type};
use sqlparser::ast::Expr;

use crate::call::{exactly, optional};
use crate::compile::{Compiled, Compiler};
use crate::error::{CompileError, inapplicable};
use crate::kernels::texts::template;
use crate::pattern::{number, time};
use crate::program::{NodeId, Op};
use crate::remarks::Correction;
use crate::time_pattern;

impl Compiler<'_> {
    /// Compiles `to_char(x, pattern)`.
    pub(crate) fn patterned(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        if !self.program.is_corrected() {
            return self.time_to_text(name, args);
        }
        let [value, pattern] = exactly(name, args)?;
        let value = self.argument(value, Type::Timestamp)?;
        let [months, days, nanos] = match self.ty(value) {
            ty if ty.is_number() => {
                let pattern = self.pattern(name, pattern, number::Layout::parse)?;
                return Ok(self.kernel("number_to_char", &[value, pattern]));
            }
            Type::Date | Type::Timestamp | Type::LocalTimestamp => {
                let pattern = self.pattern(name, pattern, time::Layout::parse)?;
                let operands =
                    [self.as_timestamp(value), self.as_released(pattern), self.session_zone()];
                return Ok(self.kernel("time_to_char", &operands));
            }
            Type::Time => {
                let zero = self.integer(0);
                [zero, zero, value]
            }
            Type::Interval => self.parts_of_interval(value),
            ty => return inapplicable(name, ty, "a number or a time"),
        };
        let pattern = self.pattern(name, pattern, time::Layout::parse_for_spans)?;
        Ok(self.kernel("interval_to_char", &[months, days, nanos, pattern]))
    }

    /// The months, days and nanoseconds of an interval.
    pub fn parts_of_interval(&mut self, interval: NodeId) -> [NodeId; 3] {
        ["interval_months", "interval_days", "interval_nanos"]
            .map(|part| self.kernel(part, &[interval]))
    }

    /// Lets a pattern of the first language keep its meaning in the dialect `cortado`.
    fn as_released(&mut self, pattern: NodeId) -> NodeId {
        let Some(text) = self.written_text(pattern) else { return pattern };
        let is_misread = time_pattern::misread_field(&text).is_some()
            && self.program.corrects(Correction::Pattern);
        match time_pattern::respelled(&text) {
            Some(text) if !is_misread && !self.program.has(Choice::Functions) => {
                self.text_literal(&text)
            }
            _ => pattern,
        }
    }

    /// The text of a literal.
    fn written_text(&self, node: NodeId) -> Option<String> {
        let Cell::Text(text) = self.program.literal(node)? else { return None };
        let is_open = self.program.remarks.parameters.contains_key(&node);
        (!is_open).then(|| String::from_utf8_lossy(text).into_owned())
    }

    /// Compiles a pattern. One that is the same for all rows is checked now, which gives a better error.
    fn pattern<T>(
        &mut self,
        name: &str,
        pattern: &Expr,
        check: impl Fn(&str) -> Result<T, CompileError>,
    ) -> Compiled {
        let node = self.text(name, pattern)?;
        let checked = self.written_text(node).map(|text| check(&text)).transpose();
        checked.map_err(|error| CompileError::coded(SqlState::INVALID_ARGUMENT, error.message))?;
        Ok(node)
    }

    /// Compiles `to_number(text, pattern)`.
    pub(crate) fn read_number(&mut self, name: &str, [text, pattern]: [&Expr; 2]) -> Compiled {
        let text = self.text(name, text)?;
        let pattern = self.pattern(name, pattern, number::Layout::parse_for_reading)?;
        Ok(self.kernel("text_to_number", &[text, pattern]))
    }

    /// Compiles `to_date(text, pattern)`, and the same with `to_timestamp`.
    pub(crate) fn read_time(&mut self, name: &str, [text, pattern]: [&Expr; 2]) -> Compiled {
        let text = self.text(name, text)?;
        let pattern = self.pattern(name, pattern, time::Layout::parse_for_reading)?;
        if name == "to_date" {
            return Ok(self.kernel("text_to_date", &[text, pattern]));
        }
        let zone = self.session_zone();
        Ok(self.kernel("text_to_timestamp", &[text, pattern, zone]))
    }

    /// Compiles `to_timestamp` of seconds, or of a text and a pattern.
    pub(crate) fn any_to_timestamp(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        match optional(name, args)? {
            ([text], [Some(pattern)]) if self.program.is_corrected() => {
                self.read_time(name, [text, pattern])
            }
            _ => self.seconds_to_timestamp(exactly(name, args)?),
        }
    }

    /// Compiles `format(template, x, …)`.
    pub(crate) fn format(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let (first, values) =
            args.split_first().ok_or("'format' takes at least 1 argument, found 0")?;
        let mut operands =
            vec![self.pattern(name, first, |text| template::check(text, values.len()))?];
        for value in values {
            let value = self.expression(value)?;
            operands.push(self.as_output(value)?);
        }
        self.invoke("fill_template", &operands)
    }

    /// A value as PostgreSQL sends it. Unlike a cast, that writes `t` and `f`.
    fn as_output(&mut self, value: NodeId) -> Compiled {
        let text = self.convert(value, Type::Text)?;
        if self.ty(value) != Type::Bool {
            return Ok(text);
        }
        let one = self.integer(1);
        Ok(self.kernel("left", &[text, one]))
    }

    /// Compiles `quote_literal(x)`.
    pub(crate) fn quoted(&mut self, [value]: [&Expr; 1]) -> Compiled {
        self.any_as_text(value).and_then(|text| self.invoke("quote_text", &[text]))
    }

    /// Compiles `quote_nullable(x)`.
    pub(crate) fn quoted_or_null(&mut self, value: [&Expr; 1]) -> Compiled {
        let (quoted, null) = (self.quoted(value)?, self.text_literal("NULL"));
        Ok(self.node(Op::Coalesce(quoted, null), Type::Text, false))
    }
}
