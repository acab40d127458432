//! Orders of rows.

use crate::scalars::ColumnId;
use serde::{Deserialize, Serialize};

/// A column to order by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SortKey {
    pub column: ColumnId,
    pub descending: bool,
    pub nulls_first: bool,
}

impl SortKey {
    /// From the least value to the greatest, and then the nulls.
    pub const fn ascending(column: ColumnId) -> Self {
        Self { column, descending: false, nulls_first: false }
    }
}
