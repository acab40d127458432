//! The types of values, and columns of them: how each type is read, printed, ordered and encoded.
//!
//! While rows are processed, a value is a number or some bytes, in the order of its type. So operators compare, hash and
//! store all types alike.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

pub mod array;
pub mod batch;
pub mod bool_uuid;
pub mod budget;
pub mod calendar;
mod column_type;
mod conversion;
pub mod decimal;
mod definition;
mod diagnostic;
pub mod float;
pub mod instant;
pub mod interval;
mod item;
pub mod json;
mod language;
pub mod number;
pub mod numeric;
mod ordered;
pub mod packed;
pub mod postgres;
mod selection;
mod settings;
mod sql_state;
pub mod steps;
mod tally;
pub mod time_format;
mod time_reader;
mod time_spelling;
pub mod unit;
mod value;
mod value_reader;
mod vectorized;
pub mod wire;
pub mod zoned;
#[cfg(test)]
mod zones;

pub use column_type::{ColumnType, Element, Field, MAX_SCALE, Type};
pub use diagnostic::Diagnostic;
pub use item::{Item, OBJECT_PARTS, PARTS, PRINTED_BYTES};
pub use language::Language;
pub use numeric::Numeric;
pub use selection::rows_where;
pub use settings::{CatalogObject, Choice, Context, Dialect, ObjectKind, Settings};
pub use sql_state::SqlState;
pub use tally::Tally;
pub use time_reader::TimeReader;
pub use time_spelling::respelled;
pub use value::Value;
pub use value_reader::ValueReader;
pub use vectorized::vectorized;
