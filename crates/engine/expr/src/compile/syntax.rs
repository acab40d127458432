//! Compiles what SQL writes with words of its own, such as `is`, `in`, `case`, `cast`, `like` and `extract`.

use cortado_types::SqlState;
use sqlparser::ast::{CastKind, Expr};

use super::texts::side;
use super::{Compiled, Compiler};
use crate::call::text_literal;
use crate::function::Rounding;
use crate::remarks::Correction;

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
            Expr::Position { expr, r#in } => {
                self.newer("position");
                let operands = [self.text("position", r#in)?, self.text("position", expr)?];
                Ok(self.kernel("strpos", &operands))
            }
            Expr::Extract { field, expr, .. } => self.extract(&field.to_string(), expr),
            Expr::AtTimeZone { timestamp, time_zone } => self.in_zone(timestamp, time_zone),
            Expr::Floor { expr, field } => self.floor_or_ceil(Rounding::Floor, expr, field),
            Expr::Ceil { expr, field } => self.floor_or_ceil(Rounding::Ceiling, expr, field),
            Expr::Substring { substring_from: Some(from), special: false, .. }
                if text_literal(from).is_some() && self.program.corrects(Correction::Pattern) =>
            {
                Err(format!(
                    "substring with the pattern {from} is not supported; write regexp_extract(x, {from})"
                ))
            }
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
                "'{interval}' stands alone; an interval is added to a date or timestamp, or taken from it; for a \
                 number of days that differs between rows, write date + days"
            )),
            other => self.test(other),
        }
    }

    /// Compiles a condition that has a form with `not`.
    fn test(&mut self, whole: &Expr) -> Compiled {
        let (negated, node) = match whole {
            Expr::IsNull(inner) => (false, self.is_null(inner)?),
            Expr::IsNotNull(inner) => (true, self.is_null(inner)?),
            Expr::IsTrue(inner) => (false, self.is_truth(inner, Some(true))?),
            Expr::IsNotTrue(inner) => (true, self.is_truth(inner, Some(true))?),
            Expr::IsFalse(inner) => (false, self.is_truth(inner, Some(false))?),
            Expr::IsNotFalse(inner) => (true, self.is_truth(inner, Some(false))?),
            Expr::IsUnknown(inner) => (false, self.is_truth(inner, None)?),
            Expr::IsNotUnknown(inner) => (true, self.is_truth(inner, None)?),
            Expr::IsNotDistinctFrom(left, right) => (false, self.same(left, right)?),
            Expr::IsDistinctFrom(left, right) => (true, self.same(left, right)?),
            Expr::Between { expr, negated, low, high } => {
                (*negated, self.between([expr, low, high])?)
            }
            Expr::InList { expr, list, negated } => (*negated, self.in_list(expr, list)?),
            Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                (*negated, self.like(expr, pattern, escape_char.as_deref(), false)?)
            }
            Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                (*negated, self.like(expr, pattern, escape_char.as_deref(), true)?)
            }
            other => {
                self.program.remarks.code = Some(SqlState::UNSUPPORTED);
                return Err(unsupported(other));
            }
        };
        Ok(self.negate_if(negated, node))
    }
}

/// Names the construct, and says what to write in its place.
fn unsupported(expr: &Expr) -> String {
    let (construct, instead) = match expr {
        Expr::SimilarTo { .. } => ("SIMILAR TO", "use like, or a regular expression with ~"),
        Expr::RLike { .. } => ("RLIKE or REGEXP", "write x ~ 'pattern'"),
        Expr::Like { .. } | Expr::ILike { .. } => ("LIKE ANY", "join the patterns with or"),
        Expr::AnyOp { .. } | Expr::AllOp { .. } => ("ANY or ALL over a list", "use in (…)"),
        Expr::Collate { .. } => ("COLLATE", "texts compare byte by byte, so compare lower(x)"),
        Expr::Convert { .. } => ("CONVERT", "write cast(x as type)"),
        Expr::Cast { .. } => ("a cast with FORMAT", "use strftime or strptime"),
        Expr::Overlay { .. } => ("OVERLAY", "use substring and ||"),
        Expr::Tuple(_) => ("a row of values", "compare the values one by one"),
        Expr::Array(_) | Expr::InUnnest { .. } => ("an array", "use in (…), or a table of VALUES"),
        Expr::Struct { .. } | Expr::Dictionary(_) | Expr::Map(_) => {
            ("a struct or map", "use a column for each field")
        }
        Expr::CompoundFieldAccess { .. } | Expr::JsonAccess { .. } => {
            ("a subscript or field access", "use substring or split_part for a part of a text")
        }
        Expr::Exists { .. } | Expr::Subquery(_) | Expr::InSubquery { .. } => {
            ("a subquery in this place", "join its table")
        }
        _ => {
            return format!("'{expr}' is not supported; docs/reference/functions.md lists what is");
        }
    };
    format!("{construct} is not supported, as in '{expr}'; {instead}")
}
