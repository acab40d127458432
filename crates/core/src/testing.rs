//! Shared by the tests of components: nodes, a job, entries in this node's log, and the messages in
//! an outbox. The facts of some members are in [`crate::facts`].

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{FileSpec, JobEntry, JobSpec, TableFiles};
use cortado_protocol::peer::{Hello, PeerMessage};
use cortado_protocol::{EntryKey, JobId, LogId, NodeId, PROTOCOL_VERSION};

use crate::cluster::placement::Members;
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::purpose::Purpose;
use crate::jobs::registry::Jobs;
use crate::jobs::task::Task;
use crate::outbox::{Out, Outbox};
use crate::storage::reading::Records;
use crate::storage::record::RecordRef;

/// A table with one column, and a query that returns its rows.
const PLAN: &str = "name = 'p'\n[tables.t]\nfiles = 't/*.csv'\n[tables.t.columns]\nn = 'int'\n\
                    [[queries]]\noutput = 'q.csv'\nfrom = 't'\nselect = ['n']\norder_by = ['n']\n";

pub(crate) fn node(name: &str) -> NodeId {
    name.parse().unwrap()
}

/// The first hello of a peer with this log.
pub(crate) fn hello(peer: &str, log: u128) -> Hello {
    let (cluster, node) = ("c".to_owned(), node(peer));
    Hello { version: PROTOCOL_VERSION, cluster, node, boot: 1, log: LogId(log), seq: 0 }
}

/// These members are reached, others are not.
pub(crate) fn reach(facts: &mut Facts, nodes: &[&str]) {
    let nodes: Vec<_> = nodes.iter().map(|name| node(name)).collect();
    let members = facts.members.clone();
    facts.set_members(Members { live: nodes.clone(), reachable: nodes, ..members });
}

/// Ids of jobs that this node coordinates.
pub(crate) fn own_jobs(facts: &Facts) -> impl Iterator<Item = JobId> {
    let jobs = (0..).map(|last| JobId::v7(1_700_000_000_000, last));
    jobs.filter(|job| facts.is_coordinator(*job))
}

/// A job with four slots and one table, which has one file.
pub(crate) fn spec_of(job: JobId) -> JobSpec {
    let file = FileSpec { name: "t/0.csv".to_owned(), bytes: 4, header: ["n".to_owned()].into() };
    let tables = vec![TableFiles { name: "t".to_owned(), files: vec![file] }];
    let (owner, plan_name, plan_toml) = ("me".to_owned(), "p".to_owned(), PLAN.to_owned());
    JobSpec { job, owner, plan_name, plan_toml, slots: 4, tables }
}

/// An entry with a delta for the meta slot is durable at this node.
pub(crate) fn restore(facts: &mut Facts, key: EntryKey) {
    let record = RecordRef { segment: 1, offset: key.number as u32, len: 1 };
    let head = Entry::meta(key, Bytes::from_static(b"summary")).head;
    assert_eq!(facts.ledger.restore(&head, record), crate::storage::ledger::Restored::Held);
}

/// Empties an outbox; returns the messages that were in it.
pub(crate) fn sent(out: &mut Outbox) -> Vec<(NodeId, PeerMessage)> {
    let message = |out| match out {
        Out::Send(to, message, _) => Some((to, message)),
        _ => None,
    };
    std::iter::from_fn(|| out.next()).filter_map(message).collect()
}

impl Jobs {
    /// An entry of a job's log takes effect. A specification is planned at once.
    pub(crate) fn apply(&mut self, job: JobId, now: Duration, wall_ms: u64, entry: JobEntry) {
        self.take_effect(job, now, wall_ms, entry);
        let log = self.get_mut(job).unwrap();
        if let Some((spec, rules)) = log.unplanned() {
            log.planned(job, BoundPlan::new(JobSpec::clone(&spec), rules).map(Arc::new));
        }
    }
}

/// Runs the tasks in an outbox that plan, and leaves the rest there. Returns whether there were any.
pub(crate) fn plan_all(facts: &mut Facts, out: &mut Outbox) -> bool {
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
