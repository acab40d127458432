//! Refill: collects the proof with which a recovering member vouches again. The router calls it.
//!
//! A quorum finds every acknowledged entry as long as the entry's holders and the recovering members are W together. So a
//! recovery may end only when every entry has W holders again. Any member may have the last copy, so all must prove that.
//!
//! ```text
//! recovering member                     each other member
//!  │ Refill {Void} ─────────────────────▶ │ counts no earlier confirmation of the sender
//!  │ ◀──────────────────────── Refilled   │
//!  │ all have answered? then              │
//!  │ Refill {Prove} ────────────────────▶ │ notes what it holds now
//!  │ ◀───────────────────── Keep, Offer   │ until the sender has its state files, and these entries have W copies
//!  │ ◀──────────────────────── Refilled   │
//! ```
//!
//! Without the first step, a mapper could count a lost copy together with one that is written after its holder's
//! proof. A node asks itself, too: it may have the last copy of what a forgotten member had.
//!
//! The state files are the roster, the tokens, the promises and the tombstones; a drain hands over the same ones. A
//! member answers the second step only when the receiver also has the entries of its own slots.
//!
//! Nor does it answer before it has met its cluster. A node on a new disk knows only how many members to expect, so it
//! would take an added node for a first one that is away. The added node expects more, and waits for that one.
//!
//! A newly added node has acknowledged nothing. While a member is away, its refill ends once all but fewer than W
//! members have answered the first step, and none knew another log of it.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::refill::{RefillRequest, RefillStep};

use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Pause before a member is asked or reminded again.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// One step of this node's own refill.
#[derive(Default)]
struct Round {
    number: u64,
    /// In the second step: the members that have ended the first.
    voided: Option<BTreeSet<NodeId>>,
    ask_at: SmallMap<NodeId, Duration>,
    answered: BTreeSet<NodeId>,
    /// When [`PlantedBug::RefillByTime`] ends it.
    planted_end: Option<Duration>,
}

impl Round {
    fn new(out: &mut Outbox, voided: Option<BTreeSet<NodeId>>) -> Self {
        Self { number: out.fresh_id(), voided, ..Self::default() }
    }

    fn ask(&mut self, facts: &Facts, out: &mut Outbox) {
        let request = RefillRequest {
            round: self.number,
            boot: facts.config.boot,
            step: if self.voided.is_some() { RefillStep::Prove } else { RefillStep::Void },
            has_lost: facts.peers.lost().contains(&facts.config.node),
        };
        for node in facts.members.reachable.iter().filter(|node| !self.answered.contains(node)) {
            if facts.take_turn(self.ask_at.get_or_default(*node), ASK_EVERY) {
                out.send(*node, PeerMessage::Refill(request));
            }
        }
    }
}

/// Whether the answers to the first step show that this node has never acknowledged anything on another disk. Then it
/// needs no proof, and can take the place of a dead member. W members have settled every earlier member, so one of them
/// would have answered with [`PeerMessage::LogLost`].
fn is_newcomer(facts: &Facts, answered: &BTreeSet<NodeId>) -> bool {
    let me = facts.config.node;
    let counts = |node| node == me || answered.contains(&node) && facts.vouches(node);
    // The roster of a node that has not met its cluster proves nothing.
    (facts.catalog.is_in_force() || facts.has_heard_all())
        && facts.peers.is_blank(me)
        && facts.roster.has_joined_with(me, facts.config.boot)
        && facts.spare_domains(&facts.map, counts).is_some()
}

/// The last request of a member.
struct MemberRequest {
    round: u64,
    is_answered: bool,
}

/// This node's own refill, and the requests of members.
#[derive(Default)]
pub(crate) struct Refill {
    own: Option<Round>,
    asked: SmallMap<NodeId, MemberRequest>,
    remind_at: Duration,
}

impl Refill {
    pub(crate) fn is_busy(&self, facts: &Facts) -> bool {
        (self.own.is_some() && facts.away() == 0) || self.waiting().next().is_some()
    }

    /// Begins this node's refill. Its recovery has to be on disk.
    pub(crate) fn begin(&mut self, out: &mut Outbox) {
        self.own = Some(Round::new(out, None));
    }

    /// Drops the proofs so far.
    pub(crate) fn stop(&mut self) {
        self.own = None;
    }

    /// The members whose answers this node's refill lacks.
    pub(crate) fn awaited(&self, facts: &Facts) -> Vec<NodeId> {
        let is_open =
            |node: &NodeId| self.own.as_ref().is_some_and(|own| !own.answered.contains(node));
        facts.roster.known().filter(is_open).collect()
    }

    /// A member has done a step.
    pub(crate) fn on_answer(&mut self, from: NodeId, round: u64) {
        if let Some(own) = self.own.as_mut().filter(|own| own.number == round) {
            own.answered.insert(from);
        }
    }

    /// Whether all members have answered the first step of this node's refill.
    pub(crate) fn has_heard_all(&self) -> bool {
        self.own.as_ref().is_some_and(|own| own.voided.is_some())
    }

    /// Whether all members have answered both steps of this node's refill.
    pub(crate) fn is_proved(&self, facts: &Facts) -> bool {
        self.own.as_ref().is_some_and(|own| own.voided.is_some() && facts.are_all(&own.answered))
    }

    /// Continues this node's refill. Returns whether the proof is complete.
    pub(crate) fn go_on(&mut self, facts: &Facts, out: &mut Outbox) -> bool {
        let Some(own) = &mut self.own else { return false };
        if facts.config.planted == Some(PlantedBug::RefillByTime)
            && facts.now >= *own.planted_end.get_or_insert(facts.now + 10 * ASK_EVERY)
        {
            return true;
        }
        match &own.voided {
            // This node has learned of a further member.
            Some(voided) if !facts.are_all(voided) => *own = Round::new(out, None),
            None if facts.away() > 0 && is_newcomer(facts, &own.answered) => return true,
            _ if !facts.are_all(&own.answered) => {}
            Some(_) => return true,
            None => *own = Round::new(out, Some(std::mem::take(&mut own.answered))),
        }
        own.ask(facts, out);
        false
    }

    /// Tells peers of their losses until they have begun their refills.
    pub(crate) fn remind(&mut self, facts: &Facts, out: &mut Outbox) {
        if facts.take_turn(&mut self.remind_at, ASK_EVERY) {
            let lost = facts.others().filter(|node| facts.peers.lost().contains(node));
            out.send_to_all(lost, &PeerMessage::LogLost);
        }
    }

    /// A member asks. Returns whether the request is new; otherwise it gets the same answer again, if it had one.
    pub(crate) fn on_request(&mut self, out: &mut Outbox, from: NodeId, round: u64) -> bool {
        let Some(asked) = self.asked.get(&from).filter(|asked| asked.round == round) else {
            self.asked.insert(from, MemberRequest { round, is_answered: false });
            return true;
        };
        if asked.is_answered {
            self.answer(out, from);
        }
        false
    }

    /// The members that wait for an answer.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = NodeId> {
        self.asked.iter().filter(|(_, asked)| !asked.is_answered).map(|(node, _)| *node)
    }

    /// This node has done what a member has asked for.
    pub(crate) fn answer(&mut self, out: &mut Outbox, to: NodeId) {
        if let Some(asked) = self.asked.get_mut(&to) {
            asked.is_answered = true;
            out.send(to, PeerMessage::Refilled { round: asked.round });
        }
    }

    /// A member is gone, or has a new process. It will ask again.
    pub(crate) fn give_up(&mut self, member: NodeId) {
        self.asked.remove(&member);
    }
}
