//! The exchange between stages, as one node takes part in it: its tasks pull their pieces, and it keeps their outputs
//! for the tasks of later stages.
//!
//! Nothing here is logged. The coordinator has it computed again if it is lost. Pieces and outputs share one budget of
//! memory. While they take more than half of it, they move to scratch files and nothing is pulled. The other half is
//! for the parts on their way.
//!
//! A task asks for 1 MiB at a time. An output of up to 16 KiB goes to the coordinator, so that a task pulls all of
//! these from one node. A task ends early when its coordinator no longer names it: after a cancellation, or when
//! another attempt was faster.
//!
//! With T tasks in a stage, at most one for each node and slot, an exchange costs a pull and an answer for each of up
//! to T² pairs, and for each further MiB. Each byte travels at most once. A join sends the needed columns of both
//! sides through an exchange, or those of a small side to all T tasks. A Bloom filter sends each task four bytes for
//! each key.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::stages::Output;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stage::{PieceAt, Producer, StageMessage, Starvation};
use cortado_protocol::{JobId, NodeId, SlotSet};

use super::pulling::Pulling;
use super::resident::Resident;
use super::stage_task::StageTask;
use crate::facts::Facts;
use crate::jobs::purpose::{Puller, Purpose, WorkKey};
use crate::jobs::task::{Task, TaskOutput};
use crate::outbox::Outbox;

/// What its coordinator has not named during this time is dropped, and its scratch files with it.
const UNWANTED_AFTER: Duration = Duration::from_secs(10);

enum State {
    Pulling(StageTask, Pulling),
    /// Dropping it ends the task.
    Computing {
        _demand: Arc<()>,
    },
    Computed(Output),
}

/// One attempt at a task.
struct Attempt {
    job: JobId,
    /// When the coordinator last named it.
    wanted_at: Duration,
    state: State,
    resident: Resident,
}

/// The pieces that this node's tasks pull, and the outputs that it keeps.
#[derive(Default)]
pub(crate) struct Exchange {
    attempts: BTreeMap<WorkKey, Attempt>,
    /// Bytes that a task moves to scratch files.
    evicting: usize,
}

impl Exchange {
    pub(super) fn is_busy(&self) -> bool {
        self.attempts.values().any(|attempt| !matches!(attempt.state, State::Computed(_)))
    }

    /// The tasks that wait for their pieces.
    pub(super) fn pulling(&self) -> impl Iterator<Item = &StageTask> {
        self.attempts.values().filter_map(|attempt| match &attempt.state {
            State::Pulling(task, _) => Some(task),
            _ => None,
        })
    }

    /// Bytes of pieces and outputs in memory.
    pub(crate) fn bytes(&self) -> usize {
        self.evicting + self.attempts.values().map(|attempt| attempt.resident.bytes).sum::<usize>()
    }

    /// A coordinator asks for a task; returns whether it has done so before.
    pub(super) fn is_repeated(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) -> bool {
        let Some(attempt) = self.attempts.get_mut(&key) else { return false };
        attempt.wanted_at = facts.now;
        if let State::Computed(output) = &attempt.state {
            say_computed(facts, out, key, attempt.job, output);
        }
        true
    }

    /// Begins a task that reads the outputs of these producers.
    pub(super) fn start(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        task: StageTask,
        producers: &[Producer],
    ) {
        let StageTask { stage, partitions, .. } = task;
        let (job, mut pieces) = (task.plan.spec.job, Vec::new());
        for producer @ (node, attempt) in producers.iter().copied() {
            let here = match self.output(job, (key.0, attempt)) {
                _ if node != facts.config.node => None,
                Some(output) => Some(output.piece(stage, partitions)),
                None => return say_starved(out, key, job, Starvation::Gone(attempt)),
            };
            pieces.push((producer, here));
        }
        let state = State::Pulling(task, Pulling::new((stage, partitions), pieces));
        self.attempts.insert(
            key,
            Attempt { job, wanted_at: facts.now, state, resident: Resident::default() },
        );
        self.go_on(facts, out);
    }

    /// Keeps the small output that a worker has sent to this coordinator, if it has sent one. Then a consumer gets the
    /// pieces of all such producers in one round trip, or has them at hand.
    pub(crate) fn adopt(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        tail: &[u8],
    ) -> bool {
        let Some(output) = Output::decode(tail) else { return false };
        self.hold(facts, out, ((facts.config.node, attempt), job), output);
        true
    }

    /// Keeps the output of a task.
    pub(super) fn hold(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (key, job): (WorkKey, JobId),
        output: Output,
    ) {
        let mut resident = Resident::default();
        output.blocks().for_each(|block| resident.add(block));
        self.attempts.insert(
            key,
            Attempt { job, wanted_at: facts.now, state: State::Computed(output), resident },
        );
        self.go_on(facts, out);
    }

    /// A task has ended: drops its pieces. Returns its job, if the task is still wanted.
    pub(super) fn end(&mut self, key: WorkKey) -> Option<JobId> {
        let computes =
            |_: &WorkKey, attempt: &mut Attempt| matches!(attempt.state, State::Computing { .. });
        self.attempts.extract_if(key..=key, computes).next().map(|(_, attempt)| attempt.job)
    }

    fn output(&self, job: JobId, key: WorkKey) -> Option<&Output> {
        match self.attempts.get(&key) {
            Some(Attempt { job: other, state: State::Computed(output), .. }) if *other == job => {
                Some(output)
            }
            _ => None,
        }
    }

    /// A consumer asks for a part of a piece.
    pub(crate) fn on_pull(
        &self,
        facts: &Facts,
        out: &mut Outbox,
        (node, job): (NodeId, JobId),
        part: PieceAt,
        (stage, partitions): (u8, SlotSet),
    ) {
        let Some(output) = self.output(job, (part.coordinator, part.producer)) else {
            return out.send(node, PeerMessage::Stage(job, StageMessage::Part { part, len: None }));
        };
        let mut piece = output.piece(stage, partitions);
        let puller = Puller { node, job, part, len: piece.len() };
        let _sent = piece.split_to(part.at);
        let wanted = piece.split_to(facts.config.memory.output_part as u64);
        match wanted.in_memory() {
            Some(bytes) => send_part(out, puller, bytes),
            None => out.run(Task::Load(wanted), Purpose::Piece(puller)),
        }
    }

    /// A part was read from scratch files. If it could not be, its job fails.
    pub(crate) fn on_loaded(&mut self, out: &mut Outbox, puller: Puller, output: TaskOutput) {
        match output {
            TaskOutput::Loaded(bytes) => send_part(out, puller, bytes),
            output => self.fail(out, (puller.part.coordinator, puller.part.producer), output),
        }
    }

    /// Reports a failure of scratch files. To compute their content again would not end, if the disk stays bad.
    fn fail(&mut self, out: &mut Outbox, key: WorkKey, output: TaskOutput) {
        if let TaskOutput::Failed(message) = output
            && let Some(Attempt { job, .. }) = self.attempts.remove(&key)
        {
            out.send(key.0, PeerMessage::WorkFailed { job, attempt: key.1, message });
        }
    }

    /// A producer answers a pull.
    pub(crate) fn on_part(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        answer: (PieceAt, Option<u64>),
        bytes: Bytes,
    ) {
        let key = (answer.0.coordinator, answer.0.consumer);
        if let Some(Attempt { job, state: State::Pulling(_, pulling), resident, .. }) =
            self.attempts.get_mut(&key)
            && let Err(cause) = pulling.take(facts, answer, bytes, resident)
        {
            say_starved(out, key, *job, cause);
            self.attempts.remove(&key);
        }
        self.go_on(facts, out);
    }

    /// Blocks of a task were moved to scratch files. If they could not be, its job fails.
    pub(crate) fn on_evicted(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        output: TaskOutput,
    ) {
        self.evicting = 0;
        self.fail(out, key, output);
        self.go_on(facts, out);
    }

    /// Makes room, pulls as far as there is room, and runs the tasks that have their pieces.
    pub(super) fn go_on(&mut self, facts: &Facts, out: &mut Outbox) {
        let memory = facts.config.memory;
        let is_full = self.bytes() > memory.outputs / 2;
        if is_full
            && self.evicting == 0
            && let Some((key, largest)) =
                self.attempts.iter_mut().max_by_key(|(_, attempt)| attempt.resident.bytes)
        {
            let (task, bytes) = largest.resident.evict();
            self.evicting = bytes;
            out.run(task, Purpose::Evict(*key));
        }
        let open = self.attempts.values().map(|attempt| match &attempt.state {
            State::Pulling(_, pulling) => pulling.open(),
            State::Computing { .. } | State::Computed(_) => 0,
        });
        let all = if is_full { 0 } else { (memory.outputs / 2 / memory.output_part).max(2) };
        let mut credits = all.saturating_sub(open.sum());
        self.attempts.retain(|key, attempt| {
            let State::Pulling(task, pulling) = &mut attempt.state else { return true };
            if let Some(pieces) = pulling.take_whole() {
                let demand = Arc::new(());
                let Some(task) = task.with(facts, pieces, &demand) else {
                    say_starved(out, *key, attempt.job, Starvation::Gone(key.1));
                    return false;
                };
                out.run(task, Purpose::Work(*key));
                attempt.state = State::Computing { _demand: demand };
                return true;
            }
            let pulled = pulling.pull(facts, out, (attempt.job, *key), &mut credits);
            pulled.map_err(|cause| say_starved(out, *key, attempt.job, cause)).is_ok()
        });
    }

    /// A coordinator names all attempts of a job that it wants.
    pub(super) fn retain(
        &mut self,
        facts: &Facts,
        (coordinator, job): (NodeId, JobId),
        wanted: &[u64],
    ) {
        self.attempts.retain(|key, attempt| {
            if (key.0, attempt.job) != (coordinator, job) {
                return true;
            }
            attempt.wanted_at = facts.now;
            wanted.contains(&key.1)
        });
    }

    pub(super) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        self.attempts.retain(|_, attempt| facts.now < attempt.wanted_at + UNWANTED_AFTER);
        self.go_on(facts, out);
    }

    /// The job has ended, or was dropped.
    pub(super) fn forget(&mut self, job: JobId) {
        self.attempts.retain(|_, attempt| attempt.job != job);
    }
}

pub(super) fn say_computed(
    facts: &Facts,
    out: &mut Outbox,
    (to, attempt): WorkKey,
    job: JobId,
    output: &Output,
) {
    let is_remote = to != facts.config.node;
    let small =
        is_remote.then(|| output.encode_within(facts.config.memory.small_output())).flatten();
    let computed = StageMessage::Computed { attempt, made: output.sizes() };
    out.send_with(to, PeerMessage::Stage(job, computed), small.unwrap_or_default());
}

pub(super) fn say_starved(out: &mut Outbox, (to, attempt): WorkKey, job: JobId, cause: Starvation) {
    out.send(to, PeerMessage::Stage(job, StageMessage::Starved { attempt, cause }));
}

fn send_part(out: &mut Outbox, Puller { node, job, part, len }: Puller, bytes: Bytes) {
    out.send_with(
        node,
        PeerMessage::Stage(job, StageMessage::Part { part, len: Some(len) }),
        bytes,
    );
}

#[cfg(test)]
mod tests;
