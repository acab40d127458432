//! The promises for which a coordinator asks all members, and their answers: to retire windows, and
//! to seal a publisher that is gone.

use std::collections::BTreeMap;

use cortado_core::coordinator::{Ballot, Facts, Promised, Vote};
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::Seal;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, Slot, SlotSet};

use super::poll::Poll;
use super::reading;
use super::state::State;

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
    /// How far the views are, once all else is ready for the checkpoint.
    pub(super) views: Option<Preparation>,
    /// The members that have promised both.
    pub(super) poll: Poll,
    /// What members hold of outputs: for each edge, the number behind the last batch.
    pub(super) outputs: BTreeMap<Edge, u64>,
    /// The entries of the job log that open publishers, as members hold them.
    pub(super) publishers: Coverage,
}

/// How far the views are from a checkpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Preparation {
    /// They need a moment at which they have all batches that were read.
    CatchingUp,
    /// Their frozen runs are on their way to the log, and folds go on.
    Flushing,
    Ready,
}

impl Retiring {
    /// Whether no batches are read, so that the views can catch up for the checkpoint.
    pub(super) const fn waits_for_views(&self) -> bool {
        matches!(self.views, Some(Preparation::CatchingUp | Preparation::Ready))
    }

    /// A member says what it has promised.
    pub(super) fn heard(&mut self, from: NodeId, promised: &Promised) {
        if promised.before_ms < self.before_ms || self.poll.has_heard(from) {
            return;
        }
        if promised.granted_ms != Some(self.before_ms) {
            self.beaten_ms = self.beaten_ms.max(Some(promised.before_ms));
        } else if promised.generation >= self.generation {
            self.poll.heard(from);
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

    /// Output batches that members hold and this coordinator has not read. A round whose last entry no member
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
    pub(super) poll: Poll,
    /// What they hold of the publisher's batches, by slot.
    pub(super) held: BTreeMap<Slot, Coverage>,
    pub(super) phase: SealPhase,
    /// The ballot of this attempt.
    pub(super) ballot: Ballot,
    /// The highest ballot that a member had promised to another attempt.
    pub(super) beaten: Option<Ballot>,
    /// The seal that members have accepted under the highest ballot.
    pub(super) accepted: Option<(Ballot, Seal)>,
}

/// The rounds of a sealing, in their order.
pub(super) enum SealPhase {
    /// The members say what they hold.
    Listing,
    /// They say it again. These batches were complete in all slots the first time.
    ListingAgain(Coverage),
    /// The batches that are `whole` are copied to W owners of each slot.
    Copying {
        whole: Coverage,
        /// Whether their summaries were fetched.
        gathered: bool,
        /// How many of them were not known to be committed when their owners were last asked.
        unknown: Option<u64>,
    },
    /// The members are asked to accept the seal.
    Proposing(Seal),
}

impl Sealing {
    pub(super) fn new(edge: Edge, round: u64, ballot: Ballot) -> Self {
        let (poll, held, beaten, accepted) = Default::default();
        Self { edge, round, poll, held, phase: SealPhase::Listing, ballot, beaten, accepted }
    }

    /// Begins the next round of the same attempt.
    pub(super) fn go_on(&mut self, round: u64, phase: SealPhase) {
        let accepted = self.accepted.take();
        *self = Self { phase, accepted, ..Self::new(self.edge, round, self.ballot) };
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
        self.poll.heard(from);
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
