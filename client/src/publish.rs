//! Publishes events on a stream: numbers batches, sends them until they are durable, and continues
//! under the publisher's name after an interruption.
//!
//! A publisher that starts again makes the same batches again, and sends those that did not arrive.
//! That works because a file is always cut in the same way. Events from a pipe can't be
//! made again. So they are sent batch by batch, and a publisher that starts again gets the next
//! generation of its edge.
//!
//! [`cortado_sdk`] numbers and sends the batches. This module makes them.

use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_sdk::publisher::generation::BatchSize;
pub(crate) use cortado_sdk::publisher::now_ms;
use cortado_sdk::publisher::repeatable_schemas;
use cortado_sdk::repeatable::Repeatable;
use cortado_sdk::upload::{PublisherPort, reads_from};
use tokio::sync::mpsc;

use crate::{Cluster, Error, Observer, history};
use maker::Maker;
pub use options::{Input, Options, Source};
use text::Text;

mod maker;
mod options;
pub(crate) mod outcome;
mod pipe;
pub(crate) mod synthetic;
mod text;
mod threads;

/// Batches made ahead of the network.
const AHEAD: usize = 4;

/// Publishes until the source ends and every batch is durable; then the publisher has ended.
///
/// # Errors
/// [`Error::BadInput`] if the publisher has sent other events before, or the input can't be read or has no
/// JSON object;
/// [`Error::Ended`] if the stream was stopped while the publisher was silent.
pub async fn publish(
    cluster: &Arc<Cluster>,
    job: JobId,
    options: &Options,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let plan = history::plan(cluster, job).await?;
    let port = PublisherPort::new(cluster.clone(), job, observer);
    let mut text = match options.source.input() {
        Some(input) if input.path.is_none() => {
            return pipe::publish(port, plan, options, input).await;
        }
        Some(input) => {
            let plan = plan.clone();
            Some(threads::start(move || Text::open_checked(&input, &plan))?.await??)
        }
        None => None,
    };
    // Roll-ups can make the deltas of a large batch exceed an entry.
    let batches = if plan.has_columns() { BatchSize::Bulk } else { BatchSize::Small };
    let (name, backfill) = (&options.publisher, options.backfill);
    let mut publisher =
        Repeatable::open(cluster.clone(), job, name, backfill, batches, observer).await?;
    loop {
        let numbering = publisher.numbering().await?;
        let schemas = repeatable_schemas(&port, &plan, numbering.publisher()).await?;
        let (sender, reads) = mpsc::channel(AHEAD);
        let maker = Maker { numbering, schemas, sender };
        let (options, plan, text) = (options.clone(), plan.clone(), text.take());
        // The maker ends when its batches are not needed any more.
        let made = threads::start(move || maker.run(&options, &plan, text))?;
        if publisher.send(reads_from(reads)).await? {
            return made.await?;
        }
    }
}
