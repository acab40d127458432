//! What statements give.

use std::path::Path;

use cortado_engine::Type;
use cortado_engine::sql::Change;
use cortado_protocol::JobId;
use serde::{Deserialize, Serialize};

use super::rows::Rows;
use cortado_rights::Kind;
use cortado_sdk::Error;

/// The outcome of a statement. Only those without rows can be serialized.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The rows of a query, of `DESCRIBE` or of `SHOW`.
    #[serde(skip)]
    Rows(Rows),
    /// The rows of `COPY`, which the caller writes.
    #[serde(skip)]
    Copy {
        /// The rows.
        rows: Rows,
        /// The path that the statement names.
        to: String,
    },
    /// The stages of `EXPLAIN`, in the order of their numbers.
    #[serde(skip)]
    Plan(Vec<Stage>),
    /// `CREATE TABLE` has made a table.
    Created {
        /// Its name.
        table: String,
        /// Its number of rows.
        rows: u64,
    },
    /// `INSERT` has added rows.
    Inserted {
        /// The table's name.
        table: String,
        /// The number of new rows.
        rows: u64,
    },
    /// `CREATE` has made a stream or a view.
    Defined {
        /// What it is.
        kind: Kind,
        /// Its name.
        name: String,
    },
    /// `ALTER STREAM` has changed the stream with this name.
    Altered(String),
    /// `DROP` has removed something.
    Dropped {
        /// What it was.
        kind: Kind,
        /// Its name.
        name: String,
    },
    /// `IF EXISTS` or `IF NOT EXISTS` has left everything as it is.
    Unchanged,
    /// Everything is uploaded, and this job goes on in the cluster.
    Detached(JobId),
    /// `UPDATE` has changed rows.
    Updated {
        /// The table's name.
        table: String,
        /// Their number.
        rows: u64,
    },
    /// `DELETE` or `TRUNCATE` has removed rows.
    Deleted {
        /// The table's name, or several names.
        table: String,
        /// Their number.
        rows: u64,
    },
    /// `ALTER TABLE` has changed the table that has this name now.
    AlteredTable(String),
    /// A statement has changed or replaced the materialized view that has this name now.
    AlteredView(String),
    /// `VACUUM` has written its tables again.
    Vacuumed,
    /// A transaction has begun.
    Began,
    /// A transaction has taken effect.
    Committed,
    /// A transaction has ended without an effect.
    RolledBack,
    /// A statement has changed a variable or a savepoint of the session.
    Set,
    /// A statement has changed schemas, roles or grants. The text says how, such as `created the schema billing`.
    Done(String),
}

impl Answer {
    /// That of an `UPDATE` or a `DELETE` without `RETURNING`.
    pub(crate) fn of_change(change: &Change, table: String, rows: u64) -> Self {
        match change.assignments.is_empty() {
            true => Self::Deleted { table, rows },
            false => Self::Updated { table, rows },
        }
    }

    /// The answer of a script, given that of its next statement. The end of a transaction hides no rows.
    #[must_use]
    pub fn then(self, next: Self) -> Self {
        match (&self, next) {
            (Self::Rows(_), Self::Committed | Self::RolledBack) => self,
            (_, next) => next,
        }
    }
}

/// A stage of a query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stage {
    /// Its operators, as lines.
    pub text: String,
    /// The rows or groups that it has made, if the query has run.
    pub rows: Option<u64>,
    /// Milliseconds from the start of its first task to the end of its last one, if a cluster has run it.
    pub millis: Option<u64>,
}

impl Stage {
    /// The columns of a plan whose rows are lines of text, as PostgreSQL's clients expect it.
    #[must_use]
    pub fn line_columns() -> Vec<(String, Type)> {
        vec![("QUERY PLAN".to_owned(), Type::Text)]
    }

    /// A row for each stage, in a file in `folder`.
    ///
    /// # Errors
    /// Like [`Rows::of`].
    pub fn table(stages: &[Self], folder: &Path) -> Result<Rows, Error> {
        let columns = [
            ("stage", Type::Int),
            ("rows", Type::Int),
            ("millis", Type::Int),
            ("plan", Type::Text),
        ];
        let rows = (0..).zip(stages).map(|(number, stage)| {
            let numbers = [Some(number), stage.rows, stage.millis];
            let numbers = numbers.map(|number| number.map(|number: u64| number.to_string()));
            numbers.into_iter().chain([Some(stage.text.trim_end().to_owned())]).collect()
        });
        Rows::of(folder, &columns, rows)
    }
}
