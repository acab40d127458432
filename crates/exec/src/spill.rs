//! Spilling: what does not fit an operator's memory goes to scratch files.
//!
//! Operators write [`Run`]s through a [`Space`], which keeps the first blocks in memory and appends the others
//! to a file. Groups, distinct values, joins, tops and orders all spill through one external merge sort
//! (`sort`), so no key is too frequent for them. The caller provides the files ([`Scratch`]).
//!
//! A file lives as long as a block in it, and nothing in it is needed after a crash.
//!
//! Spilling by hash partition would be faster, but it can't split a key that is too frequent.

mod cursor;
mod run;
pub mod scratch;
mod sort;
mod space;

pub use cursor::Cursor;
pub use run::{Block, Run};
pub use scratch::{MemoryScratch, Scratch, ScratchError, ScratchFile};
pub(crate) use sort::Merge;
pub use sort::Sorter;
pub(crate) use space::Writer;
pub use space::{Space, Spool};
