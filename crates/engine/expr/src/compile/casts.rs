//! Compiles casts and typed literals.

use cortado_types::decimal::MAX_DIGITS;
use cortado_types::{ColumnType, Type};
use sqlparser::ast::{CharacterLength, DataType, ExactNumberInfo, Expr, TimezoneInfo, TypedString};

use super::choices::is_null;
use super::{Compiled, Compiler, always_fits};
use crate::function::{Function, Rounding};
use crate::program::{Comparison, NodeId, Op};

/// The types of casts, for messages.
const TYPES: &str =
    "bigint, decimal(DIGITS, SCALE), double, boolean, text, date, timestamp, time, uuid";
/// Fractional digits of a `numeric` without digits that is made of a float or a text.
const NUMERIC_SCALE: u8 = 9;

/// What a cast names.
#[derive(Clone, Copy)]
enum Target {
    /// A type, and the most digits of a decimal.
    Type(Type, u8),
    /// A decimal with the scale of the value.
    Numeric,
    /// A text that is cut to so many characters.
    Varchar(u32),
}

impl Compiler<'_> {
    /// Compiles `cast(x as type)`; `lenient` is `try_cast`, which gives null for what can't be
    /// converted.
    pub(crate) fn cast(&mut self, expr: &Expr, to: &DataType, lenient: bool) -> Compiled {
        let target = self.target(to)?;
        if let Target::Type(to, _) = target
            && is_null(expr)
        {
            return Ok(self.null(to));
        }
        let node = self.expression(expr)?;
        self.convert_to(node, target, lenient)
    }

    fn target(&mut self, ty: &DataType) -> Result<Target, String> {
        if let Some((ty, digits)) = first_target(ty) {
            return Ok(Target::Type(ty, digits));
        }
        self.newer(&ty.to_string().to_lowercase());
        newer_target(ty).ok_or_else(|| {
            format!("'{ty}' is no type that a value can be cast to; expected {TYPES}")
        })
    }

    fn convert_to(&mut self, node: NodeId, target: Target, lenient: bool) -> Compiled {
        match target {
            Target::Type(to, digits) => self.convert_within(node, to, digits, lenient),
            Target::Numeric => {
                let node = self.adapt(node, Type::Int);
                let scale = self.ty(node).scale().unwrap_or(NUMERIC_SCALE);
                self.convert_within(node, Type::Decimal(scale), MAX_DIGITS, lenient)
            }
            Target::Varchar(length) => {
                let text = self.convert(node, Type::Text)?;
                let length = self.program.apply(Op::Number(length.into()), Type::Int);
                Ok(self.call(Function::Left, Type::Text, &[text, length], false))
            }
        }
    }

    /// The value as another type, as `cast` gives it.
    pub fn convert(&mut self, node: NodeId, to: Type) -> Compiled {
        self.convert_within(node, to, MAX_DIGITS, false)
    }

    fn convert_within(&mut self, node: NodeId, to: Type, digits: u8, lenient: bool) -> Compiled {
        if self.is_query() && self.program.nodes[node].op == Op::Null {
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
        if (from, to) == (Type::Int, Type::Bool) {
            self.newer("a cast of an int to bool");
            let zero = self.program.apply(Op::Number(0), Type::Int);
            return self.compare(Comparison::NotEqual, node, zero);
        }
        let known = match (from, to) {
            (_, Type::Text) | (Type::Text, _) => true,
            _ => to.scale().is_some() && (from.is_number() || from == Type::Bool),
        };
        if from == to && digits == MAX_DIGITS {
            return Ok(node);
        }
        if !known && from != to {
            return Err(format!("{from:#} can't be cast to {to:#}"));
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
        let fits = digits == MAX_DIGITS
            && to.scale().is_some_and(|scale| always_fits(self.ty(node), scale));
        if !lenient {
            return self.node(op, to, &[node], to != Type::Text && !(fits && self.is_query()));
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
    pub(crate) fn typed_literal(&mut self, literal: &TypedString) -> Compiled {
        let wrong = || format!("'{literal}' is no literal; expected for example date '2024-01-31'");
        let target = self.target(&literal.data_type)?;
        let text = literal.value.value.clone().into_string().ok_or_else(wrong)?;
        let node = self.text_literal(&text);
        if let Target::Type(to, _) = target
            && let Some(value) = self.literal_as(node, to)?
        {
            return Ok(value);
        }
        self.newer(&literal.to_string());
        self.convert_to(node, target, false)
    }
}

/// A type of SQL as plans spell it.
pub fn spelling_of(ty: &DataType) -> Result<String, String> {
    match first_target(ty).map(|(ty, digits)| Target::Type(ty, digits)).or_else(|| newer_target(ty))
    {
        Some(Target::Type(Type::Decimal(scale), digits)) => {
            Ok(format!("decimal({digits}, {scale})"))
        }
        Some(Target::Type(ty, _)) => Ok(ty.to_string()),
        Some(Target::Numeric) => {
            Err(format!("{ty} needs its digits and its scale, as in decimal(18, 6)"))
        }
        Some(Target::Varchar(_)) => Err(format!("the length in {ty} is not supported; write text")),
        None => Ok(ty.to_string().to_lowercase()),
    }
}

/// The types that all rules know, and the digits of a decimal.
fn first_target(ty: &DataType) -> Option<(Type, u8)> {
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

/// The other names of types. Whole numbers have 64 bits and floats too, whatever their name says.
fn newer_target(ty: &DataType) -> Option<Target> {
    let ty = match ty {
        DataType::TinyInt(None)
        | DataType::SmallInt(None)
        | DataType::Int2(None)
        | DataType::Int4(None) => Type::Int,
        DataType::HugeInt => Type::Decimal(0),
        DataType::Real | DataType::Float4 | DataType::Float(_) => Type::Float,
        DataType::Uuid => Type::Uuid,
        DataType::Timestamp(None, _) => Type::Timestamp,
        DataType::Time(None, TimezoneInfo::WithoutTimeZone) => Type::Time,
        DataType::CharacterVarying(None) => Type::Text,
        DataType::Varchar(Some(length)) | DataType::CharacterVarying(Some(length)) => {
            let CharacterLength::IntegerLength { length, unit: None } = length else { return None };
            return u32::try_from(*length).ok().map(Target::Varchar);
        }
        DataType::Decimal(info) | DataType::Numeric(info) => {
            let digits = match info {
                ExactNumberInfo::None => return Some(Target::Numeric),
                ExactNumberInfo::Precision(digits) => u8::try_from(*digits).ok()?,
                ExactNumberInfo::PrecisionAndScale(..) => return None,
            };
            return (1..=MAX_DIGITS)
                .contains(&digits)
                .then_some(Target::Type(Type::Decimal(0), digits));
        }
        _ => return None,
    };
    Some(Target::Type(ty, MAX_DIGITS))
}
