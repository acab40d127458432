//! Compiles `ARRAY[…]`, subscripts, and `ANY` and `ALL` over arrays.

use std::cmp::Ordering::{Equal, Greater, Less};

use cortado_types::wire::Cell;
use cortado_types::{Item, Type, array};
use sqlparser::ast::{AccessExpr, BinaryOperator, Expr, Subscript};

use super::conditions::comparison_of;
use super::type_names::Declared;
use super::{Compiled, Compiler};
use crate::kernels::arrays::bit;
use crate::program::{Comparison, NodeId, Op};

impl Compiler<'_> {
    /// A cast around it gives its items their type.
    pub(super) fn array(&mut self, items: &[Expr], cast: Option<Type>) -> Compiled {
        self.only_in_sql("an array")?;
        let mut nodes = self.arguments(&Vec::from_iter(items))?;
        for node in &mut nodes {
            if let Some(ty) = cast.filter(|ty| !(ty.is_number() && self.ty(*node).is_number())) {
                *node = self.convert(*node, ty)?;
            }
        }
        self.invoke_as("ARRAY", "array_of", &nodes)
    }

    /// Compiles `a[1]`, `t.a[2:3]`, `j['key']` and `(record).field`.
    pub(super) fn access(&mut self, root: &Expr, mut chain: &[AccessExpr]) -> Compiled {
        self.only_in_sql("a subscript or field access")?;
        let mut names =
            if let Expr::Identifier(first) = root { vec![first.clone()] } else { Vec::new() };
        while let ([_, ..], [AccessExpr::Dot(Expr::Identifier(next)), rest @ ..]) =
            (&names[..], chain)
        {
            names.push(next.clone());
            chain = rest;
        }
        let path = (names.len() > 1).then_some(Expr::CompoundIdentifier(names));
        let root = self.expression(path.as_ref().unwrap_or(root))?;
        if chain.len() > 1 && self.ty(root).element().is_some() {
            return Err(
                "arrays have one dimension; put the first subscript into parentheses".into()
            );
        }
        chain.iter().try_fold(root, |node, step| self.step(node, step))
    }

    /// As in PostgreSQL, a subscript is rounded.
    fn subscript(&mut self, place: &Expr) -> Compiled {
        let place = self.expression(place)?;
        if self.ty(place).is_numeric() { self.convert(place, Type::Int) } else { Ok(place) }
    }

    /// Whether it is a column whose first item has the subscript 0.
    pub(super) fn is_vector(&self, node: NodeId) -> bool {
        matches!(self.program.nodes[node].op, Op::Column(id) if self.program.remarks.declared.get(&id) == Some(&Declared::Vector))
    }

    /// The items of a vector, with blanks between them.
    pub fn vector_text(&mut self, vector: NodeId) -> Compiled {
        let blank = self.text_literal(" ");
        self.invoke("array_to_string", &[vector, blank])
    }

    /// A text with blanks up to a length.
    pub fn with_blanks(&mut self, text: NodeId, length: u32) -> NodeId {
        let (length, blank) = (self.integer(length), self.text_literal(" "));
        self.kernel("rpad", &[text, length, blank])
    }

    fn step(&mut self, node: NodeId, step: &AccessExpr) -> Compiled {
        match (self.ty(node), step) {
            (ty, AccessExpr::Subscript(Subscript::Index { index })) if self.is_vector(node) => {
                let place = self.subscript(index).and_then(|place| self.invoke_as("[]", "vector_place", &[place]))?;
                self.invoke_as("[]", if ty == Type::Text { "name_item" } else { "array_item" }, &[node, place])
            }
            (Type::Json, AccessExpr::Subscript(Subscript::Index { index })) => {
                let key = self.any_as_text(index)?;
                self.invoke("jsonb_extract_path", &[node, key])
            }
            (Type::Array(_), AccessExpr::Subscript(Subscript::Index { index })) => {
                let place = self.subscript(index)?;
                self.invoke_as("[]", "array_item", &[node, place])
            }
            (
                Type::Array(_),
                AccessExpr::Subscript(Subscript::Slice { lower_bound, upper_bound, stride: None }),
            ) => {
                let [first, last] =
                    [(lower_bound, 1), (upper_bound, i64::MAX)].map(|(given, end)| match given {
                        Some(place) => self.subscript(place),
                        None => Ok(self.integer(end)),
                    });
                self.invoke_as("[:]", "array_slice", &[node, first?, last?])
            }
            (Type::PlacedItem, AccessExpr::Dot(Expr::Identifier(field)))
                if matches!(&*field.value, "x" | "n") =>
            {
                self.invoke(&format!("field_{}", field.value), &[node])
            }
            (ty, _) => Err(format!(
                "{step} can't be applied to {ty:#}; use substring for a part of a text, and -> for a member of jsonb"
            ).into()),
        }
    }

    /// Compiles `x = ANY (array)`, `x < ALL (array)` and the like.
    pub(super) fn quantified(
        &mut self,
        value: &Expr,
        op: &BinaryOperator,
        items: &Expr,
        is_all: bool,
    ) -> Compiled {
        self.only_in_sql("ANY or ALL over a list")?;
        let orderings = match comparison_of(op).ok_or_else(|| {
            format!("'{op}' is not supported before ANY or ALL; expected = <> < <= > >=")
        })? {
            Comparison::Less => bit(Less),
            Comparison::LessEqual => !bit(Greater),
            Comparison::Equal => bit(Equal),
            Comparison::NotEqual => !bit(Equal),
            Comparison::GreaterEqual => !bit(Less),
            Comparison::Greater => bit(Greater),
        };
        let orderings = if is_all { !orderings } else { orderings };
        let (value, mut items) = (self.expression(value)?, self.expression(items)?);
        if let Some(ty) = Type::array_of(self.ty(value)).filter(|_| self.is_untyped(items)) {
            items = self.coerce("ANY", items, unbounded(ty))?;
        }
        let any = match (self.program.literal(items), self.ty(items).element()) {
            // A list can narrow a scan.
            (Some(Cell::Text(known @ [_, ..])), Some(ty)) if orderings == bit(Equal) => {
                let known = known.to_vec();
                self.among(value, array::items(&known), |this, item| {
                    Ok(this.constant(item.as_ref().map(Item::cell), ty))
                })?
            }
            _ => {
                let orderings = self.integer(orderings);
                self.invoke_as("ANY", "array_any", &[items, value, orderings])?
            }
        };
        Ok(self.negate_if(is_all, any))
    }

    /// Compiles `x LIKE ANY (ARRAY[…])`.
    pub(super) fn like_any(
        &mut self,
        text: &Expr,
        patterns: &Expr,
        [is_negated, ignores_case]: [bool; 2],
    ) -> Compiled {
        self.only_in_sql("LIKE ANY")?;
        match patterns {
            Expr::Nested(inner) => self.like_any(text, inner, [is_negated, ignores_case]),
            Expr::Array(patterns) => patterns.elem.iter().try_fold(self.constant(Some(Cell::Number(0)), Type::Bool), |any, pattern| {
                let one = self.like(text, pattern, None, ignores_case).map(|node| self.negate_if(is_negated, node))?;
                Ok(self.logic(Op::Or(any, one)))
            }),
            _ => Err("LIKE ANY is not supported with such a list; write its patterns as ARRAY['a%', 'b%']".into()),
        }
    }
}

/// The type for a literal beside such an array. It rounds no number.
pub(super) fn unbounded(array: Type) -> Type {
    match array.element() {
        Some(Type::Decimal(scale)) => Type::array_of(Type::Numeric(scale)).unwrap_or(array),
        _ => array,
    }
}
