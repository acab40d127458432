//! What a query depends on beside its text and its rows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a text means. The dialects have the same constructs, and differ only in each [`Choice`].
///
/// A session begins in [`Dialect::Postgres`]. The others are frozen, because stored definitions and TOML plans have them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Dialect {
    /// It makes no choice. A stored definition that names no dialect has this one.
    #[default]
    Cortado,
    /// What release 0.2.0 called `postgres`.
    Postgres02,
    /// What release 0.3.0 called `postgres`.
    Postgres03,
    Postgres,
}

impl Dialect {
    pub const ALL: [Self; 4] = [Self::Postgres, Self::Postgres03, Self::Postgres02, Self::Cortado];

    /// Its name in `SET dialect`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cortado => "cortado",
            Self::Postgres02 => "postgres-0.2",
            Self::Postgres03 => "postgres-0.3",
            Self::Postgres => "postgres",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|dialect| dialect.name().eq_ignore_ascii_case(name))
    }
}

/// What a dialect does as PostgreSQL does, and the dialects before it do not.
#[derive(Clone, Copy, Debug)]
pub enum Choice {
    /// `7 / 2` is 3. So `extract`, `round`, `sign` and `1e3` give no integers.
    WholeDivision,
    /// A quotient that is not [rounded](Choice::RoundedQuotients) shows at least [`Choice::QUOTIENT_SCALE`] fractional digits.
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
    /// Names, `char(n)`, grouping and literals are those of PostgreSQL.
    Revised,
    /// A quotient is a `numeric` with the digits that PostgreSQL gives it.
    RoundedQuotients,
    /// A cast refuses what PostgreSQL refuses, and what it would read as another day.
    StrictCasts,
    /// A result has the offset of each instant, and all digits of each number.
    ExactResults,
    /// A list of `VALUES` is inserted in its order.
    WrittenOrder,
    /// The sum of `integer` or `smallint` values is a `bigint`, and no `numeric`.
    NarrowSums,
}

impl Choice {
    pub const QUOTIENT_SCALE: u8 = 16;

    /// The first dialect that makes it.
    const fn since(self) -> Dialect {
        match self {
            Self::RoundedQuotients
            | Self::StrictCasts
            | Self::ExactResults
            | Self::WrittenOrder
            | Self::NarrowSums => Dialect::Postgres,
            Self::Revised => Dialect::Postgres03,
            _ => Dialect::Postgres02,
        }
    }
}

/// What a text means. A view, a default and a check keep the settings that they were made with.
///
/// Its serde form needs a format with names, such as JSON. [`Settings::to_compact`] is for postcard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Settings {
    pub dialect: Dialect,
    /// The name of the zone in which instants have their days; `None` is UTC.
    pub zone: Option<String>,
    /// Whether `/` between integers is an error. Only [`Dialect::Postgres`] can have this.
    pub refuses_division: bool,
}

impl Settings {
    /// Whether a stored definition need not name them.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub fn has(&self, choice: Choice) -> bool {
        self.dialect >= choice.since()
    }

    /// Whether the dialect is one of PostgreSQL, the zone, and the flags of the stored form up to the last that is set.
    pub fn to_compact(&self) -> (bool, Option<String>, Vec<bool>) {
        let Stored { dialect, zone, is_revised, is_exact, refuses_division } = self.clone().into();
        let mut flags = vec![is_revised, is_exact, refuses_division];
        while flags.pop_if(|flag| !*flag).is_some() {}
        (dialect == Family::Postgres, zone, flags)
    }

    /// Reads what [`Settings::to_compact`] has given; `None` if it has unknown flags.
    pub fn of_compact(is_postgres: bool, zone: Option<String>, flags: &[bool]) -> Option<Self> {
        let mut all = [false; 3];
        all.get_mut(..flags.len())?.copy_from_slice(flags);
        let [is_revised, is_exact, refuses_division] = all;
        let dialect = if is_postgres { Family::Postgres } else { Family::Cortado };
        Some(Stored { dialect, zone, is_revised, is_exact, refuses_division }.into())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Family {
    Cortado,
    Postgres,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    dialect: Family,
    zone: Option<String>,
    /// From [`Dialect::Postgres03`] on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_revised: bool,
    /// From [`Dialect::Postgres`] on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_exact: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    refuses_division: bool,
}

impl From<Settings> for Stored {
    fn from(Settings { dialect, zone, refuses_division }: Settings) -> Self {
        Self {
            dialect: if dialect == Dialect::Cortado { Family::Cortado } else { Family::Postgres },
            zone,
            is_revised: dialect >= Dialect::Postgres03,
            is_exact: dialect >= Dialect::Postgres,
            refuses_division,
        }
    }
}

impl From<Stored> for Settings {
    fn from(Stored { dialect, zone, is_revised, is_exact, refuses_division }: Stored) -> Self {
        let dialect = match dialect {
            Family::Cortado => Dialect::Cortado,
            Family::Postgres if is_exact => Dialect::Postgres,
            Family::Postgres if is_revised => Dialect::Postgres03,
            Family::Postgres => Dialect::Postgres02,
        };
        Self { dialect, zone, refuses_division }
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
