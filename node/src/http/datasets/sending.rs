//! Sends the batches of a job that reads a dataset of this node, until the job has ended. After a restart of
//! the node it continues: batches that have arrived are compared, and not sent again.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_dataset::{Known, Need, TableWork};
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::{BatchHeader, JobSpec, JobState, JobStatus};
use cortado_protocol::{JobId, Rules};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::disk::on_disk;
use super::folder::Dataset;
use crate::network::clients::Inside;
use crate::reading::{self, Question, Told};

/// Batches under way.
const WINDOW: usize = 4;
/// Pause between two requests about the job, and before a batch is sent again.
const PAUSE: Duration = Duration::from_millis(300);
/// Time after which a job that no node knows is considered missing.
const UNKNOWN: Duration = Duration::from_secs(60);

/// A job, and the dataset that it reads.
pub(super) struct Sending {
    /// Sends requests to this node in the name of the job's client.
    pub(super) inside: Inside,
    pub(super) dataset: Dataset,
    pub(super) job: JobId,
    /// Limits the number of datasets that are read at the same time.
    pub(super) reads: Arc<Semaphore>,
}

/// Why no more batches are sent.
enum End {
    /// The job has ended, or is gone.
    Over,
    /// The dataset can't be read, or not as the job says.
    Unreadable(String),
}

impl From<cortado_dataset::Error> for End {
    fn from(error: cortado_dataset::Error) -> Self {
        Self::Unreadable(error.to_string())
    }
}

impl Sending {
    /// Sends the batches, and notes the outcome in the dataset.
    pub(super) async fn run(self) {
        let job = self.job;
        let error = match self.send().await {
            Ok(()) | Err(End::Over) => None,
            Err(End::Unreadable(error)) => {
                tracing::warn!(%job, dataset = self.dataset.name, error, "a dataset can't be read: the job is cancelled");
                // The job may have ended by itself. If its coordinator is away, it ends after its time to
                // live.
                let _ = self.inside.ask(ClientRequest::Cancel(job)).await;
                Some(error)
            }
        };
        let dataset = self.dataset;
        if let Err(error) = on_disk(move || dataset.end(job, error.as_deref())).await {
            tracing::error!(%job, ?error, "it can't be noted that a dataset is free again");
        }
    }

    async fn send(&self) -> Result<(), End> {
        let (spec, rules) = match self.ask_with_tail(&ClientRequest::Spec(self.job)).await? {
            (ClientResponse::Spec(spec), tail) => (spec, Rules::of_tail(&tail)),
            (other, _) => return Err(End::Unreadable(format!("the node answered {other:?}"))),
        };
        let mut begun = false;
        loop {
            let status = self.status().await?;
            if status.state.is_final() {
                return Ok(());
            }
            let work = match (&status.state, begun) {
                (JobState::Queued { .. }, _) => Vec::new(),
                (_, false) => self.all_tables(&spec).await?,
                (_, true) => TableWork::missing(&status),
            };
            if !work.is_empty() {
                self.pass((&spec, rules), work).await?;
                begun = true;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn status(&self) -> Result<JobStatus, End> {
        match self.ask(&ClientRequest::Status { job: self.job, wait_ms: 0 }).await? {
            ClientResponse::Status(status) => Ok(status),
            other => Err(End::Unreadable(format!("the node answered {other:?}"))),
        }
    }

    async fn ask(&self, request: &ClientRequest) -> Result<ClientResponse, End> {
        Ok(self.ask_with_tail(request).await?.0)
    }

    /// Repeats a request until there is an answer.
    async fn ask_with_tail(&self, request: &ClientRequest) -> Result<(ClientResponse, Bytes), End> {
        let since = Instant::now();
        loop {
            match self.inside.ask(request.clone()).await {
                Ok(answer) => return Ok(answer),
                Err(ClientError { kind: ErrorKind::Unavailable, .. }) => {}
                // After a restart this node learns of jobs from others.
                Err(ClientError { kind: ErrorKind::NotFound, .. }) if since.elapsed() < UNKNOWN => {
                }
                Err(ClientError { kind: ErrorKind::NotFound | ErrorKind::Ended, .. }) => {
                    return Err(End::Over);
                }
                Err(error) => return Err(End::Unreadable(error.message)),
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn all_tables(&self, spec: &JobSpec) -> Result<Vec<TableWork>, End> {
        let mut all = Vec::new();
        for table in 0..spec.tables.len() as u16 {
            let (mut known, mut from) = (Known::new(), Some(0));
            while let Some(number) = from {
                let request = ClientRequest::Coverage { job: self.job, table, from: number };
                let ClientResponse::Coverage(there) = self.ask(&request).await? else {
                    return Err(End::Unreadable("the node answered something else".to_owned()));
                };
                known.extend(there.batches);
                from = there.next.filter(|next| *next > number);
            }
            all.push(TableWork::remaining(table, known));
        }
        Ok(all)
    }

    /// Reads tables once, and sends the wanted batches.
    async fn pass(
        &self,
        (spec, rules): (&JobSpec, Rules),
        work: Vec<TableWork>,
    ) -> Result<(), End> {
        let _place = self.reads.acquire().await.map_err(|_| End::Over)?;
        let question = Question::Batches {
            folder: self.dataset.path.clone(),
            spec: Box::new(spec.clone()),
            rules,
            tables: work.iter().map(|work| work.table).collect(),
        };
        let of: HashMap<u16, TableWork> = work.into_iter().map(|work| (work.table, work)).collect();
        let mut told =
            reading::read(question).map_err(|error| End::Unreadable(error.to_string()))?;
        let mut sent = JoinSet::new();
        while let Some((message, payload)) = told.recv().await {
            match message {
                Told::Batch(header) => {
                    let Some(work) = of.get(&header.table) else { continue };
                    let files = &spec.tables[usize::from(header.table)];
                    if work.need(&header, files)? != Need::Send {
                        continue;
                    }
                    while sent.len() >= WINDOW {
                        take(sent.join_next().await)?;
                    }
                    let (inside, job) = (self.inside.clone(), self.job);
                    sent.spawn(async move { send(&inside, job, header, payload).await });
                }
                Told::End { table, batches } => {
                    while !sent.is_empty() {
                        take(sent.join_next().await)?;
                    }
                    let Some(work) = of.get(&table) else { continue };
                    work.check_end(batches, &spec.tables[usize::from(table)])?;
                    if work.only.is_none() {
                        self.ask(&ClientRequest::EndTable { job: self.job, table, batches })
                            .await?;
                    }
                }
                Told::All => return Ok(()),
                Told::Failed(error) => return Err(End::Unreadable(error)),
                Told::Files => {}
            }
        }
        Err(End::Unreadable("the files could not be read to their end".to_owned()))
    }
}

/// The outcome of a batch.
fn take(sent: Option<Result<Result<(), End>, tokio::task::JoinError>>) -> Result<(), End> {
    match sent {
        None => Ok(()),
        Some(Ok(sent)) => sent,
        Some(Err(error)) => Err(End::Unreadable(error.to_string())),
    }
}

/// Sends a batch until it is durable.
async fn send(inside: &Inside, job: JobId, header: BatchHeader, payload: Bytes) -> Result<(), End> {
    loop {
        let error = match inside.send(job, header.clone(), payload.clone()).await {
            Ok(BatchOutcome::Durable { .. }) => return Ok(()),
            Ok(BatchOutcome::Retry { .. }) => None,
            Ok(BatchOutcome::Refused(error)) | Err(error) => Some(error),
        };
        match error {
            None | Some(ClientError { kind: ErrorKind::Unavailable, .. }) => {}
            Some(ClientError { kind: ErrorKind::Ended, .. }) => return Err(End::Over),
            Some(error) => return Err(End::Unreadable(error.message)),
        }
        tokio::time::sleep(PAUSE).await;
    }
}
