//! Orders of rows.

use super::scalars::ColumnId;

/// A column to order by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SortKey {
    pub(crate) column: ColumnId,
    pub(crate) descending: bool,
    pub(crate) nulls_first: bool,
}

impl SortKey {
    /// From the least value to the greatest, and then the nulls.
    pub(crate) const fn ascending(column: ColumnId) -> Self {
        Self { column, descending: false, nulls_first: false }
    }
}
