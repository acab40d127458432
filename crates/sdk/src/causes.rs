//! Why no node answered: keeps the most helpful of several causes for the error message.

use std::fmt;
use std::time::Duration;

use tokio::time::Instant;

/// Why a node did not answer. The node may have carried out the request or not.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{reason}")]
pub struct NoAnswer {
    reason: String,
    kind: Kind,
}

/// The kinds of causes, from the least helpful to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Silence,
    Failure,
    Refusal,
}

impl NoAnswer {
    /// This request has failed.
    pub fn new(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), kind: Kind::Failure }
    }

    /// The node may be down, or slow.
    pub fn silence(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), kind: Kind::Silence }
    }

    /// Nothing changes until a person acts.
    pub fn refusal(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), kind: Kind::Refusal }
    }

    /// Whether asking again is useless.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        self.kind == Kind::Refusal
    }
}

/// The causes seen so far. It is displayed as the most helpful one.
#[derive(Debug, Default)]
pub struct Causes {
    /// The most helpful cause, with its address.
    most: Option<(Kind, String)>,
    refused_since: Option<Instant>,
}

impl Causes {
    /// Adds a cause. It replaces an earlier one that is not more helpful.
    pub fn add(&mut self, address: impl fmt::Display, cause: &NoAnswer) {
        if cause.is_refusal() {
            self.refused_since.get_or_insert_with(Instant::now);
        }
        if self.most.as_ref().is_none_or(|(most, _)| *most <= cause.kind) {
            self.most = Some((cause.kind, format!("{address}: {cause}")));
        }
    }

    /// The refusal, if the first one came at least `time` ago.
    #[must_use]
    pub fn refused_for(&self, time: Duration) -> Option<&str> {
        let lasts = self.refused_since.is_some_and(|since| since.elapsed() >= time);
        self.most.as_ref().filter(|_| lasts).map(|(_, cause)| cause.as_str())
    }
}

impl fmt::Display for Causes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.most {
            Some((_, cause)) => f.write_str(cause),
            None => f.write_str("no address to try"),
        }
    }
}
