//! The numbers by which system relations name things. Those of built-in things are PostgreSQL's.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_engine::sql;
use cortado_protocol::content_hash;

/// The one database.
pub(super) const DATABASE: (i64, &str) = (16_001, sql::DATABASE);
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

/// A schema.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Schema {
    Catalog,
    Public,
    Information,
    Temporary,
    /// One that `CREATE SCHEMA` has made.
    Created(Arc<str>),
}

impl Schema {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Catalog => "pg_catalog",
            Self::Public => "public",
            Self::Information => "information_schema",
            Self::Temporary => "pg_temp_1",
            Self::Created(name) => name,
        }
    }

    /// The name by which statements reach one of its stored relations.
    pub(crate) fn qualify(&self, name: &str) -> String {
        if let Self::Created(schema) = self { format!("{schema}.{name}") } else { name.to_owned() }
    }

    pub(super) fn oid(&self) -> i64 {
        match self {
            Self::Catalog => 11,
            Self::Public => 2_200,
            Self::Information => 13_000,
            Self::Temporary => 16_000,
            Self::Created(name) => Oids::default().of_schema(name),
        }
    }

    pub(crate) const fn is_system(&self) -> bool {
        matches!(self, Self::Catalog | Self::Information)
    }
}

/// The oid of a column's default. A default is known by its table, so equal ones do no harm.
pub(super) fn default_oid(table: i64, column: usize) -> i64 {
    Oids::default().of(&format!("default {table} {column}"))
}

/// Gives out oids. An oid is a hash, so all sessions agree on it without storing it.
#[derive(Default)]
pub(super) struct Oids(BTreeSet<i64>);

impl Oids {
    pub(super) fn of_schema(&mut self, name: &str) -> i64 {
        self.of(&format!("schema {name}"))
    }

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
