//! Tables, streams and views share one set of names.

use std::fmt;

use cortado_engine::sql::Shown;
use cortado_protocol::catalog::ObjectKind;
use serde::{Deserialize, Serialize};

/// What has a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A stored table.
    Table,
    /// A stream.
    Stream,
    /// A materialized view.
    View,
    /// A view that is computed whenever it is read.
    PlainView,
    /// A snapshot. Snapshots have a set of names of their own.
    Snapshot,
}

impl From<ObjectKind> for Kind {
    fn from(kind: ObjectKind) -> Self {
        match kind {
            ObjectKind::Table => Self::Table,
            ObjectKind::View => Self::PlainView,
            ObjectKind::Snapshot => Self::Snapshot,
        }
    }
}

impl From<Shown> for Kind {
    fn from(shown: Shown) -> Self {
        match shown {
            Shown::Table => Self::Table,
            Shown::Stream => Self::Stream,
            Shown::View | Shown::MaterializedView => Self::View,
        }
    }
}

impl Kind {
    /// Its words in `CREATE` and `DROP`.
    pub const fn keywords(self) -> &'static str {
        match self {
            Self::Table => "TABLE",
            Self::Stream => "STREAM",
            Self::View => "MATERIALIZED VIEW",
            Self::PlainView => "VIEW",
            Self::Snapshot => "SNAPSHOT",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Table => "table",
            Self::Stream => "stream",
            Self::Snapshot => "snapshot",
            Self::View | Self::PlainView => "view",
        })
    }
}
