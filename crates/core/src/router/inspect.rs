//! What the shell, clients and tests can read from the core.

use std::time::Duration;

use cortado_catalog::Checked;
use cortado_protocol::client::{ClientResponse, RingView};
use cortado_protocol::peer::{EdgeCoverage, Hello};
use cortado_protocol::topology::{Copies, MemberMap, Tolerance};
use cortado_protocol::version::Terms;
use cortado_protocol::{Edge, JobId, LogId, NodeId, SlotSet, frame};

use super::Core;
use crate::clients::answers::status_of;
use crate::clients::views;
use crate::cluster::tolerance;
use crate::config::PlantedBug;
use crate::metrics::Metrics;

impl Core {
    /// How often [`crate::Input::Tick`] is wanted. Ticks drive retries and time-outs only; everything
    /// else follows from events.
    #[must_use]
    pub fn tick_interval(&self) -> Duration {
        let busy = self.replicator.is_busy()
            || self.forwarding.is_busy()
            || self.waiters.is_busy()
            || self.fetching.is_busy()
            || self.facts.catalog.is_busy(self.facts.now)
            || self.answers.is_busy()
            || self.slot_tasks.is_busy()
            || self.handoff.is_busy()
            || self.refill.is_busy(&self.facts)
            || self.facts.map.next.is_some()
            || !self.coordination.is_empty()
            || !self.streams.jobs().is_empty()
            || self.pacing.is_busy()
            || self.mapper.is_waiting();
        Duration::from_millis(if busy { 50 } else { 500 })
    }

    /// The lowest link number not yet acknowledged by the peer, for the hello.
    #[must_use]
    pub fn resume(&self, peer: NodeId) -> u64 {
        self.links.resume(peer)
    }

    /// Whether its catalog lists a part, and leaves the blocks to the logs.
    #[must_use]
    pub fn lists_as_logged(&self, part: JobId) -> bool {
        self.facts.inline_block(part).is_none()
            && self.facts.catalog.state().is_some_and(|state| state.parts().any(|own| own == part))
    }

    /// The members of its roster that are not out.
    pub fn counted_members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.facts.roster.known()
    }

    /// The hello this node says to a peer it dials.
    #[must_use]
    pub fn hello(&self, seq: u64) -> Hello {
        let config = &self.facts.config;
        Hello {
            cluster: config.cluster.clone(),
            node: config.node,
            boot: match config.planted {
                Some(PlantedBug::ReuseNumbers) => 0,
                _ => config.boot,
            },
            log: config.log,
            seq,
        }
    }

    /// Members that are gone for good, and the certificates that are refused, for the shell's start.
    #[must_use]
    pub fn departed(&self) -> (Vec<(NodeId, u64)>, Vec<u64>) {
        (self.facts.roster.departed(), self.facts.roster.barred())
    }

    pub(super) fn show_cluster(&mut self, ticket: u64) {
        let awaited = self.refill.awaited(&self.facts);
        let view = views::cluster(&self.facts, &|job| self.works(job), &awaited);
        let revoked: Vec<_> =
            self.facts.access.revoked().chain(self.facts.roster.barred()).collect();
        let tail = frame::to_postcard(&revoked);
        self.out.reply_with(ticket, ClientResponse::Cluster(Box::new(view)), tail);
    }

    /// The failures that the cluster can take now.
    #[must_use]
    pub fn tolerance(&self) -> Tolerance {
        tolerance::of(&self.facts)
    }

    /// The copies that all acknowledged entries have.
    #[must_use]
    pub fn copies(&self) -> Copies {
        self.facts.proved_copies()
    }

    /// Whether lost disks may have had the last copies of events, and no admin has accepted that.
    #[must_use]
    pub fn may_have_lost(&self) -> bool {
        self.facts.possible_loss().is_some()
    }

    /// The map that this node obeys, for tests.
    #[must_use]
    pub const fn member_map(&self) -> &MemberMap {
        &self.facts.map
    }

    /// The terms that go with this node's hello.
    #[must_use]
    pub fn terms(&self) -> Terms {
        self.facts.config.terms()
    }

    pub(super) fn ring_view(&self) -> RingView {
        views::ring(&self.facts, self.handoff.moves(&self.facts))
    }

    /// Metrics for operators. The work grows with the number of jobs, so don't call this every second.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let mut metrics = Metrics {
            held: self.facts.held_jobs().count() as u64,
            replicating: self.replicator.waiting(),
            mapping: self.mapper.waiting(),
            tasks: self.tasks.len() as u64,
            moving: self.handoff.moves(&self.facts).iter().map(|(_, _, entries)| entries).sum(),
            refilling: self.facts.recovering().count() as u64,
            streams: self.streams.metrics(&self.facts),
            memory: self.memory(),
            catalog: self.catalog(),
            tolerance: self.tolerance(),
            ..Metrics::default()
        };
        for (job, _) in self.facts.jobs.iter().filter(|(job, _)| self.facts.is_coordinator(*job)) {
            if let Some(status) = self.status(job) {
                *metrics.jobs.entry(status.state.name()).or_default() += 1;
            }
        }
        metrics
    }

    /// The memory that jobs take here, by part of [`crate::Budget`]: in use, and the limit. Only the folds
    /// themselves know what they take.
    fn memory(&self) -> [(&'static str, usize, usize); 6] {
        let limits = self.facts.config.memory;
        let plans = self.facts.jobs.iter().map(|(_, log)| log.bytes()).sum();
        let outputs = self.slot_tasks.exchange.bytes() + self.slot_tasks.hosting.bytes();
        let (index, _) = self.facts.ledger.bytes();
        let [appends, link] = self.queues();
        [
            ("plans", plans, limits.jobs),
            ("outputs", outputs, limits.outputs),
            ("streams", self.streams.bytes(), limits.streams),
            ("index", index, limits.index),
            appends,
            link,
        ]
    }

    /// Checks the invariants that the modules' headers list. The simulator and the tests do so after each input; a
    /// node does not, because it takes a walk over the state.
    ///
    /// # Errors
    /// The first one that is broken.
    pub fn check_invariants(&self) -> Checked {
        self.links.check_invariants()?;
        self.facts.ledger.check_invariants()?;
        self.replicator.check_invariants()?;
        self.coordination.check_invariants()?;
        self.expiry.check_invariants()?;
        self.facts.retention.check_invariants()?;
        self.facts.catalog.check_invariants()?;
        self.streams.check_invariants()
    }

    /// Bytes in queues that have a limit, by name, for tests: new batches that wait for the disk, and the
    /// messages to the peer that is furthest behind.
    #[must_use]
    pub fn queues(&self) -> [(&'static str, usize, usize); 2] {
        let (limits, (_, appends)) = (self.facts.config.memory, self.facts.ledger.bytes());
        [("appends", appends, limits.appends), ("link", self.links.longest(), 2 * limits.link)]
    }

    /// What this node holds durably of a job, for tests.
    #[must_use]
    pub fn held(&self, job: JobId) -> Vec<EdgeCoverage> {
        let held = self.facts.ledger.job(job);
        held.map(|held| held.coverage(SlotSet::ALL, true)).unwrap_or_default()
    }

    /// The first batch of an edge of a stream that is not retired, as this node knows, for tests.
    #[must_use]
    pub fn floor(&self, job: JobId, edge: Edge) -> u64 {
        self.facts.ledger.floor(job, edge)
    }

    /// Whether the job is forgotten for good, for tests.
    #[must_use]
    pub fn is_forgotten(&self, job: JobId) -> bool {
        self.facts.ledger.is_forgotten(job)
    }

    /// Whether this node or a member is recovering, for tests.
    #[must_use]
    pub fn sees_recovery(&self) -> bool {
        let mut members = self.facts.roster.known().chain([self.facts.config.node]);
        members.any(|node| !self.facts.vouches(node))
    }

    /// Whether a member has joined or returned, and takes no roles yet, for tests.
    #[must_use]
    pub fn has_new_member(&self) -> bool {
        self.facts.roster.has_new()
    }

    /// The current log of a member, as this node knows it, for tests.
    #[must_use]
    pub fn log_of(&self, node: NodeId) -> Option<LogId> {
        if node == self.facts.config.node {
            return Some(self.facts.config.log);
        }
        self.facts.peers.log_of(node)
    }

    /// The status of a job, for tests.
    #[must_use]
    pub fn status(&self, job: JobId) -> Option<cortado_protocol::job::JobStatus> {
        status_of(&self.facts, &|job| self.coordination.progress(&self.facts, job), job)
    }

    /// The state of a job at this node, in a line for diagnosis.
    #[must_use]
    pub fn describe(&self, job: JobId) -> String {
        let coordinator = self.facts.coordinator(job);
        let phase = self.coordination.describe(job);
        let ends = self.facts.jobs.get(job).map(|log| log.ends.iter().collect::<Vec<_>>());
        let waits = self.status(job).and_then(|status| status.waits_for);
        format!("coordinator {coordinator}, {phase}, ends {ends:?}, waits {waits:?}")
    }

    /// Why a job is still there, in a line for diagnosis.
    #[must_use]
    pub fn describe_expiry(&self, job: JobId) -> String {
        let (idle, closed) = (self.idle(job), self.facts.jobs.closed_by(job));
        let proposed = self.expiry.describe(&self.facts, job);
        let away = self.facts.lacks_members();
        format!("idle {idle:?}, agreed with {closed:?}, {proposed}, away {away:?}")
    }
}
