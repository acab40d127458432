//! Sends the batches of a job that reads a dataset of this node, until the job has ended. After a restart of
//! the node it continues: batches that have arrived are compared, and not sent again.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_dataset::{Known, Need, TableWork};
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::{BatchHeader, JobSpec, JobState, JobStatus};
use cortado_protocol::{JobId, Rules};
use tokio::task::JoinSet;

use super::disk::on_disk;
use super::folder::Dataset;
use super::reading::{Question, ReaderPool, Told};
use cortado_session::inside::Inside;

/// Batches under way.
const WINDOW: usize = 4;
/// Pause between two requests about the job, and before a batch is sent again.
const PAUSE: Duration = Duration::from_millis(300);
/// Pause between two requests that wait for news themselves.
const SHORT_PAUSE: Duration = Duration::from_millis(10);
/// Time after which a job that no node knows is considered missing.
const UNKNOWN: Duration = Duration::from_secs(60);

/// A job, and the dataset that it reads.
pub(crate) struct Sending {
    /// Sends requests to this node in the name of the job's client.
    pub(crate) inside: Inside,
    /// The folder from which the job names its files.
    pub(crate) folder: PathBuf,
    pub(crate) job: JobId,
    /// Limits the number of datasets that are read at the same time.
    pub(crate) reads: Arc<ReaderPool>,
}

/// Why no more batches are sent.
pub(crate) enum End {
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
    pub(super) async fn run(self, dataset: Dataset) {
        let job = self.job;
        let ended = async {
            self.upload().await?;
            self.follow(0).await
        };
        let error = match ended.await {
            Ok(_) | Err(End::Over) => None,
            Err(End::Unreadable(error)) => {
                tracing::warn!(%job, dataset = dataset.name, error, "a dataset can't be read: the job is cancelled");
                // The job may have ended by itself. If its coordinator is away, it ends after its time to
                // live.
                let _ = self.inside.ask(ClientRequest::Cancel(job)).await;
                Some(error)
            }
        };
        if let Err(error) = on_disk(move || dataset.end(job, error.as_deref())).await {
            tracing::error!(%job, ?error, "it can't be noted that a dataset is free again");
        }
    }

    /// Sends all batches that have not arrived, once the job has its turn.
    pub(crate) async fn upload(&self) -> Result<(), End> {
        loop {
            match self.status(0).await?.state {
                JobState::Queued { .. } => tokio::time::sleep(PAUSE).await,
                state if state.is_final() => return Ok(()),
                _ => break,
            }
        }
        let (spec, rules) = self.spec().await?;
        self.pass((&spec, rules), self.all_tables(&spec).await?).await
    }

    /// Sends the batches that the coordinator asks for again, until the job has ended. With `wait_ms` it sees the
    /// end at once, but takes one of the places for requests all the time.
    pub(crate) async fn follow(&self, wait_ms: u32) -> Result<JobStatus, End> {
        loop {
            let status = self.status(wait_ms).await?;
            if status.state.is_final() {
                return Ok(status);
            }
            let work = TableWork::missing(&status);
            let pause = if wait_ms > 0 && work.is_empty() { SHORT_PAUSE } else { PAUSE };
            if !work.is_empty() {
                let (spec, rules) = self.spec().await?;
                self.pass((&spec, rules), work).await?;
            }
            tokio::time::sleep(pause).await;
        }
    }

    async fn spec(&self) -> Result<(JobSpec, Rules), End> {
        match self.ask_with_tail(&ClientRequest::Spec(self.job)).await? {
            (ClientResponse::Spec(spec), tail) => Ok((spec, Rules::of_tail(&tail))),
            (other, _) => Err(End::Unreadable(format!("the node answered {other:?}"))),
        }
    }

    async fn status(&self, wait_ms: u32) -> Result<JobStatus, End> {
        match self.ask(&ClientRequest::Status { job: self.job, wait_ms }).await? {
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
        let _place = self.reads.permits.acquire().await.map_err(|_| End::Over)?;
        let question = Question::Batches {
            folder: self.folder.clone(),
            spec: Box::new(spec.clone()),
            rules,
            tables: work.iter().map(|work| work.table).collect(),
        };
        let by_table: HashMap<u16, TableWork> =
            work.into_iter().map(|work| (work.table, work)).collect();
        let mut told =
            self.reads.read(question).map_err(|error| End::Unreadable(error.to_string()))?;
        let mut sent = JoinSet::new();
        while let Some((message, payload)) = told.recv().await {
            match message {
                Told::Batch(header) => {
                    let Some(work) = by_table.get(&header.table) else { continue };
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
                    let Some(work) = by_table.get(&table) else { continue };
                    work.check_end(batches, &spec.tables[usize::from(table)])?;
                    if work.only.is_none() {
                        self.ask(&ClientRequest::EndTable { job: self.job, table, batches })
                            .await?;
                    }
                }
                Told::All => return Ok(()),
                Told::Failed(error) => return Err(End::Unreadable(error)),
                Told::Found => {}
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
