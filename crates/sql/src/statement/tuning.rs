//! What tools send beside tables and rows: indexes, comments, `ANALYZE`, and the clauses that tune PostgreSQL's storage.

use sqlparser::ast::Expr;
use sqlparser::keywords::Keyword::{
    ALTER, ANALYZE, COLUMN, COMMENT, CONCURRENTLY, CREATE, DROP, EXISTS, IF, INCLUDE, INDEX, IS,
    NOT, NULL, ON, RENAME, SEQUENCE, SET, TABLE, TABLESPACE, TO, UNIQUE, USING, VERBOSE, VIEW,
    WITH,
};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::catalog::key_prefix;
use crate::constraints::{IndexKind, NewIndex};
use crate::query::{Query, quoted, quoted_key};

/// How the names of PostgreSQL's storage parameters begin.
const STORAGE: [&str; 8] = [
    "fillfactor",
    "autovacuum_",
    "toast",
    "vacuum_",
    "parallel_workers",
    "log_autovacuum",
    "deduplicate_items",
    "fastupdate",
];

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_tuning(&mut self) -> Parsed<Option<Statement>> {
        Ok(Some(if self.takes(&[CREATE, UNIQUE, INDEX]) {
            self.new_index(IndexKind::Unique)?
        } else if self.takes(&[CREATE, INDEX]) {
            self.new_index(IndexKind::Plain)?
        } else if self.takes(&[DROP, INDEX]) {
            self.takes(&[CONCURRENTLY]);
            let (if_exists, names) = (self.takes(&[IF, EXISTS]), self.several(Self::index_name)?);
            Statement::DropIndex { names, if_exists, cascade: self.cascades() }
        } else if self.takes(&[ALTER, INDEX]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.index_name()?);
            self.parser.expect_keywords(&[RENAME, TO])?;
            Statement::RenameIndex { name, if_exists, to: self.folded_name()? }
        } else if self.takes(&[COMMENT, ON]) {
            self.comment()?
        } else if self.takes_words("create extension if not exists") {
            let at = self.here();
            if self.folded_name()? != "plpgsql" {
                return Err(unsupported("extensions are not supported", at));
            }
            self.takes(&[WITH]);
            self.takes_words("schema pg_catalog");
            Statement::KeepExtension
        } else if self.takes(&[ANALYZE]) {
            self.takes(&[VERBOSE]);
            let has_tables = *self.peek(0) != Token::EOF;
            Statement::Analyze(if has_tables { self.several(Self::analyzed)? } else { Vec::new() })
        } else {
            return Ok(None);
        }))
    }

    fn index_name(&mut self) -> Parsed<String> {
        Ok(self.schema()? + &self.folded_name()?)
    }

    fn new_index(&mut self, kind: IndexKind) -> Parsed<Statement> {
        self.takes(&[CONCURRENTLY]);
        let (at, if_not_exists) = (self.here(), self.takes(&[IF, NOT, EXISTS]));
        let own = (!self.parser.peek_keyword(ON)).then(|| self.folded_name()).transpose()?;
        self.parser.expect_keyword_is(ON)?;
        let (name, mut values) = (self.only_table()?, Vec::new());
        let method = self.after(&[USING], Self::folded_name)?;
        let mut index = NewIndex { name: own, kind, method, ..NewIndex::default() };
        self.list(|reader| {
            let (value, mut rest) = (reader.parser.parse_expr()?, String::new());
            // An operator class and an order.
            while let Token::Word(word) = reader.parser.peek_token().token {
                rest += &format!(" {word}");
                reader.parser.advance_token();
            }
            values.push(value.to_string());
            index.items.push(match value {
                Expr::Identifier(column) => (Some(column.value), rest),
                value => (None, format!("{value}{rest}")),
            });
            Ok(())
        })?;
        if self.takes(&[INCLUDE]) {
            let included = Vec::from_iter(self.column_names()?.iter().map(|name| quoted(name)));
            index.clauses = format!(" INCLUDE ({})", included.join(", "));
            values.extend(included);
        }
        self.distinct_nulls()?;
        self.storage_clauses()?;
        let condition = self.condition()?;
        if kind == IndexKind::Unique
            && (condition.is_some() || index.items.iter().any(|(column, _)| column.is_none()))
        {
            let message = "a unique index takes only columns, and no WHERE; keep the value in a column that is null in other rows";
            return Err(unsupported(message, at));
        }
        index.clauses.extend(condition.iter().map(|condition| format!(" WHERE {condition}")));
        values.extend(condition);
        Ok(Statement::CreateIndex { query: selecting(values, &name), name, index, if_not_exists })
    }

    fn comment(&mut self) -> Parsed<Statement> {
        let at = self.here();
        let kind = self.parser.parse_one_of_keywords(&[TABLE, VIEW, SEQUENCE, COLUMN]);
        let (name, column) = match kind {
            Some(COLUMN) => self.column_of_table().map(|(table, column)| (table, Some(column)))?,
            Some(_) => (self.known_name("table")?, None),
            None => {
                let message = "COMMENT ON takes a TABLE, a VIEW, a SEQUENCE or a COLUMN";
                return Err(unsupported(message, at));
            }
        };
        self.parser.expect_keyword_is(IS)?;
        let text = match self.parser.peek_token().token {
            _ if self.takes(&[NULL]) => String::new(),
            Token::DollarQuotedString(text) => {
                self.parser.advance_token();
                text.value
            }
            _ => self.parser.parse_literal_string()?,
        };
        Ok(Statement::Comment { name, column, text: (!text.is_empty()).then_some(text) })
    }

    /// `table.column`, maybe behind a schema.
    pub(super) fn column_of_table(&mut self) -> Parsed<(String, String)> {
        let (at, mut parts) = (self.here(), self.dotted(|part| part.value)?);
        let (Some(column), Some(table)) = (parts.pop(), parts.pop()) else {
            return Err(wrong("write the table before the column", at));
        };
        let schema = parts.pop().map(|schema| key_prefix(&schema)).unwrap_or_default();
        Ok((schema + &crate::syntax::catalog_key(&table), column))
    }

    /// Skips what follows a table or an index, and only says how PostgreSQL stores it.
    pub(super) fn storage_clauses(&mut self) -> Parsed<()> {
        self.takes_words("using heap");
        self.takes_words("without oids");
        if *self.peek(1) == Token::LParen && self.takes(&[WITH]) {
            self.storage_parameters()?;
        }
        if self.takes(&[TABLESPACE]) || self.takes(&[USING, INDEX, TABLESPACE]) {
            self.parser.parse_identifier()?;
        }
        Ok(())
    }

    fn storage_parameters(&mut self) -> Parsed<()> {
        self.list(|reader| {
            let at = reader.here();
            let name = reader.dotted(|part| part.value)?.concat().to_lowercase();
            if !STORAGE.iter().any(|start| name.starts_with(start)) {
                let message = format!("'{name}' is not supported; a table takes only PostgreSQL's parameters of storage, without effect");
                return Err(unsupported(message, at));
            }
            if reader.parser.consume_token(&Token::Eq) {
                let _ = reader.parser.consume_token(&Token::Minus);
                reader.parser.advance_token();
            }
            Ok(())
        })
    }

    /// Skips such an action of `ALTER TABLE`, if one follows.
    pub(super) fn storage_change(&mut self) -> Parsed<bool> {
        if *self.peek(1) == Token::LParen && (self.takes(&[SET]) || self.takes_word("reset")) {
            self.storage_parameters()?;
        } else if self.takes(&[SET, TABLESPACE]) || self.takes_words("cluster on") {
            self.parser.parse_identifier()?;
        } else {
            return Ok(self.takes_words("set logged") || self.takes_words("set unlogged"));
        }
        Ok(true)
    }

    /// The same for `ALTER COLUMN`.
    pub(super) fn column_storage(&mut self) -> Parsed<bool> {
        if self.takes_words("set statistics") {
            return self.integer().map(|_| true);
        }
        let follows = self.takes_words("set storage") || self.takes_words("set compression");
        Ok(follows.then(|| self.parser.parse_identifier()).transpose()?.is_some())
    }

    fn analyzed(&mut self) -> Parsed<Query> {
        let (table, columns) = (self.known_name("table")?, self.column_names()?);
        Ok(selecting(columns.iter().map(|name| quoted(name)).collect(), &table))
    }
}

fn selecting(values: Vec<String>, table: &str) -> Query {
    let table = quoted_key(table);
    let list = if values.is_empty() { "*".to_owned() } else { values.join(", ") };
    Query::generated(format!("SELECT {list} FROM {table}"))
}
