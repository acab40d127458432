//! Makes sure that all members have the same content under each number of a stream.
//!
//! A copy that was never acknowledged can outlast a crash or a partition, while its number goes to another entry. So the
//! coordinator asks the members for digests: when it begins, when a member comes back or reports a conflict, before it reads
//! a batch that no mapper has reported, and now and then. Where digests differ, it asks about each number, and the
//! [`dispute`] ends with a verdict in the job log. Until then the stream folds, publishes and answers nothing.
//!
//! A member that answers late holds nothing up for long. Links keep their order, so its answer comes before its folds.
//!
//! The content that alone can be on W disks gets the verdict, and all members drop the others. Without such a content,
//! the stream is *disputed*. A publisher or a schema set is used only once W disks have its entry.
//!
//! Every stream is disputed, too, while lost disks may have had the last copies of its events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{Holding, Stall, StallCause, Verdict};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, JobId, NodeId};
use cortado_stream::{Cut, batch_set};

mod dispute;

use dispute::Dispute;

/// How long a round waits for members that seem to be reachable.
const PATIENCE: Duration = Duration::from_secs(2);
/// Pause between two comparisons without a cause.
const EVERY: Duration = Duration::from_secs(30);
/// The same while something waits for another outcome.
const AGAIN_AFTER: Duration = Duration::from_millis(300);
/// Most numbers that a round asks about one by one.
const SUSPECTS: usize = 4_096;

/// What a coordinator knows of the members' copies of one stream.
#[derive(Default)]
pub(super) struct Comparison {
    round: Option<Round>,
    /// The members that were asked for all digests, and have been reachable since.
    members: BTreeSet<NodeId>,
    /// Those that have let a round wait in vain, and have not answered since.
    late: BTreeSet<NodeId>,
    /// Whether the stream waits for a comparison that has not begun.
    is_needed: bool,
    /// When the last round ended, and whether the next one is wanted soon.
    ended_at: Duration,
    is_wanted: bool,
    /// The batches that a mapper has reported or that were compared, and the entries of the job log that W disks have.
    checked: BatchSet,
    /// Numbers among which some member has another content.
    suspects: BatchSet,
    disputes: BTreeMap<(Edge, u64), Dispute>,
    /// How many of the job log's verdicts the coordinator's state reflects.
    pub(super) followed: usize,
    /// Since when this coordinator has known of a loss that no admin has accepted.
    lost_since: Option<Duration>,
}

/// One question to all reachable members.
struct Round {
    id: u64,
    since: Duration,
    /// Each of these gets its own digests.
    asked: Vec<(Edge, Coverage)>,
    /// Whether each of them is one suspect.
    is_of_suspects: bool,
    /// Whether the stream waits for it.
    is_awaited: bool,
    /// The members that it still waits for.
    open: BTreeSet<NodeId>,
    answers: BTreeMap<NodeId, Vec<Holding>>,
}

/// Whether members compare their copies at all.
fn compares(facts: &Facts) -> bool {
    facts.config.planted != Some(PlantedBug::TrustOwnCopy)
}

/// All that this node has of the entries whose numbers are chosen by counting. Batches without their meta slot have their own
/// digests, and so become suspects: a wrong copy of another slot would keep the meta slot out for good.
fn counted_entries(facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
    let batches = facts.ledger.edges(job, Edge::is_publisher);
    let batches = batches.flat_map(|(edge, index)| {
        let kept = index.meta().minus(&Coverage::range(0, index.floor()));
        [(edge, kept), (edge, index.without_meta())]
    });
    let mut counted = Coverage::default();
    for numbers in [JobEntry::SETS, JobEntry::OPENING] {
        counted.insert_range(numbers.start, numbers.end);
    }
    let log = facts.ledger.edge(job, Edge::JOB).map(|log| (Edge::JOB, log.meta().and(&counted)));
    log.into_iter().chain(batches).filter(|(_, numbers)| !numbers.is_empty()).collect()
}

impl Comparison {
    /// Whether the stream may fold, publish and answer.
    pub(super) fn is_settled(&self, facts: &Facts) -> bool {
        let waits = self.is_needed
            || self.has_newcomers(facts)
            || self.round.as_ref().is_some_and(|round| round.is_awaited)
            || !self.suspects.is_empty()
            || self.disputes.values().any(|dispute| dispute.holds_up);
        facts.possible_loss().is_none() && (!waits || !compares(facts))
    }

    /// Whether so few members answer that their copy of a batch may be one that was never acknowledged.
    pub(super) fn lacks_witnesses(&self, facts: &Facts) -> bool {
        let heard = || self.members.difference(&self.late).copied();
        compares(facts) && !facts.suffice(heard()) && !facts.are_read_quorum(&heard().collect())
    }

    fn has_newcomers(&self, facts: &Facts) -> bool {
        self.members.len() < facts.members.reachable.len()
    }

    /// Whether this node's copy of an entry is known to be the one that counts.
    pub(super) fn has_checked(&self, facts: &Facts, edge: Edge, number: u64) -> bool {
        batch_set::contains(&self.checked, (edge, number)) || !compares(facts)
    }

    /// W disks have confirmed these entries to their sender.
    pub(super) fn acknowledged(&mut self, edge: Edge, numbers: &Coverage) {
        self.checked.entry(edge).or_default().union(numbers);
    }

    /// The stream waits for a new comparison.
    pub(super) fn need(&mut self) {
        self.is_needed = true;
    }

    /// Whether W disks are known to have an entry of the job log. If not, the members are asked soon.
    pub(super) fn may_use(&mut self, facts: &Facts, number: u64) -> bool {
        let is_checked = self.has_checked(facts, Edge::JOB, number);
        self.is_wanted |= !is_checked;
        is_checked
    }

    /// A member was restarted, and may have other copies now.
    pub(super) fn after_restart(&mut self, peer: NodeId) {
        self.members.remove(&peer);
        self.late.remove(&peer);
    }

    /// A loss, or the first dispute that the members' copies do not decide.
    pub(super) fn undecided(&self, facts: &Facts, job: JobId) -> Option<Stall> {
        if let Some(why) = facts.possible_loss() {
            let lasted = facts.now.saturating_sub(self.lost_since.unwrap_or(facts.now));
            let for_ms = lasted.as_millis() as u64;
            return Some(Stall { cause: StallCause::Disputed, for_ms, why: why.to_owned() });
        }
        let dispute = self.disputes.values().find(|dispute| dispute.is_undecided())?;
        let for_ms = facts.now.saturating_sub(dispute.since).as_millis() as u64;
        Some(Stall { cause: StallCause::Disputed, for_ms, why: dispute.describe(facts, job) })
    }

    /// Whether there is such a dispute.
    pub(super) fn is_undecided(&self) -> bool {
        self.lost_since.is_some() || self.disputes.values().any(Dispute::is_undecided)
    }

    /// The verdicts by which an operator ends those disputes.
    pub(super) fn forced(&self) -> Vec<Verdict> {
        let undecided = self.disputes.values().filter(|dispute| dispute.is_undecided());
        undecided.filter_map(Dispute::forced).take(SUSPECTS).collect()
    }

    /// Takes the verdicts that have to be recorded, if there are any.
    pub(super) fn take_verdicts(&mut self, job: JobId) -> Option<JobEntry> {
        let verdicts = self.disputes.values_mut().filter_map(Dispute::take_verdict);
        let verdicts = Vec::from_iter(verdicts.take(SUSPECTS));
        (!verdicts.is_empty()).then(|| {
            tracing::warn!(%job, ?verdicts, "members have different contents under one number");
            JobEntry::Verdicts(verdicts)
        })
    }

    /// A member answers, perhaps an earlier round.
    pub(super) fn heard(
        &mut self,
        facts: &Facts,
        (from, job, round): (NodeId, JobId, u64),
        holdings: Vec<Holding>,
    ) {
        self.late.remove(&from);
        let round = self.round.as_mut().filter(|open| open.id == round);
        if round.as_ref().is_none_or(|round| !round.is_of_suspects) {
            let differs = |holding: &&Holding| {
                facts.ledger.edge(job, holding.edge).is_some_and(|own| !own.agrees_with(holding))
            };
            for Holding { edge, numbers, .. } in holdings.iter().filter(differs) {
                self.suspects.entry(*edge).or_default().union(numbers);
            }
        }
        if let Some(round) = round {
            round.open.remove(&from);
            round.answers.insert(from, holdings);
        }
    }

    /// Ends the round if it is over, and begins the next one if that is due. `included` is what outputs have counted, or
    /// `None` if the stream has ended.
    pub(super) fn go_on(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        included: Option<&Cut>,
    ) {
        self.lost_since = facts.possible_loss().map(|_| self.lost_since.unwrap_or(facts.now));
        if !compares(facts) {
            return;
        }
        let is_there = |node: &NodeId| facts.members.is_reachable(*node);
        self.members.retain(is_there);
        self.late.retain(is_there);
        self.is_needed |= self.has_newcomers(facts);
        let is_over = |round: &mut Round| {
            !round.open.iter().any(is_there) || facts.now >= round.since + PATIENCE
        };
        if let Some(round) = self.round.take_if(is_over) {
            self.ended_at = facts.now;
            self.late.extend(&round.open);
            match round.is_of_suspects {
                true => self.judge(facts, job, &round, included),
                false => self.note_checked(facts, job, &round),
            }
        }
        if self.round.is_some() {
            return;
        }
        let is_urgent = self.is_wanted
            || !self.late.is_empty() && self.lacks_witnesses(facts)
            || self.disputes.values().any(|dispute| dispute.holds_up);
        // An ended stream gets no new copies, so its comparisons need a cause.
        let may_change = included.is_some() || !self.disputes.is_empty();
        let pause = if is_urgent { Some(AGAIN_AFTER) } else { may_change.then_some(EVERY) };
        let is_due = pause.is_some_and(|pause| facts.now >= self.ended_at + pause);
        if !self.suspects.is_empty() {
            let asked = self.take_suspects();
            self.ask(facts, out, job, asked, true);
        } else if self.is_needed || is_due {
            self.ask(facts, out, job, counted_entries(facts, job), false);
            self.members = facts.members.reachable.iter().copied().collect();
            (self.is_needed, self.is_wanted) = (false, false);
        }
    }

    fn ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        asked: Vec<(Edge, Coverage)>,
        is_of_suspects: bool,
    ) {
        let (id, members) = (out.fresh_id(), facts.members.reachable.iter().copied());
        let question = PeerMessage::Compare { job, round: id, asked: asked.clone() };
        out.send_to_all(members.clone(), &question);
        let open = members.filter(|node| is_of_suspects || !self.late.contains(node)).collect();
        let (since, is_awaited) = (facts.now, self.is_needed || is_of_suspects);
        let answers = BTreeMap::new();
        self.round = Some(Round { id, since, asked, is_of_suspects, is_awaited, open, answers });
    }

    fn take_suspects(&mut self) -> Vec<(Edge, Coverage)> {
        let all = self.suspects.iter().flat_map(|(edge, numbers)| {
            numbers.iter().map(|number| (*edge, Coverage::range(number, number + 1)))
        });
        let first = Vec::from_iter(all.take(SUSPECTS));
        let mut taken = BatchSet::new();
        batch_set::extend(&mut taken, first.iter().map(|(edge, number)| (edge, number)));
        self.suspects = batch_set::minus(&self.suspects, &taken);
        first
    }

    /// A round about all entries has ended. Its suspects hold the stream up until they are judged.
    fn note_checked(&mut self, facts: &Facts, job: JobId, round: &Round) {
        let suspects = &self.suspects;
        self.disputes.retain(|place, _| batch_set::contains(suspects, *place));
        for (edge, numbers) in &round.asked {
            let numbers = match *edge {
                Edge::JOB => round
                    .durable(facts, numbers)
                    .minus(suspects.get(edge).unwrap_or(&Coverage::default())),
                _ => numbers.clone(),
            };
            self.checked.entry(*edge).or_default().union(&numbers);
        }
        self.checked.retain(|edge, _| !facts.ledger.is_over(job, *edge));
        // The entries of publishers that are over have left the log.
        if let Some(checked) = self.checked.get_mut(&Edge::JOB) {
            let publishers = facts.jobs[job].stream().publishers.keys();
            let mut kept =
                Coverage::from_iter(publishers.map(|edge| JobEntry::numbers_of(*edge)[0]));
            kept.insert_range(JobEntry::SETS.start, JobEntry::SETS.end);
            *checked = checked.and(&kept);
        }
    }

    /// A round about single numbers has ended.
    fn judge(&mut self, facts: &Facts, job: JobId, round: &Round, included: Option<&Cut>) {
        let mut copies: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (node, holdings) in &round.answers {
            for holding in holdings {
                let number = holding.numbers.end().saturating_sub(1);
                copies.entry((holding.edge, number)).or_default().push((*node, holding));
            }
        }
        let is_silent = |node: &NodeId| !round.answers.contains_key(node) || !facts.vouches(*node);
        let silent = Vec::from_iter(facts.roster.known().filter(is_silent));
        for (edge, numbers) in &round.asked {
            let place @ (_, number) = (*edge, numbers.end() - 1);
            let since = self.disputes.remove(&place).map_or(facts.now, |known| known.since);
            let copies = copies.remove(&place).unwrap_or_default();
            match Dispute::among(place, &copies, since) {
                Some(mut dispute) => {
                    dispute.decide(facts, job, &silent, included);
                    self.disputes.insert(place, dispute);
                }
                None if *edge == Edge::JOB
                    && facts.suffice(copies.iter().map(|(node, _)| *node)) =>
                {
                    self.checked.entry(*edge).or_default().insert(number);
                }
                None => {}
            }
        }
    }
}

impl Round {
    /// Those of some entries of the job log that enough members have.
    fn durable(&self, facts: &Facts, numbers: &Coverage) -> Coverage {
        let logs = Vec::from_iter(self.answers.iter().filter_map(|(node, holdings)| {
            Some((*node, &holdings.iter().find(|holding| holding.edge == Edge::JOB)?.numbers))
        }));
        let holders = |number| {
            logs.iter().filter_map(move |(node, log)| log.contains(number).then_some(*node))
        };
        numbers.iter().filter(|number| facts.suffice(holders(*number))).collect()
    }
}
