//! SQL: from the text of a script to the plans of jobs. `docs/reference/sql.md` describes the language.
//!
//! [`parse`] cuts a script into [`Statement`]s. [`prepare`] plans a statement's queries against a [`Catalog`], and
//! names each file pattern or table that the catalog still lacks. The text of the plan holds the queries and the
//! catalog, so every node plans them again with the same outcome.

mod catalog;
mod definitions;
mod error;
mod prepare;
mod query;
mod spec;
mod statement;
mod streams;
pub(crate) mod syntax;

pub use self::catalog::{
    Catalog, FileTable, Load, Parameter, StoredColumn, StoredTable, TABLE_FILE,
};
pub use self::definitions::{NewStream, NewView, Setting, StreamChange, StreamColumn};
pub use self::error::{Place, SqlError, Unprepared};
pub use self::prepare::{Prepared, prepare};
pub use self::query::Query;
pub use self::spec::{Target, Work};
pub use self::statement::{Statement, parse};
pub use self::streams::{StreamCut, StreamTable, ViewTable};
pub use crate::suggestion::nearest;
