//! Tells the members how far publishers of large batches may be ahead of the views.
//!
//! So a query has little to wait for at its read barrier.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Publisher;
use cortado_protocol::{Edge, JobId};
use cortado_stream::Cut;

use super::reading;
use super::state::State;

/// The batches by which a publisher may be ahead. A query waits until they are folded, but small folds cost throughput.
const AHEAD: u64 = 32;
const AHEAD_OF_QUERIES: u64 = 2;
/// How long a query makes publishers keep close.
const CLOSE_FOR: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Pace {
    /// The cut of the views when the limits were sent.
    folded: Cut,
    /// For each publisher with a limit, the end of its batches at which a fold should begin.
    marks: BTreeMap<Edge, u64>,
    /// The publishers at the last look for new ones.
    publishers: BTreeSet<Edge>,
    close_until: Duration,
}

impl Pace {
    /// A query has come.
    pub(super) fn queried(&mut self, now: Duration) {
        self.close_until = now + CLOSE_FOR;
    }

    /// Whether a publisher will soon wait for the views.
    pub(super) fn presses(&self, read: &Cut) -> bool {
        self.marks
            .iter()
            .any(|(edge, mark)| (self.folded.of(*edge) + 1..=read.of(*edge)).contains(mark))
    }

    /// Gives the publishers that have just opened their first limit, if the views are queried. Without one, a publisher
    /// would send its whole window before the first fold.
    pub(super) fn greet(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, state: &State) {
        let log = facts.jobs[job].stream();
        if self.publishers.iter().eq(log.publishers.keys()) {
            return;
        }
        let known =
            std::mem::replace(&mut self.publishers, log.publishers.keys().copied().collect());
        self.marks.retain(|edge, _| log.publishers.contains_key(edge));
        if facts.now < self.close_until {
            let open = state.publishers(log).filter(|publisher| !state.has_ended(publisher));
            let is_new = |edge: &Edge| {
                !edge.is_statement() && !known.contains(edge) && self.folded.of(*edge) == 0
            };
            let new = Vec::from_iter(open.map(Publisher::edge).filter(is_new));
            let limits = new.into_iter().map(|edge| self.limit(facts.now, edge, 0)).collect();
            send(facts, out, job, limits);
        }
    }

    /// Sends new limits if the views have advanced. A small batch lifts the limit of its publisher.
    pub(super) fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, folded: &Cut) {
        if self.folded == *folded {
            return;
        }
        let is_large = |edge, number| {
            reading::source(facts, job, edge, number)
                .is_some_and(|source| facts.config.memory.is_large_batch(source.bytes as usize))
        };
        let (before, mut limits) =
            (std::mem::replace(&mut self.folded, folded.clone()), Vec::new());
        for (edge, end) in folded.edges().filter(|(edge, end)| *end > before.of(*edge)) {
            if is_large(edge, end - 1) {
                limits.push(self.limit(facts.now, edge, end));
            } else if self.marks.remove(&edge).is_some() {
                limits.push((edge, u64::MAX));
            }
        }
        send(facts, out, job, limits);
    }

    /// The first batch that waits, of a publisher that is folded up to `end`.
    fn limit(&mut self, now: Duration, edge: Edge, end: u64) -> (Edge, u64) {
        let ahead = if now < self.close_until { AHEAD_OF_QUERIES } else { AHEAD };
        self.marks.insert(edge, end + ahead / 2);
        (edge, end + ahead)
    }
}

fn send(facts: &Facts, out: &mut Outbox, job: JobId, limits: Vec<(Edge, u64)>) {
    if !limits.is_empty() {
        let members = facts.members.reachable.iter().copied();
        out.send_to_all(members, &PeerMessage::Pace { job, limits });
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{Out, facts_of, outbox};
    use cortado_protocol::job::JobEntry;

    use super::*;

    const JOB: JobId = JobId(1);

    fn limits(out: &mut Outbox) -> Vec<(Edge, u64)> {
        match out.next() {
            Some(Out::Send(_, PeerMessage::Pace { limits, .. }, _)) => limits,
            None => Vec::new(),
            Some(_) => panic!("nothing else is said"),
        }
    }

    #[test]
    fn a_publisher_that_opens_beside_queries_has_a_limit_until_it_sends_a_small_batch() {
        let (mut facts, mut out, mut pace) = (facts_of(&["a"]), outbox(), Pace::default());
        let publisher = Publisher { name: "p".into(), ..Publisher::default() };
        let edge = publisher.edge();
        facts.jobs.apply(JOB, facts.now, 0, JobEntry::Publisher(publisher));
        pace.queried(facts.now);
        for expected in [vec![(edge, AHEAD_OF_QUERIES)], Vec::new()] {
            pace.greet(&facts, &mut out, JOB, &State::default());
            assert_eq!(limits(&mut out), expected);
        }
        assert!(pace.presses(&Cut::from_iter([(edge, 1)])));
        // It has taken the place of another one, so their number is the same.
        let mut earlier = Pace { publishers: [Edge::publisher("q", 0)].into(), ..Pace::default() };
        earlier.queried(facts.now);
        earlier.greet(&facts, &mut out, JOB, &State::default());
        assert_eq!(limits(&mut out), [(edge, AHEAD_OF_QUERIES)]);
        for (end, expected) in [(1, vec![(edge, u64::MAX)]), (2, Vec::new())] {
            pace.go_on(&facts, &mut out, JOB, &Cut::from_iter([(edge, end)]));
            assert_eq!(limits(&mut out), expected);
        }
    }
}
