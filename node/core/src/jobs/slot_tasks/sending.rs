//! Sends the outputs of a job's work to its coordinator, part by part.
//!
//! Only a window of bytes may be without credit ([`PeerMessage::Credit`]), so the coordinator never gets more than
//! it can move to its disk. The other parts wait here, in memory or in scratch files.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::{Run, mebi};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{JobId, Slot};

use crate::facts::Facts;
use crate::jobs::purpose::{Purpose, WorkKey};
use crate::jobs::task::Task;
use crate::outbox::Outbox;

/// A part of a slot's output.
#[derive(Clone, Copy)]
struct Part {
    slot: Slot,
    number: u32,
    parts: u32,
    len: u64,
}

/// The outputs of one request.
pub(super) struct Sending {
    pub(super) job: JobId,
    /// How often the queue to the coordinator had been dropped when the outputs were computed.
    pub(super) losses: u64,
    /// When the coordinator last asked for them, or gave credit.
    pub(super) heard_at: Duration,
    waiting: VecDeque<(Part, Run)>,
    /// The part that a task reads.
    loading: Option<Part>,
    /// The parts that were sent and have no credit, and their bytes.
    flying: VecDeque<Part>,
    flying_bytes: u64,
    window: u64,
}

/// Whether the protocol in force is known to have no credits. A node that has just started may not know it yet.
pub(super) fn lacks_credits(facts: &Facts) -> bool {
    facts.in_force().is_some_and(|protocol| protocol < 23)
}

impl Sending {
    /// # Errors
    /// A sentence for the user, if the outputs need credits and the protocol in force has none.
    pub(super) fn new(
        facts: &Facts,
        job: JobId,
        losses: u64,
        outputs: Vec<(Slot, Run)>,
    ) -> Result<Self, String> {
        let memory = facts.config.memory;
        let all: u64 = outputs.iter().map(|(_, output)| output.len()).sum();
        if lacks_credits(facts) && all > memory.outputs as u64 {
            return Err(format!(
                "a result of more than {} needs protocol 23: upgrade all nodes first; see `cortado nodes`",
                mebi(memory.outputs)
            ));
        }
        // The windows of all workers together take half of a coordinator's room.
        let share = memory.outputs / 2 / facts.members.live.len().max(1);
        let window =
            if lacks_credits(facts) { u64::MAX } else { share.max(2 * memory.output_part) as u64 };
        let mut waiting = VecDeque::new();
        for (slot, output) in outputs {
            let parts = output.len().div_ceil(memory.output_part as u64) as u32;
            for (number, run) in (0..).zip(output.chunks(memory.output_part)) {
                waiting.push_back((Part { slot, number, parts, len: run.len() }, run));
            }
        }
        let (heard_at, flying) = (facts.now, VecDeque::new());
        Ok(Self { job, losses, heard_at, waiting, loading: None, flying, flying_bytes: 0, window })
    }

    /// Whether every part was sent.
    pub(super) fn is_over(&self) -> bool {
        self.waiting.is_empty() && self.loading.is_none()
    }

    /// Sends or loads parts while the window has room.
    pub(super) fn go_on(&mut self, out: &mut Outbox, key: WorkKey) {
        while self.loading.is_none()
            && self.flying_bytes < self.window
            && let Some((part, run)) = self.waiting.pop_front()
        {
            match run.in_memory() {
                Some(bytes) => self.send(out, key, part, bytes),
                None => {
                    self.loading = Some(part);
                    out.run(Task::Load(run), Purpose::Output(key));
                }
            }
        }
    }

    /// Whether a task reads a part.
    pub(super) fn is_loading(&self) -> bool {
        self.loading.is_some()
    }

    /// The task has read a part.
    pub(super) fn loaded(&mut self, out: &mut Outbox, key: WorkKey, bytes: Bytes) {
        if let Some(part) = self.loading.take() {
            self.send(out, key, part, bytes);
        }
    }

    /// The coordinator has room for what follows this part.
    pub(super) fn credit(&mut self, now: Duration, up_to: (Slot, u32)) {
        self.heard_at = now;
        let credited = self.flying.partition_point(|part| (part.slot, part.number) <= up_to);
        self.flying_bytes -= self.flying.drain(..credited).map(|part| part.len).sum::<u64>();
    }

    fn send(&mut self, out: &mut Outbox, (to, attempt): WorkKey, part: Part, bytes: Bytes) {
        let Part { slot, number, parts, len } = part;
        out.send_with(
            to,
            PeerMessage::Output { job: self.job, attempt, slot, part: number, parts },
            bytes,
        );
        self.flying.push_back(part);
        self.flying_bytes += len;
    }
}
