//! The promises for which a coordinator asks all members, and their answers: to retire windows, and
//! to seal a publisher that is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::coordinator::{Ballot, Facts, Promised, Vote};
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::Seal;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, Slot, SlotSet};

use super::reading;
use super::state::State;

/// Pause between two requests to members that have not answered yet.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// A question to all known members, which is repeated until they have answered.
#[derive(Default)]
pub(super) struct Asked {
    answered: BTreeSet<NodeId>,
    first_at: Option<Duration>,
    at: Option<Duration>,
}

impl Asked {
    /// A member has answered.
    pub(super) fn heard(&mut self, node: NodeId) {
        self.answered.insert(node);
    }

    /// Known members that have not answered.
    pub(super) fn open(&self, facts: &Facts) -> Vec<NodeId> {
        facts.roster.known().filter(|node| !self.answered.contains(node)).collect()
    }

    /// The same with the members that are out, whose disks keep what they had.
    pub(super) fn unheard(&self, facts: &Facts) -> Vec<NodeId> {
        facts.roster.all().filter(|node| !self.answered.contains(node)).collect()
    }

    /// Whether all known members have answered, and as many as there should be. Members that have left
    /// since do not count.
    pub(super) fn is_complete(&self, facts: &Facts) -> bool {
        let answered =
            self.answered.iter().filter(|node| !facts.roster.is_excluded(**node)).count();
        answered >= facts.expected_members() && self.open(facts).is_empty()
    }

    /// Whether the answers suffice. Members that can be reached are given a while; without the others, a quorum
    /// suffices. A member that has lost its log may lack what it had acknowledged, and
    /// does not count.
    pub(super) fn is_enough(&self, facts: &Facts) -> bool {
        let has_quorum = self.answered.contains(&facts.config.node)
            && facts.are_quorum(&facts.map, |node| self.answered.contains(&node));
        let waits = self.age(facts) < ASK_EVERY
            && self.open(facts).into_iter().any(|node| facts.members.is_reachable(node));
        self.is_complete(facts) || has_quorum && !waits
    }

    /// Time since the members were first asked.
    pub(super) fn age(&self, facts: &Facts) -> Duration {
        self.first_at.map_or(Duration::ZERO, |at| facts.now.saturating_sub(at))
    }

    /// Whether another coordinator has had its chance to finish, so that a higher ballot is due.
    pub(super) fn may_outbid(&self, facts: &Facts) -> bool {
        self.age(facts) >= 2 * ASK_EVERY
    }

    /// The members to ask now.
    pub(super) fn due(&mut self, facts: &Facts) -> Vec<NodeId> {
        if self.at.is_some_and(|at| facts.now < at + ASK_EVERY) {
            return Vec::new();
        }
        self.first_at.get_or_insert(facts.now);
        self.at = Some(facts.now);
        self.open(facts)
    }
}

/// The retirement of windows.
#[derive(Default)]
pub(super) struct Retiring {
    /// The time that the members promise. It is a ballot: only new promises count.
    pub(super) before_ms: i64,
    /// The windows that end by this time are retired. It is no later than the promised one.
    pub(super) retired_ms: i64,
    /// The time that a member's clock has to show before it promises that.
    pub(super) due_ms: Option<i64>,
    /// Only publishers with this generation or a later one are accepted.
    pub(super) generation: u32,
    /// The latest time that a member had promised to another attempt.
    pub(super) beaten_ms: Option<i64>,
    /// Whether only the rows of late events are missing for the checkpoint.
    pub(super) waits_for_rows: bool,
    /// Whether no batches are read, so that the views can catch up for the checkpoint.
    pub(super) waits_for_views: bool,
    /// The members that have promised both.
    pub(super) asked: Asked,
    /// What members hold of outputs: for each edge, the number behind the last batch.
    pub(super) outputs: BTreeMap<Edge, u64>,
    /// The entries of the job log that open publishers, as members hold them.
    pub(super) publishers: Coverage,
}

impl Retiring {
    /// A member says what it has promised.
    pub(super) fn heard(&mut self, from: NodeId, promised: &Promised) {
        if promised.before_ms < self.before_ms || self.asked.answered.contains(&from) {
            return;
        }
        if promised.granted_ms != Some(self.before_ms) {
            self.beaten_ms = self.beaten_ms.max(Some(promised.before_ms));
        } else if promised.generation >= self.generation {
            self.asked.heard(from);
            self.publishers.union(&promised.publishers);
            for (edge, end) in &promised.outputs {
                let known = self.outputs.entry(*edge).or_default();
                *known = (*known).max(*end);
            }
        }
    }

    /// Whether members hold entries that this coordinator has not read.
    pub(super) fn lacks_entries(&self, facts: &Facts, job: JobId, state: &State) -> bool {
        self.unknown(facts, job).is_some() || self.unread(state).next().is_some()
    }

    /// Entries that open publishers, and that this node lacks.
    pub(super) fn unknown(&self, facts: &Facts, job: JobId) -> Option<(Edge, Coverage)> {
        reading::lacks(facts, job, (Edge::JOB, self.publishers.clone()))
    }

    /// Output batches that members hold and this coordinator has not read. A round whose last part no member
    /// holds is not among them: it can't be finished any more, or has no window that is to be retired.
    pub(super) fn unread(&self, state: &State) -> impl Iterator<Item = (Edge, Coverage)> {
        let outputs = self.outputs.iter().map(|(edge, end)| (*edge, state.read_of(*edge), *end));
        let unread = outputs.filter(|(edge, read, end)| state.round_end(*edge, *read) < *end);
        unread.map(|(edge, read, end)| (edge, Coverage::range(read, end)))
    }
}

/// The sealing of a publisher.
pub(super) struct Sealing {
    pub(super) edge: Edge,
    /// Number of the question to all members; each round has another one.
    pub(super) round: u64,
    /// The members that have answered in this round.
    pub(super) asked: Asked,
    /// What they hold of the publisher's batches, by slot.
    pub(super) held: BTreeMap<Slot, Coverage>,
    /// The batches that were complete in all slots in the round before.
    pub(super) before: Option<Coverage>,
    /// The batches that are complete in all slots, once that is known.
    pub(super) whole: Option<Coverage>,
    /// Whether their summaries were fetched.
    pub(super) gathered: bool,
    /// How many of them were not known to be committed when their owners were last asked.
    pub(super) unknown: Option<u64>,
    /// The ballot of this attempt.
    pub(super) ballot: Ballot,
    /// The highest ballot that a member had promised to another attempt.
    pub(super) beaten: Option<Ballot>,
    /// The seal that members have accepted under the highest ballot.
    pub(super) accepted: Option<(Ballot, Seal)>,
    /// The seal that members are asked to accept in this round.
    pub(super) proposed: Option<Seal>,
}

impl Sealing {
    pub(super) fn new(edge: Edge, round: u64, ballot: Ballot) -> Self {
        Self {
            edge,
            round,
            asked: Asked::default(),
            held: BTreeMap::new(),
            before: None,
            whole: None,
            gathered: false,
            unknown: None,
            ballot,
            beaten: None,
            accepted: None,
            proposed: None,
        }
    }

    /// The next round of the same attempt.
    pub(super) fn next(&self, round: u64) -> Self {
        Self { accepted: self.accepted.clone(), ..Self::new(self.edge, round, self.ballot) }
    }

    /// A member has promised to take no new batch of the publisher, and says what it has.
    pub(super) fn heard(
        &mut self,
        from: NodeId,
        round: u64,
        held: Vec<EdgeCoverage>,
        vote: Option<Vote>,
    ) {
        let Some(Vote { promised, accepted }) = vote.filter(|_| round == self.round) else {
            return;
        };
        if promised != self.ballot {
            self.beaten = self.beaten.max(Some(promised));
            return;
        }
        self.accepted =
            self.accepted.take().into_iter().chain(accepted).max_by_key(|accepted| accepted.0);
        self.asked.heard(from);
        for part in held.into_iter().filter(|part| part.edge == self.edge) {
            for slot in part.slots.iter() {
                self.held.entry(slot).or_default().union(&part.coverage);
            }
        }
    }

    /// The batches that are complete in all slots.
    pub(super) fn whole(&self, slots: SlotSet) -> Coverage {
        let nothing = Coverage::default();
        let held = |slot| self.held.get(&slot).unwrap_or(&nothing);
        let all = Coverage::range(0, NUMBERS);
        slots.or(SlotSet::META).iter().fold(all, |whole, slot| whole.and(held(slot)))
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{depart, enrol, facts_of, node};

    use super::*;

    #[test]
    fn the_answer_of_a_member_that_has_left_since_does_not_count() {
        // Four members are expected, of which this node has not seen `c` yet.
        let mut facts = facts_of(&["a", "b", "d"]);
        facts.config.expected_nodes = 4;
        enrol(&mut facts);
        let mut asked = Asked::default();
        ["a", "b", "d"].into_iter().for_each(|name| asked.heard(node(name)));
        assert!(!asked.is_complete(&facts));
        depart(&mut facts, "d");
        assert!(!asked.is_complete(&facts), "`c` is still missing");
        asked.heard(node("c"));
        assert!(asked.is_complete(&facts));
    }
}
