//! What a query depends on beside its text and its rows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The dialects have the same constructs, and differ only in each [`Choice`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Dialect {
    #[default]
    Cortado,
    Postgres,
}

/// What the dialect `postgres` does, and `cortado` does not.
#[derive(Clone, Copy, Debug)]
pub enum Choice {
    /// `7 / 2` is 3. So `extract`, `round`, `sign` and `1e3` give no integers.
    WholeDivision,
    /// A quotient shows at least [`Choice::QUOTIENT_SCALE`] fractional digits.
    LongQuotients,
    /// Nulls come first under `DESC`.
    GreatNulls,
    /// A backslash escapes in `LIKE`.
    LikeEscape,
    /// `timestamp` is a local time.
    LocalTimestamp,
    /// Too long a text for a `varchar(n)` column is an error.
    StrictLength,
    /// `CREATE TABLE AS` copies declared digits and lengths, and `INSERT` may leave out any last columns.
    Columns,
    /// `count(*)` is called `count`, and an alias without quotes is in lower case.
    ShortNames,
    /// `substr`, `trim`, `regexp_matches`, `extract`, `round`, `power` and casts are those of PostgreSQL.
    Functions,
    /// Further results are PostgreSQL's. Only [revised](Settings::is_revised) texts have this.
    Revised,
}

impl Choice {
    pub const QUOTIENT_SCALE: u8 = 16;
}

/// What a text means. A view keeps the settings that it was made with. Its serde form needs a format with names, such as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub dialect: Dialect,
    /// The name of the zone in which instants have their days; `None` is UTC.
    pub zone: Option<String>,
    /// Whether the dialect `postgres` is the revised one. What release 0.2.0 has stored keeps its meaning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_revised: bool,
}

impl Settings {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub fn has(&self, choice: Choice) -> bool {
        self.dialect == Dialect::Postgres && (self.is_revised || !matches!(choice, Choice::Revised))
    }

    /// Whether `SET` can't tell it from other settings.
    pub fn is_set_like(&self, other: &Self) -> bool {
        (self.dialect, &self.zone) == (other.dialect, &other.zone)
    }
}

/// What `now()` and its kin read. The plan of a job has it, so all nodes compute the same.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    /// In microseconds since the Unix epoch.
    pub now_us: i64,
    pub user: String,
    /// That of a derived token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The schemas in which names are looked up, unless that is `public` alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schemas: Option<Vec<String>>,
    /// What `SHOW` gives, by names in lower case.
    pub variables: BTreeMap<String, String>,
    /// What the user can see in `pg_catalog`, by oid, once a query has asked for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objects: Option<BTreeMap<i64, CatalogObject>>,
}

/// What `regclass` and functions such as `pg_get_viewdef` know about an oid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CatalogObject {
    pub kind: ObjectKind,
    pub name: String,
    pub schema: String,
    /// The SQL of a view, an index or a constraint; otherwise empty.
    pub definition: String,
    /// The size of a table.
    pub bytes: Option<u64>,
    /// Whether its name alone means something else, because of the search path.
    pub needs_schema: bool,
    /// The comments on a relation, under 0, and on its columns, under their numbers.
    pub comments: Vec<(u16, String)>,
    /// The columns that own sequences, with the names of these.
    pub sequences: Vec<(String, String)>,
    /// Who has privileges on it, with a list of these. Everybody is `public`.
    pub holders: Vec<(String, String)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectKind {
    #[default]
    Relation,
    Constraint,
    Role,
    Schema,
}
