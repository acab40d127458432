//! Compiles comparisons of row values, such as `(a, b) < (1, 2)`, into those of their fields.

use sqlparser::ast::{Expr, InTarget};

use super::{Compiled, Compiler};
use crate::call::plain_arguments;
use crate::error::CompileError;
use crate::program::{Comparison, NodeId, Op};

/// The fields of `(a, b)` or `ROW(a, b)`.
pub fn row_fields(expr: &Expr) -> Option<Vec<&Expr>> {
    match expr {
        Expr::Tuple(fields) => Some(fields.iter().collect()),
        Expr::Nested(inner) => row_fields(inner),
        Expr::Function(call) if call.name.to_string().eq_ignore_ascii_case("row") => {
            plain_arguments(call).ok()
        }
        _ => None,
    }
}

fn pairs<'e>(left: &'e Expr, right: &'e Expr) -> Result<Vec<(&'e Expr, &'e Expr)>, CompileError> {
    let both = row_fields(left).zip(row_fields(right)).filter(|(l, r)| l.len() == r.len());
    let (l, r) = both.ok_or_else(|| {
        format!("{left} can't be compared with {right}; expected two rows with equally many values")
    })?;
    Ok(l.into_iter().zip(r).collect())
}

impl Compiler<'_> {
    /// Compiles a test of a row; `None` for any other expression.
    pub(super) fn row_test(&mut self, whole: &Expr) -> Result<Option<NodeId>, CompileError> {
        let (Expr::IsNull(row)
        | Expr::IsNotNull(row)
        | Expr::IsDistinctFrom(row, _)
        | Expr::IsNotDistinctFrom(row, _)
        | Expr::In { expr: row, target: InTarget::List(_), negated: _, global: false }
        | Expr::Between { expr: row, negated: _, low: _, high: _ }) = whole
        else {
            return Ok(None);
        };
        let Some(fields) = row_fields(row) else { return Ok(None) };
        self.only_in_sql("a row of values")?;
        let (is_negated, test) = match whole {
            Expr::IsDistinctFrom(_, other) | Expr::IsNotDistinctFrom(_, other) => {
                let same =
                    self.combined(Op::And, pairs(row, other)?, |this, (l, r)| this.same(l, r))?;
                (matches!(whole, Expr::IsDistinctFrom(..)), same)
            }
            Expr::In { expr: _, target: InTarget::List(list), negated, global: _ } => {
                let equal =
                    |this: &mut Self, other| this.compare_rows(Comparison::Equal, row, other);
                (*negated, self.combined(Op::Or, list, equal)?)
            }
            Expr::Between { expr: _, negated, low, high } => {
                let above = self.compare_rows(Comparison::LessEqual, low, row)?;
                let below = self.compare_rows(Comparison::LessEqual, row, high)?;
                (*negated, self.logic(Op::And(above, below)))
            }
            Expr::IsNull(_) => (false, self.combined(Op::And, fields, Self::is_null)?),
            _ => (true, self.combined(Op::Or, fields, Self::is_null)?),
        };
        Ok(Some(self.negate_if(is_negated, test)))
    }

    /// The first pair of fields that are not equal decides.
    pub(super) fn compare_rows(&mut self, op: Comparison, left: &Expr, right: &Expr) -> Compiled {
        self.only_in_sql("a row of values")?;
        let mut rest = None;
        for (l, r) in pairs(left, right)?.into_iter().rev() {
            let (l, r) = (self.expression(l)?, self.expression(r)?);
            let own = self.compare(op, l, r)?;
            rest = Some(match (rest, op) {
                (None, _) => own,
                (Some(rest), Comparison::Equal) => self.logic(Op::And(own, rest)),
                (Some(rest), Comparison::NotEqual) => self.logic(Op::Or(own, rest)),
                (Some(rest), _) => self
                    .compare(Comparison::Equal, l, r)
                    .map(|is_equal| self.choose(is_equal, rest, own))?,
            });
        }
        rest.ok_or_else(|| "a row needs at least one value".into())
    }

    fn combined<T>(
        &mut self,
        op: fn(NodeId, NodeId) -> Op,
        all: impl IntoIterator<Item = T>,
        test: impl Fn(&mut Self, T) -> Compiled,
    ) -> Compiled {
        let tests = all.into_iter().map(|one| test(self, one)).collect::<Result<_, _>>()?;
        self.tree(op, tests).ok_or_else(|| "a row or a list needs at least one value".into())
    }
}
