//! The coordinator's state of one job: its phase, and what is known of its client.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use cortado_engine::Run;
use cortado_protocol::NodeId;
use cortado_protocol::entry::EntryKey;
use cortado_protocol::job::Manifest;
use cortado_protocol::peer::{EdgeCoverage, NotStored};

use super::copies::Copies;
use super::schedule::Schedule;
use crate::jobs::log::JobLog;
use crate::jobs::progress::{Progress, Step};

/// Pause between two requests for a place in the queue.
pub(crate) const ASK_EVERY: Duration = Duration::from_millis(300);
/// How long the status names a node that had no room. Batches are sent again more often than this.
const LACK_HOLDS: Duration = Duration::from_secs(10);

pub(crate) enum Phase {
    /// Batches and ends arrive; `gather` is the attempt that closes gaps of the meta slot.
    Collect { gather: Option<u64> },
    /// The owners of a load's slots confirm their copies.
    Copies(Copies),
    /// Nodes compute the stages.
    Stages(Box<Schedule>),
    /// A task runs here.
    Compute,
    /// The result's chunks are replicated.
    Write { manifest: Manifest, waiting: VecDeque<(EntryKey, Run)>, in_flight: Vec<EntryKey> },
    /// The manifest is replicated.
    Close,
    /// Nothing is left to do.
    Ended,
}

pub(crate) struct ActiveJob {
    /// Place in the queue: 0 runs.
    pub(crate) place: Option<u32>,
    /// Hash of the name of the client that sent batches last; 0 if none is known.
    pub(crate) client: u64,
    /// Time of a mapper's last request, which shows that the client sends batches.
    pub(crate) client_at: Duration,
    /// Mappers that wait until the job has a place.
    pub(crate) wanted_by: BTreeSet<NodeId>,
    pub(crate) phase: Phase,
    /// The batches that the client has to send again.
    pub(crate) missing: Vec<EdgeCoverage>,
    pub(crate) retry_at: Duration,
    /// Nodes that may have tasks or outputs of the stages, and when they were last told which ones count.
    pub(crate) workers: BTreeSet<NodeId>,
    pub(crate) retained_at: Duration,
    /// How many results did not match the batches.
    pub(crate) mismatches: u32,
    /// Time of the last request for a place in the queue.
    pub(crate) asked_at: Duration,
    /// When an entry of the job was last durable here.
    pub(crate) progress_at: Duration,
    /// The node that last had no room for a batch, what it lacks, and when that was.
    pub(crate) lack: Option<(NodeId, NotStored, Duration)>,
}

impl ActiveJob {
    pub(crate) fn new(now: Duration) -> Self {
        Self {
            place: None,
            client: 0,
            client_at: now,
            wanted_by: BTreeSet::new(),
            phase: Phase::Collect { gather: None },
            missing: Vec::new(),
            retry_at: now,
            workers: BTreeSet::new(),
            retained_at: now,
            mismatches: 0,
            asked_at: now.saturating_sub(ASK_EVERY),
            progress_at: now,
            lack: None,
        }
    }

    /// Whether its result is computed or written.
    pub(crate) fn works(&self) -> bool {
        !matches!(self.phase, Phase::Collect { .. } | Phase::Ended)
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended)
    }

    pub(crate) fn closes(&self) -> bool {
        matches!(self.phase, Phase::Close)
    }

    pub(crate) fn runs(&self) -> bool {
        self.place == Some(0)
    }

    /// Whether the job waits for its client, and the client has sent nothing for `limit`. A client sends nothing while
    /// its job is queued.
    pub(crate) fn is_idle(&self, now: Duration, limit: Duration, log: &JobLog) -> bool {
        let open = log.all_ends().is_none() || !self.missing.is_empty();
        let waits = open && matches!(self.phase, Phase::Collect { .. });
        waits && !self.is_queued() && now >= self.heard_at() + limit
    }

    pub(crate) fn is_queued(&self) -> bool {
        self.place > Some(0)
    }

    /// When a batch or an entry of the job last arrived.
    fn heard_at(&self) -> Duration {
        self.client_at.max(self.progress_at)
    }

    /// Gives up the work at these nodes.
    pub(crate) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        match &mut self.phase {
            Phase::Copies(copies) => copies.give_up_of(gone),
            Phase::Stages(schedule) => schedule.give_up_of(gone),
            _ => {}
        }
    }

    pub(crate) fn progress(
        &self,
        now: Duration,
        limit: Duration,
        log: Option<&JobLog>,
    ) -> Progress {
        let step = match &self.phase {
            Phase::Collect { .. } => Step::Collect,
            Phase::Copies(copies) => Step::Copies { left: copies.open },
            Phase::Stages(schedule) => Step::Stages(schedule.progress(), schedule.missing_load()),
            Phase::Compute => Step::Compute,
            Phase::Write { waiting, in_flight, .. } => {
                Step::Write { left: (waiting.len() + in_flight.len()) as u32 }
            }
            Phase::Close => Step::Close,
            Phase::Ended => Step::Ended,
        };
        let silent = log.is_some_and(|log| self.is_idle(now, limit, log));
        let silent_for = silent.then(|| now.saturating_sub(self.heard_at()));
        let lack = self.lack.filter(|(.., at)| now < *at + LACK_HOLDS);
        let lack = lack.map(|(node, lack, _)| (node, lack));
        Progress { place: self.place, silent_for, missing: self.missing.clone(), lack, step }
    }

    /// Its phase, for diagnosis.
    pub(crate) fn describe(&self) -> String {
        match &self.phase {
            Phase::Collect { gather } => format!("collect, gather {gather:?}"),
            Phase::Copies(copies) => format!("copies of {} slots", copies.open),
            Phase::Stages(schedule) => format!("{:?}", schedule.progress()),
            Phase::Compute => "compute".to_owned(),
            Phase::Write { in_flight, .. } => format!("write {in_flight:?}"),
            Phase::Close => "close".to_owned(),
            Phase::Ended => "ended".to_owned(),
        }
    }
}
