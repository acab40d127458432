//! The Raft group of one epoch: its timers, its pre-vote, and the way of its messages.
//!
//! A node raises its term only after a majority has said that it hears no leader. So a node that returns from a cut
//! deposes nobody (D. Ongaro, "Consensus: Bridging Theory and Practice", 2014, sections 6.2, 6.4 and 9.6).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_protocol::NodeId;
use noraft::Action;

use crate::leader::Leader;
use crate::log::Log;
use crate::message::{Epoch, Held, Lag, Message, Outgoing, Raft, Snapshot, Synced};
use crate::state::State;
use crate::terms::Position;
use crate::view::View;
use crate::voter_id::{VoterId, hash};

/// The least time between two heartbeats.
const HEARTBEAT: Duration = Duration::from_millis(400);
/// A leader that is silent for so long counts as gone.
const TIMEOUT: Duration = Duration::from_millis(1_500);
/// A voter without a leader campaigns within so many milliseconds.
const SPREAD_MS: u64 = 400;
/// The applied index gets a write of its own if no new entry has taken it to the disk within this time.
const QUIET: Duration = Duration::from_millis(20);

pub(crate) struct Group {
    pub(crate) epoch: Epoch,
    pub(crate) log: Log,
    me: NodeId,
    leading: Option<Leader>,
    /// The last term that this process has led.
    led: Option<u64>,
    /// The last leader, and when it was heard.
    followed: Option<(NodeId, Duration)>,
    /// The index that this leader has applied.
    pub(crate) leaders_index: u64,
    /// What the leader has on its disk, until this disk has it, too.
    synced: Option<Synced>,
    /// When a leader sends its next heartbeat, or another voter campaigns.
    timer: Option<Duration>,
    /// The voters that would vote for this one, during a pre-vote.
    supporters: Option<BTreeSet<VoterId>>,
    /// The last voter id of each node that was heard.
    voter_ids: BTreeMap<NodeId, VoterId>,
    /// What each node was last sent to catch up, and when.
    repairs: BTreeMap<NodeId, (Repair, Duration)>,
    /// The term whose leader has contradicted this log. The node takes no part until a later leader speaks.
    diverged_in: Option<u64>,
    /// The applied index and the end of the log, at the last look.
    seen: (u64, Position),
    /// When the applied index gets a write of its own.
    settle_at: Option<Duration>,
    /// The last index that has got one. With it, a restarted node knows which entries no leader may replace.
    settled: u64,
}

/// What a node gets that has missed entries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repair {
    Snapshot,
    EntriesAfter(Position),
}

impl Group {
    pub(crate) fn new(me: NodeId, epoch: Epoch, log: Log) -> Self {
        let (leading, followed, leaders_index, timer, supporters, voter_ids) = Default::default();
        let seen = (log.applied().position.index, log.last());
        Self {
            epoch,
            log,
            me,
            leading,
            led: None,
            synced: None,
            followed,
            leaders_index,
            timer,
            supporters,
            voter_ids,
            repairs: BTreeMap::new(),
            diverged_in: None,
            seen,
            settle_at: None,
            settled: seen.0,
        }
    }

    pub(crate) fn leader(&self, now: Duration) -> Option<NodeId> {
        let followed = self.followed.filter(|(_, at)| now < *at + TIMEOUT).map(|(node, _)| node);
        self.leading.as_ref().map(|_| self.me).or(followed)
    }

    pub(crate) const fn has_diverged(&self) -> bool {
        self.diverged_in.is_some()
    }

    pub(crate) fn lag(&self, now: Duration) -> Option<Lag> {
        let is_behind = self.leader(now).is_some_and(|leader| leader != self.me)
            && self.leaders_index > self.log.applied().position.index;
        if self.has_diverged() { Some(Lag::Diverged) } else { is_behind.then_some(Lag::Behind) }
    }

    pub(crate) fn held(&self) -> Held {
        let (last, configs) = (self.log.last(), self.log.configs());
        Held { epoch: self.epoch, last, configs, has_diverged: self.has_diverged() }
    }

    /// The state for readers, if no majority can do without this node. `None` if they would see a change of which it can't
    /// tell whether that has taken effect. A change does so at its leader first, or else with an entry of a later term.
    pub(crate) fn certain_state(&self) -> Option<State> {
        let possible = match self.led == Some(self.log.last().term) {
            true => self.log.state_before_last_term(),
            false => self.log.stored().into_last_state(),
        };
        let is_me = |voter| voter == self.log.voter_id();
        let is_alone = self.log.configs().iter().all(|config| config.is_majority(is_me));
        let applied = &self.log.applied().state;
        (is_alone || applied.reads_like(&possible)).then_some(possible)
    }

    /// The applied index that the file has to have. One of two voters needs the last one, to read alone after a restart.
    pub(crate) fn index_to_store(&self) -> u64 {
        let Snapshot { config, position, .. } = self.log.applied();
        if config.voters.len() == 2 { position.index } else { self.settled }
    }

    /// Whether a later call of [`Group::advance`] changes the [index to store](Group::index_to_store).
    pub(crate) const fn is_settling(&self) -> bool {
        self.settle_at.is_some()
    }

    fn settle(&mut self, now: Duration) {
        let Snapshot { config, position, .. } = self.log.applied();
        let (applied, last) = std::mem::replace(&mut self.seen, (position.index, self.log.last()));
        if last != self.log.last() {
            self.settle_at = None;
        } else if applied != position.index && config.voters.len() > 2 {
            self.settle_at.get_or_insert(now + QUIET);
        } else if self.settle_at.take_if(|at| now >= *at).is_some() {
            self.settled = applied;
        }
    }

    pub(crate) fn snapshot(&self) -> Message {
        Message::Snapshot(Box::new(self.log.applied().clone()), self.log.terms.clone())
    }

    /// Sends a node the state, unless that is under way.
    pub(crate) fn send_snapshot(&mut self, now: Duration, node: NodeId, out: &mut Outgoing) {
        if !self.has_diverged() && self.begin_repair(now, node, Repair::Snapshot) {
            out.push((node, self.snapshot()));
        }
    }

    /// Returns `false` if the same has just been sent. A node that lags asks for it in its answer to every message.
    fn begin_repair(&mut self, now: Duration, node: NodeId, repair: Repair) -> bool {
        let last = self.repairs.get(&node);
        let is_due = last.is_none_or(|(last, at)| *last != repair || now >= *at + HEARTBEAT);
        if is_due {
            self.repairs.insert(node, (repair, now));
        }
        is_due
    }

    /// Begins an election.
    pub(crate) fn campaign(&mut self, view: &View) {
        self.log.campaign(hash(&(self.log.voter_id(), view.entropy, view.now)));
        self.wait(view.now + HEARTBEAT);
    }

    /// Takes a message of this epoch. [`Group::advance`] has to follow.
    pub(crate) fn receive(
        &mut self,
        view: &View,
        (node, voter_id): (NodeId, VoterId),
        message: Message,
        out: &mut Outgoing,
    ) {
        if let Message::Raft(Raft::Append { term, .. }) = &message {
            self.diverged_in.take_if(|diverged_in| *diverged_in < *term);
        }
        if self.has_diverged() {
            return;
        }
        self.voter_ids.insert(node, voter_id);
        match (message, &mut self.leading) {
            (Message::Raft(message), _) => self.on_raft(view.now, (node, voter_id), message),
            (Message::Snapshot(snapshot, terms), None) => {
                let installed = self.log.install(*snapshot, terms);
                if installed.is_err() {
                    self.diverge(node, self.log.term());
                }
            }
            (Message::PreVote(last), None) => {
                let agrees = self.leader(view.now).is_none_or(|leader| leader == node)
                    && self.log.may_elect(last);
                out.extend(agrees.then_some((node, Message::WouldVote)));
            }
            (Message::WouldVote, None) => self.on_support(view, voter_id),
            // A node that gets no answer asks again.
            (Message::Ask { id, changes }, Some(leader)) if self.log.has_room() => {
                let before = self.log.last();
                if !leader.has(node, id) {
                    changes.into_iter().for_each(|change| self.log.propose(change));
                }
                match self.log.last() == before {
                    true => leader.on_ask(view, &self.log, (node, id), out),
                    false => leader.answer_when_applied(&self.log, node, id),
                }
            }
            (Message::Read { id, term }, Some(leader)) => {
                let both = [voter_id, self.log.voter_id()];
                let is_confirmed = term == self.log.term()
                    && self.log.config().is_majority(|voter| both.contains(&voter));
                match is_confirmed {
                    true => leader.answer_when_applied(&self.log, node, id),
                    false => leader.on_ask(view, &self.log, (node, id), out),
                }
            }
            (Message::Synced(synced), None) if synced.voter == self.log.voter_id() => {
                self.synced = Some(synced)
            }
            (Message::Confirm { term, round }, _) if term == self.log.term() => {
                out.push((node, Message::Confirmed { term, round }))
            }
            (Message::Confirmed { term, round }, Some(leader)) if term == self.log.term() => {
                leader.on_confirmed(voter_id, round)
            }
            _ => {}
        }
    }

    /// Does what is due. The log is on this node's disk up to `durable`.
    pub(crate) fn advance(&mut self, view: &View, durable: Position, out: &mut Outgoing) {
        if self.has_diverged() {
            return self.settle(view.now);
        }
        match self.log.raft.role().is_leader() {
            true => self.lead(view, durable),
            false => self.follow(view, out),
        }
        while let Some(action) = self.log.raft.actions_mut().next() {
            self.carry_out(view, action, out);
        }
        if let Some(leader) = &mut self.leading {
            leader.answer(&self.log, out);
            leader.tell_synced(view, &self.log, durable, out);
        }
        self.apply_synced(durable, out);
        self.log.compact();
        self.settle(view.now);
    }

    /// Applies what both the leader and this voter have on disk. After a vote in a later term, that proves no commit.
    fn apply_synced(&mut self, durable: Position, out: &mut Outgoing) {
        if let Some(Synced { last, answers, .. }) =
            self.synced.take_if(|synced| synced.last <= durable)
            && last.term == self.log.term()
            && self.log.contains(durable)
        {
            self.log.apply_committed(last.index);
            out.extend(answers.map(|id| (self.me, Message::Answer { id, index: last.index })));
        }
    }

    fn lead(&mut self, view: &View, durable: Position) {
        if self.leading.is_none() {
            tracing::info!(term = self.log.term(), "this node leads the catalog");
            (self.followed, self.timer, self.led) = (None, None, Some(self.log.term()));
        }
        let leader = self.leading.get_or_insert_with(|| Leader::new(view.now));
        leader.hears(view.now, self.me, self.log.voter_id());
        if !leader.is_heard(view.now, &self.log) {
            tracing::warn!("too few voters answer: this node leads the catalog no more");
            (self.log, self.leading) = (Log::open(self.log.voter_id(), self.log.stored()), None);
            return self.wait(view.now + TIMEOUT);
        }
        let before = self.log.applied().position;
        if self.log.contains(durable) {
            self.log.apply(Leader::on_enough_disks(view, &self.log, durable.index));
        }
        leader.reconfigure(view, &mut self.log);
        if self.log.applied().position != before || self.timer <= Some(view.now) {
            self.timer = Some(view.now + HEARTBEAT);
            // A leader without followers would tell no new member.
            let entries = noraft::LogEntries::new(self.log.last().into());
            let raft = &mut self.log.raft;
            let (from, term, commit_index) = (raft.id(), raft.current_term(), raft.commit_index());
            raft.actions_mut().broadcast_message.get_or_insert(
                noraft::Message::AppendEntriesCall { from, term, commit_index, entries },
            );
        }
    }

    fn follow(&mut self, view: &View, out: &mut Outgoing) {
        if self.leading.take().is_some() || self.timer.is_none() {
            self.wait(view.now);
        }
        if self.timer <= Some(view.now) {
            self.wait(view.now + HEARTBEAT);
            // Learners ask, too: the answer may be a later epoch.
            self.supporters = self.log.config().votes(self.log.voter_id()).then(BTreeSet::new);
            let config = self.log.config();
            let voters = config.voters_among(&view.reachable);
            out.extend(voters.map(|node| (node, Message::PreVote(self.log.last()))));
        }
    }

    /// Campaigns at some time soon after this one, and not before.
    fn wait(&mut self, until: Duration) {
        let spread = Duration::from_millis(hash(&(self.log.voter_id(), until)) % SPREAD_MS);
        (self.timer, self.supporters) = (Some(until + spread), None);
    }

    fn on_support(&mut self, view: &View, voter_id: VoterId) {
        let Some(supporters) = &mut self.supporters else { return };
        supporters.insert(voter_id);
        if self.log.config().is_majority(|voter_id| supporters.contains(&voter_id)) {
            self.campaign(view);
        }
    }

    fn on_raft(&mut self, now: Duration, (node, voter_id): (NodeId, VoterId), message: Raft) {
        let (before, vote, last) = self.log.hard_state();
        match (&message, &mut self.leading) {
            (Raft::Append { term, commit, .. }, _) if *term >= before => {
                (self.leading, self.followed, self.leaders_index) =
                    (None, Some((node, now)), *commit);
                self.wait(now + TIMEOUT);
            }
            (Raft::Appended { term, .. }, Some(leader)) if *term == before => {
                leader.hears(now, node, voter_id)
            }
            _ => {}
        }
        let senders_term = if let Raft::Append { term, .. } = message { term } else { before };
        if self.log.receive(voter_id, message).is_err() {
            return self.diverge(node, senders_term);
        }
        if !self.log.contains(last) {
            tracing::warn!(leader = %node, index = last.index, "the catalog's leader replaces an entry that was not known to be committed");
        }
        let (term, voted, _) = self.log.hard_state();
        if voted == Some(voter_id) && (term, voted) != (before, vote) {
            self.leading = None;
            self.wait(now + TIMEOUT);
        }
    }

    /// Keeps the log as it is, although the leader of a term has another history.
    fn diverge(&mut self, leader: NodeId, term: u64) {
        tracing::error!(%leader, "this node keeps its commits, and tables wait, because {}; see `cortado nodes`", Lag::Diverged);
        (self.diverged_in, self.followed) = (Some(term), None);
    }

    fn carry_out(&mut self, view: &View, action: Action, out: &mut Outgoing) {
        let node_of = |id| {
            self.voter_ids.iter().find(|(_, voter_id)| voter_id.id() == id).map(|(node, _)| *node)
        };
        match action {
            Action::BroadcastMessage(message) => {
                let message = Message::Raft(self.log.encode(VoterId::default(), &message));
                let others = view.reachable.iter().filter(|node| **node != self.me);
                out.extend(others.map(|node| (*node, message.clone())));
            }
            Action::SendMessage(to, message) => {
                let Some(node) = node_of(to) else { return };
                if let noraft::Message::AppendEntriesCall { entries, .. } = &message
                    && !entries.is_empty()
                    && let repair = Repair::EntriesAfter(entries.prev_position().into())
                    && !self.begin_repair(view.now, node, repair)
                {
                    return;
                }
                out.push((node, Message::Raft(self.log.encode(VoterId(to.get()), &message))));
            }
            Action::InstallSnapshot(to) => {
                if let Some(node) = node_of(to) {
                    self.send_snapshot(view.now, node, out);
                }
            }
            // The timers are this file's, and the replica stores every change of the log.
            Action::SetElectionTimeout
            | Action::SaveCurrentTerm
            | Action::SaveVotedFor
            | Action::AppendLogEntries(_) => {}
        }
    }
}
