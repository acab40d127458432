//! SQL: from the text of a script to the plans of jobs. `docs/sql.md` describes the language.
//!
//! [`parse`] cuts a script into [`Statement`]s. [`prepare`] plans a statement's queries against a [`Catalog`], and
//! names each file pattern or table that the catalog still lacks. The text of the plan holds the queries and the
//! catalog, so every node plans them again with the same outcome.

mod catalog;
mod error;
mod prepare;
mod spec;
mod statement;
pub(crate) mod syntax;

pub use self::catalog::{
    Catalog, FileTable, Load, Parameter, StoredColumn, StoredTable, TABLE_FILE,
};
pub use self::error::{Place, SqlError, Unprepared};
pub use self::prepare::{Prepared, prepare};
pub use self::spec::{Target, Work};
pub use self::statement::{Query, Statement, parse};
pub use crate::suggestion::nearest;
