//! What a job does with its queries.

use cortado_logical::StoredColumn;
use serde::{Deserialize, Serialize};

use crate::catalog::{RESULT_FILE, TABLE_FILE};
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
    /// The [`RESULT_FILE`](super::RESULT_FILE) has the query's rows with all their digits, for a later load into this
    /// table or for another query.
    Rows(Target, Query),
}

impl Work {
    /// Each query with the name of its result file.
    pub fn queries(&self) -> Vec<(&str, &Query)> {
        match self {
            Self::Reports(reports) => {
                reports.iter().map(|(name, query)| (&**name, query)).collect()
            }
            Self::Load(_, query) => vec![(TABLE_FILE, query)],
            Self::Rows(_, query) => vec![(RESULT_FILE, query)],
        }
    }
}

/// The table that gets a load.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Its name.
    pub name: String,
    /// Its columns, to whose types the query's values are converted. Empty for those of the query.
    pub columns: Vec<StoredColumn>,
    /// The columns that the query gives, in its order; the others are null. Empty for all.
    pub given: Vec<String>,
    /// Whether it was created without rows. Of a table of rules 2, only this tells that its types were declared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub began_empty: bool,
}
