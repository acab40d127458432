//! The dead letters that are valid now, and the stored events that supersede them.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, JobId};
use cortado_stream::rekey::rekeyed;
use cortado_stream::{StreamPlan, batch_set};

use crate::{Cluster, Error, history, stream, views};

/// Each pass reads the batches that have arrived during the one before it.
const PASSES: usize = 4;
/// Times that are closer than this share a request.
const GAP_MS: i64 = 3_600_000;

/// A dead letter that is valid now.
pub(super) struct Candidate {
    pub(super) at_ms: i64,
    /// Its place among the candidates.
    number: usize,
    pub(super) line: Bytes,
}

impl Candidate {
    /// The times of the events that supersede it if they have its key. A correction may arrive at any later time.
    fn reach(&self, plan: &StreamPlan) -> Range<i64> {
        let end = self.at_ms.saturating_add(plan.horizon_ms()).saturating_add(1);
        self.at_ms.saturating_sub(plan.horizon_ms())..if plan.has_arrival_times() {
            i64::MAX
        } else {
            end
        }
    }
}

/// Candidates by the values of their keys.
pub(super) struct Candidates<'p> {
    plan: &'p StreamPlan,
    by_key: HashMap<String, Vec<Candidate>>,
    added: usize,
}

impl<'p> Candidates<'p> {
    pub(super) fn new(plan: &'p StreamPlan) -> Self {
        Self { plan, by_key: HashMap::new(), added: 0 }
    }

    fn key_of(&self, event: StoredEvent) -> String {
        rekeyed(self.plan, &event).map_or(event.id, |rekeyed| rekeyed.id)
    }

    /// Adds the line that will be stored as this event.
    pub(super) fn add(&mut self, line: Bytes, event: StoredEvent) {
        let candidate = Candidate { at_ms: event.at_ms, number: self.added, line };
        self.by_key.entry(self.key_of(event)).or_default().push(candidate);
        self.added += 1;
    }

    /// Drops those for whose keys the stream has events already, and returns their number.
    pub(super) async fn drop_superseded(
        &mut self,
        cluster: &Arc<Cluster>,
        job: JobId,
    ) -> Result<u64, Error> {
        let (mut read, mut dropped) = (BatchSet::new(), 0);
        for _ in 0..PASSES {
            if self.by_key.is_empty() || self.plan.id_fields().is_empty() {
                break;
            }
            let unread = batch_set::minus(&self.batches_in_reach(cluster, job).await?, &read);
            if unread.is_empty() {
                break;
            }
            for of in stream::status(cluster, job).await?.publishers {
                for &(from, to) in
                    unread.get(&of.publisher.edge()).into_iter().flat_map(Coverage::intervals)
                {
                    let compare = |events: Vec<_>, _| {
                        dropped +=
                            events.into_iter().map(|event| self.supersede(event)).sum::<u64>();
                        Ok(())
                    };
                    let (next, ..) =
                        history::each_event(cluster, job, (&of.publisher, from..to), compare)
                            .await?;
                    if next < to {
                        return Err(cluster.unreachable(
                            "events that may have the ids of the dead letters can't be read",
                        ));
                    }
                }
            }
            batch_set::extend(&mut read, &unread);
        }
        Ok(dropped)
    }

    /// Drops those that a stored event supersedes, and returns their number.
    fn supersede(&mut self, event: StoredEvent) -> u64 {
        let (at_ms, key) = (event.at_ms, self.key_of(event));
        let Some(of_key) = self.by_key.get_mut(&key) else { return 0 };
        of_key.extract_if(.., |of| of.reach(self.plan).contains(&at_ms)).count() as u64
    }

    async fn batches_in_reach(&self, cluster: &Cluster, job: JobId) -> Result<BatchSet, Error> {
        // Only a stream with columns says which batches have events of some times.
        if !self.plan.has_columns() {
            let publishers = stream::status(cluster, job).await?.publishers.into_iter();
            return Ok(publishers
                .map(|of| (of.publisher.edge(), Coverage::range(0, of.prefix)))
                .collect());
        }
        let mut spans: Vec<_> =
            self.by_key.values().flatten().map(|of| of.reach(self.plan)).collect();
        spans.sort_unstable_by_key(|span| span.start);
        let mut batches = BatchSet::new();
        for near in spans.chunk_by(|a, b| b.start <= a.end.saturating_add(GAP_MS)) {
            let times = near[0].start..near[near.len() - 1].end;
            batch_set::extend(&mut batches, &views::batches_in(cluster, job, times).await?);
        }
        Ok(batches)
    }

    /// The candidates in the order of deduplication, so that none displaces one that was sent before it.
    pub(super) fn into_sorted(self) -> Vec<Candidate> {
        let mut all: Vec<_> = self.by_key.into_values().flatten().collect();
        all.sort_unstable_by_key(|of| (of.at_ms, of.number));
        all
    }
}
