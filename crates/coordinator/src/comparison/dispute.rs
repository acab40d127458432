//! Two contents under one number, and which of them counts.
//!
//! An acknowledged entry has its meta slot on W disks. So a content wins if it is seen there, and no other one can be,
//! whatever the silent members have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::coordinator::Facts;
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::{Content, Holding, Verdict};
use cortado_protocol::{Edge, JobId, NodeId};
use cortado_stream::Cut;

/// The contents that members have under one number.
pub(super) struct Dispute {
    edge: Edge,
    number: u64,
    /// The members that have the meta slot of each content.
    holders: BTreeMap<Content, Vec<NodeId>>,
    /// The copies of all slots.
    copies: Vec<(NodeId, Content)>,
    winner: Option<Content>,
    is_taken: bool,
    /// Whether the stream waits: the dispute could change an answer, or a member with roles has to follow its verdict.
    pub(super) holds_up: bool,
    /// When it was first seen.
    pub(super) since: Duration,
}

impl Dispute {
    /// `None` if these copies of one entry agree.
    pub(super) fn among(
        (edge, number): (Edge, u64),
        copies: &[(NodeId, &Holding)],
        since: Duration,
    ) -> Option<Self> {
        let mut holders: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (node, copy) in copies.iter().filter(|(_, copy)| copy.has_meta) {
            holders.entry(copy.content).or_default().push(*node);
        }
        let first = *holders.keys().next()?;
        if copies.iter().all(|(_, copy)| first.admits(copy.content)) {
            return None;
        }
        let holds_up = match edge {
            Edge::JOB => JobEntry::SETS.contains(&number),
            _ => copies.iter().any(|(_, copy)| copy.content.source != first.source),
        };
        let copies = copies.iter().map(|(node, copy)| (*node, copy.content)).collect();
        Some(Self { edge, number, holders, copies, winner: None, is_taken: false, holds_up, since })
    }

    /// Finds the winner, if there is one. The `silent` members may have any content. `included` is what outputs have counted, or
    /// `None` if they have counted everything.
    pub(super) fn decide(
        &mut self,
        facts: &Facts,
        job: JobId,
        silent: &[NodeId],
        included: Option<&Cut>,
    ) {
        let could_be_durable = |holders: &[NodeId]| {
            facts.suffice(BTreeSet::from_iter(holders.iter().chain(silent).copied()))
        };
        let mut rivals = self.holders.iter().filter(|(_, holders)| could_be_durable(holders));
        let durable = match (rivals.next(), rivals.next()) {
            (Some((content, holders)), None) if !could_be_durable(&[]) => {
                facts.suffice(holders.iter().copied()).then_some(*content)
            }
            _ => None,
        };
        // A publisher that starts again ends its earlier generation under the first number that seems free. That end can
        // yield to a batch with events, unless an output has counted on it. W silent members may have such an output.
        let mut with_lines = self.holders.keys().filter(|content| content.has_lines());
        let may_yield = self.holders.len() > 1
            && self.edge.is_publisher()
            && !self.edge.is_statement()
            && !could_be_durable(&[])
            && included.is_some_and(|cut| !cut.has(self.edge, self.number));
        let only_events = with_lines.next().filter(|_| may_yield && with_lines.next().is_none());
        let recorded = facts.jobs[job].stream().verdicts.get(&(self.edge, self.number));
        self.winner = recorded.copied().or(durable).or(only_events.copied());
        if let Some(winner) = self.winner {
            let mut losers = self.copies.iter().filter(|(_, copy)| !winner.admits(*copy));
            self.holds_up =
                recorded.is_none() || losers.any(|(node, _)| facts.members.live.contains(node));
        }
    }

    /// Whether the stream waits for absent members, or for an operator.
    pub(super) fn is_undecided(&self) -> bool {
        self.holds_up && self.winner.is_none()
    }

    fn verdict_for(&self, content: Content) -> Verdict {
        Verdict { edge: self.edge, number: self.number, content }
    }

    /// The verdict for its winner, once.
    pub(super) fn take_verdict(&mut self) -> Option<Verdict> {
        let winner = self.winner.filter(|_| !std::mem::replace(&mut self.is_taken, true))?;
        Some(self.verdict_for(winner))
    }

    /// The content that an operator can let win, and its holders: one with lines, on the most disks.
    fn favourite(&self) -> Option<(&Content, &Vec<NodeId>)> {
        self.holders.iter().max_by_key(|(content, holders)| (content.has_lines(), holders.len()))
    }

    /// The verdict for that content.
    pub(super) fn forced(&self) -> Option<Verdict> {
        self.favourite().map(|(content, _)| self.verdict_for(*content))
    }

    /// A sentence that names the entry and its holders, and says what to do.
    pub(super) fn describe(&self, facts: &Facts, job: JobId) -> String {
        let Self { edge, number, .. } = *self;
        let entry = match facts.jobs[job].stream().publishers.get(&edge) {
            Some(publisher) => format!(
                "batch {number} of publisher '{}' (generation {})",
                publisher.name, publisher.generation
            ),
            None if edge == Edge::JOB => format!("schema set {}", number - JobEntry::SETS.start),
            None => format!("batch {number} of {edge:?}"),
        };
        let names =
            |nodes: &Vec<NodeId>| Vec::from_iter(nodes.iter().map(NodeId::as_str)).join(" and ");
        let holders = Vec::from_iter(self.holders.values().map(names)).join(", another at ");
        let kept = self.favourite().map(|(_, holders)| names(holders)).unwrap_or_default();
        format!(
            "{entry} is stored with different contents (one at {holders}), and it is not known which one was \
             acknowledged: start the members that are away, or keep the copy of {kept} with `cortado events resume`"
        )
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{facts_of, hear_of, node};
    use cortado_protocol::Coverage;
    use cortado_protocol::entry::Source;

    use super::*;

    const JOB: JobId = JobId(1);

    /// A batch with so many bytes.
    fn content(bytes: u32) -> Content {
        Content::of(0, Source { content: bytes.into(), bytes, rows: 0 }, Some(7))
    }

    /// The dispute about batch 0 of an edge, whose copies have these sizes.
    fn judged(edge: Edge, copies: &[(&str, u32)], silent: &[&str]) -> Option<Dispute> {
        let mut facts = facts_of(&["a", "b", "c", "d", "e"]);
        hear_of(&mut facts, JOB);
        let holding = |bytes| Holding {
            edge,
            numbers: Coverage::range(0, 1),
            has_meta: true,
            content: content(bytes),
        };
        let holdings =
            Vec::from_iter(copies.iter().map(|(name, bytes)| (node(name), holding(*bytes))));
        let copies = Vec::from_iter(holdings.iter().map(|(node, holding)| (*node, holding)));
        let mut dispute = Dispute::among((edge, 0), &copies, Duration::ZERO)?;
        let silent = Vec::from_iter(silent.iter().map(|name| node(name)));
        dispute.decide(&facts, JOB, &silent, Some(&Cut::default()));
        Some(dispute)
    }

    #[test]
    fn only_a_content_that_alone_can_be_on_two_disks_wins() {
        let old = Edge::publisher(&Edge::sql_publisher(1), 0);
        let winner = |copies: &[_], silent: &[_]| judged(old, copies, silent).unwrap().winner;
        assert!(judged(old, &[("a", 5), ("b", 5)], &[]).is_none());
        assert_eq!(winner(&[("a", 9), ("b", 5), ("c", 5)], &[]), Some(content(5)));
        assert_eq!(winner(&[("a", 9), ("b", 0), ("c", 0)], &[]), Some(content(0)));
        assert_eq!(winner(&[("a", 9), ("b", 5)], &[]), None);
        assert_eq!(
            winner(&[("a", 9), ("b", 5), ("c", 5)], &["d"]),
            None,
            "`d` may have what `a` has"
        );
        assert_eq!(winner(&[("a", 9), ("b", 5), ("c", 5), ("d", 9)], &[]), None);
    }

    #[test]
    fn the_end_of_a_publisher_yields_to_events_unless_it_is_the_durable_one() {
        let edge = Edge::publisher("p", 0);
        let winner = |copies: &[_], silent: &[_]| judged(edge, copies, silent).unwrap().winner;
        assert_eq!(winner(&[("a", 9), ("b", 0)], &["c"]), Some(content(9)));
        assert_eq!(winner(&[("a", 9), ("b", 0), ("c", 0)], &[]), Some(content(0)));
        assert_eq!(winner(&[("a", 9), ("b", 5)], &["c"]), None);
        assert_eq!(winner(&[("a", 9), ("b", 0)], &["c", "d"]), None);
    }
}
