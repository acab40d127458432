//! State transfer: sends a peer the roster, the tokens, the promises and the tombstones of this node. Refills and
//! drains need that, since the handoff moves only the entries of the log. The router calls it.
//!
//! A page concerns one state file, and the next page follows when the peer has it on disk.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::peer::{Fact, PeerMessage};
use cortado_protocol::{JobId, NodeId};

use crate::config::PlantedBug;
use crate::effect::StateFile;
use crate::facts::Facts;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Time after which a page is sent again.
const SEND_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// A page ends when its tombstones name this many members. It has less than 256 KiB then.
const NAMES_PER_PAGE: usize = 2_000;

/// A tombstone, in the order in which they are sent.
type TombstoneKey = (StateFile, JobId);

/// What comes next: a part, after the given item.
#[derive(Clone, Copy, Default)]
enum Position {
    #[default]
    Roster,
    Access,
    Promises(Option<JobId>),
    Tombstones(Option<TombstoneKey>),
}

/// A page that the peer has not confirmed.
struct Page {
    number: u64,
    fact: Fact,
    send_at: Duration,
}

#[derive(Default)]
struct Transfer {
    position: Position,
    page: Option<Page>,
    /// Tombstones that are newer than the transfer, and have to be sent wherever it is.
    late: BTreeSet<JobId>,
}

impl Transfer {
    fn next_fact(&mut self, facts: &Facts) -> Option<Fact> {
        loop {
            let fact;
            (fact, self.position) = match self.position {
                Position::Roster => (Some(Fact::Roster(facts.roster.news())), Position::Access),
                Position::Access => {
                    let access = (!facts.access.is_empty()).then(|| facts.access.clone());
                    (access.map(Fact::Access), Position::Promises(None))
                }
                Position::Promises(after) => match facts.retention.promises_after(after) {
                    Some((job, promises)) => {
                        (Some(Fact::Promises { job, promises }), Position::Promises(Some(job)))
                    }
                    None => (None, Position::Tombstones(None)),
                },
                Position::Tombstones(after) => return self.next_tombstones(facts, after),
            };
            if fact.is_some() {
                return fact;
            }
        }
    }

    fn next_tombstones(&mut self, facts: &Facts, after: Option<TombstoneKey>) -> Option<Fact> {
        if facts.config.planted == Some(PlantedBug::KeepTombstonesBack) {
            return None;
        }
        let key = |job| (StateFile::of_tombstone(job), job);
        let is_left = |job| Some(key(job)) > after || self.late.contains(&job);
        let left = || facts.ledger.tombstones().filter(|(job, _)| is_left(*job));
        let file = left().map(|(job, _)| key(job).0).min()?;
        let (mut page, mut names) = (Vec::new(), 0);
        for (job, proof) in left().filter(|(job, _)| key(*job).0 == file) {
            page.push((job, proof.clone()));
            names += 1 + proof.accepted.len();
            if names >= NAMES_PER_PAGE {
                break;
            }
        }
        for (job, _) in &page {
            self.late.remove(job);
        }
        self.position = Position::Tombstones(after.max(page.last().map(|(job, _)| key(*job))));
        Some(Fact::Tombstones(page))
    }

    fn turn_page(&mut self, facts: &Facts, out: &mut Outbox, to: NodeId) {
        let page = |fact| Page { number: out.fresh_id(), fact, send_at: facts.now };
        self.page = self.next_fact(facts).map(page);
        self.send(facts, out, to);
    }

    fn send(&mut self, facts: &Facts, out: &mut Outbox, to: NodeId) {
        if let Some(Page { number, fact, send_at }) = &mut self.page
            && facts.take_turn(send_at, SEND_AGAIN_AFTER)
        {
            out.send(to, PeerMessage::Keep { number: *number, fact: fact.clone().into() });
        }
    }
}

/// The last transfer to each peer.
#[derive(Default)]
pub(crate) struct StateTransfers {
    all: SmallMap<NodeId, Transfer>,
}

impl StateTransfers {
    /// Sends a peer everything, unless that has begun already. Returns whether the peer has it all.
    pub(crate) fn send(&mut self, facts: &Facts, out: &mut Outbox, to: NodeId) -> bool {
        let transfer = self.all.get_or_default(to);
        let has_more = matches!(transfer.position, Position::Roster) || !transfer.late.is_empty();
        match transfer.page {
            None if has_more => transfer.turn_page(facts, out, to),
            _ => transfer.send(facts, out, to),
        }
        transfer.page.is_none()
    }

    /// A peer has the fact with this number on disk.
    pub(crate) fn on_kept(&mut self, facts: &Facts, out: &mut Outbox, from: NodeId, number: u64) {
        if let Some(transfer) = self.all.get_mut(&from)
            && transfer.page.as_ref().is_some_and(|page| page.number == number)
        {
            transfer.turn_page(facts, out, from);
        }
    }

    /// Adds a new tombstone to all transfers.
    pub(crate) fn add(&mut self, job: JobId) {
        self.all.values_mut().for_each(|transfer| transfer.late.extend([job]));
    }

    /// Drops the transfer to a peer: the next one sends everything again.
    pub(crate) fn end(&mut self, peer: NodeId) {
        self.all.remove(&peer);
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::expiry::{Forgotten, Reason};

    use super::*;
    use crate::outbox::Out;
    use crate::testing::{facts_of, node};

    #[test]
    fn each_tombstone_is_sent_once_also_one_that_comes_behind_the_position() {
        let (mut facts, mut out, b) = (facts_of(&["a", "b"]), Outbox::new(1), node("b"));
        let (accepted, reason) = (vec![node("a"), b], Reason::Deleted);
        let proof = Forgotten { by: b, number: 1, accepted, known: 2, min_copies: 2, reason };
        let jobs: Vec<_> = (0..3_000).map(|n| JobId::v7(u64::from(n) * 4, n)).collect();
        jobs[1..].iter().for_each(|job| assert!(facts.ledger.forget(*job, proof.clone())));
        let (mut transfers, mut sent) = (StateTransfers::default(), Vec::new());
        while !transfers.send(&facts, &mut out, b) {
            let Some(Out::Send(_, PeerMessage::Keep { number, fact }, _)) = out.next() else {
                panic!("a page is sent")
            };
            if let Fact::Tombstones(page) = *fact {
                let file = StateFile::of_tombstone(page[0].0);
                assert!(page.iter().all(|(job, _)| StateFile::of_tombstone(*job) == file));
                sent.extend(page.into_iter().map(|(job, _)| job));
                if facts.ledger.forget(jobs[0], proof.clone()) {
                    transfers.add(jobs[0]);
                }
            }
            transfers.on_kept(&facts, &mut out, b, number);
        }
        sent.sort_unstable();
        assert_eq!(sent, jobs);
    }
}
