//! One object of the catalog, and the versions that have changed it.

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Content, Name, Object, ObjectKind, Stripes};
use serde::{Deserialize, Serialize};

use crate::change::Table;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) named: Table,
    pub(crate) kind: ObjectKind,
    /// The last version that has changed its name or its definition; `None` until its first load is committed.
    pub(crate) defined: Option<u64>,
    /// The last version that has changed each stripe, the oldest first.
    written: Vec<(u64, Stripes)>,
    pub(crate) content: Content,
    pub(crate) reserved: Option<Reservation>,
}

/// Keeps other writers from a whole table or stream at once, for a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reservation {
    pub(crate) session: u64,
    pub(crate) periods_left: u8,
}

/// A stream or a materialized view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NameEntry {
    pub(crate) name: Name,
    /// The last version that has changed it.
    pub(crate) changed: u64,
    /// Whether its reservation competes with tables and views.
    pub(crate) is_of_sql: bool,
    /// For so long its reservation keeps others waiting.
    pub(crate) periods_left: u8,
}

impl Entry {
    pub(crate) fn new(named: Table) -> Self {
        let (kind, defined, written, content, reserved) = Default::default();
        Self { named, kind, defined, written, content, reserved }
    }

    pub(crate) fn changed(&self) -> u64 {
        self.written.last().map(|(version, _)| *version).max(self.defined).unwrap_or(0)
    }

    /// Whether its definition and these of its rows are those of a version.
    pub(crate) fn is_as_of(&self, version: u64, read: Stripes) -> bool {
        self.defined <= Some(version)
            && self.written.iter().all(|(at, stripes)| *at <= version || stripes.0 & read.0 == 0)
    }

    pub(crate) fn write(&mut self, version: u64, stripes: Stripes) {
        self.written.iter_mut().for_each(|(_, older)| older.0 &= !stripes.0);
        self.written.push((version, stripes));
        self.written.retain(|(_, stripes)| *stripes != Stripes::NONE);
    }

    pub(crate) fn has_part(&self, id: JobId) -> bool {
        self.content.parts.iter().any(|part| part.id == id)
    }

    /// The object without its content.
    pub(crate) fn brief(&self, id: JobId) -> Object {
        let Table { name, owner } = self.named.clone();
        let (exists, changed) = (self.defined.is_some(), self.changed());
        Object { id, name, owner, kind: self.kind, exists, changed, content: None }
    }
}
