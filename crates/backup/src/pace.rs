//! Lets a backup rest while streams take events, because both need the same disks.

use std::time::Duration;

use cortado_protocol::JobId;
use cortado_sdk::{Requests, streams};
use futures_util::{StreamExt, stream};
use tokio::time::Instant;

use crate::repository::AT_ONCE;

/// How long a backup works between two rests.
const WORK: Duration = Duration::from_millis(100);
/// A rest is so many times as long as the work before it.
const RESTS: u32 = 3;
/// No rest makes a backup slower than so many bytes a second.
const LEAST_RATE: f64 = 50e6;
/// Most streams that are watched.
const STREAMS: usize = 64;

pub(crate) struct Pace {
    streams: Vec<JobId>,
    events: u64,
    since: Instant,
    bytes: u64,
}

impl Pace {
    pub(crate) fn of(streams: impl Iterator<Item = JobId>) -> Self {
        Self {
            streams: streams.take(STREAMS).collect(),
            events: 0,
            since: Instant::now(),
            bytes: 0,
        }
    }

    /// So many more bytes are copied.
    pub(crate) async fn after(&mut self, cluster: &dyn Requests, bytes: u64) {
        self.bytes += bytes;
        let worked = self.since.elapsed();
        if worked < WORK {
            return;
        }
        let rest = (RESTS * worked)
            .min(Duration::from_secs_f64(self.bytes as f64 / LEAST_RATE).saturating_sub(worked));
        if !rest.is_zero() && self.has_new_events(cluster).await {
            tokio::time::sleep(rest).await;
        }
        (self.since, self.bytes) = (Instant::now(), 0);
    }

    async fn has_new_events(&mut self, cluster: &dyn Requests) -> bool {
        let all = stream::iter(&self.streams)
            .map(|job| streams::status(cluster, *job))
            .buffer_unordered(AT_ONCE);
        let sum = all
            .fold(0, async |sum, status| sum + status.map_or(0, |status| status.events.received));
        let Ok(events) = tokio::time::timeout(WORK, sum).await else { return true };
        ![0, events].contains(&std::mem::replace(&mut self.events, events))
    }
}
