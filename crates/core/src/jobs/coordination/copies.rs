//! The copies of a load's batches. Before a load is done, W owners of each slot confirm that they hold all of it.
//!
//! The coordinator sees only summaries, and a summary may be durable although its batch was never acknowledged. That is
//! harmless for other jobs, which read each batch once and then drop it. A load's batches have to last.

use std::time::Duration;

use cortado_protocol::peer::{PeerMessage, Work};
use cortado_protocol::{Coverage, NodeId, Slot, SlotSet, frame};

use crate::facts::Facts;
use crate::jobs::slow::ASK_AGAIN_AFTER;
use crate::jobs::sources::TableBatches;
use crate::outbox::Outbox;

/// What an owner has said about a slot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Said {
    Nothing,
    Holds,
    Lacks,
}

/// The question to one owner about one slot.
struct Question {
    slot: Slot,
    owner: NodeId,
    attempt: u64,
    ask_at: Duration,
    said: Said,
}

/// The owners that have confirmed their copies of a load.
pub(crate) struct Copies {
    batches: TableBatches,
    questions: Vec<Question>,
    /// Slots that too few owners have confirmed.
    pub(super) open: u32,
}

impl Copies {
    pub(super) fn new(batches: TableBatches) -> Self {
        Self { batches, questions: Vec::new(), open: 0 }
    }

    /// Asks the owners of the open slots, as far as that is due. Returns whether no slot is open.
    pub(super) fn ask(&mut self, facts: &Facts, out: &mut Outbox) -> bool {
        let (job, placement) = (self.batches.job, facts.placement(self.batches.job));
        self.open = 0;
        for (slot, numbers) in self.batches.homes() {
            if facts.suffice(self.who_said(slot, Said::Holds)) {
                continue;
            }
            self.open += 1;
            let mut due = Vec::new();
            for owner in placement.owners(slot) {
                let is_it = |asked: &Question| (asked.slot, asked.owner) == (slot, owner);
                let Question { attempt, ask_at, said, .. } =
                    match self.questions.iter().position(is_it) {
                        Some(at) => &mut self.questions[at],
                        None => {
                            let (attempt, ask_at, said) =
                                (out.fresh_id(), facts.now, Said::Nothing);
                            self.questions.push_mut(Question { slot, owner, attempt, ask_at, said })
                        }
                    };
                if *said != Said::Holds && facts.take_turn(ask_at, ASK_AGAIN_AFTER) {
                    due.push((owner, *attempt));
                }
            }
            if due.is_empty() {
                continue;
            }
            let tail = frame::to_postcard(&(self.batches.edge(), numbers.collect::<Coverage>()));
            for (owner, attempt) in due {
                let (slots, ends, work) = (SlotSet::one(slot), Vec::new(), Work::Complete);
                let request = PeerMessage::Work { job, attempt, slots, ends, work };
                out.send_with(owner, request, tail.clone());
            }
        }
        self.open == 0
    }

    fn who_said(&self, slot: Slot, said: Said) -> Vec<NodeId> {
        let answers =
            self.questions.iter().filter(|asked| (asked.slot, asked.said) == (slot, said));
        answers.map(|asked| asked.owner).collect()
    }

    /// An owner holds its slot durably. Returns the slot; `None` if the attempt does not count.
    pub(super) fn confirmed(&mut self, attempt: u64) -> Option<Slot> {
        let question = self.questions.iter_mut().find(|asked| asked.attempt == attempt)?;
        question.said = Said::Holds;
        Some(question.slot)
    }

    /// An owner can't complete its slot, and is asked again at this time. Returns whether no owner can; `None` if the
    /// attempt does not count.
    pub(super) fn incomplete(
        &mut self,
        facts: &Facts,
        attempt: u64,
        again_at: Duration,
    ) -> Option<bool> {
        let question = self.questions.iter_mut().find(|asked| asked.attempt == attempt)?;
        (question.said, question.ask_at) = (Said::Lacks, again_at);
        let slot = question.slot;
        let lacking = self.who_said(slot, Said::Lacks);
        Some(facts.placement(self.batches.job).owners(slot).all(|owner| lacking.contains(&owner)))
    }

    /// Forgets what these nodes have said: they may come back without their disks.
    pub(super) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        self.questions.retain(|asked| !gone(asked.owner));
    }
}
