//! What a coordinator knows of one stream, and its current step.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::{StallCause, Vacuumed};
use cortado_protocol::view::{ViewId, ViewSpec};
use cortado_protocol::{Coverage, Edge, JobId, NodeId, SlotSet};
use cortado_stream::{LateEvents, OutputBatch, StreamPlan};
use tracing::Span;

use super::barrier::Queries;
use super::close_latency::CloseLatency;
use super::committed::Committed;
use super::comparison::Comparison;
use super::deliveries::Deliveries;
use super::pace::Pace;
use super::promises::{Retiring, Sealing};
use super::refusals::Refusals;
use super::state::State;
use super::state::rounds::Round;
use super::vacuuming::Vacuuming;
use crate::facts::Facts;
use crate::jobs::purpose::Purpose;
use crate::jobs::slot_round::SlotRound;
use crate::jobs::task::Task;
use crate::outbox::Outbox;
use crate::streams::task::StreamTask;

/// One stream.
pub(super) struct Stream {
    pub(super) plan: Arc<StreamPlan>,
    /// All its slots.
    pub(super) slots: SlotSet,
    /// The schema set whose options the plan has.
    pub(super) set: Option<u32>,
    pub(super) state: State,
    /// Which batches of publishers may be read.
    pub(super) committed: Committed,
    /// Whether the members have the same contents, and how many of the log's verdicts the state reflects.
    pub(super) comparison: Comparison,
    pub(super) verdicts: usize,
    pub(super) step: Step,
    /// The duty whose turn is next.
    pub(super) duty: Duty,
    /// The edge that this node publishes on, and whether its next step has to take a new one.
    pub(super) edge: Edge,
    pub(super) must_leave_edge: bool,
    /// When this node began to coordinate it.
    pub(super) since: Duration,
    /// No step is taken before this time.
    pub(super) resume_at: Duration,
    /// When a batch was last durable here.
    pub(super) progress_at: Duration,
    /// When missing entries were last looked for, and which ones were missing.
    pub(super) gathered_at: Duration,
    pub(super) missing: Vec<(Edge, Coverage)>,
    /// No round begins before this time, unless windows wait.
    pub(super) round_at: Duration,
    /// When a round was last published, or nothing waited for one.
    pub(super) advanced_at: Duration,
    /// When windows were last retired, or none were due.
    pub(super) retired_at: Duration,
    /// Bytes of memory that the state took at the last count, and how many it may take.
    pub(super) bytes: usize,
    pub(super) share: usize,
    /// Why it takes no events, if it takes none.
    pub(super) held: Option<Held>,
    /// The crashes that count against it, and since when there has been no further one.
    pub(super) crashes: (Vec<u64>, Duration),
    /// Why the last round could not be published, if so.
    pub(super) trouble: Option<String>,
    /// Whether all members were asked for missing entries of the job log since the last change of
    /// members.
    pub(super) asked: bool,
    /// The members that have answered that question.
    pub(super) answered: BTreeSet<NodeId>,
    /// Whether the batch that ends the stream is durable.
    pub(super) marked: bool,
    /// Whether no owner could complete some slot of the last round.
    pub(super) stuck: bool,
    /// The sealing in progress.
    pub(super) sealing: Option<Sealing>,
    /// The retirement in progress.
    pub(super) retiring: Option<Retiring>,
    /// The time of the last checkpoint that this coordinator has written.
    pub(super) own_checkpoint_ms: Option<i64>,
    /// The requests for snapshots.
    pub(super) queries: Queries,
    pub(super) pace: Pace,
    /// The vacuum in progress, and the last outcomes by their ids.
    pub(super) vacuum: Option<Vacuuming>,
    pub(super) vacuumed: VecDeque<(u64, Vacuumed)>,
    /// When the need for a compaction is looked at next.
    pub(super) compact_at: Duration,
    /// The number of parts that this coordinator has written.
    pub(super) parts_written: u64,
    /// The successors whose entries are being written, by the numbers of their statements.
    pub(super) successors: BTreeMap<u64, JobEntry>,
    /// Views whose entries are being written, and the last id that this coordinator has given to one.
    pub(super) new_views: BTreeMap<ViewId, ViewSpec>,
    pub(super) last_view: Option<ViewId>,
    /// The ids of the views whose names are being reserved.
    pub(super) reserving: BTreeMap<ViewId, String>,
    /// The deliveries to webhooks.
    pub(super) deliveries: Deliveries,
    /// How long windows wait to be published.
    pub(super) close_latency: CloseLatency,
    /// The nodes that have no room for batches of publishers.
    pub(super) refusals: Refusals,
    /// What is logged about it has this span's fields.
    pub(super) span: Span,
}

/// Why a stream takes no events.
pub(super) struct Held {
    pub(super) cause: StallCause,
    /// The details and what to do, as a sentence.
    pub(super) why: String,
    pub(super) since: Duration,
}

/// A duty. They follow each other in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Duty {
    /// Read the summaries of new batches.
    Read,
    /// Fetch entries that are missing here.
    Gather,
    Seal,
    /// Take a step of the views.
    Views,
    /// Take a step of a compaction.
    Compact,
    /// Publish closed windows and dead letters.
    Round,
    /// Publish the rows of events that came too late.
    Late,
    /// Write down how far webhooks are.
    Deliveries,
    Retire,
    Pardon,
}

impl Duty {
    pub(super) const ALL: [Self; 10] = [
        Self::Read,
        Self::Gather,
        Self::Seal,
        Self::Views,
        Self::Compact,
        Self::Round,
        Self::Late,
        Self::Deliveries,
        Self::Retire,
        Self::Pardon,
    ];

    pub(super) fn next(self) -> Self {
        Self::ALL[(self as usize + 1) % Self::ALL.len()]
    }
}

/// The current step.
pub(super) enum Step {
    Idle,
    /// A task reads.
    Read,
    /// Gaps are being closed, under this attempt number.
    Gather(u64),
    /// All members are asked for entries of the job log that are missing here, under this attempt
    /// number.
    Ask(u64),
    /// Slots fold.
    Fold {
        slots: Box<SlotRound>,
        then: Folded,
    },
    /// A task makes rows.
    Publish,
    /// An entry of a round is replicated. The round begins with the number `first`, and `rest` follows.
    Write {
        entry: Entry,
        first: u64,
        rest: std::vec::IntoIter<Bytes>,
        batch: Box<OutputBatch>,
        sent: bool,
    },
    /// An entry of the job log is replicated: a seal, a pardon, verdicts or a view.
    Record {
        entry: Entry,
        sent: bool,
    },
    /// A part is replicated, and then the `rest`.
    Store {
        entry: Entry,
        rest: Vec<Entry>,
        sent: bool,
    },
    /// The summary is replicated, and then the manifest.
    Close {
        summary: Entry,
        written: bool,
        sent: bool,
    },
}

/// The purpose of a fold.
pub(super) enum Folded {
    /// Windows are published.
    Round(Round),
    /// Rows are made for events that came too late.
    Late(LateEvents),
    /// Views take in events.
    Views,
    /// Events go into parts.
    Parts,
}

/// An edge of outputs that nobody has written, and that no checkpoint has dropped.
pub(super) fn new_edge(facts: &Facts, out: &mut Outbox, job: JobId) -> Edge {
    Edge::output(facts.config.node, out.fresh_id()).in_generation(facts.retention.generation(job))
}

impl Stream {
    pub(super) fn new(
        now: Duration,
        edge: Edge,
        (plan, slots): (Arc<StreamPlan>, SlotSet),
        span: Span,
    ) -> Self {
        Self {
            plan,
            slots,
            state: State::default(),
            committed: Committed::default(),
            comparison: Comparison::default(),
            verdicts: 0,
            step: Step::Idle,
            duty: Duty::Read,
            edge,
            must_leave_edge: false,
            compact_at: now,
            since: now,
            resume_at: now,
            progress_at: now,
            gathered_at: now,
            missing: Vec::new(),
            round_at: now,
            advanced_at: now,
            retired_at: now,
            bytes: 0,
            share: usize::MAX,
            held: None,
            crashes: (Vec::new(), now),
            trouble: None,
            asked: false,
            answered: BTreeSet::new(),
            marked: false,
            stuck: false,
            sealing: None,
            retiring: None,
            own_checkpoint_ms: None,
            queries: Queries::default(),
            pace: Pace::default(),
            set: None,
            vacuum: None,
            vacuumed: VecDeque::new(),
            parts_written: 0,
            successors: BTreeMap::new(),
            new_views: BTreeMap::new(),
            last_view: None,
            reserving: BTreeMap::new(),
            deliveries: Deliveries::default(),
            close_latency: CloseLatency::default(),
            refusals: Refusals::default(),
            span,
        }
    }

    /// Forgets all that it has read, like a new coordinator. Queries go on waiting.
    pub(super) fn begin_again(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let (edge, plan) = (new_edge(facts, out, job), Arc::clone(&self.plan));
        let new = Self::new(facts.now, edge, (plan, self.slots), self.span.clone());
        *self = Self { queries: std::mem::take(&mut self.queries), set: self.set, ..new };
    }

    /// The edge and the first number of the round that is not on enough disks yet.
    pub(super) fn writes(&self) -> Option<(Edge, u64)> {
        match &self.step {
            Step::Write { entry, first, .. } => Some((entry.head.key.edge, *first)),
            _ => None,
        }
    }

    /// Whether it folds and publishes nothing, because it has crashed nodes.
    pub(super) fn is_suspended(&self) -> bool {
        self.held.as_ref().is_some_and(|held| held.cause == StallCause::Suspended)
    }

    /// Whether it has read what was published before, or stands still and has to say why.
    pub(super) fn has_status(&self) -> bool {
        self.state.has_caught_up() || self.is_suspended() || self.comparison.is_undecided()
    }

    /// Begins a step that a task computes.
    pub(super) fn run_step(&mut self, out: &mut Outbox, job: JobId, task: StreamTask) {
        self.step = Step::Publish;
        out.run(Task::Stream(job, task), Purpose::Stream(job));
    }
}
