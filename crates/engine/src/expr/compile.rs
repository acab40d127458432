//! Compiles SQL expressions into typed nodes. The plan's parser calls it.

mod casts;
mod choices;
mod numbers;
mod syntax;
mod texts;
mod times;

use sqlparser::ast::{BinaryOperator, Expr, UnaryOperator, Value};

use super::eval::Evaluation;
pub(crate) use super::parse::parse_sql;
use super::program::{Arithmetic, Comparison, Node, NodeId, Op, Program, quotient_scale};
use crate::number;
use crate::types::{ColumnType, MAX_SCALE, Type};

/// Compiles expressions over one table's columns.
pub(crate) struct Compiler<'a> {
    pub(crate) table: &'a str,
    pub(crate) columns: &'a [(String, ColumnType)],
    pub(crate) program: &'a mut Program,
    /// It is asked first about every expression.
    pub(crate) names: Option<&'a mut dyn Names>,
}

/// The parts of expressions that only a query knows: its columns, parameters, aggregates and subqueries.
pub(crate) trait Names {
    /// The node of such a part; `None` leaves the expression to the compiler.
    fn resolve(&mut self, program: &mut Program, expr: &Expr) -> Result<Option<NodeId>, String>;

    /// This expression can't be compiled. The innermost one comes first.
    fn failed(&mut self, expr: &Expr);
}

pub(crate) type Compiled = Result<NodeId, String>;

impl Compiler<'_> {
    /// Compiles a condition.
    pub(crate) fn condition(&mut self, text: &str) -> Compiled {
        let node = self.expression(&parse_sql(text)?)?;
        self.expect_bool(node, text)?;
        Ok(self.program.root(node))
    }

    /// Compiles a value.
    pub(crate) fn value(&mut self, text: &str) -> Compiled {
        let expr = parse_sql(text)?;
        self.value_of(&expr)
    }

    pub(crate) fn value_of(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        Ok(self.program.root(node))
    }

    pub(super) fn ty(&self, node: NodeId) -> Type {
        self.program.ty(node).ty
    }

    /// Adds a node whose nullability and fallibility follow from its operands. One over numbers that stand
    /// in the expression is computed now if it can be, and not for each row.
    pub(super) fn node(&mut self, op: Op, ty: Type, operands: &[NodeId], fails: bool) -> NodeId {
        let is_number = |id: &NodeId| matches!(self.program.nodes[*id].op, Op::Number(_));
        let known = !operands.is_empty() && operands.iter().all(is_number) && !ty.is_text();
        let nullable = operands.iter().any(|id| self.program.ty(*id).nullable);
        let fallible = fails || operands.iter().any(|id| self.program.nodes[*id].fallible);
        let node = Node { op, ty: ColumnType { ty, nullable }, fallible };
        if known && let Some(value) = Evaluation::constant(self.program, &node) {
            let ty = ColumnType { ty, nullable: false };
            return self.program.add(Op::Number(value), ty, false);
        }
        self.program.add(node.op, node.ty, node.fallible)
    }

    fn expect_bool(&self, node: NodeId, text: impl std::fmt::Display) -> Result<(), String> {
        match self.ty(node) {
            Type::Bool => Ok(()),
            ty => Err(format!("'{text}' is {ty}; expected a condition")),
        }
    }

    pub(crate) fn expression(&mut self, expr: &Expr) -> Compiled {
        let resolved = self.names.as_mut().map(|names| names.resolve(self.program, expr));
        let compiled = resolved.and_then(Result::transpose).unwrap_or_else(|| self.plain(expr));
        if let (Err(_), Some(names)) = (&compiled, &mut self.names) {
            names.failed(expr);
        }
        compiled
    }

    fn plain(&mut self, expr: &Expr) -> Compiled {
        match expr {
            Expr::Identifier(name) => self.column(&name.value),
            Expr::Nested(inner) => self.expression(inner),
            Expr::Value(value) => self.literal(&value.value),
            Expr::UnaryOp { op, expr: inner } => self.unary(*op, inner),
            Expr::BinaryOp { op: BinaryOperator::StringConcat, .. } => self.joined(expr),
            Expr::BinaryOp { left, op, right } => self.binary(left, op, right),
            Expr::IsNull(inner) => self.is_null(inner),
            Expr::IsNotNull(inner) => {
                let node = self.is_null(inner)?;
                Ok(self.node(Op::Not(node), Type::Bool, &[node], false))
            }
            Expr::Between { expr: inner, negated, low, high } => {
                let value = self.expression(inner)?;
                let low = self.expression(low)?;
                let high = self.expression(high)?;
                let above = self.compare(Comparison::GreaterEqual, value, low)?;
                let below = self.compare(Comparison::LessEqual, value, high)?;
                let both = self.node(Op::And(above, below), Type::Bool, &[above, below], false);
                Ok(self.negate_if(*negated, both))
            }
            Expr::InList { expr: inner, list, negated } => {
                let value = self.expression(inner)?;
                let mut any = None;
                for item in list {
                    let item = self.expression(item)?;
                    let equal = self.compare(Comparison::Equal, value, item)?;
                    any = Some(match any {
                        None => equal,
                        Some(any) => {
                            self.node(Op::Or(any, equal), Type::Bool, &[any, equal], false)
                        }
                    });
                }
                let any = any.ok_or_else(|| format!("'{expr}' has an empty list"))?;
                Ok(self.negate_if(*negated, any))
            }
            Expr::Function(function) => self.function(function),
            other => self.special(other),
        }
    }

    fn negate_if(&mut self, negated: bool, node: NodeId) -> NodeId {
        if negated { self.node(Op::Not(node), Type::Bool, &[node], false) } else { node }
    }

    fn column(&mut self, name: &str) -> Compiled {
        match self.columns.iter().position(|(column, _)| column == name) {
            Some(index) => Ok(self.program.column(index, self.columns[index].1)),
            None => {
                let names: Vec<_> = self.columns.iter().map(|(name, _)| name.as_str()).collect();
                Err(format!(
                    "unknown column '{name}'; the columns of '{}' are: {}",
                    self.table,
                    names.join(", ")
                ))
            }
        }
    }

    fn literal(&mut self, value: &Value) -> Compiled {
        match value {
            Value::Number(text, _) => self.number(text),
            Value::SingleQuotedString(text) => Ok(self.text_literal(text)),
            Value::Boolean(value) => {
                Ok(self.node(Op::Number(i128::from(*value)), Type::Bool, &[], false))
            }
            Value::Null => Err("a bare null has no type; expected 'is null' or a value".to_owned()),
            other => Err(format!("{other} is no literal; expected a number or a 'text'")),
        }
    }

    fn text_literal(&mut self, text: &str) -> NodeId {
        self.program.text(text.as_bytes())
    }

    fn unary(&mut self, op: UnaryOperator, inner: &Expr) -> Compiled {
        let node = self.expression(inner)?;
        match op {
            UnaryOperator::Not => {
                self.expect_bool(node, inner)?;
                Ok(self.node(Op::Not(node), Type::Bool, &[node], false))
            }
            UnaryOperator::Plus if self.ty(node).is_number() => Ok(node),
            UnaryOperator::Minus if self.ty(node).is_number() => {
                let ty = self.ty(node);
                if let Op::Number(value) = self.program.nodes[node].op
                    && let Some(negative) = value.checked_neg()
                {
                    return Ok(self.node(Op::Number(negative), ty, &[], false));
                }
                let zero = self.node(Op::Number(0), ty, &[], false);
                let op = Op::Arithmetic(Arithmetic::Subtract, zero, node);
                Ok(self.node(op, ty, &[node], true))
            }
            _ => Err(format!("'{op}' can't be applied to {}", self.ty(node))),
        }
    }

    fn binary(&mut self, left: &Expr, op: &BinaryOperator, right: &Expr) -> Compiled {
        if let Some(shifted) = self.shifted(left, op, right)? {
            return Ok(shifted);
        }
        let l = self.expression(left)?;
        let r = self.expression(right)?;
        let comparison = match op {
            BinaryOperator::And | BinaryOperator::Or => {
                self.expect_bool(l, left)?;
                self.expect_bool(r, right)?;
                let and = *op == BinaryOperator::And;
                let op = if and { Op::And(l, r) } else { Op::Or(l, r) };
                return Ok(self.node(op, Type::Bool, &[l, r], false));
            }
            BinaryOperator::Plus => return self.arithmetic(Arithmetic::Add, l, r),
            BinaryOperator::Minus => return self.arithmetic(Arithmetic::Subtract, l, r),
            BinaryOperator::Multiply => return self.arithmetic(Arithmetic::Multiply, l, r),
            BinaryOperator::Divide => return self.arithmetic(Arithmetic::Divide, l, r),
            BinaryOperator::Modulo => return self.arithmetic(Arithmetic::Remainder, l, r),
            BinaryOperator::Lt => Comparison::Less,
            BinaryOperator::LtEq => Comparison::LessEqual,
            BinaryOperator::Eq => Comparison::Equal,
            BinaryOperator::NotEq => Comparison::NotEqual,
            BinaryOperator::GtEq => Comparison::GreaterEqual,
            BinaryOperator::Gt => Comparison::Greater,
            other => {
                return Err(format!(
                    "operator '{other}' is not supported; expected and, or, = <> < <= > >= + - * / % ||"
                ));
            }
        };
        self.compare(comparison, l, r)
    }

    pub(crate) fn compare(&mut self, op: Comparison, left: NodeId, right: NodeId) -> Compiled {
        let (left, right) = match (self.ty(left).scale(), self.ty(right).scale()) {
            (Some(l), Some(r)) => (self.align(left, r)?, self.align(right, l)?),
            _ => self.unify(left, right, "compared")?,
        };
        Ok(self.node(Op::Compare(op, left, right), Type::Bool, &[left, right], false))
    }

    /// Gives two values one type: the same scale to numbers, and to a text literal the type of the
    /// other side.
    pub(crate) fn unify(
        &mut self,
        l: NodeId,
        r: NodeId,
        verb: &str,
    ) -> Result<(NodeId, NodeId), String> {
        let (lt, rt) = (self.ty(l), self.ty(r));
        if lt == rt {
            return Ok((l, r));
        }
        if let (Some(ls), Some(rs)) = (lt.scale(), rt.scale()) {
            let scale = ls.max(rs);
            return Ok((self.rescale(l, scale)?, self.rescale(r, scale)?));
        }
        if lt.is_number() && rt.is_number() {
            return Ok((self.float(l)?, self.float(r)?));
        }
        if let (Type::Date, Type::Timestamp) | (Type::Timestamp, Type::Date) = (lt, rt) {
            return Ok((self.as_timestamp(l), self.as_timestamp(r)));
        }
        if let Some(r) = self.literal_as(r, lt)? {
            return Ok((l, r));
        }
        if let Some(l) = self.literal_as(l, rt)? {
            return Ok((l, r));
        }
        Err(format!("{lt} can't be {verb} with {rt}"))
    }

    /// A text literal as a value of the wanted type; `None` if the node is not a text literal.
    fn literal_as(&mut self, node: NodeId, wanted: Type) -> Result<Option<NodeId>, String> {
        let Op::Text(start, end) = self.program.nodes[node].op else { return Ok(None) };
        let text = self.program.literals[start as usize..end as usize].to_vec();
        let Some((value, example)) = wanted.literal(&text) else { return Ok(None) };
        let value = value.ok_or_else(|| {
            let text = String::from_utf8_lossy(&text);
            format!("'{text}' is not a {wanted}; expected for example '{example}'")
        })?;
        Ok(Some(self.node(Op::Number(value), wanted, &[], false)))
    }

    fn rescale(&mut self, node: NodeId, scale: u8) -> Compiled {
        let ty = self.program.ty(node);
        let by = scale - ty.ty.scale().unwrap_or(scale);
        if by == 0 {
            return Ok(node);
        }
        let factor = number::power_of_ten(by).ok_or("scale is out of range")?;
        if let Op::Number(value) = self.program.nodes[node].op {
            let value = value.checked_mul(factor).ok_or("literal is out of range")?;
            return Ok(self.node(Op::Number(value), Type::Decimal(scale), &[], false));
        }
        Ok(self.node(Op::Rescale(node, factor), Type::Decimal(scale), &[node], true))
    }

    /// A number with at least so many fractional digits, for a comparison only.
    fn align(&mut self, node: NodeId, scale: u8) -> Compiled {
        let by = scale.saturating_sub(self.ty(node).scale().unwrap_or(scale));
        if by == 0 {
            return Ok(node);
        }
        let factor = number::power_of_ten(by).ok_or("scale is out of range")?;
        Ok(self.node(Op::Align(node, factor), Type::Decimal(scale), &[node], false))
    }

    pub(crate) fn arithmetic(&mut self, op: Arithmetic, l: NodeId, r: NodeId) -> Compiled {
        let (Some(ls), Some(rs)) = (self.ty(l).scale(), self.ty(r).scale()) else {
            if self.ty(l).is_number() && self.ty(r).is_number() {
                let (l, r) = (self.float(l)?, self.float(r)?);
                return Ok(self.node(Op::Arithmetic(op, l, r), Type::Float, &[l, r], true));
            }
            return self.date_arithmetic(op, l, r);
        };
        let whole = self.ty(l) == Type::Int && self.ty(r) == Type::Int;
        let typed = |scale| if whole { Type::Int } else { Type::Decimal(scale) };
        let (l, r, ty) = match op {
            Arithmetic::Add | Arithmetic::Subtract | Arithmetic::Remainder => {
                let scale = ls.max(rs);
                (self.rescale(l, scale)?, self.rescale(r, scale)?, typed(scale))
            }
            Arithmetic::Multiply if ls + rs > MAX_SCALE => {
                return Err(format!("product has more than {MAX_SCALE} fractional digits"));
            }
            Arithmetic::Multiply => (l, r, typed(ls + rs)),
            Arithmetic::Divide => (l, r, Type::Decimal(quotient_scale(ls, rs))),
        };
        Ok(self.node(Op::Arithmetic(op, l, r), ty, &[l, r], true))
    }

    fn is_null(&mut self, inner: &Expr) -> Compiled {
        let node = self.expression(inner)?;
        let fallible = self.program.nodes[node].fallible;
        Ok(self.node(Op::IsNull(node), Type::Bool, &[], fallible))
    }
}
