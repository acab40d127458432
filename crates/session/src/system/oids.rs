//! The numbers by which system relations name things. Those of built-in things are PostgreSQL's.

use std::collections::BTreeSet;

use cortado_protocol::content_hash;

/// The one database.
pub(super) const DATABASE: (i64, &str) = (16_001, "cortado");
/// The role that owns what is built in.
pub(super) const SYSTEM: (i64, &str) = (6_171, "pg_database_owner");
pub(super) const DEFAULT_COLLATION: i64 = 100;
pub(super) const TABLESPACE: i64 = 1_663;
/// The access methods.
pub(super) const HEAP: i64 = 2;
pub(super) const BTREE: i64 = 403;
pub(super) const STREAM: i64 = 16_002;
/// PostgreSQL's system views have greater oids than its system tables.
pub(super) const FIRST_VIEW: i64 = 10_000;
/// The least oid of what users make. The greatest fits 31 bits, since some drivers read oids as signed numbers.
const FIRST: i64 = 16_384;
const COUNT: u64 = (1 << 31) - FIRST as u64;

/// A schema. Its number is its oid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Schema {
    Catalog = 11,
    Public = 2_200,
    Information = 13_000,
    Temporary = 16_000,
}

impl Schema {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Catalog => "pg_catalog",
            Self::Public => "public",
            Self::Information => "information_schema",
            Self::Temporary => "pg_temp_1",
        }
    }

    pub(super) const fn oid(self) -> i64 {
        self as i64
    }

    pub(super) const fn is_system(self) -> bool {
        matches!(self, Self::Catalog | Self::Information)
    }
}

/// Gives out oids. An oid is a hash, so all sessions agree on it without storing it.
#[derive(Default)]
pub(super) struct Oids(BTreeSet<i64>);

impl Oids {
    /// The oid of what a text identifies. Of two with one hash, the later one gets the next free number.
    pub(super) fn of(&mut self, identity: &str) -> i64 {
        let mut number = content_hash(identity.as_bytes()) % COUNT;
        while !self.0.insert(FIRST + number as i64) {
            number = (number + 1) % COUNT;
        }
        FIRST + number as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_hashes_get_different_oids() {
        let mut oids = Oids::default();
        let alone = Oids::default().of("a");
        assert_eq!([oids.of("a"), oids.of("a")], [alone, alone + 1]);
    }
}
