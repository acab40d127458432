//! Compiles what SQL writes with words of its own, such as `is`, `in`, `case`, `cast`, `like` and `extract`.

use cortado_types::Choice;
use sqlparser::ast::{Array, CastKind, Expr, InTarget, ObjectName};

use super::texts::side;
use super::{Compiled, Compiler};
use crate::call::text_literal;
use crate::error::CompileError;
use crate::function::Rounding;
use crate::remarks::Correction;

impl Compiler<'_> {
    /// Compiles an expression that is neither a column, literal, operator nor plain call.
    pub(super) fn special(&mut self, expr: &Expr) -> Compiled {
        match expr {
            Expr::Case { operand, conditions, else_result, case_token: _, end_token: _ } => {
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
            Expr::Extract { field, expr, syntax: _ } => self.extract(&field.to_string(), expr),
            Expr::AtTimeZone { timestamp, time_zone } => self.in_zone(timestamp, time_zone),
            Expr::Floor { expr, field } => self.floor_or_ceil(Rounding::Floor, expr, field),
            Expr::Ceil { expr, field } => self.floor_or_ceil(Rounding::Ceiling, expr, field),
            Expr::Substring {
                expr,
                substring_from: Some(from),
                substring_for,
                special,
                shorthand,
            } if text_literal(from).is_some()
                && (!special || !shorthand && self.program.has(Choice::Functions))
                && self.program.corrects(Correction::Pattern) =>
            {
                match substring_for {
                    None => self.matched_part(expr, from),
                    Some(_) => Err(format!(
                        "substring with the pattern {from} and an escape is not supported; write regexp_substr"
                    ).into()),
                }
            }
            Expr::Overlay { expr, overlay_what, overlay_from, overlay_for } => {
                self.overlay([expr, overlay_what, overlay_from], overlay_for.as_deref())
            }
            Expr::Substring { expr, substring_from, substring_for, special: _, shorthand: _ } => {
                self.substring(expr, substring_from.as_deref(), substring_for.as_deref())
            }
            Expr::Trim { trim_where, trim_what, expr, trim_characters } => {
                let characters = match trim_characters.as_deref() {
                    Some([characters]) => Some(characters),
                    Some(_) => return Err("'trim' takes 1 or 2 arguments".into()),
                    None => trim_what.as_deref(),
                };
                self.trim("trim", side(trim_where.as_ref()), expr, characters)
            }
            Expr::Array(Array { elem, named: _ }) => self.array(elem, None),
            Expr::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            Expr::AnyOp { left, compare_op, right, is_some: _ } => {
                self.quantified(left, compare_op, right, false)
            }
            Expr::AllOp { left, compare_op, right } => {
                self.quantified(left, compare_op, right, true)
            }
            Expr::Like { negated, any: true, expr: text, pattern, escape_char: None }
            | Expr::ILike { negated, any: true, expr: text, pattern, escape_char: None } => {
                self.like_any(text, pattern, [*negated, matches!(expr, Expr::ILike { .. })])
            }
            Expr::Collate { expr, collation }
                if is_bytewise(collation) && self.program.is_corrected() =>
            {
                self.text("COLLATE", expr)
            }
            Expr::Interval(_) if self.program.is_corrected() => self.interval_literal(expr),
            Expr::Interval(interval) => Err(format!(
                "'{interval}' stands alone; an interval is added to a date or timestamp, or taken from it; for a \
                 number of days that differs between rows, write date + days"
            ).into()),
            other => self.row_test(other)?.map_or_else(|| self.test(other), Ok),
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
            Expr::In { expr, target: InTarget::List(list), negated, global: false } => {
                (*negated, self.in_list(expr, list)?)
            }
            Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                (*negated, self.like(expr, pattern, escape_char.as_deref(), false)?)
            }
            Expr::SimilarTo { negated, expr, pattern, escape_char } => {
                (*negated, self.similar(expr, pattern, escape_char.as_deref())?)
            }
            Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                (*negated, self.like(expr, pattern, escape_char.as_deref(), true)?)
            }
            other => return Err(CompileError::unsupported(unsupported(other))),
        };
        Ok(self.negate_if(negated, node))
    }
}

fn is_bytewise(collation: &ObjectName) -> bool {
    let name = collation.0.last().and_then(|part| part.as_ident());
    name.is_some_and(|name| matches!(&*name.value, "default" | "C" | "POSIX" | "ucs_basic"))
}

/// Names the construct, and says what to write in its place.
fn unsupported(expr: &Expr) -> String {
    let (construct, instead) = match expr {
        Expr::RLike { .. } => ("RLIKE or REGEXP", "write x ~ 'pattern'"),
        Expr::Like { .. } | Expr::ILike { .. } => ("LIKE ANY", "join the patterns with or"),
        Expr::Collate { .. } => ("COLLATE", "texts compare byte by byte, so compare lower(x)"),
        Expr::Convert { .. } => ("CONVERT", "write cast(x as type)"),
        Expr::Cast { .. } => ("a cast with FORMAT", "use strftime or strptime"),
        Expr::Tuple(_) => ("a row of values outside of a comparison", "use jsonb_build_array"),
        Expr::In { target: InTarget::Unnest(_), .. } => ("IN UNNEST", "write = ANY (array)"),
        Expr::Struct { .. } | Expr::Dictionary(_) | Expr::Map(_) => {
            ("a struct or map", "use jsonb_build_object")
        }
        Expr::JsonAccess { .. } => ("a path with a colon", "use ->"),
        Expr::Exists { .. }
        | Expr::Subquery(_)
        | Expr::In { target: InTarget::Subquery(_), .. } => {
            ("a subquery in this place", "join its table")
        }
        _ => {
            return format!("'{expr}' is not supported; docs/reference/functions.md lists what is");
        }
    };
    format!("{construct} is not supported, as in '{expr}'; {instead}")
}
