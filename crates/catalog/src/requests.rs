//! The reads and changes that wait at this node. Those that arrive while the leader is asked share the next question.
//!
//! A read sees every earlier change, without a clock: the node asks the leader for an index, a majority confirms that
//! leader, and the node answers from its own replica. Of three voters, the leader and the node are that majority.
//!
//! A voter that is in every majority, such as one of two, reads alone when no leader answers, since its log has every
//! commit of its epoch. It leaves out the changes that it has proposed as the leader and not applied, because these
//! have taken effect nowhere. Any other change that it has not applied may or may not be acknowledged, so it
//! does not read alone with one that a query would see. A transaction that has read alone begins again before it writes.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::NodeId;

use crate::batch::{BatchSize, encoded_len};
use crate::change::Change;
use crate::message::{Epoch, Message, Outgoing};
use crate::view::View;

/// Pause before a question is sent again.
const REPEAT: Duration = Duration::from_millis(500);

/// Changes by their tickets. A read has none.
type Batch = BTreeMap<u64, Option<Change>>;

struct Question {
    id: u64,
    batch: Batch,
    /// Who was asked last, and when.
    sent: Option<(NodeId, Duration)>,
    /// The index that this node has to apply.
    answer: Option<(Epoch, u64)>,
}

#[derive(Default)]
pub(crate) struct Requests {
    next: Batch,
    question: Option<Question>,
    count: u64,
}

impl Requests {
    pub(crate) fn add(&mut self, ticket: u64, change: Option<Change>) {
        self.next.insert(ticket, change);
    }

    pub(crate) fn cancel(&mut self, ticket: u64) {
        self.next.remove(&ticket);
        if let Some(question) = &mut self.question {
            question.batch.remove(&ticket);
        }
    }

    pub(crate) fn on_answer(&mut self, id: u64, answer: (Epoch, u64)) {
        if let Some(question) = self.question.as_mut().filter(|question| question.id == id) {
            question.answer = Some(answer);
        }
    }

    /// Removes and returns the tickets that a state with this index serves.
    pub(crate) fn take_ready(&mut self, epoch: Epoch, applied: u64) -> Vec<u64> {
        let ready = self.question.take_if(|question| {
            question.answer.take_if(|(answered_in, _)| *answered_in != epoch);
            question.batch.is_empty() || question.answer.is_some_and(|(_, index)| index <= applied)
        });
        ready.into_iter().flat_map(|question| question.batch.into_keys()).collect()
    }

    /// Asks the leader, if that is due.
    pub(crate) fn ask(&mut self, view: &View, leader: NodeId, term: u64, out: &mut Outgoing) {
        if self.question.is_none() {
            // A change that can't reach W disks would hold up the reads behind it.
            let may_change = view.reachable.len() >= view.needed();
            let mut size = BatchSize::default();
            let batch = Batch::from_iter(self.next.extract_if(.., |_, change| {
                change.as_ref().is_none_or(|change| may_change && size.admits(encoded_len(change)))
            }));
            self.count += 1;
            let id = view.entropy.wrapping_add(self.count);
            self.question =
                (!batch.is_empty()).then_some(Question { id, batch, sent: None, answer: None });
        }
        if let Some(question) = &mut self.question
            && question.answer.is_none()
            && question.sent.is_none_or(|(asked, at)| asked != leader || view.now >= at + REPEAT)
        {
            question.sent = Some((leader, view.now));
            let (id, changes) =
                (question.id, Vec::from_iter(question.batch.values().flatten().cloned()));
            let is_read = changes.is_empty();
            out.push((
                leader,
                if is_read { Message::Read { id, term } } else { Message::Ask { id, changes } },
            ));
        }
    }
}
