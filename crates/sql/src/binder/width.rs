//! Finds the integers that PostgreSQL keeps in less than 64 bits. Their sum is a `bigint`, so `/` drops its fraction. That of
//! other integers is a `numeric`.

use cortado_expr::{Declared, NodeId};
use cortado_logical::ColumnId;
use cortado_types::{Choice, Type};
use sqlparser::ast::{BinaryOperator, DataType, Expr, Function, Ident, TypedString, Value};

use super::Binder;
use super::call::{Call, name_in};
use super::expression::Block;

/// The functions that give an `integer` or a date.
const NARROW: &str = "array_length array_lower array_ndims array_position array_upper ascii bit_length cardinality \
                      char_length character_length current_date grouping jsonb_array_length json_array_length length ntile \
                      num_nonnulls num_nulls octet_length regexp_count strpos width_bucket";
/// Those that give the widest type of their arguments.
const WIDEST: &str = "abs coalesce first_value gcd generate_series greatest lag last_value lcm lead least max min mod \
                      nth_value nullif";

impl Binder<'_> {
    /// Says of a column whether it is narrow.
    pub(super) fn set_width(&mut self, column: ColumnId, is_narrow: bool) {
        if is_narrow && self.plan.scalars.column_type(column) == Type::Int {
            self.narrow.insert(column);
        } else {
            self.narrow.remove(&column);
        }
    }

    /// Whether a value is a narrow column.
    pub(super) fn reads_narrow(&self, node: NodeId) -> bool {
        self.plan.scalars.as_column(node).is_some_and(|column| self.narrow.contains(&column))
    }
}

impl Block<'_, '_> {
    /// Whether an expression that gives an integer is narrow. Null and texts take any width, and so do dates: the days
    /// between two of them are an `integer`.
    pub(super) fn is_narrow(&self, expr: &Expr) -> bool {
        use BinaryOperator::{BitwiseAnd, BitwiseOr, Divide, Minus, Modulo, Multiply, Plus};
        match expr {
            _ if !self.binder.has(Choice::NarrowSums) => false,
            Expr::Nested(inner) | Expr::UnaryOp { expr: inner, .. } => self.is_narrow(inner),
            // The type of a result must not depend on the value of a parameter.
            Expr::Value(literal) if self.binder.parameters.contains(&literal.span) => false,
            Expr::Value(literal) => match &literal.value {
                Value::Number(digits, _) => digits.parse::<i32>().is_ok(),
                other => matches!(other, Value::Null | Value::SingleQuotedString(_)),
            },
            Expr::Identifier(name) => self.names_narrow(None, name),
            Expr::CompoundIdentifier(parts) => {
                matches!(&parts[..], [.., table, name] if self.names_narrow(Some(table), name))
            }
            Expr::Cast { data_type, .. } | Expr::TypedString(TypedString { data_type, .. }) => {
                *data_type == DataType::Date || Declared::bits_of(data_type).is_some()
            }
            Expr::BinaryOp {
                left,
                op: Plus | Minus | Multiply | Divide | Modulo | BitwiseAnd | BitwiseOr,
                right,
            } => self.is_narrow(left) && self.is_narrow(right),
            Expr::Case { conditions, else_result, .. } => {
                let results = conditions.iter().map(|when| &when.result);
                results.chain(else_result.as_deref()).all(|result| self.is_narrow(result))
            }
            Expr::Position { .. } => true,
            Expr::Function(function) => self.gives_narrow(function),
            _ => false,
        }
    }

    fn names_narrow(&self, table: Option<&Ident>, name: &Ident) -> bool {
        let Ok(Some(column)) = self.env().find(table, name) else {
            return false;
        };
        self.binder.narrow.contains(&column)
            || self.binder.plan.scalars.column_type(column) == Type::Date
    }

    pub(super) fn gives_narrow(&self, function: &Function) -> bool {
        let Some(name) = name_in("pg_catalog", &function.name) else { return false };
        let name = name.value.to_lowercase();
        let is_among = |names: &str| names.split(' ').any(|known| known == name);
        let has_narrow = |call: Call<'_>| call.args.iter().all(|arg| self.is_narrow(arg));
        is_among(NARROW) || is_among(WIDEST) && Call::of(&name, function).is_ok_and(has_narrow)
    }
}
