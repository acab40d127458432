//! Compiles casts and typed literals.

use sqlparser::ast::{DataType, ExactNumberInfo, Expr, TimezoneInfo, TypedString};

use super::choices::is_null;
use super::{Compiled, Compiler};
use crate::decimal::MAX_DIGITS;
use crate::expr::function::{Function, Rounding};
use crate::expr::program::{NodeId, Op};
use crate::types::{ColumnType, Type};

/// The types of casts, for messages.
const TYPES: &str = "int, decimal(DIGITS, SCALE), float64, bool, text, date, timestamp, time";

impl Compiler<'_> {
    /// Compiles `cast(x as type)`; `lenient` is `try_cast`, which gives null for what can't be
    /// converted.
    pub(in crate::expr) fn cast(&mut self, expr: &Expr, to: &DataType, lenient: bool) -> Compiled {
        let (to, digits) = target(to).ok_or_else(|| {
            format!("'{to}' is no type that a value can be cast to; expected {TYPES}")
        })?;
        if is_null(expr) {
            return Ok(self.null(to));
        }
        let node = self.expression(expr)?;
        self.convert_within(node, to, digits, lenient)
    }

    /// The value as another type, as `cast` gives it.
    pub(crate) fn convert(&mut self, node: NodeId, to: Type) -> Compiled {
        self.convert_within(node, to, MAX_DIGITS, false)
    }

    fn convert_within(&mut self, node: NodeId, to: Type, digits: u8, lenient: bool) -> Compiled {
        if self.program.nodes[node].op == Op::Null {
            return Ok(self.null(to));
        }
        let from = self.ty(node);
        let direct = match (from, to) {
            (Type::Timestamp, Type::Date) => Some(Op::DateOf(node)),
            (Type::Timestamp, Type::Time) => Some(Op::TimeOf(node)),
            (Type::Date, Type::Timestamp) => return Ok(self.as_timestamp(node)),
            _ => None,
        };
        if let Some(op) = direct {
            return Ok(self.node(op, to, &[node], false));
        }
        if to == Type::Float && from.is_number() {
            return self.float(node);
        }
        let known = match (from, to) {
            (_, Type::Text) | (Type::Text, _) => true,
            _ => to.scale().is_some() && (from.is_number() || from == Type::Bool),
        };
        if from == to && digits == MAX_DIGITS {
            return Ok(node);
        }
        if !known && from != to {
            return Err(format!("{from} can't be cast to {to}"));
        }
        // A number with fewer fractional digits is rounded first.
        let node = match (from.scale(), to.scale()) {
            (Some(from), Some(to)) if to < from => {
                self.rounded(Rounding::Nearest, node, i64::from(to))?
            }
            _ => node,
        };
        Ok(self.converted(node, to, digits, lenient))
    }

    fn converted(&mut self, node: NodeId, to: Type, digits: u8, lenient: bool) -> NodeId {
        let op = Op::Call(Function::Cast { digits, lenient }, [node].into());
        if !lenient {
            return self.node(op, to, &[node], to != Type::Text);
        }
        let fallible = self.program.nodes[node].fallible;
        self.program.add(op, ColumnType { ty: to, nullable: true }, fallible)
    }

    /// Compiles a value of any type as its text.
    pub(super) fn any_as_text(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Text => Ok(node),
            _ => Ok(self.converted(node, Type::Text, MAX_DIGITS, false)),
        }
    }

    /// Compiles `date '2024-01-31'` and the like.
    pub(in crate::expr) fn typed_literal(&mut self, literal: &TypedString) -> Compiled {
        let wrong = || format!("'{literal}' is no literal; expected for example date '2024-01-31'");
        let (to, _) = target(&literal.data_type).ok_or_else(wrong)?;
        let text = literal.value.value.clone().into_string().ok_or_else(wrong)?;
        let node = self.text_literal(&text);
        self.literal_as(node, to)?.ok_or_else(wrong)
    }
}

/// The type that a cast names, and the digits of a decimal.
fn target(ty: &DataType) -> Option<(Type, u8)> {
    let ty = match ty {
        DataType::Int(None)
        | DataType::Integer(None)
        | DataType::BigInt(None)
        | DataType::Int8(None)
        | DataType::Int64 => Type::Int,
        DataType::Text | DataType::Varchar(None) | DataType::String(None) => Type::Text,
        DataType::Float64
        | DataType::Float8
        | DataType::DoublePrecision
        | DataType::Double(ExactNumberInfo::None) => Type::Float,
        DataType::Bool | DataType::Boolean => Type::Bool,
        DataType::Date => Type::Date,
        DataType::Timestamp(None, TimezoneInfo::None) | DataType::Datetime(None) => Type::Timestamp,
        DataType::Time(None, TimezoneInfo::None) => Type::Time,
        DataType::Decimal(info) | DataType::Numeric(info) => {
            let ExactNumberInfo::PrecisionAndScale(digits, scale) = info else { return None };
            let digits =
                u8::try_from(*digits).ok().filter(|digits| (1..=MAX_DIGITS).contains(digits))?;
            let scale = u8::try_from(*scale).ok().filter(|scale| *scale <= digits)?;
            return Some((Type::Decimal(scale), digits));
        }
        _ => return None,
    };
    Some((ty, MAX_DIGITS))
}
