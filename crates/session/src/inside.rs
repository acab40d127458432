//! A client in the process of a node: HTTP, the PostgreSQL port and the compactor. It reaches its node without a socket.
//! The requests of its sessions outlast a change of coordinator.

pub(crate) mod replica_rights;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::{BatchHeader, JobSpec, JobStatus};
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::ambient::Reading;
pub use cortado_sdk::clock::ClockCheck;
use cortado_sdk::upload::{self, Link, Members};
use cortado_sdk::{Error, NoAnswer, requests};
use futures_util::future::BoxFuture;
use tokio::runtime::Builder;
use tokio::time::Instant;

use crate::client::{Client, STALL, Told, takes_effect};
use crate::{Observer, Options, OwnFiles, Port, Reply, Requests, Session};

/// How long a request is repeated while the cluster is not available.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long a request for a job's state waits for news. It is below the time that an answer may take.
pub const STATUS_WAIT: Duration = Duration::from_secs(1);
/// Bytes that the operators of a session without files hold before they spill.
const MEMORY: usize = 16 << 20;
/// The stack of a session's thread, which the planner uses, too.
pub const STACK_BYTES: usize = cortado_engine::STACK_BYTES + (8 << 20);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// The answer of a [`Node`], when it comes.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, ClientError>>;

/// The node in this process. An answer that does not come in time is an error of the kind
/// [`ErrorKind::Unavailable`].
pub trait Node: Send + Sync {
    /// Answers a request, with the answer's tail. An error response is returned as an error.
    fn ask(&self, caller: Caller, request: ClientRequest) -> Answer<'_, (ClientResponse, Bytes)>;

    /// Takes a batch. After an error it may still be durable.
    fn send(
        &self,
        caller: Caller,
        job: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Answer<'_, BatchOutcome>;

    /// What checks this process's clock, if that is the node's.
    fn clock_check(&self) -> Option<&ClockCheck>;
}

/// Sends requests to the node in this process, in one caller's name.
#[derive(Clone)]
pub struct Inside {
    node: Arc<dyn Node>,
    caller: Caller,
    /// See [`Requests::sender`].
    sender: Caller,
    patience: Duration,
    /// Whether it stores times of this process's clock.
    dates: bool,
    /// The client of its session, if that has one.
    client: Option<Arc<Client>>,
}

impl Inside {
    /// A client that asks as `caller`.
    #[must_use]
    pub fn new(node: Arc<dyn Node>, caller: Caller) -> Self {
        Self { node, sender: caller.clone(), caller, patience: PATIENCE, dates: true, client: None }
    }

    /// A client of the same node that asks as `caller`.
    #[must_use]
    pub fn acting_as(&self, caller: Caller) -> Self {
        let (node, client) = (Arc::clone(&self.node), self.client.clone());
        Self { node, client, sender: caller.clone(), caller, ..*self }
    }

    /// The same client for a [`Session`], which checks the rights of a caller with a name. Nothing else may use it.
    #[must_use]
    pub fn for_session(mut self, client: Option<Arc<Client>>) -> Self {
        self.client = client;
        if !self.caller.name.is_empty() {
            self.sender.role = Role::Admin;
        }
        self
    }

    /// The same client, which repeats a request for so long.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Sends a request once ([`Node::ask`]).
    pub fn ask(&self, request: ClientRequest) -> Answer<'_, (ClientResponse, Bytes)> {
        self.node.ask(self.sender.clone(), request)
    }

    /// Sends a batch once ([`Node::send`]).
    pub fn send(
        &self,
        job: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Answer<'_, BatchOutcome> {
        let sent = move || self.node.send(self.sender.clone(), job, header, payload);
        match &self.client {
            Some(client) => Box::pin(async move {
                client.consent().await?;
                sent().await
            }),
            None => sent(),
        }
    }
}

/// Sends a request until the answer is no error of a `passing` kind, or the patience is over.
pub async fn ask(
    inside: &Inside,
    request: ClientRequest,
    passing: &[ErrorKind],
) -> Result<(ClientResponse, Bytes), ClientError> {
    if let Some(client) = inside.client.as_ref().filter(|_| takes_effect(&request)) {
        client.consent().await?;
    }
    let (since, mut client) = (Instant::now(), inside.client.as_ref());
    loop {
        match inside.ask(request.clone()).await {
            Err(error) if passing.contains(&error.kind) && since.elapsed() < inside.patience() => {
                if let Some(client) = client.take_if(|_| since.elapsed() >= STALL) {
                    client.send(Told::Stalled(error.message));
                }
                tokio::time::sleep(PAUSE).await
            }
            answer => return answer,
        }
    }
}

impl Requests for Inside {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Box::pin(async { Ok(ask(self, request, &[ErrorKind::Unavailable]).await?) })
    }

    fn caller(&self) -> &Caller {
        &self.caller
    }

    fn sender(&self) -> &Caller {
        &self.sender
    }

    fn patience(&self) -> Duration {
        self.client.as_ref().map_or(self.patience, |client| client.patience())
    }

    fn check_clock(&self, reading: Reading) -> Reply<'_, ()> {
        Box::pin(async move {
            match self.node.clock_check().filter(|_| self.dates) {
                Some(check) => check.check(self, reading).await,
                None => Ok(()),
            }
        })
    }
}

impl Port for Inside {
    fn can_resume(&self) -> bool {
        self.client.is_some()
    }

    fn upload<'a>(
        &'a self,
        _: &'a Arc<JobSpec>,
        _: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        Box::pin(async { Err(Error::forbidden("this session reads no files")) })
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        _: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        Box::pin(requests::await_done(self, spec.job, STATUS_WAIT, observer))
    }
}

/// All batches of an upload go to this node.
impl upload::Port for Inside {
    fn recipients(&self) -> Reply<'_, Members> {
        Box::pin(async { Ok(Members::only(self.cluster_view().await?.answered_by)) })
    }

    fn carry(&self, link: Link) -> BoxFuture<'_, Result<(), NoAnswer>> {
        Box::pin(async move {
            let job = link.job;
            link.send_each(|batch| self.send(job, batch.header, batch.payload)).await;
            Ok(())
        })
    }
}

/// Runs a session that gets no statements of users, and blocks the thread meanwhile. Its temporary files are in `folder`.
pub fn run<T>(
    inside: Inside,
    folder: &Path,
    work: impl AsyncFnOnce(Session) -> T,
) -> io::Result<T> {
    // It only moves rows, which must go on at a node with a wrong clock.
    let inside = Inside { dates: false, ..inside };
    let options = Options { memory: MEMORY, temporary: folder.to_owned(), ..Options::default() };
    let session = Session::new(Arc::new(inside), Arc::new(OwnFiles), Arc::default(), options);
    Ok(Builder::new_current_thread().enable_time().build()?.block_on(work(session)))
}
