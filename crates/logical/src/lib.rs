//! The logical plan: what the queries of a job compute, as trees of relational operators. The binder makes it of SQL,
//! and `from_toml` of a TOML plan. The optimizer rewrites it, and the stages compute it.
//!
//! Every column of a plan has an id of its own, so an expression keeps its meaning when it is moved. Relations have
//! no order of rows.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

mod check;
mod expansion;
mod order;
mod packing;
mod relation;
mod scalars;
mod spans;
mod stored;
mod streams;
mod table;
mod window;

pub use self::check::Check;
pub use self::expansion::{Expansion, Set};
pub use self::order::SortKey;
pub use self::packing::{Duplicates, Packing};
pub use self::relation::{Join, JoinKey, JoinKind, Recursion, Relation, Side, Top, Upload};
pub use self::scalars::{ColumnId, Scalars};
pub use self::spans::bound_of;
pub use self::stored::{
    Constraints, Fit, HIDDEN, LOAD_COLUMN, Load, Loaded, Misfit, ROW_COLUMN, StoredColumn,
    StoredTable, key_of,
};
pub use self::streams::{Hosted, StreamCut, StreamTable, ViewTable};
pub use self::table::Table;
pub use self::window::{Bound, Frame, FrameUnit, Window, WindowCall, WindowFunction};

/// The queries of a job.
#[derive(Clone, Debug, Default)]
pub struct Logical {
    pub scalars: Scalars,
    /// The file patterns that [`Relation::Files`] names.
    pub files: Vec<Files>,
    /// The tables that [`Relation::Stored`] names.
    pub tables: Vec<Table>,
    pub outputs: Vec<Output>,
    /// The aggregations that stand in the outputs several times, with the same ids. Each is computed once.
    pub shared: Vec<Relation>,
}

/// A file pattern that a plan reads.
#[derive(Clone, Debug)]
pub struct Files {
    /// Its key in the catalog.
    pub name: String,
    /// About how many rows it has.
    pub rows: u64,
}

/// A result file.
#[derive(Clone, Debug)]
pub struct Output {
    pub name: String,
    pub relation: Relation,
    /// The file's columns, with their names.
    pub select: Vec<(String, ColumnId)>,
    /// The order of its rows. It has every selected column, so only equal lines tie.
    pub order: Vec<SortKey>,
    /// Rows that are left out at the start.
    pub offset: u64,
    /// Most rows.
    pub limit: Option<u64>,
    /// Whether quotients are written with all their digits.
    pub is_unrounded: bool,
    /// Whether instants are written with their offsets.
    pub has_offsets: bool,
    /// How its rows become blocks, if it is no CSV.
    pub packing: Option<Packing>,
}
