//! What a coordinator knows of one stream, and its current step.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Checked;
use cortado_core::coordinator::{Facts, Outbox, Purpose, StreamTask};
use cortado_core::task::Task;
use cortado_protocol::entry::Entry;
use cortado_protocol::stream::StallCause;
use cortado_protocol::{Edge, JobId, NodeId, SlotSet};
use cortado_stream::{LateEvents, OutputBatch, StreamPlan};
use tracing::Span;

use super::barrier::Queries;
use super::baseline_readers::BaselineReaders;
use super::committed::Committed;
use super::comparison::Comparison;
use super::crashes::Crashes;
use super::deliveries::Deliveries;
use super::gate::Gate;
use super::gathering::Gathering;
use super::new_views::NewViews;
use super::pace::Pace;
use super::promises::{Retiring, Sealing};
use super::refusals::Refusals;
use super::round_pacer::RoundPacer;
use super::state::State;
use super::state::rounds::Round;
use super::vacuum::Vacuums;
use crate::hosts::ShardHosts;
use crate::pinned_cuts::PinnedCuts;
use crate::relay::Relay;
use crate::slot_round::SlotRound;
use crate::warmth::Warmth;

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
    /// Whether the members have the same contents.
    pub(super) comparison: Comparison,
    pub(super) step: Step,
    /// The place in [`Duty::ALL`] of the duty whose turn is next.
    pub(super) turn: usize,
    /// Whether the last step was that of a fold which has gone before that duty.
    pub(super) has_jumped_turn: bool,
    /// The edge that this node publishes on, and whether its next step has to take a new one.
    pub(super) edge: Edge,
    pub(super) must_leave_edge: bool,
    /// When this node began to coordinate it.
    pub(super) since: Duration,
    /// No step is taken before this time.
    pub(super) resume_at: Duration,
    /// When a round was last published, or nothing waited for one.
    pub(super) advanced_at: Duration,
    /// When windows were last retired, or none were due.
    pub(super) retired_at: Duration,
    pub(super) baseline_readers: BaselineReaders,
    /// Why the last round could not be published, if so.
    pub(super) trouble: Option<String>,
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
    pub(super) pinned_cuts: PinnedCuts,
    pub(super) relay: Relay,
    pub(super) pace: Pace,
    pub(super) hosts: ShardHosts,
    pub(super) warmth: Warmth,
    /// The entries that are missing here.
    pub(super) gathering: Gathering,
    /// When rounds may begin, and how long windows wait for them.
    pub(super) rounds: RoundPacer,
    /// Whether it takes events.
    pub(super) gate: Gate,
    pub(super) crashes: Crashes,
    /// Whether a quorum has sent its entries of the job log for the end, since the members last changed.
    pub(super) has_asked_members: bool,
    /// Whether the batch that ends the stream is durable.
    pub(super) has_marked_end: bool,
    pub(super) vacuums: Vacuums,
    /// When the need for a compaction is looked at next.
    pub(super) compact_at: Duration,
    /// The views that are being created or replaced.
    pub(super) new_views: NewViews,
    /// The deliveries to webhooks.
    pub(super) deliveries: Deliveries,
    /// The nodes that have no room for batches of publishers.
    pub(super) refusals: Refusals,
    /// What is logged about it has this span's fields.
    pub(super) span: Span,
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
}

/// The current step.
pub(super) enum Step {
    Idle,
    /// A task reads.
    Read,
    /// Gaps are being closed, under this attempt number.
    Gather(u64),
    /// All members are asked for entries of the job log that are missing here, under this attempt
    /// number. These have sent all that they have.
    Ask(u64, BTreeSet<NodeId>),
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
    /// An entry is replicated, and then the `rest`.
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
    Round(Box<Round>),
    /// Rows are made for events that came too late.
    Late(LateEvents),
    /// Views take in events.
    Views(Phase),
}

/// The rounds of one fold for views, in their order.
#[derive(Clone, Copy)]
pub(super) enum Phase {
    /// Slots send partial states to the hosts.
    States,
    /// Slots find the keys of the events that were displaced.
    Keys,
    /// Hosts make segments.
    Segments,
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
            step: Step::Idle,
            turn: 0,
            has_jumped_turn: false,
            edge,
            must_leave_edge: false,
            compact_at: now,
            since: now,
            resume_at: now,
            advanced_at: now,
            retired_at: now,
            baseline_readers: BaselineReaders::default(),
            trouble: None,
            stuck: false,
            sealing: None,
            retiring: None,
            own_checkpoint_ms: None,
            queries: Queries::default(),
            pinned_cuts: PinnedCuts::default(),
            relay: Relay::default(),
            pace: Pace::default(),
            hosts: ShardHosts::default(),
            warmth: Warmth::default(),
            set: None,
            deliveries: Deliveries::default(),
            gathering: Gathering::new(now),
            rounds: RoundPacer::default(),
            gate: Gate::default(),
            crashes: Crashes::default(),
            has_asked_members: false,
            has_marked_end: false,
            vacuums: Vacuums::default(),
            new_views: NewViews::default(),
            refusals: Refusals::default(),
            span,
        }
    }

    /// Forgets all that it has read, like a new coordinator. Queries go on waiting.
    pub(super) fn begin_again(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let (edge, plan) = (new_edge(facts, out, job), Arc::clone(&self.plan));
        let new = Self::new(facts.now, edge, (plan, self.slots), self.span.clone());
        self.queries.iter_mut().for_each(|query| query.attempt = None);
        *self = Self { queries: std::mem::take(&mut self.queries), set: self.set, ..new };
    }

    pub(super) fn check_invariants(&self) -> Checked {
        if let Step::Fold { slots, .. } = &self.step {
            slots.check_invariants()?;
        }
        let mut tasks = self.state.views.live.iter().flat_map(|live| &live.background);
        tasks.try_for_each(|task| task.round.check_invariants())?;
        self.queries.check_invariants()?;
        self.relay.check_invariants()?;
        self.state.check_invariants(&self.plan)
    }

    /// The work that other nodes do for it: that of the current step, and that which runs beside the steps.
    pub(super) fn slot_rounds(&mut self) -> impl Iterator<Item = &mut SlotRound> {
        let of_step =
            if let Step::Fold { slots, .. } = &mut self.step { Some(&mut **slots) } else { None };
        let of_views = self.state.views.live.iter_mut().flat_map(|live| {
            let of_fold = live.next_fold.iter_mut().map(|next| &mut next.round);
            of_fold.chain(live.background.iter_mut().map(|task| &mut task.round))
        });
        let packing = self.state.compacting.iter_mut().flat_map(|compacting| &mut compacting.step);
        of_step.into_iter().chain(of_views).chain(packing.flat_map(|step| &mut step.round))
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
        self.gate.held.as_ref().is_some_and(|held| held.cause == StallCause::Suspended)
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
