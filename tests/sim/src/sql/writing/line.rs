//! The way from a writer's script to the world: one call at a time.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::PlantedBug;
use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::{CatalogRequest, Lease};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use rand::RngExt;
use rand::rngs::StdRng;

use super::caches::Caches;
use super::journal::Journal;
use crate::data::Dataset;

/// Why an attempt does not go on.
#[derive(Debug)]
pub(super) enum Stop {
    /// What it has read has changed or is gone, or its job is.
    Stale,
    KeyTaken,
    /// Its process has died.
    Died,
    /// The cluster has done what it must not.
    Wrong(String),
}

impl Stop {
    /// What an error of the engine or of a node means.
    pub(super) fn of(error: impl ToString) -> Self {
        let message = error.to_string();
        match SqlState::of_message(&message) {
            Some(SqlState::SERIALIZATION) => Self::Stale,
            Some(SqlState::UNIQUE) => Self::KeyTaken,
            _ => Self::Wrong(message),
        }
    }

    pub(super) fn unexpected(response: &ClientResponse) -> Self {
        Self::Wrong(format!("unexpected answer {response:?}"))
    }
}

impl From<cortado_sdk::Error> for Stop {
    fn from(error: cortado_sdk::Error) -> Self {
        Self::of(error)
    }
}

/// What a script waits for.
pub(super) enum Call {
    /// The request is repeated until a node answers it.
    Ask(ClientRequest),
    /// The reply has the first file of the job's result.
    Run(Dataset),
    Rest(Duration),
}

pub(super) type Reply = Result<(ClientResponse, Bytes), Stop>;

/// What a script and its [`Writer`](super::Writer) share.
pub(super) struct Line {
    pub(super) now: Cell<Duration>,
    pub(super) call: Cell<Option<Call>>,
    pub(super) reply: Cell<Option<Reply>>,
    pauses: Cell<bool>,
    /// It is renewed beside the calls.
    pub(super) lease: Cell<Option<Lease>>,
    pub(super) rng: RefCell<StdRng>,
    pub(super) journal: Rc<RefCell<Journal>>,
    pub(super) caches: Rc<Caches>,
}

impl Line {
    pub(super) fn new(
        rng: StdRng,
        journal: Rc<RefCell<Journal>>,
        planted: Option<PlantedBug>,
    ) -> Self {
        let caches = Rc::clone(
            journal.borrow_mut().caches.get_or_insert_with(|| Rc::new(Caches::new(planted))),
        );
        let (now, call, reply, pauses, lease) = Default::default();
        Self { now, call, reply, pauses, lease, rng: rng.into(), journal, caches }
    }

    pub(super) async fn call(&self, call: Call) -> Reply {
        self.call.set(Some(call));
        std::future::poll_fn(|_| self.reply.take().map_or(Poll::Pending, Poll::Ready)).await
    }

    pub(super) async fn catalog(&self, request: CatalogRequest) -> Result<ClientResponse, Stop> {
        Ok(self.call(Call::Ask(ClientRequest::Catalog(request))).await?.0)
    }

    /// Waits for at most so long.
    pub(super) async fn rest(&self, longest: Duration) -> Result<(), Stop> {
        let time = longest.mul_f64(self.rng.borrow_mut().random());
        self.call(Call::Rest(time)).await.map(drop)
    }

    /// A rest that may be dropped. [`Line::end_pause`] takes its reply.
    pub(super) async fn pause(&self, longest: Duration) {
        self.call.set(Some(Call::Rest(longest.mul_f64(self.rng.borrow_mut().random()))));
        self.pauses.set(true);
        std::future::poll_fn(|_| if self.pauses.get() { Poll::Pending } else { Poll::Ready(()) })
            .await;
    }

    pub(super) fn end_pause(&self) -> Result<(), Stop> {
        if self.pauses.take() { self.reply.take().transpose().map(drop) } else { Ok(()) }
    }

    pub(super) fn random(&self) -> u64 {
        self.rng.borrow_mut().random()
    }

    pub(super) fn chance(&self, share: f64) -> bool {
        self.rng.borrow_mut().random_bool(share)
    }
}
