//! Cuts: the number of included batches of each publisher.
//!
//! A publisher that has ended and of which nothing is kept is removed from the cuts, so that they do not
//! grow with the number of publishers that a stream has had. So an edge may be missing in a cut for two
//! reasons, and its generation tells which one holds. A cut has a *generation*. An edge of an earlier
//! generation that the cut does not list is *over*: all its batches are included. Of any other edge that it
//! does not list, no batch is included. Therefore an edge of an earlier generation is listed even if none
//! of its batches is included.
//!
//! Only a checkpoint raises the generation ([`crate::Checkpoint`]), and each checkpoint includes everything
//! that the previous one does. So of two cuts, the one with the higher generation includes what is over in
//! the other one; the reverse is not known. [`Cut::batches`] also counts the batches of publishers that are
//! over, so it does not change when they are removed.

use cortado_protocol::limits::NUMBERS;
use cortado_protocol::outbox::Position;
use cortado_protocol::view::Snapshot;
use cortado_protocol::{Edge, content_hash, frame};
use serde::{Deserialize, Serialize};

/// The gap-free prefix of each edge that an output includes.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Cut {
    /// Edges of earlier generations that are not listed are over.
    generation: u32,
    /// Number of batches on these edges.
    over: u64,
    edges: Vec<(Edge, u64)>,
}

impl Cut {
    /// A cut in which publishers of earlier generations are over unless they are among `edges`. `over` is
    /// the number of batches of those that are over.
    #[must_use]
    pub fn new(generation: u32, over: u64, edges: impl IntoIterator<Item = (Edge, u64)>) -> Self {
        let is_named = |(edge, batches): &(Edge, u64)| *batches > 0 || is_before(*edge, generation);
        let mut edges: Vec<_> = edges.into_iter().filter(is_named).collect();
        edges.sort_unstable();
        Self { generation, over, edges }
    }

    /// Publishers of earlier generations are over if they are not listed.
    #[must_use]
    pub fn generation(&self) -> u32 {
        self.generation
    }

    /// Number of batches of the publishers that are over.
    #[must_use]
    pub fn over(&self) -> u64 {
        self.over
    }

    /// Whether a publisher's edge is over.
    #[must_use]
    pub fn is_over(&self, edge: Edge) -> bool {
        is_before(edge, self.generation) && self.place(edge).is_err()
    }

    fn place(&self, edge: Edge) -> Result<usize, usize> {
        self.edges.binary_search_by_key(&edge, |(edge, _)| *edge)
    }

    /// The number of included batches of an edge; more than any edge has if it is over.
    #[must_use]
    pub fn of(&self, edge: Edge) -> u64 {
        match self.place(edge) {
            Ok(at) => self.edges[at].1,
            Err(_) if is_before(edge, self.generation) => NUMBERS,
            Err(_) => 0,
        }
    }

    /// Includes at least this many batches of an edge.
    pub fn include(&mut self, edge: Edge, batches: u64) {
        match self.place(edge) {
            Ok(at) => self.edges[at].1 = self.edges[at].1.max(batches),
            Err(_) if batches == 0 || is_before(edge, self.generation) => {}
            Err(at) => self.edges.insert(at, (edge, batches)),
        }
    }

    /// Includes what another cut includes.
    pub fn join(&mut self, other: &Self) {
        if other.generation > self.generation {
            let before = std::mem::replace(self, other.clone());
            return self.join(&before);
        }
        if other.generation == self.generation && other.over > self.over {
            self.over = other.over;
            self.edges.retain(|(edge, _)| !other.is_over(*edge));
        }
        other.edges().for_each(|(edge, batches)| self.include(edge, batches));
    }

    /// Whether it is known to include everything that another cut includes.
    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        (self.generation, self.over) >= (other.generation, other.over) && self.reaches(other)
    }

    /// Whether it includes everything that another cut includes on the edges that the other one
    /// lists.
    #[must_use]
    pub fn reaches(&self, other: &Self) -> bool {
        other.edges().all(|(edge, batches)| self.of(edge) >= batches)
    }

    /// Whether it includes this batch.
    #[must_use]
    pub fn has(&self, edge: Edge, number: u64) -> bool {
        number < self.of(edge)
    }

    /// The listed edges, in order.
    pub fn edges(&self) -> impl Iterator<Item = (Edge, u64)> + '_ {
        self.edges.iter().copied()
    }

    /// The number of included batches. It grows along every chain of cuts.
    #[must_use]
    pub fn batches(&self) -> u64 {
        self.over + self.edges.iter().map(|(_, batches)| batches).sum::<u64>()
    }

    /// The place behind the last batch that it has of the stream's outbox.
    #[must_use]
    pub fn outbox(&self) -> Option<Position> {
        self.edges
            .iter()
            .rfind(|(edge, _)| edge.is_outbox())
            .map(|&(edge, number)| Position { edge, number })
    }

    /// A hash, by which readers compare cuts.
    #[must_use]
    pub fn hash_text(&self) -> String {
        format!("{:016x}", content_hash(&frame::to_postcard(self)))
    }
}

/// The cut of a snapshot, and the snapshot with the fields that travel in the tail of its answer.
#[must_use]
pub fn snapshot_with_tail(snapshot: Snapshot, tail: &[u8]) -> (Cut, Snapshot) {
    let (cut, late, unknown, failed, conflicts, epochs): (Cut, _, _, _, _, _) =
        frame::first_of_postcard(tail).unwrap_or_default();
    let outbox = cut.outbox();
    (cut, Snapshot { late, unknown, failed, conflicts, epochs, outbox, ..snapshot })
}

/// Whether it is the edge of a publisher of an earlier generation.
fn is_before(edge: Edge, generation: u32) -> bool {
    edge.generation().is_some_and(|own| own < generation)
}

impl FromIterator<(Edge, u64)> for Cut {
    fn from_iter<T: IntoIterator<Item = (Edge, u64)>>(edges: T) -> Self {
        let mut cut = Self::default();
        edges.into_iter().for_each(|(edge, batches)| cut.include(edge, batches));
        cut
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cuts_are_compared_by_what_they_include() {
        let (a, b) = (Edge::publisher("a", 0), Edge::publisher("b", 0));
        let small: Cut = [(a, 2), (b, 0)].into_iter().collect();
        let other: Cut = [(b, 1)].into_iter().collect();
        assert!(!small.contains(&other) && !other.contains(&small));
        assert!(small.has(a, 1) && !small.has(a, 2) && !small.has(b, 0));
        let mut both = small.clone();
        both.join(&other);
        assert!(both.contains(&small) && both.contains(&other));
        assert_eq!(both.batches(), 3);
        let same: Cut = [(b, 1), (a, 1), (a, 2)].into_iter().collect();
        assert_eq!((both.hash_text(), &both), (same.hash_text(), &same));
        assert_ne!(both.hash_text(), small.hash_text());
    }

    #[test]
    fn an_edge_that_a_cut_does_not_name_is_over_or_has_not_begun() {
        let edge = Edge::publisher;
        let (gone, quiet, live, next) = (edge("a", 0), edge("b", 0), edge("c", 1), edge("a", 1));
        let before: Cut = [(gone, 3), (live, 2)].into_iter().collect();
        let after = Cut::new(1, 3, [(quiet, 0), (live, 2), (next, 0)]);
        assert_eq!(after.edges().collect::<Vec<_>>(), [(quiet, 0), (live, 2)]);
        assert!(
            after.is_over(gone) && ![quiet, live, next].iter().any(|edge| after.is_over(*edge))
        );
        assert!(after.has(gone, 99) && !after.has(quiet, 0) && !after.has(next, 0));
        assert_eq!(after.batches(), before.batches(), "what leaves counts as before");
        assert!(after.contains(&before) && !before.contains(&after));
        // The join is the same in both directions, and lists no edge that is over.
        let more: Cut = [(gone, 2), (quiet, 1)].into_iter().collect();
        let (mut one, mut other) = (after.clone(), more.clone());
        one.join(&more);
        other.join(&after);
        assert_eq!((&one, one.batches()), (&other, 6));
        assert!(one.contains(&after) && one.contains(&more) && !after.contains(&one));
        // Of two cuts of one generation, the one with more batches that are over includes the other
        // one.
        let later = Cut::new(1, 4, [(live, 2)]);
        assert!(later.contains(&after) && later.contains(&one) && !one.contains(&later));
        one.join(&later);
        assert_eq!(one, later);
    }
}
