//! Work: requests to the owners of slots, their answers, and the outputs of tasks.
//!
//! An answer goes to the coordination of jobs and to that of streams. Each ignores attempts that it did not start.

use bytes::Bytes;
use cortado_protocol::peer::{EdgeCoverage, ShardMessage, Work};
use cortado_protocol::stage::StageMessage;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, Slot, SlotSet, frame};

use super::Core;
use crate::clients::answers;
use crate::coordinator::Event;
use crate::jobs::purpose::{Purpose, WorkKey};
use crate::jobs::slot_tasks::{self, Kind, SlotRequest};
use crate::jobs::task::TaskOutput;
use crate::storage::replicate::Asker;
use crate::streams::task::StreamOutput;
use crate::tables::blocks;

impl Core {
    /// A coordinator requests work on slots. If the batches are dropped, it receives the reason instead.
    pub(super) fn on_work(
        &mut self,
        key: WorkKey,
        (job, slots): (JobId, SlotSet),
        work: Work,
        input: (&[u64], &Bytes),
    ) {
        let mut notices = self.notices(key.0, job);
        let is_over = match work {
            Work::Events | Work::Complete | Work::Shards => notices.forgotten(),
            Work::Stage(_) | Work::Windows | Work::Direct | Work::Views => notices.ended(),
        };
        if !is_over && let Some((kind, needs)) = slot_tasks::wanted_of(key.0, work, input) {
            self.start_work(key, SlotRequest { job, slots, needs, kind });
        }
    }

    /// An owner sends a part of a slot's output.
    pub(super) fn on_output(
        &mut self,
        (job, attempt, slot): (JobId, u64, Slot),
        part: (u32, u32),
        bytes: &Bytes,
    ) {
        let next = self.coordination.on_gathered(&self.facts, &mut self.out, job, attempt);
        self.lead_coordination(next);
        self.tell_streams(Event::Output { job, attempt, slot, part, bytes });
    }

    /// An owner sends the whole outputs of several slots.
    pub(super) fn on_outputs(&mut self, job: JobId, attempt: u64, tail: &[u8]) {
        for (slot, bytes) in frame::from_postcard::<Vec<(Slot, Bytes)>>(tail).unwrap_or_default() {
            self.on_output((job, attempt, slot), (0, 1), &bytes);
        }
    }

    /// A message about shards is for their host, or else for the coordinator of streams.
    pub(super) fn on_shards(
        &mut self,
        from: NodeId,
        job: JobId,
        message: ShardMessage,
        tail: &Bytes,
    ) {
        let (facts, out, tasks) = (&self.facts, &mut self.out, &mut self.slot_tasks);
        let event = match message {
            ShardMessage::Parcel { coordinator, fold, cargo, offset, len } => {
                let lease = tasks.hosting.lease(facts.now, job, coordinator);
                lease.receive(from, (fold, cargo), offset, len, tail);
                return tasks.after_append(facts, out, job);
            }
            ShardMessage::Retain { names, below } => {
                return tasks.hosting.lease(facts.now, job, from).retain(&names, below);
            }
            ShardMessage::Share(ticket) => return tasks.on_share(facts, out, (from, ticket), tail),
            ShardMessage::Lost(name) => Event::SegmentsLost { job, name },
            ShardMessage::Lend(snapshot) => Event::Lent { job, snapshot, pin: tail },
            ShardMessage::Renew(snapshot) => Event::Renewed { job, snapshot },
            ShardMessage::Borrow(wanted) => Event::Borrowing { from, job, wanted },
            ShardMessage::Carry(ticket) => {
                Event::Carry { origin: (from, ticket), job, order: tail }
            }
            ShardMessage::Carried(ticket) => Event::Carried { job, ticket, outcome: tail },
            ShardMessage::Refer(id) => return self.on_refer(from, job, id, tail),
            ShardMessage::Recall(id) => Event::Recalled((facts.config.node, id)),
        };
        self.tell_streams(event);
    }

    /// A coordinator leaves a read to this node, whose client may have gone meanwhile.
    fn on_refer(&mut self, from: NodeId, job: JobId, id: u64, referral: &Bytes) {
        if self.forwarding.take_over(&self.facts, from, id) {
            let origin = (self.facts.config.node, id);
            self.tell_streams(Event::Referred { origin, job, referral });
        }
    }

    /// A coordinator, a producer or a consumer says something about the stages of a job.
    pub(super) fn on_stage(
        &mut self,
        from: NodeId,
        job: JobId,
        message: StageMessage,
        tail: Bytes,
    ) {
        let (facts, out) = (&self.facts, &mut self.out);
        match message {
            StageMessage::Computed { attempt, made } => {
                let is_here = self.coordination.counts(job, attempt)
                    && self.slot_tasks.exchange.adopt(facts, out, (job, attempt), &tail);
                self.coordination.on_computed(facts, out, (job, attempt), made, is_here)
            }
            StageMessage::Starved { attempt, cause } => {
                let next = self.coordination.on_starved(facts, out, (job, attempt), cause);
                self.lead_coordination(next);
            }
            StageMessage::Lacking { attempt, load, slots, batches } => {
                self.coordination.on_lacking(facts, out, (job, attempt), slots, (load, batches));
            }
            StageMessage::Retain { attempts } => {
                self.slot_tasks.retain(facts, (from, job), &attempts)
            }
            StageMessage::Pull { part, stage, partitions } => {
                let exchange = &mut self.slot_tasks.exchange;
                exchange.on_pull(facts, out, (from, job), part, (stage, partitions));
            }
            StageMessage::Part { part, len } => {
                self.slot_tasks.exchange.on_part(facts, out, (part, len), tail)
            }
        }
    }

    /// A task that a coordinator asked for has ended. The last one of a job is this node's own.
    fn on_work_done(&mut self, key: WorkKey, output: TaskOutput) {
        let (facts, out, losses) = (&self.facts, &mut self.out, self.links.losses(key.0));
        if let TaskOutput::Outputs(products) = output {
            for entry in self.slot_tasks.on_products(facts, out, key, losses, products) {
                self.replicate(entry, Asker::Coordinator);
            }
        } else if let Some((job, merged)) = self.slot_tasks.on_task(facts, out, key, output) {
            self.coordination.on_merged(facts, out, (job, key.1), merged);
        }
    }

    /// An owner lacks batches that no other node has sent it.
    pub(super) fn on_incomplete(
        &mut self,
        (job, attempt): (JobId, u64),
        missing: &[EdgeCoverage],
        tail: &[u8],
    ) {
        let next =
            self.coordination.on_incomplete(&self.facts, &mut self.out, job, attempt, missing);
        self.lead_coordination(next);
        let is_proof = frame::from_postcard(tail).unwrap_or(false);
        self.tell_streams(Event::Incomplete { job, attempt, missing, is_proof });
    }

    /// An owner could not do its work.
    pub(super) fn on_work_failed(&mut self, job: JobId, attempt: u64, message: String) {
        self.tell_streams(Event::WorkFailed { job, attempt, why: &message });
        let next = self.coordination.on_work_failed(&self.facts, job, attempt, message);
        self.lead_coordination(next);
    }

    /// Closes the gaps of the meta slot here, for a coordinator on this node.
    pub(super) fn gather(&mut self, job: JobId, attempt: u64, needs: Vec<(Edge, Coverage)>) {
        let wanted = SlotRequest { job, slots: SlotSet::META, needs, kind: Kind::Gather };
        self.start_work((self.facts.config.node, attempt), wanted);
    }

    pub(crate) fn start_work(&mut self, key: WorkKey, wanted: SlotRequest) {
        let losses = self.links.losses(key.0);
        self.slot_tasks.start(&self.facts, &mut self.out, key, wanted, losses);
    }

    /// Passes a task's output to the component that requested it. Records that the task could not read
    /// count as missing from now on.
    pub(super) fn on_task_done(&mut self, id: u64, output: TaskOutput) {
        let Some(purpose) = self.tasks.remove(&id) else { return };
        self.copied_segments.release_unread(&mut self.out, self.tasks.keys().next().copied());
        if let TaskOutput::Unreadable(entries) = &output
            && self.facts.ledger.unreadable(entries)
        {
            self.on_own_loss();
        }
        self.lead_output(purpose, output);
    }

    fn lead_output(&mut self, purpose: Purpose, output: TaskOutput) {
        match purpose {
            Purpose::Map(mapping) => self.on_mapped(mapping, output),
            Purpose::Plan(key) => self.on_planned(key, output),
            Purpose::Work(key) => self.on_work_done(key, output),
            Purpose::Piece(puller) => {
                self.slot_tasks.exchange.on_loaded(&mut self.out, puller, output)
            }
            Purpose::Evict(key) => {
                self.slot_tasks.exchange.on_evicted(&self.facts, &mut self.out, key, output)
            }
            Purpose::Result(key) => {
                let next = self.coordination.on_loaded(&self.facts, key, output);
                self.lead_coordination(next);
            }
            Purpose::Coordinate(job) => {
                let next = self.coordination.on_task(&self.facts, &mut self.out, job, output);
                self.lead_coordination(next);
            }
            Purpose::Fetch(fetch) => self.on_read(fetch, output),
            Purpose::Blocks(origin) => blocks::on_read(&mut self.out, origin, output),
            Purpose::Kept(origin, asked) => {
                let next = self.answers.on_kept(&self.facts, &mut self.out, origin, *asked, output);
                self.lead_answers(next);
            }
            Purpose::Chunk(origin) => answers::on_chunk(&mut self.out, origin, output),
            Purpose::Spec { origin, is_whole } => {
                answers::on_spec(&mut self.out, origin, is_whole, output)
            }
            Purpose::Rejects(origin) => answers::on_rejects(&mut self.out, origin, output),
            Purpose::StreamSummary(origin) => {
                answers::on_stream_summary(&mut self.out, origin, output);
            }
            Purpose::Rows(origin) => answers::on_rows(&mut self.out, origin, output),
            Purpose::Baseline(follower) => match output {
                TaskOutput::Stream(StreamOutput::Baseline(baseline)) => {
                    self.tell_streams(Event::Baseline(*follower, baseline))
                }
                failed => answers::on_rows(&mut self.out, follower.origin, failed),
            },
            Purpose::EndedViews { origin, job, request } => match output {
                TaskOutput::Stream(StreamOutput::End(end)) => {
                    self.tell_streams(Event::EndedViews { origin, job, end, request })
                }
                failed => answers::on_rows(&mut self.out, origin, failed),
            },
            Purpose::Deliver(job, delivery) => {
                self.tell_streams(Event::DeliveryRows { job, delivery, output });
            }
            Purpose::DeliverAgain(origin, job) => {
                self.tell_streams(Event::RowAgain { origin, job, output });
            }
            Purpose::Stream(job) => self.tell_streams(Event::TaskDone(job, output)),
        }
    }
}
