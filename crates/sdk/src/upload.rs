//! Sends batches to the nodes until each is durable: those of a job's files, and those of a publisher.
//!
//! ```text
//! Source ──▶ selection ──▶ driver ──▶ Port ──▶ the nodes
//!                            │
//!                     schedule, pace
//! ```
//!
//! An upload can always begin again. Nodes identify a batch by its number, and those that have arrived are compared
//! with the files instead of being sent.

mod driver;
mod pace;
mod port;
mod publishing;
mod schedule;
mod source;

use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::TableWork;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobSpec, JobState, JobStatus};
use cortado_protocol::{Coverage, JobId};
use tokio::time::{Instant, sleep, sleep_until};

pub use self::driver::Sent;
use self::driver::{Driver, QUEUED_PULSE};
pub use self::port::{Link, Members, Port, Replies};
pub use self::publishing::PublisherPort;
pub use self::source::{Read, Reads, Source, reads_from};
use crate::requests::{self, for_known_job};
use crate::{Error, Observer, Progress};

/// Shortest time between two rounds in which batches are sent again: the coordinator hears of them a little later.
const RESEND_EVERY: Duration = Duration::from_millis(200);

/// How [`Uploader::wait`] asks for the state of a job.
#[derive(Clone, Copy, Debug)]
pub struct Polling {
    /// How long a node waits for a change before it answers.
    pub wait: Duration,
    /// Shortest time between two requests.
    pub every: Duration,
}

/// Sends the batches of one job or stream. Its futures may be dropped at any time.
pub struct Uploader<'a> {
    port: Arc<dyn Port>,
    job: JobId,
    observer: &'a dyn Observer,
    most_batches: usize,
}

impl<'a> Uploader<'a> {
    /// An uploader that reads up to 32 MiB ahead of the acknowledgements.
    #[must_use]
    pub fn new(port: Arc<dyn Port>, job: JobId, observer: &'a dyn Observer) -> Self {
        Self { port, job, observer, most_batches: usize::MAX }
    }

    /// The same, with at most so many batches that are read and not yet durable.
    #[must_use]
    pub fn holding(self, most_batches: usize) -> Self {
        Self { most_batches, ..self }
    }

    /// Uploads the batches of a submitted job that the cluster does not have.
    ///
    /// # Errors
    /// Like [`Uploader::upload`].
    pub async fn send_missing(
        &self,
        spec: &Arc<JobSpec>,
        source: &dyn Source,
    ) -> Result<(), Error> {
        let (port, job) = (&*self.port, self.job);
        let mut work = Vec::with_capacity(spec.tables.len());
        for (table, _) in (0..).zip(&spec.tables).filter(|(_, files)| !files.is_none()) {
            let page = move |from| ClientRequest::Coverage { job, table, from };
            let (known, _) = for_known_job(port, || requests::known_batches(port, page)).await?;
            work.push(TableWork::remaining(table, known));
        }
        let files = spec.tables.iter().flat_map(|table| &table.files);
        let total_bytes = files.map(|file| file.bytes).sum();
        let resumed_bytes = if work.iter().any(|work| !work.known.is_empty()) {
            self.status(Duration::ZERO).await?.tables.iter().map(|table| table.bytes).sum()
        } else {
            0
        };
        self.observer.note(Progress::Upload { total_bytes, resumed_bytes });
        self.upload(spec, source, work).await
    }

    /// Uploads the batches in `work`, and declares the end of each table that is wanted whole. Nothing is read while
    /// the job is queued.
    ///
    /// # Errors
    /// [`Error::BadInput`] if a file has changed, [`Error::Ended`] if the job has failed or was cancelled, and
    /// [`Error::Unreachable`] if no node has answered for the port's patience.
    pub async fn upload(
        &self,
        spec: &Arc<JobSpec>,
        source: &dyn Source,
        work: Vec<TableWork>,
    ) -> Result<(), Error> {
        if work.is_empty() {
            return Ok(());
        }
        let port = &*self.port;
        let rules = for_known_job(port, || requests::rules_to_follow(port, self.job));
        let (rules, ()) = tokio::try_join!(rules, self.await_start())?;
        let reads = source.read(spec, rules, work.iter().map(|work| work.table).collect()).await?;
        let reads = source::select(reads, Arc::clone(spec), work);
        // A job that takes no more has all batches.
        self.drive(reads, rules.stores_whole().then_some(spec.slots)).await.map(drop)
    }

    /// Waits until the job is done, and sends the batches again that its coordinator asks for.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the job was deleted, or no node knows it for the port's patience; otherwise like
    /// [`Uploader::upload`].
    pub async fn wait(
        &self,
        spec: &Arc<JobSpec>,
        source: &dyn Source,
        polling: Polling,
    ) -> Result<JobStatus, Error> {
        loop {
            let asked = Instant::now();
            let status = self.status(polling.wait).await?;
            self.observer.note(Progress::Status(&status));
            if status.state.is_final() {
                return Error::of_job(&status).map_or(Ok(status), Err);
            }
            let missing = TableWork::missing(&status);
            for work in &missing {
                self.observer.note(Progress::Resend {
                    table: &spec.tables[usize::from(work.table)].name,
                    batches: work.only.as_ref().map_or(0, Coverage::count),
                });
            }
            let resend_every = if missing.is_empty() { Duration::ZERO } else { RESEND_EVERY };
            self.upload(spec, source, missing).await?;
            sleep_until(asked + polling.every.max(resend_every)).await;
        }
    }

    /// Sends the batches of a publisher, in any order except that its last one comes last.
    ///
    /// # Errors
    /// That of a [`Read::Failed`]; otherwise like [`Uploader::upload`].
    pub async fn publish(&self, reads: Reads) -> Result<Sent, Error> {
        self.drive(reads, None).await
    }

    /// `home_slots` is the number of slots of a job that stores its batches whole.
    async fn drive(&self, reads: Reads, home_slots: Option<u8>) -> Result<Sent, Error> {
        let tell = |note: driver::Note| note.tell(self.observer);
        let driver = Driver::start(&self.port, self.job, home_slots, &tell).await?;
        driver.run(reads, self.most_batches).await
    }

    /// Waits until the job has left the queue. Until then it must not take a reader from a job that runs.
    async fn await_start(&self) -> Result<(), Error> {
        loop {
            let status = self.status(Duration::ZERO).await?;
            if !matches!(status.state, JobState::Queued { .. }) {
                return Error::of_job(&status).map_or(Ok(()), Err);
            }
            self.observer.note(Progress::Status(&status));
            sleep(QUEUED_PULSE).await;
        }
    }

    async fn status(&self, wait: Duration) -> Result<JobStatus, Error> {
        for_known_job(&*self.port, || requests::status(&*self.port, self.job, wait)).await
    }
}

#[cfg(test)]
mod tests;
