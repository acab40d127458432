//! What has a name in the catalog.

use serde::{Deserialize, Serialize};

use super::name::schema_of;
use crate::JobId;
use crate::part::Part;

/// The owner and the name of the object with the schemas, the roles and the grants. No client can have that name, so only admins and
/// the sessions of nodes change the object. Every client can read it.
pub const RIGHTS: (&str, &str) = ("(rights)", "\0rights");
/// The same for the table with the older rows of `cortado_changes`.
pub const CHANGES: (&str, &str) = ("(changes)", "\0changes");
/// How the name of a snapshot's object begins. No statement can give that name to a table.
pub const SNAPSHOT_PREFIX: &str = "\0@";

/// An object, or a table whose first load has not ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// The id of the load or the statement that creates it.
    pub id: JobId,
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
    /// What it is.
    pub kind: ObjectKind,
    /// Whether queries can read it.
    pub exists: bool,
    /// The last version that has changed its name, its definition or its rows.
    pub changed: u64,
    /// `None` if a long list has left it out.
    pub content: Option<Content>,
}

impl Object {
    /// The name of a snapshot, if the object is one.
    #[must_use]
    pub fn snapshot_name(&self) -> Option<&str> {
        self.name.strip_prefix(SNAPSHOT_PREFIX).filter(|_| self.kind == ObjectKind::Snapshot)
    }

    /// `OWNER:NAME`, or `SCHEMA.NAME`.
    #[must_use]
    pub fn full_name(&self) -> String {
        match schema_of(&self.name) {
            Some(_) => self.name.clone(),
            None => format!("{}:{}", self.owner, self.name),
        }
    }
}

/// What an object is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectKind {
    /// It has rows.
    #[default]
    Table,
    /// It is a query with a name.
    View,
    /// It keeps parts, which other objects may have, too.
    Snapshot,
}

/// What an object consists of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// JSON that only sessions read. It is empty while the first load describes the table.
    pub definition: String,
    /// Its rows, and its masks.
    pub parts: Vec<Part>,
    /// Committed loads that only their results describe, the oldest first. The next writer turns them into parts.
    pub loads: Vec<JobId>,
    /// Loads that hold none of its rows: unfinished ones, and those that were merged.
    pub other_loads: Vec<JobId>,
    /// The least and the greatest number that each column has had. They guide the order of joins.
    pub ranges: Vec<Option<(i64, i64)>>,
    /// What its parts have added up to.
    pub counters: Counters,
}

impl Content {
    /// About its encoded length.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let loads = self.loads.len() + self.other_loads.len();
        self.definition.len() + 64 * self.parts.len() + 20 * (loads + self.ranges.len())
    }

    /// A number that changes with the rows. Unlike [`Counters::fingerprint`], it includes the [loads](Self::loads).
    #[must_use]
    pub fn listed_fingerprint(&self) -> i64 {
        let loads =
            self.loads.iter().map(|load| crate::content_hash(&load.0.to_le_bytes()).cast_signed());
        loads.fold(self.counters.fingerprint, i64::wrapping_add)
    }

    /// Widens the ranges of the columns.
    pub fn widen(&mut self, ranges: &[Option<(i64, i64)>]) {
        self.ranges.resize(self.ranges.len().max(ranges.len()), None);
        for (own, other) in self.ranges.iter_mut().zip(ranges) {
            *own = own.iter().chain(other).copied().reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        }
    }
}

/// Sums over all that was written to a table. Compaction changes none of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// The ids of rows that are given out.
    pub row_ids: u64,
    /// The `CREATE TABLE`, and each `INSERT`.
    pub loads: u64,
    /// It changes with the rows.
    pub fingerprint: i64,
}

impl Counters {
    /// Adds what another copy has gained between two moments.
    pub const fn advance(&mut self, from: Self, to: Self) {
        self.row_ids = self.row_ids.wrapping_add(to.row_ids.wrapping_sub(from.row_ids));
        self.loads = self.loads.wrapping_add(to.loads.wrapping_sub(from.loads));
        self.fingerprint =
            self.fingerprint.wrapping_add(to.fingerprint.wrapping_sub(from.fingerprint));
    }
}

/// Some of the 64 classes into which hashing divides the keys of a table. Two inserts conflict only if they share one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stripes(pub u64);

impl Stripes {
    /// No row.
    pub const NONE: Self = Self(0);
    /// Any row.
    pub const ALL: Self = Self(u64::MAX);

    /// The stripe of a key with this hash.
    #[must_use]
    pub const fn of(hash: u64) -> Self {
        Self(1 << (hash >> 58))
    }
}

impl std::ops::BitOrAssign for Stripes {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}
