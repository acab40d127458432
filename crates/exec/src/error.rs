//! Why the operators of a job give no result.

use cortado_expr::CompileError;
use cortado_types::Diagnostic;
use cortado_types::budget::MapError;
use cortado_types::wire::{DeltaError, too_large};

use crate::spill::scratch::ScratchError;

/// Why there is no result. Nothing was published.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FinalError {
    /// The batches of a table are not exactly those declared.
    #[error("table '{table}' has batches {found:?} instead of 0..{declared}")]
    Coverage {
        /// The table's name.
        table: String,
        /// The half-open intervals of its batches that are present.
        found: Vec<(u64, u64)>,
        /// The declared number of batches.
        declared: u64,
    },
    /// The slots did not fold exactly what was made of the batches.
    #[error(
        "query '{query}': {made} pieces were made of the batches, and {folded} were folded{}",
        if made == folded { ", but other ones" } else { "" }
    )]
    Tally {
        /// A query's output.
        query: String,
        /// Sections of deltas that were made of the batches.
        made: u64,
        /// Sections of deltas that the slots folded.
        folded: u64,
    },
    /// A scan of a stream has not read exactly the events that count.
    #[error(
        "{counted} events of the stream '{stream}' count as of the query's cut, and {scanned} were read"
    )]
    Events {
        /// The stream.
        stream: String,
        /// What its coordinator has counted.
        counted: u64,
        /// What the scan has read.
        scanned: u64,
    },
    /// The pieces that a task has got are not exactly its input.
    #[error("between the stages '{from}' and '{to}', {problem}")]
    Exchange {
        /// The stage that made them.
        from: String,
        /// The task's stage.
        to: String,
        /// What is wrong.
        problem: &'static str,
    },
    /// The job's specification does not fit the plan.
    #[error("the job does not fit the plan: {0}")]
    Spec(String),
    /// A delta or output is damaged.
    #[error(transparent)]
    Delta(#[from] DeltaError),
    /// The query can't be computed for its rows. The sentence has an example.
    #[error("{0}")]
    Rows(Diagnostic),
    /// A stored batch can't be read.
    #[error("a stored batch is damaged")]
    Damaged,
    /// A scratch file can't be written or read.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// A batch can't be turned into deltas.
    #[error(transparent)]
    Map(#[from] MapError),
    /// The receipt can't be read.
    #[error("the receipt can't be read: {0}")]
    Receipt(String),
}

/// A plan that was valid does not fit what it is to read.
impl From<CompileError> for FinalError {
    fn from(error: CompileError) -> Self {
        Self::Rows(error.message.into())
    }
}

impl From<FinalError> for Diagnostic {
    fn from(error: FinalError) -> Self {
        match error {
            FinalError::Rows(diagnostic) => diagnostic,
            FinalError::Delta(DeltaError::TooLarge) => too_large(),
            other => other.to_string().into(),
        }
    }
}
