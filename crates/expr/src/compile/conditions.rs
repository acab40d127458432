//! Compiles comparisons, `between`, `in` and the tests with `is`.

use std::collections::BTreeMap;

use cortado_types::{Type, instant, number};
use sqlparser::ast::{BinaryOperator, Expr};

use super::{Compiled, Compiler};
use crate::error::CompileError;
use crate::function::Function;
use crate::program::{Comparison, NodeId, Op};

/// From so many literals on, a set is faster than comparisons.
const SET: usize = 3;

/// The comparison that a sign stands for.
pub fn comparison_of(sign: &BinaryOperator) -> Option<Comparison> {
    Some(match sign {
        BinaryOperator::Lt => Comparison::Less,
        BinaryOperator::LtEq => Comparison::LessEqual,
        BinaryOperator::Eq => Comparison::Equal,
        BinaryOperator::NotEq => Comparison::NotEqual,
        BinaryOperator::GtEq => Comparison::GreaterEqual,
        BinaryOperator::Gt => Comparison::Greater,
        _ => return None,
    })
}

impl Compiler<'_> {
    /// Compiles an expression that must be a condition.
    pub(crate) fn truth(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        let node = self.adapt(node, Type::Bool);
        match self.ty(node) {
            Type::Bool => Ok(node),
            ty => Err(format!("'{expr}' is {ty:#}; expected a condition").into()),
        }
    }

    pub(super) fn negate_if(&mut self, negated: bool, node: NodeId) -> NodeId {
        if negated { self.logic(Op::Not(node)) } else { node }
    }

    pub fn compare(&mut self, op: Comparison, left: NodeId, right: NodeId) -> Compiled {
        let (left, right) = self.comparable(left, right)?;
        Ok(self.logic(Op::Compare(op, left, right)))
    }

    /// Two values of one representation, which are in the same order as these.
    pub(super) fn comparable(
        &mut self,
        left: NodeId,
        right: NodeId,
    ) -> Result<(NodeId, NodeId), CompileError> {
        let (left, right) =
            (self.converted_beside(left, right), self.converted_beside(right, left));
        let (left, right) = self.adapted(left, right);
        let (left, right) =
            (self.unpadded_beside(left, right)?, self.unpadded_beside(right, left)?);
        let (left, right) = (self.as_day_beside(left, right), self.as_day_beside(right, left));
        match (self.ty(left).scale(), self.ty(right).scale()) {
            (Some(l), Some(r)) => Ok((self.align(left, r)?, self.align(right, l)?)),
            // Numerics differ only in how they are written, so the left side can stay a plain column.
            _ if self.ty(left).is_numeric() && self.ty(right).shown_scale().is_some() => {
                Ok((left, self.convert(right, self.ty(left))?))
            }
            _ => {
                let (left, right) = self.unify(left, right, "compared")?;
                Ok((self.comparison_key(left), self.comparison_key(right)))
            }
        }
    }

    /// A value whose bytes are equal wherever these values are, and in their order.
    pub fn comparison_key(&mut self, node: NodeId) -> NodeId {
        if self.ty(node).has_spellings() { self.kernel("comparison_key", &[node]) } else { node }
    }

    /// A text without its last blanks if the other one is a `char(n)`, unless it is a column.
    fn unpadded_beside(&mut self, node: NodeId, other: NodeId) -> Compiled {
        let is_column = |node: NodeId| match self.program.nodes[node].op {
            Op::Column(column) => Some(matches!(
                self.program.remarks.declared.get(&column),
                Some(crate::Declared::Padded(_))
            )),
            _ => None,
        };
        match (is_column(node), self.ty(node), is_column(other)) {
            (None, Type::Text, Some(true)) => self.unpadded(node),
            _ => Ok(node),
        }
    }

    /// A literal midnight as its day if the other value is a date, so that no row's date has to be converted.
    fn as_day_beside(&mut self, node: NodeId, other: NodeId) -> NodeId {
        if self.is_query()
            && self.program.remarks.settings.zone.is_none()
            && (self.ty(node), self.ty(other)) == (Type::Timestamp, Type::Date)
            && let Op::Number(time) = self.program.nodes[node].op
            && let (day, 0) = instant::parts(time as i64)
        {
            return self.program.apply(Op::Number(day.into()), Type::Date);
        }
        node
    }

    /// A number with at least so many fractional digits, for a comparison only.
    fn align(&mut self, node: NodeId, scale: u8) -> Compiled {
        let by = scale.saturating_sub(self.ty(node).scale().unwrap_or(scale));
        if by == 0 {
            return Ok(node);
        }
        let factor = number::power_of_ten(by).ok_or("scale is out of range")?;
        Ok(self.node(Op::Align(node, factor), Type::Decimal(scale), false))
    }

    pub(super) fn between(&mut self, [value, low, high]: [&Expr; 3]) -> Compiled {
        let value = self.expression(value)?;
        let (low, high) = (self.expression(low)?, self.expression(high)?);
        let above = self.compare(Comparison::GreaterEqual, value, low)?;
        let below = self.compare(Comparison::LessEqual, value, high)?;
        Ok(self.logic(Op::And(above, below)))
    }

    /// Compiles `x in (a, b, …)`.
    pub(super) fn in_list(&mut self, value: &Expr, list: &[Expr]) -> Compiled {
        let value = self.expression(value)?;
        self.among(value, list, Self::expression)
    }

    /// Whether a value equals one of the items.
    pub(super) fn among<T>(
        &mut self,
        value: NodeId,
        list: impl IntoIterator<Item = T>,
        compile: impl Fn(&mut Self, T) -> Compiled,
    ) -> Compiled {
        // By the form in which the value is compared with them.
        let mut literals = BTreeMap::<NodeId, Vec<NodeId>>::new();
        let mut tests = Vec::new();
        for item in list {
            let item = compile(self, item)?;
            let (value, item) = self.comparable(value, item)?;
            if self.is_query() && self.program.literal(item).is_some() {
                literals.entry(value).or_default().push(item);
            } else {
                tests.push(self.compare(Comparison::Equal, value, item)?);
            }
        }
        for (value, mut items) in literals {
            if items.len() < SET {
                for item in items {
                    tests.push(self.compare(Comparison::Equal, value, item)?);
                }
            } else {
                items.insert(0, value);
                tests.push(self.call(Function::In, Type::Bool, &items, false));
            }
        }
        self.tree(Op::Or, tests).ok_or_else(|| "'in' has an empty list".into())
    }

    /// A query's tests form a tree of little depth, and a TOML plan's a chain.
    pub(super) fn tree(
        &mut self,
        op: fn(NodeId, NodeId) -> Op,
        mut tests: Vec<NodeId>,
    ) -> Option<NodeId> {
        let width = if self.is_query() { 2 } else { usize::MAX };
        while tests.len() > 1 {
            let mut join = |l, r| self.logic(op(l, r));
            let any = |tests: &[NodeId]| tests.iter().copied().reduce(&mut join);
            tests = tests.chunks(width).filter_map(any).collect();
        }
        tests.pop()
    }

    pub(super) fn is_null(&mut self, inner: &Expr) -> Compiled {
        let node = self.expression(inner)?;
        Ok(self.never_null(Op::IsNull(node)))
    }

    /// Compiles `x is true`, `x is false` and, without a value, `x is unknown`.
    pub(super) fn is_truth(&mut self, inner: &Expr, value: Option<bool>) -> Compiled {
        self.newer(value.map_or("is unknown", |value| if value { "is true" } else { "is false" }));
        let node = self.truth(inner)?;
        let Some(value) = value else { return Ok(self.never_null(Op::IsNull(node))) };
        let node = self.negate_if(!value, node);
        let otherwise = self.program.apply(Op::Number(0), Type::Bool);
        Ok(self.never_null(Op::Coalesce(node, otherwise)))
    }

    /// Compiles `a is not distinct from b`.
    pub(super) fn same(&mut self, left: &Expr, right: &Expr) -> Compiled {
        self.newer("is distinct from");
        let (left, right) = (self.expression(left)?, self.expression(right)?);
        let operands = self.comparable(left, right)?;
        Ok(self.never_null(Op::Call(Function::Same, <[_; 2]>::from(operands).into())))
    }

    fn never_null(&mut self, op: Op) -> NodeId {
        self.program.apply_as(op, Type::Bool, false)
    }
}
