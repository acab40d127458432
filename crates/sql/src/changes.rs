//! What the statements say that change tables. Expressions are texts whose syntax is checked.

use cortado_logical::{Check, Constraints};
use serde::{Deserialize, Serialize};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::Token;

use crate::constraints::{NewForeignKey, NewIndex};
use crate::grants::Privileges;
use crate::query::{Query, quoted};
use crate::sequences::{Generated, SequenceOptions};
use crate::syntax;

/// `CREATE TABLE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTable {
    /// The table.
    pub name: String,
    /// Whether a table of this name is left as it is.
    pub if_not_exists: bool,
    /// Whether a table of this name is dropped.
    pub replaces: bool,
    /// Its columns and first rows. A list of columns gives a query without rows.
    pub query: Query,
    /// Those of each column in such a list.
    pub constraints: Vec<Constraints>,
    /// The `CHECK` constraints in that list.
    pub checks: Vec<Check>,
    /// Its other constraints, which the table gets once it exists.
    pub later: Vec<TableChange>,
    /// `None` unless the table is temporary.
    pub temporary: Option<OnCommit>,
}

/// What each commit does to a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCommit {
    /// Nothing.
    PreserveRows,
    /// It empties the table.
    DeleteRows,
    /// It drops the table.
    Drop,
}

/// `RETURNING`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returning {
    /// Its list, which is like that of `SELECT`.
    pub(crate) items: String,
    /// The expressions in that list that may call a function.
    pub(crate) calls: Vec<String>,
    /// The name of the table in that list.
    pub(crate) alias: String,
    /// Whether it has more than columns, so that a row may fail.
    pub computes: bool,
}

impl Returning {
    /// Its query over the changed rows, which are a table or a subquery.
    #[must_use]
    pub fn query(&self, rows: &str) -> Query {
        Query::generated(format!("SELECT {} FROM {rows} AS {}", self.items, quoted(&self.alias)))
    }

    /// A query with its calls in `WHERE`, which takes no aggregate and no window function either.
    #[must_use]
    pub fn probe(&self, rows: &str) -> Option<Query> {
        let tests = self.calls.iter().map(|call| format!("({call}) IS NULL"));
        let all = tests.reduce(|all, test| format!("{all} OR {test}"))?;
        Some(Query::generated(format!(
            "SELECT 1 FROM {rows} AS {} WHERE {all}",
            quoted(&self.alias)
        )))
    }
}

/// `INSERT`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Insert {
    /// The table.
    pub name: String,
    /// Its name in `ON CONFLICT`.
    pub alias: String,
    /// The columns that the query gives; empty for all.
    pub columns: Vec<String>,
    /// Whether the columns of the query say that by their names.
    pub by_name: bool,
    /// Whether it says `OVERRIDING SYSTEM VALUE`.
    pub overrides: bool,
    /// The rows; `None` for `DEFAULT VALUES`.
    pub query: Option<Query>,
    /// The same rows as several short queries, if they are a long list of `VALUES`.
    pub pieces: Vec<Query>,
    /// The table of which the query selects whole rows, if it does.
    pub whole_rows: Option<WholeRows>,
    /// Whether it is known to give only one row.
    pub is_one_row: bool,
    /// What becomes of rows whose keys the table has.
    pub on_conflict: Option<OnConflict>,
    /// What it shows of the inserted and the updated rows.
    pub returning: Option<Returning>,
}

impl Insert {
    /// The privileges that it takes. As in PostgreSQL, it needs `SELECT` to return rows, or to name the key.
    #[must_use]
    pub fn privileges(&self) -> Privileges {
        match &self.on_conflict {
            Some(conflict) if !conflict.assignments.is_empty() => {
                Privileges::INSERT | Privileges::UPDATE | Privileges::SELECT
            }
            Some(conflict) if !conflict.key.is_empty() || conflict.constraint.is_some() => {
                Privileges::INSERT | Privileges::SELECT
            }
            _ if self.returning.is_some() => Privileges::INSERT | Privileges::SELECT,
            _ => Privileges::INSERT,
        }
    }

    /// The queries that together give its rows; none for `DEFAULT VALUES`.
    #[must_use]
    pub fn queries(&self) -> &[Query] {
        if self.pieces.is_empty() { self.query.as_slice() } else { &self.pieces }
    }
}

/// A query that selects all columns of one table, and may filter, order and limit its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WholeRows {
    /// The table.
    pub name: String,
    /// Whether it is read at a snapshot.
    pub is_at_snapshot: bool,
    /// The text of the query before that name and behind it, with an alias for the table.
    pub(crate) around: [String; 2],
}

impl WholeRows {
    /// The same query over another table.
    #[must_use]
    pub fn of(&self, table: &str) -> Query {
        Query::generated(self.around.join(&quoted(table)))
    }
}

/// `ON CONFLICT`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnConflict {
    /// The columns of the key, if they are named.
    pub key: Vec<String>,
    /// The name of that key, after `ON CONSTRAINT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
    /// Empty for `DO NOTHING`.
    pub assignments: Vec<Assignment>,
    /// Its `WHERE`.
    pub condition: Option<String>,
}

/// `column = value`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The column.
    pub column: String,
    /// `None` for `DEFAULT`.
    pub value: Option<String>,
}

/// `UPDATE` or `DELETE`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// The table.
    pub name: String,
    /// Its name in the expressions.
    pub alias: String,
    /// Empty for `DELETE`.
    pub assignments: Vec<Assignment>,
    /// What follows `FROM` or `USING`.
    pub others: Option<String>,
    /// Its `WHERE`.
    pub condition: Option<String>,
    /// What it shows of the changed rows.
    pub returning: Option<Returning>,
}

impl Change {
    /// The privileges that it takes. As in PostgreSQL, it needs `SELECT` if it may read a column.
    #[must_use]
    pub fn privileges(&self) -> Privileges {
        let own = if self.assignments.is_empty() { Privileges::DELETE } else { Privileges::UPDATE };
        let values = self.assignments.iter().map(|set| &set.value);
        let reads = self.returning.is_some()
            || self.others.is_some()
            || values.chain([&self.condition]).flatten().any(|text| has_names(text));
        if reads { own | Privileges::SELECT } else { own }
    }
}

/// Whether an expression may name a column or a table. It errs toward yes.
fn has_names(text: &str) -> bool {
    use Keyword::{AND, FALSE, IS, NOT, NULL, OR, TRUE};
    let Ok(tokens) = syntax::words(text) else { return true };
    let token = |at: Option<usize>| Some(&tokens.get(at?)?.token);
    tokens.iter().enumerate().any(|(at, spanned)| {
        let Token::Word(word) = &spanned.token else { return false };
        let is_call = token(Some(at + 1)) == Some(&Token::LParen)
            && token(Some(at + 2)) == Some(&Token::RParen);
        let is_type = token(at.checked_sub(1)) == Some(&Token::DoubleColon);
        !(is_call || is_type || [AND, FALSE, IS, NOT, NULL, OR, TRUE].contains(&word.keyword))
    })
}

/// An action of `ALTER TABLE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableChange {
    /// `ADD COLUMN`.
    Add {
        /// It has this column, and no rows.
        query: Query,
        /// Those of the column.
        constraints: Constraints,
        /// Its `CHECK` constraints.
        checks: Vec<Check>,
        /// Its other constraints.
        later: Vec<Self>,
        /// Whether a column of this name is left as it is.
        if_not_exists: bool,
    },
    /// `DROP COLUMN`.
    Drop {
        /// The column.
        column: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Whether the foreign keys that reference it are dropped, too.
        cascade: bool,
    },
    /// `RENAME COLUMN`.
    RenameColumn {
        /// The column.
        column: String,
        /// Its new name.
        to: String,
        /// Whether that has quotes.
        is_quoted: bool,
    },
    /// `RENAME TO`.
    Rename(String),
    /// `ADD PRIMARY KEY`, with its columns.
    AddKey(Vec<String>),
    /// The name of the primary key.
    NameKey(String),
    /// `ADD UNIQUE`.
    AddIndex(NewIndex),
    /// `ADD FOREIGN KEY`.
    AddForeignKey(NewForeignKey),
    /// `RENAME CONSTRAINT`, with both names.
    RenameConstraint(String, String),
    /// `ALTER COLUMN … TYPE`.
    Type {
        /// It has this column with its new type, and no rows.
        query: Query,
        /// What follows `USING`.
        using: Option<String>,
    },
    /// `ALTER COLUMN … ADD GENERATED`, or the same for a new column.
    AddIdentity {
        /// The column.
        column: String,
        /// When it gets numbers.
        generated: Generated,
        /// Those of its sequence.
        options: SequenceOptions,
        /// Whether the present rows get numbers.
        is_new: bool,
    },
    /// `ALTER COLUMN … DROP IDENTITY`.
    DropIdentity {
        /// The column.
        column: String,
        /// Whether it may have none.
        if_exists: bool,
    },
    /// `ALTER COLUMN … SET GENERATED`.
    SetGenerated(String, Generated),
    /// `ALTER COLUMN … RESTART`, or another change of its sequence.
    Renumber(String, SequenceOptions),
    /// A clause that only tunes PostgreSQL's storage.
    Tuning,
    /// `ADD CHECK`.
    AddCheck(Check),
    /// `DROP CONSTRAINT`.
    DropConstraint {
        /// The constraint.
        name: String,
        /// Whether it may be missing.
        if_exists: bool,
        /// Whether the foreign keys that need it are dropped, too.
        cascade: bool,
    },
    /// `ALTER COLUMN … SET DEFAULT`, or without a value `DROP DEFAULT`.
    Default(Assignment),
    /// `ALTER COLUMN … SET NOT NULL` or `DROP NOT NULL`.
    NotNull {
        /// The column.
        column: String,
        /// Whether it is set.
        is_set: bool,
    },
}

/// The formats of `COPY` to and from a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFormat {
    /// Lines with backslashes.
    Text,
    /// Lines with quotes.
    Csv,
    /// Values with their lengths.
    Binary,
}

/// How the rows of such a `COPY` are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyOptions {
    /// The format.
    pub format: CopyFormat,
    /// Whether the first line has names.
    pub has_header: bool,
    /// Whether these must be the names of the columns, in their order.
    pub matches_header: bool,
    /// The name of the encoding, unless that is UTF-8.
    pub encoding: Option<String>,
    /// What stands between values.
    pub delimiter: u8,
    /// What stands for a null.
    pub null: String,
    /// What encloses a value of CSV.
    pub quote: u8,
    /// What stands before a quote within quotes.
    pub escape: u8,
    /// The columns in which that text is a null even in quotes, or else is never one.
    pub forced: Vec<(String, bool)>,
}

impl CopyOptions {
    /// The defaults of a format.
    #[must_use]
    pub fn of(format: CopyFormat) -> Self {
        let (delimiter, null) = if format == CopyFormat::Csv { (b',', "") } else { (b'\t', "\\N") };
        Self {
            format,
            has_header: false,
            matches_header: false,
            encoding: None,
            delimiter,
            null: null.to_owned(),
            quote: b'"',
            escape: b'"',
            forced: Vec::new(),
        }
    }
}

/// What a statement lets a session forget.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Discarded {
    /// `RESET ALL`.
    Variables,
    /// `CLOSE ALL`.
    Portals,
    /// `UNLISTEN *`. No session has a channel.
    Channels,
    /// `DEALLOCATE` of one prepared statement, or of all.
    Prepared(Option<String>),
    /// `DISCARD ALL`.
    All,
}
