//! The old and the new values of the rows that a step has changed, as far as indexes and foreign keys need them.

use cortado_engine::sql::{StoredColumn, StoredTable, quoted};
use cortado_protocol::part::Part;

use super::steps::{comparable, without_key};
use super::table::Table;

/// The name under which queries read it.
pub(crate) const DELTA: &str = "\0delta";

/// The values before a change, or after it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Old,
    New,
}

impl Side {
    /// The name of a table's column in a delta.
    pub(super) fn name(self, place: usize) -> String {
        format!("{}{place}", if self == Self::Old { "old" } else { "new" })
    }
}

/// A row for each changed row of a table.
#[derive(Clone)]
pub(crate) struct Delta {
    pub(crate) rows: StoredTable,
    pub(crate) kind: Changed,
}

/// What has become of the rows.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Changed {
    Inserted,
    Deleted,
    /// With the columns that were assigned.
    Updated(Vec<usize>),
}

impl Delta {
    /// New rows of a table.
    pub(crate) fn inserted(table: &Table, rows: Part) -> Self {
        Self::of_new(table.only(&[rows]))
    }

    /// All rows of a table, as if they were new.
    pub(crate) fn all(table: &Table) -> Self {
        Self::of_new(without_key(table.stored()))
    }

    fn of_new(mut rows: StoredTable) -> Self {
        for (at, column) in rows.columns.iter_mut().enumerate() {
            column.name = Side::New.name(at);
        }
        Self { rows, kind: Changed::Inserted }
    }

    /// Whether it may have other values in some columns on this side than on the other.
    pub(crate) fn changes(&self, side: Side, columns: &[usize]) -> bool {
        match &self.kind {
            Changed::Inserted => side == Side::New,
            Changed::Deleted => side == Side::Old,
            Changed::Updated(assigned) => assigned.iter().any(|at| columns.contains(at)),
        }
    }

    /// Its item in `FROM`.
    pub(crate) fn source() -> String {
        format!("{} AS delta", quoted(DELTA))
    }

    pub(crate) fn value(side: Side, place: usize) -> String {
        format!("delta.{}", side.name(place))
    }

    /// The condition for the rows that gain or lose a key in some columns of their table. A key with a null is none.
    pub(crate) fn has_key(&self, side: Side, table: &[StoredColumn], columns: &[usize]) -> String {
        let present = columns.iter().map(|at| format!("{} IS NOT NULL", Self::value(side, *at)));
        let differs = |at: &usize| {
            let [old, new] =
                [Side::Old, Side::New].map(|side| comparable(Self::value(side, *at), &table[*at]));
            format!("{old} IS DISTINCT FROM {new}")
        };
        let changed = matches!(self.kind, Changed::Updated(_))
            .then(|| format!("({})", Vec::from_iter(columns.iter().map(differs)).join(" OR ")));
        Vec::from_iter(present.chain(changed)).join(" AND ")
    }

    /// The condition for the rows under an alias whose columns have the old values of some others.
    pub(crate) fn matches<'c>(
        alias: &str,
        pairs: impl Iterator<Item = (&'c StoredColumn, usize)>,
    ) -> String {
        let equal = |(own, place): (&StoredColumn, usize)| {
            let values = [format!("{alias}.{}", quoted(&own.name)), Self::value(Side::Old, place)];
            values.map(|value| comparable(value, own)).join(" = ")
        };
        Vec::from_iter(pairs.map(equal)).join(" AND ")
    }
}
