//! The limits of mapping a batch, and the errors beyond them.

use cortado_protocol::limits::{ENTRY_BYTES, EVENTS_PER_BATCH};

/// Most memory for the evaluation of one batch, in bytes. It is the same on every node, so all
/// nodes accept the same batches.
pub const MAP_BYTES: usize = 256 << 20;

/// Why a batch can't be turned into deltas. The same batch and plan give the same error on every
/// node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MapError {
    /// The deltas are larger than an entry may be.
    #[error(
        "this plan makes more than {limit} of a batch of {payload}, and no more can be stored: let its \
         queries keep fewer columns, groups or aggregates",
        limit = mebi(ENTRY_BYTES),
        payload = mebi(*.0)
    )]
    Output(usize),
    /// A batch of events has too many lines.
    #[error("a batch of events has at most {limit} lines, not {0}", limit = EVENTS_PER_BATCH)]
    Events(usize),
    /// The columns of the expressions would take too much memory.
    #[error(
        "this plan needs {needed} of memory for a batch of {rows} rows, and gets at most {limit}: use \
         fewer expressions over this table",
        needed = mebi(*.bytes),
        limit = mebi(MAP_BYTES)
    )]
    Memory {
        /// Bytes needed.
        bytes: usize,
        /// Rows of the batch.
        rows: usize,
    },
    /// The functions of the expressions would make too many texts.
    #[error(
        "the functions of this plan make more texts of a batch of {rows} rows than fit in {limit} of \
         memory: use fewer functions of texts over this table, or let them make shorter ones",
        limit = mebi(MAP_BYTES)
    )]
    Texts {
        /// Rows of the batch.
        rows: usize,
    },
    /// A batch begins like one of columns, and is none.
    #[error("a batch of columns is malformed: send it with the client of this release")]
    Columns,
}

impl MapError {
    /// Whether the limit of memory is the cause.
    #[must_use]
    pub fn takes_memory(&self) -> bool {
        matches!(self, Self::Memory { .. } | Self::Texts { .. })
    }
}

/// A size as text.
#[must_use]
pub fn mebi(bytes: usize) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}
