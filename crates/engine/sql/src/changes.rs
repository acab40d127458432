//! What the statements say that change tables. Expressions are texts whose syntax is checked.

use cortado_logical::Constraints;
use serde::{Deserialize, Serialize};

use crate::query::{Query, quoted};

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
    /// The rows; `None` for `DEFAULT VALUES`.
    pub query: Option<Query>,
    /// The same rows as several short queries, if they are a long list of `VALUES`.
    pub pieces: Vec<Query>,
    /// The table of which the query selects whole rows, if it does.
    pub whole_rows: Option<WholeRows>,
    /// What becomes of rows whose keys the table has.
    pub on_conflict: Option<OnConflict>,
}

/// A query that selects all columns of one table, and may filter, order and limit its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WholeRows {
    /// The table.
    pub name: String,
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
        /// Whether a column of this name is left as it is.
        if_not_exists: bool,
    },
    /// `DROP COLUMN`.
    Drop {
        /// The column.
        column: String,
        /// Whether it may be missing.
        if_exists: bool,
    },
    /// `RENAME COLUMN`.
    RenameColumn {
        /// The column.
        column: String,
        /// Its new name.
        to: String,
    },
    /// `RENAME TO`.
    Rename(String),
    /// `ADD PRIMARY KEY`, with its columns.
    AddKey(Vec<String>),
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
    /// What stands between values.
    pub delimiter: u8,
    /// What stands for a null.
    pub null: String,
    /// What encloses a value of CSV.
    pub quote: u8,
    /// What stands before a quote within quotes.
    pub escape: u8,
}

impl CopyOptions {
    /// The defaults of a format.
    #[must_use]
    pub fn of(format: CopyFormat) -> Self {
        let (delimiter, null) = if format == CopyFormat::Csv { (b',', "") } else { (b'\t', "\\N") };
        Self {
            format,
            has_header: false,
            delimiter,
            null: null.to_owned(),
            quote: b'"',
            escape: b'"',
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
