//! Compiles functions of texts.

use sqlparser::ast::{BinaryOperator, Expr, TrimWhereField};

use super::{Compiled, Compiler};
use crate::expr::call::text_literal;
use crate::expr::case::lower_char;
use crate::expr::function::{Function, Side};
use crate::expr::pattern::Pattern;
use crate::expr::program::{NodeId, Op};
use crate::types::{ColumnType, Type};

/// What `trim` removes if nothing else is said: Unicode's space separators.
const SPACES: &str = " \u{a0}\u{1680}\u{2000}\u{2001}\u{2002}\u{2003}\u{2004}\u{2005}\u{2006}\u{2007}\
                      \u{2008}\u{2009}\u{200a}\u{202f}\u{205f}\u{3000}";

impl Compiler<'_> {
    /// Compiles an argument that must be a text.
    fn text(&mut self, name: &str, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Text => Ok(node),
            ty => Err(format!(
                "'{name}' can't be applied to {ty}; expected a text, as in cast({expr} as text)"
            )),
        }
    }

    fn whole(&mut self, name: &str, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Int => Ok(node),
            ty => Err(format!("'{name}' takes whole numbers here, and '{expr}' is {ty}")),
        }
    }

    /// Compiles a function whose first arguments are texts and whose last ones are whole numbers.
    pub(in crate::expr) fn text_call(
        &mut self,
        name: &str,
        function: Function,
        args: &[&Expr],
        (texts, numbers): (usize, usize),
    ) -> Compiled {
        if args.len() != texts + numbers {
            let expected = texts + numbers;
            let s = if expected == 1 { "" } else { "s" };
            return Err(format!("'{name}' takes {expected} argument{s}, found {}", args.len()));
        }
        let mut nodes = Vec::new();
        for (at, arg) in args.iter().enumerate() {
            nodes.push(if at < texts { self.text(name, arg)? } else { self.whole(name, arg)? });
        }
        let ty = if function == Function::Length { Type::Int } else { Type::Text };
        Ok(self.node(Op::Call(function, nodes.as_slice().into()), ty, &nodes, false))
    }

    pub(in crate::expr) fn substring(
        &mut self,
        text: &Expr,
        from: Option<&Expr>,
        length: Option<&Expr>,
    ) -> Compiled {
        let mut nodes = vec![self.text("substring", text)?];
        nodes.push(match from {
            Some(from) => self.whole("substring", from)?,
            None => self.node(Op::Number(1), Type::Int, &[], false),
        });
        if let Some(length) = length {
            nodes.push(self.whole("substring", length)?);
        }
        // A length can be negative.
        let fails = length.is_some();
        let op = Op::Call(Function::Substring, nodes.as_slice().into());
        Ok(self.node(op, Type::Text, &nodes, fails))
    }

    pub(in crate::expr) fn trim(
        &mut self,
        name: &str,
        side: Side,
        text: &Expr,
        characters: Option<&Expr>,
    ) -> Compiled {
        let text = self.text(name, text)?;
        let characters = match characters {
            Some(characters) => text_literal(characters).ok_or_else(|| {
                format!("'{name}' needs the characters as a 'text', not {characters}")
            })?,
            None => SPACES,
        };
        let characters = self.text_literal(characters);
        let op = Op::Call(Function::Trim(side), [text, characters].into());
        Ok(self.node(op, Type::Text, &[text, characters], false))
    }

    /// Compiles `concat(a, b, …)`, in which a null is an empty text.
    pub(in crate::expr) fn concat(&mut self, args: &[&Expr]) -> Compiled {
        let mut nodes = Vec::new();
        for arg in args {
            let node = self.any_as_text(arg)?;
            nodes.push(if self.program.ty(node).nullable {
                let empty = self.text_literal("");
                let fallible = self.program.nodes[node].fallible;
                let ty = ColumnType { ty: Type::Text, nullable: false };
                self.program.add(Op::Coalesce(node, empty), ty, fallible)
            } else {
                node
            });
        }
        if nodes.is_empty() {
            return Err("'concat' takes at least 1 argument, found 0".to_owned());
        }
        Ok(self.one_text(&nodes))
    }

    /// All texts, one after the other.
    fn one_text(&mut self, texts: &[NodeId]) -> NodeId {
        self.node(Op::Call(Function::Concat, texts.into()), Type::Text, texts, false)
    }

    /// Compiles `a || b || …`, which is null if one of them is.
    pub(in crate::expr) fn joined(&mut self, expr: &Expr) -> Compiled {
        let (mut operands, mut rest) = (Vec::new(), expr);
        while let Expr::BinaryOp { left, op: BinaryOperator::StringConcat, right } = rest {
            operands.push(&**right);
            rest = left;
        }
        operands.push(rest);
        let nodes = operands.iter().rev().map(|operand| self.any_as_text(operand));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        Ok(self.one_text(&nodes))
    }

    /// Compiles `x like 'pattern'`. `ilike` compares the lower case of both.
    pub(in crate::expr) fn like(
        &mut self,
        text: &Expr,
        pattern: &Expr,
        escape: Option<&Expr>,
        any_case: bool,
    ) -> Compiled {
        let name = if any_case { "ilike" } else { "like" };
        let mut text = self.text(name, text)?;
        let pattern = text_literal(pattern).ok_or_else(|| {
            format!("'{pattern}' is no pattern; '{name}' needs a 'text' with % and _")
        })?;
        let change: fn(char) -> char = if any_case { lower_char } else { |character| character };
        let escape = match escape.map(|escape| (escape, text_literal(escape))) {
            None => None,
            Some((escape, text)) => {
                let mut chars = text.unwrap_or_default().chars();
                match (chars.next(), chars.next()) {
                    (Some(only), None) => Some(change(only)),
                    _ => return Err(format!("{escape} is no escape; expected one character")),
                }
            }
        };
        let pattern: String = pattern.chars().map(change).collect();
        if any_case {
            text = self.node(Op::Call(Function::Lower, [text].into()), Type::Text, &[text], false);
        }
        Pattern::new(&pattern, escape)?;
        let pattern = self.text_literal(&pattern);
        let op = Op::Call(Function::Like(escape), [text, pattern].into());
        Ok(self.node(op, Type::Bool, &[text], false))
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
