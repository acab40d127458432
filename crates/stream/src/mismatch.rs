//! The failure of the proof that the slots have folded exactly the events of the batches.

/// Why nothing is published.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    /// A slot's part can't be read.
    #[error("the part of a slot can't be read")]
    Part,
    /// The events of a window are not those of its batches.
    #[error("a window has {found} events, and its batches say {valid}")]
    Events {
        /// Events that count, copies and contradictions.
        found: u64,
        /// Number of its events by the summaries of the batches.
        valid: u64,
    },
}
