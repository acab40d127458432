//! The client of a session in a node, as that session sees it.
//!
//! The client has the files, and sends their batches straight to the peers. It hears of each step, and agrees to each request
//! that changes something. So if the node is lost, the client knows whether its statement may have taken effect.

pub(crate) mod failure;
pub(crate) mod step;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_dataset::Depth;
use cortado_protocol::Rules;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::Right;
use cortado_sdk::{Error, Observer, Progress, Reply};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

use self::step::Step;
use crate::listener::{Event, Listener};
use crate::lock::lock;
use crate::results::rows::{Rows, RowsHead};
use crate::shares::Share;

/// After so long without an answer, a session tells its client, which may try another node. That outlasts an election.
pub(crate) const STALL: Duration = Duration::from_secs(3);
/// How long a client has to agree to a change. The session may have reserved keys meanwhile.
const CONSENT_TIME: Duration = Duration::from_secs(10);

/// What a session may use of its node.
pub trait Permit: Send + Sync {
    /// Lets other statements run while the session waits for its client.
    fn aside<'a>(&'a self, client: Reply<'a, String>) -> Reply<'a, String>;

    /// Counts a message of so many bytes.
    ///
    /// # Errors
    /// If it is too long, or the caller has its share.
    fn admit(&self, bytes: usize) -> Result<Share, Error>;
}

/// Queues the messages for a client, and hands its replies to those who wait for them.
pub struct Client {
    /// Each message with the rows that go before it.
    queue: mpsc::UnboundedSender<(Told, Vec<Rows>)>,
    pub(crate) permit: Arc<dyn Permit>,
    /// By the numbers of their questions. A reply is JSON.
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<Result<String, Error>>>>,
    questions: AtomicU64,
    /// How long it waits for a cluster that makes no progress.
    patience: Mutex<Duration>,
    /// Whether it has been asked to upload the files of the present statement's job, which it can finish elsewhere.
    has_job: AtomicBool,
}

/// The messages of a [`Client`], in order.
pub(crate) type Queue = mpsc::UnboundedReceiver<(Told, Vec<Rows>)>;

/// What a client hears while a statement runs.
#[derive(Serialize, Deserialize)]
pub(crate) enum Told {
    Step(Step),
    /// The node has had no answer from the cluster for a while, for this reason. Another node may get one.
    Stalled(String),
    /// The reply has the same number.
    Question(u64, Question),
}

/// What only a client can do. Paths are those of its machine, and never opened by the node.
#[derive(Serialize, Deserialize)]
pub(crate) enum Question {
    Copy(String),
    Locate(Vec<String>),
    Discover(Search),
    Scan {
        root: OsString,
        plan: String,
        rules: Rules,
    },
    /// The rows of these files have been sent.
    Stage {
        files: Option<OsString>,
        views: Vec<(String, RowsHead)>,
    },
    Upload(JobSpec, OsString),
    Wait(JobSpec, OsString),
    /// May the next request change something?
    Consent,
}

/// The arguments of [`Finder::discover`](crate::Finder::discover).
#[derive(Serialize, Deserialize)]
pub(crate) struct Search {
    pub(crate) root: OsString,
    pub(crate) pattern: String,
    pub(crate) options: toml::Table,
    pub(crate) types: Vec<(String, String)>,
    pub(crate) depth: Depth,
}

impl Client {
    pub(crate) fn new(permit: Arc<dyn Permit>) -> (Arc<Self>, Queue) {
        let (queue, messages) = mpsc::unbounded_channel();
        let (waiting, questions, patience, has_job) = Default::default();
        (Arc::new(Self { queue, permit, waiting, questions, patience, has_job }), messages)
    }

    pub(crate) fn begin_call(&self, patience: Duration) {
        *lock(&self.patience) = patience;
        self.has_job.store(false, Ordering::Relaxed);
    }

    pub(crate) fn patience(&self) -> Duration {
        *lock(&self.patience)
    }

    pub(crate) fn has_job(&self) -> bool {
        self.has_job.load(Ordering::Relaxed)
    }

    /// Nobody hears it if the session has ended.
    pub(crate) fn send(&self, told: Told) {
        let _ = self.queue.send((told, Vec::new()));
    }

    /// Asks a question, after sending these rows.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        question: Question,
        rows: Vec<Rows>,
    ) -> Result<T, Error> {
        let reply = self.permit.aside(Box::pin(self.reply_to(question, rows))).await?;
        serde_json::from_str(&reply).map_err(|_| Error::unexpected())
    }

    async fn reply_to(&self, question: Question, rows: Vec<Rows>) -> Result<String, Error> {
        let number = self.questions.fetch_add(1, Ordering::Relaxed);
        let (sender, reply) = oneshot::channel();
        {
            let mut waiting = lock(&self.waiting);
            waiting.retain(|_, earlier| !earlier.is_closed());
            waiting.insert(number, sender);
        }
        self.queue.send((Told::Question(number, question), rows)).map_err(|_| gone())?;
        reply.await.map_err(|_| gone())?
    }

    /// Takes the reply to a question. Without a number it is for the oldest one.
    pub(crate) fn take_reply(&self, number: Option<u64>, reply: Result<String, Error>) {
        let mut waiting = lock(&self.waiting);
        let number = number.or_else(|| waiting.keys().next().copied());
        if let Some(asker) = number.and_then(|number| waiting.remove(&number)) {
            // It may have given the question up.
            let _ = asker.send(reply);
        }
    }

    /// Waits until the client knows that its statement may take effect.
    pub(crate) async fn consent(&self) -> Result<(), Error> {
        let reply = self.reply_to(Question::Consent, Vec::new());
        tokio::time::timeout(CONSENT_TIME, reply).await.map_err(|_| gone())?.map(drop)
    }

    /// Like [`Port::upload`](crate::Port::upload).
    pub(crate) async fn upload(&self, spec: &JobSpec, root: &Path) -> Result<(), Error> {
        self.has_job.store(true, Ordering::Relaxed);
        self.ask(Question::Upload(spec.clone(), root.into()), Vec::new()).await
    }

    /// Like [`Port::wait`](crate::Port::wait), without the state: the node does not take a client's word for that.
    pub(crate) async fn wait(&self, spec: &JobSpec, root: &Path) -> Result<(), Error> {
        self.ask::<JobStatus>(Question::Wait(spec.clone(), root.into()), Vec::new()).await.map(drop)
    }
}

impl Observer for Client {
    fn note(&self, progress: Progress<'_>) {
        Step::of_progress(&progress).into_iter().for_each(|step| self.send(Told::Step(step)));
    }
}

impl Listener for Client {
    fn tell(&self, event: Event<'_>) {
        Step::of_event(event).into_iter().for_each(|step| self.send(Told::Step(step)));
    }
}

/// Whether a statement can't simply run again once this request is sent.
pub(crate) fn takes_effect(request: &ClientRequest) -> bool {
    match request {
        ClientRequest::Catalog(CatalogRequest::Transact(transaction, _)) => transaction.is_change(),
        // The cluster commits a load by itself, and a job without tables is a stream.
        ClientRequest::Submit(_, spec) => spec.job.is_load() || spec.tables.is_empty(),
        // Only a commit makes anything of these.
        ClientRequest::Catalog(
            CatalogRequest::Abort(_) | CatalogRequest::Fate(_) | CatalogRequest::Room,
        )
        | ClientRequest::Blocks(_)
        | ClientRequest::Keep(_)
        | ClientRequest::Cancel(_) => false,
        _ => !matches!(request.right(), Right::Any | Right::Look),
    }
}

pub(crate) fn gone() -> Error {
    Error::ended("the client of the session does not answer")
}
