//! Runs the jobs of a session on a cluster. `docs/protocol.md` describes the steps for stored tables.

mod tables;

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::StoredTable;
use cortado_protocol::client::{ClientRequest, ClientResponse, StageProfile};
use cortado_protocol::job::{JobSpec, JobState, JobStatus, ResultFile};
use cortado_protocol::table::{LoadId, TableState};
use cortado_protocol::{JobId, Rules};
use tempfile::NamedTempFile;
use tokio::task::JoinHandle;

use self::tables::Descriptions;
use super::job::{Done, Job, Purpose};
use super::listener::{Event, Listener};
use super::rows::{no_temporary, temporary_file};
use crate::cluster::unexpected;
use crate::result::{self, RECEIPT, Sink};
use crate::status::status_after;
use crate::{Cluster, Error, Progress, job, rules, verify};

/// Time between two looks at the stages of a long query.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A cluster, and what the present statement knows of it.
pub(super) struct Remote {
    cluster: Arc<Cluster>,
    descriptions: Descriptions,
    /// The slots and the rules of a new job.
    terms: Option<(u8, Rules)>,
    /// The tables. A statement lists them once, so it sees all of them at one moment.
    states: Option<Vec<TableState>>,
    /// A submission under way. It goes on if the statement is given up, so that its job can be cancelled.
    submission: Option<JoinHandle<Result<JobStatus, Error>>>,
    /// The job that is submitted, and has not ended.
    running: Option<JobId>,
}

impl Remote {
    pub(super) fn new(cluster: Arc<Cluster>) -> Self {
        let (descriptions, terms, states, submission, running) = Default::default();
        Self { cluster, descriptions, terms, states, submission, running }
    }

    /// Forgets what an earlier statement has seen.
    pub(super) fn begin_statement(&mut self) {
        (self.states, self.submission, self.running) = (None, None, None);
    }

    async fn terms(&mut self) -> Result<(u8, Rules), Error> {
        if let Some(terms) = self.terms {
            return Ok(terms);
        }
        let (view, rules) = rules::for_new_work(&self.cluster).await?;
        rules::check_sql(rules)?;
        Ok(*self.terms.insert((view.slots, rules)))
    }

    async fn states(&mut self) -> Result<&[TableState], Error> {
        if self.states.is_none() {
            self.terms().await?;
            self.states = Some(tables::list(&self.cluster).await?);
        }
        Ok(self.states.as_deref().unwrap_or_default())
    }

    async fn state(&mut self, name: &str) -> Result<Option<TableState>, Error> {
        Ok(self.states().await?.iter().find(|state| state.name == name).cloned())
    }

    pub(super) async fn table_names(&mut self) -> Result<Vec<String>, Error> {
        let states = self.states().await?.iter().filter(|state| state.exists());
        Ok(states.map(|state| state.name.clone()).collect())
    }

    pub(super) async fn table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
        let Some(state) = self.state(name).await? else { return Ok(None) };
        self.descriptions.of(&self.cluster, &state).await
    }

    /// Deletes a table, or the beginning of one. Returns whether there was any.
    pub(super) async fn drop_table(
        &mut self,
        name: &str,
        listener: &dyn Listener,
    ) -> Result<bool, Error> {
        let Some(state) = self.state(name).await? else { return Ok(false) };
        let has_ended = state.head.state.is_final();
        tables::delete(&self.cluster, state.head.job, has_ended).await?;
        if let Err(error) = tables::delete_rest(&self.cluster, &state).await {
            let warning = format!("some space of the table is freed only later: {error}");
            listener.tell(Event::Warning(&warning));
        }
        Ok(state.exists() || !has_ended)
    }

    /// Submits a job and uploads its files.
    pub(super) async fn start(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Arc<JobSpec>, Error> {
        let spec = Arc::new(match purpose {
            Purpose::Query => self.submit(job, job::new_job_id()).await?,
            Purpose::Create => self.submit_head(job).await?,
            Purpose::Insert(head) => self.submit(job, new_load_id(head)).await?,
        });
        listener.tell(Event::Submitted(spec.job));
        if !job.prepared.plan.tables().is_empty() {
            let sent = job::send_missing(&self.cluster, &spec, &job.root, listener).await;
            self.settle(job, sent, listener).await?;
        }
        Ok(spec)
    }

    async fn submit(&mut self, job: &Job, id: JobId) -> Result<JobSpec, Error> {
        let (slots, rules) = self.terms().await?;
        let spec = job.spec(id, slots);
        let request = ClientRequest::submit(rules, spec.clone());
        let cluster = Arc::clone(&self.cluster);
        let submission = tokio::spawn(async move { status_after(&cluster, &request).await });
        let submitted = self.submission.insert(submission).await;
        self.submission = None;
        submitted.map_err(|error| Error::Unreachable(error.to_string()))??;
        self.running = Some(id);
        Ok(spec)
    }

    /// Submits the load that creates a table. If the same load was begun before, this continues it.
    async fn submit_head(&mut self, job: &Job) -> Result<JobSpec, Error> {
        let name = job.prepared.plan.name();
        let begun = self.state(name).await?.map(|state| state.head);
        if let Some(failed) = &begun
            && matches!(failed.state, JobState::Failed { .. } | JobState::Cancelled)
        {
            tables::delete(&self.cluster, failed.job, true).await?;
        }
        let first = begun.and_then(|head| LoadId::of(head.job)).map_or(0, |id| id.generation);
        for generation in first..=u16::MAX {
            let head = LoadId::new(name, generation, 0).job();
            match self.submit(job, head).await {
                // The table of this generation was dropped.
                Err(Error::NotFound(_)) => {}
                Err(Error::BadInput(why)) => return Err(self.why_taken(name, head, why).await),
                submitted => return submitted,
            }
        }
        let message = format!("the name '{name}' was used {} times: choose another one", u16::MAX);
        Err(Error::BadInput(message))
    }

    /// Explains why the head of a table was refused.
    async fn why_taken(&self, name: &str, head: JobId, refusal: String) -> Error {
        Error::BadInput(match job::status(&self.cluster, head, Duration::ZERO).await {
            Ok(status) if status.state == JobState::Done => format!("the table '{name}' exists"),
            Ok(_) => format!(
                "the job {head} has begun to create the table '{name}' from other files or with another query; \
                 `cortado resume {head} --data DIR` continues it, and `DROP TABLE {name}` gives it up"
            ),
            Err(Error::BadInput(_)) => {
                format!("another client has a table with the name '{name}': choose another name")
            }
            Err(_) => refusal,
        })
    }

    /// Waits for the end of a job that was started, and fetches its result.
    pub(super) async fn finish(
        &mut self,
        job: &Job,
        spec: &Arc<JobSpec>,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        let ended = tokio::select! {
            ended = job::wait(&self.cluster, spec, &job.root, listener) => ended,
            never = watch(&self.cluster, spec.job, listener) => match never {},
        };
        let finished = result::finished(&self.settle(job, ended, listener).await?)?;
        let mut report = OnlyReport { file: temporary_file()?, rows: 0, is_open: false };
        let fetched = result::fetch(&self.cluster, spec.job, &finished, &mut report).await;
        let receipt = verify::parse_receipt(&self.settle(job, fetched, listener).await?)?;
        self.running = None;
        let OnlyReport { file, rows, .. } = report;
        Ok(Done { job: Some(spec.job), receipt, file, rows, rows_by_stage: Vec::new() })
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
            (Err(Error::Ended(_) | Error::NotFound(_)), _) => self.running = None,
            (Err(Error::Unreachable(_)), Some(id)) => {
                listener.tell(Event::Left { job: id, data: &job.root });
            }
            // The first error says more than a failed cancellation, after which the job expires.
            (Err(_), _) => drop(self.cancel().await),
        }
        step
    }

    /// Whether the present statement leaves a job that has not ended.
    pub(super) fn has_running_job(&self) -> bool {
        self.running.is_some()
    }

    /// Cancels the job of a statement that was given up, and returns its state.
    pub(super) async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        if let Some(submission) = self.submission.take()
            && let Ok(Ok(status)) = submission.await
        {
            self.running = Some(status.job);
        }
        let Some(job) = self.running.take() else { return Ok(None) };
        job::cancel(&self.cluster, job).await.map(Some)
    }

    pub(super) async fn profile(&self, job: JobId) -> Result<Vec<StageProfile>, Error> {
        match self.cluster.request(&ClientRequest::Profile(job)).await? {
            (ClientResponse::Profile(stages), _) => Ok(stages),
            (other, _) => Err(unexpected(&other)),
        }
    }
}

/// The id of another load of a table.
fn new_load_id(head: JobId) -> JobId {
    // The last 32 bits of a new id are random.
    let number = (job::new_job_id().0 as u32).max(1);
    LoadId::of(head).map_or(head, |head| LoadId { number, ..head }.job())
}

/// Reports the progress of a job's stages, for which nodes do not wake a waiting client.
async fn watch(cluster: &Cluster, job: JobId, listener: &dyn Listener) -> std::convert::Infallible {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Ok(status) = job::status(cluster, job, Duration::ZERO).await {
            listener.note(Progress::Status(&status));
        }
    }
}

/// Keeps the file of a result that has one besides the receipt.
struct OnlyReport {
    file: NamedTempFile,
    rows: u64,
    is_open: bool,
}

impl Sink for OnlyReport {
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error> {
        self.is_open = file.name != RECEIPT;
        self.rows += file.rows;
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if self.is_open { self.file.write_all(bytes).map_err(no_temporary) } else { Ok(()) }
    }
}
