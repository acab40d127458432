//! The copies of a load's batches. Before a load is done, W owners of each slot confirm that they hold all of it.
//!
//! The coordinator sees only summaries, and a summary may be durable although its batch was never acknowledged. That is
//! harmless for other jobs, which read each batch once and then drop it. A load's batches have to last.

use std::collections::BTreeMap;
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
    attempt: u64,
    ask_at: Duration,
    said: Said,
}

/// The owners that have confirmed their copies of a load.
pub(crate) struct Copies {
    batches: TableBatches,
    questions: BTreeMap<Slot, BTreeMap<NodeId, Question>>,
    /// Slots that too few owners have confirmed.
    pub(super) open: u32,
}

impl Copies {
    pub(super) fn new(batches: TableBatches) -> Self {
        Self { batches, questions: BTreeMap::new(), open: 0 }
    }

    /// Asks the owners of the open slots, as far as that is due. Returns whether no slot is open.
    pub(super) fn ask(&mut self, facts: &Facts, out: &mut Outbox) -> bool {
        let (job, placement) = (self.batches.job, facts.placement(self.batches.job));
        self.open = 0;
        for (slot, numbers) in self.batches.homes() {
            let questions = self.questions.entry(slot).or_default();
            let holders = questions.iter().filter(|(_, question)| question.said == Said::Holds);
            if facts.suffice(holders.map(|(node, _)| *node)) {
                continue;
            }
            self.open += 1;
            let mut due = Vec::new();
            for owner in placement.owners(slot) {
                let (ask_at, said) = (facts.now, Said::Nothing);
                let new = || Question { attempt: out.fresh_id(), ask_at, said };
                let question = questions.entry(owner).or_insert_with(new);
                if question.said != Said::Holds && facts.now >= question.ask_at {
                    question.ask_at = facts.now + ASK_AGAIN_AFTER;
                    due.push((owner, question.attempt));
                }
            }
            if due.is_empty() {
                continue;
            }
            let tail = frame::to_postcard(&(self.batches.edge(), numbers.collect::<Coverage>()));
            for (owner, attempt) in due {
                let (slots, ends, work) = (SlotSet::one(slot), Vec::new(), Work::Complete);
                out.send_with(
                    owner,
                    PeerMessage::Work { job, attempt, slots, ends, work },
                    tail.clone(),
                );
            }
        }
        self.open == 0
    }

    fn question(&mut self, attempt: u64) -> Option<(Slot, &mut Question)> {
        self.questions.iter_mut().find_map(|(slot, of_slot)| {
            Some((*slot, of_slot.values_mut().find(|question| question.attempt == attempt)?))
        })
    }

    /// An owner holds its slot durably. Returns the slot; `None` if the attempt does not count.
    pub(super) fn confirmed(&mut self, attempt: u64) -> Option<Slot> {
        let (slot, question) = self.question(attempt)?;
        question.said = Said::Holds;
        Some(slot)
    }

    /// An owner can't complete its slot, and is asked again at this time. Returns whether no owner can; `None` if the
    /// attempt does not count.
    pub(super) fn incomplete(
        &mut self,
        facts: &Facts,
        attempt: u64,
        again_at: Duration,
    ) -> Option<bool> {
        let (slot, question) = self.question(attempt)?;
        (question.said, question.ask_at) = (Said::Lacks, again_at);
        let said = |owner| Some(self.questions.get(&slot)?.get(&owner)?.said);
        Some(
            facts
                .placement(self.batches.job)
                .owners(slot)
                .all(|owner| said(owner) == Some(Said::Lacks)),
        )
    }

    /// Forgets what these nodes have said: they may come back without their disks.
    pub(super) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        self.questions.values_mut().for_each(|of_slot| of_slot.retain(|node, _| !gone(*node)));
    }
}
