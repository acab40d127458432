//! Outputs whose rows become the blocks of a part.

use serde::{Deserialize, Serialize};

use crate::check::Check;

/// What is checked and stored of an output. Columns are places among the selected ones.
#[derive(Clone, Debug)]
pub struct Packing {
    /// The name of the table.
    pub table: String,
    /// The key of its owner.
    pub owner: u64,
    /// The columns that are stored. Truth values follow them, of which it only counts whether any row has one.
    pub stored: usize,
    /// The columns that take no null.
    pub required: Vec<usize>,
    /// The last columns are the conditions of these.
    pub checks: Vec<Check>,
    /// The columns with which the order begins.
    pub key: Vec<usize>,
    pub duplicates: Duplicates,
}

/// What becomes of rows with equal keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Duplicates {
    /// They violate the key.
    #[default]
    Refuse,
    /// Every row does, because the table has its key.
    RefuseAll,
    /// They would change one row twice.
    Ambiguous,
    /// The first one is stored.
    KeepFirst,
    /// All are stored.
    Keep,
}
