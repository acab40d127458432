//! Shared by the tests of components, also of the coordinator of streams: nodes and their facts, a job, entries in this
//! node's log, and the messages in an outbox. No program uses it.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{FileSpec, JobEntry, JobSpec, TableFiles};
use cortado_protocol::peer::{Hello, StreamNeeds};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::{Floors, StreamRequest};
use cortado_protocol::{EntryKey, JobId, LogId, NodeId};
#[cfg(test)]
use cortado_protocol::{job::BatchHeader, peer::PeerMessage};

use crate::cluster::placement::Members;
use crate::config::{Config, StreamLimits};
use crate::coordinator::{Answer, Event, Next, StreamCoordinator};
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::purpose::{Origin, Purpose};
use crate::jobs::registry::Jobs;
use crate::jobs::task::Task;
use crate::memory::Budget;
use crate::metrics::StreamMetrics;
pub use crate::outbox::Out;
use crate::outbox::Outbox;
use crate::storage::ledger::Restored;
use crate::storage::reading::Records;
use crate::storage::record::RecordRef;

/// A table with one column, and a query that returns its rows.
const PLAN: &str = "name = 'p'\n[tables.t]\nfiles = 't/*.csv'\n[tables.t.columns]\nn = 'int'\n\
                    [[queries]]\noutput = 'q.csv'\nfrom = 't'\nselect = ['n']\norder_by = ['n']\n";

/// The node with this name.
#[must_use]
pub fn node(name: &str) -> NodeId {
    name.parse().unwrap()
}

/// A node with R = 3, W = 2 and few slots.
#[must_use]
pub fn config(name: &str, boot: u64) -> Config {
    Config {
        node: name.parse().unwrap(),
        cluster: "c".to_owned(),
        boot,
        log: LogId(1),
        replicas: 3,
        min_copies: 2,
        first_nodes: None,
        slots: 4,
        expected_nodes: 3,
        max_running_jobs: 4,
        upload_idle: Duration::from_secs(30),
        zone: None,
        pg_addr: None,
        rereplicate_after: Duration::from_secs(60),
        memory: Budget::of(1 << 30, 1),
        program: String::new(),
        job_ttl: Duration::from_secs(3600),
        streams: StreamLimits::default(),
        planted: None,
    }
}

/// The facts of the first of these nodes when all of them are members.
#[must_use]
pub fn facts_of(names: &[&str]) -> Facts {
    let nodes: Vec<NodeId> = names.iter().map(|name| name.parse().unwrap()).collect();
    let mut facts = Facts::new(config(names[0], 1));
    let (live, reachable, known) = (nodes.clone(), nodes.clone(), nodes);
    let alone = Members::alone(facts.config.node);
    facts.set_members(Members { live, reachable, known, ..alone });
    facts
}

/// The first hello of a peer with this log.
#[must_use]
pub fn hello(peer: &str, log: u128) -> Hello {
    let (cluster, node) = ("c".to_owned(), node(peer));
    Hello { cluster, node, boot: 1, log: LogId(log), seq: 0 }
}

/// The head of the first batch of the first table.
#[cfg(test)]
pub(crate) const FIRST_BATCH: BatchHeader = BatchHeader {
    table: 0,
    number: 0,
    file: 0,
    offset: 0,
    first_line: 1,
    content: 0,
    trace: 0,
    stream: None,
};

/// These members are reached, others are not.
pub fn reach(facts: &mut Facts, nodes: &[&str]) {
    let nodes: Vec<_> = nodes.iter().map(|name| node(name)).collect();
    let members = facts.members.clone();
    facts.set_members(Members { live: nodes.clone(), reachable: nodes, ..members });
}

/// The clocks of these members show what this node's does.
pub fn hear_clocks(facts: &mut Facts, nodes: &[&str]) {
    for name in nodes {
        facts.told.clocks.hear(facts.now, node(name), facts.wall_ms);
    }
}

/// Ids of jobs that this node coordinates.
pub fn own_jobs(facts: &Facts) -> impl Iterator<Item = JobId> {
    let jobs = (0..).map(|last| JobId::v7(1_700_000_000_000, last));
    jobs.filter(|job| facts.is_coordinator(*job))
}

/// A job with four slots and one table, which has one file.
#[must_use]
pub fn spec_of(job: JobId) -> JobSpec {
    let file = FileSpec { name: "t/0.csv".to_owned(), bytes: 4, header: ["n".to_owned()].into() };
    let tables = vec![TableFiles { name: "t".to_owned(), files: vec![file] }];
    let (owner, plan_name, plan_toml) = ("me".to_owned(), "p".to_owned(), PLAN.to_owned());
    JobSpec { job, owner, plan_name, plan_toml, slots: 4, tables }
}

/// An entry with a delta for the meta slot is durable at this node.
pub fn restore(facts: &mut Facts, key: EntryKey) {
    let record = RecordRef { segment: 1, offset: key.number as u32, len: 1 };
    restore_at(facts, &Entry::meta(key, Bytes::from_static(b"summary")), record);
}

/// An entry is durable at this node, in this record.
pub fn restore_at(facts: &mut Facts, entry: &Entry, record: RecordRef) {
    assert_eq!(facts.ledger.restore(&entry.head, record), Restored::Held);
}

/// The roster takes in the present members.
pub fn enrol(facts: &mut Facts) {
    facts.roster.see(Duration::ZERO, &facts.members, 0);
}

/// This node has heard of a job.
pub fn hear_of(facts: &mut Facts, job: JobId) {
    facts.jobs.seen(job, Duration::ZERO, false);
}

/// A member has left the cluster.
pub fn depart(facts: &mut Facts, name: &str) {
    facts.roster.depart(node(name), 0);
}

/// This node learns the floors of a stream; returns whether they are new.
pub fn retire(facts: &mut Facts, job: JobId, floors: Floors) -> bool {
    facts.retention.retire(job, floors)
}

/// An empty outbox.
#[must_use]
pub fn outbox() -> Outbox {
    Outbox::new(1)
}

/// Empties an outbox; returns the messages that were in it.
#[cfg(test)]
pub(crate) fn sent(out: &mut Outbox) -> Vec<(NodeId, PeerMessage)> {
    let message = |out| match out {
        Out::Send(to, message, _) => Some((to, message)),
        _ => None,
    };
    std::iter::from_fn(|| out.next()).filter_map(message).collect()
}

impl Jobs {
    /// An entry of a job's log takes effect. A specification is planned at once.
    pub fn apply(&mut self, job: JobId, now: Duration, wall_ms: u64, entry: JobEntry) {
        self.take_effect(job, now, wall_ms, entry);
        let log = self.get_mut(job).unwrap();
        if let Some((spec, rules)) = log.unplanned() {
            log.planned(job, BoundPlan::new(JobSpec::clone(&spec), rules).map(Arc::new));
        }
    }
}

/// Runs the tasks in an outbox that plan, and leaves the rest there. Returns whether there were any.
pub fn plan_all(facts: &mut Facts, out: &mut Outbox) -> bool {
    let mut has_planned = false;
    for item in Vec::from_iter(std::iter::from_fn(|| out.next())) {
        match item {
            Out::Run(_, task, purpose) => match (*task, purpose) {
                (Task::Plan(planning), Purpose::Plan(key)) => {
                    facts.plans.end(facts.now, key, planning.run());
                    has_planned = true;
                }
                (task, purpose) => out.run(task, purpose),
            },
            Out::Send(to, message, tail) => out.send_with(to, message, tail),
            Out::Internal(job, request) => out.request(job, *request),
            Out::Effect(effect) => out.effect(effect),
        }
    }
    has_planned
}

/// The records of a log, in order.
impl Records for Vec<Bytes> {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.get(record.offset as usize).cloned()
    }
}

/// The coordinator of a core whose test runs no stream.
pub struct NoStreams;

impl StreamCoordinator for NoStreams {
    fn has_borrowed(&self, _: &Facts, _: &Caller, _: &ClientRequest) -> bool {
        false
    }

    fn handle(&mut self, _: &Facts, _: &mut Outbox, _: Event<'_>) -> Next {
        Next::Nothing
    }

    fn request(
        &mut self,
        _: &Facts,
        _: &mut Outbox,
        _: Origin,
        _: JobId,
        request: StreamRequest,
    ) -> Answer {
        panic!("this core has no coordinator for {request:?}")
    }

    fn admit(&mut self, _: &Facts, _: &mut Outbox, _: NodeId, _: JobId, _: &StreamNeeds) -> bool {
        false
    }

    fn jobs(&self) -> Vec<JobId> {
        Vec::new()
    }

    fn works(&self, _: JobId) -> bool {
        false
    }

    fn bytes(&self) -> usize {
        0
    }

    fn check_invariants(&self) -> cortado_catalog::Checked {
        Ok(())
    }

    fn metrics(&self, _: &Facts) -> Vec<StreamMetrics> {
        Vec::new()
    }
}
