//! Tables, streams and views share one set of names.

use std::fmt;

/// What has a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A stored table.
    Table,
    /// A stream.
    Stream,
    /// A materialized view.
    View,
}

impl Kind {
    /// Its words in `CREATE` and `DROP`.
    pub(crate) const fn keywords(self) -> &'static str {
        match self {
            Self::Table => "TABLE",
            Self::Stream => "STREAM",
            Self::View => "MATERIALIZED VIEW",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Table => "table",
            Self::Stream => "stream",
            Self::View => "view",
        })
    }
}
