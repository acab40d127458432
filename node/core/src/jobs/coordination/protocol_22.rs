//! A job while protocol 22 is in force, which has no stages: each owner sends the outputs of its slots to the
//! coordinator, which holds all of them in memory.

use bytes::Bytes;
use cortado_protocol::job::Manifest;
use cortado_protocol::peer::Work;
use cortado_protocol::{JobId, Slot};

use super::round::{Phase, Round, Then};
use super::{Coordination, Next};
use crate::facts::Facts;
use crate::jobs::log::JobLog;
use crate::jobs::purpose::Purpose;
use crate::jobs::slot_round::SlotRound;
use crate::jobs::task::{Task, too_large};
use crate::outbox::Outbox;

impl Coordination {
    pub(super) fn start_slots(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        rounds: Vec<SlotRound>,
        then: Then,
    ) {
        let round = self.open(facts.now, job);
        round.phase = Phase::Slots { rounds, then };
        round.missing.clear();
        self.ask_slots(facts, out, job);
    }

    /// Sends each open slot that no worker has to one of its owners, beginning with the first.
    pub(super) fn ask_slots(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(ends) = facts.jobs.get(job).and_then(JobLog::all_ends) else { return };
        let Some(round) = self.rounds.get_mut(&job) else { return };
        if facts.now < round.retry_at {
            return;
        }
        let mut news = false;
        for slots in round.slots_mut() {
            news |= slots.ask(facts, out, job, &ends);
        }
        if news {
            // The workers asked now report again what is missing.
            round.missing.clear();
        }
        self.go_on(facts, out, job);
    }

    /// Starts the next step when every slot has answered.
    fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(round) = self.rounds.get_mut(&job) else { return };
        let Phase::Slots { rounds, .. } = &round.phase else { return };
        if rounds.iter().any(|slots| !slots.open.is_empty()) {
            return;
        }
        let memory = facts.config.memory.operators;
        match std::mem::replace(&mut round.phase, Phase::Compute) {
            Phase::Slots { rounds, then: Then::Finish } => {
                let outputs = rounds.into_iter().flat_map(|slots| slots.done).collect();
                if let Some(ending) = self.begin_ending(facts, job) {
                    out.run(Task::Finish { ending, outputs, memory }, Purpose::Coordinate(job));
                }
            }
            Phase::Slots { rounds, then: Then::Join(state) } => {
                let mut rows = Vec::new();
                for SlotRound { work, done, .. } in rounds {
                    if let Work::Lookup { table } = work {
                        let table = usize::from(table);
                        rows.extend(done.into_iter().map(|(slot, bytes)| (table, slot, bytes)));
                    }
                }
                out.run(Task::Join { state, rows, memory }, Purpose::Coordinate(job));
            }
            other => round.phase = other,
        }
    }

    /// A worker sends a part of a slot's output.
    pub(super) fn on_slot_output(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt, slot): (JobId, u64, Slot),
        part: (u32, u32),
        bytes: &Bytes,
    ) -> Next {
        let Some(round) = self.rounds.get_mut(&job) else { return Next::Nothing };
        for slots in round.slots_mut() {
            slots.take(attempt, slot, part, bytes.clone());
        }
        let limit = facts.config.memory.outputs;
        if round.output_bytes() > limit {
            return self.close(facts, job, Manifest::Failed { message: too_large(limit) });
        }
        let mut holding = self.rounds.iter().filter(|(_, round)| round.output_bytes() > 0);
        if let Some((&youngest, _)) = holding.next_back().filter(|_| self.output_bytes() > limit) {
            tracing::info!(job = %youngest, "gives its outputs back: there is no room for all of them");
            self.start_over(facts.now, youngest);
        }
        self.go_on(facts, out, job);
        Next::Nothing
    }

    /// Bytes of slots' outputs that are held for all jobs.
    pub(crate) fn output_bytes(&self) -> usize {
        self.rounds.values().map(Round::output_bytes).sum()
    }
}
