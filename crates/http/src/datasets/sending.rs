//! Uploads the batches of a job that reads a dataset of this node, until the job has ended. After a restart of
//! the node it continues: batches that have arrived are compared, and not sent again.

use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::Batch;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::{JobId, Rules};
use cortado_sdk::upload::{Polling, Read, Reads, Source, Uploader};
use cortado_sdk::{Error, Reply, requests};
use cortado_session::inside::{self, Inside};
use futures_util::StreamExt;

use super::disk::on_disk;
use super::folder::Dataset;
use super::reading::{Question, ReaderPool, Told};

/// Batches that are read and not yet durable.
const WINDOW: usize = 4;
/// Pause between two requests about a job for which no caller waits, and before an upload begins again.
const PAUSE: Duration = Duration::from_millis(300);
/// Time after which a job that no node knows is considered missing.
const UNKNOWN: Duration = Duration::from_secs(60);

/// A job, and the dataset that it reads.
pub(crate) struct Sending {
    /// Sends requests to this node in the name of the job's client.
    inside: Inside,
    job: JobId,
    /// The folder from which the job names its files.
    folder: PathBuf,
    reads: Arc<ReaderPool>,
}

impl Sending {
    pub(crate) fn new(
        inside: Inside,
        job: JobId,
        folder: PathBuf,
        reads: &Arc<ReaderPool>,
    ) -> Self {
        Self { inside: inside.with_patience(UNKNOWN), job, folder, reads: Arc::clone(reads) }
    }

    /// Sends the batches, and notes the outcome in the dataset.
    pub(super) async fn run(self, dataset: Dataset) {
        let job = self.job;
        let error = match self.complete().await {
            Ok(()) | Err(Error::Ended(_) | Error::NotFound(_)) => None,
            Err(error) => {
                tracing::warn!(%job, dataset = dataset.name, %error, "a dataset can't be read: the job is cancelled");
                // The job may have ended by itself. If its coordinator is away, it ends after its time to
                // live.
                let _ = self.inside.ask(ClientRequest::Cancel(job)).await;
                Some(error.to_string())
            }
        };
        if let Err(error) = on_disk(move || dataset.end(job, error.as_deref())).await {
            tracing::error!(%job, ?error, "it can't be noted that a dataset is free again");
        }
    }

    async fn complete(&self) -> Result<(), Error> {
        let spec = persist(|| self.spec()).await?;
        let status = persist(|| requests::state(&self.inside, self.job)).await?;
        if status.is_some_and(|state| state.is_final()) {
            return Ok(());
        }
        self.upload(&spec).await?;
        // A request that waits would take one of the node's places for as long as the job runs.
        self.wait(&spec, Polling { wait: Duration::ZERO, every: PAUSE }).await.map(drop)
    }

    async fn spec(&self) -> Result<Arc<JobSpec>, Error> {
        // After a restart this node learns of jobs from others.
        let passing = [ErrorKind::Unavailable, ErrorKind::NotFound];
        match inside::ask(&self.inside, ClientRequest::Spec(self.job), &passing).await? {
            (ClientResponse::Spec(spec, _), _) => Ok(Arc::new(spec)),
            _ => Err(Error::unexpected()),
        }
    }

    /// Sends all batches that have not arrived, once the job has left the queue.
    pub(crate) async fn upload(&self, spec: &Arc<JobSpec>) -> Result<(), Error> {
        let uploader = self.uploader();
        persist(|| uploader.send_missing(spec, self)).await
    }

    /// Sends the batches that the coordinator asks for again, until the job is done.
    pub(crate) async fn wait(
        &self,
        spec: &Arc<JobSpec>,
        polling: Polling,
    ) -> Result<JobStatus, Error> {
        let uploader = self.uploader();
        persist(|| uploader.wait(spec, self, polling)).await
    }

    fn uploader(&self) -> Uploader<'static> {
        Uploader::new(Arc::new(self.inside.clone()), self.job, &()).holding(WINDOW)
    }
}

impl Source for Sending {
    fn read<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        rules: Rules,
        tables: Vec<u16>,
    ) -> Reply<'a, Reads> {
        Box::pin(async move {
            let (folder, spec) = (self.folder.clone(), Box::new(JobSpec::clone(spec)));
            let told = self.reads.read(Question::Batches { folder, spec, rules, tables }).await;
            let told = told.map_err(|error| Error::bad_input(error.to_string()))?;
            let reads = told.filter_map(|(message, payload)| {
                ready(match message {
                    Told::Batch(header) => Some(Read::Batch(Batch { header, payload, lines: 0 })),
                    Told::End { table, batches } => Some(Read::End { table, batches }),
                    Told::Failed(why) => Some(Read::Failed(Error::bad_input(why))),
                    Told::All | Told::Found => None,
                })
            });
            Ok(reads.boxed())
        })
    }
}

/// Tries again for as long as the cluster is not available: only this node has the files.
async fn persist<T, F: Future<Output = Result<T, Error>>>(
    attempt: impl Fn() -> F,
) -> Result<T, Error> {
    loop {
        match attempt().await {
            Err(Error::Unreachable(_)) => tokio::time::sleep(PAUSE).await,
            outcome => return outcome,
        }
    }
}
