//! The front end of SQL: from a text to an optimized logical plan. `docs/reference/sql.md` describes the language.
//!
//! [`parse`] cuts a script into [`Statement`]s. The [`binder`] resolves the names of their queries in a [`Catalog`], and
//! the [`optimizer`] rewrites the plan.

pub mod binder;
mod catalog;
mod changes;
mod checks;
mod constraints;
mod definitions;
mod description;
mod effects;
mod error;
mod grants;
mod keywords;
mod lineage;
pub mod optimizer;
mod outline;
mod query;
mod sequences;
mod shape;
mod spec;
mod statement;
pub mod syntax;
mod tokens;
mod values;
mod variables;

pub use self::binder::checks::{BoundCheck, bind_check};
pub use self::binder::parameters::{convert_values, values_of};
pub use self::binder::window::function_names;
pub use self::catalog::{
    AtSnapshot, CHANGED_BY, Catalog, DATABASE, INPUT, LETTERS_OF, NamedQuery, Optimizer, PUBLIC,
    Parameter, RESULT_FILE, TABLE_FILE, TEMPORARY,
};
pub use self::changes::{
    Assignment, Change, CopyFormat, CopyOptions, Discarded, Insert, NewTable, OnCommit, OnConflict,
    Returning, TableChange, WholeRows,
};
pub use self::checks::{add_check, respelled};
pub use self::constraints::{
    IndexKind, NewForeignKey, NewIndex, ReferenceRules, ReferentialAction,
};
pub use self::definitions::{
    NewStream, NewView, Setting, Shown, StreamChange, StreamColumn, ViewChange,
};
pub use self::description::{Description, describe};
pub use self::effects::{Effect, Effects, Reach, may_have_effects, next_value_of};
pub use self::error::{Place, SqlError, Unprepared};
pub use self::grants::{
    CURRENT_USER, Destination, EVERYONE, Grant, Granted, Privileges, RoleChange, SchemaChange,
};
pub use self::outline::{OUTLINE_BYTES, outline};
pub use self::query::{Query, quoted, quoted_key, quoted_text, rows_stay};
pub use self::sequences::{Generated, Numbering, SequenceOptions};
pub use self::shape::shape;
pub use self::spec::{Origin, StreamTarget, Target, TargetColumn, Work, Write};
pub use self::statement::{Statement, With, WithPart, parse, relation_named};
pub use self::tokens::names_rows;
pub use self::values::{bytes_beside_rows, parameters_in, rounds_interval};
pub use self::variables::{Assigned, Lifetime, OWN_SCHEMA, Variables};
