//! File formats: from the bytes of a batch to typed columns.
//!
//! A [`schema`] says what the files of a table hold. A batch is [`csv`] or [`columns`], and [`decode`] reads both.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

pub mod columns;
pub mod csv;
pub mod decode;
pub mod schema;
