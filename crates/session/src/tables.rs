//! What a session decides about tables, without I/O.
//!
//! A statement opens a `Table` in a `CatalogTransaction`, computes the `Step`s that make its new parts, and appends them.
//! The transaction then gives the commit.

pub(crate) mod compaction;
mod deferrals;
pub(crate) mod delta;
pub(crate) mod extras;
pub(crate) mod key_steps;
mod listed;
mod objects;
pub(crate) mod position;
mod steps;
mod table;
mod temporary;
mod transaction;

pub(crate) use self::extras::Extras;
pub use self::extras::table_of_companion;
pub(crate) use self::listed::{Listed, is_running};
pub(crate) use self::steps::{Step, WrittenOrder, clauses_of};
pub(crate) use self::table::{
    ParsedDefinition, Table, definition_of, extras_of, follow_table, plain_columns, without_content,
};
pub use self::table::{belongings_of, needs_of, numbered_name};
pub(crate) use self::temporary::TemporaryTables;
pub(crate) use self::transaction::{CatalogTransaction, TouchedKeys};
