//! What statements say of indexes, foreign keys and identity columns.

use serde::{Deserialize, Serialize};

/// `CREATE INDEX`, or a `UNIQUE` constraint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewIndex {
    /// Its name, if that is written.
    pub name: Option<String>,
    /// What it demands.
    pub kind: IndexKind,
    /// What follows `USING`.
    pub method: Option<String>,
    /// Each item: a column and what follows its name, or an expression.
    pub items: Vec<(Option<String>, String)>,
    /// Its `INCLUDE` and its `WHERE`, as they are written.
    pub clauses: String,
}

/// What an index demands of the rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IndexKind {
    /// Nothing.
    #[default]
    Plain,
    /// Rows without nulls in its columns differ there.
    Unique,
    /// The same, as a constraint.
    Constraint,
}

/// `FOREIGN KEY` or `REFERENCES`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewForeignKey {
    /// Its name, if that is written.
    pub name: Option<String>,
    /// Its columns.
    pub columns: Vec<String>,
    /// The table that it references.
    pub table: String,
    /// The columns there; empty for the primary key.
    pub referenced: Vec<String>,
    /// How it is kept.
    pub rules: ReferenceRules,
}

/// How a foreign key is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReferenceRules {
    /// `ON DELETE`.
    pub on_delete: ReferentialAction,
    /// `ON UPDATE`.
    pub on_update: ReferentialAction,
    /// `DEFERRABLE`.
    pub is_deferrable: bool,
    /// `INITIALLY DEFERRED`.
    pub is_deferred: bool,
}

/// What becomes of the rows whose referenced key goes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReferentialAction {
    /// They fail the check, unless the key is back by then.
    #[default]
    NoAction,
    /// They fail the statement at once.
    Restrict,
    /// They are deleted, or get the new key.
    Cascade,
    /// They get nulls.
    SetNull,
    /// They get their defaults.
    SetDefault,
}

impl ReferentialAction {
    pub(crate) const ALL: [Self; 5] =
        [Self::NoAction, Self::Restrict, Self::Cascade, Self::SetNull, Self::SetDefault];

    /// How a statement says it.
    #[must_use]
    pub const fn words(self) -> &'static str {
        ["NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"][self as usize]
    }

    /// How `pg_constraint` says it.
    #[must_use]
    pub const fn letter(self) -> char {
        ['a', 'r', 'c', 'n', 'd'][self as usize]
    }
}
