//! The entries of stored tables in a catalog.

use cortado_expr::Declared;
use cortado_protocol::JobId;
use cortado_protocol::part::{Part, Span};
use cortado_types::{Settings, Tally, Type};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// How the names begin that only generated queries use.
pub const HIDDEN: char = '\0';
/// The hidden column with the id of the statement that has inserted a row.
pub const LOAD_COLUMN: &str = "\0load";
/// The hidden column with the id of a row. Compaction keeps it, and `UPDATE` makes a new one.
pub const ROW_COLUMN: &str = "\0row";
/// No batch has more rows.
const BATCH_ROWS: u64 = 1 << 23;

/// One state of a stored table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTable {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
    /// Its columns. A dropped one keeps its place, under a hidden name.
    pub columns: Vec<StoredColumn>,
    /// The parts that hold its rows.
    pub loads: Vec<Load>,
    /// The parts with the ids of those rows that are deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub masks: Vec<Load>,
    /// Whether queries can name its two hidden columns.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub shows_ids: bool,
    /// The queries need no row outside of these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub within: Vec<Span>,
    /// It changes with the rows, and not with a compaction.
    #[serde(skip)]
    pub fingerprint: i64,
    /// What the catalog lists for these rows. It is another number while some loads are no parts yet.
    #[serde(skip)]
    pub listed_fingerprint: i64,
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
    /// What its values have to fulfil.
    #[serde(default, skip_serializing_if = "Constraints::are_none")]
    pub constraints: Constraints,
}

/// The constraints and the default of a column.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Constraints {
    /// Whether it takes no null.
    pub not_null: bool,
    /// Its place in the primary key.
    pub key: Option<usize>,
    /// The expression for rows that give no value.
    pub default: Option<String>,
    /// The dialect and the zone in which the default was made.
    #[serde(default, skip_serializing_if = "Settings::is_default")]
    pub settings: Settings,
}

impl Constraints {
    /// Whether the column takes any value, and is null without one.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }
}

/// The places of the primary key's columns, in its order.
pub fn key_of(columns: &[StoredColumn]) -> Vec<usize> {
    let mut key =
        Vec::from_iter((0..columns.len()).filter(|at| columns[*at].constraints.key.is_some()));
    key.sort_by_key(|at| columns[*at].constraints.key);
    key
}

impl StoredColumn {
    /// A column of which only the name and the type are known.
    pub fn new(name: impl Into<String>, ty: Type) -> Self {
        let constraints = Constraints::default();
        Self { name: name.into(), ty, range: None, declared: None, constraints }
    }

    /// Whether `ALTER TABLE` has dropped it.
    pub fn is_dropped(&self) -> bool {
        self.name.starts_with(HIDDEN)
    }

    /// The name of its type, as it was declared.
    pub fn type_name(&self) -> String {
        self.declared.unwrap_or(Declared::Nothing).name(self.ty)
    }

    /// The type that reads the batches of both, if they are one column of two loads.
    pub fn widest(&self, other: &Self) -> Option<Type> {
        match (self.ty, other.ty) {
            (a, b) if a.shown_scale() != b.shown_scale() => None,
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

/// A part of a stored table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// The id under which its batches are kept, as table 0.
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
    /// How it fits its table; `None` if it has all columns, and nothing needs the ids of its rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fit: Option<Fit>,
}

/// [`Part::width`] and [`Part::first_row`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fit {
    width: u16,
    first_row: u64,
}

impl From<&Part> for Load {
    fn from(part: &Part) -> Self {
        let Part { id, slots, blocks, rows, bytes, hash, width, first_row } = *part;
        let fit = Some(Fit { width, first_row });
        Self { job: id, slots, batches: blocks, rows, bytes, hash, fit }
    }
}

impl Load {
    /// The same as a part with so many columns, whose rows have no ids yet.
    pub const fn part(&self, width: u16) -> Part {
        let Self { job, slots, batches, rows, bytes, hash, .. } = *self;
        Part { id: job, slots, blocks: batches, rows, bytes, hash, width, first_row: 0 }
    }

    /// The id of the first row of a batch. That of the batch behind the last one is free for the next part.
    pub fn first_row(&self, batch: u64) -> u64 {
        self.fit
            .map_or(0, |fit| fit.first_row)
            .wrapping_add(batch.wrapping_mul(self.rows.min(BATCH_ROWS)))
    }

    /// Where its batches may have a column of a table with so many columns, or a hidden one behind them.
    pub fn place(&self, column: usize, columns: usize) -> Option<usize> {
        let width = self.fit.map_or(columns, |fit| fit.width.into());
        match column.checked_sub(columns) {
            None => (column < width).then_some(column),
            Some(hidden) => (!self.job.has_loaded_blocks()).then_some(width + hidden),
        }
    }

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
        let types: Option<Vec<_>> = self
            .columns
            .iter()
            .zip(&other.columns)
            .map(|(own, other)| own.widest(other).filter(|_| own.name == other.name))
            .collect();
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
        let rows = |parts: &[Load]| parts.iter().map(|part| part.rows).fold(0, u64::saturating_add);
        rows(&self.loads).saturating_sub(rows(&self.masks))
    }

    /// The columns that are not dropped.
    pub fn visible(&self) -> impl Iterator<Item = &StoredColumn> {
        self.columns.iter().filter(|column| !column.is_dropped())
    }

    /// Its masks as a table, whose only column is `id`.
    #[must_use]
    pub fn deleted(&self) -> Self {
        Self {
            name: format!("{} (deleted rows)", self.name),
            owner: self.owner.clone(),
            columns: vec![StoredColumn::new("id", Type::Int)],
            loads: self.masks.clone(),
            ..Self::default()
        }
    }
}
