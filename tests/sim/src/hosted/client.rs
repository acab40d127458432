//! A hosted client as the world sees it, and as its program does.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{Edge, JobId};
use cortado_sdk::Error;
use futures_util::future::LocalBoxFuture;
use tokio::sync::Notify;

use super::connection::{Call, Connection, Message, Returned};

/// The pause between two processes.
const RESTART: Duration = Duration::from_millis(200);

/// The name of all clients of a job or a stream.
pub(crate) fn owner_of(job: JobId) -> Caller {
    Caller::new(format!("owner of {job}"), Role::Client)
}

/// Sees the calls of one client, for the checks. An error fails the run.
pub(crate) trait Witness {
    fn sent(&mut self, _message: &Message) -> Result<(), String> {
        Ok(())
    }

    fn answered(
        &mut self,
        now: Duration,
        message: &Message,
        returned: &Returned,
    ) -> Result<(), String>;

    /// Whether no call leaves the client now.
    fn rests(&self, _now: Duration) -> bool {
        false
    }
}

/// What a program has of the world. It runs one process after the other.
#[derive(Clone)]
pub(crate) struct Machine {
    calls: Sender<Call>,
    death: Rc<Notify>,
    doing: Rc<RefCell<String>>,
}

impl Machine {
    /// The connection of a new process; see [`Call::seat`].
    pub(crate) fn connect(&self, seat: Option<usize>) -> Arc<Connection> {
        Arc::new(Connection::new(self.calls.clone(), seat))
    }

    /// Does some work, unless the process dies at one of its awaits.
    pub(crate) async fn while_alive<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.death.notified() => None,
            done = work => Some(done),
        }
    }

    /// Starts a process again whenever it dies, can't reach the cluster, or has an error that may pass.
    pub(crate) async fn insist<T, F: Future<Output = Result<T, Error>>>(
        &self,
        doing: &str,
        may_pass: impl Fn(&Error) -> bool,
        process: impl Fn() -> F,
    ) -> Result<T, Error> {
        self.tell(doing.to_owned());
        loop {
            match self.while_alive(Box::pin(process())).await {
                None => self.tell(format!("{doing}, after its death")),
                Some(Err(error)) if matches!(error, Error::Unreachable(_)) || may_pass(&error) => {
                    self.tell(format!("{doing}, after: {error}"));
                }
                Some(outcome) => return outcome,
            }
            tokio::time::sleep(RESTART).await;
        }
    }

    /// Says what the program does, for the trace and for a failing run's report.
    pub(crate) fn tell(&self, doing: String) {
        tracing::trace!("{doing}");
        self.doing.replace(doing);
    }
}

/// A client whose program runs on the [`Host`](super::Host).
pub(crate) struct Hosted {
    /// Until it begins.
    pub(crate) program: Option<LocalBoxFuture<'static, ()>>,
    pub(crate) calls: Receiver<Call>,
    /// The jobs that it has tried to submit.
    pub(crate) jobs: Vec<JobId>,
    /// The publishers that it has tried to open.
    pub(crate) publishers: BTreeSet<Edge>,
    /// Without one, it is a writer: the journal sees its calls, and they may be bad.
    pub(crate) witness: Option<Box<dyn Witness>>,
    machine: Machine,
    outcome: Rc<OnceCell<Result<(), String>>>,
}

impl Hosted {
    pub(crate) fn new(program: impl AsyncFnOnce(Machine) -> Result<(), String> + 'static) -> Self {
        let ((sender, calls), outcome) = (mpsc::channel(), Rc::new(OnceCell::new()));
        let machine = Machine { calls: sender, death: Rc::default(), doing: Rc::default() };
        let (own, ended) = (machine.clone(), Rc::clone(&outcome));
        let program = Box::pin(async move { drop(ended.set(program(own).await)) });
        let (jobs, publishers) = Default::default();
        Self { program: Some(program), calls, jobs, publishers, witness: None, machine, outcome }
    }

    pub(crate) fn watched_by(self, witness: impl Witness + 'static) -> Self {
        Self { witness: Some(Box::new(witness)), ..self }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.outcome.get().is_some()
    }

    pub(crate) fn failure(&self) -> Option<&str> {
        Some(self.outcome.get()?.as_ref().err()?)
    }

    pub(crate) fn describe(&self) -> String {
        if self.is_over() { "over".to_owned() } else { self.machine.doing.borrow().clone() }
    }

    /// Ends its process; returns whether it has one.
    pub(crate) fn kill(&self) -> bool {
        let runs = self.program.is_none() && !self.is_over();
        if runs {
            self.machine.death.notify_one();
        }
        runs
    }
}
