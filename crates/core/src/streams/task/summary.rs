//! Reads the summaries of batches.

use std::sync::Arc;

use cortado_stream::{DeadLetter, DeadLetters, Summary};

use crate::storage::reading::Stop;
use crate::streams::log::StoredSet;

/// Dead letters with sentences. A node may hold a batch a moment before the schema set that the batch names;
/// then the task is repeated, so that all nodes say the same.
pub(super) fn explained(
    dead: DeadLetters,
    set: Option<&Arc<StoredSet>>,
) -> Result<Vec<DeadLetter>, Stop> {
    match (dead, set) {
        (DeadLetters::Explained(letters), _) => Ok(letters),
        (coded, Some(set)) => Ok(coded.explain(set.compiled())),
        (_, None) => Err(Stop::Unreadable(Vec::new())),
    }
}

pub(super) fn summary_of(delta: &[u8]) -> Result<Summary, Stop> {
    Summary::decode(delta)
        .map_err(|error| Stop::Failed(format!("the summary of a batch can't be read: {error}")))
}
