//! The computation of jobs and views: plans, stages and receipts. It joins the crates in the folders beside it, and is
//! the only one of them that nodes and clients use. No I/O.
//!
//! The path of a job: [`csv::Cutter`] cuts files into batches. [`map_batch`] turns each batch into
//! deltas, one per partition, which are stored as one ([`whole`]). The [`stages`] make the result files
//! from them, and [`SummaryFold`] makes the [`Receipt`]. [`Recompute`] does all of this in one process.
//! Operators spill what does not fit their [`Space`].
//!
//! Invariant: the result depends on the input and the [`Plan`] only. Batches may be cut anywhere
//! between records, mapped on any node and folded in any order, over any number of slots.
//!
//! Parsing and planning are the one exception to its purity: they run on a thread with a large stack, for which the
//! call waits, unless the caller lends its own stack.

pub mod blocks;
pub mod brief;
mod checks;
mod completion;
pub mod csv;
mod delta;
pub mod keys;
mod map;
mod map_memory;
mod max_rejects;
mod plan;
mod receipt;
mod receipt_builder;
mod recompute;
mod result_chunks;
pub mod sql;
pub mod stages;
mod summary;
pub mod view;
pub mod whole;

pub use cortado_exec::chunk::{Chunk, Coding, Vector};
pub use cortado_exec::error::FinalError;
pub use cortado_exec::report::{Report, ReportFile, hash_of};
pub use cortado_exec::sections::slot_of;
pub use cortado_exec::spill::{
    Block, MemoryScratch, Run, Scratch, ScratchError, ScratchFile, Space, Spool,
};
pub use cortado_exec::stored::cached::CachedBlock;
pub use cortado_exec::typed_rows::{ResultValue, TypedRows};
pub use cortado_expr::CompileError;
pub use cortado_expr::fuel::{Budget, STACK_BYTES, lend_stack};
pub use cortado_formats::columns;
pub use cortado_formats::decode::{Misspelled, is_code};
pub use cortado_formats::schema::{
    ColumnSchema, Compression, Conversion, FileOptions, FilePattern, Filler, Format, HeaderError,
    Layout, PlanError, Renamed, TableSchema,
};
pub use cortado_types::budget::{MAP_BYTES, MapError, mebi};
pub use cortado_types::calendar::{parse_date, parse_time, write_date, write_time};
pub use cortado_types::interval::Interval;
pub use cortado_types::json::Json;
pub use cortado_types::number::write_decimal;
pub use cortado_types::time_format::FormatError;
pub use cortado_types::wire::{Cell, DeltaError};
pub use cortado_types::{
    CatalogObject, ColumnType, Field, Numeric, ObjectKind, Tally, TimeReader, Type, array, float,
    instant, postgres, respelled, steps, unit, zoned,
};

pub use self::checks::Checks;
pub use self::map::{Mapped, map_batch, map_within};
pub use self::max_rejects::MaxRejects;
pub use self::plan::Plan;
pub use self::receipt::{
    CutReceipt, Durability, PlanReceipt, QueryReceipt, RECEIPT_FILE, ReasonReceipt, Receipt,
    ResultReceipt, TableReceipt, thousands,
};
pub use self::recompute::{Outcome, Recompute};
pub use self::result_chunks::ResultChunks;
pub use self::summary::SummaryFold;

/// The plan of the four reports of a coffee-shop chain.
pub const COFFEE: &str = include_str!("../../../plans/coffee.toml");
