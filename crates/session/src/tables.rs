//! What a session decides about tables, without I/O.
//!
//! A statement opens a [`Table`] in a [`CatalogTransaction`], computes the [`Step`]s that make its new parts, and appends them.
//! The transaction then gives the commit.

pub mod compaction;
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

pub use self::extras::{Extras, table_of_companion};
pub use self::listed::Listed;
pub(crate) use self::listed::is_running;
pub use self::objects::ObjectMap;
pub use self::steps::Step;
pub(crate) use self::steps::{WrittenOrder, clauses_of};
pub use self::table::{ParsedDefinition, Table, belongings_of, needs_of, numbered_name};
pub(crate) use self::table::{definition_of, extras_of, follow_table};
pub(crate) use self::temporary::TemporaryTables;
pub use self::transaction::CatalogTransaction;
pub(crate) use self::transaction::TouchedKeys;
