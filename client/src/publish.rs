//! Publishes events on a stream: numbers batches, sends them until they are durable, and continues
//! under the publisher's name after an interruption.
//!
//! A publisher that starts again makes the same batches again, and sends those that did not arrive.
//! That works because synthetic events depend only on the time at which the publisher was opened,
//! which the cluster keeps, and a file is always cut in the same way. Events from a pipe can't be
//! made again. So they are sent batch by batch, and a publisher that starts again gets the next
//! generation of its edge.
//!
//! [`cortado_sdk::publisher`] has the rules for generations, and sends the batches of a pipe. This module sends
//! batches that can be made again, many at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::stream::{Publisher, Seal};
use cortado_sdk::publisher::generation::{Opened, follow, go_on, open_repeatable};
pub(crate) use cortado_sdk::publisher::now_ms;
use cortado_sdk::publisher::repeatable_schemas;
use cortado_sdk::upload::{PublisherPort, Sent, Uploader, reads_from};
use cortado_stream::StreamPlan;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::{Cluster, Error, Observer, history, stream};
use maker::{Again, Maker};
pub use options::{Input, Options, Source, Synthetic};
use text::Text;

mod maker;
mod options;
pub(crate) mod outcome;
mod pipe;
mod text;
mod threads;

/// Most batches under way, so that the next process knows which numbers this one may have sent.
const UNDER_WAY: usize = 64;
/// Batches made ahead of the network.
const AHEAD: usize = 4;
/// Pause between two checks for a new schema set.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Publishes until the source ends and every batch is durable; then the publisher has ended.
///
/// # Errors
/// [`Error::BadInput`] if the publisher has sent other events before, or the input can't be read or has no
/// JSON object;
/// [`Error::Ended`] if the stream was stopped while the publisher was silent; otherwise like
/// [`crate::upload`].
pub async fn publish(
    cluster: &Arc<Cluster>,
    job: JobId,
    options: &Options,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let plan = history::plan(cluster, job).await?;
    let port = PublisherPort::new(cluster.clone(), job, observer);
    let text = match options.source.input() {
        Some(input) if input.path.is_none() => {
            return pipe::publish(port, plan, options, input).await;
        }
        Some(input) => {
            let plan = plan.clone();
            Some(threads::start(move || Text::open_checked(&input, &plan))?.await??)
        }
        None => None,
    };
    let Opened { publisher, before, status } =
        open_repeatable(&port, &options.publisher, options.backfill).await?;
    let set = Arc::new(AtomicU32::new(status.schema_set.unwrap_or_default()));
    let mut tasks = JoinSet::new();
    tasks.spawn(watch_set(Arc::clone(cluster), job, Arc::clone(&set)));
    let publishing = Publishing { cluster, job, port, options, plan, set, observer };
    publishing.run(publisher, before, text).await
}

/// The properties that all generations of a publisher share.
struct Publishing<'p> {
    cluster: &'p Arc<Cluster>,
    job: JobId,
    port: PublisherPort<'p>,
    options: &'p Options,
    plan: StreamPlan,
    /// The newest schema set.
    set: Arc<AtomicU32>,
    observer: &'p dyn Observer,
}

impl Publishing<'_> {
    /// Publishes batches that can be made again. `before` contains the batches of earlier generations that
    /// count, and `text` is the file if it is open already.
    async fn run(
        &self,
        mut publisher: Publisher,
        mut before: Vec<Seal>,
        mut text: Option<Text>,
    ) -> Result<(), Error> {
        let Self { cluster, job, observer, .. } = *self;
        let mut may_follow = true;
        loop {
            let edge = publisher.edge();
            let (sent, _) = stream::known(cluster, job, (edge, false)).await?;
            let (known, floor) = stream::known(cluster, job, (edge, true)).await?;
            let lateness =
                if floor > 0 { stream::status(cluster, job).await?.lateness } else { None };
            let compacted = lateness
                .and_then(|mut lateness| lateness.digests.remove(&edge))
                .unwrap_or_default();
            if floor > 0 && known.is_empty() && compacted.batches.is_empty() {
                let why = format!(
                    "the batches that publisher '{}' has sent are retired, so this input can't be compared with them; its first {floor} batches are skipped",
                    publisher.name
                );
                cortado_sdk::publisher::Port::waits(&self.port, &why);
            }
            let newest = known.keys().max().copied().or(floor.checked_sub(1));
            let (sender, reads) = mpsc::channel(AHEAD);
            // The process before may have sent some more, which are on no disk that can be reached now.
            let from = sent.keys().max().map_or(floor, |newest| newest + 1 + UNDER_WAY as u64);
            let from = if may_follow { from } else { u64::MAX };
            let again = Again { from, left: Arc::default() };
            let schemas = match self.options.source {
                Source::Synthetic(_) => None,
                _ => repeatable_schemas(&self.port, &self.plan, &publisher).await?,
            };
            let maker = Maker {
                before: before.iter().map(|seal| (seal.clone(), 0)).collect(),
                known,
                floor,
                compacted,
                newest,
                schemas,
                set: Arc::clone(&self.set),
                again: again.clone(),
                ..Maker::new(job, publisher.clone(), sender)
            };
            let (options, plan, text) = (self.options.clone(), self.plan.clone(), text.take());
            let made = threads::start(move || maker.run(&options, &plan, text))?;
            // The maker ends when its batches are not needed any more.
            let uploader = Uploader::new(cluster.clone(), job, observer).holding(UNDER_WAY);
            let sent = uploader.publish(reads_from(reads)).await?;
            let Sent::Refused { first } = sent else {
                let Some(skip) = again.left.get() else { return made.await? };
                match follow(&self.port, &publisher, *skip).await? {
                    Some(next) => (publisher, before) = (next, Vec::new()),
                    None => may_follow = false,
                }
                continue;
            };
            let Some((next, seal)) = go_on(&self.port, &publisher, first).await? else {
                return made.await?;
            };
            before.push(seal);
            publisher = next;
        }
    }
}

/// Keeps the number of the newest schema set.
async fn watch_set(cluster: Arc<Cluster>, job: JobId, set: Arc<AtomicU32>) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        // After an error the batches name the same set as before.
        if let Ok(status) = stream::status(&cluster, job).await
            && let Some(newest) = status.schema_set
        {
            set.fetch_max(newest, Ordering::Relaxed);
        }
    }
}
