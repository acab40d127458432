//! Searches for a serial order that explains all answers and agrees with real time (J. M. Wing, C. Gong, "Testing and
//! Verifying Concurrent Objects", JPDC 17, 1993). It knows nothing of the catalog's versions.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::model::{Answer, Database, Statement};

/// What a transaction leaves behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Nothing, but its answers are those of one moment.
    None,
    Committed,
    /// It commits at any time after its beginning, or never.
    Unknown,
}

/// A transaction as its writer has seen it.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub(super) during: RangeInclusive<Duration>,
    pub(super) answers: Vec<(Statement, Answer)>,
    pub(super) effect: Effect,
}

impl Observed {
    /// The database after its statements, if they give its answers.
    fn replay(&self, database: &Database) -> Option<Database> {
        let mut after = database.clone();
        self.answers
            .iter()
            .all(|(statement, answer)| statement.apply(&mut after) == *answer)
            .then_some(after)
    }

    fn describe(&self) -> String {
        let answers = self
            .answers
            .iter()
            .map(|(statement, answer)| format!("{}: {answer:?}", statement.sql()));
        format!("\n  {:?}, {:?}: {}", self.during, self.effect, Vec::from_iter(answers).join("; "))
    }
}

/// Checks that a history is strictly serializable. An error shows where the longest order ends.
pub(super) fn check(history: &[Observed]) -> Result<(), String> {
    let start = (Vec::from_iter(0..history.len()), Database::new());
    let (mut furthest, mut open, mut seen) = (start.clone(), vec![start], BTreeSet::new());
    while let Some((left, database)) = open.pop() {
        let certain =
            left.iter().map(|at| &history[*at]).filter(|attempt| attempt.effect != Effect::Unknown);
        let Some(first_end) = certain.map(|attempt| attempt.during.end()).min() else {
            return Ok(());
        };
        let begun = left.iter().filter(|at| history[**at].during.start() <= first_end);
        let mut fitting =
            Vec::from_iter(begun.filter_map(|at| Some((*at, history[*at].replay(&database)?))));
        // A read that fits now rules out no order.
        if let Some((read, _)) = fitting.iter().find(|(at, _)| history[*at].effect == Effect::None)
        {
            fitting = vec![(*read, database.clone())];
        }
        for (next, after) in fitting {
            let state = (Vec::from_iter(left.iter().copied().filter(|at| *at != next)), after);
            open.extend(seen.insert(state.clone()).then_some(state));
        }
        if left.len() < furthest.0.len() {
            furthest = (left, database);
        }
    }
    let (left, database) = furthest;
    let left = String::from_iter(left.iter().map(|at| history[*at].describe()));
    Err(format!(
        "no serial order explains the answers; the longest gives {database:?}, and leaves{left}"
    ))
}

#[cfg(test)]
mod tests {
    use super::super::model::{Action, OnTaken};
    use super::*;

    type Ran = (Statement, Answer);

    fn insert(table: &'static str) -> Ran {
        (
            Statement { table, action: Action::Insert(vec![(1, 1)], OnTaken::Fail) },
            Answer::Changed(1),
        )
    }

    fn sees(table: &'static str, rows: usize) -> Ran {
        (Statement { table, action: Action::Select }, Answer::Rows(vec![(1, 1); rows]))
    }

    fn observed([from, to]: [u64; 2], effect: Effect, answers: &[Ran]) -> Observed {
        let during = Duration::from_secs(from)..=Duration::from_secs(to);
        Observed { during, answers: answers.to_vec(), effect }
    }

    fn passes(history: &[Observed]) -> bool {
        let create = |table| {
            (Statement { table, action: Action::Create { has_key: false } }, Answer::Changed(0))
        };
        check(&[&[observed([0, 0], Effect::Committed, &["a", "b"].map(create))], history].concat())
            .is_ok()
    }

    #[test]
    fn a_read_may_miss_a_commit_only_until_that_is_acknowledged() {
        let misses = |at| {
            passes(&[
                observed([1, 3], Effect::Committed, &[insert("a")]),
                observed([at, 5], Effect::None, &[sees("a", 0)]),
            ])
        };
        assert!(misses(2) && !misses(4));
    }

    #[test]
    fn of_a_write_skew_only_one_side_may_commit() {
        let side =
            |read, written, effect| observed([1, 2], effect, &[sees(read, 0), insert(written)]);
        let with = |effect| passes(&[side("a", "b", Effect::Committed), side("b", "a", effect)]);
        assert!(with(Effect::None) && !with(Effect::Committed));
    }

    #[test]
    fn a_commit_with_an_unknown_outcome_counts_at_most_once_and_for_good() {
        let reads = |first, second| {
            passes(&[
                observed([1, 2], Effect::Unknown, &[insert("a")]),
                observed([3, 4], Effect::None, &[sees("a", first)]),
                observed([5, 6], Effect::None, &[sees("a", second)]),
            ])
        };
        assert!(reads(0, 0) && reads(0, 1) && reads(1, 1));
        assert!(!reads(1, 0) && !reads(1, 2));
    }
}
