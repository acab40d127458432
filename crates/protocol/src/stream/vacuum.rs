//! A vacuum compacts a stream, and removes from all disks what was deleted.

use serde::{Deserialize, Serialize};

use super::place::Place;
use crate::NodeId;

/// The request for a vacuum. A client repeats it until it gets the outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vacuum {
    /// A random number, which the repetitions share.
    pub id: u64,
    /// The dead letters that it deletes.
    pub letters: LetterFilter,
}

/// Some dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LetterFilter {
    /// Those with these ids.
    pub ids: Vec<Place>,
    /// Those that contain this text.
    pub text: Option<String>,
}

impl LetterFilter {
    /// Whether it names no letter.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.text.is_none()
    }
}

/// What a vacuum has done, and what still may hold deleted values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vacuumed {
    /// The members that have not cleaned their logs.
    pub absent: Vec<NodeId>,
    /// The views whose old rows stay, because their webhooks have not taken them yet.
    pub undelivered: Vec<String>,
    /// The number of dead letters that stay.
    pub letters: u64,
    /// The number of those that it has deleted.
    pub deleted_letters: u64,
}
