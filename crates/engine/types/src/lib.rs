//! The types of values, and columns of them: how each type is read, printed, ordered and encoded.
//!
//! While rows are processed, every value except a text is a number in the order of its type. So operators compare, hash
//! and store all types alike.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

pub mod batch;
pub mod bool_uuid;
pub mod budget;
pub mod calendar;
mod column_type;
pub mod decimal;
pub mod float;
pub mod instant;
pub mod number;
pub mod packed;
mod tally;
pub mod time_format;
mod time_reader;
pub mod unit;
mod value;
mod value_reader;
pub mod wire;

pub use column_type::{ColumnType, Field, MAX_SCALE, Type};
pub use tally::Tally;
pub use time_reader::TimeReader;
pub use value::Value;
pub use value_reader::ValueReader;
