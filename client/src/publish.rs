//! Publishes events on a stream: numbers batches, sends them until they are durable, and continues
//! under the publisher's name after an interruption.
//!
//! A publisher that starts again makes the same batches again, and sends those that did not arrive.
//! That works because synthetic events depend only on the time at which the publisher was opened,
//! which the cluster keeps, and a file is always cut in the same way. Events from a pipe can't be
//! made again. So they are sent batch by batch, and a publisher that starts again gets the next
//! generation of its edge.
//!
//! A publisher that is silent for long is sealed: the cluster takes no more batches of its generation, and
//! reports which ones count. Then the publisher opens the next generation, and sends the others.
//!
//! Batches that can be made again name the schema set that was in force when their generation was opened. Once a
//! newer set is in force, the publisher goes on in the next generation.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::job::trace_id;
use cortado_protocol::stream::{Publisher, Seal};
use cortado_stream::StreamPlan;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::dataset::Batch;
use crate::upload::{Batches, FEW, InFlight, Sent, send};
use crate::{Cluster, Error, Observer, stream};
pub(crate) use batch::now_ms;
use generation::{Opened, follow, go_on, open};
use maker::{Again, Maker};
pub use options::{Options, Source, Synthetic};

mod batch;
mod generation;
mod maker;
mod options;

/// Batches made ahead of the network.
const AHEAD: usize = 4;
/// Pause between two checks for a new schema set.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Publishes until the source ends and every batch is durable; then the publisher has ended.
///
/// # Errors
/// [`Error::BadInput`] if the publisher has sent other events before, or a file can't be read;
/// [`Error::Ended`] if the stream was stopped while the publisher was silent; otherwise like
/// [`crate::upload`].
pub async fn publish(
    cluster: &Arc<Cluster>,
    job: JobId,
    options: &Options,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let Opened { publisher, before, set } = open(cluster, job, options, observer).await?;
    let plan = crate::history::plan(cluster, job).await?;
    cluster.view().await?;
    let set = Arc::new(AtomicU32::new(set));
    let mut tasks = JoinSet::new();
    tasks.spawn(watch_set(Arc::clone(cluster), job, Arc::clone(&set)));
    let publishing = Publishing { cluster, job, options, plan, set, observer };
    match options.source {
        Source::Stdin => publishing.once(publisher).await,
        Source::Synthetic(_) | Source::File(_) | Source::Lines(_) => {
            publishing.again(publisher, before).await
        }
    }
}

/// The properties that all generations of a publisher share.
struct Publishing<'p> {
    cluster: &'p Arc<Cluster>,
    job: JobId,
    options: &'p Options,
    plan: StreamPlan,
    set: Arc<AtomicU32>,
    observer: &'p dyn Observer,
}

impl Publishing<'_> {
    /// Publishes batches that can be made again. `before` contains the batches of earlier generations that
    /// count.
    async fn again(&self, mut publisher: Publisher, mut before: Vec<Seal>) -> Result<(), Error> {
        let Self { cluster, job, observer, .. } = *self;
        let mut may_follow = true;
        loop {
            let edge = publisher.edge();
            let (sent, _) = stream::known(cluster, job, (edge, false)).await?;
            let (known, floor) = stream::known(cluster, job, (edge, true)).await?;
            let newest = known.keys().max().copied().or(floor.checked_sub(1));
            let (sender, mut reads) = mpsc::channel(AHEAD);
            // The process before may have sent some more, which are on no disk that can be reached now.
            let from = sent.keys().max().map_or(floor, |newest| newest + 1 + FEW as u64);
            let from = if may_follow { from } else { u64::MAX };
            let again = Again { from, left: Arc::default() };
            let maker = Maker {
                before: before.iter().map(|seal| (seal.clone(), 0)).collect(),
                known,
                floor,
                newest,
                again: Some(again.clone()),
                ..Maker::new(job, publisher.clone(), sender)
            };
            self.make(maker)?;
            let batches = Batches::of(&mut reads, InFlight::Few);
            let Sent::Refused(left) = send(cluster, job, batches, Vec::new(), observer).await?
            else {
                let Some(skip) = again.left.get() else { return Ok(()) };
                let of = (&publisher, *skip);
                match follow(cluster, job, of, observer).await? {
                    Some(next) => (publisher, before) = (next, Vec::new()),
                    None => may_follow = false,
                }
                continue;
            };
            // They are sent in order.
            let first = left.iter().map(|batch| batch.header.number).min().unwrap_or_default();
            let Some((next, seal)) = go_on(cluster, job, (&publisher, first), observer).await?
            else {
                return Ok(());
            };
            before.push(seal);
            publisher = next;
        }
    }

    /// Publishes batches that can't be made again, one after the other.
    async fn once(&self, mut publisher: Publisher) -> Result<(), Error> {
        let Self { cluster, job, observer, .. } = *self;
        let (sender, mut reads) = mpsc::channel(AHEAD);
        self.make(Maker::new(job, publisher.clone(), sender))?;
        // Counted batches of earlier generations, and the first uncounted one.
        let (mut before, mut first) = (0, None);
        loop {
            let generation = publisher.generation;
            let head = |batch: &mut Batch| {
                batch.header.number -= before;
                batch.header.trace = trace_id(job, 0, batch.header.number);
                batch.header.stream.iter_mut().for_each(|of| of.generation = generation);
            };
            let (reads, in_flight) = (&mut reads, InFlight::One);
            let batches = Batches { reads, in_flight, first: first.take(), head: &head };
            let Sent::Refused(left) = send(cluster, job, batches, Vec::new(), observer).await?
            else {
                return Ok(());
            };
            let Some(mut batch) = left.into_iter().next() else { return Ok(()) };
            let number = batch.header.number;
            let Some((next, seal)) = go_on(cluster, job, (&publisher, number), observer).await?
            else {
                return Ok(());
            };
            before += number;
            if seal.counts(number) {
                before += 1;
            } else {
                batch.header.number = before;
                first = Some(batch);
            }
            publisher = next;
        }
    }

    /// Starts the thread that makes batches. It ends when they are not needed any more.
    fn make(&self, maker: Maker) -> Result<(), Error> {
        let maker = Maker { set: Arc::clone(&self.set), ..maker };
        let (options, plan) = (self.options.clone(), self.plan.clone());
        let started = std::thread::Builder::new().spawn(move || maker.run(&options, &plan));
        started.map(drop).map_err(|source| Error::io("start", "a thread".as_ref(), source))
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
