//! A dataset on disk: the files of each table, and their batches. Clients read it to upload it and to
//! check a result; nodes read those that were sent over HTTP.
//!
//! Files are ordered by name and always cut in the same way, so an interrupted client makes the
//! same batches with the same numbers when it continues. Whatever a file's bytes are, batches hold
//! UTF-8 with line feeds: nodes decode one form of text, in the dialect that the plan names. Files in
//! other formats are converted to it, row by row. What the
//! plan does not say is found out before the job is submitted, and becomes part of its plan. For SQL,
//! [`discover`] also finds the columns and their types.

mod archive;
mod arriving;
mod batches;
mod compressed;
mod converter;
mod discover;
mod encoding;
mod error;
mod footer;
mod foreign;
mod listing;
mod markers;
mod names;
mod ndjson;
mod numbers;
mod parquet;
mod pieces;
mod prologue;
mod scan;
mod sniff;
mod source;
mod text;
mod tidy;
mod work;
mod workbook;

pub use arriving::{Charset, unpack};
pub use batches::{Batch, TableReader};
pub use compressed::unpack_zstd;
pub use discover::{Depth, Discovered, discover};
pub use error::Error;
pub use scan::{compare, scan};
pub use sniff::{Sniffed, sniff};
pub use work::{Known, Need, TableWork};
