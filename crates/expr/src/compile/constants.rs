//! Compiles literals that take their type from where they stand, and arguments that must be the same for all rows.
//!
//! A bare null is a null of type text, as in PostgreSQL. Like a text literal, it can become a value of another type.

use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Choice, SqlState, Type, instant, respelled};
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::call::{text_literal, whole_literal};
use crate::constant::Constant;
use crate::error::CompileError;
use crate::program::{NodeId, Op};

impl Compiler<'_> {
    /// Whether the node is a null that can take any type.
    pub(crate) fn is_bare_null(&self, node: NodeId) -> bool {
        self.program.nodes[node].op == Op::Null && self.ty(node) == Type::Text
    }

    /// A bare null as a null of the wanted type, and a text literal as a number if one is wanted. Any other node
    /// stays as it is.
    pub(crate) fn adapt(&mut self, node: NodeId, wanted: Type) -> NodeId {
        let node = self.infer(node, wanted);
        if wanted != Type::Text && self.is_bare_null(node) {
            self.newer("null");
            return self.null(wanted);
        }
        if wanted.is_number()
            && self.ty(node) == Type::Text
            && let Some(Cell::Text(text)) = self.program.literal(node)
        {
            let text = String::from_utf8_lossy(text).into_owned();
            if let Ok(number) = self.number(text.trim()) {
                self.newer("a text in the place of a number");
                return number;
            }
        }
        node
    }

    /// Adapts each of two values to the type of the other.
    pub(super) fn adapted(&mut self, l: NodeId, r: NodeId) -> (NodeId, NodeId) {
        (self.adapt(l, self.ty(r)), self.adapt(r, self.ty(l)))
    }

    /// Compiles an argument, which gets the wanted type if it has none of its own. The caller checks the type.
    pub(crate) fn argument(&mut self, expr: &Expr, wanted: Type) -> Compiled {
        let node = self.expression(expr)?;
        let node = self.infer(node, wanted);
        let Some(literal) = self.literal_as(node, wanted)? else {
            return Ok(self.adapt(node, wanted));
        };
        self.newer(&format!("a text in the place of a {wanted}"));
        Ok(literal)
    }

    /// A text literal as a value of the wanted type; `None` if the node is not a text literal.
    pub(super) fn literal_as(
        &mut self,
        node: NodeId,
        wanted: Type,
    ) -> Result<Option<NodeId>, CompileError> {
        let node = self.in_iso(node, wanted);
        let (&Op::Text(start, end), Type::Text) = (&self.program.nodes[node].op, self.ty(node))
        else {
            return Ok(None);
        };
        let text = self.program.literals[start as usize..end as usize].to_vec();
        if wanted.is_compound() {
            return self.compound_literal(&text, wanted).map(Some);
        }
        let Some((value, example)) = wanted.literal(&text) else { return Ok(None) };
        let is_loose = self.program.has(Choice::StrictCasts) && !wanted.is_strictly(&text);
        let value = value.filter(|_| !is_loose).ok_or_else(|| {
            let is_time = !matches!(wanted, Type::Bool | Type::Uuid);
            let code = if is_time { SqlState::INVALID_TIME } else { SqlState::INVALID_TEXT };
            let text = String::from_utf8_lossy(&text);
            let message = format!("'{text}' is not a {wanted:#}; expected for example '{example}'");
            CompileError::coded(code, message)
        })?;
        if wanted == Type::Timestamp && self.program.remarks.settings.zone.is_some() {
            return self.convert(node, wanted).map(Some);
        }
        Ok(Some(self.program.apply(Op::Number(value), wanted)))
    }

    /// A literal for a day or a time in the spelling that casts read. Any other node stays as it is.
    pub fn in_iso(&mut self, node: NodeId, wanted: Type) -> NodeId {
        if self.program.is_corrected()
            && (wanted.is_timestamp() || matches!(wanted, Type::Date | Type::Time))
            && let (Some(Cell::Text(text)), Type::Text) =
                (self.program.literal(node), self.ty(node))
            && let Some((None, _)) = wanted.literal(text)
            && let Some(mut iso) = respelled(&String::from_utf8_lossy(text))
        {
            if wanted == Type::Date
                && self.program.has(Choice::Functions)
                && instant::parse(iso.as_bytes()).is_some()
            {
                iso.truncate("2024-01-31".len());
            }
            return self.text_literal(&iso);
        }
        node
    }

    fn compound_literal(&mut self, text: &[u8], wanted: Type) -> Compiled {
        let zone =
            self.program.remarks.settings.zone.as_deref().and_then(|name| TimeZone::get(name).ok());
        let value = wanted.read(text, &zone.unwrap_or(TimeZone::UTC)).ok_or_else(|| {
            let (code, expected) = match wanted {
                Type::Interval => (SqlState::INVALID_TIME, "for example '1 month 2 days 03:30'"),
                Type::Json => (
                    SqlState::INVALID_TEXT,
                    "JSON of at most 128 levels, whose numbers have at most 76 digits",
                ),
                Type::Array(_) => {
                    (SqlState::INVALID_TEXT, "one list of such items in braces, as in '{1,NULL}'")
                }
                _ => (SqlState::INVALID_TEXT, "a name"),
            };
            let text = String::from_utf8_lossy(text);
            CompileError::coded(code, format!("'{text:.80}' is no {wanted:#}; expected {expected}"))
        })?;
        Ok(self.constant(Some(value.cell()), wanted))
    }

    /// The value and type of an expression that is the same for all rows.
    pub(super) fn known(
        &mut self,
        expr: &Expr,
        wanted: Type,
    ) -> Result<Option<(Constant, Type)>, CompileError> {
        self.newer("a constant in the place of a literal");
        let node = self.expression(expr)?;
        let node = self.infer(node, wanted);
        if self.program.remarks.parameters.contains_key(&node) {
            return Ok(Some((Constant::Null, wanted)));
        }
        Ok(self.known_value(node).map(|value| (value, self.ty(node))))
    }

    /// The value of a node, if it is the same for all rows.
    pub(super) fn known_value(&self, node: NodeId) -> Option<Constant> {
        self.program.constant(&self.program.nodes[node])
    }

    /// A text that is the same for all rows, or `None` for a null. `what` is its role.
    pub(crate) fn known_text(
        &mut self,
        expr: &Expr,
        what: &str,
    ) -> Result<Option<String>, CompileError> {
        if let Some(text) = text_literal(expr) {
            return Ok(Some(text.to_owned()));
        }
        match self.known(expr, Type::Text)? {
            Some((Constant::Text(text), Type::Text)) => Ok(Some(text)),
            Some((Constant::Null, _)) => Ok(None),
            _ => Err(format!(
                "'{expr}' is no {what}; expected a 'text' that is the same for all rows"
            )
            .into()),
        }
    }

    /// A whole number that is the same for all rows, or `None` for a null. `name` is the function that needs it.
    pub(super) fn known_whole(
        &mut self,
        expr: &Expr,
        name: &str,
    ) -> Result<Option<i64>, CompileError> {
        if let Some(number) = whole_literal(expr) {
            return Ok(Some(number));
        }
        match self.known(expr, Type::Int)? {
            Some((Constant::Number(number), Type::Int)) => Ok(Some(number as i64)),
            Some((Constant::Null, _)) => Ok(None),
            _ => Err(format!(
                "'{name}' needs a whole number that is the same for all rows, not '{expr}'"
            )
            .into()),
        }
    }
}
