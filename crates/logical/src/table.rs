//! The tables of a logical plan that a cluster keeps.

use cortado_types::Field;

use crate::stored::StoredTable;
use crate::streams::{StreamTable, ViewTable};

/// The rows that a view is assumed to have.
const VIEW_ROWS: u64 = 100_000;

/// What a name in `FROM` stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Table {
    Stored(StoredTable),
    Stream(StreamTable),
    View(ViewTable),
}

impl Table {
    pub fn name(&self) -> &str {
        let (Self::Stored(StoredTable { name, .. })
        | Self::Stream(StreamTable { name, .. })
        | Self::View(ViewTable { name, .. })) = self;
        name
    }

    pub fn fields(&self) -> Vec<Field> {
        match self {
            Self::Stored(table) => table
                .columns
                .iter()
                .map(|column| Field { name: column.name.clone(), ty: column.ty })
                .collect(),
            Self::Stream(StreamTable { columns, .. }) | Self::View(ViewTable { columns, .. }) => {
                columns.clone()
            }
        }
    }

    /// About how many rows it has.
    pub fn rows(&self) -> u64 {
        match self {
            Self::Stored(table) => table.rows(),
            Self::Stream(stream) => stream.cut.counted,
            Self::View(view) => view.hosted.as_ref().map_or(VIEW_ROWS, |hosted| hosted.rows()),
        }
    }

    /// The least and the greatest number of a column, if they are known.
    pub fn range(&self, column: usize) -> Option<(i64, i64)> {
        if let Self::Stored(table) = self { table.columns.get(column)?.range } else { None }
    }
}
