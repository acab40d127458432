//! A publisher whose batches can be made again. It sends many at a time, and after an interruption only those that have
//! not arrived.

mod numbering;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cortado_dataset::Known;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::stream::{Publisher, Seal, StreamRequest};
use futures_util::StreamExt;
use tokio::sync::watch;
use tokio::task::JoinSet;

pub use self::numbering::Numbering;
use crate::publisher::Port as _;
use crate::publisher::generation::{BatchSize, Opened, follow, go_on, open_repeatable};
use crate::upload::{Port, PublisherPort, Read, Reads, Sent, Uploader};
use crate::{Error, Observer, requests, streams};

/// Most batches under way, so that the next process knows which numbers this one may have sent.
const UNDER_WAY: usize = 64;
/// Pause between two checks for a new schema set.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Its caller passes the source through a new [`Repeatable::numbering`] into [`Repeatable::send`], until that says that
/// the publisher has ended.
pub struct Repeatable<'a> {
    cluster: Arc<dyn Port>,
    uploader: Uploader<'a>,
    port: PublisherPort<'a>,
    publisher: Publisher,
    /// The seals of the earlier generations that made the same batches.
    before: Vec<Seal>,
    /// The newest schema set, and the task that watches it.
    set: Arc<AtomicU32>,
    _watcher: JoinSet<()>,
    /// Whether the stream takes a new generation.
    may_follow: bool,
    /// Where the last numbering has left its generation.
    left: Arc<OnceLock<u64>>,
    /// The batches of that numbering which the upload has not read.
    unread: watch::Sender<BTreeSet<u64>>,
}

impl<'a> Repeatable<'a> {
    /// Opens a publisher of the stream `job`, or continues the one with this name.
    ///
    /// # Errors
    /// Like [`open_repeatable`].
    pub async fn open(
        cluster: Arc<dyn Port>,
        job: JobId,
        name: &str,
        backfill: bool,
        batches: BatchSize,
        observer: &'a dyn Observer,
    ) -> Result<Self, Error> {
        let port = PublisherPort::new(Arc::clone(&cluster), job, observer);
        let Opened { publisher, before, status } =
            open_repeatable(&port, name, backfill, batches).await?;
        let set = Arc::new(AtomicU32::new(status.schema_set.unwrap_or_default()));
        let mut watcher = JoinSet::new();
        watcher.spawn(watch_set(Arc::clone(&cluster), job, Arc::clone(&set)));
        let uploader = Uploader::new(Arc::clone(&cluster), job, observer).holding(UNDER_WAY);
        Ok(Self {
            cluster,
            uploader,
            port,
            publisher,
            before,
            set,
            _watcher: watcher,
            may_follow: true,
            left: Arc::default(),
            unread: watch::Sender::default(),
        })
    }

    /// Asks what has arrived of the present generation.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn numbering(&mut self) -> Result<Numbering, Error> {
        let (cluster, job, edge) = (&*self.cluster, self.port.job(), self.publisher.edge());
        let (sent, _) = self.known(false).await?;
        let (known, floor) = self.known(true).await?;
        let lateness = if floor > 0 { streams::status(cluster, job).await?.lateness } else { None };
        let compacted =
            lateness.and_then(|mut lateness| lateness.digests.remove(&edge)).unwrap_or_default();
        if floor > 0 && known.is_empty() && compacted.batches.is_empty() {
            self.port.waits(&format!(
                "the batches that publisher '{}' has sent are retired, so this input can't be compared with them; its first {floor} batches are skipped",
                self.publisher.name
            ));
        }
        // The process before may have sent some more, which are on no disk that can be reached now.
        let unsent = sent.keys().max().map_or(floor, |newest| newest + 1 + UNDER_WAY as u64);
        (self.left, self.unread) = Default::default();
        Ok(Numbering {
            job,
            publisher: self.publisher.clone(),
            before: self.before.iter().map(|seal| (seal.clone(), 0)).collect(),
            newest: known.keys().max().copied().or(floor.checked_sub(1)),
            known,
            floor,
            compacted,
            set: Arc::clone(&self.set),
            stays_until: if self.may_follow { unsent } else { u64::MAX },
            left: Arc::clone(&self.left),
            unread: self.unread.clone(),
            ..Numbering::default()
        })
    }

    /// Sends what the last numbering gives. Returns whether the publisher has ended.
    ///
    /// # Errors
    /// [`Error::Ended`] if the stream was stopped while the publisher was silent; otherwise like [`Uploader::publish`].
    pub async fn send(&mut self, reads: Reads) -> Result<bool, Error> {
        let unread = self.unread.clone();
        let reads = reads.inspect(move |read| {
            if let Read::Batch(batch) = read {
                unread.send_modify(|all| _ = all.remove(&batch.header.number));
            }
        });
        match (self.uploader.publish(reads.boxed()).await?, self.left.get()) {
            (Sent::All, None) => return Ok(true),
            (Sent::All, Some(skip)) => match follow(&self.port, &self.publisher, *skip).await? {
                Some(next) => (self.publisher, self.before) = (next, Vec::new()),
                None => self.may_follow = false,
            },
            (Sent::Refused { first }, _) => {
                // Batches come in any order, so the upload may not know of an earlier one.
                let first = self.unread.borrow().iter().copied().fold(first, u64::min);
                let Some((next, seal)) = go_on(&self.port, &self.publisher, first).await? else {
                    return Ok(true);
                };
                self.before.push(seal);
                self.publisher = next;
            }
        }
        Ok(false)
    }

    /// With `whole`, incomplete batches that were not acknowledged are left out.
    async fn known(&self, whole: bool) -> Result<(Known, u64), Error> {
        let (job, edge) = (self.port.job(), self.publisher.edge());
        let page = |from| ClientRequest::Stream(job, StreamRequest::Coverage { edge, from, whole });
        requests::known_batches(&*self.cluster, page).await
    }
}

/// Keeps the number of the newest schema set.
async fn watch_set(cluster: Arc<dyn Port>, job: JobId, set: Arc<AtomicU32>) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        // After an error the batches name the same set as before.
        if let Ok(status) = streams::status(&*cluster, job).await
            && let Some(newest) = status.schema_set
        {
            set.fetch_max(newest, Ordering::Relaxed);
        }
    }
}
