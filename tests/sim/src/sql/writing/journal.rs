//! What all writers were told, and what has become of their parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::blocks::Written;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Object};
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::part::BlockRequest;
use cortado_protocol::rights::{Caller, Role};
use cortado_session::Shared;

use super::answer::Answer;
use super::model::Database;
use super::moments::Backup;
use super::script::{Metering, Usage};
use super::serial::{self, Effect, Observed};

/// The client that all writers are.
pub(crate) const OWNER: &str = "teller";

pub(super) fn caller() -> Caller {
    Caller::new(OWNER, Role::Client)
}

/// What writers have done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Transactions that have changed tables or streams.
    pub commits: usize,
    /// Those that have changed streams.
    pub on_streams: usize,
    /// Those of sessions that have begun at the same instant in one process.
    pub in_crowds: usize,
    /// Statements that a `CHECK` has refused.
    pub overdrafts: usize,
    /// Those that a foreign key has refused.
    pub dangling: usize,
    /// Statements that were cancelled before their commit.
    pub cancelled: usize,
    /// Attempts with an idempotency key whose outcome was unknown, and which were repeated.
    pub repeated_keys: usize,
    /// Statements that were refused because their events are retired.
    pub too_late: usize,
    /// Snapshots that were read.
    pub snapshots: usize,
    /// Backups that were restored and read.
    pub restores: usize,
    /// Those that took more than one attempt.
    pub repeated_restores: usize,
    /// Tables that were vacuumed or compacted.
    pub merges: usize,
    /// Attempts that had to begin again.
    pub conflicts: usize,
    /// Commits and loads whose outcome their writer never heard.
    pub unknown: usize,
    /// Steps and queries that the nodes have computed.
    pub jobs: usize,
    /// Parts that were stored, and that no table has in the end.
    pub unlisted: usize,
    /// Listed parts that had lost at least W disks before they were first listed.
    pub rehoused: usize,
}

impl std::ops::AddAssign for Changes {
    fn add_assign(&mut self, other: Self) {
        self.commits += other.commits;
        self.on_streams += other.on_streams;
        self.dangling += other.dangling;
        self.in_crowds += other.in_crowds;
        self.overdrafts += other.overdrafts;
        self.cancelled += other.cancelled;
        self.repeated_keys += other.repeated_keys;
        self.repeated_restores += other.repeated_restores;
        self.too_late += other.too_late;
        self.snapshots += other.snapshots;
        self.restores += other.restores;
        self.merges += other.merges;
        self.conflicts += other.conflicts;
        self.unknown += other.unknown;
        self.jobs += other.jobs;
        self.unlisted += other.unlisted;
        self.rehoused += other.rehoused;
    }
}

/// The writers of a run share one with the world.
#[derive(Default)]
pub(crate) struct Journal {
    /// What the processes share, by the node at which they sit.
    pub(super) caches: BTreeMap<Option<usize>, Arc<Shared>>,
    /// They are restored after the run.
    pub(crate) backups: Vec<Backup>,
    pub(super) usage: Usage,
    history: Vec<Observed>,
    /// The writers whose scripts have not ended.
    pub(super) writing: usize,
    /// The requests to the catalog that may still be under way.
    unanswered: Vec<CatalogRequest>,
    /// The loads that writers have begun, each with its number of batches.
    pub(crate) loads: BTreeMap<JobId, u64>,
    /// The parts and loads of the last list, each with its number of blocks.
    pub(crate) listed: BTreeMap<JobId, u64>,
    /// Those of all lists.
    pub(crate) ever_listed: BTreeSet<JobId>,
    /// Parts that had lost W disks before any list had them.
    pub(crate) rehoused: BTreeSet<JobId>,
    /// The blocks that are said to be on W disks, by their parts.
    stored: BTreeMap<JobId, BTreeSet<u64>>,
    /// Those whose copies were not checked yet.
    pub(crate) unchecked: Vec<(JobId, u64)>,
    /// The parts that the nodes have treated as garbage: when, and how.
    given_up: BTreeMap<JobId, (Duration, String)>,
    pub(super) changes: Changes,
}

impl Journal {
    pub(super) fn observe(&mut self, observed: Observed) {
        let Observed { answers, effect, .. } = &observed;
        let has_stream = answers.iter().any(|(statement, _)| statement.changed_stream().is_some());
        match effect {
            Effect::None if answers.is_empty() => return,
            Effect::None => {
                self.changes.too_late += usize::from(answers[0].1 == Answer::Retired);
                self.changes.dangling += usize::from(answers[0].1 == Answer::Dangling);
                self.changes.overdrafts += usize::from(answers[0].1 == Answer::Overdrawn);
            }
            Effect::Unknown => self.changes.unknown += 1,
            Effect::Committed => {
                self.changes.commits += 1;
                self.changes.on_streams += usize::from(has_stream);
            }
        }
        self.history.push(observed);
    }

    /// A writer sends a request.
    pub(crate) fn sent(&mut self, request: &ClientRequest) {
        match request {
            ClientRequest::Catalog(request) if !self.unanswered.contains(request) => {
                self.unanswered.push(request.clone());
            }
            ClientRequest::Submit(_, spec) if spec.job.is_load() => {
                self.loads.entry(spec.job).or_default();
            }
            ClientRequest::EndTable { job, batches, .. } if job.is_load() => {
                self.loads.insert(*job, *batches);
            }
            _ => {}
        }
    }

    /// A writer gets an answer.
    pub(crate) fn answered(
        &mut self,
        request: &ClientRequest,
        response: &ClientResponse,
        tail: &[u8],
    ) {
        match (request, response) {
            (_, ClientResponse::Error(error)) if error.kind == ErrorKind::Unavailable => {}
            (ClientRequest::Catalog(request), _) => self.unanswered.retain(|open| open != request),
            (_, ClientResponse::Error(_)) => {}
            (ClientRequest::Blocks(BlockRequest::Put { part, number, .. }), _) => {
                self.stored(*part, [*number]);
            }
            (ClientRequest::Result { job, chunk: 0 }, _) if !job.is_load() => {
                self.changes.jobs += 1;
                // The result of a step describes its parts, and then has the receipt.
                let first = serde_json::Deserializer::from_slice(tail).into_iter().next();
                if let Some(Ok(Written { rows, mask, .. })) = first {
                    [rows, mask].into_iter().for_each(|part| self.stored(part.id, 0..part.blocks));
                }
            }
            _ => {}
        }
    }

    /// After these requests, no commit or load with an unknown outcome is under way any more.
    pub(super) fn unsettled(&self) -> Vec<CatalogRequest> {
        let open = self.loads.keys().filter(|load| !self.ever_listed.contains(load));
        open.copied().map(CatalogRequest::Abort).chain(self.unanswered.clone()).collect()
    }

    /// A writer hears that blocks of a part are on W disks.
    fn stored(&mut self, part: JobId, numbers: impl IntoIterator<Item = u64>) {
        for number in numbers {
            if self.stored.entry(part).or_default().insert(number) {
                self.unchecked.push((part, number));
            }
        }
    }

    /// The nodes have done what is right only if no table has this part from now on.
    pub(crate) fn give_up(&mut self, now: Duration, part: JobId, how: String) {
        self.given_up.entry(part).or_insert((now, how));
    }

    /// Takes the answer to a question for the tables.
    pub(super) fn list(&mut self, asked_at: Duration, objects: &[Object]) -> Result<(), String> {
        self.listed.clear();
        // The loaders have a history of their own.
        let own = objects.iter().filter(|object| {
            [OWNER, cortado_protocol::catalog::CHANGES.0].contains(&&*object.owner)
        });
        for content in own.flat_map(|object| &object.content) {
            self.listed.extend(content.parts.iter().map(|part| (part.id, part.blocks)));
            self.listed.extend(content.loads.iter().map(|load| (*load, self.loads[load])));
        }
        self.ever_listed.extend(self.listed.keys());
        let may_be_inline = |part: JobId, blocks| part.is_written() && blocks == 1;
        for (part, blocks) in self.listed.clone() {
            if !may_be_inline(part, blocks) {
                self.stored(part, 0..blocks);
            }
        }
        self.check_listed(asked_at)
    }

    /// The listed parts that may be inline count as stored once a catalog says that they are not.
    pub(crate) fn promise_logged(&mut self, is_logged: impl Fn(JobId) -> bool) {
        let open = self
            .listed
            .iter()
            .filter(|(id, blocks)| **blocks == 1 && !self.stored.contains_key(id));
        for part in Vec::from_iter(open.map(|(part, _)| *part).filter(|part| is_logged(*part))) {
            self.stored(part, [0]);
        }
    }

    /// Checks that no part of the last list was given up before this time.
    fn check_listed(&self, until: Duration) -> Result<(), String> {
        let mut early = self.given_up.iter().filter(|(_, (at, _))| *at < until);
        match early.find(|(part, _)| self.listed.contains_key(part)) {
            Some((part, (at, how))) => {
                Err(format!("the part {part} is listed, but at {at:?} {how}"))
            }
            None => Ok(()),
        }
    }

    /// Compares all answers with the serial model, once the run is over.
    pub(crate) fn compare(&self, metering: Option<Metering>) -> Result<Changes, String> {
        self.check_listed(Duration::MAX)?;
        serial::check(
            &self.history,
            Database::new(metering.is_some_and(|metering| metering.retires)),
        )?;
        let rehoused = self.rehoused.intersection(&self.ever_listed).count();
        let unlisted = self.stored.keys().filter(|part| !self.listed.contains_key(part)).count();
        Ok(Changes { unlisted, rehoused, ..self.changes })
    }
}
