//! Which members are enough: to acknowledge an entry, to find all acknowledged entries, and to take an irreversible step.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::NodeId;
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::expiry::needed;
use cortado_protocol::topology::{Copies, MemberMap, Zone};

use super::Facts;

/// Time after which all live nodes have the same view. A node that has run for less may see fewer
/// members than there are.
const JOIN: Duration = Duration::from_secs(5);

const MAY_HAVE_LOST: &str = "the cluster has lost disks that may have had the last copies of acknowledged events, so \
    no stream can prove that it is whole. Put these data folders back if they still exist. `cortado accept-loss` goes \
    on with the events that are left";

/// Why this node can acknowledge nothing now. That may change with the members, so clients try again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoReplicas {
    /// This node's version, R or W does not fit the cluster's.
    #[error("{node} takes no roles: {why}")]
    Incompatible { node: NodeId, why: String },
    /// Fewer members live than an acknowledgement needs.
    #[error("waiting for replicas: {live} of {needed}")]
    TooFew { live: usize, needed: usize },
    /// The same while a new member waits for its roles.
    #[error(
        "waiting for replicas: {live} of {needed}; {node} is new, and takes no roles until {needed} older members know it"
    )]
    Unsettled { live: usize, needed: usize, node: NodeId },
    /// The live members are in too few zones.
    #[error("waiting for replicas: the live nodes are in fewer than {needed} zones")]
    Zones { needed: usize },
    /// No other member would ask for what this node acknowledges.
    #[error("this node has joined or returned, and waits for an older member")]
    Unseen,
}

impl From<NoReplicas> for ClientError {
    fn from(error: NoReplicas) -> Self {
        Self::new(ErrorKind::Unavailable, error.to_string())
    }
}

impl Facts {
    /// The copies that all acknowledged entries have. Readers and irreversible steps may rely on them.
    pub fn proved_copies(&self) -> Copies {
        self.map.current.copies.unwrap_or_else(|| self.config.first_copies())
    }

    /// The copies that new entries get. While they rise, these are more than the proved ones.
    pub(crate) fn written_copies(&self) -> Copies {
        self.map.rising().unwrap_or_else(|| self.proved_copies())
    }

    /// The number of owners of a slot (R).
    pub fn replicas(&self) -> usize {
        self.written_copies().replicas.into()
    }

    /// The copies that an acknowledgement needs now (W).
    pub(crate) fn min_copies(&self) -> usize {
        self.written_copies().min_copies.into()
    }

    /// The W of a topology that names none.
    pub(crate) fn first_min_copies(&self) -> usize {
        self.config.first_copies().min_copies.into()
    }

    /// Why no stream may answer, if lost disks may have had the last copies of events.
    pub fn possible_loss(&self) -> Option<&'static str> {
        self.peers.losses.is_unaccepted().then_some(MAY_HAVE_LOST)
    }

    /// Whether an admin has accepted a loss, and all that is left of the data is at members that answer.
    pub fn has_accepted_loss(&self) -> bool {
        self.peers.losses.count().accepted > 0
            && self.possible_loss().is_none()
            && self.away() == 0
            && self.recovering().next().is_none()
    }

    /// Checks that streams may answer.
    ///
    /// # Errors
    /// After a [possible loss](Self::possible_loss). Only an admin ends that, so clients do not try again.
    pub fn check_nothing_lost(&self) -> Result<(), ClientError> {
        self.possible_loss()
            .map_or(Ok(()), |why| Err(ClientError::conflict(SqlState::DAMAGED.tag(why))))
    }

    /// Members that there are, or should be.
    pub fn expected_members(&self) -> usize {
        self.roster.expected(self.config.expected_nodes)
    }

    /// Number of members that answer, and are not out.
    pub(crate) fn present(&self) -> usize {
        self.members.reachable.iter().filter(|node| !self.roster.is_out(**node)).count()
    }

    /// Whether a member is settled, and its copies count.
    pub(crate) fn may_take_roles(&self, node: NodeId) -> bool {
        !self.roster.is_new(node) && self.map.counts(node, self.first_min_copies())
    }

    /// The zone that a member has named, or else the one that the map gives it.
    pub(crate) fn zone_of(&self, node: NodeId) -> Option<&Zone> {
        match node == self.config.node {
            true => self.config.zone.as_ref(),
            false => self.peers.zone_of(node).unwrap_or_else(|| self.zones.get(&node)),
        }
    }

    /// Whether copies at these nodes are enough.
    pub fn suffice(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        self.map.suffice(nodes, self.first_min_copies())
    }

    /// How many more failure domains than those of the members that are not `heard` may be silent. `None` if those members
    /// could have acknowledged an entry among themselves.
    pub(crate) fn spare_domains(
        &self,
        map: &MemberMap,
        heard: impl Fn(NodeId) -> bool,
    ) -> Option<usize> {
        let silent = Vec::from_iter(self.roster.all().filter(|node| !heard(*node)));
        let spare = map.topologies().map(|topology| {
            let needed = topology.min_copies(self.first_min_copies());
            needed.checked_sub(1 + topology.domains(&silent, needed) + self.never_seen())
        });
        spare.min()?
    }

    /// Members that there should be, and that are not in the roster.
    pub(crate) fn never_seen(&self) -> usize {
        self.expected_members() - self.roster.size()
    }

    /// Whether the members that are `heard` and vouch have every acknowledged entry, and are a majority in each topology.
    pub fn are_quorum(&self, map: &MemberMap, heard: impl Fn(NodeId) -> bool) -> bool {
        let counts = |node| heard(node) && self.vouches(node);
        self.spare_domains(map, counts).is_some()
            && map.topologies().all(|topology| {
                let members = || self.roster.all().filter(|node| !topology.out.contains(node));
                2 * members().filter(|node| counts(*node)).count()
                    > members().count() + self.never_seen()
            })
    }

    /// Number of members that can't be reached.
    pub fn away(&self) -> usize {
        self.expected_members().saturating_sub(self.present())
    }

    /// Whether so many members are away or recovering that some acknowledged entry may be on none of the others.
    pub fn misses_too_many(&self) -> bool {
        let (away, needed) = (self.away(), usize::from(self.proved_copies().min_copies));
        let is_heard = |node| self.members.is_reachable(node) && self.vouches(node);
        away > 0
            && away + self.recovering().count() >= needed
            && self.spare_domains(&self.map, is_heard).is_none()
    }

    /// Whether a member's answers count for a quorum. If a recovering member lacks something, that proves nothing.
    pub fn vouches(&self, node: NodeId) -> bool {
        let is_unproved = node == self.config.node && self.peers.is_unproved();
        let has_lost = self.peers.lost().contains(&node) || self.peers.has_other_log(node);
        !(is_unproved || has_lost || self.peers.reported.contains(&node))
    }

    /// The members that answer, and are recovering.
    pub fn recovering(&self) -> impl Iterator<Item = NodeId> {
        self.members
            .reachable
            .iter()
            .copied()
            .filter(|node| !self.vouches(*node) && !self.roster.is_out(*node))
    }

    /// Whether all members are among these nodes.
    pub(crate) fn are_all(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let members = self.roster.known().filter(|node| nodes.contains(node)).count();
        members >= self.expected_members().max(1)
    }

    /// Whether these nodes together have every acknowledged entry that any member has.
    pub fn are_read_quorum(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let counts = |node| nodes.contains(&node) && self.vouches(node);
        self.spare_domains(&self.map, counts).is_some() || self.are_all(nodes)
    }

    /// The members that are away, if they are so many that no job can be dropped
    /// without them.
    pub(crate) fn lacks_members(&self) -> Option<Vec<NodeId>> {
        let needed = needed(self.expected_members(), self.proved_copies().min_copies);
        let (here, away): (Vec<_>, Vec<_>) =
            self.roster.known().partition(|node| self.members.is_reachable(*node));
        (here.len() < needed).then_some(away)
    }

    /// Whether this node has just started and does not see enough members yet: its log may be long out
    /// of date. If they don't come, the node goes on without them.
    pub(crate) fn is_joining(&self) -> bool {
        self.may_be_joining() && self.misses_too_many()
    }

    fn may_be_joining(&self) -> bool {
        !self.has_joined && self.began.is_none_or(|began| self.now < began + JOIN)
    }

    /// Ends the joining for good if enough members are there. If they die soon after, this node is like any other that is left.
    pub(crate) fn note_joined(&mut self) {
        self.has_joined |= self.may_be_joining() && self.present() > 1 && !self.misses_too_many();
    }

    /// Whether as many members live as an acknowledgement needs, and this node may count them.
    ///
    /// # Errors
    /// What is missing.
    pub fn replicas_suffice(&self) -> Result<(), NoReplicas> {
        let (live, needed) = (self.members.live.len(), self.min_copies());
        if let Some(why) = self.agreement.incompatibility(self.config.node) {
            Err(NoReplicas::Incompatible { node: self.config.node, why: why.to_owned() })
        } else if live < needed {
            Err(match self.members.reachable.iter().find(|node| self.roster.is_new(**node)) {
                Some(&node) => NoReplicas::Unsettled { live, needed, node },
                None => NoReplicas::TooFew { live, needed },
            })
        } else if !self.suffice(self.members.live.iter().copied()) {
            Err(NoReplicas::Zones { needed })
        } else if self.would_acknowledge_unseen() {
            Err(NoReplicas::Unseen)
        } else {
            Ok(())
        }
    }

    /// Whether this node's own copy would acknowledge an entry that the other members never ask for. W is 1,
    /// and the node is not settled: it has roles only to answer clients ([`Facts::settled_of`]). Or it has lost
    /// its disk, and no peer has told it yet whether W has risen.
    pub(crate) fn would_acknowledge_unseen(&self) -> bool {
        let me = self.config.node;
        let is_unsettled = || {
            self.members.live == [me]
                && self.roster.is_new(me)
                && self.roster.known().any(|node| node != me)
        };
        let may_lack_map =
            || !self.vouches(me) && self.peers.zones.is_empty() && self.expected_members() > 1;
        self.min_copies() == 1 && (is_unsettled() || may_lack_map())
    }
}
