//! What a leader does beside Raft's replication: it confirms reads, waits for W disks, and replaces voters.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::NodeId;

use crate::log::Log;
use crate::message::{Message, Outgoing, Synced};
use crate::terms::Position;
use crate::view::View;
use crate::voter_id::{Configuration, VoterId};
use crate::voters::{self, Claim};

/// A member that has not answered for so long is silent.
const SILENCE: Duration = Duration::from_secs(3);
/// The least time between two looks at the configuration.
const CHOOSE_EVERY: Duration = Duration::from_millis(40);
/// A learner has caught up if it lacks fewer entries.
const CLOSE: u64 = 16;

/// The request of a node.
struct Request {
    id: u64,
    /// The end of the log with its changes.
    index: u64,
    /// The first round that has begun after it, if it needs one.
    round: Option<u64>,
}

/// The state of one term's leader.
#[derive(Default)]
pub(crate) struct Leader {
    since: Duration,
    /// The voter id with which each member has answered last, and when.
    heard: BTreeMap<NodeId, (VoterId, Duration)>,
    asked: BTreeMap<NodeId, Request>,
    round: u64,
    /// The last round that each voter has confirmed.
    confirmed: BTreeMap<VoterId, u64>,
    chosen_at: Duration,
    /// The last index of which the voters were told that this disk has it.
    synced: u64,
}

impl Leader {
    pub(crate) fn new(now: Duration) -> Self {
        Self { since: now, chosen_at: now, ..Self::default() }
    }

    pub(crate) fn hears(&mut self, now: Duration, node: NodeId, voter_id: VoterId) {
        self.heard.insert(node, (voter_id, now));
    }

    pub(crate) fn on_confirmed(&mut self, voter_id: VoterId, round: u64) {
        let last = self.confirmed.entry(voter_id).or_default();
        *last = round.max(*last);
    }

    /// Begins a round for a request whose changes are in the log. A majority that confirms it proves that no later
    /// leader had committed anything when the request came.
    pub(crate) fn on_ask(
        &mut self,
        view: &View,
        log: &Log,
        (node, id): (NodeId, u64),
        out: &mut Outgoing,
    ) {
        self.round += 1;
        if !self.has(node, id) {
            self.asked
                .insert(node, Request { id, index: log.last().index, round: Some(self.round) });
        }
        let (config, confirm) =
            (log.config(), Message::Confirm { term: log.term(), round: self.round });
        out.extend(config.voters_among(&view.reachable).map(|voter| (voter, confirm.clone())));
    }

    /// Takes a request that needs no round: its sender has confirmed this leader, or the commit of its changes will.
    /// If it has come before, it waits for its round no more, whose messages may be lost.
    pub(crate) fn answer_when_applied(&mut self, log: &Log, node: NodeId, id: u64) {
        let earlier = self.asked.get(&node).filter(|asked| asked.id == id);
        let index = earlier.map_or(log.last().index, |asked| asked.index);
        self.asked.insert(node, Request { id, index, round: None });
    }

    /// Whether the log has the changes of this request already.
    pub(crate) fn has(&self, node: NodeId, id: u64) -> bool {
        self.asked.get(&node).is_some_and(|asked| asked.id == id)
    }

    /// Answers the requests that are confirmed and applied.
    pub(crate) fn answer(&mut self, log: &Log, out: &mut Outgoing) {
        let is_due = |_: &NodeId, asked: &mut Request| {
            asked.index <= log.applied().position.index
                && log
                    .config()
                    .is_majority(|voter_id| self.confirmed.get(&voter_id) >= asked.round.as_ref())
        };
        let due = self.asked.extract_if(.., is_due);
        out.extend(
            due.map(|(node, Request { id, index, .. })| (node, Message::Answer { id, index })),
        );
    }

    /// Tells the other two of three voters how far this disk has come. Each of them is a majority with the leader, so it
    /// learns of a commit one round trip before the leader could say so.
    pub(crate) fn tell_synced(
        &mut self,
        view: &View,
        log: &Log,
        last: Position,
        out: &mut Outgoing,
    ) {
        let told = std::mem::replace(&mut self.synced, last.index);
        // Copies prove the commit only of an entry of this term.
        if last.index <= told.max(log.applied().position.index) || last.term != log.term() {
            return;
        }
        let [config] = &log.configs()[..] else { return };
        let is_one_of_three =
            config.voters.len() == 3 && config.next.is_empty() && config.votes(log.voter_id());
        if !is_one_of_three || view.needed() > 2 {
            return;
        }
        for &voter in config.voters.iter().filter(|voter| **voter != log.voter_id()) {
            let Some(node) = voter.among(&view.reachable) else { continue };
            let asked = self
                .asked
                .get(&node)
                .filter(|asked| asked.round.is_none() && asked.index <= last.index);
            let answers = asked.map(|asked| asked.id);
            out.push((node, Message::Synced(Synced { voter, last, answers })));
        }
    }

    /// Whether a majority has answered lately. Otherwise the heartbeats of this leader only keep others from voting.
    pub(crate) fn is_heard(&self, now: Duration, log: &Log) -> bool {
        now < self.since + SILENCE
            || log.config().is_majority(|voter_id| {
                self.heard.values().any(|(heard, at)| *heard == voter_id && now < *at + SILENCE)
            })
    }

    /// The index up to which all changes are on W disks. This node has `durable` on its own.
    pub(crate) fn on_enough_disks(view: &View, log: &Log, durable: u64) -> u64 {
        let peers = log.raft.peers().filter_map(|peer| log.raft.follower_match_index(peer));
        let mut ends = Vec::from_iter(peers.map(|index| index.get()).chain([durable]));
        ends.sort_unstable_by(|a, b| b.cmp(a));
        let enough =
            ends.get(view.needed() - 1).copied().unwrap_or(0).max(log.applied().position.index);
        (enough..durable).find(|index| log.is_change(index + 1)).unwrap_or(durable)
    }

    /// Proposes another configuration if the members call for it, and the last such change is committed.
    pub(crate) fn reconfigure(&mut self, view: &View, log: &mut Log) {
        let committed = log.raft.log().get_position_and_config(log.raft.commit_index());
        let is_settled = committed.is_some_and(|(position, config)| {
            position.term.get() == log.term()
                && config == log.raft.config()
                && !config.is_joint_consensus()
        });
        if !is_settled || view.now < self.chosen_at + CHOOSE_EVERY {
            return;
        }
        self.chosen_at = view.now;
        self.heard.retain(|node, _| view.members.contains(node));
        let config = log.config();
        let is_unheard = |id: &&VoterId| self.heard.values().all(|(heard, _)| heard != *id);
        let unheard = config.learners.iter().chain(&config.voters).filter(is_unheard);
        let mut present =
            BTreeMap::from_iter(unheard.filter_map(|id| Some((id.among(&view.members)?, *id))));
        present.extend(self.heard.iter().map(|(node, (voter_id, _))| (*node, *voter_id)));
        let claims = present.iter().filter_map(|(node, voter_id)| {
            let claim = self.claim(view, log, &config, (*node, *voter_id))?;
            Some((claim, *voter_id, view.zones.get(node)))
        });
        let next = voters::choose(claims.collect(), view.min_copies)
            .filter(|next| *next != config.voters)
            .unwrap_or_default();
        let learns = |voter_id: &VoterId| !config.votes(*voter_id) && !next.contains(voter_id);
        let learners = present.into_values().filter(learns).collect();
        let wanted = Configuration { voters: config.voters.clone(), next, learners };
        if wanted != config {
            log.raft.propose_config((&wanted).into());
        }
    }

    fn claim(
        &self,
        view: &View,
        log: &Log,
        config: &Configuration,
        (node, voter_id): (NodeId, VoterId),
    ) -> Option<Claim> {
        let answers = view.reachable.contains(&node)
            && self.heard.get(&node).is_some_and(|(_, at)| view.now < *at + SILENCE);
        let end = log.raft.follower_match_index(voter_id.id()).map_or(0, |index| index.get());
        match (config.votes(voter_id), answers, view.live.contains(&node)) {
            (true, true, true) => Some(Claim::Working),
            (true, true, false) => Some(Claim::Leaving),
            (true, false, _) => Some(Claim::Silent),
            (false, true, true) if end > 0 && end + CLOSE > log.last().index => Some(Claim::Ready),
            (false, ..) => None,
        }
    }
}
