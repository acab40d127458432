//! Compiles what SQL writes with words of its own: `case`, `cast`, `like`, `extract`, `substring`,
//! `trim`, `floor`, `ceil`, `at time zone`.

use sqlparser::ast::{CastKind, Expr};

use super::texts::side;
use super::{Compiled, Compiler};
use crate::expr::call::FUNCTIONS;
use crate::expr::function::Rounding;

impl Compiler<'_> {
    /// Compiles an expression that is neither a column, literal, operator nor plain call.
    pub(super) fn special(&mut self, expr: &Expr) -> Compiled {
        match expr {
            Expr::Case { operand, conditions, else_result, .. } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref())
            }
            Expr::Cast { kind, expr, data_type, format: None } => {
                let lenient = matches!(kind, CastKind::TryCast | CastKind::SafeCast);
                self.cast(expr, data_type, lenient)
            }
            Expr::TypedString(literal) => self.typed_literal(literal),
            Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                let node = self.like(expr, pattern, escape_char.as_deref(), false)?;
                Ok(self.negate_if(*negated, node))
            }
            Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                let node = self.like(expr, pattern, escape_char.as_deref(), true)?;
                Ok(self.negate_if(*negated, node))
            }
            Expr::Extract { field, expr, .. } => self.extract(&field.to_string(), expr),
            Expr::AtTimeZone { timestamp, time_zone } => self.in_zone(timestamp, time_zone),
            Expr::Floor { expr, field } => self.floor_or_ceil(Rounding::Floor, expr, field),
            Expr::Ceil { expr, field } => self.floor_or_ceil(Rounding::Ceiling, expr, field),
            Expr::Substring { expr, substring_from, substring_for, .. } => {
                self.substring(expr, substring_from.as_deref(), substring_for.as_deref())
            }
            Expr::Trim { trim_where, trim_what, expr, trim_characters } => {
                let characters = match trim_characters.as_deref() {
                    Some([characters]) => Some(characters),
                    Some(_) => return Err("'trim' takes 1 or 2 arguments".to_owned()),
                    None => trim_what.as_deref(),
                };
                self.trim("trim", side(trim_where.as_ref()), expr, characters)
            }
            Expr::Interval(interval) => Err(format!(
                "'{interval}' stands alone; an interval is added to a date or timestamp, or taken from it"
            )),
            other => Err(format!(
                "'{other}' is not supported; expected columns, literals, comparisons, and, or, not, \
                 in, between, like, ilike, is null, case, cast, + - * / % || and the functions {FUNCTIONS}"
            )),
        }
    }
}
