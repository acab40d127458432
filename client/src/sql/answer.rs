//! What statements give.

use cortado_protocol::JobId;

use super::rows::Rows;

/// The outcome of a statement.
#[derive(Debug)]
#[non_exhaustive]
pub enum Answer {
    /// The rows of a query, of `DESCRIBE` or of `SHOW TABLES`.
    Rows(Rows),
    /// The rows of `COPY`, which the caller writes.
    Copy {
        /// The rows.
        rows: Rows,
        /// The path that the statement names.
        to: String,
    },
    /// The stages of `EXPLAIN`, in the order of their numbers.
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
    /// `DROP TABLE` has removed the table with this name.
    Dropped(String),
    /// `IF EXISTS` or `IF NOT EXISTS` has left everything as it is.
    Unchanged,
    /// Everything is uploaded, and this job goes on in the cluster.
    Detached(JobId),
}

/// A stage of a query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stage {
    /// Its operators, as lines.
    pub text: String,
    /// The rows or groups that it has made, if the query has run.
    pub rows: Option<u64>,
    /// Milliseconds from the start of its first task to the end of its last one, if a cluster has run it.
    pub millis: Option<u64>,
}
