//! Waits for the end of a stream that was stopped.

use std::time::{Duration, Instant};

use cortado_protocol::JobId;
use cortado_protocol::stream::{PublisherStatus, StallCause, StreamStatus};
use cortado_sdk::streams::PUBLISHERS_END;

use super::status;
use crate::{Cluster, Error};

/// A publisher still sends if batches arrive so long after the stop. Earlier ones may have been under way.
const LAST_BATCH: Duration = Duration::from_secs(2);
/// Pause between two looks at the stream.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Waits until a stopped stream has published its last rows, and returns its last status. Without `for_all`, it
/// returns earlier if a publisher still sends, and does not wait for a webhook that fails.
///
/// # Errors
/// [`Error::Unreachable`] with the reason if the stream is suspended, or without `for_all` does not advance for the
/// cluster's patience; otherwise like [`Cluster::request`].
pub(crate) async fn wait(
    cluster: &Cluster,
    (name, job): (&str, JobId),
    for_all: bool,
) -> Result<StreamStatus, Error> {
    let (began, mut changed_at) = (Instant::now(), Instant::now());
    let mut before = status(cluster, job).await?;
    while !before.ended {
        tokio::time::sleep(LOOK_EVERY).await;
        let now = status(cluster, job).await?;
        if now.events != before.events || webhook_rows(&now) != webhook_rows(&before) {
            changed_at = Instant::now();
        }
        // Publishers in nodes end by themselves.
        let outside = now
            .publishers
            .iter()
            .filter(|listed| !listed.ended && !is_of_node(&listed.publisher.name));
        let sends = began.elapsed() >= LAST_BATCH
            && outside.clone().any(|listed| has_sent(listed, &before));
        let is_silent = changed_at.elapsed() >= PUBLISHERS_END && outside.count() > 0;
        let fails = now.webhooks.iter().any(|hook| hook.waiting > 0 && hook.error.is_some());
        if !for_all && (sends || is_silent || fails && is_done(&now)) {
            return Ok(now);
        }
        let is_suspended =
            now.stall.as_ref().is_some_and(|stall| stall.cause == StallCause::Suspended);
        if is_suspended || !for_all && changed_at.elapsed() >= cluster.patience {
            let why = now.waits_for.unwrap_or_else(|| "it does not advance".to_owned());
            let message = format!("stream '{name}' was stopped and has not ended yet: {why}");
            return Err(Error::unreachable(message));
        }
        before = now;
    }
    Ok(before)
}

/// Whether a batch of a publisher has arrived since an earlier status.
fn has_sent(listed: &PublisherStatus, before: &StreamStatus) -> bool {
    let earlier = before.publishers.iter().find(|earlier| earlier.publisher == listed.publisher);
    earlier.is_some_and(|earlier| earlier.prefix < listed.prefix)
}

/// The rows that wait for webhooks.
fn webhook_rows(status: &StreamStatus) -> u64 {
    status.webhooks.iter().map(|hook| hook.waiting).sum()
}

/// Whether all publishers have ended, and all their events are published.
fn is_done(status: &StreamStatus) -> bool {
    status.publishers.iter().all(|listed| listed.ended && listed.waiting == 0)
        && status.events.open == 0
}

/// Whether a publisher is the one of a node, for events that come over HTTP.
fn is_of_node(name: &str) -> bool {
    name.contains('@') && (name.starts_with("http:") || name.starts_with("backfill:"))
}
