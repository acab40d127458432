//! The dead letters that are valid now, and the stored events that supersede them.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge, JobId};
use cortado_sdk::Requests;
use cortado_stream::rekey::rekeyed;
use cortado_stream::{Cut, StreamPlan, batch_set};

use super::marks::REPLAY;
use crate::parts::Parts;
use crate::{Cluster, Error, history, stream, views};

/// Each pass reads the batches that have arrived during the one before it.
const PASSES: usize = 4;
/// Times that are closer than this share a request.
const GAP_MS: i64 = 3_600_000;

/// A dead letter that is valid now.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) at_ms: i64,
    /// Whether that is the time of its first arrival, which its batch has to name.
    pub(super) is_dated: bool,
    /// Its place among the candidates.
    number: usize,
    pub(super) line: Bytes,
    /// The times of the events that supersede it if they have its key.
    reach: Range<i64>,
}

/// Candidates by the values of their keys.
pub(super) struct Candidates<'p> {
    plan: &'p StreamPlan,
    by_key: HashMap<String, Vec<Candidate>>,
    added: usize,
    /// The batches that were searched, once there was a search.
    searched: Option<BatchSet>,
    /// The numbers of those that were found there.
    superseded: HashSet<usize>,
}

impl<'p> Candidates<'p> {
    pub(super) fn new(plan: &'p StreamPlan) -> Self {
        Self { plan, by_key: HashMap::new(), added: 0, searched: None, superseded: HashSet::new() }
    }

    fn key_of(&self, event: StoredEvent) -> String {
        rekeyed(self.plan, &event).map_or(event.id, |rekeyed| rekeyed.id)
    }

    /// Adds the line that will be stored as this event.
    pub(super) fn add(
        &mut self,
        line: Bytes,
        event: StoredEvent,
        had_bad_time: bool,
        is_dated: bool,
    ) {
        let (at_ms, horizon_ms) = (event.at_ms, self.plan.horizon_ms());
        let reach = match at_ms.saturating_sub(horizon_ms) {
            _ if had_bad_time => i64::MIN..i64::MAX,
            // A correction may arrive at any later time.
            start if is_dated => start..i64::MAX,
            start => start..at_ms.saturating_add(horizon_ms).saturating_add(1),
        };
        let candidate = Candidate { at_ms, is_dated, number: self.added, line, reach };
        self.by_key.entry(self.key_of(event)).or_default().push(candidate);
        self.added += 1;
    }

    /// Searches the batches that are new since the last call for events with their keys. Later calls skip replays, which
    /// send these same letters.
    pub(super) async fn search(&mut self, cluster: &Arc<Cluster>, job: JobId) -> Result<(), Error> {
        let (skips_replays, mut read) =
            (self.searched.is_some(), self.searched.take().unwrap_or_default());
        for _ in 0..PASSES {
            if self.by_key.is_empty() {
                break;
            }
            let unread = batch_set::minus(&self.batches_in_reach(cluster, job).await?, &read);
            if unread.is_empty() {
                break;
            }
            let status = stream::status(cluster.as_ref(), job).await?;
            let mut parts = Parts::of(cluster, job, &status).await?;
            // A merge may have replaced one of the wanted parts, and a compaction some of the batches.
            let is_there = |edge: &Edge| {
                parts.all.iter().any(|(part, _)| part == edge)
                    || status.publishers.iter().any(|listed| listed.publisher.edge() == *edge)
            };
            if unread.keys().all(is_there) {
                parts.all.retain(|(part, _)| unread.contains_key(part));
            }
            let is_wanted = |name: &str| !(skips_replays && name.starts_with(REPLAY));
            let mut compare = |_: &_, events: Vec<_>, _| {
                events.into_iter().for_each(|event| self.supersede(event));
                Ok(())
            };
            parts
                .visit_after(&Cut::default(), is_wanted, |of, events| compare(of, events, 0))
                .await?;
            let publishers = status.publishers.iter().map(|listed| &listed.publisher);
            for publisher in publishers.filter(|publisher| is_wanted(&publisher.name)) {
                let unread = unread.get(&publisher.edge());
                for &(from, to) in unread.into_iter().flat_map(Coverage::intervals) {
                    let (next, ..) =
                        history::each_event(cluster, job, (publisher, from..to), &mut compare)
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
        self.searched = Some(read);
        Ok(())
    }

    fn supersede(&mut self, event: StoredEvent) {
        let (at_ms, key) = (event.at_ms, self.key_of(event));
        let Some(of_key) = self.by_key.get_mut(&key) else { return };
        self.superseded.extend(
            of_key
                .extract_if(.., |candidate| candidate.reach.contains(&at_ms))
                .map(|candidate| candidate.number),
        );
    }

    /// Whether a search has found an event with the key of a candidate.
    pub(super) fn is_superseded(&self, candidate: &Candidate) -> bool {
        self.superseded.contains(&candidate.number)
    }

    /// The number of such candidates.
    pub(super) fn superseded(&self) -> u64 {
        self.superseded.len() as u64
    }

    async fn batches_in_reach(&self, cluster: &Cluster, job: JobId) -> Result<BatchSet, Error> {
        // Only a stream with columns says which batches have events of some times.
        if !self.plan.has_columns() {
            let status = stream::status(cluster, job).await?;
            let parts = Parts::of(cluster, job, &status).await?;
            let floors = parts.floors();
            let tail = status.publishers.iter().map(|listed| {
                let edge = listed.publisher.edge();
                (edge, Coverage::range(floors.of(edge).min(listed.prefix), listed.prefix))
            });
            return Ok(tail
                .chain(parts.all.iter().map(|(part, _)| batch_set::whole(*part)))
                .collect());
        }
        let mut spans: Vec<_> =
            self.by_key.values().flatten().map(|candidate| &candidate.reach).collect();
        spans.sort_unstable_by_key(|span| span.start);
        let mut batches = BatchSet::new();
        for near in spans.chunk_by(|a, b| b.start <= a.end.saturating_add(GAP_MS)) {
            let times = near[0].start..near.iter().fold(i64::MIN, |end, span| end.max(span.end));
            batch_set::extend(&mut batches, &views::batches_in(cluster, job, times).await?);
        }
        Ok(batches)
    }

    /// The other candidates in the order of deduplication, so that none displaces one that was sent before it.
    pub(super) fn sorted(&self) -> Vec<Candidate> {
        let mut all: Vec<_> = self.by_key.values().flatten().cloned().collect();
        all.sort_unstable_by_key(|candidate| (candidate.at_ms, candidate.number));
        all
    }
}
