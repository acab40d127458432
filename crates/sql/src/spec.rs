//! What a job does with its queries.

use cortado_logical::{Check, Duplicates, StoredColumn};
use cortado_protocol::part::{PartId, PartKind};
use cortado_types::Type;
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
    /// The rows of the queries become parts. The [`TABLE_FILE`](super::TABLE_FILE) describes them.
    Write(Box<Write>),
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
            Self::Write(write) => write.queries().map(|(_, query)| (TABLE_FILE, query)).collect(),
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
    /// The columns that the query gives, in its order; the others get their defaults. Empty for all.
    pub given: Vec<String>,
    /// Whether it was created without rows. Of a table of rules 2, only this tells that its types were declared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub began_empty: bool,
    /// What each row of a [`Write`] has to fulfil.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Check>,
    /// The stream that gets the rows in the end. It only settles how files are read, which a plan has anyway.
    #[serde(skip)]
    pub stream: StreamTarget,
}

/// The columns of a stream that get the columns of a query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamTarget {
    /// In the order of the query's columns, unless names decide.
    pub columns: Vec<TargetColumn>,
    /// Whether each column of the query goes into the one with its name.
    pub by_name: bool,
    /// Whether a value that does not fit makes a dead letter, and fails nothing.
    pub keeps_misfits: bool,
}

impl StreamTarget {
    /// The column that gets the query's column with this place and name.
    pub(crate) fn column(&self, place: usize, name: &str) -> Option<&TargetColumn> {
        match self.by_name {
            true => self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name)),
            false => self.columns.get(place),
        }
    }
}

/// One of these columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetColumn {
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// Its `FORMAT`.
    pub format: Option<String>,
    /// Its `ZONE`.
    pub zone: Option<String>,
}

/// New parts for a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The table.
    pub target: Target,
    /// Its owner.
    pub owner: String,
    /// What the ids of the parts are made of.
    pub writer: PartId,
    /// Their slots.
    pub slots: u8,
    /// The new rows.
    pub rows: Option<Query>,
    /// Where these come from.
    pub origin: Origin,
    /// What becomes of those with equal keys.
    pub duplicates: Duplicates,
    /// The ids of deleted rows.
    pub mask: Option<Query>,
    /// What is left of the statement afterwards, if another client can finish it: JSON that only sessions read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rest: Option<String>,
}

impl Write {
    /// Each query with the kind of its part.
    pub fn queries(&self) -> impl Iterator<Item = (PartKind, &Query)> {
        let all = [(PartKind::Mask, &self.mask), (PartKind::Rows, &self.rows)];
        all.into_iter().filter_map(|(kind, query)| Some((kind, query.as_ref()?)))
    }
}

/// Where written rows come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// They belong to the load of the statement with this id.
    New(PartId),
    /// They were stored before, and the query ends with their load. Only so many of its first columns have new values.
    Changed(usize),
    /// They stay the same rows, and the query ends with their load and their id.
    #[default]
    Merged,
}
