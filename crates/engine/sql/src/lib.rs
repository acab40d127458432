//! The front end of SQL: from a text to an optimized logical plan. `docs/reference/sql.md` describes the language.
//!
//! [`parse`] cuts a script into [`Statement`]s. The [`binder`] resolves the names of their queries in a [`Catalog`], and
//! the [`optimizer`] rewrites the plan.

pub mod binder;
mod catalog;
mod definitions;
mod error;
pub mod optimizer;
mod query;
mod spec;
mod statement;
pub mod syntax;
mod tokens;

pub use self::binder::window::function_names;
pub use self::catalog::{Catalog, Parameter, RESULT_FILE, TABLE_FILE};
pub use self::definitions::{NewStream, NewView, Setting, StreamChange, StreamColumn};
pub use self::error::{Place, SqlError, Unprepared};
pub use self::query::Query;
pub use self::spec::{Target, Work};
pub use self::statement::{Statement, parse};
