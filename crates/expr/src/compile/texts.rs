//! Compiles functions of texts.

mod formats;

use cortado_types::{Choice, Type};
use sqlparser::ast::{Expr, TrimWhereField};

use super::{Compiled, Compiler};
use crate::call::{optional, text_literal};
use crate::error::{CompileError, inapplicable};
use crate::function::{Function, Side};
use crate::program::{Arithmetic, Comparison, NodeId, Op};

/// What `trim` removes if nothing else is said: Unicode's space separators.
const SPACES: &str = " \u{a0}\u{1680}\u{2000}\u{2001}\u{2002}\u{2003}\u{2004}\u{2005}\u{2006}\u{2007}\
                      \u{2008}\u{2009}\u{200a}\u{202f}\u{205f}\u{3000}";

impl Compiler<'_> {
    /// Compiles an argument that must be a text.
    pub(super) fn text(&mut self, name: &str, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Text => Ok(node),
            ty => inapplicable(name, ty, &format!("a text, as in cast({expr} as text)")),
        }
    }

    /// Compiles an argument that must be a whole number.
    pub(super) fn whole(&mut self, name: &str, expr: &Expr) -> Compiled {
        let node = self.argument(expr, Type::Int)?;
        match self.ty(node) {
            Type::Int => Ok(node),
            // Such as a sum of whole numbers.
            Type::Decimal(0) | Type::Numeric(0) => {
                self.newer("a decimal in the place of an int");
                self.whole_number(name, node)
            }
            ty => Err(format!("'{name}' takes whole numbers here, and '{expr}' is {ty:#}").into()),
        }
    }

    pub(crate) fn trim_call(&mut self, name: &str, side: Side, args: &[&Expr]) -> Compiled {
        let ([text], [characters]) = optional(name, args)?;
        self.trim(name, side, text, characters)
    }

    pub(crate) fn substring(
        &mut self,
        text: &Expr,
        from: Option<&Expr>,
        length: Option<&Expr>,
    ) -> Compiled {
        let mut nodes = vec![self.text("substring", text)?];
        nodes.push(match from {
            Some(from) => self.whole("substring", from)?,
            None => self.integer(1),
        });
        if let Some(length) = length {
            nodes.push(self.whole("substring", length)?);
        }
        if self.program.has(Choice::Functions)
            && !matches!(self.program.nodes[nodes[1]].op, Op::Number(0..))
        {
            self.clamp_start(&mut nodes[1..])?;
        }
        // A length can be negative.
        let fails = nodes.get(2).is_some_and(|length| {
            !(self.is_query() && matches!(self.program.nodes[*length].op, Op::Number(0..)))
        });
        Ok(self.call(Function::Substring, Type::Text, &nodes, fails))
    }

    /// Compiles `overlay(x placing part from place for length)`.
    pub(crate) fn overlay(&mut self, needed: [&Expr; 3], length: Option<&Expr>) -> Compiled {
        let operands = self.arguments(&Vec::from_iter(needed.into_iter().chain(length)))?;
        self.invoke("overlay", &operands)
    }

    /// Lets a negative start lie before the text, where the kernel would count from its end.
    fn clamp_start(&mut self, range: &mut [NodeId]) -> Result<(), CompileError> {
        let (from, zero) = (range[0], self.integer(0));
        let is_before = self.compare(Comparison::Less, from, zero)?;
        range[0] = self.choose(is_before, zero, from);
        if let Some(length) = range.get_mut(1) {
            let has_some = self.compare(Comparison::Greater, *length, zero)?;
            let rest = self.arithmetic(Arithmetic::Add, *length, from)?;
            let rest = self.call(Function::Greatest, Type::Int, &[rest, zero], false);
            let rest = self.choose(has_some, rest, *length);
            *length = self.choose(is_before, rest, *length);
        }
        Ok(())
    }

    pub(crate) fn trim(
        &mut self,
        name: &str,
        side: Side,
        text: &Expr,
        characters: Option<&Expr>,
    ) -> Compiled {
        let text = self.text(name, text)?;
        let characters = match characters.map(|given| (given, text_literal(given))) {
            None if self.program.has(Choice::Functions) => self.text_literal(" "),
            None => self.text_literal(SPACES),
            Some((_, Some(literal))) => self.text_literal(literal),
            Some((given, None)) => {
                self.newer("trim with characters that are no literal");
                self.text(name, given)?
            }
        };
        Ok(self.call(Function::Trim(side), Type::Text, &[text, characters], false))
    }

    /// Compiles `concat(a, b, …)`, in which a null is an empty text.
    pub(crate) fn concat(&mut self, args: &[&Expr]) -> Compiled {
        let mut nodes = Vec::new();
        for arg in args {
            let node = self.any_as_text(arg)?;
            nodes.push(self.or_empty(node));
        }
        if nodes.is_empty() {
            return Err("'concat' takes at least 1 argument, found 0".into());
        }
        Ok(self.one_text(&nodes))
    }

    /// Compiles `concat_ws(separator, a, b, …)`, which leaves out nulls.
    pub(crate) fn separated(&mut self, args: &[&Expr]) -> Compiled {
        let [separator, values @ ..] = args else {
            return Err("'concat_ws' takes at least 1 argument, found 0".into());
        };
        // Each value gets a separator before it, and the first separator is cut off.
        let separator = self.text("concat_ws", separator)?;
        let mut nodes = vec![self.text_literal("")];
        for value in values {
            let value = self.any_as_text(value)?;
            let both = self.one_text(&[separator, value]);
            nodes.push(self.or_empty(both));
        }
        let all = self.one_text(&nodes);
        let length = self.kernel("length", &[separator]);
        let one = self.integer(1);
        let from = self.node(Op::Arithmetic(Arithmetic::Add, length, one), Type::Int, false);
        Ok(self.call(Function::Substring, Type::Text, &[all, from], false))
    }

    /// A text, which is empty where this one is null.
    pub fn or_empty(&mut self, node: NodeId) -> NodeId {
        if !self.program.ty(node).nullable {
            return node;
        }
        let empty = self.text_literal("");
        self.program.apply_as(Op::Coalesce(node, empty), Type::Text, false)
    }

    /// All texts, one after the other.
    pub(super) fn one_text(&mut self, texts: &[NodeId]) -> NodeId {
        self.call(Function::Concat, Type::Text, texts, false)
    }
}

/// The ends that `trim(leading …)` and the like name.
pub(super) fn side(from: Option<&TrimWhereField>) -> Side {
    match from {
        Some(TrimWhereField::Leading) => Side::Start,
        Some(TrimWhereField::Trailing) => Side::End,
        Some(TrimWhereField::Both) | None => Side::Both,
    }
}
