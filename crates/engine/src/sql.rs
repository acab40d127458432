//! SQL: from the text of a script to the plans of jobs. `docs/reference/sql.md` describes the language.
//!
//! [`parse`] cuts a script into [`Statement`]s. [`prepare`] plans a statement's queries against a [`Catalog`], and
//! names each file pattern or table that the catalog still lacks. The text of the plan holds the queries and the
//! catalog, so every node plans them again with the same outcome.

mod prepare;

pub use cortado_expr::suggestion::nearest;
pub use cortado_expr::{Declared, identifier};
pub use cortado_formats::schema::{Doubt, Doubted, FileRemarks, FileTable};
pub use cortado_logical::{
    Check, Constraints, Duplicates, HIDDEN, Hosted, LOAD_COLUMN, Load, Loaded, Misfit, ROW_COLUMN,
    StoredColumn, StoredTable, StreamCut, StreamTable, ViewTable, key_of,
};

pub use cortado_sql::{
    Assigned, Assignment, AtSnapshot, CHANGED_BY, CURRENT_USER, Catalog, Change, CopyFormat,
    CopyOptions, DATABASE, Description, Destination, Discarded, EVERYONE, Effect, Effects,
    Generated, Grant, Granted, INPUT, IndexKind, Insert, LETTERS_OF, Lifetime, NamedQuery,
    NewForeignKey, NewIndex, NewStream, NewTable, NewView, Numbering, OUTLINE_BYTES, OWN_SCHEMA,
    OnCommit, OnConflict, Optimizer, Origin, PUBLIC, Parameter, Place, Privileges, Query,
    RESULT_FILE, Reach, ReferenceRules, ReferentialAction, Returning, RoleChange, SchemaChange,
    SequenceOptions, Setting, Shown, SqlError, Statement, StreamChange, StreamColumn, StreamTarget,
    TABLE_FILE, TEMPORARY, TableChange, Target, TargetColumn, Unprepared, Variables, ViewChange,
    With, WithPart, Work, Write, add_check, bytes_beside_rows, describe, function_names,
    may_have_effects, names_rows, next_value_of, outline, parameters_in, parse, quoted, quoted_key,
    quoted_text, relation_named, respelled, rounds_interval, rows_stay, shape,
};
pub use cortado_types::{Choice, Context, Diagnostic, Dialect, Language, Settings, SqlState};

pub use self::prepare::{Prepared, prepare};
pub use crate::plan::sql::work_in;
