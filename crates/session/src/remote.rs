//! Runs the jobs of a session on a cluster. `docs/internals/protocol.md` describes the steps for stored tables.

pub(crate) mod advisory;
pub(crate) mod blocks;
pub(crate) mod catalog;
mod fetching;
mod loads;
pub(crate) mod look_ups;
pub(crate) mod snapshots;
mod transient;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::{Budget, Durability, Plan};
use cortado_protocol::catalog::Name;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::part::PartId;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::Error;
use cortado_sdk::requests::{self, status_after};
use futures_util::TryFutureExt;
use tokio::task::JoinHandle;

use self::catalog::{CatalogClient, unknown_outcome};
use crate::job::{Done, Job, Purpose};
use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::shared::Shared;
use crate::tables::Listed;
use crate::terms::{self, Terms};

/// How long a request for the state of a job waits for news.
const STATUS_WAIT: Duration = Duration::from_millis(500);

/// A cluster, and what the present statement knows of it.
pub(crate) struct Remote {
    pub(crate) port: Arc<dyn Port>,
    /// The folder for results.
    temporary: PathBuf,
    pub(crate) catalog: CatalogClient,
    pub(crate) shared: Arc<Shared>,
    terms: Option<Terms>,
    /// The streams. A statement lists them once.
    names: Option<Arc<[Name]>>,
    /// A submission under way. It goes on if the statement is given up, so that its job can be cancelled.
    submission: Option<JoinHandle<Result<JobStatus, Error>>>,
    /// The job that is submitted, and has not ended.
    running: Option<JobId>,
    /// A job that a lost session has begun for the present statement.
    pub(crate) adopted: Option<JobId>,
}

impl Remote {
    pub(crate) fn new(port: Arc<dyn Port>, shared: Arc<Shared>, temporary: PathBuf) -> Self {
        let catalog = CatalogClient::new(Arc::clone(&port), Arc::clone(&shared));
        let (terms, names, submission, running, adopted) = Default::default();
        Self { port, temporary, catalog, shared, terms, names, submission, running, adopted }
    }

    /// The same cluster, for another transaction.
    pub(crate) fn sibling(&self) -> Self {
        let mut new =
            Self::new(Arc::clone(&self.port), Arc::clone(&self.shared), self.temporary.clone());
        (new.terms, new.catalog.lock_timeout) = (self.terms, self.catalog.lock_timeout);
        new
    }

    /// Forgets what an earlier statement has seen.
    pub(crate) fn begin_statement(&mut self) {
        (self.submission, self.running) = (None, None);
        self.forget_streams();
    }

    /// Makes the next [`Remote::names`] new ones.
    pub(crate) fn forget_streams(&mut self) {
        self.names = None;
    }

    pub(crate) async fn names(&mut self) -> Result<Arc<[Name]>, Error> {
        if self.names.is_none() {
            self.names = Some(self.catalog.list().await?.names);
        }
        Ok(self.names.clone().unwrap_or_default())
    }

    pub(crate) fn learn(&mut self, names: Arc<[Name]>) {
        self.names = Some(names);
    }

    pub(crate) async fn terms(&mut self) -> Result<Terms, Error> {
        if let Some(terms) = self.terms.or_else(|| self.shared.terms()) {
            return Ok(*self.terms.insert(terms));
        }
        let view = self.port.formed_view().await?;
        let durability = Durability { replicas: view.replicas, min_copies: view.min_copies };
        let terms = Terms { slots: view.slots, durability };
        self.shared.set_terms(terms);
        Ok(*self.terms.insert(terms))
    }

    /// The objects that the caller may see, for a new transaction.
    pub(crate) async fn begin(&mut self) -> Result<Listed, Error> {
        self.terms().await?;
        let listed = self.catalog.list().await?;
        Ok(self.begin_at(listed))
    }

    fn begin_at(&mut self, listed: Listed) -> Listed {
        self.learn(Arc::clone(&listed.names));
        self.catalog.begin_lease(listed.version);
        listed
    }

    /// Runs a job to its end, and fetches its result.
    pub(crate) async fn run(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        if let Purpose::Transient { keeps, is_profiled } = purpose {
            return self.query(job, keeps, is_profiled, listener).await;
        }
        let spec = self.start(job, purpose, listener).await?;
        let ended = match &job.client {
            Some(client) => {
                let status = requests::await_done(&*self.port, spec.job, STATUS_WAIT, &());
                client.wait(&spec, &job.root).and_then(|()| status).await
            }
            None => self.port.wait(&spec, &job.root, listener).await,
        };
        let status = self.settle(job, ended, listener).await?;
        let fetched = fetching::fetch(&self.port, &status, &self.temporary).await;
        let done = self.settle(job, fetched, listener).await?;
        self.running = None;
        Ok(done)
    }

    /// Submits a job and uploads its files.
    pub(crate) async fn start(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Arc<JobSpec>, Error> {
        let spec = Arc::new(match purpose {
            Purpose::Query | Purpose::Transient { .. } => match job.prepared.plan.write() {
                Some(write) => self.submit_write(job, write.writer.job()).await?,
                None => match self.adopt(job).await? {
                    Some(spec) => spec,
                    None => self.submit(job, terms::new_job_id()).await?,
                },
            },
            Purpose::Create => self.submit_head(job).await?,
            Purpose::Insert { version } => {
                self.submit_write(job, new_load_id(version, false)).await?
            }
        });
        if !job.is_veiled && self.adopted != Some(spec.job) {
            listener.tell(Event::Submitted(spec.job));
        }
        if !job.prepared.plan.tables().is_empty() {
            let sent = match &job.client {
                Some(client) => client.upload(&spec, &job.root).await,
                None => self.port.upload(&spec, &job.root, listener).await,
            };
            self.settle(job, sent, listener).await?;
        }
        Ok(spec)
    }

    /// Goes on with the adopted job, if that is the caller's own, and the same as this one.
    async fn adopt(&mut self, job: &Job) -> Result<Option<JobSpec>, Error> {
        let Some(id) = self.adopted.filter(|_| !job.is_veiled) else { return Ok(None) };
        let owner = self.port.caller().name.clone();
        let spec = JobSpec { owner, ..job.spec(id, self.terms().await?.slots) };
        let is_same = requests::spec(&*self.port, id).await.is_ok_and(|begun| begun == spec);
        self.running = is_same.then_some(id);
        Ok(is_same.then_some(spec))
    }

    async fn submit(&mut self, job: &Job, id: JobId) -> Result<JobSpec, Error> {
        let spec = job.spec(id, self.terms().await?.slots);
        let request = ClientRequest::Submit(Rules::NEWEST, spec.clone());
        let port = Arc::clone(&self.port);
        let submission = tokio::spawn(async move { status_after(&*port, request).await });
        let submitted = self.submission.insert(submission).await;
        self.submission = None;
        submitted.map_err(|error| Error::unreachable(error.to_string()))??;
        self.shared.running.submitted(self.catalog.session, id);
        self.running = Some(id);
        Ok(spec)
    }

    /// The plan and the result of a job that is done.
    pub(crate) async fn result_of(&self, job: JobId) -> Result<(Plan, Done), Error> {
        let spec = requests::spec(&*self.port, job).await?;
        let plan = Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED).map_err(|error| {
            Error::incomplete(format!("the plan of job {job} can't be read: {error}"))
        })?;
        let status = status_after(&*self.port, ClientRequest::Status { job, wait_ms: 0 }).await?;
        Ok((plan, fetching::fetch(&self.port, &status, &self.temporary).await?))
    }

    /// After an error, says how the running job can be continued, or cancels it if it can't be.
    async fn settle<T>(
        &mut self,
        job: &Job,
        step: Result<T, Error>,
        listener: &dyn Listener,
    ) -> Result<T, Error> {
        match (&step, self.running) {
            (Ok(_), _) | (_, None) => {}
            (Err(Error::Ended(_) | Error::NotFound(_)), Some(id)) => {
                self.running = None;
                self.check_not_overtaken(id).await?;
            }
            (Err(Error::Unreachable(_)), Some(id)) => {
                if job.staging.is_none() {
                    listener.tell(Event::Left { job: id, data: &job.root });
                }
            }
            // The first error says more than a failed cancellation, after which the job expires.
            (Err(_), _) => drop(self.cancel().await),
        }
        step
    }

    /// Cancels the job of a statement that was given up, and returns its state.
    pub(crate) async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        if std::mem::take(&mut self.catalog.has_sent) {
            return Err(unknown_outcome("the commit was under way"));
        }
        self.cancel_job().await
    }

    async fn cancel_job(&mut self) -> Result<Option<JobStatus>, Error> {
        if let Some(submission) = self.submission.take()
            && let Ok(Ok(status)) = submission.await
        {
            self.running = Some(status.job);
        }
        let Some(job) = self.running.take() else { return Ok(None) };
        match status_after(&*self.port, ClientRequest::Cancel(job)).await {
            Ok(_) if job.keeps_nothing() => Ok(None),
            Err(Error::NotFound(_)) if job.is_query() => Ok(None),
            status => status.map(Some),
        }
    }

    /// The rows and the milliseconds of each stage of a job; none if its coordinator has changed.
    pub(crate) async fn profile(&self, job: JobId) -> Result<Vec<(u64, Option<u64>)>, Error> {
        match self.port.ask(ClientRequest::Profile(job)).await? {
            (ClientResponse::Profile(stages), _) => {
                Ok(stages.iter().map(|stage| (stage.rows, Some(stage.millis))).collect())
            }
            _ => Err(Error::unexpected()),
        }
    }
}

fn new_load_id(version: u64, creates: bool) -> JobId {
    PartId { version, creates, random: terms::random(), ..PartId::default() }.job()
}
