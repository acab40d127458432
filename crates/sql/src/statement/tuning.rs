//! `CREATE INDEX`, `DROP INDEX` and `ANALYZE`, which tools send by themselves.

use sqlparser::keywords::Keyword::{
    ANALYZE, CASCADE, CONCURRENTLY, CREATE, DROP, EXISTS, IF, INCLUDE, INDEX, NOT, ON, ONLY,
    RESTRICT, UNIQUE, USING, VERBOSE, WHERE,
};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

use super::{Problem, Reader, Statement};
use crate::query::{Query, quoted};

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_tuning(&mut self) -> Result<Option<Statement>, Problem> {
        let at = self.here();
        Ok(Some(if self.takes(&[CREATE, UNIQUE, INDEX]) {
            let message =
                "CREATE UNIQUE INDEX is not supported; write ALTER TABLE … ADD PRIMARY KEY";
            return Err(Problem::Unsupported(message.to_owned(), at));
        } else if self.takes(&[CREATE, INDEX]) {
            Statement::CreateIndex(self.indexed()?)
        } else if self.takes(&[DROP, INDEX]) {
            self.takes(&[CONCURRENTLY]);
            let if_exists = self.takes(&[IF, EXISTS]);
            self.several(|reader| reader.known_name("table"))?;
            let _ = self.parser.parse_one_of_keywords(&[CASCADE, RESTRICT]);
            Statement::DropIndex { if_exists }
        } else if self.takes(&[ANALYZE]) {
            self.takes(&[VERBOSE]);
            let has_tables = self.parser.peek_token_ref().token != Token::EOF;
            Statement::Analyze(if has_tables { self.several(Self::analyzed)? } else { Vec::new() })
        } else {
            return Ok(None);
        }))
    }

    fn indexed(&mut self) -> Result<Query, Problem> {
        self.takes(&[CONCURRENTLY]);
        self.takes(&[IF, NOT, EXISTS]);
        if !self.parser.peek_keyword(ON) {
            self.parser.parse_identifier()?;
        }
        self.parser.expect_keyword_is(ON)?;
        self.takes(&[ONLY]);
        let (table, mut values) = (self.known_name("table")?, Vec::new());
        if self.takes(&[USING]) {
            self.parser.parse_identifier()?;
        }
        self.list(|reader| {
            values.push(reader.parser.parse_order_by_expr()?.expr.to_string());
            Ok(())
        })?;
        if self.takes(&[INCLUDE]) {
            values.extend(self.column_names()?.iter().map(|name| quoted(name)));
        }
        if self.takes(&[WHERE]) {
            values.push(self.fragment(Parser::parse_expr)?);
        }
        Ok(selecting(values, &table))
    }

    fn analyzed(&mut self) -> Result<Query, Problem> {
        let (table, columns) = (self.known_name("table")?, self.column_names()?);
        Ok(selecting(columns.iter().map(|name| quoted(name)).collect(), &table))
    }
}

fn selecting(values: Vec<String>, table: &str) -> Query {
    let list = if values.is_empty() { "*".to_owned() } else { values.join(", ") };
    Query::generated(format!("SELECT {list} FROM {}", quoted(table)))
}
