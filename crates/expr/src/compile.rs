//! Compiles SQL expressions into typed nodes. The plan's parser calls it.

mod arithmetic;
mod arrays;
mod calls;
mod casts;
mod choices;
pub(super) mod conditions;
mod constants;
pub(crate) mod context;
mod interval_literals;
mod intervals;
mod literals;
mod numbers;
mod oids;
mod operators;
mod parameters;
mod patterns;
pub(super) mod rows;
mod session_zone;
pub(super) mod sets;
mod signatures;
mod syntax;
mod texts;
pub(super) mod times;
pub(super) mod type_names;
mod zones;

use cortado_types::{ColumnType, Type};
use sqlparser::ast::{BinaryOperator, Expr, UnaryOperator, Value};

use crate::constant::Constant;
use crate::error::CompileError;
use crate::fuel;
use crate::function::Function;
use crate::parse::parse_sql;
use crate::program::{Arithmetic, Node, NodeId, Op, Program};

/// Compiles expressions over one table's columns.
pub struct Compiler<'a> {
    pub table: &'a str,
    pub columns: &'a [(String, ColumnType)],
    pub program: &'a mut Program,
    /// It is asked first about every expression.
    pub names: Option<&'a mut dyn Names>,
}

/// The parts of expressions that only a query knows: its columns, parameters, aggregates and subqueries.
pub trait Names {
    /// The node of such a part; `None` leaves the expression to the compiler.
    fn resolve(
        &mut self,
        program: &mut Program,
        expr: &Expr,
    ) -> Result<Option<NodeId>, CompileError>;

    /// The functions that it knows, which an error can suggest.
    fn functions(&self) -> Vec<&'static str>;

    /// This expression can't be compiled. The innermost one comes first.
    fn failed(&mut self, expr: &Expr);
}

pub type Compiled = Result<NodeId, CompileError>;

impl Compiler<'_> {
    /// Compiles a condition.
    pub fn condition(&mut self, text: &str) -> Compiled {
        let node = self.truth(&parse_sql(text)?)?;
        Ok(self.program.root(node))
    }

    /// Compiles a value.
    pub fn value(&mut self, text: &str) -> Compiled {
        self.value_of(&parse_sql(text)?)
    }

    pub(crate) fn value_of(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        Ok(self.program.root(node))
    }

    pub(super) fn ty(&self, node: NodeId) -> Type {
        self.program.ty(node).ty
    }

    /// Whether it compiles an SQL query. Only then may it make fewer nodes, or fewer that can fail, than the first
    /// release did: in a TOML plan both decide what a batch maps to.
    pub(super) fn is_query(&self) -> bool {
        self.names.is_some() || self.program.is_corrected()
    }

    /// Notes a construct that needs rules 2.
    pub(super) fn newer(&mut self, construct: &str) {
        self.program.newer.get_or_insert_with(|| construct.to_owned());
    }

    /// Adds a node whose nullability and fallibility follow from its operands. One over literals is computed now if
    /// it can be, and not for each row.
    pub(super) fn node(&mut self, op: Op, ty: Type, fails: bool) -> NodeId {
        if let Some(zoned) = self.in_session_zone(&op, ty) {
            return zoned;
        }
        let nullable = op.operands().iter().any(|id| self.program.ty(*id).nullable);
        let fallible = fails || self.program.passes_errors(&op);
        self.folded(Node { op, ty: ColumnType { ty, nullable }, fallible })
    }

    /// The same for a condition without errors of its own.
    pub(super) fn logic(&mut self, op: Op) -> NodeId {
        self.node(op, Type::Bool, false)
    }

    fn folded(&mut self, node: Node) -> NodeId {
        let (ty, operands) = (node.ty.ty, node.op.operands());
        let is_known = |id: &NodeId| match self.program.nodes[*id].op {
            Op::Number(_) => self.is_query() || !ty.is_bytes(),
            Op::Text(..) | Op::Null => self.is_query(),
            _ => false,
        };
        let known = (!operands.is_empty() || ty.is_compound()) && operands.iter().all(is_known);
        match known.then(|| self.program.constant(&node)).flatten() {
            Some(Constant::Number(value)) => self.program.apply(Op::Number(value), ty),
            Some(Constant::Text(text)) => self.program.bytes(text.as_bytes(), ty),
            Some(Constant::Null) if self.is_query() => self.null(ty),
            _ => self.program.add(node.op, node.ty, node.fallible),
        }
    }

    /// Adds a call, as [`Self::node`] does.
    pub(super) fn call(
        &mut self,
        function: Function,
        ty: Type,
        operands: &[NodeId],
        fails: bool,
    ) -> NodeId {
        self.node(Op::Call(function, operands.into()), ty, fails)
    }

    pub fn expression(&mut self, expr: &Expr) -> Compiled {
        fuel::spend(16);
        fuel::check()?;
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
            Expr::BinaryOp { op: BinaryOperator::StringConcat, .. } => self.concatenation(expr),
            Expr::BinaryOp { left, op, right } => self.binary(left, op, right),
            Expr::Function(call) if call.name.to_string().eq_ignore_ascii_case("make_interval") => {
                self.make_interval(call)
            }
            Expr::Function(function) => self.function(function),
            other => self.special(other),
        }
    }

    fn column(&mut self, name: &str) -> Compiled {
        if let Some(index) = self.columns.iter().position(|(column, _)| column == name) {
            return Ok(self.program.column(index, self.columns[index].1));
        }
        let names = Vec::from_iter(self.columns.iter().map(|(name, _)| name.as_str())).join(", ");
        Err(format!("unknown column '{name}'; the columns of '{}' are: {names}", self.table).into())
    }

    fn literal(&mut self, value: &Value) -> Compiled {
        match value {
            Value::Number(text, _) if text.contains(['.', 'e', 'E']) => {
                self.number(text).map(|node| self.divisible(node))
            }
            Value::Number(text, _) => self.number(text),
            Value::SingleQuotedString(text) => Ok(self.text_literal(text)),
            Value::Boolean(value) => {
                Ok(self.program.apply(Op::Number((*value).into()), Type::Bool))
            }
            Value::EscapedStringLiteral(text) | Value::UnicodeStringLiteral(text) => {
                self.newer("E'…'");
                Ok(self.text_literal(text))
            }
            Value::DollarQuotedString(text) if self.program.is_corrected() => {
                Ok(self.text_literal(&text.value))
            }
            Value::Null => {
                self.newer("null");
                Ok(self.null(Type::Text))
            }
            other => Err(format!("{other} is no literal; expected a number or a 'text'").into()),
        }
    }

    pub(super) fn text_literal(&mut self, text: &str) -> NodeId {
        self.program.bytes(text.as_bytes(), Type::Text)
    }

    fn unary(&mut self, op: UnaryOperator, inner: &Expr) -> Compiled {
        if op == UnaryOperator::Not {
            let node = self.truth(inner)?;
            return Ok(self.negate_if(true, node));
        }
        let node = self.any_number(inner)?;
        match op {
            UnaryOperator::Minus if self.ty(node) == Type::Interval => {
                self.invoke("interval_negated", &[node])
            }
            UnaryOperator::Plus if self.ty(node).is_number() => Ok(node),
            UnaryOperator::Minus if self.ty(node).is_number() => {
                let ty = self.ty(node);
                if let Op::Number(value) = self.program.nodes[node].op
                    && let Some(negative) = value.checked_neg()
                {
                    return Ok(self.program.apply(Op::Number(negative), ty));
                }
                let zero =
                    self.program.apply(Op::Number(0), if ty.is_numeric() { Type::Int } else { ty });
                Ok(self.node(Op::Arithmetic(Arithmetic::Subtract, zero, node), ty, true))
            }
            _ => Err(format!("'{op}' can't be applied to {:#}", self.ty(node)).into()),
        }
    }
}
