//! Fits the arguments of a call to its [signature](crate::signature).

use cortado_types::wire::Cell;
use cortado_types::{ColumnType, Type, array};
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::call::counted;
use crate::error::{CompileError, inapplicable};
use crate::function::{Function, Scalar};
use crate::program::{Node, NodeId, Op};
use crate::signature::Param;

impl Compiler<'_> {
    /// Refuses a construct that version 1 of SQL does not have.
    pub(super) fn only_in_sql(&mut self, construct: &str) -> Result<(), CompileError> {
        if self.program.is_corrected() {
            return Ok(());
        }
        Err(CompileError::unsupported(format!(
            "{construct} is not supported in a TOML plan, or in a job of release 0.1"
        )))
    }

    pub(crate) fn arguments(&mut self, args: &[&Expr]) -> Result<Vec<NodeId>, CompileError> {
        args.iter().map(|arg| self.expression(arg)).collect()
    }

    /// Calls a function of the registry that has a signature.
    pub fn invoke(&mut self, name: &str, args: &[NodeId]) -> Compiled {
        self.invoke_as(name, name, args)
    }

    /// The same, for what the user has written as `shown`.
    pub(super) fn invoke_as(&mut self, shown: &str, name: &str, args: &[NodeId]) -> Compiled {
        self.only_in_sql(&format!("'{shown}'"))?;
        let scalar = Scalar::named(name).expect("the registry has it");
        let signature = scalar.entry().signature();
        let zoned = signature.takes.strip_prefix(&[Param::Zone]);
        let takes = zoned.unwrap_or(signature.takes);
        let most = if signature.is_variadic { takes.len().max(args.len()) } else { takes.len() };
        counted(shown, args, takes.len() - signature.optional, most)?;
        let pairs = Vec::from_iter(
            args.iter().enumerate().map(|(at, node)| (*node, takes[at.min(takes.len() - 1)])),
        );
        let item = self.item_type(&pairs)?;
        let resolved = |param| match param {
            Param::Of(ty) => Ok(ty),
            Param::Array => {
                Type::array_of(item).ok_or("arrays have one dimension; nest values in jsonb")
            }
            _ => Ok(item),
        };
        let mut operands = Vec::from_iter(zoned.map(|_| self.session_zone()));
        for (node, param) in pairs {
            operands.push(match param {
                Param::AsJson => self.json_of(node)?,
                Param::Number if self.ty(node).is_number() => node,
                Param::Number => self.coerce(shown, node, Type::Numeric(0))?,
                _ => self.coerce(shown, node, resolved(param)?)?,
            });
        }
        let op = Op::Call(Function::Scalar(scalar), operands.into());
        let fallible = !(scalar.entry().is_total)(&Op::Null) || self.program.passes_errors(&op);
        let ty = ColumnType { ty: resolved(signature.gives)?, nullable: true };
        Ok(self.folded(Node { op, ty, fallible }))
    }

    /// The one type of the items in a call.
    fn item_type(&mut self, pairs: &[(NodeId, Param)]) -> Result<Type, CompileError> {
        let mut items = Vec::new();
        for &(node, param) in pairs {
            match param {
                Param::Item | Param::Moment => items.push(node),
                Param::Array => items.extend(self.ty(node).element().map(|ty| self.null(ty))),
                _ => {}
            }
        }
        let has_literal =
            pairs.iter().any(|(node, param)| *param == Param::Array && self.is_untyped(*node));
        let ty = match self.common_type(&items)? {
            Type::Decimal(scale) if has_literal => Type::Numeric(scale),
            ty => ty,
        };
        let takes_moment = pairs.iter().any(|(_, param)| *param == Param::Moment);
        Ok(if takes_moment && !ty.is_timestamp() { Type::Timestamp } else { ty })
    }

    /// Whether it is a `NULL` or a text, which takes the type of what it meets.
    pub fn is_untyped(&self, node: NodeId) -> bool {
        self.ty(node) == Type::Text
            && matches!(self.program.nodes[node].op, Op::Null | Op::Text(..) | Op::Parameter(_))
    }

    /// The type that holds all these values.
    pub fn common_type(&mut self, nodes: &[NodeId]) -> Result<Type, CompileError> {
        let Some(&(mut widest)) = nodes.iter().find(|node| !self.is_untyped(**node)) else {
            return Ok(Type::Text);
        };
        for &node in nodes {
            let (left, right) = self.unify(widest, node, "mixed")?;
            widest = if self.ty(left) == Type::Int { right } else { left };
        }
        Ok(self.ty(widest))
    }

    /// Converts a value where SQL needs no cast.
    pub(super) fn coerce(&mut self, name: &str, node: NodeId, to: Type) -> Compiled {
        let is_implicit = |from: Type, to: Type| match to {
            Type::Int => matches!(from, Type::Decimal(0) | Type::Numeric(0) | Type::NamedOid),
            _ if to.is_timestamp() => from.is_timestamp() || from == Type::Date,
            _ => from.is_number() && to.is_number(),
        };
        let from = self.ty(node);
        let fits = match from.element().zip(to.element()) {
            Some((from, to)) => {
                is_implicit(from, to)
                    || matches!(self.program.literal(node), Some(Cell::Text(own)) if array::items(own).all(|item| item.is_none()))
            }
            None => is_implicit(from, to) || self.is_untyped(node),
        };
        if from != to && !fits {
            return inapplicable(name, from, &format!("{to:#}"));
        }
        if (from, to) == (Type::Numeric(0), Type::Int) {
            return self.whole_number(name, node);
        }
        let node = self.infer(node, to);
        self.literal_as(node, to)?
            .map_or_else(|| if from == to { Ok(node) } else { self.convert(node, to) }, Ok)
    }

    /// A number that shows no fraction, as an integer. A numeric may still have one, which a cast would round away.
    pub(super) fn whole_number(&mut self, name: &str, node: NodeId) -> Compiled {
        match self.ty(node) {
            Type::Numeric(_) => self.invoke_as(name, "whole_number", &[node]),
            _ => self.convert(node, Type::Int),
        }
    }

    /// A value that stands in the expression.
    pub(super) fn constant(&mut self, value: Option<Cell<'_>>, ty: Type) -> NodeId {
        match value {
            None => self.null(ty),
            Some(Cell::Number(number)) => self.program.apply(Op::Number(number), ty),
            Some(Cell::Text(bytes)) => self.program.bytes(bytes, ty),
        }
    }

    pub(super) fn integer(&mut self, number: impl Into<i128>) -> NodeId {
        self.program.apply(Op::Number(number.into()), Type::Int)
    }
}
