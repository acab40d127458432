//! The schema of a table of files: its pattern, its columns, and how the files spell them.

mod discovered;
pub mod document;
mod files;
mod layout;
mod pattern;
pub mod tables;

pub use discovered::{Doubt, Doubted, FileRemarks, FileTable};
pub use document::PlanError;
pub(crate) use files::may_have_thousands;
pub use files::{Compression, Conversion, FileOptions, Format, Renamed};
pub use layout::{Filler, HeaderError, Layout};
pub use pattern::FilePattern;
pub use tables::{ColumnSchema, TableSchema};
