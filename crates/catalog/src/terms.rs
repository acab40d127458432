//! The terms of the committed entries. They tell whether two logs have one history, also after the entries are forgotten.
//!
//! Raft trusts that no voter forgets. A restored image of a disk does, and may then help to elect a leader that lacks a
//! commit, or a second leader for a term. So terms rise by random steps: no two leaders have the same one, and two logs
//! with one term at an index are equal up to there.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// So many of the last terms are kept.
const KEPT: usize = 1_024;
/// Most terms that an election leaves out.
pub(crate) const STEP: u64 = 1 << 20;

/// A place in the log. The greater end belongs to the newer log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) term: u64,
    pub(crate) index: u64,
}

/// The first known position of each term, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Terms(VecDeque<Position>);

impl Terms {
    /// Takes the position of the last applied entry.
    pub(crate) fn note(&mut self, applied: Position) {
        if self.0.back().is_none_or(|last| last.term != applied.term) {
            self.0.push_back(applied);
            self.0.retain_back(KEPT);
        }
    }

    /// The term of an applied entry; `None` if that is too long ago.
    pub(crate) fn at(&self, index: u64) -> Option<u64> {
        self.0.iter().rfind(|first| first.index <= index).map(|first| first.term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_terms_are_known() {
        let mut terms = Terms::default();
        (0..3 * KEPT as u64 + 3).for_each(|index| terms.note(Position { term: index / 3, index }));
        assert_eq!([2, 3, 5, 6].map(|index| terms.at(index)), [None, Some(1), Some(1), Some(2)]);
    }
}
