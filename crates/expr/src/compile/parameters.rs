//! Compiles parameters that have a type, and finds the types of those that have no value yet.

use cortado_types::Type;
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::program::{NodeId, Op};

impl Compiler<'_> {
    /// The value of a type that a text stands for.
    pub fn typed_parameter(&mut self, ty: Type, text: &str) -> Compiled {
        let ty = ty.plain();
        if ty.is_numeric() {
            return self.number(text).map(|node| self.divisible(node));
        }
        let node = self.text_literal(text);
        self.literal_as(node, ty)?.map_or_else(|| self.convert(node, ty), Ok)
    }

    /// A parameter without a value. It is a text literal, so it takes the type of what it meets.
    pub fn open_parameter(&mut self, place: usize) -> NodeId {
        let node = self.text_literal(&format!("\0{place}"));
        match *self.program.remarks.parameters.entry(node).or_insert((place, None)) {
            (_, Some(ty)) => self.null(ty),
            (_, None) => node,
        }
    }

    /// Gives a type to a parameter without a value. Any other node stays as it is.
    pub fn infer(&mut self, node: NodeId, wanted: Type) -> NodeId {
        self.program.remarks.needs_values |=
            matches!(self.program.nodes[node].op, Op::Parameter(_))
                && self.ty(node) == Type::Text
                && wanted != Type::Text;
        let Some((_, ty)) =
            self.program.remarks.parameters.get_mut(&node).filter(|_| wanted != Type::Text)
        else {
            return node;
        };
        // Some drivers cut the fraction of a value for an integer.
        if ty.is_none() || *ty == Some(Type::Int) && wanted.is_number() {
            *ty = Some(wanted);
        }
        self.null(wanted)
    }

    /// The same for an operand of a calculation.
    pub(super) fn infer_number(&mut self, node: NodeId, other: NodeId) -> NodeId {
        self.infer(
            node,
            match self.ty(other) {
                Type::Date => Type::Int,
                ty if ty.is_number() => ty,
                _ => Type::Numeric(0),
            },
        )
    }

    /// Compiles an argument that may be any number. The caller checks the type.
    pub(super) fn any_number(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        let node = self.infer(node, Type::Numeric(0));
        Ok(self.adapt(node, Type::Int))
    }
}
