//! A node that leaves hands everything over first.

use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::peer::{PeerMessage, RosterNews};

use super::Handoff;
use crate::effect::Effect;
use crate::facts::Facts;
use crate::outbox::Outbox;
use crate::storage::ledger::index::JobIndex;

/// How long a leaving member waits until its last messages are acknowledged.
const FAREWELL: Duration = Duration::from_secs(1);

impl Handoff {
    /// The operator wants this node to hand over and leave.
    pub(crate) fn drain(&mut self, out: &mut Outbox) {
        if !self.draining {
            tracing::info!("draining: everything moves to the other nodes");
            self.draining = true;
            out.effect(Effect::Draining);
        }
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.draining
    }

    /// Whether everything is elsewhere and this node may leave; `replicating`: whether it still has
    /// entries or state files on their way.
    pub(crate) fn is_drained(
        &mut self,
        facts: &Facts,
        replicating: bool,
        out: &mut Outbox,
    ) -> bool {
        let me = facts.config.node;
        if self.drained.is_some() || !self.draining {
            return self.drained.is_some();
        }
        let others = facts.live_others().count();
        if others > 0 && (facts.members.is_live(me) || replicating) {
            return false;
        }
        let enough = others.min(facts.replicas());
        let is_missed = |(job, held): &(JobId, &JobIndex)| {
            let slots = held.all_slots();
            self.confirmed_slots(facts, *job, slots, enough) != slots
        };
        let first = self.missed.unwrap_or(JobId(0));
        self.missed = facts.ledger.jobs_from(first).find(is_missed).map(|(job, _)| job);
        if self.missed.is_some() {
            return false;
        }
        self.drained = Some(facts.now);
        if facts.suffice(facts.live_others()) {
            // The others have everything that was acknowledged, so they do not wait for this member
            // any more.
            let generation =
                facts.members.generation(me).unwrap_or_default().max(facts.config.boot);
            let news = RosterNews { departed: vec![(me, generation)], ..RosterNews::default() };
            // This node also writes that down for its next start.
            let all = facts.members.reachable.iter().copied();
            out.send_to_all(all, &PeerMessage::Roster(news));
        }
        true
    }

    /// Leaves once the peers have acknowledged all messages (`heard`), including those of this
    /// step.
    pub(crate) fn leave(&mut self, facts: &Facts, heard: bool, out: &mut Outbox) {
        let since = self.drained.unwrap_or_default();
        if !self.left && (heard || facts.now >= since + FAREWELL) {
            self.left = true;
            out.effect(Effect::Drained);
        }
    }
}
