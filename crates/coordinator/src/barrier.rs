//! The read barrier: finds the batches that a query has to wait for.
//!
//! An acknowledged batch has its summary on W disks, so any N − W + 1 members know of it. But a copy that is handed off
//! meanwhile may be in no answer of one round. So the members are asked twice, unless their marks show that they have
//! handed nothing off since before the round. Queries that come at one time share their rounds.
//!
//! If this node and a query's entry node are such a quorum, the entry node answers *ahead*, with its request, and no round is
//! needed. A batch that it lacked then was here then. It is still here if the answer names the current *era*: a time in which
//! this node has handed nothing off, and the members have stayed the same.
//!
//! A small commit is acknowledged before its batch is stored. So the answers are also a quorum read of the catalog
//! ([`Evidence`]), and a query waits for the commits that they name.
//!
//! The silent members of one zone count as one. If a missing batch holds queries up for 2 s, its publisher is sealed,
//! and the batches behind the gap count.
//!
//! A *round* here is one question to all members. A query has *passed* once it knows which batches it needs.
//! Invariant: such a query is in no round. `passed` has those of them that have timed out, for their retries.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use cortado_core::coordinator::{Commits, Evidence, Testimony, Undecided};
use cortado_core::coordinator::{Facts, HandoffMark, Held, Origin, Outbox};
use cortado_core::{Checked, PlantedBug};
use cortado_protocol::client::ClientError;
use cortado_protocol::outbox::{Found, Position, Probe};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, JobId, NodeId};
use cortado_stream::Cut;

/// Time after which a query is told what it waits for. Its entry node waits a little longer.
pub(super) const PATIENCE: Duration = Duration::from_millis(2_500);
/// Time for which queries wait for a missing batch before its publisher is sealed.
const GAP_PATIENCE: Duration = Duration::from_secs(2);
/// A round whose answers lack voters begins again, since the voters may have been changing: soon if all members that can be
/// reached have answered, and otherwise later.
const VOTERS_AGAIN: Duration = Duration::from_millis(100);
const VOTERS_WITHIN: Duration = Duration::from_secs(1);
/// How often the members are asked at most.
const ROUNDS: u8 = 2;
/// Most queries that wait.
const QUERIES: usize = 1_024;

/// What a query reads.
#[derive(Default)]
pub(super) struct Scope {
    pub(super) views: Vec<ViewId>,
    /// The times of its events.
    pub(super) times: Range<i64>,
    pub(super) kind: Kind,
}

/// What a query gets.
#[derive(Default)]
pub(super) enum Kind {
    #[default]
    Snapshot,
    /// A snapshot in which some keys may be tainted.
    Keys,
    /// A snapshot that stays, with the outbox up to this place.
    Pin(Option<Position>),
    /// Which of some ids are taken, with the outbox up to this place.
    Search(Vec<Probe>, Option<Position>),
    /// The batches of a publisher from a number on, once the last one that may be acknowledged is here.
    Coverage(Edge, u64),
}

impl Kind {
    /// Whether it waits for what the members hold of a publisher.
    fn awaits(&self, edge: Edge) -> bool {
        match self {
            Self::Coverage(own, _) => edge == *own,
            _ => self.end().is_none_or(|end| end.edge != edge),
        }
    }

    /// Whether it has to include all acknowledged commits, and does not know where these end.
    fn awaits_commits(&self) -> bool {
        !matches!(self, Self::Coverage(..)) && self.end().is_none()
    }

    /// The place of the outbox that it waits for, whatever the members hold behind it.
    fn end(&self) -> Option<Position> {
        match self {
            Self::Keys | Self::Snapshot | Self::Coverage(..) => None,
            Self::Pin(end) | Self::Search(_, end) => *end,
        }
    }
}

/// A request that waits at the barrier.
pub(super) struct Query {
    pub(super) origin: Origin,
    id: u64,
    pub(super) scope: Scope,
    since: Duration,
    /// The rounds that began after it came, and have ended.
    rounds: u8,
    is_in_round: bool,
    /// What it has to include, as far as the members have answered.
    pub(super) held: Held,
    /// The last commit that it has to include if that takes effect.
    undecided: Option<Undecided>,
    pub(super) attempt: Option<Attempt>,
}

/// The work of the slots for a search.
pub(super) struct Attempt {
    pub(super) id: u64,
    /// What the stream had read when it began.
    pub(super) read: Held,
    pub(super) outcome: Option<Result<Found, ClientError>>,
}

/// The queries of one stream that wait.
#[derive(Default)]
pub(super) struct Queries {
    all: Vec<Query>,
    /// Overdue queries that had passed the barrier, oldest first. Their clients ask again.
    passed: VecDeque<Query>,
    round: Round,
    /// Each member's last boot and count of handoffs. If its next answer has the same, no copy has left it meanwhile.
    marks: BTreeMap<NodeId, HandoffMark>,
    /// The first batch of each publisher that queries have waited for, and since when.
    gaps: BTreeMap<Edge, (u64, Duration)>,
    era: Option<Era>,
    /// What the request that comes next has to include.
    ahead: Option<(Origin, Held, Commits)>,
}

/// An era, with this node's mark and the members at its start.
struct Era {
    id: u64,
    mark: HandoffMark,
    members: Vec<NodeId>,
}

impl Era {
    fn begin(facts: &Facts, out: &mut Outbox) -> Self {
        let members = facts.roster.all().collect();
        Self { id: out.fresh_id(), mark: HandoffMark::here(facts), members }
    }

    fn lasts(&self, facts: &Facts) -> bool {
        self.mark == HandoffMark::here(facts) && facts.roster.all().eq(self.members.iter().copied())
    }
}

/// Whether a member and this node together know of every acknowledged batch.
fn may_answer_ahead(facts: &Facts, member: NodeId) -> bool {
    facts.are_read_quorum(&[facts.config.node, member].into())
}

/// The end of a stream's outbox, as far as this node has applied the catalog.
fn committed_end(facts: &Facts, job: JobId) -> Option<Position> {
    facts.applied_catalog()?.outbox(job)?.status.end
}

/// One question to the members.
#[derive(Default)]
struct Round {
    id: u64,
    /// The members when it began, each with its last mark.
    members: BTreeMap<NodeId, Option<HandoffMark>>,
    answered: BTreeSet<NodeId>,
    /// Those that have answered with that mark.
    steady: BTreeSet<NodeId>,
    evidence: Evidence,
    /// Since when its answers are a read quorum with too few voters of the catalog.
    lacks_voters: Option<Duration>,
}

impl Round {
    fn is_in_vain(&self, facts: &Facts) -> bool {
        self.lacks_voters.is_some_and(|since| {
            let has_all = facts.members.reachable.iter().all(|node| self.answered.contains(node));
            facts.now >= since + if has_all { VOTERS_AGAIN } else { VOTERS_WITHIN }
        })
    }

    /// Whether its answers have all that was acknowledged before it. A member that leaves hands off without an answer.
    fn is_proof(&self, facts: &Facts) -> bool {
        facts.are_read_quorum(&self.steady) && facts.roster.all().eq(self.members.keys().copied())
    }
}

impl Query {
    /// What it has to include, once that is known.
    pub(super) fn needs(&self) -> Option<&Held> {
        (self.rounds >= ROUNDS && self.undecided.is_none()).then_some(&self.held)
    }

    fn include_commits(&mut self, Commits { end, undecided }: Commits) {
        if self.scope.kind.awaits_commits() {
            end.inspect(|end| self.held.ends.include(end.edge, end.number));
            self.undecided = self.undecided.max(undecided);
        }
    }

    fn include(&mut self, held: &Held) {
        let awaited = held.ends.edges().filter(|(edge, _)| self.scope.kind.awaits(*edge));
        self.held.ends.join(&awaited.collect());
        self.held.retired_ms = self.held.retired_ms.max(held.retired_ms);
    }

    pub(super) fn is_overdue(&self, now: Duration) -> bool {
        now >= self.since + PATIENCE
    }
}

impl Queries {
    pub(super) fn check_invariants(&self) -> Checked {
        let is_asked_again = |query: &Query| query.is_in_round && query.rounds >= ROUNDS;
        (!self.all.iter().any(is_asked_again)).ok_or("a query behind the barrier is in a round")?;
        self.passed.iter().all(|query| query.needs().is_some()).ok_or("a query skips the barrier")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The entry node of the next request has answered ahead.
    pub(super) fn heard_ahead(
        &mut self,
        facts: &Facts,
        (origin, job): (Origin, JobId),
        era: u64,
        answer: &Testimony,
    ) {
        self.ahead = None;
        let lasts = self.era.as_ref().is_some_and(|own| own.id == era && own.lasts(facts));
        if lasts && may_answer_ahead(facts, origin.0) {
            let (here, mut evidence) = (Testimony::here(facts, job), Evidence::default());
            evidence.add(facts, facts.config.node, &here);
            evidence.add(facts, origin.0, answer);
            let mut held = here.held;
            held.ends.join(&answer.held.ends);
            held.retired_ms = held.retired_ms.max(answer.held.retired_ms);
            self.ahead = evidence.commits(facts).map(|commits| (origin, held, commits));
        }
    }

    /// Adds a query, if there is room.
    pub(super) fn add(
        &mut self,
        facts: &Facts,
        origin: Origin,
        id: u64,
        scope: Scope,
    ) -> Option<&Query> {
        let ahead = self.ahead.take().filter(|(of, ..)| *of == origin);
        if self.all.len() >= QUERIES {
            return None;
        }
        let earlier = self.passed.iter().position(|query| query.id == id);
        let kept = earlier.and_then(|at| Some((self.passed.remove(at)?.held, Commits::default())));
        let known = kept.or(ahead.map(|(_, held, commits)| (held, commits)));
        let has_passed = known.is_some() || facts.config.planted == Some(PlantedBug::SkipBarrier);
        let (rounds, since) = (if has_passed { ROUNDS } else { 0 }, facts.now);
        let (is_in_round, held, undecided, attempt) = Default::default();
        let query =
            Query { origin, id, scope, since, rounds, is_in_round, held, undecided, attempt };
        let query = self.all.push_mut(query);
        if let Some((held, commits)) = known {
            query.include(&held);
            query.include_commits(commits);
        }
        Some(query)
    }

    /// Keeps the barrier of an overdue query. One with batches that were not `read` is taken anew, since their only
    /// holder may be gone.
    pub(super) fn keep(&mut self, query: Query, read: &Cut) {
        if query.needs().is_some_and(|held| read.reaches(&held.ends)) {
            self.passed.retain_back(QUERIES);
            self.passed.push_back(query);
        }
    }

    /// Begins a round if queries need one, and notes which batches beyond those that were `read` they wait for.
    pub(super) fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, read: &Cut) {
        if self.round.is_in_vain(facts) {
            self.all.iter_mut().for_each(|query| query.is_in_round = false);
        }
        if !self.all.iter().any(|query| query.is_in_round)
            && self.all.iter().any(|query| query.rounds < ROUNDS)
        {
            self.all.iter_mut().for_each(|query| query.is_in_round = query.rounds < ROUNDS);
            let members =
                facts.roster.all().map(|node| (node, self.marks.get(&node).copied())).collect();
            self.round = Round { id: out.fresh_id(), members, ..Round::default() };
            self.era.take_if(|era| !era.lasts(facts));
            let era = self.era.get_or_insert_with(|| Era::begin(facts, out)).id;
            for &member in &facts.members.reachable {
                let era = may_answer_ahead(facts, member).then_some(era);
                out.send(member, PeerMessage::AskHeld { job, round: self.round.id, era });
            }
        }
        self.gaps.retain(|edge, (number, _)| read.of(*edge) == *number);
        let committed = committed_end(facts, job);
        for Query { held: Held { ends, .. }, scope, undecided, .. } in &mut self.all {
            let decided = undecided.take_if(|entry| facts.has_decided(*entry));
            if let Some(end) = scope.kind.end().or(decided.and(committed)) {
                ends.include(end.edge, end.number);
            }
            let counting = |(edge, end): (Edge, u64)| {
                (edge, facts.seal(job, edge).map_or(end, |seal| seal.end.min(end)))
            };
            *ends = ends.edges().map(counting).collect();
            for (edge, _) in ends.edges().filter(|(edge, end)| read.of(*edge) < *end) {
                self.gaps.entry(edge).or_insert((read.of(edge), facts.now));
            }
        }
    }

    /// Gives up the round in progress.
    pub(super) fn count_again(&mut self) {
        self.all.iter_mut().for_each(|query| query.is_in_round = false);
        self.end_era();
    }

    /// The members have changed, so no answer ahead that is on its way counts.
    pub(super) fn end_era(&mut self) {
        self.era = None;
    }

    /// A member answers. Returns whether that may end the round of some queries.
    pub(super) fn heard(
        &mut self,
        facts: &Facts,
        from: NodeId,
        round: u64,
        answer @ Testimony { held, mark, .. }: &Testimony,
    ) -> bool {
        self.marks.insert(from, *mark);
        if round != self.round.id || !self.all.iter().any(|query| query.is_in_round) {
            return false;
        }
        self.round.answered.insert(from);
        self.round.evidence.add(facts, from, answer);
        if self.round.members.get(&from) == Some(&Some(*mark)) {
            self.round.steady.insert(from);
        }
        let asking = self.all.iter_mut().filter(|query| query.is_in_round);
        if !facts.are_read_quorum(&self.round.answered) {
            asking.for_each(|query| query.include(held));
            return false;
        }
        let commits = self.round.evidence.commits(facts);
        let rounds = if self.round.is_proof(facts) { ROUNDS } else { 1 };
        self.round.lacks_voters = commits.is_none().then_some(facts.now);
        for query in asking {
            query.include(held);
            if commits.is_some() || !query.scope.kind.awaits_commits() {
                query.include_commits(commits.unwrap_or_default());
                (query.rounds, query.is_in_round) = (query.rounds + rounds, false);
            }
        }
        true
    }

    /// Whether a query has heard enough members, and too little of the catalog.
    pub(super) fn lacks_catalog(&self, query: &Query) -> bool {
        query.undecided.is_some() || query.rounds < ROUNDS && self.round.lacks_voters.is_some()
    }

    /// The members that have not answered the last round.
    pub(super) fn silent(&self) -> Vec<NodeId> {
        let members = self.round.members.keys().copied();
        members.filter(|node| !self.round.answered.contains(node)).collect()
    }

    /// The places of the outbox at which transactions want their cuts.
    pub(super) fn stops(&self) -> impl Iterator<Item = Position> {
        self.all
            .iter()
            .filter_map(|query| if let Kind::Pin(end) = query.scope.kind { end } else { None })
    }

    /// Whether some query waits for a fold of batches between two cuts, and for no later batch.
    pub(super) fn need_fold(&self, folded: &Cut, read: &Cut) -> bool {
        let is_of_views =
            |query: &&Query| matches!(query.scope.kind, Kind::Snapshot | Kind::Pin(_) | Kind::Keys);
        let mut needs = self.all.iter().filter(is_of_views).filter_map(Query::needs);
        needs.any(|held| read.reaches(&held.ends) && !folded.reaches(&held.ends))
    }

    /// Whether some look-up by key waits.
    pub(super) fn has_look_ups(&self) -> bool {
        self.all.iter().any(|query| matches!(query.scope.kind, Kind::Keys))
    }

    /// The publishers' ends that queries wait for.
    pub(super) fn wanted(&self) -> Cut {
        self.all.iter().flat_map(|query| query.held.ends.edges()).collect()
    }

    /// Whether queries have waited for long for the batch with this number.
    pub(super) fn are_held_up(&self, now: Duration, edge: Edge, number: u64) -> bool {
        self.gaps
            .get(&edge)
            .is_some_and(|(first, since)| *first == number && now >= *since + GAP_PATIENCE)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Query> {
        self.all.iter_mut()
    }

    /// Removes some queries.
    pub(super) fn take(&mut self, mut which: impl FnMut(&Query) -> bool) -> Vec<Query> {
        self.all.extract_if(.., |query| which(query)).collect()
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{enrol, facts_of, outbox};

    use super::*;

    fn cut(batches: u64) -> Cut {
        [(Edge::publisher("p", 0), batches)].into_iter().collect()
    }

    /// Node `a` of three with W = 2, and a query with the id 7.
    fn begin() -> (Facts, Outbox, Queries) {
        let (mut facts, mut queries) = (facts_of(&["a", "b", "c"]), Queries::default());
        enrol(&mut facts);
        assert!(queries.add(&facts, (facts.config.node, 1), 7, Scope::default()).is_some());
        (facts, outbox(), queries)
    }

    fn holding(batches: u64) -> Testimony {
        Testimony { held: Held { ends: cut(batches), retired_ms: None }, ..Testimony::default() }
    }

    /// Each answer has another mark.
    fn answer(facts: &Facts, out: &mut Outbox, queries: &mut Queries, answers: &[(&str, u64)]) {
        queries.go_on(facts, out, JobId(1), &Cut::default());
        for (node, batches) in answers {
            let mark = HandoffMark { boot: out.fresh_id(), handoffs: 0 };
            let answer = Testimony { mark, ..holding(*batches) };
            queries.heard(facts, node.parse().unwrap(), queries.round.id, &answer);
        }
    }

    #[test]
    fn a_query_waits_for_what_two_of_three_members_hold_in_two_rounds() {
        let (facts, mut out, mut queries) = begin();
        answer(&facts, &mut out, &mut queries, &[("a", 3), ("b", 5)]);
        answer(&facts, &mut out, &mut queries, &[("a", 3), ("a", 3)]);
        assert!(!queries.need_fold(&cut(0), &cut(9)));
        assert_eq!(NodeId::join(&queries.silent(), " "), "b c");
        answer(&facts, &mut out, &mut queries, &[("c", 4)]);
        assert!(!queries.need_fold(&cut(5), &cut(9)));
        assert!(queries.need_fold(&cut(0), &cut(5)) && !queries.need_fold(&cut(0), &cut(4)));
    }

    #[test]
    fn one_round_is_enough_while_no_member_hands_off_or_restarts() {
        let (facts, mut out, mut queries) = begin();
        for (boot, handoffs, is_enough) in
            [(1, 0, false), (1, 0, true), (1, 1, false), (2, 1, false), (2, 1, true)]
        {
            queries.go_on(&facts, &mut out, JobId(1), &Cut::default());
            let own = HandoffMark { boot: 1, handoffs: 0 };
            for (node, mark) in [("a", own), ("b", HandoffMark { boot, handoffs })] {
                let answer = Testimony { mark, ..Testimony::default() };
                queries.heard(&facts, node.parse().unwrap(), queries.round.id, &answer);
            }
            assert_eq!(queries.take(|_| true)[0].needs().is_some(), is_enough);
            queries.add(&facts, (facts.config.node, 1), 7, Scope::default());
        }
    }

    #[test]
    fn an_answer_ahead_counts_for_its_own_request_in_the_current_era() {
        let (mut facts, mut out, mut queries) = begin();
        let (b, me): (NodeId, _) = ("b".parse().unwrap(), facts.config.node);
        queries.go_on(&facts, &mut out, JobId(1), &Cut::default());
        let era = queries.era.as_ref().unwrap().id;
        let needs = |queries: &mut Queries, facts: &Facts, (says, asks), era| {
            queries.heard_ahead(facts, (says, JobId(1)), era, &holding(5));
            let query = queries.add(facts, asks, 8, Scope::default()).unwrap();
            query.needs().map(|held| held.ends.clone())
        };
        assert_eq!(needs(&mut queries, &facts, ((b, 1), (b, 1)), era), Some(cut(5)));
        assert_eq!(needs(&mut queries, &facts, ((b, 2), (b, 3)), era), None, "another request");
        assert_eq!(needs(&mut queries, &facts, ((b, 4), (b, 4)), era + 1), None, "another era");
        assert_eq!(needs(&mut queries, &facts, ((me, 5), (me, 5)), era), None, "no quorum");
        facts.config.boot += 1;
        assert_eq!(needs(&mut queries, &facts, ((b, 6), (b, 6)), era), None, "another mark");
        facts.config.boot -= 1;
        queries.count_again();
        assert_eq!(needs(&mut queries, &facts, ((b, 7), (b, 7)), era), None, "a refilled member");
    }

    #[test]
    fn only_the_readers_of_a_stream_with_statements_wait_for_the_voters_of_the_catalog() {
        let (mut facts, mut out, mut queries) = begin();
        let kind = Kind::Coverage(Edge::publisher("p", 0), 0);
        queries.add(&facts, (facts.config.node, 2), 8, Scope { kind, ..Scope::default() });
        for _ in 0..ROUNDS {
            queries.go_on(&facts, &mut out, JobId(1), &Cut::default());
            for (node, has_outbox) in [("a", false), ("b", true), ("c", false)] {
                let answer = Testimony { has_outbox, ..holding(5) };
                queries.heard(&facts, node.parse().unwrap(), queries.round.id, &answer);
            }
            facts.now += VOTERS_AGAIN;
        }
        let [reader, publisher] = &queries.take(|_| true)[..] else { panic!("two queries") };
        assert!(reader.needs().is_none() && queries.lacks_catalog(reader));
        assert_eq!(publisher.needs().map(|held| &held.ends), Some(&cut(5)));
    }

    #[test]
    fn a_round_that_lacks_voters_waits_for_a_slow_member() {
        let (mut facts, mut out, mut queries) = begin();
        queries.go_on(&facts, &mut out, JobId(1), &Cut::default());
        let (first, answer) = (queries.round.id, Testimony { has_outbox: true, ..holding(5) });
        for node in ["a", "b"] {
            queries.heard(&facts, node.parse().unwrap(), first, &answer);
        }
        for (pause, goes_on) in [(VOTERS_AGAIN, true), (VOTERS_WITHIN, false)] {
            facts.now += pause;
            queries.go_on(&facts, &mut out, JobId(1), &Cut::default());
            assert_eq!(queries.round.id == first, goes_on);
        }
    }

    #[test]
    fn only_a_repeated_request_keeps_its_barrier() {
        let (facts, mut out, mut queries) = begin();
        (0..ROUNDS).for_each(|_| answer(&facts, &mut out, &mut queries, &[("a", 5), ("b", 5)]));
        let overdue = queries.take(|_| true).remove(0);
        queries.keep(overdue, &cut(9));

        queries.add(&facts, (facts.config.node, 2), 8, Scope::default());
        assert!(!queries.need_fold(&cut(0), &cut(9)));
        queries.add(&facts, (facts.config.node, 3), 7, Scope::default());
        assert!(queries.need_fold(&cut(0), &cut(5)) && !queries.need_fold(&cut(0), &cut(4)));
    }
}
