//! What became of a publisher's events. An acknowledgement says which events are valid, but only the coordinator
//! knows which came too late.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cortado_protocol::JobId;
use cortado_protocol::stream::{Cursor, Place, PublisherStatus, StreamStatus};
use cortado_report::{object_of, text_of};
use cortado_stream::Kind;
use serde_json::{Map, Value};

use crate::{Cluster, Error, stream};

/// Shortest pause between two looks. A long wait has longer ones.
const PAUSE: Duration = Duration::from_millis(20);
/// Most dead letters that are listed, and how long their rows are waited for.
const LISTED: u64 = 100;
const LISTED_WITHIN: Duration = Duration::from_secs(5);

/// The events of a publisher that came too late.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TooLate {
    /// Those of this run. After a change of coordinator, it may include those of other publishers in that time.
    pub(crate) events: u64,
    /// Those of the interrupted runs that it has continued.
    pub(crate) earlier: u64,
}

/// One run of a publisher, with the state of its stream before it.
pub(crate) struct Run<'r> {
    cluster: &'r Cluster,
    job: JobId,
    publisher: &'r str,
    before: StreamStatus,
    rows: Cursor,
}

impl<'r> Run<'r> {
    pub(crate) async fn begin(
        cluster: &'r Cluster,
        job: JobId,
        publisher: &'r str,
    ) -> Result<Self, Error> {
        let (before, rows) =
            tokio::try_join!(stream::status(cluster, job), stream::end_of_rows(cluster, job))?;
        Ok(Self { cluster, job, publisher, before, rows })
    }

    fn generations<'s>(
        &self,
        status: &'s StreamStatus,
    ) -> impl Iterator<Item = &'s PublisherStatus> {
        status.publishers.iter().filter(|listed| listed.publisher.name == self.publisher)
    }

    /// Waits until the coordinator has read the publisher's last batch, as long as the coordinator advances.
    async fn status_at_end(&self) -> Result<StreamStatus, Error> {
        let began = Instant::now();
        let (mut read, mut advanced_at) = (0, began);
        loop {
            let status = stream::status(self.cluster, self.job).await?;
            if status.ended || self.generations(&status).all(|listed| listed.ended) {
                return Ok(status);
            }
            let events: u64 = self.generations(&status).map(|listed| listed.events).sum();
            if events != read {
                (read, advanced_at) = (events, Instant::now());
            } else if advanced_at.elapsed() >= self.cluster.patience {
                return Err(Error::unreachable("the stream has not read them yet"));
            }
            tokio::time::sleep((began.elapsed() / 4).clamp(PAUSE, stream::POLL_EVERY)).await;
        }
    }

    /// The invalid events of the run, which has ended, and of the interrupted ones that it has continued.
    pub(crate) async fn invalid(&self) -> Result<u64, Error> {
        let after = self.status_at_end().await?;
        let opened_ms = self.generations(&after).last().map(|listed| listed.publisher.opened_ms);
        let own =
            self.generations(&after).filter(|listed| Some(listed.publisher.opened_ms) == opened_ms);
        Ok(own.map(|listed| listed.dead).sum())
    }

    /// Counts the late ones among the `valid` events of the run, which has ended.
    pub(crate) async fn too_late(&self, valid: u64) -> Result<TooLate, Error> {
        let after = self.status_at_end().await?;
        // All generations with one input were opened at one time. Those of a pipe are new since the run began.
        let opened_ms = self.generations(&after).last().map(|listed| listed.publisher.opened_ms);
        let first_new = self.before.next_generation(self.publisher);
        let is_own = |listed: &&PublisherStatus| {
            Some(listed.publisher.opened_ms) == opened_ms
                || listed.publisher.generation >= first_new
        };
        let count = |status: &StreamStatus| -> Option<u64> {
            let known = &opened_ms.and(status.lateness.as_ref())?.too_late;
            let own = self.generations(status).filter(is_own);
            own.map(|listed| known.get(&listed.publisher.edge()).copied().unwrap_or(Some(0))).sum()
        };
        let earlier = count(&self.before);
        let (from, to) = earlier
            .zip(count(&after))
            .unwrap_or((self.before.events.retired, after.events.retired));
        Ok(TooLate { events: to.saturating_sub(from).min(valid), earlier: earlier.unwrap_or(0) })
    }

    /// The first rows of the run's dead letters, of which there are `count`. It leaves out rows that are slow to come.
    pub(crate) async fn letters(&self, count: u64) -> Vec<Map<String, Value>> {
        let (wanted, mut found) = (count.min(LISTED) as usize, BTreeMap::new());
        let mut cursors =
            [Kind::Validation, Kind::Processing].map(|kind| (kind, self.rows.clone()));
        let reading = async {
            while found.len() < wanted {
                tokio::time::sleep(PAUSE).await;
                for (kind, cursor) in &mut cursors {
                    let Ok(page) =
                        stream::rows(self.cluster, self.job, kind.output(), cursor.clone()).await
                    else {
                        return;
                    };
                    let own = page
                        .rows
                        .iter()
                        .filter_map(object_of)
                        .filter(|row| text_of(row, "publisher") == self.publisher);
                    found.extend(own.map(|row| (Place::from_text(text_of(&row, "dead_id")), row)));
                    *cursor = page.cursor;
                }
            }
        };
        // The counts are complete without these rows.
        let _ = tokio::time::timeout(LISTED_WITHIN, reading).await;
        found.into_values().take(wanted).collect()
    }
}
