//! What the statements about streams and views say.

use cortado_logical::Check;

use crate::catalog::Parameter;
use crate::error::Place;
use crate::query::Query;

/// `CREATE STREAM name (columns) WITH (options)`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewStream {
    /// The stream.
    pub name: String,
    /// Whether a stream of this name is left as it is.
    pub if_not_exists: bool,
    /// Its columns. Their names differ in more than case.
    pub columns: Vec<StreamColumn>,
    /// The columns that make two events one, as `columns` spells them; empty without `PRIMARY KEY`.
    pub primary_key: Vec<String>,
    /// Its `CHECK` constraints.
    pub checks: Vec<Check>,
    /// What `WITH` says.
    pub options: Vec<Setting>,
}

/// `name type [AS (path)] [FORMAT '…'] [ZONE '…'] [[NOT] NULL] [DEFAULT now() | number]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamColumn {
    /// Its name.
    pub name: String,
    /// Its type, as a [`ValueReader`](cortado_types::ValueReader) takes it.
    pub ty: String,
    /// Where an event has its value, as a plan spells a path.
    pub path: Option<String>,
    /// Whether every event needs a value, if it says that.
    pub not_null: Option<bool>,
    /// The number that an event without a value has.
    pub default: Option<String>,
    /// Whether an event without a value gets the time of its arrival.
    pub defaults_to_now: bool,
    /// How its times are written.
    pub format: Option<String>,
    /// The zone of times without an offset.
    pub zone: Option<String>,
}

/// What `ALTER STREAM` does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamChange {
    /// `ADD COLUMN`.
    Add(StreamColumn),
    /// `DROP COLUMN`.
    Drop(String),
    /// `ALTER COLUMN column TYPE ty [FORMAT '…'] [ZONE '…']`.
    Retype {
        /// The column.
        column: String,
        /// See [`StreamColumn::ty`].
        ty: String,
        /// See [`StreamColumn::format`].
        format: Option<String>,
        /// See [`StreamColumn::zone`].
        zone: Option<String>,
    },
    /// `ALTER COLUMN column DROP NOT NULL`.
    AllowNull(String),
    /// `DROP CONSTRAINT`.
    DropCheck(String),
    /// `SET (options)`.
    Set(Vec<Setting>),
    /// `RENAME TO`.
    Rename(String),
}

/// `CREATE MATERIALIZED VIEW name WITH (options) AS query`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewView {
    /// The view.
    pub name: String,
    /// Whether a view of this name is left as it is.
    pub if_not_exists: bool,
    /// What `WITH` says.
    pub options: Vec<Setting>,
    /// Its query.
    pub query: Query,
    /// Whether it takes the place of a view with its name.
    pub replaces: bool,
}

/// `key = value` in `WITH`. No key is in one list twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// In lower case. It may have dots.
    pub key: String,
    /// A text, a number or a truth value.
    pub value: Parameter,
    /// Where the key is.
    pub place: Option<Place>,
}

/// What `SHOW CREATE` asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shown {
    /// A table.
    Table,
    /// A stream.
    Stream,
    /// A plain view, or else a materialized one.
    View,
    /// A materialized view.
    MaterializedView,
}

/// What `ALTER MATERIALIZED VIEW` or `REFRESH MATERIALIZED VIEW` changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ViewChange {
    /// `SET (…)`.
    Set(Vec<Setting>),
    /// `RENAME TO`.
    Rename(String),
    /// `REFRESH`.
    Refresh,
}
