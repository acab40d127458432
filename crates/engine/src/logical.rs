//! The logical plan: what the queries of a job compute, as trees of relational operators. The binder makes it of SQL,
//! and `from_toml` of a TOML plan. The optimizer rewrites it, and the stages compute it.
//!
//! Every column of a plan has an id of its own, so an expression keeps its meaning when it is moved. Relations have
//! no order of rows.

mod order;
mod relation;
mod scalars;
mod table;
mod window;

pub(crate) use self::order::SortKey;
pub(crate) use self::relation::{Join, JoinKey, JoinKind, Relation, Side, Top, Upload};
pub(crate) use self::scalars::{ColumnId, Scalars};
pub(crate) use self::table::Table;
pub(crate) use self::window::{Bound, Frame, FrameUnit, Window, WindowCall, WindowFunction};

/// See the module's description.
#[derive(Clone, Debug, Default)]
pub(crate) struct Logical {
    pub(crate) scalars: Scalars,
    /// The file patterns that [`Relation::Files`] names.
    pub(crate) files: Vec<Files>,
    /// The tables that [`Relation::Stored`] names.
    pub(crate) tables: Vec<Table>,
    pub(crate) outputs: Vec<Output>,
}

/// A file pattern that a plan reads.
#[derive(Clone, Debug)]
pub(crate) struct Files {
    /// Its key in the catalog.
    pub(crate) name: String,
    /// About how many rows it has.
    pub(crate) rows: u64,
}

/// A result file.
#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(crate) name: String,
    pub(crate) relation: Relation,
    /// The file's columns, with their names.
    pub(crate) select: Vec<(String, ColumnId)>,
    /// The order of its rows. It has every selected column, so only equal lines tie.
    pub(crate) order: Vec<SortKey>,
    /// Rows that are left out at the start.
    pub(crate) offset: u64,
    /// Most rows.
    pub(crate) limit: Option<u64>,
}
