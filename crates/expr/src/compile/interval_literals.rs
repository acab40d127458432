//! Reads intervals that are the same for all rows. The language without intervals as values has no others.

use cortado_types::{Choice, SqlState, Type};
use sqlparser::ast::{
    BinaryOperator, DataType, Expr, Interval as IntervalExpr, UnaryOperator, Value,
};

use super::{Compiled, Compiler};
use crate::constant::Constant;
use crate::error::CompileError;
use crate::function::{Interval, Unit};
use crate::program::NodeId;
use crate::unit;

impl Compiler<'_> {
    /// Compiles `interval '1 day'` as a value.
    pub(super) fn interval_literal(&mut self, expr: &Expr) -> Compiled {
        let Some(interval) = self.interval(expr)? else { return Ok(self.null(Type::Interval)) };
        let bytes = interval.encode().ok_or_else(|| format!("{expr} is out of range"))?;
        Ok(self.program.bytes(&bytes, Type::Interval))
    }

    /// Compiles `x + interval '1 day'` and the like; `None` if there is no interval.
    pub(crate) fn shifted(
        &mut self,
        left: &Expr,
        op: &BinaryOperator,
        right: &Expr,
    ) -> Result<Option<NodeId>, CompileError> {
        let (time, interval) = match op {
            _ if self.program.is_corrected() => return Ok(None),
            BinaryOperator::Plus if is_interval(left) => (right, self.interval(left)?),
            BinaryOperator::Plus if is_interval(right) => (left, self.interval(right)?),
            BinaryOperator::Minus if is_interval(right) => {
                (left, self.interval(right)?.map(Interval::negated))
            }
            _ => return Ok(None),
        };
        let Some(interval) = interval else {
            return Ok(Some(self.null(Type::Timestamp)));
        };
        let node = self.moment_by("interval", time, Self::as_local)?;
        self.moved_by(node, interval).map(Some)
    }

    pub(super) fn check_units(&self, interval: &str) -> Result<(), CompileError> {
        if self.program.has(Choice::Revised) && Interval::repeats_unit(interval) {
            let message = format!("'{interval}' has a unit twice; add two intervals with +");
            return Err(CompileError::coded(SqlState::INVALID_TIME, message));
        }
        Ok(())
    }

    /// Reads an interval, or a text that stands for one; `None` for a null.
    pub(super) fn interval(&mut self, expr: &Expr) -> Result<Option<Interval>, CompileError> {
        let wrong = || {
            format!(
                "'{expr}' is not supported; expected an interval that is the same for all rows, such as interval \
                 '1 month 2 days' or interval 90 day"
            )
        };
        let (value, field) = match expr {
            Expr::Interval(IntervalExpr {
                value,
                leading_field,
                leading_precision: None,
                last_field: None,
                fractional_seconds_precision: None,
            }) => (&**value, leading_field.as_ref()),
            Expr::Interval(_) => return Err(wrong().into()),
            other if self.program.is_corrected() => (other, None),
            // Stored plans and views of the first language may have a precision and a format here, which do nothing.
            Expr::Nested(inner)
            | Expr::Cast {
                kind: _,
                expr: inner,
                data_type: DataType::Interval { fields: None, precision: _ },
                format: _,
            } => {
                self.newer("an interval in parentheses or from a cast");
                return self.interval(inner);
            }
            text => (text, None),
        };
        let unit =
            field.map(|field| unit::unit(&field.to_string()).ok_or_else(wrong)).transpose()?;
        let text = if is_written_out(value) {
            value.to_string()
        } else {
            match self.known(value, if unit.is_some() { Type::Text } else { Type::Interval })? {
                Some((Constant::Text(bytes), Type::Interval)) => {
                    return Ok(Interval::decode(bytes.as_bytes()));
                }
                Some((Constant::Null, _)) => return Ok(None),
                Some((Constant::Text(text), Type::Text)) => text,
                Some((Constant::Number(number), Type::Int)) => number.to_string(),
                _ => return Err(wrong().into()),
            }
        };
        let text = text.trim_matches('\'');
        self.check_units(text)?;
        let interval = match unit {
            None if self.program.is_corrected() => {
                unit::interval(text, None).or_else(|| Interval::parse(text))
            }
            // PostgreSQL would cut the fraction off.
            Some(Unit::Hour | Unit::Minute)
                if text.contains('.') && self.program.has(Choice::Functions) =>
            {
                None
            }
            _ => unit::interval(text, unit),
        };
        interval.map(Some).ok_or_else(|| CompileError::coded(SqlState::INVALID_TIME, wrong()))
    }
}

fn is_interval(expr: &Expr) -> bool {
    match expr {
        Expr::Nested(inner) => is_interval(inner),
        _ => matches!(
            expr,
            Expr::Interval(_) | Expr::Cast { data_type: DataType::Interval { .. }, .. }
        ),
    }
}

/// Whether it is a number or a text, maybe with a sign.
fn is_written_out(expr: &Expr) -> bool {
    match expr {
        Expr::Value(value) => {
            matches!(value.value, Value::Number(..) | Value::SingleQuotedString(_))
        }
        Expr::UnaryOp { op: UnaryOperator::Minus | UnaryOperator::Plus, expr } => {
            is_written_out(expr)
        }
        _ => false,
    }
}
