//! What a replica tells its node and the operator.

use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::catalog::CatalogStatus;

use super::Replica;
use crate::group::Group;
use crate::message::Lag;
use crate::state::State;
use crate::verdict::Verdict;
use crate::view::View;
use crate::voters;

/// For so long after a message of another catalog, this one serves nothing.
const MIXED_FOR: Duration = Duration::from_secs(3);

impl Replica {
    /// The leader, if this node has heard one lately.
    #[must_use]
    pub fn leader(&self, now: Duration) -> Option<NodeId> {
        self.running()?.leader(now)
    }

    /// Why the replica of a member can't answer, as far as this node knows.
    #[must_use]
    pub fn lag_of(&self, node: NodeId, now: Duration) -> Option<Lag> {
        if node == self.me { self.group.as_ref()?.lag(now) } else { self.lags.of(node, now) }
    }

    /// A state with exactly the changes that have taken effect, if this node can tell them, and no majority can do without
    /// it, as of two voters.
    #[must_use]
    pub fn state_without_leader(&self, view: &View) -> Option<State> {
        let group = self.running()?;
        let is_stored = self.storage.durable == self.version();
        let is_me = |voter_id| voter_id == self.voter_id();
        let is_needed = group.log.configs().iter().all(|config| config.need(is_me));
        (!self.is_mixed(view) && is_stored && is_needed).then(|| group.certain_state())?
    }

    /// Whether it waits for a founding, an election or a write, so that its timers matter.
    #[must_use]
    pub fn is_busy(&self, now: Duration) -> bool {
        self.founder.is_busy()
            || self.is_in_force() && self.leader(now).is_none()
            || self.group.as_ref().is_some_and(Group::is_settling)
    }

    /// Whether the leader is going to take the vote of this node, if the node drains.
    #[must_use]
    pub fn has_vote_to_give(&self, now: Duration, min_copies: usize) -> bool {
        let config = self.running().map(|group| group.log.config()).unwrap_or_default();
        self.leader(now).is_some()
            && config.votes(self.voter_id())
            && config.voters.union(&config.next).count() > voters::least(min_copies)
    }

    /// Whether the catalog is about to replace a lost voter id of this node, and can't spare another voter until then.
    #[must_use]
    pub fn awaits_voter_id(&self, view: &View) -> bool {
        let has_rejoined = self.running().is_some_and(|group| {
            let config = &group.log.applied().config;
            let has_old = config.voters.iter().any(|voter_id| {
                *voter_id != self.voter_id() && voter_id.among(&[self.me]).is_some()
            });
            let is_spare = config.learners.contains(&self.voter_id())
                && (config.voters.len() == voters::MOST
                    || !view.zones.is_empty()
                    || !view.live.contains(&self.me));
            config.next.is_empty() && !has_old && (config.votes(self.voter_id()) || is_spare)
        });
        self.is_in_force() && !has_rejoined && !self.needs_recovery() && !self.is_mixed(view)
    }

    /// For each set of voters that may still decide: how many of the `working` nodes it can spare, or `None` without a majority.
    #[must_use]
    pub fn spare_voters(&self, working: &[NodeId]) -> Vec<Option<usize>> {
        let all = self.group.iter().flat_map(|group| group.log.configs());
        let sets =
            all.flat_map(|config| [config.voters, config.next]).filter(|set| !set.is_empty());
        sets.map(|set| {
            set.iter()
                .filter_map(|voter_id| voter_id.among(working))
                .count()
                .checked_sub(set.len() / 2 + 1)
        })
        .collect()
    }

    /// Whether every majority of its voters has some property, which a greater set has, too.
    #[must_use]
    pub fn all_majorities(&self, members: &[NodeId], have: impl Fn(&[NodeId]) -> bool) -> bool {
        let config = self.running().map(|group| group.log.config()).unwrap_or_default();
        let voters = Vec::from_iter(config.voters.iter().map(|voter_id| voter_id.among(members)));
        let is_least = |set: &u32| set.count_ones() as usize == voters.len() / 2 + 1;
        let has = |set: u32| {
            let chosen = voters.iter().enumerate().filter(|(at, _)| set >> at & 1 == 1);
            have(&Vec::from_iter(chosen.filter_map(|(_, node)| *node)))
        };
        (1..=voters::MOST).contains(&voters.len())
            && config.next.is_empty()
            && (0..1 << voters.len()).filter(is_least).all(has)
    }

    /// Whether all members have answered, and only [`Replica::recover`] helps.
    fn needs_recovery(&self) -> bool {
        self.founder.verdict == Some(Verdict::Incomplete)
    }

    /// `None` unless the catalog is in force.
    #[must_use]
    pub fn status(&self, view: &View) -> Option<CatalogStatus> {
        let (group, leader) = (self.group.as_ref(), self.leader(view.now));
        let is_hindered = leader.is_none()
            || self.lag_of(self.me, view.now).is_some()
            || self.is_mixed(view)
            || view.reachable.len() < view.needed();
        self.is_in_force().then(|| CatalogStatus {
            epoch: group.map_or(0, |group| group.epoch.ballot.number),
            version: self.state().map_or(0, |state| state.version()),
            leader,
            voters: self.voters(view),
            lag: group.map_or(0, |group| {
                group.leaders_index.max(group.log.last().index) - group.log.applied().position.index
            }),
            problem: is_hindered.then(|| self.problem(view)),
        })
    }

    /// Why a request may not be ready, and what to do.
    #[must_use]
    pub fn problem(&self, view: &View) -> String {
        if let Some(node) = self.stranger(view) {
            return format!(
                "{node} and {0} have the catalogs of two clusters, which never merge: stop the \
                 nodes of one, or give them empty data folders. That of {0} has {1} tables",
                self.me,
                self.state().map_or(0, |state| state.list(|_| true, &[]).len())
            );
        }
        if let diverged @ [_, ..] = &self.diverged(view)[..] {
            return format!(
                "the catalog of {0} contradicts the leader's, which lacks some of its commits: a disk has gone back \
                 to an older state. To keep these commits, and lose the leader's since then, stop all nodes but {0}, \
                 run `cortado recover --yes`, and start them again. To keep the leader's, run `cortado recover` now",
                NodeId::join(diverged, ", ")
            );
        }
        if let Some(lag) = self.lag_of(self.me, view.now) {
            return format!("use another node than {}, because {lag}", self.me);
        }
        if self.founder.verdict == Some(Verdict::Partial) {
            return "one of the cluster's first nodes does not answer, and may have the catalog: start it. If \
                    no node is missing, or it is lost for good, run `cortado recover`".to_owned();
        }
        if self.needs_recovery() {
            return "most voters of the catalog have lost their data folders: put these back, or run \
                    `cortado recover`, which goes on from what is left".to_owned();
        }
        if self.leader(view.now).is_some() && view.reachable.len() < view.needed() {
            return format!(
                "a change of the catalog needs {} nodes: start those that are down",
                view.needed()
            );
        }
        let is_away = |node: &NodeId| !view.reachable.contains(node);
        let mut away = Vec::from_iter(self.voters(view).into_iter().filter(is_away));
        if away.is_empty() || self.running().is_none() {
            away = view.members.iter().copied().filter(is_away).collect();
        }
        if !self.is_in_force() && !away.is_empty() {
            return format!(
                "the catalog begins once all members answer: start {}, or `cortado forget` a node that is \
                 lost for good",
                NodeId::join(&away, ", ")
            );
        }
        if away.is_empty() {
            return "the catalog waits for a majority of its voters; see `cortado nodes`"
                .to_owned();
        }
        format!(
            "the catalog has no majority while these nodes are away: start {}. If their disks are \
             lost for good, start them with empty data folders",
            NodeId::join(&away, ", ")
        )
    }

    /// Whether the members have two histories. Nothing is served then, since either may lack a commit.
    pub(super) fn is_mixed(&self, view: &View) -> bool {
        self.stranger(view).is_some() || !self.diverged(view).is_empty()
    }

    /// The members that have commits which a leader lacks.
    fn diverged(&self, view: &View) -> Vec<NodeId> {
        let has_diverged = |node: &NodeId| self.lag_of(*node, view.now) == Some(Lag::Diverged);
        view.members.iter().copied().filter(has_diverged).collect()
    }

    fn stranger(&self, view: &View) -> Option<NodeId> {
        self.stranger.filter(|(_, at)| view.now < *at + MIXED_FOR).map(|(node, _)| node)
    }

    /// The group, unless this node has promised a later one, or has diverged.
    pub(super) fn running(&self) -> Option<&Group> {
        self.group
            .as_ref()
            .filter(|group| group.epoch.ballot >= self.identity.promised && !group.has_diverged())
    }

    /// An earlier voter id of this node is left out.
    fn voters(&self, view: &View) -> Vec<NodeId> {
        let config = self.group.as_ref().map(|group| group.log.config()).unwrap_or_default();
        let config = if config.next.is_empty() { config.voters.iter() } else { config.next.iter() };
        let mut nodes = Vec::from_iter(config.filter_map(|voter_id| {
            voter_id
                .among(&view.members)
                .filter(|node| *node != self.me || *voter_id == self.voter_id())
        }));
        nodes.sort_unstable();
        nodes
    }
}
