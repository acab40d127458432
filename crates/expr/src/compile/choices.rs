//! Compiles functions that choose one of their values: `case`, `coalesce`, `nullif`, `greatest`,
//! `least`.

use cortado_types::Type;
use sqlparser::ast::{CaseWhen, Expr, Value};

use super::{Compiled, Compiler};
use crate::error::CompileError;
use crate::function::Function;
use crate::program::{Comparison, NodeId, Op};

impl Compiler<'_> {
    /// Compiles `case when a then b … else c end`, or `case x when a then b …`. Without `else` the rest
    /// is null.
    pub(crate) fn case(
        &mut self,
        operand: Option<&Expr>,
        whens: &[CaseWhen],
        otherwise: Option<&Expr>,
    ) -> Compiled {
        let operand = operand.map(|operand| self.expression(operand)).transpose()?;
        let mut conditions = Vec::new();
        for CaseWhen { condition, result: _ } in whens {
            conditions.push(match operand {
                Some(operand) => {
                    let value = self.expression(condition)?;
                    self.compare(Comparison::Equal, operand, value)?
                }
                None => self.truth(condition)?,
            });
        }
        let results = whens.iter().map(|when| Some(&when.result)).chain([otherwise]);
        let mut results = self.alternatives(&results.collect::<Vec<_>>())?;
        let mut result = results.pop().ok_or("'case' has no 'when'")?;
        for (condition, then) in conditions.into_iter().zip(results).rev() {
            result = self.choose(condition, then, result);
        }
        Ok(result)
    }

    /// A null of this type.
    pub fn null(&mut self, ty: Type) -> NodeId {
        self.program.apply(Op::Null, ty.plain())
    }

    /// `then` where the condition holds, otherwise `other`, which has the same type.
    pub(crate) fn choose(&mut self, condition: NodeId, then: NodeId, other: NodeId) -> NodeId {
        let ty = widest(self.ty(then), self.ty(other));
        let nullable = self.program.ty(then).nullable || self.program.ty(other).nullable;
        self.program.apply_as(Op::Call(Function::If, [condition, then, other].into()), ty, nullable)
    }

    /// Compiles values of which one is chosen, so that all get one type. A missing one is null.
    fn alternatives(&mut self, values: &[Option<&Expr>]) -> Result<Vec<NodeId>, CompileError> {
        let mut nodes = Vec::new();
        for value in values {
            nodes.push(match value {
                Some(value) if !is_null(value) => Some(self.expression(value)?),
                _ => None,
            });
        }
        let mut first = nodes.iter().flatten().copied().next().unwrap_or_else(|| {
            self.newer("null");
            self.null(Type::Text)
        });
        // Twice, since a text literal shows its scale only after a number has been met.
        for node in nodes.iter().chain(&nodes).flatten() {
            first = self.unify(first, *node, "mixed")?.0;
        }
        let ty = self.ty(first);
        let unified = |node: Option<NodeId>| match node {
            Some(node) => Ok(self.unify(node, first, "mixed")?.0),
            None => Ok(self.null(ty)),
        };
        nodes.into_iter().map(unified).collect()
    }

    pub(crate) fn coalesce(&mut self, args: &[&Expr]) -> Compiled {
        let mut nodes = args.iter();
        let first = nodes.next().ok_or("'coalesce' takes at least 1 argument, found 0")?;
        let mut result = self.expression(first)?;
        let mut all = vec![result];
        for next in nodes {
            let next = self.expression(next)?;
            all.push(next);
            if self.is_bare_null(result) && result == next {
                continue;
            }
            let (l, r) = self.unify(result, next, "coalesced")?;
            result = self.one_of(Op::Coalesce(l, r), l, r);
        }
        all.into_iter().for_each(|node| _ = self.infer(node, self.ty(result)));
        Ok(result)
    }

    /// An operation that gives one of two values, and null only if both are null.
    fn one_of(&mut self, op: Op, l: NodeId, r: NodeId) -> NodeId {
        let nullable = self.program.ty(l).nullable && self.program.ty(r).nullable;
        self.program.apply_as(op, widest(self.ty(l), self.ty(r)), nullable)
    }

    /// Compiles `if(condition, then, other)`.
    pub(crate) fn either(&mut self, [condition, then, other]: [&Expr; 3]) -> Compiled {
        let condition = self.truth(condition)?;
        let values = self.alternatives(&[Some(then), Some(other)])?;
        Ok(self.choose(condition, values[0], values[1]))
    }

    /// The first value, or null where both are equal.
    pub(crate) fn null_if(&mut self, [value, other]: [&Expr; 2]) -> Compiled {
        let (value, other) = (self.expression(value)?, self.expression(other)?);
        let value =
            if self.is_bare_null(value) { self.adapt(value, self.ty(other)) } else { value };
        let equal = self.compare(Comparison::Equal, value, other)?;
        let stays = matches!(self.ty(other), Type::Int | Type::Text);
        let value = if stays { value } else { self.divisible(value) };
        let null = self.null(self.ty(value));
        Ok(self.choose(equal, null, value))
    }

    /// The greatest or least value that is not null.
    pub(crate) fn extreme(&mut self, function: Function, args: &[&Expr]) -> Compiled {
        let values: Vec<_> = args.iter().map(|arg| Some(*arg)).collect();
        let mut nodes = self.alternatives(&values)?.into_iter();
        let mut result = nodes.next().ok_or("expected at least 1 argument")?;
        for node in nodes {
            result = self.one_of(Op::Call(function, [result, node].into()), result, node);
        }
        Ok(result)
    }
}

pub(super) fn is_null(expr: &Expr) -> bool {
    matches!(expr, Expr::Value(value) if value.value == Value::Null)
}

/// The type that holds the values of both: whole numbers may be decimals without a fraction.
fn widest(one: Type, other: Type) -> Type {
    if one == Type::Int { other } else { one }
}
