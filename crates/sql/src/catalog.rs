//! What a query can name: file patterns, stored tables, streams, views and parameters.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cortado_formats::schema::{Conversion, FileRemarks, FileTable, Renamed};
use cortado_logical::{StoredTable, StreamTable, ViewTable};
use cortado_types::{Context, Language, Settings, Type};
use serde::{Deserialize, Serialize};

/// The result file of a load: a [`StoredTable`] with that one load, as JSON.
pub const TABLE_FILE: &str = "table.json";
/// The name of the rows that a client has sent with `COPY`.
pub const INPUT: &str = "#input";
/// Before the name of a change inside `WITH`, this names the rows that it has changed.
pub const CHANGED_BY: &str = "\0changed by ";
/// Before the name of a stream, this is the key of its open dead letters.
pub const LETTERS_OF: &str = "#letters of ";
/// How the key of a temporary table begins.
pub const TEMPORARY: &str = "pg_temp.";
/// A name that begins like this means no temporary table, and nothing in another schema.
pub const PUBLIC: &str = "public.";
/// The name of the only database.
pub const DATABASE: &str = "cortado";
/// The result file of a single query.
pub const RESULT_FILE: &str = "result.csv";

/// The file patterns, tables, streams, views and parameters that a query is bound against.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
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
    /// The views that are not materialized, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub queries: BTreeMap<String, NamedQuery>,
    /// The names of the session's temporary tables, which hide all others.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub temporary: BTreeSet<String>,
    /// Whether a name without a schema may be in another schema than `public`. Then `public.name` has a key of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_search_path: bool,
    /// A `WITH` clause that stands before each query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with: Option<String>,
    /// The values of `$1`, `$2` and so on.
    pub parameters: Vec<Parameter>,
    /// The dialect and the zone.
    #[serde(default, skip_serializing_if = "Settings::is_default")]
    pub settings: Settings,
    /// The time and the session, once a query has asked for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Context>,
    /// The rules that choose the stages.
    #[serde(default, skip_serializing_if = "Optimizer::is_first")]
    pub optimizer: Optimizer,
    /// How the client turns the files into batches. Nodes need not know this.
    #[serde(default, skip_serializing_if = "Conversion::is_first")]
    pub conversion: Conversion,
    /// For some patterns, the names that it gives fields of their headers. Nodes need not know these either.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub renamed: BTreeMap<String, Renamed>,
    /// What was seen in the files of each pattern.
    #[serde(skip)]
    pub remarks: BTreeMap<String, FileRemarks>,
    /// The patterns of which only a sample was seen.
    #[serde(skip)]
    pub sampled: BTreeSet<String>,
    /// What the texts of queries mean.
    #[serde(skip)]
    pub language: Language,
}

/// How the keys in a schema begin.
pub(crate) fn key_prefix(schema: &str) -> String {
    match schema.to_lowercase() {
        temporary if temporary == "pg_temp_1" => TEMPORARY.to_owned(),
        schema => schema + ".",
    }
}

impl Catalog {
    /// The key of a name that has no schema.
    #[must_use]
    pub fn key_of_bare(&self, name: String) -> String {
        if self.temporary.contains(&name) { format!("{TEMPORARY}{name}") } else { name }
    }
}

/// A version of the optimizer's rules. All versions give the same results, but the nodes of a job must take the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Optimizer {
    /// It orders joins greedily.
    #[default]
    V1,
    /// It searches the order of joins, and aggregates below them.
    V2,
    /// A filter on the key of a join reaches both sides.
    V3,
}

impl Optimizer {
    fn is_first(&self) -> bool {
        *self == Self::V1
    }
}

/// A view that is computed whenever it is read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedQuery {
    /// Its query.
    pub text: String,
    /// Each of its columns: the name in the query, and the name in the view. So `*` keeps its meaning.
    pub columns: Vec<(String, String)>,
    /// For each name in its `FROM`, the name with the owner. So it means the same to everybody.
    pub sources: BTreeMap<String, String>,
    /// The dialect and the zone that it was made in.
    #[serde(default, skip_serializing_if = "Settings::is_default")]
    pub settings: Settings,
    /// Whether the rows that it leaves out are secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_barrier: bool,
    /// Whether it is refused unless it calls `token_subject()`, or reads a view that does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_subject: bool,
}

/// The value of a parameter. It stands where a literal would, and is never read as SQL.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
    /// A value of a type, as a literal would spell it, or a null of that type.
    Typed(Type, Option<String>),
    /// No value yet. A statement with such a parameter is only described.
    Open,
}

/// A table, a stream or a view at a snapshot. Its text is its key in a [`Catalog`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AtSnapshot<'a> {
    /// The name that it had.
    pub name: &'a str,
    /// The snapshot's name.
    pub snapshot: &'a str,
}

impl<'a> AtSnapshot<'a> {
    const BETWEEN: &'static str = " at snapshot ";

    /// What a key says, if it names a snapshot.
    #[must_use]
    pub fn of(key: &'a str) -> Option<Self> {
        key.split_once(Self::BETWEEN).map(|(name, snapshot)| Self { name, snapshot })
    }
}

impl fmt::Display for AtSnapshot<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.name, Self::BETWEEN, self.snapshot)
    }
}
