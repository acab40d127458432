//! Compiles parameters that have a type, and finds the types of those that have no value yet.

use cortado_types::{ColumnType, Type};
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::generic::Parameters;
use crate::program::{NodeId, Op};
use crate::remarks::Remarks;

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

    /// In a generic plan, a text that is compared with a column of another type becomes a parameter of that type.
    /// [`Compiler::text_beside`] gives its value. Any other node stays as it is.
    pub(super) fn converted_beside(&mut self, node: NodeId, other: NodeId) -> NodeId {
        let (nodes, ty) = (&self.program.nodes, self.ty(other));
        let (&Op::Parameter(place), Op::Column(_)) = (&nodes[node].op, &nodes[other].op) else {
            return node;
        };
        let is_plain = ty.is_timestamp() || matches!(ty, Type::Date | Type::Int | Type::Uuid);
        if self.ty(node) != Type::Text || !is_plain {
            return node;
        }
        self.converted_parameter(place, ty)
    }

    /// The same for `token_subject()` in a cast to the type of a customer's key.
    pub(super) fn converted_subject(&mut self, node: NodeId, ty: Type) -> Option<NodeId> {
        let is_subject = self.program.nodes[node].op == Op::Parameter(Parameters::SUBJECT);
        (is_subject && matches!(ty, Type::Int | Type::Uuid))
            .then(|| self.converted_parameter(Parameters::SUBJECT, ty))
    }

    fn converted_parameter(&mut self, place: usize, ty: Type) -> NodeId {
        let Remarks { given, converted, .. } = &mut *self.program.remarks;
        let known = converted.iter().position(|other| *other == (place, ty));
        let new = *given + known.unwrap_or(converted.len());
        converted.extend(known.is_none().then_some((place, ty)));
        self.program.parameter(new, ty)
    }

    /// What a text literal stands for in a comparison with a column of a type. `None` if that is no value of this type, or if
    /// the column would be converted, too.
    pub fn text_beside(&mut self, text: &str, ty: Type) -> Option<NodeId> {
        let column = self.program.column(0, ColumnType { ty, nullable: true });
        let text = self.text_literal(text);
        let (left, value) = self.comparable(column, text).ok()?;
        let is_plain = left == column && self.program.remarks.warnings.is_empty();
        (is_plain && self.ty(value) == ty).then_some(value)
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
        let wanted = match self.ty(other) {
            Type::Date => Type::Int,
            ty if ty.is_number() => ty,
            _ => Type::Numeric(0),
        };
        self.infer(node, wanted)
    }

    /// Compiles an argument that may be any number. The caller checks the type.
    pub(super) fn any_number(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        let node = self.infer(node, Type::Numeric(0));
        Ok(self.adapt(node, Type::Int))
    }
}
