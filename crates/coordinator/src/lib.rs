//! The coordinator of streams. The first live owner of a stream's meta slot reads the summaries of all batches, closes
//! windows by the watermark, lets the slots fold them, and publishes.
//!
//! [`Streams`] is a component of the core, and as pure: [`cortado_core::coordinator`] has all that it may use, and the
//! router's events arrive in `routing`.
//!
//! ```text
//!            ┌──────────── read (summaries, outputs) ◀─┐
//!            ▼                                         │
//!          idle ──(a window is closed)──▶ fold ──▶ publish ──▶ write ──(on W nodes)──▶ idle
//!            │
//!            └──(stopped, all publishers ended, all published)──▶ ask all members ──▶ close
//! ```
//!
//! Reading, rounds, seals and retirement take turns (`duties`). A round publishes everything as of one *cut*: the
//! gap-free prefixes of all publishers that were read. Its entries are on an edge that only this coordinator writes,
//! during this tenure, so two coordinators never write the same number. A round that can't continue starts over
//! from the ledgers. Only a round that is already being written is written to the end, byte for byte.
//!
//! The rounds of a stream with columns have only dead letters. Its panes are folded into its `views`. The first phases of these folds, merges,
//! sweeps and the packing of parts run at other nodes beside these steps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::PlantedBug;
use cortado_core::coordinator::{
    Blame, Facts, JobLog, Next, Outbox, StreamLog, StreamOutput, job_log_entry,
};
use cortado_core::task::TaskOutput;
use cortado_protocol::client::ClientError;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{JobEntry, Manifest};
use cortado_protocol::peer::{EdgeCoverage, NotStored};
use cortado_protocol::view::ALL_TIMES;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, NodeId, Slot, SlotSet, content_hash};
use cortado_stream::{Attachment, OutputBatch, StreamPlan};

mod admission;
mod age;
mod barrier;
mod baseline_readers;
mod committed;
mod compaction;
mod comparison;
mod crashes;
mod deliveries;
mod delivering;
mod disputes;
mod duties;
mod ended;
mod errors;
mod events;
mod folds;
mod free_numbers;
mod gaps;
mod gate;
mod gathering;
mod hosts;
mod late;
mod local;
mod new_views;
mod outbox;
mod pace;
mod pages;
mod pinned_cuts;
mod pins;
mod poll;
mod promises;
mod reading;
mod refusals;
mod relay;
mod relay_workers;
mod requests;
mod retiring;
mod round_pacer;
mod rounds;
mod routing;
mod sealing;
mod searches;
mod slot_round;
mod snapshots;
mod state;
mod status;
mod stream;
mod turns;
mod unmatched;
mod vacuum;
mod views;
mod warmth;

use ended::Ended;
use events::{Reads, Searched};
use stream::{Step, Stream, new_edge};

/// Pause after a step that failed.
const RETRY_AFTER: Duration = Duration::from_millis(300);
/// Pause after an entry of the job log.
const RECORDED_WITHIN: Duration = Duration::from_millis(50);
/// How long a new coordinator waits for what others hold before it publishes.
const SETTLE: Duration = Duration::from_secs(1);

/// The streams that this node coordinates.
#[derive(Default)]
pub struct Streams {
    all: BTreeMap<JobId, Stream>,
    /// Those that have ended here, or were needed since their end.
    ended: BTreeMap<JobId, Ended>,
    /// Clients that read events.
    reads: Reads,
    /// The snapshots that clients read.
    pins: pins::Pins,
    /// Clients that wait for the hosts of shards.
    pages: pages::Pages,
    /// The committed batches that this node sends, for any coordinator.
    relay_workers: relay_workers::RelayWorkers,
    /// When their memory is counted next.
    count_at: Duration,
}

impl Streams {
    /// Performs the steps of a stream that are possible now.
    pub(crate) fn drive(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        let Some((log, plan, slots)) = open_stream(facts, job) else {
            return self.drive_ended(facts, out, job);
        };
        self.ended.remove(&job);
        let now = facts.now;
        let stream = self.all.entry(job).or_insert_with(|| {
            let edge = new_edge(facts, out, job);
            let name = log.brief.as_ref().map(|brief| brief.plan_name());
            let span = tracing::error_span!("stream", %job, stream = name);
            Stream::new(now, edge, (Arc::clone(plan), slots), span)
        });
        stream.follow_options(facts, out, job, plan);
        let _within = stream.span.clone().entered();
        stream.compare(facts, out, job);
        self.reads.refuse_events(out, job, || stream.comparison.doubt_of_batches(facts, job));
        stream.state.take_publishers(now, log.stream());
        let suspension = log.blame().and_then(Blame::suspension);
        stream.gate.update(facts, log.stream(), &stream.plan, &stream.state, suspension);
        let is_suspended = stream.is_suspended();
        stream.pinned_cuts.expire(now);
        stream.serve_outbox(facts, out, job);
        stream.answer_queries(facts, out, job, &mut self.pins, &mut self.reads);
        if let Some(manifest) = stream.state.manifest() {
            stream.pace.go_on(facts, out, job, &manifest.cut);
            stream.pace.greet(facts, out, job, &stream.state);
        }
        if now < stream.resume_at {
            return Next::Nothing;
        }
        stream.vacuums.purge(facts, out, job, &stream.state, stream.relay.stored());
        stream.give_up_frozen(facts, out, job);
        stream.give_up_dropped(log.stream());
        stream.deliver(facts, out, job);
        if !is_suspended {
            stream.warm_index(facts, out, job, &mut self.reads);
        }
        if matches!(stream.step, Step::Fold { .. }) && is_suspended {
            // The next owners would crash, too.
            stream.step = Step::Idle;
        }
        stream.folded(facts, out, job);
        let next = if matches!(stream.step, Step::Idle) && now >= stream.resume_at {
            let next = stream.go_on(facts, out, (job, log), &mut self.reads);
            // Batches without events are folded without a step.
            stream.answer_queries(facts, out, job, &mut self.pins, &mut self.reads);
            next
        } else {
            stream.send_unsent(job)
        };
        stream.slot_rounds().filter(|_| !is_suspended).for_each(|round| round.ask(facts, out, job));
        next
    }

    /// Passes the committed batches of publishers and the outcomes of searches to the streams that asked for them.
    fn take_checked(&mut self, facts: &Facts) {
        for Searched { job, id, outcome } in self.reads.searched.drain(..) {
            self.all.entry(job).and_modify(|stream| stream.on_searched(id, outcome));
        }
        for (job, edge, whole) in self.reads.checked.drain(..) {
            if let Some(stream) = self.all.get_mut(&job) {
                stream.committed.found(edge, whole, facts.is_closed(job, edge));
            }
        }
    }

    /// A node has refused an entry. If it lacks room for a publisher's batch, the publisher is slowed down. If it has
    /// another content under that number, the members' copies are compared.
    fn on_not_stored(&mut self, facts: &Facts, from: NodeId, key: EntryKey, reason: NotStored) {
        if let Some(stream) = self.all.get_mut(&key.job).filter(|_| key.edge.is_publisher()) {
            stream.refusals.note(facts.now, key.edge, (from, reason));
        }
        if reason == NotStored::Conflict
            && let Some(comparison) = self.comparison_of(facts, key.job)
        {
            comparison.need();
        }
    }

    /// An entry is durable here.
    pub(crate) fn appended(&mut self, facts: &Facts, out: &mut Outbox, key: EntryKey) -> Next {
        if let Some(stream) = self.all.get_mut(&key.job) {
            stream.gathering.progressed(facts.now);
            let is_read = || {
                stream.committed.has(&stream.state, key.edge, key.number)
                    || facts.seal(key.job, key.edge).is_some()
            };
            // A batch is read once it is committed.
            if key.edge.is_publisher() && !is_read() {
                return Next::Nothing;
            }
        } else if key.edge != Edge::JOB {
            return Next::Nothing;
        }
        self.drive(facts, out, key.job)
    }

    /// The members changed: gives up requests to lost ones.
    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        self.reads.give_up_of(Some(job), |node| facts.members.is_lost(node));
        if let Some(stream) = self.all.get_mut(&job) {
            stream.has_asked_members = false;
            // Copies are being moved now, so earlier answers about them do not count.
            stream.sealing = None;
            stream.lose_workers(|node| facts.members.is_lost(node));
        }
        self.ended.entry(job).and_modify(|ended| ended.hosts.choose_again());
        self.drive(facts, out, job)
    }

    /// A refilled member is about to count for quorums again, so those that are still open begin again.
    pub(crate) fn count_again(&mut self, facts: &Facts) {
        for stream in self.all.values_mut() {
            stream.queries.count_again();
            if let Step::Ask(_, answered) = &mut stream.step {
                answered.clear();
            }
            stream.sealing = None;
            stream.retiring.take_if(|retiring| !retiring.poll.is_enough(facts));
        }
    }

    /// A peer was restarted and has lost its requests: gives them up.
    pub(crate) fn after_restart(&mut self, peer: NodeId) {
        self.reads.give_up_of(None, |node| node == peer);
        self.pages.after_restart(peer);
        for stream in self.all.values_mut() {
            stream.comparison.after_restart(peer);
            stream.lose_workers(|node| node == peer);
        }
        self.ended.values_mut().for_each(|ended| ended.comparison.after_restart(peer));
    }

    /// A worker sends a chunk of a slot's output, or has closed the gaps of the meta slot.
    pub(crate) fn on_output(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt, slot): (JobId, u64, Slot),
        chunk: (u32, u32),
        bytes: &Bytes,
    ) -> Next {
        if self.pages.on_output(out, (attempt, slot), chunk, bytes) {
            return Next::Nothing;
        }
        self.reads.on_output(facts, out, (job, attempt, slot), chunk, bytes);
        let has_searched = !self.reads.searched.is_empty();
        self.take_checked(facts);
        let Some(stream) = self.all.get_mut(&job) else { return Next::Nothing };
        match stream.step {
            Step::Gather(asked) if asked == attempt => {
                stream.step = Step::Idle;
                stream.gathering.ended(facts.now);
            }
            _ if has_searched => {}
            _ => {
                let Some(round) =
                    stream.slot_rounds().find(|round| round.asked.contains_key(&attempt))
                else {
                    return Next::Nothing;
                };
                round.take(attempt, slot, chunk, bytes.clone());
                if round.asked.contains_key(&attempt) {
                    return Next::Nothing;
                }
            }
        }
        self.drive(facts, out, job)
    }

    /// A worker can't complete its slots. The next owners are asked, and after the last one the
    /// first again, until the batches are there.
    pub(crate) fn on_incomplete(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        missing: &[EdgeCoverage],
        is_proof: bool,
    ) {
        self.reads.on_incomplete(facts, out, attempt, missing, is_proof);
        if let Some((read, host)) = self.pages.on_incomplete(facts, out, attempt, missing) {
            self.read_elsewhere(facts, out, &read, host, hosts::shards_of(missing));
        }
        self.take_checked(facts);
        let Some(stream) = self.all.get_mut(&job) else { return };
        let _within = stream.span.clone().entered();
        match &mut stream.step {
            Step::Gather(asked) if *asked == attempt => {
                stream.step = Step::Idle;
                stream.gathering.ended(facts.now);
                stream.ask_again(facts, job);
            }
            Step::Ask(asked, answered) if *asked == attempt => {
                // No node has sent more entries. That proves nothing of those that did not answer in time.
                stream.has_asked_members = facts.are_read_quorum(answered);
                stream.step = Step::Idle;
            }
            _ => {
                let is_stuck = stream.review_fold(attempt, |round| {
                    tracing::debug!(%job, ?missing, "a worker can't complete its slots");
                    round.pass_on(attempt, missing);
                    round.has_tried_all_owners(facts)
                });
                let Some(is_stuck) = is_stuck else {
                    if stream.slot_rounds().any(|round| round.pass_on(attempt, missing).is_some()) {
                        stream.pass_shards_on(hosts::shards_of(missing));
                    }
                    return;
                };
                stream.stuck |= is_stuck;
            }
        }
        stream.resume_at = facts.now + RETRY_AFTER;
    }

    /// Work on slots fails on every worker.
    pub(crate) fn on_work_failed(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        why: &str,
    ) {
        self.reads.on_work_failed(out, attempt, why);
        self.pages.on_failed(out, attempt, why);
        self.take_checked(facts);
        let Some(stream) = self.all.get_mut(&job) else { return };
        let _within = stream.span.clone().entered();
        if stream.review_fold(attempt, |_| true).is_some() {
            stream.pause_after_failure(facts.now, job, why);
        } else if stream.slot_rounds().any(|round| round.give_up(attempt)) {
            tracing::warn!(%job, why, "a merge, a sweep or a compaction has failed; trying again");
            stream.trouble = Some(why.to_owned());
        }
    }

    /// A task has ended.
    pub(crate) fn on_task(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        output: TaskOutput,
    ) -> Next {
        let Some(stream) = self.all.get_mut(&job) else { return Next::Nothing };
        if !matches!(stream.step, Step::Read | Step::Publish) {
            return Next::Nothing;
        }
        let _within = stream.span.clone().entered();
        stream.step = Step::Idle;
        match output {
            TaskOutput::Stream(StreamOutput::Summaries(briefs)) => {
                let drop_late = facts.config.planted == Some(PlantedBug::DropLate);
                let log = facts.jobs.get(job).map(JobLog::stream);
                let seals = log.map(|log| &log.seals);
                stream.state.read((facts.now, drop_late), &stream.plan, briefs, seals);
                if let Some(log) = log {
                    stream.note_closable(facts, job, log);
                }
            }
            TaskOutput::Stream(StreamOutput::Published(batches)) => {
                for batch in batches {
                    stream.state.published(facts.now, &stream.plan, batch);
                }
            }
            TaskOutput::Stream(StreamOutput::Unfinished(rounds)) => {
                stream.state.await_entries(&rounds)
            }
            TaskOutput::Stream(StreamOutput::Absorbed(round, absorbed)) => {
                stream.on_absorbed(facts, job, round, *absorbed)
            }
            TaskOutput::Stream(StreamOutput::Compiled) => {}
            TaskOutput::Stream(StreamOutput::Parts(new)) => stream.store_parts(job, *new),
            TaskOutput::Stream(StreamOutput::Output(round)) => stream.write(job, *round),
            TaskOutput::Stream(StreamOutput::Touched(touches, input)) => {
                stream.leave_out(facts, out, job, (&touches, input));
            }
            TaskOutput::Mismatch(message) => {
                tracing::error!(%job, %message, "a round is not that of its batches");
                stream.start_over(facts.now, job, &message);
            }
            // Records that can't be read count as missing, and are fetched.
            TaskOutput::Unreadable(_) => stream.resume_at = facts.now + RETRY_AFTER,
            TaskOutput::Failed(message) => stream.start_over(facts.now, job, &message),
            other => tracing::error!(?other, "a task of a stream gave something else"),
        }
        self.drive(facts, out, job)
    }

    /// An entry that a coordinator wrote is durable on W nodes.
    pub(crate) fn entry_durable(&mut self, facts: &Facts, out: &mut Outbox, key: EntryKey) -> Next {
        let Some(stream) = self.all.get_mut(&key.job) else { return Next::Nothing };
        let _within = stream.span.clone().entered();
        if key.edge == Edge::JOB {
            stream.comparison.acknowledged(key.edge, &Coverage::range(key.number, key.number + 1));
        }
        let is_durable = |entry: &Entry| entry.head.key == key;
        match &mut stream.step {
            Step::Write { entry, .. } if is_durable(entry) => stream.written(facts, out),
            Step::Record { entry, .. } if is_durable(entry) => {
                (stream.step, stream.sealing, stream.trouble) = (Step::Idle, None, None);
                // This node may be a moment behind the others with the entry.
                stream.resume_at = facts.now + RECORDED_WITHIN;
                stream.commit_view_step(facts, key.job);
            }
            Step::Store { entry, rest, .. } if is_durable(entry) => {
                let rest = std::mem::take(rest);
                stream.store(rest);
            }
            Step::Close { summary, written, sent } if is_durable(summary) => {
                (*written, *sent) = (true, false)
            }
            _ => return Next::Nothing,
        }
        self.drive(facts, out, key.job)
    }

    /// An entry that a coordinator wrote could not be stored: the same entry is sent again.
    pub(crate) fn entry_failed(&mut self, facts: &Facts, key: EntryKey, error: &ClientError) {
        let Some(stream) = self.all.get_mut(&key.job) else { return };
        if key.edge == Edge::JOB {
            stream.new_views.failed(key.number);
        }
        if matches!(&stream.step, Step::Store { entry, .. } if entry.head.key == key) {
            tracing::warn!(job = %key.job, error = error.message, "a part can't be stored, so the compaction waits");
            stream.step = Step::Idle;
            return stream.give_up_compaction();
        }
        let again = match &mut stream.step {
            Step::Write { entry, sent, .. } | Step::Record { entry, sent }
                if entry.head.key == key =>
            {
                sent
            }
            Step::Close { sent, .. } if key.edge == Edge::RESULT || is_manifest(key) => sent,
            _ => return,
        };
        *again = false;
        stream.trouble = Some(error.message.clone());
        stream.resume_at = facts.now + RETRY_AFTER;
    }
}

/// A stream that this node coordinates and that has not ended: its log, its plan and its slots.
fn open_stream(facts: &Facts, job: JobId) -> Option<(&JobLog, &Arc<StreamPlan>, SlotSet)> {
    let log = facts.jobs.get(job)?;
    let plan = log.plan.as_ref()?;
    let slots = SlotSet::first(usize::from(plan.spec.slots));
    let open = facts.is_coordinator(job) && log.ended().is_none();
    open.then_some((log, plan.stream.as_ref()?, slots))
}

fn is_manifest(key: EntryKey) -> bool {
    key.edge == Edge::JOB && key.number == JobEntry::MANIFEST
}

/// The job's manifest, which ends a stream. It names no result: several coordinators may write it, so it has
/// nothing in which they could differ. The outputs and the summaries are entries of their own.
fn manifest(job: JobId) -> Entry {
    let (files, tables) = (Vec::new(), Vec::new());
    let done = Manifest::Done { files, chunks: 0, hash: content_hash(&[]), tables };
    job_log_entry(job, &JobEntry::Manifest(done))
}

impl Stream {
    /// Puts the options of the newest schema set in force. The ages of batches depend on the steps of the retention, so
    /// after a change of these all is read again.
    fn follow_options(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        first: &Arc<StreamPlan>,
    ) {
        let log = facts.jobs[job].stream();
        if self.set == log.newest_set() {
            return;
        }
        let plan = log.altered(first);
        if plan.retention_step_ms() != self.plan.retention_step_ms() {
            if !matches!(self.step, Step::Idle) {
                return;
            }
            self.begin_again(facts, out, job);
        }
        (self.plan, self.set) = (plan, log.newest_set());
    }

    /// Takes the next step of the end, if the stream is to end and everything is published and delivered.
    fn end(&mut self, facts: &Facts, out: &mut Outbox, (job, log): (JobId, &JobLog)) -> Next {
        let is_over = self.may_close(log.stream()) && self.deliveries.are_over(&self.state.outputs);
        if !is_over || facts.misses_too_many() {
            return Next::Nothing;
        }
        // A coordinator that this node did not see may have opened another publisher.
        if !self.has_asked_members {
            let attempt = out.fresh_id();
            self.step = Step::Ask(attempt, [facts.config.node].into());
            let needs = vec![(Edge::JOB, Coverage::range(0, JobEntry::NUMBERS))];
            return Next::Gather { job, attempt, needs };
        }
        if !self.end_views(log.stream()) {
            return Next::Nothing;
        }
        if self.has_marked_end {
            let summary = status::summary(facts, job, (log, self));
            self.step = Step::Close { summary, written: false, sent: false };
        } else {
            self.write_batch(facts, job, self.mark(log.stream()));
        }
        self.send_unsent(job)
    }

    /// The batch that ends the stream: it lists the output batches that count.
    fn mark(&self, log: &StreamLog) -> OutputBatch {
        let mut edges: BTreeMap<_, _> = self.state.counted_outputs().into_iter().collect();
        edges.insert(self.edge, self.state.read_of(self.edge) + 1);
        let mut batch = OutputBatch::new(self.state.cut(), self.state.until_ms());
        batch.end = Some(edges.into_iter().collect());
        // A batch with an attachment is one entry, in which readers find the mark.
        let end = self.snapshot(self.state.manifest(), log, &ALL_TIMES, &|_| true);
        batch.attachment = end.map(|mut end| {
            end.unmatched = self.all_unmatched(log);
            Attachment::End(end.pack())
        });
        self.attach_late_times(&mut batch);
        batch
    }

    /// Whether the stream is stopping, all publishers have ended, and nothing waits to be published. A changed window
    /// that the members have promised to retire can't be published, so it holds the end until its checkpoint.
    fn may_close(&self, log: &StreamLog) -> bool {
        log.stopping && self.state.have_ended(log) && self.state.is_settled()
    }

    /// Whether this node has read everything that was published before. Each revision includes all earlier
    /// ones, so revisions grow.
    fn is_settled_here(&self, facts: &Facts, job: JobId) -> bool {
        let ballot = facts.retention.floors(job).map(|floors| floors.before_ms);
        let lacks_checkpoint = ballot > self.state.checkpoint_ballot();
        facts.now >= self.since + SETTLE && self.state.has_caught_up() && !lacks_checkpoint
    }

    /// Writes an entry of the job log.
    fn record(&mut self, job: JobId, entry: &JobEntry) -> Next {
        self.step = Step::Record { entry: job_log_entry(job, entry), sent: false };
        self.send_unsent(job)
    }

    /// The entry of the current step, if it is to be sent.
    fn send_unsent(&mut self, job: JobId) -> Next {
        let entry = match &mut self.step {
            Step::Write { entry, sent: sent @ false, .. }
            | Step::Record { entry, sent: sent @ false }
            | Step::Store { entry, sent: sent @ false, .. }
            | Step::Close { summary: entry, written: false, sent: sent @ false } => {
                *sent = true;
                entry.clone()
            }
            Step::Close { written: true, sent: sent @ false, .. } => {
                *sent = true;
                manifest(job)
            }
            _ => return Next::Nothing,
        };
        Next::Replicate(Box::new(entry))
    }
}

#[cfg(test)]
mod tests;
