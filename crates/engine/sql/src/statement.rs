//! Cuts a script into statements, and finds the query of each.

mod streams;

use cortado_expr::Metered;
use cortado_expr::fuel::{self, Budget};
use cortado_types::{Language, SqlState};
use sqlparser::ast::{ColumnOption, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{IsOptional, Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use crate::definitions::{NewStream, NewView, StreamChange};
use crate::error::{Place, SqlError};
use crate::query::Query;
use crate::syntax::{self, STATEMENT_BYTES};

/// Longest name of a table, in bytes.
const NAME_BYTES: usize = cortado_protocol::limits::NAME_BYTES;

/// A statement. Names of tables are in lower case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Statement {
    /// A query whose rows are shown.
    Query(Query),
    /// `COPY (query) TO 'name.csv'`.
    Copy {
        /// The query.
        query: Query,
        /// The name of the file.
        to: String,
    },
    /// `EXPLAIN [ANALYZE] query`.
    Explain {
        /// The query.
        query: Query,
        /// Whether it runs.
        analyze: bool,
    },
    /// `DESCRIBE` of a query, a pattern or a table: the names and types of this query's columns.
    Describe(Query),
    /// `CREATE TABLE name AS query`. A list of columns gives a query without rows.
    CreateTable {
        /// The table.
        name: String,
        /// Whether a table of this name is left as it is.
        if_not_exists: bool,
        /// Its columns and first rows.
        query: Query,
    },
    /// `INSERT INTO name [(columns)] query`.
    Insert {
        /// The table.
        name: String,
        /// The columns that the query gives; empty for all.
        columns: Vec<String>,
        /// The rows.
        query: Query,
    },
    /// `INSERT INTO name BY NAME query`.
    InsertByName {
        /// The table.
        name: String,
        /// The rows, whose columns have names of the table.
        query: Query,
    },
    /// `DROP TABLE name`.
    DropTable {
        /// The table.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
    },
    /// `SHOW TABLES`.
    ShowTables,
    /// `CREATE STREAM`.
    CreateStream(NewStream),
    /// `ALTER STREAM name …`.
    AlterStream {
        /// The stream.
        name: String,
        /// What changes.
        change: StreamChange,
    },
    /// `DROP STREAM name`.
    DropStream {
        /// The stream.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Whether it may have views, which are dropped with it.
        cascade: bool,
    },
    /// `SHOW STREAMS`.
    ShowStreams,
    /// `CREATE MATERIALIZED VIEW`.
    CreateView(NewView),
    /// `DROP MATERIALIZED VIEW name`.
    DropView {
        /// The view.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
    },
    /// `SHOW [MATERIALIZED] VIEWS`.
    ShowViews,
}

/// The statements of a script. Semicolons separate them.
///
/// # Errors
/// The first mistake of syntax, or the first statement that is not supported.
pub fn parse(script: &str) -> Result<Vec<Statement>, SqlError> {
    let parse = || {
        let tokens = syntax::tokens(script, Language::default())?;
        let lines = std::iter::once(0).chain(script.match_indices('\n').map(|(at, _)| at + 1));
        let script = Script { text: script, lines: lines.collect() };
        let statements = tokens.split(|token| token.token == Token::SemiColon);
        statements.filter_map(|tokens| script.statement(tokens).transpose()).collect()
    };
    fuel::run(Budget::NEW, parse).map_err(|message| SqlError::new(message, None))?
}

/// A script, and where its lines begin.
struct Script<'s> {
    text: &'s str,
    lines: Vec<usize>,
}

impl Script<'_> {
    fn between(&self, start: Location, end: Location) -> &str {
        let offset = |at: Location| {
            let line = *self.lines.get((at.line as usize).checked_sub(1)?)?;
            // `Chars` skips many characters at once, and a line may have thousands of statements.
            let mut rest = self.text[line..].chars();
            let found = rest.nth((at.column as usize).checked_sub(1)?)?;
            Some(self.text.len() - rest.as_str().len() - found.len_utf8())
        };
        let offset = |at| offset(at).unwrap_or(self.text.len());
        self.text.get(offset(start)..offset(end)).unwrap_or_default()
    }

    /// `None` if there are only blanks and comments.
    fn statement(&self, tokens: &[TokenWithSpan]) -> Result<Option<Statement>, SqlError> {
        let mut words = tokens.iter().filter(|token| !matches!(token.token, Token::Whitespace(_)));
        let Some(first) = words.next() else { return Ok(None) };
        let end = words.next_back().unwrap_or(first).span.end;
        if self.between(first.span.start, end).len() > STATEMENT_BYTES {
            let message = format!(
                "a statement has at most {STATEMENT_BYTES} bytes; put long lists into a file"
            );
            return Err(SqlError::new(message, Place::of(first.span.start)));
        }
        let dialect = Metered::new(tokens, Language::default());
        let mut reader =
            Reader { script: self, parser: syntax::parser(&dialect, tokens.to_vec())?, end };
        let statement = reader.statement().and_then(|statement| {
            syntax::expect_end(&reader.parser)?;
            Ok(Some(statement))
        });
        statement.map_err(|problem| match problem {
            Problem::Syntax(error) => syntax::error(error, Place::of(end)),
            Problem::Unsupported(message, at) => {
                SqlError::new(message, Place::of(at)).coded(SqlState::UNSUPPORTED)
            }
            Problem::Other(message, at) => SqlError::new(message, Place::of(at)),
        })
    }
}

enum Problem {
    Syntax(ParserError),
    Unsupported(String, Location),
    Other(String, Location),
}

impl From<ParserError> for Problem {
    fn from(error: ParserError) -> Self {
        Self::Syntax(error)
    }
}

/// Reads one statement.
struct Reader<'s> {
    script: &'s Script<'s>,
    parser: Parser<'s>,
    /// Where the statement ends.
    end: Location,
}

impl<'s> Reader<'s> {
    fn takes(&mut self, words: &[Keyword]) -> bool {
        self.parser.parse_keywords(words)
    }

    fn statement(&mut self) -> Result<Statement, Problem> {
        use Keyword::{ANALYZE, CREATE, DROP, EXISTS, IF, INSERT, INTO, NOT, SHOW, TABLE, TABLES};
        Ok(if self.is_at_query() {
            Statement::Query(self.query()?)
        } else if self.takes(&[Keyword::EXPLAIN]) {
            Statement::Explain { analyze: self.takes(&[ANALYZE]), query: self.query()? }
        } else if self.takes(&[Keyword::DESCRIBE]) || self.takes(&[Keyword::DESC]) {
            Statement::Describe(self.query_or_table()?)
        } else if self.takes(&[Keyword::COPY]) {
            self.copy()?
        } else if self.takes(&[CREATE, TABLE]) {
            let (if_not_exists, name) = (self.takes(&[IF, NOT, EXISTS]), self.name("table")?);
            let query =
                if self.takes(&[Keyword::AS]) { self.query()? } else { self.without_rows()? };
            Statement::CreateTable { name, if_not_exists, query }
        } else if self.takes(&[INSERT, INTO]) {
            let name = self.known_name("table")?;
            if self.takes(&[Keyword::BY, Keyword::NAME]) {
                return Ok(Statement::InsertByName { name, query: self.query()? });
            }
            let list = |parser: &mut Parser<'_>| {
                parser.parse_parenthesized_column_list(IsOptional::Mandatory, false)
            };
            let columns = self.parser.maybe_parse(list)?.into_iter().flatten();
            Statement::Insert {
                name,
                columns: columns.map(|name| name.value).collect(),
                query: self.query()?,
            }
        } else if self.takes(&[DROP, TABLE]) {
            Statement::DropTable {
                if_exists: self.takes(&[IF, EXISTS]),
                name: self.known_name("table")?,
            }
        } else if self.takes(&[SHOW, TABLES]) {
            Statement::ShowTables
        } else {
            self.about_streams()?.ok_or_else(|| self.unsupported())?
        })
    }

    fn is_at_query(&self) -> bool {
        use Keyword::{FROM, SELECT, VALUES, WITH};
        [SELECT, WITH, FROM, VALUES].into_iter().any(|word| self.parser.peek_keyword(word))
            || self.parser.peek_token_ref().token == Token::LParen
    }

    fn unsupported(&self) -> Problem {
        let [first, second] = [0, 1].map(|at| self.parser.peek_nth_token(at));
        if matches!(&second.token, Token::Word(word) if word.keyword == Keyword::OR)
            && self.parser.peek_keyword(Keyword::CREATE)
        {
            let message =
                "CREATE OR REPLACE is not supported; write DROP TABLE IF EXISTS name first";
            return Problem::Unsupported(message.to_owned(), first.span.start);
        }
        let has_object = [Keyword::CREATE, Keyword::DROP, Keyword::SHOW, Keyword::ALTER];
        let what = match has_object.into_iter().any(|word| self.parser.peek_keyword(word)) {
            true => format!("{} {}", first.token, second.token),
            false => first.token.to_string(),
        };
        let message = format!(
            "{what} is not supported; expected SELECT, WITH, VALUES, COPY, EXPLAIN, DESCRIBE, CREATE TABLE, \
             INSERT INTO, CREATE STREAM, ALTER STREAM, CREATE MATERIALIZED VIEW, DROP TABLE, DROP STREAM, \
             DROP MATERIALIZED VIEW, SHOW TABLES, SHOW STREAMS or SHOW VIEWS"
        );
        match first.token {
            Token::Word(word) if word.keyword != Keyword::NoKeyword => {
                Problem::Unsupported(message, first.span.start)
            }
            _ => {
                Problem::Syntax(ParserError::ParserError(format!("{message}{}", first.span.start)))
            }
        }
    }

    /// The text of what `parse` reads.
    fn text_of<T>(
        &mut self,
        parse: impl FnOnce(&mut Parser<'s>) -> Result<T, ParserError>,
    ) -> Result<Query, Problem> {
        let start = self.parser.peek_token_ref().span.start;
        parse(&mut self.parser)?;
        let next = self.parser.peek_token_ref();
        let end = if next.token == Token::EOF { self.end } else { next.span.start };
        Ok(Query {
            text: self.script.between(start, end).trim_end().to_owned(),
            place: Place::of(start),
        })
    }

    fn query(&mut self) -> Result<Query, Problem> {
        self.text_of(Parser::parse_query)
    }

    fn query_or_table(&mut self) -> Result<Query, Problem> {
        const BEFORE: &str = "FROM ";
        if self.is_at_query() {
            return self.query();
        }
        let Query { text, place } = self.text_of(Parser::parse_identifier)?;
        let place =
            place.map(|at| Place { column: at.column.saturating_sub(BEFORE.len()).max(1), ..at });
        Ok(Query { text: format!("{BEFORE}{text}"), place })
    }

    fn copy(&mut self) -> Result<Statement, Problem> {
        let query = if self.parser.consume_token(&Token::LParen) {
            let query = self.query()?;
            self.parser.expect_token(&Token::RParen)?;
            query
        } else {
            self.query_or_table()?
        };
        let at = self.parser.peek_token_ref().span.start;
        if self.takes(&[Keyword::FROM]) {
            let message = "COPY FROM is not supported; write INSERT INTO name SELECT * FROM 'file'";
            return Err(Problem::Unsupported(message.to_owned(), at));
        }
        self.parser.expect_keyword_is(Keyword::TO)?;
        let to = self.parser.parse_literal_string()?;
        match self.parser.peek_token_ref() {
            TokenWithSpan { token: Token::EOF, .. } => Ok(Statement::Copy { query, to }),
            more => {
                let message = "options of COPY are not supported; the file has a header, and --format says its format";
                Err(Problem::Unsupported(message.to_owned(), more.span.start))
            }
        }
    }

    fn name(&mut self, kind: &str) -> Result<String, Problem> {
        let Ident { value, quote_style, span } = self.parser.parse_identifier()?;
        let is_plain =
            value.chars().all(|c| c.is_alphanumeric() || c == '_') && quote_style != Some('\'');
        if is_plain && (1..=NAME_BYTES).contains(&value.to_lowercase().len()) {
            return Ok(value.to_lowercase());
        }
        let message = format!(
            "'{value}' is no name for a {kind}; expected at most {NAME_BYTES} letters, digits and '_'"
        );
        Err(Problem::Other(message, span.start))
    }

    /// A query that has the listed columns, and no rows.
    fn without_rows(&mut self) -> Result<Query, Problem> {
        let at = self.parser.peek_token_ref().span.start;
        let (columns, constraints) = self.parser.parse_columns()?;
        let options = columns.iter().flat_map(|column| &column.options);
        let options = options.filter(|of| of.option != ColumnOption::Null).map(ToString::to_string);
        if let Some(constraint) = options.chain(constraints.iter().map(ToString::to_string)).next()
        {
            let message = format!(
                "{constraint} is not supported: tables have no constraints and no defaults"
            );
            return Err(Problem::Unsupported(message, at));
        }
        if columns.is_empty() {
            return Ok(self
                .parser
                .expected_ref("AS or a list of columns", self.parser.peek_token_ref())?);
        }
        let columns =
            columns.iter().map(|of| format!("CAST(NULL AS {}) AS {}", of.data_type, of.name));
        Ok(Query {
            text: format!("SELECT {} WHERE false", columns.collect::<Vec<_>>().join(", ")),
            place: None,
        })
    }
}
