//! The entries of stored tables in a catalog.

use cortado_protocol::JobId;
use cortado_types::{Tally, Type};
use serde::{Deserialize, Serialize};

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
    pub const fn tally(&self) -> Tally {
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
