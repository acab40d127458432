//! What a session decides about tables, without I/O.
//!
//! A statement opens a [`Table`] in a [`CatalogTransaction`], computes the [`Step`]s that make its new parts, and appends them.
//! The transaction then gives the commit.

pub mod compaction;
mod steps;
mod table;
mod temporary;
mod transaction;

pub use self::steps::Step;
pub(crate) use self::steps::clauses_of;
pub(crate) use self::table::definition_of;
pub use self::table::{ParsedDefinition, Table};
pub(crate) use self::temporary::TemporaryTables;
pub use self::transaction::CatalogTransaction;
pub(crate) use self::transaction::TouchedKeys;
