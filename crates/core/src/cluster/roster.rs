//! The roster: all members of the cluster, whether they answer or not. The router changes it; every
//! component reads it as a fact.
//!
//! An irreversible step (dropping a job, answering "there is no such job") depends on the number of
//! members, not on the number that answers. So each member that was ever seen stays in the roster,
//! on disk, until it has handed everything over and left, or is forgotten. It returns with its next
//! start.
//!
//! During a cut a member may return, or a new one may join, on one side only. The other side would not count
//! it, and would miss what only that member has. So a member that joins later than the first ones is *new*,
//! and takes no roles until it is *settled*: until W settled members have it in their rosters, on disk. Then
//! a node that misses fewer than W members learns of it from one of the others. Members send each other
//! their rosters when they meet, and after every change while a member is new.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_protocol::peer::RosterNews;
use cortado_protocol::topology::MemberMap;
use cortado_protocol::{NodeId, frame};
use serde::{Deserialize, Serialize};

use crate::cluster::placement::Members;
use crate::maps::{SmallMap, map_of};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Known {
    /// The highest generation it was seen with.
    generation: u64,
    /// Hashes of the certificates that it has used.
    certificates: BTreeSet<u64>,
}

/// Members by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    known: BTreeMap<NodeId, Known>,
    /// Nodes that were no members up to this generation: they left, were forgotten, or joined late.
    departed: BTreeMap<NodeId, u64>,
    /// Certificates of members that were forgotten.
    barred: BTreeSet<u64>,
    /// The generations with which these nodes were settled.
    settled: BTreeMap<NodeId, u64>,
    /// The members that are in this node's own roster on disk, with their generations.
    #[serde(skip)]
    on_disk: BTreeMap<NodeId, u64>,
    /// For each new member, the other members that have it on disk.
    #[serde(skip)]
    known_by: SmallMap<NodeId, BTreeSet<NodeId>>,
    /// Until this time, this node does not know which members were there before it.
    #[serde(skip)]
    blank_until: Duration,
    /// The members that the map has put out. They count for no quorum.
    #[serde(skip)]
    pub(crate) out: BTreeSet<NodeId>,
}

/// Certificates kept for each member.
const CERTIFICATES: usize = 8;
/// Time after which a node without a roster has received all members.
const HEARD_OF_ALL: Duration = Duration::from_secs(5);

impl Roster {
    /// Reads the file.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, frame::FrameError> {
        let mut roster: Self = frame::from_postcard(bytes)?;
        roster.on_disk = roster.generations();
        Ok(roster)
    }

    /// Adds the members of a view; returns whether the roster has changed.
    pub(crate) fn see(&mut self, now: Duration, members: &Members, made_for: u16) -> bool {
        if self.known.is_empty() {
            self.blank_until = now + HEARD_OF_ALL;
        }
        let is_whole = now >= self.blank_until && self.size() >= self.expected(made_for);
        let mut news = false;
        for node in &members.known {
            let generation = members.generation(*node).unwrap_or_default();
            let is_late =
                is_whole && !self.known.contains_key(node) && !self.departed.contains_key(node);
            if let Some(before) = generation.checked_sub(1).filter(|_| is_late) {
                self.departed.insert(*node, before);
            }
            news |= self.meet(*node, generation);
        }
        news
    }

    /// A member was seen with this generation; returns whether it was not known.
    fn meet(&mut self, node: NodeId, generation: u64) -> bool {
        if !self.is_counted(node, generation) {
            return false;
        }
        let news = !self.known.contains_key(&node);
        let known = self.known.entry(node).or_default();
        known.generation = generation.max(known.generation);
        news
    }

    /// A member sends its roster; returns whether something of it is new here.
    pub(crate) fn hear(&mut self, from: NodeId, told: &RosterNews) -> bool {
        let mut news = self.bar(&told.barred);
        for (node, generation) in &told.departed {
            news |= self.depart(*node, *generation);
        }
        for (node, generation) in &told.settled {
            let settled = self.settled.entry(*node).or_default();
            news |= *settled < *generation;
            *settled = (*settled).max(*generation);
        }
        for (node, generation) in &told.known {
            news |= self.meet(*node, *generation);
            if self.is_new(*node) && self.is_counted(*node, *generation) {
                self.known_by.get_or_default(*node).insert(from);
            }
        }
        news
    }

    /// What this node sends others of its roster.
    pub(crate) fn news(&self) -> RosterNews {
        RosterNews {
            known: Vec::from_iter(self.on_disk.clone()),
            departed: self.departed(),
            settled: Vec::from_iter(self.settled.clone()),
            barred: self.barred(),
        }
    }

    /// The members, with the generations with which they were seen.
    pub(crate) fn generations(&self) -> BTreeMap<NodeId, u64> {
        map_of(self.known.iter().map(|(node, known)| (*node, known.generation)))
    }

    /// These members are on this node's disk.
    pub(crate) fn written(&mut self, members: BTreeMap<NodeId, u64>) {
        self.on_disk = members;
    }

    /// A member lost its disk, and its roster with it.
    pub(crate) fn lost(&mut self, node: NodeId) {
        self.known_by.values_mut().for_each(|by| _ = by.remove(&node));
    }

    /// Settles the new members that enough others have on disk; returns whether there are any.
    pub(crate) fn settle(&mut self, me: NodeId, map: &MemberMap, first_min_copies: usize) -> bool {
        let needed = map.current.min_copies(first_min_copies);
        let may_vouch = |node: NodeId| self.is_known(node) && !self.is_new(node);
        // When two clusters become one, each takes the other's members for new ones.
        let all_vouch = !map.suffice(self.known().filter(|node| may_vouch(*node)), needed);
        let is_enough = |(node, generation): &(NodeId, u64)| {
            let own = self.on_disk.get(node).is_some_and(|seen| self.is_counted(*node, *seen));
            let by = self.known_by.get(node).into_iter().flatten().copied();
            let by = by.chain(own.then_some(me)).filter(|by| by != node);
            let by = by.filter(|by| all_vouch || may_vouch(*by));
            let is_known_enough = || match all_vouch {
                true => by.count() >= needed,
                false => map.suffice(by, needed),
            };
            self.is_new(*node) && self.is_counted(*node, *generation) && is_known_enough()
        };
        let settled: Vec<_> = self.generations().into_iter().filter(is_enough).collect();
        for (node, generation) in &settled {
            self.settled.insert(*node, *generation);
            self.known_by.remove(node);
        }
        !settled.is_empty()
    }

    /// Whether a node takes no roles yet, because too few others may know that it is a member.
    pub(crate) fn is_new(&self, node: NodeId) -> bool {
        let Some(left) = self.departed.get(&node) else { return false };
        self.settled.get(&node).is_none_or(|settled| settled <= left)
    }

    /// Whether a member has joined a whole cluster, and was no member before this generation.
    pub(crate) fn has_joined_with(&self, node: NodeId, generation: u64) -> bool {
        !self.is_counted(node, generation.saturating_sub(1)) && !self.is_new(node)
    }

    pub(crate) fn has_new(&self) -> bool {
        self.departed.keys().any(|node| self.is_known(*node) && self.is_new(*node))
    }

    /// Whether a node is a member with this generation.
    fn is_counted(&self, node: NodeId, generation: u64) -> bool {
        self.departed.get(&node).is_none_or(|left| generation > *left)
    }

    /// A member has used these certificates; returns whether one is new.
    pub(crate) fn certified(&mut self, node: NodeId, certificates: Vec<u64>) -> bool {
        let Some(known) = self.known.get_mut(&node) else { return false };
        let before = known.certificates.len();
        known.certificates.extend(certificates);
        while known.certificates.len() > CERTIFICATES {
            known.certificates.pop_first();
        }
        known.certificates.len() > before
    }

    /// A member is dead and will not return: bars its certificates.
    pub(crate) fn forget(&mut self, node: NodeId) {
        let known = self.known.get(&node).cloned().unwrap_or_default();
        self.barred.extend(known.certificates);
        self.depart(node, known.generation);
    }

    /// Adds certificates that other nodes bar; returns whether one is new.
    pub(crate) fn bar(&mut self, certificates: &[u64]) -> bool {
        let before = self.barred.len();
        self.barred.extend(certificates);
        self.barred.len() > before
    }

    /// Certificates that are refused.
    pub(crate) fn barred(&self) -> Vec<u64> {
        self.barred.iter().copied().collect()
    }

    pub(crate) fn is_known(&self, node: NodeId) -> bool {
        self.known.contains_key(&node)
    }

    /// A member has left; returns whether this is new.
    pub(crate) fn depart(&mut self, node: NodeId, generation: u64) -> bool {
        if !self.is_counted(node, generation) {
            return false;
        }
        self.departed.insert(node, generation);
        self.known_by.remove(&node);
        if self.known.get(&node).is_some_and(|seen| seen.generation <= generation) {
            self.known.remove(&node);
        }
        true
    }

    /// Nodes that were no members up to the given generations.
    pub(crate) fn departed(&self) -> Vec<(NodeId, u64)> {
        self.departed.iter().map(|(node, generation)| (*node, *generation)).collect()
    }

    pub(crate) fn has_left(&self, node: NodeId) -> bool {
        self.departed.contains_key(&node) && !self.is_known(node)
    }

    /// Whether the answers of a node count for no quorum, because it has left or is out.
    pub fn is_excluded(&self, node: NodeId) -> bool {
        self.has_left(node) || self.is_out(node)
    }

    pub(crate) fn is_out(&self, node: NodeId) -> bool {
        self.out.contains(&node)
    }

    /// All members, ordered by name.
    pub fn all(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.known.keys().copied()
    }

    /// Those that are not out.
    pub fn known(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.all().filter(|node| !self.is_out(*node))
    }

    /// Their number.
    pub(crate) fn size(&self) -> usize {
        self.known.len() - self.out.iter().filter(|node| self.is_known(**node)).count()
    }

    /// The expected number of members: the known ones, but at least the number that the cluster was
    /// made for, less those that have left or are out.
    pub(crate) fn expected(&self, made_for: u16) -> usize {
        self.size().max(self.remaining_of(made_for))
    }

    /// So many members, less those that have left or are out.
    pub(crate) fn remaining_of(&self, members: u16) -> usize {
        let left = self.departed.keys().filter(|node| !self.is_known(**node)).count();
        let out = self.out.iter().filter(|node| !self.has_left(**node)).count();
        usize::from(members).saturating_sub(left + out)
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::client::{MemberState, MemberView};

    use super::*;
    use crate::testing::node;

    fn view(members: &[(&str, u64)]) -> Members {
        let view = |(name, generation): &(&str, u64)| MemberView {
            id: node(name),
            state: MemberState::Alive,
            client_addr: "127.0.0.1:1".parse().unwrap(),
            http_addr: None,
            generation: *generation,
            jobs: None,
            reason: None,
            is_recovering: false,
        };
        Members {
            known: members.iter().map(|(name, _)| node(name)).collect(),
            views: members.iter().map(view).collect(),
            ..Members::alone(node("a"))
        }
    }

    const EARLY: Duration = Duration::ZERO;
    const LATER: Duration = Duration::from_secs(60);

    #[test]
    fn a_member_counts_until_it_leaves_and_again_when_it_returns() {
        let mut roster = Roster::default();
        assert!(roster.see(EARLY, &view(&[("a", 1), ("b", 5), ("c", 7)]), 5));
        assert!(!roster.see(EARLY, &view(&[("a", 1)]), 5), "away is not gone");
        assert_eq!((roster.size(), roster.expected(5)), (3, 5));

        assert!(
            roster.depart(node("b"), 4) && roster.is_known(node("b")),
            "an earlier start of it"
        );
        assert!(roster.depart(node("b"), 5));
        assert!(!roster.depart(node("b"), 5));
        assert!(!roster.see(LATER, &view(&[("a", 1), ("b", 5)]), 5), "an old view still shows it");
        assert_eq!((roster.size(), roster.expected(5)), (2, 4));
        assert!(roster.has_left(node("b")));

        assert!(roster.see(LATER, &view(&[("b", 6)]), 5));
        assert_eq!((roster.size(), roster.expected(5)), (3, 5));
        assert!(!roster.has_left(node("b")));
    }

    #[test]
    fn a_forgotten_member_leaves_its_certificates_barred_even_when_it_is_back_with_a_new_one() {
        let mut roster = Roster::default();
        roster.see(EARLY, &view(&[("a", 1), ("b", 5)]), 2);
        assert!(roster.certified(node("b"), vec![7]) && !roster.certified(node("b"), vec![7]));
        roster.forget(node("b"));
        assert_eq!(
            (roster.size(), roster.barred(), roster.departed()),
            (1, vec![7], vec![(node("b"), 5)])
        );
        assert!(roster.see(EARLY, &view(&[("b", 6)]), 2));
        assert_eq!((roster.size(), roster.barred()), (2, vec![7]));
        assert!(roster.bar(&[7, 8]) && !roster.bar(&[8]));
    }

    /// The roster of `a` in a cluster of `a`, `b` and `c`, and what it has on disk.
    fn of_three() -> Roster {
        let mut roster = Roster::default();
        roster.see(EARLY, &view(&[("a", 1), ("b", 1), ("c", 1)]), 3);
        roster.written(roster.generations());
        roster
    }

    fn has_on_disk(members: &[(&str, u64)]) -> RosterNews {
        let known = members.iter().map(|(name, generation)| (node(name), *generation)).collect();
        RosterNews { known, ..RosterNews::default() }
    }

    #[test]
    fn a_late_member_is_settled_once_enough_settled_members_have_it_on_disk() {
        let mut roster = of_three();
        assert!(["a", "b", "c"].iter().all(|name| !roster.is_new(node(name))), "the first ones");
        roster.see(LATER, &view(&[("d", 3), ("e", 4)]), 3);
        let (d, e) = (node("d"), node("e"));
        assert!(roster.is_new(d) && roster.is_new(e));
        roster.hear(e, &has_on_disk(&[("d", 3)]));
        roster.written(roster.generations());
        assert!(
            !roster.settle(node("a"), &Default::default(), 2),
            "this node alone, beside another new one"
        );
        roster.hear(node("b"), &has_on_disk(&[("d", 3)]));
        roster.lost(node("b"));
        assert!(!roster.settle(node("a"), &Default::default(), 2), "what it had on disk is lost");
        roster.hear(node("b"), &has_on_disk(&[("d", 3)]));
        assert!(
            roster.settle(node("a"), &Default::default(), 2)
                && !roster.is_new(d)
                && roster.is_new(e)
        );
        // A node that meets the others later learns that, too.
        let mut later = Roster::default();
        later.see(EARLY, &view(&[("d", 3)]), 3);
        let told = RosterNews { settled: Vec::new(), ..roster.news() };
        assert!(later.hear(node("a"), &told) && later.is_new(d));
        assert!(later.hear(node("a"), &roster.news()) && !later.is_new(d));
        assert_eq!(later.size(), 5);
    }

    #[test]
    fn two_clusters_that_meet_become_one() {
        let alone = |name| {
            let mut roster = Roster::default();
            roster.see(EARLY, &view(&[(name, 1)]), 1);
            roster.see(LATER, &view(&[("a", 1), ("b", 1)]), 1);
            roster.written(roster.generations());
            roster
        };
        let (mut a, mut b) = (alone("a"), alone("b"));
        for _ in 0..2 {
            a.hear(node("b"), &b.news());
            b.hear(node("a"), &a.news());
            a.settle(node("a"), &Default::default(), 1);
            b.settle(node("b"), &Default::default(), 1);
        }
        assert!([a, b].iter().all(|roster| !roster.is_new(node("a")) && !roster.is_new(node("b"))));
    }

    #[test]
    fn a_returning_member_is_new_also_to_nodes_that_missed_its_departure() {
        let (mut roster, mut away) = (of_three(), of_three());
        assert!(roster.depart(node("c"), 1));
        assert!(roster.see(LATER, &view(&[("c", 2)]), 3) && roster.is_new(node("c")));
        away.see(LATER, &view(&[("c", 2)]), 3);
        assert!(!away.is_new(node("c")));
        assert!(away.hear(node("a"), &roster.news()) && away.is_new(node("c")));
        assert!(away.is_known(node("c")) && !away.hear(node("a"), &roster.news()));
    }

    #[test]
    fn a_roster_is_read_as_it_was_written() {
        let mut roster = of_three();
        roster.depart(node("c"), 1);
        let bytes = frame::to_postcard(&roster);
        assert_eq!(Roster::decode(&bytes).unwrap(), roster_on_disk(roster));
        assert!(Roster::decode(&bytes[..bytes.len() - 1]).is_err());
    }

    fn roster_on_disk(mut roster: Roster) -> Roster {
        roster.written(roster.generations());
        Roster { blank_until: Duration::ZERO, ..roster }
    }
}
