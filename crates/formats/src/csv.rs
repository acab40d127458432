//! CSV: RFC 4180 with the additions of real exports, in any [`Dialect`]. Clients cut files with it,
//! and nodes decode batches with it.
//!
//! Lines end in CRLF or LF or at the end of the file, blank lines are
//! not records, and a quote opens a quoted field only at the start of a field.
//!
//! A record with text after a closing quote, or with a quote that is never closed, is *malformed*. It costs its first
//! line, and the next record starts on the next line. So a stray quote can't swallow the rows behind it.
//!
//! Clients convert files in other formats to CSV, too: see [`Row`].

mod converted;
mod cutter;
mod dialect;
mod header;
mod quoted;
mod records;
mod result;
mod scan;
mod separators;
mod survey;

pub use converted::{REJECT_ROW_BYTES, ROW_END, Row};
pub use cutter::{Cut, Cutter};
pub use dialect::Dialect;
pub use header::{HeaderRead, HeaderReadError, read_header};
pub(crate) use quoted::Quoted;
pub use records::Records;
pub use result::{ResultRow, ResultRows};
pub(crate) use scan::{Field, scan_record};
pub use scan::{Scan, Scanner};
pub(crate) use separators::{BREAK, separators};
pub use survey::Survey;
