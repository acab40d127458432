//! The entries of stored tables in a catalog.

use cortado_expr::Declared;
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
    /// What `CREATE TABLE` has said about its type; `None` if the table was made under rules 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared: Option<Declared>,
}

impl StoredColumn {
    /// A column of which only the name and the type are known.
    pub fn new(name: impl Into<String>, ty: Type) -> Self {
        Self { name: name.into(), ty, range: None, declared: None }
    }

    /// The name of its type, as it was declared.
    pub fn type_name(&self) -> String {
        self.declared.unwrap_or(Declared::Nothing).name(self.ty)
    }

    /// The type that reads the batches of both, if they are one column of two loads.
    fn widest(&self, other: &Self) -> Option<Type> {
        match (self.ty, other.ty) {
            (a, b) if self.name != other.name || a.shown_scale() != b.shown_scale() => None,
            (ty @ Type::Numeric(_), _) | (_, ty @ Type::Numeric(_)) => Some(ty),
            (ty @ Type::Quotient(_), _) | (_, ty @ Type::Quotient(_)) => Some(ty),
            (a, b) => (a == b).then_some(a),
        }
    }
}

/// What a load has done with values that do not fit their column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Misfit {
    /// The column has got this type.
    Widened(Type),
    /// The numbers were rounded.
    Rounded,
    /// The texts were stored whole.
    TooLong,
    /// Only the dates of the timestamps were stored.
    LostTime,
}

/// The result of a load.
#[derive(Debug, Serialize, Deserialize)]
pub struct Loaded {
    /// It has only this load.
    #[serde(flatten)]
    pub table: StoredTable,
    /// With the places of their columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub misfits: Vec<(usize, Misfit)>,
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
    /// Reads the result of a load.
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn parse(json: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json)
    }

    /// Adds the loads of an `INSERT`. Returns false and adds nothing if they have another name, owner or columns.
    #[must_use]
    pub fn append(&mut self, other: Self) -> bool {
        let types: Option<Vec<_>> =
            self.columns.iter().zip(&other.columns).map(|(own, other)| own.widest(other)).collect();
        let is_same = (&self.name, &self.owner, self.columns.len())
            == (&other.name, &other.owner, other.columns.len());
        let Some(types) = types.filter(|_| is_same) else { return false };
        for ((column, other), ty) in self.columns.iter_mut().zip(other.columns).zip(types) {
            column.ty = ty;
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
