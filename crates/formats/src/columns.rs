//! Batches of columns: what clients make of NDJSON and Parquet from rules 2 on.
//!
//! A batch has the needed columns in the plan's order, with the types that the file gives them. Each value has a
//! spelling, which is the one in the text of older rules ([`crate::csv::Row`]). The spelling decides what the value means for the
//! plan's column, and rejected rows are shown in it.

mod batch;
mod encoding;
mod kind;

pub(crate) use self::batch::Gap;
pub use self::batch::{Columns, Values};
pub(crate) use self::encoding::MARK;
pub use self::kind::Kind;
