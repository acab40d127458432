//! JSON [documents](Document) that borrow their texts, [JSON Schemas](Schema) for them, and a [`splitter`] of JSON text.
//!
//! The validator of the `jsonschema` crate is generic, and takes half a minute to compile. In a crate of its
//! own that happens once, and not again with each change of `cortado-stream` and in its tests.

mod cost;
mod document;
mod error;
mod numbers;
mod schema;
pub mod splitter;

pub use document::{Document, Node, Plain};
pub use error::SchemaError;
pub use schema::{Invalid, REASON_CHARS, Schema, SchemaFiles};
