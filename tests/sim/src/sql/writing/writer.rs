//! The program of a writer: one transaction after the other, in as many processes as that takes.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_sdk::Error;
use cortado_session::inside::{self, Inside};
use cortado_session::{Keeping, Options, OwnFiles, Session, Shared};
use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;
use tokio::time::sleep;

use super::constraints;
use super::crowd::{self, Submission};
use super::events::{STREAMS, definitions};
use super::journal::{Journal, caller};
use super::keyed::Keyed;
use super::model::Statement;
use super::script::{self, Intent, Metering, Scope};
use super::serial::Effect;
use super::tables::{Action, FILE};
use super::transactions::{Attempt, Manner};
use crate::hosted::{Connection, Hosted, Machine, SessionPort, elapsed};
use crate::scenario::Scenario;

/// The longest pause between two transactions.
const PAUSE: Duration = Duration::from_millis(400);
/// Caches of so few bytes that blocks give way.
const CACHE_BYTES: usize = 128 << 10;
const PERCENT_ON_NODES: u64 = 12;
/// The share of transactions that a crowd follows.
const CROWDS: f64 = 0.2;
/// Of the transactions that can have an idempotency key, this share does. As many of these run again after their commit.
const KEYED: f64 = 0.3;

/// The writer with this number.
pub(crate) fn writer(
    seed: u64,
    number: usize,
    scenario: &Scenario,
    journal: Rc<RefCell<Journal>>,
) -> Hosted {
    journal.borrow_mut().writing += 1;
    let mut rng = StdRng::seed_from_u64(seed ^ (0x3217_e000 + number as u64) << 32);
    let hesitation = scenario.hesitation.map(|longest| longest.mul_f64(rng.random()));
    let (scenario, hesitation) = (scenario.clone(), Arc::new(Mutex::new(hesitation)));
    Hosted::new(async move |machine| {
        let folder = TempDir::new().map_err(|error| error.to_string())?;
        let scope = match scenario.metering {
            None => Scope::Tables,
            Some(_) if scenario.constraints => Scope::Constrained,
            Some(_) => Scope::Spanning,
        };
        Writer { machine, scenario, journal, rng, folder, hesitation, process: None, scope }
            .run()
            .await
    })
}

struct Writer {
    machine: Machine,
    scenario: Scenario,
    journal: Rc<RefCell<Journal>>,
    rng: StdRng,
    /// It has the file of a load.
    folder: TempDir,
    hesitation: Arc<Mutex<Option<Duration>>>,
    process: Option<Process>,
    scope: Scope,
}

struct Process {
    /// The writer's own session, between two of its transactions.
    session: Option<Session>,
    connection: Arc<Connection>,
    shared: Arc<Shared>,
}

impl Drop for Process {
    fn drop(&mut self) {
        self.connection.close();
    }
}

impl Writer {
    /// Runs a drawn script. The writer that ends last reads what all have left.
    async fn run(mut self) -> Result<(), String> {
        let create = script::create_tables(&mut self.rng);
        while self.transact(&create).await? == Effect::Unknown {}
        self.create_streams().await?;
        let count = self.rng.random_range(3..=6);
        for _ in 0..self.scenario.metering.map_or(count, |metering| metering.transactions) {
            let intent = match self.scenario.metering.filter(|_| self.rng.random_bool(0.85)) {
                Some(metering) => {
                    self.journal.borrow_mut().usage.intent(&mut self.rng, metering, self.scope)
                }
                None => script::on_tables(&mut self.rng),
            };
            match Keyed::of(&intent, self.scope).filter(|_| self.rng.random_bool(KEYED)) {
                Some(keyed) => self.transact_once(&intent, keyed).await?,
                None => drop(self.transact(&intent).await?),
            }
            if self.rng.random_bool(CROWDS) {
                self.run_crowd().await?;
            }
            if self.scenario.moments > 0.0 && self.rng.random_bool(self.scenario.moments) {
                let keep = if self.rng.random() { Intent::Snapshot } else { Intent::Backup };
                self.transact(&keep(self.scenario.metering.map(|_| self.scope))).await?;
            }
        }
        self.journal.borrow_mut().writing -= 1;
        let is_last = self.journal.borrow().writing == 0;
        if is_last { self.audit().await } else { Ok(()) }
    }

    async fn create_streams(&mut self) -> Result<(), String> {
        let Some(Metering { retires, .. }) = self.scenario.metering else { return Ok(()) };
        for sql in STREAMS.iter().flat_map(|stream| definitions(stream, retires)) {
            self.transact(&Intent::Define(sql)).await?;
        }
        while self.transact(&script::create_credits()).await? == Effect::Unknown {}
        let linked = Intent::Run(constraints::create());
        while self.scope == Scope::Constrained && self.transact(&linked).await? == Effect::Unknown {
        }
        Ok(())
    }

    async fn audit(&mut self) -> Result<(), String> {
        let unsettled = self.journal.borrow().unsettled();
        for request in unsettled {
            self.ask(request).await?;
        }
        let of_meters = self.scenario.metering.map(|_| script::read_meters(self.scope));
        for read in of_meters.into_iter().flatten() {
            self.transact(&Intent::Run(vec![read])).await?;
        }
        self.transact(&Intent::Run(script::read_tables())).await?;
        self.list_parts().await
    }

    async fn run_crowd(&mut self) -> Result<(), String> {
        let mut submissions =
            crowd::drawn(&mut self.rng, &mut self.journal.borrow_mut().usage, self.scope);
        self.machine.tell(format!("a crowd of {}", submissions.len()));
        self.pause().await;
        let process = self.process.take().unwrap_or_else(|| self.start_process());
        let sessions =
            join_all(submissions.iter_mut().map(|own| {
                crowd::run(self.open_session(&process).served(), &process.connection, own)
            }));
        self.process = self.machine.while_alive(sessions).await.map(|_| process);
        for Submission { intent, attempt, outcome } in submissions.into_iter().flatten() {
            self.journal.borrow_mut().changes.in_crowds +=
                usize::from(attempt.effect == Effect::Committed);
            self.record(attempt, None)?;
            self.judge(&intent, outcome.as_ref())?;
        }
        Ok(())
    }

    /// Repeats a transaction under its key until the outcome is known, and sometimes after that.
    async fn transact_once(&mut self, intent: &Intent, mut keyed: Keyed) -> Result<(), String> {
        while self.transact_under(intent, Some(&mut keyed)).await? == Effect::Unknown {
            self.journal.borrow_mut().changes.repeated_keys += 1;
        }
        if keyed.is_committed && self.rng.random_bool(KEYED) {
            self.transact_under(intent, Some(&mut keyed)).await?;
        }
        keyed.open.into_iter().for_each(|open| self.journal.borrow_mut().observe(open));
        Ok(())
    }

    async fn transact(&mut self, intent: &Intent) -> Result<Effect, String> {
        self.transact_under(intent, None).await
    }

    /// Tries until the transaction has ended, or may have. So one that starves fails the run.
    async fn transact_under(
        &mut self,
        intent: &Intent,
        mut keyed: Option<&mut Keyed>,
    ) -> Result<Effect, String> {
        self.write_file(intent).map_err(|error| error.to_string())?;
        self.machine.tell(format!("{intent:?}"));
        loop {
            self.pause().await;
            let mut process = self.process.take().unwrap_or_else(|| self.start_process());
            let session = process.session.take().unwrap_or_else(|| self.open_session(&process));
            let mut session = session.idempotent(keyed.as_ref().map(|keyed| keyed.key.clone()));
            let mut attempt = match keyed {
                // A cancellation often leaves the outcome unknown.
                Some(_) => Attempt::new(Manner::Script).impatient(&mut self.rng, 0.6),
                None => Attempt::new(Manner::Plain),
            };
            let work = Box::pin(attempt.run(&mut session, &process.connection, intent));
            let (outcome, effect) = (self.machine.while_alive(work).await, attempt.effect);
            self.record(attempt, keyed.as_deref_mut())?;
            let is_alive = !matches!(outcome, None | Some(Err(Error::Unreachable(_))));
            process.session = Some(session);
            self.process = is_alive.then_some(process);
            if self.judge(intent, outcome.as_ref())? || effect == Effect::Unknown {
                if effect == Effect::Committed && self.rng.random() {
                    self.list_parts().await?;
                }
                return Ok(effect);
            }
        }
    }

    /// The checker orders two transactions only if some time lies between them.
    async fn pause(&mut self) {
        sleep(PAUSE.mul_f64(self.rng.random_range(-1.0..1.0_f64).max(0.001))).await;
    }

    /// Adds what an attempt has seen to the history.
    fn record(&self, mut attempt: Attempt, mut keyed: Option<&mut Keyed>) -> Result<(), String> {
        if self.scenario.has_clock_jumps() {
            attempt.excuse_refusal();
        }
        let journal = &mut *self.journal.borrow_mut();
        for seen in attempt.end(journal) {
            let seen = match &mut keyed {
                Some(keyed) => keyed.sift(seen)?,
                None => Some(seen),
            };
            seen.into_iter().for_each(|seen| journal.observe(seen));
        }
        Ok(())
    }

    /// Whether an outcome ends its transaction. An error that no fault explains fails the run.
    fn judge(&self, intent: &Intent, outcome: Option<&Result<(), Error>>) -> Result<bool, String> {
        self.machine.tell(format!("{intent:?}: {outcome:?}"));
        let Some(Err(error)) = outcome else { return Ok(outcome.is_some()) };
        let changes = &mut self.journal.borrow_mut().changes;
        changes.conflicts += usize::from(error.is_stale());
        changes.cancelled += usize::from(error.code() == SqlState::CANCELLED);
        match error.code() {
            // `COMMIT` has refused events. A clock may stay wrong for good.
            SqlState::INVALID_ARGUMENT if self.scenario.has_clock_jumps() => Ok(true),
            _ if error.is_stale() || self.may_pass(error) => Ok(false),
            code => Err(format!("{error} ({code}), in {intent:?}")),
        }
    }

    /// Whether the faults of the scenario explain an error.
    fn may_pass(&self, error: &Error) -> bool {
        match error {
            Error::Unreachable(_) => true,
            Error::NotFound(_) => self.scenario.job_ttl.is_some(),
            Error::Ended(_) if self.scenario.bad_scratch.is_some() => true,
            // The nodes cancel the query of a session that was cut off.
            _ => [SqlState::LOCKED, SqlState::CANCELLED].contains(&error.code()),
        }
    }

    fn write_file(&self, intent: &Intent) -> std::io::Result<()> {
        let Intent::Run(statements) = intent else { return Ok(()) };
        let [Statement::Table(_, Action::Load(rows))] = &statements[..] else { return Ok(()) };
        let lines = String::from_iter(rows.iter().map(|(k, v)| format!("{k},{v}\n")));
        std::fs::write(self.folder.path().join(FILE), format!("k,v\n{lines}"))
    }

    /// Every second process sits at a node, and shares its caches with the others there.
    fn start_process(&mut self) -> Process {
        let Scenario { nodes, planted, .. } = self.scenario;
        let seat = self.rng.random_bool(0.5).then(|| self.rng.random_range(0..nodes));
        let shared =
            Arc::clone(self.journal.borrow_mut().caches.entry(seat).or_insert_with(|| {
                let shared = Shared::within(CACHE_BYTES);
                if planted == Some(PlantedBug::JoinEarlierRound) {
                    shared.join_earlier_rounds(&caller());
                }
                Arc::new(shared)
            }));
        Process { session: None, connection: self.machine.connect(seat), shared }
    }

    fn open_session(&mut self, process: &Process) -> Session {
        let patience = Duration::from_secs(self.rng.random_range(2..10));
        let inside = Inside::new(process.connection.clone(), caller());
        let mut port = SessionPort::new(inside.with_patience(patience));
        (port.percent_on_nodes, port.planted) = (PERCENT_ON_NODES, self.scenario.planted);
        port.hesitation = Arc::clone(&self.hesitation);
        let options = Options { data: self.folder.path().to_owned(), ..Options::default() };
        Session::new(Arc::new(port), Arc::new(OwnFiles), Arc::clone(&process.shared), options)
            .keeping(if self.rng.random_bool(0.3) { Keeping::Queries } else { Keeping::Nothing })
            .without_receipts()
    }

    /// Tells the journal which parts the tables have.
    async fn list_parts(&self) -> Result<(), String> {
        let asked_at = elapsed();
        match self.ask(CatalogRequest::LIST).await? {
            ClientResponse::Listing(list) => {
                self.journal.borrow_mut().list(asked_at, &list.objects.objects)
            }
            other => Err(format!("this is no list: {other:?}")),
        }
    }

    /// Asks for the checks, so beside the process, and until some node answers. Only an admin's list has the table of changes.
    async fn ask(&self, request: CatalogRequest) -> Result<ClientResponse, String> {
        self.machine.tell(format!("{:.300}", format!("{request:?}")));
        let inside = Inside::new(self.machine.connect(None), caller())
            .for_session(None)
            .with_patience(Duration::MAX);
        let answer =
            inside::ask(&inside, ClientRequest::Catalog(request), &[ErrorKind::Unavailable]);
        answer.await.map(|(response, _)| response).map_err(|error| error.message)
    }
}
