//! Publishes synthetic events. They depend only on the time at which the publisher was opened, which the cluster keeps.

use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_sdk::publisher::generation::BatchSize;
use cortado_sdk::publisher::now_ms;
use cortado_sdk::repeatable::Repeatable;
use cortado_sdk::upload::{Read, reads_from};
use tokio::sync::mpsc;

use super::maker::{Maker, Stop};
use super::{AHEAD, threads};
use crate::generate::events::EventOptions;
use crate::{Cluster, Error, Observer};

/// Most events of a batch.
const BATCH_EVENTS: u64 = 1_000;
/// Batches in a second, if that makes at least one event each.
const BATCHES_PER_SECOND: f64 = 5.0;

/// Like [`publish`](super::publish), until `count` events are durable. They start when the publisher was first opened.
pub(crate) async fn publish(
    cluster: &Arc<Cluster>,
    job: JobId,
    (events, count): (&EventOptions, Option<u64>),
    backfill: bool,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let name = &events.publisher;
    let mut publisher =
        Repeatable::open(cluster.clone(), job, name, backfill, BatchSize::Small, observer).await?;
    loop {
        let numbering = publisher.numbering().await?;
        let events = EventOptions { start_ms: numbering.publisher().opened_ms, ..events.clone() };
        let (sender, reads) = mpsc::channel(AHEAD);
        let mut maker = Maker { numbering, schemas: None, sender };
        let made = threads::start(move || {
            let done = make(&mut maker, &events, count.unwrap_or(u64::MAX));
            maker.end(done);
        })?;
        if publisher.send(reads_from(reads)).await? {
            return made.await;
        }
    }
}

fn make(maker: &mut Maker, events: &EventOptions, end: u64) -> Result<(), Stop> {
    let per_batch = ((events.rate / BATCHES_PER_SECOND) as u64).clamp(1, BATCH_EVENTS);
    let (mut next, mut room) = (0, 0);
    while next < end {
        let from = next;
        next = end.min(next.saturating_add(per_batch));
        let due_ms = events.due_ms(next);
        if maker.numbering.counts_already() || maker.numbering.skip_if_settled() {
            maker.hand_over(Read::Known { bytes: 0 })?;
            continue;
        }
        if let Ok(wait) = u64::try_from(due_ms - now_ms()) {
            std::thread::sleep(Duration::from_millis(wait));
        }
        let mut payload = String::with_capacity(room);
        for n in from..next {
            payload.push_str(&events.event(n).line);
            payload.push('\n');
        }
        room = payload.len() + payload.len() / 16;
        let low = events.low_watermark_ms(next);
        maker.send(payload.into(), low, due_ms)?;
    }
    maker.last(events.due_ms(end))
}
