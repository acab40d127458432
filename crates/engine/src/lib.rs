//! The computation of jobs: schema, CSV decoding, plan, operators, ledger folds, receipt. Nodes and
//! clients use it. No I/O.
//!
//! The path of a job: [`csv::Cutter`] cuts files into batches. [`map_batch`] turns each batch into
//! deltas, one per partition, which are stored as one ([`whole`]). The [`stages`] make the result files
//! from them, and [`SummaryFold`] makes the [`Receipt`]. [`Recompute`] does all of this in one process.
//! Operators spill what does not fit their [`Space`].
//!
//! Invariant: the result depends on the input and the [`Plan`] only. Batches may be cut anywhere
//! between records, mapped on any node and folded in any order, over any number of slots.

mod accumulate;
mod batch;
mod binder;
mod bool_uuid;
mod budget;
mod calendar;
mod chunk;
pub mod columns;
mod completion;
pub mod csv;
mod decimal;
mod decode;
mod delta;
mod error;
mod exact;
mod expr;
mod float;
mod fold;
mod fuel;
mod group;
mod instant;
mod logical;
mod map;
mod map_memory;
mod names;
mod nearest;
mod number;
mod operators;
mod optimizer;
mod packed;
mod partial;
mod plan;
mod receipt;
mod receipt_builder;
mod recompute;
mod report;
mod sections;
mod sort_key;
mod spill;
pub mod sql;
pub mod stages;
mod stored;
mod suggestion;
mod summary;
mod tally;
mod time_format;
mod time_reader;
mod types;
pub mod unit;
pub mod view;
pub mod whole;
mod wire;

pub use budget::{MAP_BYTES, MapError, mebi};
pub use calendar::{parse_date, parse_time, write_date, write_time};
pub use error::FinalError;
pub use fuel::Budget;
pub use map::{Mapped, map_batch, map_within};
pub use names::RECEIPT_FILE;
pub use number::write_decimal;
pub use plan::{
    ColumnSchema, Compression, FileOptions, FilePattern, Filler, Format, HeaderError, Layout, Plan,
    PlanError, TableSchema,
};
pub use receipt::{
    CutReceipt, Durability, PlanReceipt, QueryReceipt, ReasonReceipt, Receipt, ResultReceipt,
    TableReceipt, thousands,
};
pub use recompute::{LocalTables, Outcome, Recompute};
pub use report::{Report, ReportFile, hash_of};
pub use sections::slot_of;
pub use spill::{Block, MemoryScratch, Run, Scratch, ScratchError, ScratchFile, Space, Spool};
pub use summary::SummaryFold;
pub use tally::Tally;
pub use time_reader::TimeReader;
pub use types::{ColumnType, Type};
pub use wire::DeltaError;

/// A time in seconds since the Unix epoch, in the format of reports: `2024-01-01 10:06:50`.
#[must_use]
pub fn timestamp_text(unix_seconds: i64) -> String {
    let mut text = Vec::new();
    calendar::write_date(unix_seconds.div_euclid(86_400), &mut text);
    text.push(b' ');
    let second = unix_seconds.rem_euclid(86_400);
    calendar::write_time(second * calendar::NANOS_PER_SECOND, &mut text);
    String::from_utf8_lossy(&text).into_owned()
}

/// The plan of the four reports of a coffee-shop chain.
pub const COFFEE: &str = include_str!("../../../plans/coffee.toml");
