//! What a query can name: file patterns, stored tables, streams, views and parameters.

use std::collections::BTreeMap;

use cortado_protocol::JobId;
use serde::{Deserialize, Serialize};

use super::streams::{StreamTable, ViewTable};
use crate::tally::Tally;
use crate::types::Type;

/// The result file of a load: a [`StoredTable`] with that one load, as JSON.
pub const TABLE_FILE: &str = "table.json";

/// See the module's description.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Catalog {
    /// By the pattern as the query writes it.
    pub files: BTreeMap<String, FileTable>,
    /// By name.
    pub stored: BTreeMap<String, StoredTable>,
    /// By name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub streams: BTreeMap<String, StreamTable>,
    /// By name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub views: BTreeMap<String, ViewTable>,
    /// The values of `$1`, `$2` and so on.
    pub parameters: Vec<Parameter>,
}

/// The files of a pattern, described like a table of a TOML plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FileTable {
    /// The pattern below the dataset's folder.
    pub pattern: String,
    /// Keys that say how the files are read, such as `delimiter`.
    pub options: toml::Table,
    /// All columns in the order of the files. The value is a type such as `"decimal(2)?"`, or a table with `type`,
    /// `format`, `zone` and `guessed`. A value that a guessed type would change, such as `007`, does not fit.
    pub columns: Vec<(String, toml::Value)>,
    /// About how many rows they have. It only guides the order of joins.
    pub rows: u64,
}

/// One state of a stored table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTable {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
    /// Its columns, which can all be null.
    pub columns: Vec<StoredColumn>,
    /// The uploads that hold its rows.
    pub loads: Vec<Load>,
}

/// A column of a stored table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredColumn {
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// The least and the greatest of its values as numbers, if they are known. They only guide the order of joins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<(i64, i64)>,
}

/// A complete upload of a stored table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// The job that keeps its batches, as its table 0.
    pub job: JobId,
    /// The slots of that job.
    pub slots: u8,
    /// Its number of batches.
    pub batches: u64,
    /// The rows in them.
    pub rows: u64,
    /// The bytes that were sent for them.
    pub bytes: u64,
    /// The sum of the hashes of its batches. TOML has no unsigned numbers.
    pub hash: i64,
}

impl Load {
    /// What a scan of all its batches counts.
    pub(crate) const fn tally(&self) -> Tally {
        Tally { sections: self.batches, entries: self.rows, hash: self.hash.cast_unsigned() }
    }
}

impl StoredTable {
    /// Reads a [`TABLE_FILE`].
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn parse(json: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json)
    }

    /// Adds the loads of an `INSERT`. Returns false and adds nothing if they have another name, owner or columns.
    #[must_use]
    pub fn append(&mut self, other: Self) -> bool {
        let columns =
            |of: &Self| of.columns.iter().map(|of| (of.name.clone(), of.ty)).collect::<Vec<_>>();
        if (&self.name, &self.owner, columns(self)) != (&other.name, &other.owner, columns(&other))
        {
            return false;
        }
        for (column, other) in self.columns.iter_mut().zip(other.columns) {
            let ranges = column.range.into_iter().chain(other.range);
            column.range = ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        }
        self.loads.extend(other.loads);
        true
    }

    /// Its number of rows.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.loads.iter().map(|load| load.rows).fold(0, u64::saturating_add)
    }
}

/// The value of a parameter. It stands where a literal would, and is never read as SQL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Parameter {
    /// Null.
    Null,
    /// A truth value.
    Bool(bool),
    /// A number, as it is written.
    Number(String),
    /// A text. Like a literal, it is read as a date or a time where it is compared with one.
    Text(String),
}
