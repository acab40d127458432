//! What `SET` and `SHOW` know.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_expr::CompileError;
use cortado_protocol::limits::NAME_BYTES;
use cortado_types::zoned::TimeZone;
use cortado_types::{Dialect, Settings};

/// In a search path, the schema that has the caller's name.
pub const OWN_SCHEMA: &str = "\"$user\"";
const DIALECT: &str = "dialect";
const DIVISION: &str = "integer_division";
const READ_ONLY: &str = "transaction_read_only";
/// Most schemas of a search path.
const SEARCHED: usize = 64;

/// A value as `SHOW` gives it, or what was expected.
type Checked = Result<String, &'static str>;

struct Variable {
    name: &'static str,
    default: &'static str,
    /// Without it, there is no other value.
    check: Option<fn(&str) -> Checked>,
}

const fn fixed(name: &'static str, default: &'static str) -> Variable {
    Variable { name, default, check: None }
}

const fn free(name: &'static str, default: &'static str, check: fn(&str) -> Checked) -> Variable {
    Variable { name, default, check: Some(check) }
}

static VARIABLES: &[Variable] = &[
    free("application_name", "", |name| Ok(name.chars().take(63).collect())),
    fixed("bytea_output", "hex"),
    // There are no functions, tablespaces or XML. Dumps set these.
    free("check_function_bodies", "on", switch),
    free("client_encoding", "UTF8", |name| {
        one_of(&name.replace(['-', '\''], ""), "utf8, unicode, sql_ascii").map(|_| "UTF8".into())
    }),
    free("client_min_messages", "notice", |level| one_of(level, "notice, warning, error")),
    free("DateStyle", "ISO, MDY", |style| {
        one_of(style.split(',').next().unwrap_or(style), "iso").map(|_| "ISO, MDY".into())
    }),
    fixed("default_table_access_method", "heap"),
    fixed("default_tablespace", ""),
    free("default_transaction_isolation", "serializable", isolation),
    fixed("default_transaction_read_only", "off"),
    free(DIALECT, "postgres", |name| {
        let dialect =
            Dialect::named(name).ok_or("postgres, or the dialect that SHOW CREATE names")?;
        Ok(dialect.name().into())
    }),
    free("extra_float_digits", "1", |digits| one_of(digits, "1, 2, 3")),
    fixed("idle_in_transaction_session_timeout", "0"),
    fixed("in_hot_standby", "off"),
    fixed("integer_datetimes", "on"),
    free(DIVISION, "refuse", |name| one_of(name, "refuse, truncate")),
    free("IntervalStyle", "postgres", |style| one_of(style, "postgres, iso_8601")),
    // Drivers switch it off around their queries of the catalog.
    fixed("jit", "off"),
    fixed("lc_collate", "C"),
    fixed("lc_ctype", "C.UTF-8"),
    // No statement waits for a lock.
    free("lock_timeout", "0", timeout),
    fixed("max_identifier_length", "100"),
    fixed("max_index_keys", "1024"),
    // `pg_dump` switches it off, and the catalog then shows what PostgreSQL can restore.
    free("row_security", "on", switch),
    free("search_path", "public", search_path),
    fixed("server_encoding", "UTF8"),
    fixed("server_version", concat!("14.0 (Cortado ", env!("CARGO_PKG_VERSION"), ")")),
    fixed("server_version_num", "140000"),
    fixed("standard_conforming_strings", "on"),
    free("statement_timeout", "0", timeout),
    free("synchronize_seqscans", "on", switch),
    // Every commit waits for its disks.
    free("synchronous_commit", "on", |level| {
        one_of(level, "on, off, local, remote_write, remote_apply").map(|_| "on".into())
    }),
    free("TimeZone", "UTC", zone),
    free("transaction_isolation", "serializable", isolation),
    free(READ_ONLY, "off", switch),
    fixed("transaction_timeout", "0"),
    fixed("xmloption", "content"),
];

/// PostgreSQL's units of time, in milliseconds.
const UNITS: [(&str, f64); 7] =
    [("d", 864e5), ("h", 36e5), ("min", 6e4), ("s", 1e3), ("ms", 1.0), ("us", 1e-3), ("", 1.0)];

fn one_of(value: &str, all: &'static str) -> Checked {
    all.split(", ").find(|known| known.eq_ignore_ascii_case(value)).map(str::to_owned).ok_or(all)
}

fn switch(value: &str) -> Checked {
    one_of(value, "on, off, true, false")
        .map(|value| if value == "on" || value == "true" { "on" } else { "off" }.into())
}

/// Every level is serializable.
fn isolation(level: &str) -> Checked {
    one_of(level, "serializable, repeatable read, read committed, read uncommitted")
        .map(|_| "serializable".into())
}

/// As in PostgreSQL, the schemas need not exist.
fn search_path(path: &str) -> Checked {
    let schema = |written: &str| {
        let name = written.trim().trim_matches('"').to_lowercase();
        match name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            true if (1..=NAME_BYTES).contains(&name.len()) => Ok(name),
            _ if name == "$user" => Ok(OWN_SCHEMA.to_owned()),
            _ => Err("names of schemas, such as billing, public"),
        }
    };
    let schemas: Vec<_> =
        path.split(',').filter(|_| !path.is_empty()).map(schema).collect::<Result<_, _>>()?;
    if schemas.len() > SEARCHED { Err("at most 64 schemas") } else { Ok(schemas.join(", ")) }
}

fn zone(name: &str) -> Checked {
    // Java calls a zone without a place `GMT-02:00`. Both names count hours to the west.
    let hours =
        name.strip_prefix("GMT").and_then(|offset| offset.strip_suffix(":00")?.parse::<i8>().ok());
    TimeZone::get(&hours.map_or(name.to_owned(), |hours| format!("Etc/GMT{hours:+}")))
        .ok()
        .and_then(|zone| zone.iana_name().map(str::to_owned))
        .ok_or("a name such as 'Europe/Madrid'")
}

fn millis(text: &str) -> Option<f64> {
    let number = text.trim().trim_end_matches(char::is_alphabetic);
    let (_, unit) = UNITS.iter().find(|(name, _)| *name == &text.trim()[number.len()..])?;
    Some((number.trim().parse::<f64>().ok()? * unit).ceil())
        .filter(|millis| (0.0..=f64::from(i32::MAX)).contains(millis))
}

/// A limit in its largest whole unit.
fn timeout(text: &str) -> Checked {
    let millis = millis(text).ok_or(
        "milliseconds, or a time such as '30s' or '5min' of at most 24 days; 0 is no limit",
    )?;
    let unit = UNITS.iter().find(|(_, size)| millis > 0.0 && millis % size == 0.0);
    Ok(unit.map_or("0".to_owned(), |(name, size)| format!("{}{name}", millis / size)))
}

/// A checked value for a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assigned {
    pub(crate) name: &'static str,
    /// `None` for the value that the session began with.
    value: Option<String>,
}

impl Assigned {
    /// The value as `SHOW` gives it; `None` for the one that the session began with.
    #[must_use]
    pub fn value(&self) -> Option<&str> {
        self.value.as_deref()
    }

    /// Checks a name and a value.
    ///
    /// # Errors
    /// A sentence that says what is expected.
    pub fn new(name: &str, value: Option<&str>) -> Result<Self, CompileError> {
        let variable = VARIABLES.iter().find(|variable| variable.name.eq_ignore_ascii_case(name));
        let Variable { name, default, check } = variable.ok_or_else(|| format!("the setting '{name}' is not supported; SHOW ALL lists statement_timeout and the others"))?;
        let checked = |value| check.map_or_else(|| one_of(value, default), |check| check(value));
        let wrong = |expected| format!("this is no value for {name}; expected {expected}");
        Ok(Self { name, value: value.map(checked).transpose().map_err(wrong)? })
    }
}

/// How long a value lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lifetime {
    /// Until the transaction ends.
    Transaction,
    /// Until `RESET`.
    Session,
    /// `RESET` returns to it.
    Initial,
}

/// The values of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variables {
    values: BTreeMap<(&'static str, Lifetime), String>,
}

impl Variables {
    /// Changes a value. Who names a dialect gets its division, too.
    pub fn set(&mut self, Assigned { name, value }: Assigned, lifetime: Lifetime) {
        if name == DIALECT {
            let value = value.is_some().then(|| "truncate".to_owned());
            self.set(Assigned { name: DIVISION, value }, lifetime);
        }
        let lifetime = if name == READ_ONLY { Lifetime::Transaction } else { lifetime };
        let value = value.unwrap_or_else(|| self.lasting(name, Lifetime::Initial).to_owned());
        self.values.retain(|(other, own), _| *other != name || *own > lifetime);
        self.values.insert((name, lifetime), value);
    }

    /// Forgets the values that last at most so long.
    pub fn end(&mut self, lifetime: Lifetime) {
        self.values.retain(|(_, own), _| *own > lifetime);
    }

    fn lasting(&self, name: &'static str, least: Lifetime) -> &str {
        match self.values.range((name, least)..=(name, Lifetime::Initial)).next() {
            Some((_, value)) => value,
            None => {
                VARIABLES.iter().find(|known| known.name == name).map_or("", |known| known.default)
            }
        }
    }

    /// The value of a variable.
    #[must_use]
    pub fn get(&self, name: &'static str) -> &str {
        self.lasting(name, Lifetime::Transaction)
    }

    /// All names and values.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, &str)> {
        VARIABLES.iter().map(|variable| (variable.name, self.get(variable.name)))
    }

    /// Whether the transaction refuses changes.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.get(READ_ONLY) == "on"
    }

    /// Lets the transaction refuse changes.
    pub fn set_read_only(&mut self) {
        self.set(Assigned { name: READ_ONLY, value: Some("on".to_owned()) }, Lifetime::Transaction);
    }

    /// The limit of a statement, if there is one.
    #[must_use]
    pub fn timeout(&self) -> Option<Duration> {
        self.limit("statement_timeout")
    }

    /// The limit of a wait for rows that others have locked, if there is one.
    #[must_use]
    pub fn lock_timeout(&self) -> Option<Duration> {
        self.limit("lock_timeout")
    }

    fn limit(&self, name: &'static str) -> Option<Duration> {
        millis(self.get(name))
            .filter(|millis| *millis > 0.0)
            .map(|millis| Duration::from_millis(millis as u64))
    }

    /// The schemas of the search path; `None` if a name can only be in `public`.
    #[must_use]
    pub fn search_path(&self) -> Option<Vec<&str>> {
        let all = self.get("search_path").split(", ").filter(|schema| !schema.starts_with("pg_"));
        if all.clone().all(|schema| schema == "public") {
            return None;
        }
        let mut schemas = Vec::from_iter(all.filter(|schema| !schema.is_empty()));
        // Released programs reach `public` by this path.
        schemas.extend((schemas == [OWN_SCHEMA]).then_some("public"));
        Some(schemas)
    }

    /// The zone.
    #[must_use]
    pub fn zone(&self) -> TimeZone {
        self.settings().zone.and_then(|name| TimeZone::get(&name).ok()).unwrap_or(TimeZone::UTC)
    }

    /// What they mean for a query.
    #[must_use]
    pub fn settings(&self) -> Settings {
        let dialect = Dialect::named(self.get(DIALECT)).unwrap_or(Dialect::Postgres);
        let zone =
            Some(self.get("TimeZone")).filter(|name| !["UTC", "Etc/UTC", "GMT"].contains(name));
        Settings {
            dialect,
            zone: zone.map(str::to_owned),
            refuses_division: dialect == Dialect::Postgres && self.get(DIVISION) == "refuse",
        }
    }
}
