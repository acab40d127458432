//! A client that runs statements one after the other, with the requests of the shipped client.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::StoredTable;
use cortado_protocol::catalog::{CatalogRequest, Commit, Object, Objects, Verdict};
use cortado_protocol::client::{BatchReply, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobSpec, JobState, JobStatus};
use cortado_protocol::part::PartId;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{JobId, NodeId, Rules};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::history::History;
use super::script::{self, Input, Statement};
use super::writing::OWNER;
use crate::client::{Sent, SimClient};
use crate::scenario::Scenario;

/// A request without an answer is sent again after this.
const PATIENCE: Duration = Duration::from_secs(6);
/// Pause before a request is repeated.
const PAUSE: Duration = Duration::from_millis(300);
/// So many times a session looks again for a table that does not exist: another session may be creating it.
const LOOKS: u32 = 12;

enum Step {
    /// Asks the catalog for the tables.
    List,
    /// Removes the table with this head from the catalog.
    Remove(JobId),
    /// Reads what these loads say about themselves.
    Describe(VecDeque<JobId>),
    Run(Box<SimClient>),
    Delete(VecDeque<JobId>),
}

/// A client with a script of statements, and the step that it is at.
pub(crate) struct Session {
    pub(crate) caller: Caller,
    history: Rc<RefCell<History>>,
    rng: StdRng,
    /// The first statement is the present one.
    script: VecDeque<Statement>,
    step: Step,
    /// The states of the present statement's tables.
    tables: Vec<StoredTable>,
    /// The version of the catalog that has listed them.
    version: u64,
    looks: u32,
    asked_at: Option<Duration>,
    rest_until: Duration,
    /// Whether jobs may expire or run out of scratch space, and whether nodes join: see [`SimClient`].
    may_expire: bool,
    may_abort: bool,
    nodes_join: bool,
    /// Changes with each step: answers to an earlier one are dropped.
    pub(crate) life: u64,
    /// All jobs that it has tried to submit.
    pub(crate) jobs: Vec<JobId>,
    pub(crate) acknowledged: usize,
    pub(crate) failed: Option<String>,
}

impl Session {
    /// The first two sessions have one owner. The third is an admin, and the others are strangers.
    pub(crate) fn new(
        seed: u64,
        number: usize,
        scenario: &Scenario,
        history: Rc<RefCell<History>>,
    ) -> Self {
        let mut rng = StdRng::seed_from_u64(seed ^ (0x5e55_1000 + number as u64) << 32);
        let caller = match number {
            0 | 1 => Caller::new("analyst", Role::Client),
            2 => Caller::new("root", Role::Admin),
            _ => Caller::new("stranger", Role::Client),
        };
        Self {
            caller,
            history,
            script: script::drawn(&mut rng, number),
            rng,
            step: Step::List,
            tables: Vec::new(),
            version: 0,
            looks: 0,
            asked_at: None,
            rest_until: Duration::ZERO,
            may_expire: scenario.job_ttl.is_some(),
            may_abort: scenario.bad_scratch.is_some(),
            nodes_join: scenario.has_joins(),
            life: 0,
            jobs: Vec::new(),
            acknowledged: 0,
            failed: None,
        }
    }

    /// The client of the present job.
    pub(crate) fn client(&self) -> Option<&SimClient> {
        match &self.step {
            Step::Run(client) => Some(client),
            _ => None,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.script.is_empty()
    }

    /// Its state, for a failing run's report.
    pub(crate) fn describe(&self) -> String {
        let step = match &self.step {
            Step::List => "listing".to_owned(),
            Step::Remove(head) => format!("removing {head}"),
            Step::Describe(loads) => format!("describing {loads:?}"),
            Step::Run(client) => client.describe(),
            Step::Delete(loads) => format!("deleting {loads:?}"),
        };
        format!("{} statements left, {step}", self.script.len())
    }

    /// The process dies, and another one resumes its job.
    pub(crate) fn resume(&mut self) -> bool {
        let Step::Run(client) = &mut self.step else { return false };
        let resumed = client.resume();
        self.life += u64::from(resumed);
        resumed
    }

    fn go_to(&mut self, step: Step) {
        self.acknowledged += self.client().map_or(0, |client| client.acknowledged.len());
        (self.step, self.asked_at, self.life) = (step, None, self.life + 1);
    }

    fn next_statement(&mut self) {
        self.script.pop_front();
        (self.tables, self.looks) = (Vec::new(), 0);
        self.go_to(Step::List);
    }

    /// What to send now, and the receiver (`None`: any node).
    pub(crate) fn poll(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        if self.is_over()
            || now < self.rest_until
            || self.asked_at.is_some_and(|at| now < at + PATIENCE)
        {
            return Vec::new();
        }
        let request = match &mut self.step {
            Step::List => ClientRequest::Catalog(CatalogRequest::LIST),
            Step::Remove(head) => {
                self.history.borrow_mut().deletes(*head, None);
                let (id, snapshot) = (self.rng.random(), self.version);
                let commit = Commit {
                    id,
                    snapshot,
                    sent_after: snapshot,
                    drops: vec![*head],
                    ..Commit::default()
                };
                ClientRequest::Catalog(CatalogRequest::Commit(commit.into()))
            }
            Step::Describe(loads) => ClientRequest::Result { job: loads[0], chunk: 0 },
            Step::Delete(loads) => {
                self.history.borrow_mut().deletes(loads[0], None);
                ClientRequest::Delete(loads[0])
            }
            Step::Run(client) => return client.poll_under(Rules::NEWEST, now, live),
        };
        self.asked_at = Some(now);
        vec![(None, Sent::Request(request))]
    }

    pub(crate) fn on_batch_reply(&mut self, now: Duration, reply: BatchReply) {
        if let Step::Run(client) = &mut self.step {
            client.on_batch_reply(now, reply);
            self.failed = self.failed.take().or(self.end_job().err());
        }
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        let handled = match self.asked_at.take() {
            _ if self.client().is_some() => self.on_job_response(now, response, tail),
            Some(asked_at) => self.on_own_response((asked_at, now), response, &tail),
            None => Ok(()),
        };
        self.failed = self.failed.take().or(handled.err());
    }

    /// Whether a client has asked to drop a table that the present statement uses.
    fn is_overtaken(&self) -> bool {
        let read = self.tables.iter().flat_map(|table| &table.loads).map(|load| load.job);
        let own = match &self.step {
            Step::Describe(loads) | Step::Delete(loads) => loads.front().copied(),
            Step::Run(client) => Some(client.data.spec.job),
            Step::List | Step::Remove(_) => None,
        };
        read.chain(own).any(|job| self.history.borrow().is_dropped(job))
    }

    fn give_way(&mut self) {
        self.history.borrow_mut().statements.overtaken += 1;
        self.next_statement();
    }

    fn on_own_response(
        &mut self,
        (asked_at, now): (Duration, Duration),
        response: ClientResponse,
        tail: &[u8],
    ) -> Result<(), String> {
        let kind =
            if let ClientResponse::Error(error) = &response { Some(error.kind) } else { None };
        let is_gone = kind == Some(ErrorKind::NotFound);
        if is_gone && self.is_overtaken() {
            self.give_way();
            return Ok(());
        }
        if kind == Some(ErrorKind::Unavailable) || is_gone && self.nodes_join {
            self.rest_until = now + PAUSE;
            return Ok(());
        }

        match (&mut self.step, response) {
            (
                Step::List,
                ClientResponse::Objects(Some(Objects { version, objects: tables, .. })),
            ) => {
                self.version = version;
                self.begin((asked_at, now), tables)?;
            }
            (Step::Remove(head), ClientResponse::Verdict(Verdict::Committed)) => {
                self.history.borrow_mut().deletes(*head, Some(now));
                self.history.borrow_mut().statements.drops += 1;
                self.next_statement();
            }
            (Step::Describe(loads), ClientResponse::Chunk) => {
                // The receipt follows the description.
                let first = serde_json::Deserializer::from_slice(tail).into_iter().next();
                let table: StoredTable =
                    first.and_then(Result::ok).ok_or("a load does not describe itself")?;
                match self.tables.iter_mut().find(|known| known.name == table.name) {
                    Some(known) => {
                        known.append(table).then_some(()).ok_or("loads of a table differ")?
                    }
                    None => self.tables.push(table),
                }
                loads.pop_front();
                if loads.is_empty() {
                    self.run();
                }
            }
            (Step::Delete(loads), ClientResponse::Accepted) => {
                self.history.borrow_mut().deletes(loads[0], Some(now));
                loads.pop_front();
                if loads.is_empty() {
                    self.history.borrow_mut().statements.drops += 1;
                    self.next_statement();
                }
            }
            (_, other) => return Err(format!("{}: {other:?}", self.describe())),
        }
        Ok(())
    }

    /// Begins the present statement with this list of loads.
    fn begin(
        &mut self,
        (asked_at, now): (Duration, Duration),
        mut states: Vec<Object>,
    ) -> Result<(), String> {
        // An admin also sees the tables of writers, which have a journal of their own.
        states.retain(|state| self.caller.role != Role::Admin || state.owner != OWNER);
        self.history.borrow_mut().listed((asked_at, now), &self.caller, &states)?;
        let statement = &self.script[0];
        let names = statement.tables();
        states.retain(|state| state.exists && names.contains(&state.name.as_str()));
        // An admin takes the table of any one owner.
        states.dedup_by(|a, b| a.name == b.name);
        let loads = |state: &Object| state.content.clone().unwrap_or_default().loads;
        let loads: VecDeque<_> = states.iter().flat_map(loads).collect();
        match statement {
            Statement::Create(..) if states.is_empty() => self.run(),
            Statement::Create(..) => self.next_statement(),
            _ if states.len() < names.len() && self.looks < LOOKS => {
                (self.looks, self.rest_until) = (self.looks + 1, now + PAUSE);
            }
            _ if states.len() < names.len() => self.next_statement(),
            Statement::Drop(_, true) => self.go_to(Step::Delete(loads)),
            Statement::Drop(..) => self.go_to(Step::Remove(loads[0])),
            Statement::Insert(..) => self.go_to(Step::Describe([loads[0]].into())),
            Statement::Query(..) if loads.is_empty() => self.run(),
            Statement::Query(..) => self.go_to(Step::Describe(loads)),
        }
        Ok(())
    }

    /// Begins the job of the present statement.
    fn run(&mut self) {
        let (statement, number) = (&self.script[0], self.rng.random_range(1..u32::MAX));
        let head = self.tables.first().map(|table| table.loads[0].job);
        let job = match statement {
            Statement::Create(..) | Statement::Insert(..) => PartId {
                version: self.version,
                creates: head.is_none(),
                random: number.into(),
                ..PartId::default()
            }
            .job(),
            _ => JobId::v7(1_800_000_000_000, number),
        };
        if job.is_load() {
            self.history.borrow_mut().begins(job, head.unwrap_or(job));
        }
        let target = self.rng.random_range(40..400);
        let Some(data) = statement.job((job, Rules::NEWEST), &self.tables, target) else { return };
        let client = SimClient::new(data, false, self.may_expire).among_joining(self.nodes_join);
        self.jobs.push(job);
        self.go_to(Step::Run(Box::new(client.with_bad_scratch(self.may_abort))));
    }

    fn on_job_response(
        &mut self,
        now: Duration,
        response: ClientResponse,
        tail: Bytes,
    ) -> Result<(), String> {
        let Some(client) = self.client() else { return Ok(()) };
        let is_new = !client.is_submitted;
        let creates = is_new && matches!(self.script[0], Statement::Create(..));
        match &response {
            ClientResponse::Error(error)
                if is_new && error.message.contains("run the statement again") =>
            {
                self.tables.clear();
                self.go_to(Step::List);
                return Ok(());
            }
            ClientResponse::Error(error)
                if creates && matches!(error.kind, ErrorKind::Conflict | ErrorKind::Forbidden) =>
            {
                self.history.borrow_mut().statements.lost_races += 1;
                self.next_statement();
                return Ok(());
            }
            ClientResponse::Error(error)
                if error.kind == ErrorKind::NotFound
                    && client.data.spec.job.is_load()
                    && self.is_overtaken() =>
            {
                self.give_way();
                return Ok(());
            }
            ClientResponse::Status(status) => self.on_status(now, status)?,
            _ => {}
        }
        if let Step::Run(client) = &mut self.step {
            client.on_response(now, response, tail);
        }
        self.end_job()
    }

    fn on_status(&mut self, now: Duration, status: &JobStatus) -> Result<(), String> {
        let (Statement::Create(_, file) | Statement::Insert(_, file), Some(client)) =
            (&self.script[0], self.client())
        else {
            return Ok(());
        };
        let owner = self.tables.first().map_or(&self.caller.name, |table| &table.owner);
        let spec = JobSpec { owner: owner.clone(), ..client.data.spec.clone() };
        let mut history = self.history.borrow_mut();
        history.submitted(now, spec, (&file.rows, client.data.tables[0].len() as u64))?;
        if status.state == JobState::Done { history.done(now, status.job) } else { Ok(()) }
    }

    /// Checks the present job if it has ended, and goes on to the next statement.
    fn end_job(&mut self) -> Result<(), String> {
        let Some(client) = self.client() else { return Ok(()) };
        if let Some(failure) = client.failure() {
            let blames_drop =
                ["dropped", "deleted", "gone"].iter().any(|word| failure.contains(word));
            if !(blames_drop && self.is_overtaken()) {
                return Err(format!("{}: {failure}", client.data.spec.job));
            }
            self.give_way();
        } else if client.is_over() {
            client.report().map_or(Ok(()), |report| self.compare(&report))?;
            self.next_statement();
        }
        Ok(())
    }

    /// Compares the result of a query with the model's answer for the loads that the query has named.
    fn compare(&self, report: &[u8]) -> Result<(), String> {
        let Statement::Query(shape, inputs) = &self.script[0] else { return Ok(()) };
        let mut history = self.history.borrow_mut();
        let rows = |input: &Input| match input {
            Input::File(file) => file.rows.clone(),
            Input::Stored(name) => {
                let tables = self.tables.iter().filter(|table| table.name == *name);
                let loads = tables.flat_map(|table| &table.loads);
                loads.flat_map(|load| history.rows(load.job)).copied().collect()
            }
        };
        let expected = shape.answer(&rows(&inputs[0]), &rows(&inputs[inputs.len() - 1]));
        let report = String::from_utf8_lossy(report);
        let mut lines: Vec<_> = report.lines().skip(1).collect();
        lines.sort_unstable();
        if lines != expected {
            return Err(format!("{shape:?}: expected {expected:?}, got {lines:?}"));
        }
        history.statements.queries += 1;
        Ok(())
    }
}
