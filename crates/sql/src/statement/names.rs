//! Reads the names of tables, streams and views, and finds them in a statement.

use sqlparser::ast::Ident;
use sqlparser::tokenizer::Token;

use super::{NAME_BYTES, Parsed, Reader, Statement, WithPart, unsupported, wrong};
use crate::catalog::{DATABASE, TEMPORARY, key_prefix};
use crate::changes::{Change, Insert, NewTable};
use crate::definitions::{NewStream, NewView};
use crate::grants::{Grant, Granted};
use crate::syntax;

impl Statement {
    /// The names of the tables, streams and views that it has outside of its queries.
    pub fn names_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Insert(Insert { name, whole_rows, .. })
            | Self::CopyIn(Insert { name, whole_rows, .. }, _) => {
                whole_rows.iter_mut().map(|rows| &mut rows.name).chain([name]).collect()
            }
            Self::With(with) => {
                let parts = with.changes.iter_mut().map(|(_, part)| part).chain([&mut with.main]);
                let names = parts.flat_map(|WithPart { statement, .. }| statement.names_mut());
                names.chain(with.matches.iter_mut().map(|matches| &mut matches.name)).collect()
            }
            Self::Truncate { names, .. }
            | Self::Lock { names, .. }
            | Self::DropSequence { names, .. }
            | Self::Drop { names, .. }
            | Self::Grant(Grant { on: Granted::Relations | Granted::Sequences, names, .. }) => {
                names.iter_mut().collect()
            }
            Self::Change(Change { name, .. })
            | Self::CreateTable(NewTable { name, temporary: None, .. })
            | Self::AlterTable { name, .. }
            | Self::CreateIndex { name, .. }
            | Self::Comment { name, .. }
            | Self::CreateSequence { name, .. }
            | Self::AlterSequence { name, .. }
            | Self::CreateQuery { name, is_temporary: false, .. }
            | Self::ShowCreate(_, name)
            | Self::Vacuum(Some(name))
            | Self::CreateStream(NewStream { name, .. })
            | Self::AlterStream { name, .. }
            | Self::DropStream { name, .. }
            | Self::AcknowledgeStream(name)
            | Self::CreateView(NewView { name, .. })
            | Self::AlterView { name, .. }
            | Self::DropView { name, .. }
            | Self::AcknowledgeView(name)
            | Self::Relocate { name, .. } => vec![name],
            _ => Vec::new(),
        }
    }

    /// The texts in which it can have [effects](crate::Effects). The values of an `UPDATE` come last.
    pub fn texts_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Insert(Insert { query, pieces, .. }) => {
                let whole = query.as_mut().filter(|_| pieces.is_empty());
                pieces.iter_mut().chain(whole).map(|query| &mut query.text).collect()
            }
            Self::Query(query)
            | Self::Copy { query, .. }
            | Self::CopyOut(query, _)
            | Self::Declare { query, .. }
            | Self::CreateTable(NewTable { query, .. }) => vec![&mut query.text],
            Self::Change(Change { condition, assignments, .. }) => condition
                .iter_mut()
                .chain(assignments.iter_mut().flat_map(|set| &mut set.value))
                .collect(),
            _ => Vec::new(),
        }
    }
}

impl Reader<'_> {
    /// Reads the schema before a name. Returns it with its period; empty if there is none.
    pub(super) fn schema(&mut self) -> Parsed<String> {
        if [self.peek(1), self.peek(3)] == [&Token::Period; 2] {
            if !self.takes_word(DATABASE) {
                let message = format!("there is only the database {DATABASE}");
                return Err(unsupported(message, self.here()));
            }
            self.parser.advance_token();
        }
        if *self.peek(1) != Token::Period {
            return Ok(String::new());
        }
        let (at, schema) = (self.here(), self.word("schema")?);
        if ["pg_catalog", "information_schema"].contains(&&*schema) {
            return Err(unsupported("system relations can only be read", at));
        }
        self.parser.advance_token();
        Ok(key_prefix(&schema))
    }

    /// The name of something that exists, behind its schema if that is written.
    pub(super) fn known_name(&mut self, kind: &str) -> Parsed<String> {
        Ok(self.schema()? + &self.known_word(kind)?)
    }

    pub(super) fn known_names(&mut self, kind: &str) -> Parsed<Vec<String>> {
        self.several(|reader| reader.known_name(kind))
    }

    /// One name without a schema. In double quotes it may have its owner in front: `"alice:usage"`.
    pub(super) fn known_word(&mut self, kind: &str) -> Parsed<String> {
        match self.parser.peek_token().token {
            Token::Word(word)
                if word.quote_style.is_some() && word.value.len() <= 2 * NAME_BYTES + 1 =>
            {
                self.parser.advance_token();
                Ok(syntax::catalog_key(&word.value))
            }
            _ => self.word(kind),
        }
    }

    /// The name of a new stream or view, behind its schema if that is written.
    pub(super) fn new_name(&mut self, kind: &str) -> Parsed<String> {
        let (at, schema) = (self.here(), self.schema()?);
        if schema == TEMPORARY {
            return Err(unsupported(format!("a {kind} can't be temporary"), at));
        }
        Ok(schema + &self.word(kind)?)
    }

    /// A new name for something that keeps its schema, or has none. It may be written behind `public.`.
    pub(super) fn name(&mut self, kind: &str) -> Parsed<String> {
        if *self.peek(1) == Token::Period {
            if !self.takes_word("public") {
                let message =
                    "this name takes no schema; SET SCHEMA moves a table, a stream or a view";
                return Err(wrong(message, self.here()));
            }
            self.parser.advance_token();
        }
        self.word(kind)
    }

    /// One part of a name, in lower case.
    pub(super) fn word(&mut self, kind: &str) -> Parsed<String> {
        let Ident { value, quote_style, span } = self.parser.parse_identifier()?;
        let is_plain =
            value.chars().all(|c| c.is_alphanumeric() || c == '_') && quote_style != Some('\'');
        if is_plain && (1..=NAME_BYTES).contains(&value.to_lowercase().len()) {
            return Ok(value.to_lowercase());
        }
        let message = format!(
            "'{value}' is no name for a {kind}; expected at most {NAME_BYTES} letters, digits and '_'"
        );
        Err(wrong(message, span.start))
    }
}
