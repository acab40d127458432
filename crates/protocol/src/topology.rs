//! Which members count, which of them may fail together, and so which copies are enough.
//!
//! Copies are enough if they are in W *failure domains*: zones if there are more than W, and otherwise members.
//! Acknowledgements, handoff, drains and refills use that test. A reader uses its reverse: the silent members must not
//! be enough.
//!
//! A topology names R and W once they have risen. Until then the cluster's *first* ones hold, which every node has from
//! its configuration.

mod encoding;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

pub use crate::copies::{Copies, CopiesRequest};
use crate::{NodeId, SlotSet};

/// The name of some nodes that may fail together. It has the letters of a label's value in Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Zone(String);

/// A text is no [`Zone`].
#[derive(Debug, thiserror::Error)]
#[error("expected the name of a zone: 1 to 63 characters of a-z, A-Z, 0-9, '-', '_' or '.'")]
pub struct BadZone;

impl TryFrom<String> for Zone {
    type Error = BadZone;

    fn try_from(name: String) -> Result<Self, BadZone> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_valid = (1..=63).contains(&name.len()) && name.bytes().all(is_allowed);
        is_valid.then_some(Self(name)).ok_or(BadZone)
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// The zones of members.
pub type Zones = BTreeMap<NodeId, Zone>;

/// Orders a list so that the zones take turns. Within a turn, the items keep their order. Those without a zone are all in the
/// first turn.
pub fn in_turns<'z, T>(items: Vec<T>, zone_of: impl Fn(&T) -> Option<&'z Zone>) -> Vec<T> {
    let mut turns = BTreeMap::<_, usize>::new();
    let mut turn_of = |zone| *turns.entry(zone).and_modify(|turn| *turn += 1).or_default();
    let mut all = Vec::from_iter(
        items.into_iter().map(|item| (zone_of(&item).map_or(0, &mut turn_of), item)),
    );
    all.sort_by_key(|(turn, _)| *turn);
    all.into_iter().map(|(_, item)| item).collect()
}

/// Copies in one failure domain count as one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Domain<'t> {
    Node(NodeId),
    Zone(&'t Zone),
}

/// One rule for counting copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Topology {
    /// The members that count for nothing.
    pub out: BTreeSet<NodeId>,
    /// The zones of all other members, or none.
    pub zones: Zones,
    /// R and W, unless they are the cluster's first ones. The map encodes them.
    #[serde(skip)]
    pub copies: Option<Copies>,
}

impl Topology {
    /// Its W, in a cluster that has begun with the `first` one.
    #[must_use]
    pub fn min_copies(&self, first: usize) -> usize {
        self.copies.map_or(first, |copies| copies.min_copies.into())
    }

    /// Whether W copies have to be in W zones. That takes more than W zones, so that one may fail.
    #[must_use]
    pub fn demands_zones(&self, min_copies: usize) -> bool {
        min_copies > 1 && BTreeSet::from_iter(self.zones.values()).len() > min_copies
    }

    fn domain_of<'t>(&'t self, min_copies: usize) -> impl Fn(NodeId) -> Option<Domain<'t>> {
        let demands_zones = self.demands_zones(min_copies);
        move |node| match demands_zones {
            _ if self.out.contains(&node) => None,
            true => self.zones.get(&node).map(Domain::Zone),
            false => Some(Domain::Node(node)),
        }
    }

    /// The number of failure domains that these nodes are in.
    #[must_use]
    pub fn domains(&self, nodes: &[NodeId], min_copies: usize) -> usize {
        BTreeSet::from_iter(nodes.iter().copied().filter_map(self.domain_of(min_copies))).len()
    }

    /// The slots that have copies in W failure domains.
    #[must_use]
    pub fn safe_slots(&self, copies: &[(NodeId, SlotSet)], min_copies: usize) -> SlotSet {
        let (domain_of, mut held) = (self.domain_of(min_copies), BTreeMap::<_, SlotSet>::new());
        for (domain, slots) in
            copies.iter().filter_map(|(node, slots)| Some((domain_of(*node)?, *slots)))
        {
            held.entry(domain).and_modify(|all| *all = all.or(slots)).or_insert(slots);
        }
        let mut at_least = vec![SlotSet::EMPTY; min_copies + 1];
        at_least[0] = SlotSet::ALL;
        for slots in held.into_values() {
            for count in (1..=min_copies).rev() {
                at_least[count] = at_least[count].or(at_least[count - 1].and(slots));
            }
        }
        at_least[min_copies]
    }
}

/// The topology that the catalog has decided. During a change, writers and readers obey both the old and the new one.
///
/// Its methods take the cluster's `first` W, for topologies that name none.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemberMap {
    /// A later map has a greater one.
    pub epoch: u64,
    /// Every acknowledged entry has enough copies by this topology.
    pub current: Topology,
    /// It replaces the current one when the members have proved the same for it.
    pub next: Option<Topology>,
}

impl MemberMap {
    /// The topologies that hold.
    pub fn topologies(&self) -> impl Iterator<Item = &Topology> {
        std::iter::once(&self.current).chain(&self.next)
    }

    /// The members that are out in all of them.
    #[must_use]
    pub fn out(&self) -> BTreeSet<NodeId> {
        &self.current.out & &self.next.as_ref().unwrap_or(&self.current).out
    }

    /// The members that are about to go out.
    pub fn leaving(&self) -> impl Iterator<Item = NodeId> {
        self.next.iter().flat_map(|next| next.out.difference(&self.current.out)).copied()
    }

    /// The members that are about to count again.
    pub fn returning(&self) -> impl Iterator<Item = NodeId> {
        self.next.iter().flat_map(|next| self.current.out.difference(&next.out)).copied()
    }

    /// The zones over which copies are spread. No change gives a member two zones.
    #[must_use]
    pub fn zones(&self) -> Zones {
        self.topologies().flat_map(|topology| topology.zones.clone()).collect()
    }

    /// The copies to which the map rises, while it does.
    #[must_use]
    pub fn rising(&self) -> Option<Copies> {
        self.next.as_ref()?.copies.filter(|next| Some(*next) != self.current.copies)
    }

    /// Whether the copies of a member count. Only such a member takes roles.
    #[must_use]
    pub fn counts(&self, node: NodeId, first: usize) -> bool {
        self.topologies().all(|of| of.domain_of(of.min_copies(first))(node).is_some())
    }

    /// The slots that have enough copies.
    #[must_use]
    pub fn safe_slots(&self, copies: &[(NodeId, SlotSet)], first: usize) -> SlotSet {
        self.topologies()
            .fold(SlotSet::ALL, |safe, of| safe.and(of.safe_slots(copies, of.min_copies(first))))
    }

    /// Whether copies at these nodes are enough.
    pub fn suffice(&self, nodes: impl IntoIterator<Item = NodeId>, first: usize) -> bool {
        self.suffice_among(usize::MAX, nodes, first)
    }

    /// The same in a cluster of so many members, which may be fewer than W.
    pub fn suffice_among(
        &self,
        members: usize,
        nodes: impl IntoIterator<Item = NodeId>,
        first: usize,
    ) -> bool {
        let nodes = Vec::from_iter(nodes);
        self.topologies().all(|topology| {
            let needed = topology.min_copies(first).min(members.max(1));
            topology.domains(&nodes, needed) >= needed
        })
    }
}

/// The failures that a cluster can take, as one node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tolerance {
    /// Any so many further members may fail at once, and reads and writes go on.
    pub losses: u16,
    /// Whether the same holds for any whole zone.
    pub survives_zone: bool,
    /// The map that the node obeys.
    pub map: MemberMap,
    /// The zones that the members have named last.
    pub zones: Zones,
    /// The members that the node can't reach. Gossip does not list those that were stopped.
    pub away: Vec<NodeId>,
    /// The copies that all stored data has.
    pub copies: Copies,
    /// The copies to which these are rising, or will rise once all members work.
    pub rises_to: Option<Copies>,
    /// Whether the cluster has the members to survive the loss of a disk, and will go on with too few copies for that.
    pub lacks_copies: bool,
    /// The members that count for no quorum until they are refilled.
    pub recovering: Vec<NodeId>,
    /// The members whose disks are at their reserve.
    pub full: Vec<NodeId>,
    /// Whether some new data finds too few disks with room.
    pub lacks_room: bool,
    /// Whether lost disks may have had the last copies of some events, and no admin has accepted that.
    pub may_have_lost: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first letter of a name is its zone.
    fn nodes(names: &str) -> Vec<NodeId> {
        names.split_whitespace().map(|name| name.parse().unwrap()).collect()
    }

    fn topology(zoned: &str, out: &str) -> Topology {
        let zones =
            nodes(zoned).into_iter().map(|node| (node, Zone(node.as_str()[..1].to_owned())));
        Topology { out: nodes(out).into_iter().collect(), zones: zones.collect(), copies: None }
    }

    #[test]
    fn copies_are_enough_in_two_failure_domains_of_each_topology() {
        let three = || topology("a1 a2 b1 c1", "");
        for (current, next, holders, are_enough) in [
            (topology("", ""), None, "a1 a2", true),
            (topology("", "a2"), None, "a1 a2", false),
            (topology("a1 a2 b1", ""), None, "a1 a2", true),
            (three(), None, "a1 a2", false),
            (three(), None, "a1 d1", false),
            (three(), None, "a1 c1", true),
            (three(), Some(topology("a1 a2 b1", "c1")), "a1 c1", false),
            (three(), Some(topology("a1 a2 b1", "c1")), "a1 a2", false),
            (three(), Some(topology("a1 a2 b1", "c1")), "a2 b1", true),
        ] {
            let (map, holders) = (MemberMap { epoch: 1, current, next }, nodes(holders));
            let copies = [(holders[0], SlotSet::first(2)), (holders[1], SlotSet::first(5))];
            assert_eq!(map.safe_slots(&copies, 2).len(), if are_enough { 2 } else { 0 }, "{map:?}");
            assert_eq!(map.suffice(holders, 2), are_enough, "{map:?}");
        }
    }

    #[test]
    fn while_copies_rise_a_writer_needs_the_new_number() {
        let next = Topology { copies: Some(Copies::default()), ..Topology::default() };
        let mut map = MemberMap::default();
        assert!(map.suffice(nodes("a1"), 1));
        map.next = Some(next);
        assert_eq!(map.rising(), Some(Copies::default()));
        assert!(!map.suffice(nodes("a1"), 1) && map.suffice(nodes("a1 b1"), 1));
        assert!(map.safe_slots(&[(nodes("a1")[0], SlotSet::ALL)], 1).is_empty());
    }

    #[test]
    fn zones_take_turns() {
        let zones = topology("a1 a2 a3 b1 b2 c1", "").zones;
        let spread = in_turns(nodes("a2 a1 b1 a3 b2 x1 c1"), |node| zones.get(node));
        assert_eq!(spread, nodes("a2 b1 x1 c1 a1 b2 a3"));
    }
}
