//! Why a stream does not advance.

use serde::{Deserialize, Serialize};

/// A stream has work to do, and has not done it for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// What holds the stream up.
    pub cause: StallCause,
    /// How long its coordinator has seen that, in milliseconds.
    pub for_ms: u64,
    /// The details and what to do, as a sentence.
    pub why: String,
}

/// What can hold a stream up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StallCause {
    /// Its work has crashed nodes.
    Suspended,
    /// It takes no batches, because it has used up its memory or its disk quota.
    Full,
    /// Closed windows or dead letters are not published.
    Publishing,
    /// A publisher sends events, and its watermark stands still.
    Watermark,
    /// Old data is not dropped.
    Retirement,
    /// Members have different contents under one number, and their copies do not say which one counts.
    Disputed,
}

impl StallCause {
    /// All causes.
    pub const ALL: [Self; 6] = [
        Self::Suspended,
        Self::Full,
        Self::Publishing,
        Self::Watermark,
        Self::Retirement,
        Self::Disputed,
    ];

    /// The name of the cause for programs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Suspended => "suspended",
            Self::Full => "full",
            Self::Publishing => "publishing",
            Self::Watermark => "watermark",
            Self::Retirement => "retirement",
            Self::Disputed => "disputed",
        }
    }
}
