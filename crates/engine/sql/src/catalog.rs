//! What a query can name: file patterns, stored tables, streams, views and parameters.

use std::collections::BTreeMap;

use cortado_formats::schema::FileTable;
use cortado_logical::{StoredTable, StreamTable, ViewTable};
use serde::{Deserialize, Serialize};

/// The result file of a load: a [`StoredTable`] with that one load, as JSON.
pub const TABLE_FILE: &str = "table.json";

/// See the module's description.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Catalog {
    /// By the pattern as the query writes it.
    pub files: BTreeMap<String, FileTable>,
    /// By name.
    pub stored: BTreeMap<String, StoredTable>,
    /// By name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub streams: BTreeMap<String, StreamTable>,
    /// By name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub views: BTreeMap<String, ViewTable>,
    /// The values of `$1`, `$2` and so on.
    pub parameters: Vec<Parameter>,
}

/// The value of a parameter. It stands where a literal would, and is never read as SQL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Parameter {
    /// Null.
    Null,
    /// A truth value.
    Bool(bool),
    /// A number, as it is written.
    Number(String),
    /// A text. Like a literal, it is read as a date or a time where it is compared with one.
    Text(String),
}
