//! Remapping: members go out, return and get zones, and the copies rise, each in one change of the [`MemberMap`]. The router calls it.
//!
//! ```text
//! catalog's leader                    each member
//!  │ commits {current, next} ─────────▶ │ obeys both, and writes the map down
//!  │                                    │ copies what it holds until that is enough for `next`
//!  │ ◀───────────────────────── Proved  │ and a quorum has its state files
//!  │ a quorum? commits {next}           │
//! ```
//!
//! Each set of copies that is enough for `current` includes a member of that quorum. Either the member held its copy
//! before its proof, or it has sent the map ahead of its confirmation, so that the writer has obeyed `next`. A reader with
//! the old map needs the answer of such a member, too. So timers decide only when a change begins. A change can be
//! cancelled at any time, because `current` holds throughout.
//!
//! The two steps are those of Raft's joint consensus. The state files have the promises and tombstones, so a returning
//! member learns what was dropped before it takes roles. A node sends its map ahead of all other messages, so no
//! confirmation has to be refused, and a map also reaches nodes that the catalog does not. A member that is out stays
//! in the roster and in the gossip: the supervisor restarts it, and it finds its peers after a partition.

mod planning;

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::topology::MemberMap;

pub(crate) use self::planning::{RISE_AT, due_copies, raised};
use crate::facts::Facts;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Pause before a proof or a proposal is sent again.
const REPEAT_EVERY: Duration = Duration::from_millis(500);

/// This node's proof for the present map.
#[derive(Default, PartialEq)]
enum Proof {
    #[default]
    NotBegun,
    Running,
    Complete {
        send_at: Duration,
    },
}

/// The change in progress, and the members that may cause the next one.
#[derive(Default)]
pub(crate) struct Remapping {
    silent_since: SmallMap<NodeId, Duration>,
    own: Proof,
    proved: BTreeSet<NodeId>,
    propose_at: Duration,
}

impl Remapping {
    /// Drops all proofs: the map has changed, or this node has been refilled.
    pub(crate) fn start_over(&mut self) {
        (self.own, self.propose_at) = Default::default();
        self.count_again();
    }

    /// Drops the proofs that the members have sent.
    pub(crate) fn count_again(&mut self) {
        self.proved.clear();
    }

    pub(crate) fn begin_proof(&mut self) {
        self.own = Proof::Running;
    }

    pub(crate) fn is_proving(&self) -> bool {
        self.own == Proof::Running
    }

    /// This node's entries are spread. The proof ends if enough members have its state files, among them those that return.
    pub(crate) fn end_proof(&mut self, facts: &Facts, have_state: &BTreeSet<NodeId>) {
        let mut returning = facts.map.returning().filter(|node| !facts.roster.has_left(*node));
        if returning.all(|node| have_state.contains(&node))
            && planning::may_decide(facts, &facts.map, have_state)
        {
            self.own = Proof::Complete { send_at: facts.now };
        }
    }

    pub(crate) fn on_proved(&mut self, facts: &Facts, from: NodeId, epoch: u64) {
        self.proved.extend((epoch == facts.map.epoch).then_some(from));
    }

    /// Sends this node's proof. At the catalog's leader, returns the map that has to follow.
    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) -> Option<MemberMap> {
        let before = std::mem::take(&mut self.silent_since);
        for node in facts.unreached() {
            self.silent_since.insert(node, *before.get(&node).unwrap_or(&facts.now));
        }
        let leader = facts.catalog.leader(facts.now)?;
        if matches!(self.own, Proof::Complete { send_at } if facts.now >= send_at) {
            self.own = Proof::Complete { send_at: facts.now + REPEAT_EVERY };
            out.send(leader, PeerMessage::Proved { epoch: facts.map.epoch });
        }
        if leader != facts.config.node || facts.now < self.propose_at {
            return None;
        }
        let overdue = self
            .silent_since
            .iter()
            .filter(|(_, at)| facts.now - *at >= facts.config.rereplicate_after);
        let map = planning::successor(facts, overdue.map(|(node, _)| *node), &self.proved)?;
        self.propose_at = facts.now + REPEAT_EVERY;
        Some(map)
    }
}
