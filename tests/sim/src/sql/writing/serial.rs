//! Searches for a serial order that explains all answers and agrees with real time (J. M. Wing, C. Gong, "Testing and
//! Verifying Concurrent Objects", JPDC 17, 1993). It knows nothing of the catalog's versions.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::answer::Answer;
use super::events::OnEvents;
use super::model::{Database, Statement};

/// What a transaction leaves behind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Effect {
    /// Nothing, but its answers are those of one moment.
    #[default]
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
    /// Whether real time puts it behind another one. A lone query of a view may lack what others have seen, until that
    /// change of its stream is acknowledged.
    fn follows(&self, other: &Self) -> bool {
        other.during.end() < self.during.start()
            && match self.answers[..] {
                [(Statement::Stream(stream, OnEvents::SelectView | OnEvents::LookUp(_)), _)] => {
                    other.has_changed(stream)
                }
                _ => other.effect != Effect::Unknown,
            }
    }

    fn has_changed(&self, stream: &str) -> bool {
        let (mut has_changed, mut saved) = (false, false);
        for (statement, answer) in &self.answers {
            match statement {
                Statement::Savepoint => saved = has_changed,
                Statement::RollbackToSavepoint => has_changed = saved,
                _ => {
                    has_changed |=
                        statement.changed_stream() == Some(stream) && answer.shows_change()
                }
            }
        }
        has_changed && self.effect == Effect::Committed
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
pub(super) fn check(history: &[Observed], empty: Database) -> Result<(), String> {
    let start = (Vec::from_iter(0..history.len()), empty);
    let (mut furthest, mut open, mut seen) = (start.clone(), vec![start], BTreeSet::new());
    while let Some((left, database)) = open.pop() {
        if left.iter().all(|at| history[*at].effect == Effect::Unknown) {
            return Ok(());
        }
        let is_next =
            |at: &&usize| !left.iter().any(|other| history[**at].follows(&history[*other]));
        let replay = |at: &usize| Some((*at, database.replay(&history[*at].answers)?));
        let mut fitting = Vec::from_iter(left.iter().filter(is_next).filter_map(replay));
        // A commit that may never happen explains nothing if it changes nothing.
        fitting.retain(|(at, after)| history[*at].effect != Effect::Unknown || *after != database);
        // A read that fits now rules out no order.
        if let Some((read, _)) = fitting.iter().find(|(at, _)| history[*at].effect == Effect::None)
        {
            fitting = vec![(*read, database.clone())];
        }
        // The last one is tried first: the one that was acknowledged first.
        fitting.sort_by_key(|(at, _)| {
            Reverse((history[*at].effect == Effect::Unknown, history[*at].during.end()))
        });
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
    use super::super::tables::{Action, OnTaken};
    use super::*;

    type Ran = (Statement, Answer);

    fn insert(table: &'static str) -> Ran {
        (Statement::Table(table, Action::Insert(vec![(1, 1)], OnTaken::Fail)), Answer::Changed(1))
    }

    fn sees(table: &'static str, rows: usize) -> Ran {
        (Statement::Table(table, Action::Select), Answer::Rows(vec![(1, 1); rows]))
    }

    fn observed([from, to]: [u64; 2], effect: Effect, answers: &[Ran]) -> Observed {
        let during = Duration::from_secs(from)..=Duration::from_secs(to);
        Observed { during, answers: answers.to_vec(), effect }
    }

    fn passes(history: &[Observed]) -> bool {
        let create = |table| {
            (Statement::Table(table, Action::Create { has_key: false }), Answer::Changed(0))
        };
        let created = observed([0, 0], Effect::Committed, &["a", "b"].map(create));
        check(&[&[created], history].concat(), Database::new(true)).is_ok()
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

    fn on_usage(action: OnEvents, answer: Answer) -> Ran {
        (Statement::Stream("usage", action), answer)
    }

    #[test]
    fn only_a_lone_query_of_a_view_may_lack_what_another_has_seen_and_nobody_was_promised() {
        let insert = [on_usage(OnEvents::Insert(vec![(1, 1)]), Answer::Changed(1))];
        let lacks = |read, at| {
            passes(&[
                observed([1, 6], Effect::Committed, &insert),
                observed(
                    [2, 3],
                    Effect::None,
                    &[on_usage(OnEvents::Select, Answer::Rows(vec![(1, 1)]))],
                ),
                observed([at, 8], Effect::None, &[on_usage(read, Answer::Rows(Vec::new()))]),
            ])
        };
        assert!(lacks(OnEvents::SelectView, 4));
        assert!(!lacks(OnEvents::SelectView, 7) && !lacks(OnEvents::Select, 4));
    }

    #[test]
    fn only_an_event_beyond_the_retention_may_be_gone_and_never_from_its_view() {
        let lacks_first = |read, newest| {
            let insert = on_usage(OnEvents::Insert(vec![(1, 1), (newest, 1)]), Answer::Changed(2));
            let read = on_usage(read, Answer::Rows(vec![(newest, 1)]));
            passes(&[observed([1, 2], Effect::Committed, &[insert, read])])
        };
        assert!(lacks_first(OnEvents::Select, 26));
        assert!(!lacks_first(OnEvents::Select, 25) && !lacks_first(OnEvents::SelectView, 26));
    }

    #[test]
    fn a_retry_costs_nothing_and_no_credit_is_overdrawn() {
        let credit = |action, rows| (Statement::Table("credits", action), Answer::Changed(rows));
        let first = [
            credit(Action::Create { has_key: true }, 0),
            credit(Action::Insert(vec![(0, 10)], OnTaken::Fail), 1),
            (Statement::Spend((3, 7)), Answer::Rows(vec![(0, 3)])),
        ];
        let then = |id, answer| {
            passes(&[
                observed([1, 2], Effect::Committed, &first),
                observed([3, 4], Effect::None, &[(Statement::Spend((id, 7)), answer)]),
            ])
        };
        assert!(then(3, Answer::Rows(Vec::new())) && then(6, Answer::Overdrawn));
        assert!(!then(3, Answer::Overdrawn) && !then(6, Answer::Rows(vec![(0, -4)])));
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
