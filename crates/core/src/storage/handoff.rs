//! Handoff: after a change of view, deltas go to the nodes that own them now.
//!
//! A holder *offers* its coverage, not its data, to every owner. The owner fetches what it lacks
//! and confirms what it *has*. A holder that is no longer an owner drops its copy only when all
//! owners have confirmed theirs. A draining node leaves when everything that it holds is confirmed.
//!
//! Views may differ between nodes. Without further rules, nodes could drop their copies in a circle,
//! each because another one has confirmed its copy. Two rules prevent that. A node confirms only
//! slots that it owns by its own view, because it never drops those. And a confirmation that arrived
//! before the node's own view last changed does not count. Proof for two nodes: say A drops a slot
//! because C has confirmed it, and C drops it because A has confirmed it. A sent its confirmation
//! while it owned the slot, so before A's view changed. C sent its confirmation after that change,
//! and before C's own view changed. A's confirmation counts at C only if it was sent after the change
//! at C. So it would be older than itself. The same argument holds for longer circles.
//!
//! An offer has up to one interval for each batch, and names every unfinished job, even if the peer lacks only
//! one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, LogId, NodeId, SlotSet};

use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::notices::Notices;
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::storage::ledger::index::JobIndex;

mod done;
mod draining;
mod incoming;
mod postponed;
mod proof;
#[cfg(test)]
mod tests;

pub(crate) use done::on_offer_done;
use done::{DoneJobs, Hashed};
use incoming::Incoming;

/// Pause between two rounds of offers.
const OFFER_EVERY: Duration = Duration::from_millis(250);
/// The pause is at least this long for each offer of the last round, so that offers of many jobs take a small
/// part of the time. A node that drains does not wait for that.
const PAUSE_PER_OFFER: Duration = Duration::from_millis(4);
/// So many intervals count as one more offer. Batches with home slots have an interval each.
const INTERVALS_PER_OFFER: usize = 200;
/// Pause between two sweeps. A sweep offers all entries to their owners again.
const SWEEP_EVERY: Duration = Duration::from_secs(30);
/// Longest pause between two rounds of offers.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// A job that is done is offered in one of this many sweeps.
const SWEEPS: usize = 20;
/// Time from a change of view to the next sweep. Nodes that have not seen the change store entries by
/// the old view.
const SETTLED_AFTER: Duration = Duration::from_secs(3);
/// First time limit for the answer to an offer. A peer does not answer a node that it considers down.
/// The limit doubles with each offer, so that a slow peer can answer in the end.
const ANSWER_PATIENCE: Duration = Duration::from_secs(1);
/// How many times the limit is doubled.
const PATIENCE_DOUBLINGS: u32 = 2;

/// What a peer is known to hold of one job, by its last answer to an offer.
#[derive(Default)]
struct Confirmed {
    round: u64,
    held: Vec<EdgeCoverage>,
    /// The slots of which it had everything that was offered.
    whole: SlotSet,
    /// Number of offers in a row that were not answered in time.
    late: u32,
}

/// An offer without an answer.
#[derive(Default)]
struct OpenOffer {
    round: u64,
    /// Pages without an answer.
    pages: usize,
    since: Duration,
    held: Vec<EdgeCoverage>,
    offered: Vec<EdgeCoverage>,
    /// Whether another offer has become due meanwhile.
    is_overtaken: bool,
}

/// A page of an owner's answer to an offer.
pub(crate) struct Have {
    pub(crate) job: JobId,
    pub(crate) round: u64,
    /// Whether this is the last page of the answer to a page of the offer.
    pub(crate) done: bool,
    /// The log that contains the entries.
    pub(crate) log: LogId,
    pub(crate) held: Vec<EdgeCoverage>,
}

/// What is still to be proved to one member.
struct Proof {
    /// The member, if it has to hold all entries of its slots itself.
    refilled: Option<NodeId>,
    jobs: Vec<(JobId, Numbers)>,
}

/// The numbers of a job's entries, ordered by edge.
type Numbers = Vec<(Edge, Coverage)>;

/// Offers in progress, and what the owners have confirmed.
#[derive(Default)]
pub(crate) struct Handoff {
    dirty: BTreeSet<NodeId>,
    offered_at: Duration,
    /// Number of jobs that the last round offered one by one, summed over the peers. Long offers count as several.
    offers: u32,
    changed_at: Duration,
    sweep_at: Duration,
    /// Since when some copy is not known to be at its owner.
    unsettled_since: Option<Duration>,
    pub(crate) incoming: Incoming,
    open: BTreeMap<(JobId, NodeId), OpenOffer>,
    confirmed: BTreeMap<(JobId, NodeId), Confirmed>,
    /// Jobs that are done, if in this view all owners have confirmed the entries that this node
    /// holds.
    settled: BTreeSet<JobId>,
    /// The last settled job that was offered again.
    unsettled: Option<JobId>,
    done: DoneJobs,
    /// The nodes that have received, in this view, the promises about a stream's windows.
    told: BTreeSet<(JobId, NodeId)>,
    /// The proofs for which recovering members wait.
    proofs: SmallMap<NodeId, Proof>,
    /// The entries that are not proved for the next topology yet.
    unspread: Vec<(JobId, Numbers)>,
    draining: bool,
    /// While this node drains: a job that is not confirmed yet. It is checked first, since most answers
    /// concern other jobs.
    missed: Option<JobId>,
    /// Since when everything is confirmed.
    drained: Option<Duration>,
    /// The shell was asked to end the process.
    left: bool,
}

impl Handoff {
    pub(crate) fn is_busy(&self) -> bool {
        let settling = !self.is_settled() || self.unsettled_since.is_some();
        self.draining || settling || self.incoming.is_fetching()
    }

    /// Whether all owners have answered their offers and lack nothing.
    fn is_settled(&self) -> bool {
        self.dirty.is_empty() && self.open.is_empty()
    }

    fn has_confirmed(&self, job: JobId, peer: NodeId, parts: &[EdgeCoverage]) -> bool {
        parts.iter().all(|part| covered(self.held_by(job, peer), part) == part.slots)
    }

    pub(crate) fn held_by(&self, job: JobId, peer: NodeId) -> &[EdgeCoverage] {
        self.confirmed.get(&(job, peer)).map_or(&[], |confirmed| &confirmed.held)
    }
}

/// Adds what a page says.
fn add_page(held: &mut Vec<EdgeCoverage>, page: Vec<EdgeCoverage>) {
    for part in page {
        let same = |known: &&mut EdgeCoverage| known.edge == part.edge && known.slots == part.slots;
        match held.iter_mut().find(same) {
            Some(known) => known.coverage.union(&part.coverage),
            None => held.push(part),
        }
    }
}

/// Slots for which `held` covers all of `mine`.
fn covered(held: &[EdgeCoverage], mine: &EdgeCoverage) -> SlotSet {
    let related = || {
        held.iter().filter(|part| part.edge == mine.edge && !part.slots.and(mine.slots).is_empty())
    };
    let all = related().filter(|part| part.coverage.contains_all(&mine.coverage));
    let at_once = all.fold(SlotSet::EMPTY, |set, part| set.or(part.slots)).and(mine.slots);
    // Several pages may concern one of the others.
    let others = mine.slots.minus(at_once).iter().filter(|slot| {
        let mut together = Coverage::default();
        for part in related().filter(|part| part.slots.contains(*slot)) {
            together.union(&part.coverage);
        }
        together.contains_all(&mine.coverage)
    });
    others.chain(at_once.iter()).collect()
}

/// Slots of which `held` covers all that was offered.
fn whole_slots(held: &[EdgeCoverage], offered: &[EdgeCoverage]) -> SlotSet {
    let all = offered.iter().fold(SlotSet::EMPTY, |all, part| all.or(part.slots));
    offered.iter().fold(all, |whole, part| whole.minus(part.slots.minus(covered(held, part))))
}

impl Handoff {
    /// The peer may lack something: it is offered everything that it owns, soon.
    pub(crate) fn offer_to(&mut self, facts: &Facts, peer: NodeId) {
        if peer != facts.config.node {
            self.dirty.insert(peer);
        }
    }

    /// An entry is durable here. If a node with another view sent it, its owners may lack it. A job
    /// with a new entry is not settled.
    pub(crate) fn offer_foreign(&mut self, facts: &Facts, key: EntryKey) {
        self.settled.remove(&key.job);
        let me = facts.config.node;
        let placement = facts.placement(key.job);
        let held = facts.ledger.edge(key.job, key.edge).map(|edge| edge.slots(key.number, true));
        self.offer_slots(facts, key.job, held.unwrap_or_default().minus(placement.slots_of(me)));
    }

    /// The owners of these slots of a job get an offer, soon.
    pub(crate) fn offer_slots(&mut self, facts: &Facts, job: JobId, foreign: SlotSet) {
        if foreign.is_empty() {
            return;
        }
        self.settled.remove(&job);
        for (owner, slots) in &facts.placement(job).by_owner {
            if !slots.and(foreign).is_empty() {
                self.offer_to(facts, *owner);
            }
        }
    }

    pub(crate) fn after_change(&mut self, facts: &Facts) {
        self.dirty = facts.live_others().collect();
        self.incoming.give_up(|node| !facts.members.is_reachable(node));
        // Offers of the earlier view are repeated, and their confirmations do not count any more, or nodes
        // could drop their copies in a circle.
        self.confirmed.clear();
        self.open.clear();
        self.settled.clear();
        self.done = DoneJobs::default();
        self.told.clear();
        // Offers at once: a new owner should not wait for the next round.
        (self.offered_at, self.offers) = (Duration::ZERO, 0);
        self.changed_at = facts.now;
        self.sweep_at = self.sweep_at.min(facts.now + SETTLED_AFTER);
        self.unsettled_since = self.unsettled_since.or(Some(facts.now));
    }

    /// Awaited members are given up: their copies are made anew.
    pub(crate) fn sweep_now(&mut self) {
        self.sweep_at = Duration::ZERO;
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let now = facts.now;
        if self.drained.is_some() {
            return;
        }
        let sweeps = now >= self.sweep_at;
        if sweeps {
            let settled = self.changed_at + SETTLED_AFTER;
            self.sweep_at = if now < settled { settled } else { now + SWEEP_EVERY };
            self.unsettle_some();
            self.done.other.clear();
        }
        if sweeps || self.draining {
            self.dirty.extend(facts.live_others());
        }
        let pause = if self.draining { Duration::ZERO } else { PAUSE_PER_OFFER * self.offers };
        if now >= self.offered_at + pause.clamp(OFFER_EVERY, LONGEST_PAUSE) {
            (self.offered_at, self.offers) = (now, 0);
            self.offer_unanswered_again(now);
            self.dirty.retain(|peer| facts.members.is_reachable(*peer));
            let ready =
                Vec::from_iter(self.dirty.extract_if(.., |peer| facts.peers.is_linked(*peer)));
            self.offer_all(facts, out, &ready);
        }
        self.incoming.tick(facts, out);
        if self.is_settled()
            && let Some(since) = self.unsettled_since.take()
        {
            let after_ms = (now - since).as_millis() as u64;
            if facts.awaits_members() {
                tracing::info!(
                    after_ms,
                    "every copy is in place, but for those of members that are awaited"
                );
            } else {
                tracing::info!(after_ms, "every copy is in place");
            }
        }
    }

    fn offer_unanswered_again(&mut self, now: Duration) {
        let oldest = now.saturating_sub(ANSWER_PATIENCE * (1 << PATIENCE_DOUBLINGS));
        self.done.offered.retain(|_, (since, _)| *since >= oldest);
        let Handoff { confirmed, open, dirty, .. } = self;
        open.retain(|key, open| {
            let late = confirmed.get(key).map_or(0, |confirmed| confirmed.late);
            let patience = ANSWER_PATIENCE * (1 << late.min(PATIENCE_DOUBLINGS));
            let over = now >= open.since + patience;
            if over {
                confirmed.entry(*key).or_default().late += 1;
                dirty.insert(key.1);
            }
            !over
        });
    }

    /// Offers each of these peers what it owns.
    fn offer_all(&mut self, facts: &Facts, out: &mut Outbox, peers: &[NodeId]) {
        if peers.is_empty() || facts.config.planted == Some(PlantedBug::ForgetHandoff) {
            return;
        }
        let mut done: SmallMap<NodeId, Vec<Hashed>> = SmallMap::default();
        for (job, held) in facts.ledger.jobs() {
            if self.settled.contains(&job) {
                continue;
            }
            // The answer to an open offer shows whether there is more to offer.
            let mut asked = Vec::new();
            for peer in peers {
                match self.open.get_mut(&(job, *peer)) {
                    Some(open) => open.is_overtaken = true,
                    None => asked.push(*peer),
                }
            }
            if asked.is_empty() {
                continue;
            }
            let hash = done::hash_of(held, false);
            for peer in asked {
                match hash.filter(|_| !self.done.other.contains(&(job, peer))) {
                    None => self.offer(facts, out, (job, held), peer),
                    Some(hash) if !self.wanted_by(facts, job, peer).is_empty() => {
                        done.get_or_default(peer).push((job, hash));
                    }
                    Some(_) => {}
                }
            }
        }
        for (peer, jobs) in done {
            for jobs in jobs.chunks(done::JOBS_PER_OFFER) {
                self.offer_done(facts, out, peer, jobs.to_vec());
            }
        }
    }

    fn offer_done(&mut self, facts: &Facts, out: &mut Outbox, peer: NodeId, jobs: Vec<Hashed>) {
        let (round, since) = (out.fresh_id(), facts.now);
        for (job, _) in &jobs {
            let open = OpenOffer { round, pages: 1, since, ..OpenOffer::default() };
            self.open.insert((*job, peer), open);
        }
        self.done.offered.insert(round, (since, jobs.clone()));
        out.send(peer, PeerMessage::OfferDone { round, jobs });
    }

    /// An owner has compared the jobs of an offer with its own, and names those of which it holds something
    /// else. They get a full offer at once. Returns the slots whose copies here may go, by job.
    pub(crate) fn on_have_done(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        (round, log): (u64, LogId),
        others: Vec<JobId>,
    ) -> Vec<(JobId, SlotSet)> {
        if facts.peers.log_of(from) != Some(log) {
            return Vec::new();
        }
        let others: BTreeSet<_> = others.into_iter().collect();
        let mut released = Vec::new();
        let (_, offered) = self.done.offered.remove(&round).unwrap_or_default();
        for (job, hash) in offered {
            let key = (job, from);
            if self.open.get(&key).is_none_or(|open| open.round != round) {
                continue;
            }
            self.open.remove(&key);
            let Some(held) = facts.ledger.job(job) else { continue };
            if others.contains(&job) {
                self.done.other.insert(key);
                self.offer(facts, out, (job, held), from);
                continue;
            }
            if done::hash_of(held, false) != Some(hash) {
                // The job has changed since the offer.
                self.offer_to(facts, from);
                continue;
            }
            let held = held.coverage(SlotSet::META, false);
            self.confirmed.insert(key, Confirmed { round, held, whole: SlotSet::META, late: 0 });
            let slots = self.released(facts, job);
            self.settle(facts, job);
            if !slots.is_empty() {
                released.push((job, slots));
            }
        }
        released
    }

    fn offer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, held): (JobId, &JobIndex),
        peer: NodeId,
    ) {
        self.tell_promise(facts, out, job, peer);
        let held = held.coverage(self.wanted_by(facts, job, peer), true);
        if held.is_empty() {
            return;
        }
        let (round, since) = (out.fresh_id(), facts.now);
        let intervals: usize = held.iter().map(|part| part.coverage.intervals().len()).sum();
        self.offers += 1 + (intervals / INTERVALS_PER_OFFER) as u32;
        let (offered, pages) = (held.clone(), peer::pages(held));
        let open = OpenOffer { round, pages: pages.len(), since, offered, ..OpenOffer::default() };
        self.open.insert((job, peer), open);
        // Otherwise the peer would ask for retired batches.
        Notices { facts, out, to: peer, job }.retired();
        for held in pages {
            out.send(peer, PeerMessage::Offer { job, round, held });
        }
    }

    /// All members have promised to store no more revisions of a stream's windows. An owner that was not
    /// there then, or has lost its log, would store one, so it receives the promise.
    fn tell_promise(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, peer: NodeId) {
        let Some(promise) = facts.retention.request(job) else { return };
        if !facts.placement(job).slots_of(peer).is_empty() && self.told.insert((job, peer)) {
            out.send(peer, promise);
        }
    }

    /// An owner confirms what it has. If that is new, returns the slots whose copies here may be
    /// dropped.
    pub(crate) fn on_have(&mut self, facts: &Facts, from: NodeId, have: Have) -> Option<SlotSet> {
        let Have { job, round, done, log, held } = have;
        if facts.peers.log_of(from) != Some(log) {
            return None;
        }
        let (key, mut is_finished) = ((job, from), false);
        if let Some(open) = self.open.get_mut(&key).filter(|open| open.round == round) {
            add_page(&mut open.held, held);
            open.pages -= usize::from(done);
            if open.pages > 0 {
                return None;
            }
            let OpenOffer { held, offered, is_overtaken, .. } = self.open.remove(&key)?;
            let whole = whole_slots(&held, &offered);
            // Later entries are left to their writers and to the next sweep. Otherwise offers would last as long as posts come.
            is_finished = !is_overtaken
                && !facts.awaits_members()
                && offered.iter().all(|part| whole.contains_all(part.slots));
            self.confirmed.insert(key, Confirmed { round, held, whole, late: 0 });
        } else {
            // An answer to an earlier offer is out of date.
            let confirmed = self.confirmed.get_mut(&key).filter(|known| known.round == round)?;
            add_page(&mut confirmed.held, held);
        }
        if let Some(mine) = facts.ledger.job(job).filter(|_| !is_finished) {
            let mine = mine.coverage(self.wanted_by(facts, job, from), true);
            if !self.has_confirmed(job, from, &mine) {
                // The next offer confirms what is being sent now.
                self.offer_to(facts, from);
            }
        }
        let released = self.released(facts, job);
        self.settle(facts, job);
        Some(released)
    }

    /// Settles a job that is done when all owners have confirmed the entries that this node holds.
    /// A settled job is not offered again in this view, except in its turn, and the confirmations
    /// are dropped.
    fn settle(&mut self, facts: &Facts, job: JobId) {
        let me = facts.config.node;
        let Some(held) = facts.ledger.job(job).filter(|held| held.is_complete()) else { return };
        let placement = facts.placement(job);
        let mut others = placement.by_owner.iter().filter(|(owner, _)| *owner != me);
        if others.all(|(owner, own)| self.has_confirmed(job, *owner, &held.coverage(*own, false))) {
            self.settled.insert(job);
            for (owner, _) in &placement.by_owner {
                self.confirmed.remove(&(job, *owner));
                self.open.remove(&(job, *owner));
            }
        }
    }

    /// Selects the settled jobs to be offered again with this sweep: an owner may have found a
    /// damaged record meanwhile.
    fn unsettle_some(&mut self) {
        let count = self.settled.len().div_ceil(SWEEPS);
        let after = self.unsettled.map_or(Bound::Unbounded, Bound::Excluded);
        let some: Vec<_> =
            self.settled.range((after, Bound::Unbounded)).take(count).copied().collect();
        self.unsettled = some.last().copied().filter(|_| some.len() == count);
        for job in some {
            self.settled.remove(&job);
        }
    }

    /// Slots that this node does not own, and of which all owners have confirmed their copies.
    fn released(&self, facts: &Facts, job: JobId) -> SlotSet {
        let Some(held) = facts.ledger.job(job) else { return SlotSet::EMPTY };
        let foreign = held.all_slots().minus(facts.placement(job).slots_of(facts.config.node));
        // The owners of every slot are in as many zones as the live members allow.
        if foreign.is_empty() || self.draining || !facts.suffice(facts.members.live.iter().copied())
        {
            return SlotSet::EMPTY;
        }
        self.confirmed_slots(facts, job, foreign, facts.replicas())
    }

    /// Of `slots`, those whose every entry here is confirmed by at least `enough` owners.
    fn confirmed_slots(&self, facts: &Facts, job: JobId, slots: SlotSet, enough: usize) -> SlotSet {
        let me = facts.config.node;
        let placement = facts.placement(job);
        let Some(held) = facts.ledger.job(job) else { return slots };
        let settled = self.settled.contains(&job);
        let parts = if settled { Vec::new() } else { held.coverage(slots, false) };
        slots
            .iter()
            .filter(|slot| {
                let owners = placement.owners(*slot).filter(|owner| *owner != me);
                let has_all = |owner: &NodeId| {
                    let confirmed = self.held_by(job, *owner);
                    let mut mine = parts.iter().filter(|part| part.slots.contains(*slot));
                    mine.all(|part| covered(confirmed, part).contains(*slot))
                };
                owners.filter(has_all).count() >= enough
            })
            .collect()
    }

    /// The peer was restarted, and may have lost its offers: they are repeated.
    pub(crate) fn offer_again(&mut self, facts: &Facts, peer: NodeId) {
        self.open.retain(|(_, node), _| *node != peer);
        self.told.retain(|(_, node)| *node != peer);
        self.settled.clear();
        self.done.other.clear();
        self.offer_to(facts, peer);
    }

    /// The peer has lost its log, so its confirmations do not count any more.
    pub(crate) fn void(&mut self, peer: NodeId) {
        self.confirmed.retain(|(_, node), _| *node != peer);
        self.open.retain(|(_, node), _| *node != peer);
        self.settled.clear();
        self.done.other.clear();
    }

    /// Jobs, written parts or kept results were dropped.
    pub(crate) fn forget(&mut self, jobs: &BTreeSet<JobId>) {
        for job in jobs {
            self.incoming.forget(*job);
            self.settled.remove(job);
        }
        self.told.retain(|(job, _)| !jobs.contains(job));
        self.confirmed.retain(|(job, _), _| !jobs.contains(job));
        self.open.retain(|(job, _), _| !jobs.contains(job));
    }

    /// Entries still to move, per job and owner.
    pub(crate) fn moves(&self, facts: &Facts) -> Vec<(JobId, NodeId, u64)> {
        let me = facts.config.node;
        let mut moves = Vec::new();
        for (job, held) in facts.ledger.jobs().filter(|(job, _)| !self.settled.contains(job)) {
            let placement = facts.placement(job);
            for (owner, _) in placement.by_owner.iter().filter(|(owner, _)| *owner != me) {
                let foreign = self.wanted_by(facts, job, *owner).minus(placement.slots_of(me));
                let confirmed = self.held_by(job, *owner);
                let mut left = 0;
                for part in held.coverage(foreign, true) {
                    let open = part.slots.minus(covered(confirmed, &part)).len() as u64;
                    left += open * part.coverage.count();
                }
                if left > 0 {
                    moves.push((job, *owner, left));
                }
            }
        }
        moves
    }
}
