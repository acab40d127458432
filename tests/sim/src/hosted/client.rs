//! A hosted client as the world sees it, and as its program does.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};

use cortado_protocol::{Edge, JobId};
use futures_util::future::LocalBoxFuture;
use tokio::sync::Notify;

use super::connection::{Call, Connection};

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
        Self { program: Some(program), calls, jobs, publishers, machine, outcome }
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
