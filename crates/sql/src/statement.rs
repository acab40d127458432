//! Cuts a script into statements, and finds the query of each.

mod constraints;
mod copying;
mod cursors;
mod grants;
mod merge;
mod names;
mod properties;
mod rows;
mod sequences;
mod session;
mod snapshots;
mod streams;
mod tables;
mod tuning;
mod unheeded;
mod with;

use cortado_expr::Metered;
use cortado_expr::fuel::{self, Budget};
use cortado_protocol::catalog::ObjectKind;
use cortado_types::{Language, SqlState};
use sqlparser::ast::Ident;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{IsOptional, Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};
use std::ops::Range;

use crate::changes::{Change, CopyOptions, Discarded, Insert, NewTable, TableChange};
use crate::constraints::NewIndex;
use crate::definitions::{NewStream, NewView, Shown, StreamChange, ViewChange};
use crate::error::{Place, SqlError};
use crate::grants::{Destination, Grant, RoleChange, SchemaChange};
use crate::keywords::{is_significant, keyword_of};
use crate::query::Query;
use crate::sequences::SequenceOptions;
use crate::syntax::{self, STATEMENT_BYTES};
use crate::values::{self, Cut};
use crate::variables::{Assigned, Lifetime};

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
    /// `CREATE TABLE`.
    CreateTable(NewTable),
    /// `INSERT`.
    Insert(Insert),
    /// `UPDATE` or `DELETE`.
    Change(Change),
    /// A statement with changes inside its `WITH`, or a change behind `WITH`.
    With(Box<With>),
    /// `TRUNCATE`.
    Truncate {
        /// The tables.
        names: Vec<String>,
        /// Whether it says `RESTART IDENTITY`.
        restarts: bool,
        /// Whether it also takes the tables that reference them.
        cascade: bool,
    },
    /// `ALTER TABLE name …`.
    AlterTable {
        /// The table.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// What changes, in this order.
        changes: Vec<TableChange>,
    },
    /// `CREATE VIEW`.
    CreateQuery {
        /// The view.
        name: String,
        /// Whether only its session has it.
        is_temporary: bool,
        /// Whether a view of this name is left as it is.
        if_not_exists: bool,
        /// Whether a view of this name gets the query.
        replaces: bool,
        /// Other names for its first columns.
        columns: Vec<String>,
        /// Its query.
        query: Query,
    },
    /// `DROP TABLE` or `DROP VIEW`.
    Drop {
        /// Which of them.
        kind: ObjectKind,
        /// The tables or the views.
        names: Vec<String>,
        /// Whether they may be missing.
        if_exists: bool,
        /// Whether the views that read them are dropped, too.
        cascade: bool,
    },
    /// `SHOW CREATE … name`.
    ShowCreate(Shown, String),
    /// `VACUUM` of one table, or of all.
    Vacuum(Option<String>),
    /// `CREATE INDEX`.
    CreateIndex {
        /// The table.
        name: String,
        /// The index.
        index: NewIndex,
        /// Whether an index of its name is left as it is.
        if_not_exists: bool,
        /// A query with all that it names.
        query: Query,
    },
    /// `DROP INDEX`.
    DropIndex {
        /// The indexes.
        names: Vec<String>,
        /// Whether they may be missing.
        if_exists: bool,
        /// Whether the foreign keys that need them are dropped, too.
        cascade: bool,
    },
    /// `ALTER INDEX name RENAME TO …`.
    RenameIndex {
        /// The index.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Its new name.
        to: String,
    },
    /// `COMMENT ON` a table, a plain view or one of their columns.
    Comment {
        /// The table or the view.
        name: String,
        /// The column.
        column: Option<String>,
        /// `None` removes the comment.
        text: Option<String>,
    },
    /// `CREATE SEQUENCE`.
    CreateSequence {
        /// The sequence.
        name: String,
        /// Whether one of this name is left as it is.
        if_not_exists: bool,
        /// Its clauses.
        options: SequenceOptions,
    },
    /// `ALTER SEQUENCE`.
    AlterSequence {
        /// The sequence.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// What changes.
        options: SequenceOptions,
    },
    /// `DROP SEQUENCE`.
    DropSequence {
        /// The sequences.
        names: Vec<String>,
        /// Whether they may be missing.
        if_exists: bool,
        /// Whether the defaults that take their numbers are dropped, too.
        cascade: bool,
    },
    /// `LOCK TABLE`.
    Lock {
        /// The tables.
        names: Vec<String>,
        /// Whether the transaction depends on all their rows.
        keeps_rows: bool,
        /// Whether it also waits for others that do.
        takes_turn: bool,
    },
    /// `SET CONSTRAINTS`.
    SetConstraints {
        /// Empty for `ALL`.
        names: Vec<String>,
        /// Whether they are checked at the commit.
        are_deferred: bool,
    },
    /// `ANALYZE`, with such a query for each table.
    Analyze(Vec<Query>),
    /// `CREATE EXTENSION IF NOT EXISTS plpgsql`, which does nothing in PostgreSQL either. Schemas of Rails begin with it.
    KeepExtension,
    /// `BEGIN`.
    Begin {
        /// Whether the transaction refuses changes.
        is_read_only: bool,
    },
    /// `COMMIT`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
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
    /// `ALTER MATERIALIZED VIEW`, or `REFRESH MATERIALIZED VIEW`.
    AlterView {
        /// The view's name.
        name: String,
        /// What changes.
        change: ViewChange,
    },
    /// `DROP MATERIALIZED VIEW name`.
    DropView {
        /// The view.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Whether plain views may read it, which are dropped with it.
        cascade: bool,
    },
    /// `ALTER STREAM name ACKNOWLEDGE WARNINGS`.
    AcknowledgeStream(String),
    /// `ALTER MATERIALIZED VIEW name ACKNOWLEDGE WARNINGS`.
    AcknowledgeView(String),
    /// `SHOW VIEWS`.
    ShowViews,
    /// `SHOW MATERIALIZED VIEWS`.
    ShowMaterializedViews,
    /// `SHOW QUERIES`.
    ShowQueries,
    /// `SET` or `RESET`.
    Set(Assigned, Lifetime),
    /// `SHOW` of one variable, or of all.
    Show(Option<&'static str>),
    /// `RESET ALL` and the like.
    Discard(Discarded),
    /// `DISCARD TEMP`.
    DiscardTemporary,
    /// `SAVEPOINT name`.
    Savepoint(String),
    /// `RELEASE name`.
    Release(String),
    /// `ROLLBACK TO name`.
    RollbackTo(String),
    /// `COPY name FROM STDIN`, as an insert of the [`INPUT`](crate::INPUT).
    CopyIn(Insert, CopyOptions),
    /// `COPY … TO STDOUT`.
    CopyOut(Query, CopyOptions),
    /// `DECLARE name CURSOR FOR query`.
    Declare {
        /// The cursor.
        name: String,
        /// Its query.
        query: Query,
        /// Whether it outlasts its transaction.
        is_held: bool,
    },
    /// `FETCH count FROM name`.
    Fetch(u64, String),
    /// `MOVE count FROM name`.
    Move(u64, String),
    /// `CLOSE name`.
    Close(String),
    /// `CREATE SNAPSHOT name`.
    CreateSnapshot {
        /// The snapshot.
        name: String,
        /// Whether a snapshot of this name is left as it is.
        if_not_exists: bool,
    },
    /// `DROP SNAPSHOT name`.
    DropSnapshot {
        /// The snapshot.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
    },
    /// `SHOW SNAPSHOTS`.
    ShowSnapshots,
    /// `CREATE SCHEMA` and the like.
    Schema(SchemaChange),
    /// `CREATE ROLE` and the like.
    Role(RoleChange),
    /// `GRANT` or `REVOKE` of privileges.
    Grant(Grant),
    /// `ALTER … SET SCHEMA` or `ALTER … OWNER TO`.
    Relocate {
        /// The word behind `ALTER`.
        kind: Shown,
        /// The table, the stream or the view.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Its new schema or owner.
        to: Destination,
    },
    /// `SHOW GRANTS`.
    ShowGrants,
}

/// The parts of a [`Statement::With`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct With {
    /// The changes inside `WITH`, as they are written, with their names in lower case.
    pub changes: Vec<(String, WithPart)>,
    /// What follows `WITH`.
    pub main: WithPart,
    /// Whether it was written as `MERGE`, whose answer counts the rows of all parts.
    pub is_merge: bool,
    /// The rows that such a statement changes, each of which may match only one of its source.
    pub matches: Option<Change>,
}

impl With {
    /// All its parts, in the order in which they run.
    pub fn parts(&self) -> impl Iterator<Item = &WithPart> + Send {
        self.changes.iter().map(|(_, part)| part).chain([&self.main])
    }
}

/// One of these parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithPart {
    /// A query, `INSERT`, `UPDATE` or `DELETE`.
    pub statement: Statement,
    /// What it can name, as [`Catalog::with`](crate::Catalog::with) takes it.
    pub clause: Option<String>,
}

/// The statements of a script. Semicolons separate them.
///
/// # Errors
/// The first mistake of syntax, or the first statement that is not supported.
pub fn parse(script: &str) -> Result<Vec<Statement>, SqlError> {
    let cut = values::cut(script)?;
    for piece in cut.lists.values().flatten() {
        let check = || {
            let tokens = syntax::tokens(&piece.text, Language::default())?;
            let heeded = unheeded::check_clauses(&tokens);
            syntax::query(tokens, Language::default()).and(heeded)
        };
        fuel::run(Budget::NEW, check)?.map_err(|error| piece.placed(error))?;
    }
    let parse = || {
        let tokens = syntax::tokens(&cut.text, Language::default())?;
        let lines = std::iter::once(0).chain(script.match_indices('\n').map(|(at, _)| at + 1));
        let script = Script { text: script, lines: lines.collect(), cut: &cut };
        let statements = tokens.split(|token| token.token == Token::SemiColon);
        statements.filter_map(|tokens| script.statement(tokens).transpose()).collect()
    };
    fuel::run(Budget::NEW, parse)?
}

/// The name that a text such as `billing."Prices"` stands for.
///
/// # Errors
/// If it is no name.
pub fn relation_named(text: &str) -> Result<String, SqlError> {
    match parse(&format!("VACUUM {text}")).as_deref() {
        Ok([Statement::Vacuum(Some(name))]) => Ok(name.clone()),
        _ => Err(SqlError::new(format!("'{text}' is no name of a sequence"), None)),
    }
}

/// A script, and where its lines begin.
struct Script<'s> {
    text: &'s str,
    lines: Vec<usize>,
    cut: &'s Cut,
}

impl Script<'_> {
    fn between(&self, start: Location, end: Location) -> Range<usize> {
        let offset = |at: Location| {
            let line = *self.lines.get((at.line as usize).checked_sub(1)?)?;
            // `Chars` skips many characters at once, and a line may have thousands of statements.
            let mut rest = self.text[line..].chars();
            let found = rest.nth((at.column as usize).checked_sub(1)?)?;
            Some(self.text.len() - rest.as_str().len() - found.len_utf8())
        };
        let offset = |at| offset(at).unwrap_or(self.text.len());
        offset(start)..offset(end)
    }

    fn part(&self, start: Location, end: Location) -> &str {
        self.text.get(self.between(start, end)).unwrap_or_default()
    }

    /// `None` if there are only blanks and comments.
    fn statement(&self, tokens: &[TokenWithSpan]) -> Result<Option<Statement>, SqlError> {
        let mut words = tokens.iter().filter(|token| is_significant(&token.token));
        let Some(first) = words.next() else { return Ok(None) };
        let end = words.next_back().unwrap_or(first).span.end;
        let bytes = self.between(first.span.start, end);
        let next = self.cut.lists.range((bytes.start, 0)..).next();
        let list = next.filter(|((start, _), _)| bytes.contains(start));
        let (listed, pieces) =
            list.map_or((0, &[][..]), |((start, end), pieces)| (end - start, pieces));
        if bytes.len() > STATEMENT_BYTES + listed {
            let message = format!(
                "a statement has at most {STATEMENT_BYTES} bytes beside the rows of INSERT … VALUES; put long lists into a file"
            );
            return Err(SqlError::new(message, Place::of(first.span.start)));
        }
        let (statement, inner_changes) = self.read(tokens, end, pieces)?;
        unheeded::check_changes(tokens, &inner_changes, |others| {
            self.read(others, end, pieces).is_ok()
        })?;
        unheeded::check_clauses(tokens)?;
        Ok(Some(statement))
    }

    /// Reads a statement that has this `end`, and out of which these `pieces` were cut. Also returns its [`Reader::inner_changes`].
    fn read(
        &self,
        tokens: &[TokenWithSpan],
        end: Location,
        pieces: &[Query],
    ) -> Result<(Statement, Vec<Location>), SqlError> {
        let dialect = Metered::new(tokens, Language::default());
        let mut reader = Reader {
            script: self,
            parser: syntax::parser(&dialect, tokens.to_vec())?,
            end,
            pieces,
            inner_changes: Vec::new(),
        };
        let statement = reader.statement().and_then(|statement| {
            syntax::expect_end(&reader.parser)?;
            Ok((statement, reader.inner_changes))
        });
        statement.map_err(|problem| match problem {
            Problem::Syntax(error) => syntax::error(error, Place::of(end)),
            Problem::Refused(error) => error,
        })
    }
}

enum Problem {
    Syntax(ParserError),
    Refused(SqlError),
}

type Parsed<T> = Result<T, Problem>;

fn unsupported(message: impl Into<String>, at: Location) -> Problem {
    Problem::Refused(SqlError::at(SqlState::UNSUPPORTED, message, at))
}

fn wrong(message: impl Into<String>, at: Location) -> Problem {
    Problem::Refused(SqlError::new(message, Place::of(at)))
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
    /// The rows that were cut out of it.
    pieces: &'s [Query],
    /// Where the changes inside its `WITH` begin.
    inner_changes: Vec<Location>,
}

impl<'s> Reader<'s> {
    fn takes(&mut self, words: &[Keyword]) -> bool {
        self.parser.parse_keywords(words)
    }

    fn statement(&mut self) -> Parsed<Statement> {
        if let Some(statement) = self.changing_with()? {
            return Ok(statement);
        }
        Ok(if self.is_at_query() {
            Statement::Query(self.query()?)
        } else if self.takes(&[Keyword::EXPLAIN]) {
            Statement::Explain { analyze: self.takes(&[Keyword::ANALYZE]), query: self.query()? }
        } else if self.takes(&[Keyword::DESCRIBE]) || self.takes(&[Keyword::DESC]) {
            Statement::Describe(self.query_or_table()?)
        } else if self.takes(&[Keyword::COPY]) {
            self.copy()?
        } else {
            let subjects = [
                Self::about_grants,
                Self::about_tables,
                Self::about_constraints,
                Self::about_sequences,
                Self::about_snapshots,
                Self::about_tuning,
                Self::about_rows,
                Self::about_cursors,
                Self::about_streams,
                Self::about_session,
            ];
            let read = subjects.into_iter().find_map(|about| about(self).transpose());
            read.ok_or_else(|| self.unknown_statement())??
        })
    }

    /// The token so many places ahead.
    fn peek(&self, ahead: usize) -> &Token {
        &self.parser.peek_nth_token_ref(ahead).token
    }

    /// What `read` finds behind these words, if they follow.
    fn after<T>(
        &mut self,
        words: &[Keyword],
        read: fn(&mut Self) -> Parsed<T>,
    ) -> Parsed<Option<T>> {
        self.takes(words).then(|| read(self)).transpose()
    }

    fn here(&self) -> Location {
        self.parser.peek_token_ref().span.start
    }

    /// Goes back to an earlier index of the parser.
    fn rewind(&mut self, mut index: usize) {
        // The parser steps back over white space, and panics if nothing is before it.
        while matches!(self.parser.token_at(index).token, Token::Whitespace(_)) {
            index += 1;
        }
        while self.parser.index() > index {
            self.parser.prev_token();
        }
    }

    fn expected<T>(&self, what: &str) -> Parsed<T> {
        Ok(self.parser.expected_ref(what, self.parser.peek_token_ref())?)
    }

    /// A name, which is in lower case unless it has quotes.
    fn folded_name(&mut self) -> Parsed<String> {
        let name = self.parser.parse_identifier()?;
        Ok(if name.quote_style.is_some() { name.value } else { name.value.to_lowercase() })
    }

    /// Reads a list in parentheses.
    fn list(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        self.parser.expect_token(&Token::LParen)?;
        loop {
            item(self)?;
            let has_comma = self.parser.consume_token(&Token::Comma);
            if self.parser.consume_token(&Token::RParen) {
                return Ok(());
            }
            if !has_comma {
                return self.expected("',' or ')'");
            }
        }
    }

    /// Reads items that commas separate.
    fn several<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.parser.consume_token(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Names with periods between them.
    fn dotted(&mut self, spell: fn(Ident) -> String) -> Parsed<Vec<String>> {
        let mut parts = vec![spell(self.parser.parse_identifier()?)];
        while self.parser.consume_token(&Token::Period) {
            parts.push(spell(self.parser.parse_identifier()?));
        }
        Ok(parts)
    }

    /// The names in parentheses, if there are any.
    fn column_names(&mut self) -> Parsed<Vec<String>> {
        let list = |parser: &mut Parser<'_>| {
            parser.parse_parenthesized_column_list(IsOptional::Mandatory, false)
        };
        Ok(self.parser.maybe_parse(list)?.into_iter().flatten().map(|name| name.value).collect())
    }

    /// The text of what `parse` reads, without the comments behind it.
    fn fragment<T>(
        &mut self,
        parse: impl FnOnce(&mut Parser<'s>) -> Result<T, ParserError>,
    ) -> Parsed<String> {
        let start = self.here();
        parse(&mut self.parser)?;
        self.parser.prev_token();
        let end = self.parser.next_token().span.end;
        Ok(self.script.part(start, end).to_owned())
    }

    fn expression(&mut self) -> Parsed<String> {
        self.fragment(Parser::parse_expr)
    }

    /// Fails if the next word is one of these.
    fn refuse(&self, words: &[Keyword], advice: &str) -> Parsed<()> {
        let word = keyword_of(self.peek(0));
        if words.contains(&word) {
            return Err(unsupported(format!("{word:?} is not supported; {advice}"), self.here()));
        }
        Ok(())
    }

    fn is_at_query(&self) -> bool {
        use Keyword::{FROM, SELECT, VALUES, WITH};
        matches!(keyword_of(self.peek(0)), SELECT | WITH | FROM | VALUES)
            || *self.peek(0) == Token::LParen
    }

    fn unknown_statement(&self) -> Problem {
        let [first, second] = [0, 1].map(|at| self.parser.peek_nth_token(at));
        let verb = keyword_of(&first.token);
        if (verb, keyword_of(&second.token)) == (Keyword::CREATE, Keyword::OR) {
            let message = "CREATE OR REPLACE is not supported here; it takes TABLE, VIEW or MATERIALIZED VIEW";
            return unsupported(message, first.span.start);
        }
        let has_object = [Keyword::CREATE, Keyword::DROP, Keyword::SHOW, Keyword::ALTER];
        let what = match has_object.contains(&verb) {
            true => format!("{} {}", first.token, second.token),
            false => first.token.to_string(),
        };
        let message = format!(
            "{what} is not supported; expected SELECT, WITH, VALUES, COPY, EXPLAIN, DESCRIBE, INSERT INTO, \
             UPDATE, DELETE FROM, MERGE INTO, TRUNCATE, BEGIN, COMMIT, ROLLBACK, VACUUM, REFRESH, SET, GRANT, REVOKE, or CREATE, ALTER, \
             DROP or SHOW of a table, a stream, a view, a snapshot, a schema or a role"
        );
        match verb {
            Keyword::NoKeyword => {
                ParserError::ParserError(format!("{message}{}", first.span.start)).into()
            }
            _ => unsupported(message, first.span.start),
        }
    }

    /// The text of what `parse` reads.
    fn text_of<T>(
        &mut self,
        parse: impl FnOnce(&mut Parser<'s>) -> Result<T, ParserError>,
    ) -> Parsed<Query> {
        let start = self.here();
        parse(&mut self.parser)?;
        let end = if *self.peek(0) == Token::EOF { self.end } else { self.here() };
        let text = self.script.part(start, end).trim_end().to_owned();
        Ok(Query { text, place: Place::of(start) })
    }

    fn query(&mut self) -> Parsed<Query> {
        self.text_of(Parser::parse_query)
    }

    fn query_or_table(&mut self) -> Parsed<Query> {
        const BEFORE: &str = "FROM ";
        if self.is_at_query() {
            return self.query();
        }
        let Query { text, place } = self.text_of(|parser| parser.parse_object_name(false))?;
        let place =
            place.map(|at| Place { column: at.column.saturating_sub(BEFORE.len()).max(1), ..at });
        Ok(Query { text: format!("{BEFORE}{text}"), place })
    }
}
