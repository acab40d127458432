//! What the statements about schemas, roles and grants say.

use std::fmt;
use std::ops::{BitAnd, BitOr, Sub};

use serde::{Deserialize, Serialize};

/// The name that every caller has in a grant.
pub const EVERYONE: &str = "public";
/// `CURRENT_USER`, in the place of a name.
pub const CURRENT_USER: &str = "";

/// Each privilege, with the letter that PostgreSQL has for it. Its place is its bit.
const ALL: [(&str, char); 9] = [
    ("SELECT", 'r'),
    ("INSERT", 'a'),
    ("UPDATE", 'w'),
    ("DELETE", 'd'),
    ("TRUNCATE", 'D'),
    ("REFERENCES", 'x'),
    ("TRIGGER", 't'),
    ("USAGE", 'U'),
    ("CREATE", 'C'),
];

/// A set of privileges. It is stored as their letters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Privileges(u16);

#[expect(missing_docs, reason = "they have the names of SQL")]
impl Privileges {
    pub const NONE: Self = Self(0);
    pub const SELECT: Self = Self(1);
    pub const INSERT: Self = Self(1 << 1);
    pub const UPDATE: Self = Self(1 << 2);
    pub const DELETE: Self = Self(1 << 3);
    pub const TRUNCATE: Self = Self(1 << 4);
    pub const USAGE: Self = Self(1 << 7);
    pub const CREATE: Self = Self(1 << 8);
    pub const OF_RELATIONS: Self = Self(Self::USAGE.0 - 1);
    pub const OF_SCHEMAS: Self = Self(Self::USAGE.0 | Self::CREATE.0);
    pub const OF_SEQUENCES: Self = Self(Self::USAGE.0 | Self::SELECT.0 | Self::UPDATE.0);

    pub(crate) fn named(word: &str) -> Option<Self> {
        ALL.iter().position(|(name, _)| name.eq_ignore_ascii_case(word)).map(|at| Self(1 << at))
    }

    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    #[must_use]
    pub const fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Those of both.
    #[must_use]
    pub const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    fn each(self) -> impl Iterator<Item = (&'static str, char)> {
        (0..).zip(ALL).filter(move |(at, _)| self.contains(Self(1 << at))).map(|(_, own)| own)
    }
}

impl fmt::Display for Privileges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.each().map(|(name, _)| name)).join(", "))
    }
}

impl From<Privileges> for String {
    fn from(privileges: Privileges) -> Self {
        privileges.each().map(|(_, letter)| letter).collect()
    }
}

impl From<String> for Privileges {
    fn from(letters: String) -> Self {
        let had = (0..).zip(ALL).filter(|(_, (_, letter))| letters.contains(*letter));
        Self(had.map(|(at, _)| 1 << at).sum())
    }
}

impl BitOr for Privileges {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for Privileges {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for Privileges {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

/// `GRANT` or `REVOKE` of privileges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// Whether it takes them back.
    pub revokes: bool,
    /// Each of them fits its objects.
    pub privileges: Privileges,
    /// What its names stand for.
    pub on: Granted,
    /// The objects, or their schemas.
    pub names: Vec<String>,
    /// The names that get the privileges, or lose them.
    pub grantees: Vec<String>,
}

/// What follows `ON`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Granted {
    /// Tables, streams and views.
    Relations,
    /// `ALL TABLES IN SCHEMA`: all of these that some schemas have now.
    AllIn,
    /// Sequences.
    Sequences,
    /// Those in some schemas.
    AllSequencesIn,
    /// `SCHEMA`.
    Schemas,
    /// `SNAPSHOT`.
    Snapshots,
}

/// A statement about schemas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaChange {
    /// `CREATE SCHEMA`.
    Create {
        /// The schema.
        name: String,
        /// Whether a schema of this name is left as it is.
        if_not_exists: bool,
        /// What follows `AUTHORIZATION`, or else [`CURRENT_USER`].
        owner: String,
    },
    /// `ALTER SCHEMA name OWNER TO owner`.
    Owner {
        /// The schema.
        name: String,
        /// Its new owner.
        owner: String,
    },
    /// `DROP SCHEMA`.
    Drop {
        /// The schemas.
        names: Vec<String>,
        /// Whether they may be missing.
        if_exists: bool,
        /// Whether their tables and plain views are dropped, too.
        cascade: bool,
    },
}

/// A statement about roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleChange {
    /// `CREATE ROLE`.
    Create(String),
    /// `DROP ROLE`.
    Drop {
        /// The roles.
        names: Vec<String>,
        /// Whether they may be missing.
        if_exists: bool,
    },
    /// `GRANT role TO name`, or `REVOKE role FROM name`.
    Membership {
        /// Whether it takes the roles back.
        revokes: bool,
        /// The roles.
        roles: Vec<String>,
        /// The names that get them, or lose them.
        members: Vec<String>,
    },
}

/// Where `ALTER` moves a table, a stream or a view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// `SET SCHEMA`.
    Schema(String),
    /// `OWNER TO`.
    Owner(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn privileges_are_stored_as_the_letters_of_postgresql() {
        let all = Privileges::OF_RELATIONS | Privileges::OF_SCHEMAS;
        assert_eq!(String::from(all), "rawdDxtUC");
        let some = Privileges::from("Ua".to_owned());
        assert_eq!(
            (some, &*some.to_string()),
            (Privileges::INSERT | Privileges::USAGE, "INSERT, USAGE")
        );
    }
}
