//! What a job does with its queries.

use cortado_logical::StoredColumn;
use serde::{Deserialize, Serialize};

use crate::query::Query;

/// What a job computes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// A result file for each query, with this name.
    Reports(Vec<(String, Query)>),
    /// The query's rows stay as a load of a stored table. The only result file is the
    /// [`TABLE_FILE`](super::TABLE_FILE).
    Load(Target, Query),
}

/// The table that gets a load.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Its name.
    pub name: String,
    /// Its columns, to whose types the query's values are converted. Empty if the load creates the table.
    pub columns: Vec<StoredColumn>,
    /// The columns that the query gives, in its order; the others are null. Empty for all.
    pub given: Vec<String>,
}
