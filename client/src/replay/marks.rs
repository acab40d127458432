//! Which dead letters were replayed.
//!
//! The mark of a letter is its valid copy among the events of the replays' publishers. So one write stores the event
//! and the mark, and no crash can part them.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use cortado_protocol::stream::StoredEvent;
use cortado_protocol::{JobId, wide_hash};
use cortado_stream::{Cut, StreamPlan, is_timed_by_arrival};
use serde_json::{Map, Value};

use crate::letters::Letter;
use crate::{Cluster, Error, history};

/// The start of the names of the publishers that send dead letters again.
pub(crate) const REPLAY: &str = "dead-replay-";

/// The kept events of all replays.
pub(crate) struct Marks {
    plan: StreamPlan,
    /// The latest time of each, by the hash of its line or, in a stream without ids, by its tag.
    latest_ms: HashMap<u128, i64>,
    /// The lengths of their lines.
    lengths: HashSet<u64>,
}

impl Marks {
    pub(crate) async fn read(
        cluster: &Arc<Cluster>,
        job: JobId,
        plan: &StreamPlan,
    ) -> Result<Self, Error> {
        let mut marks =
            Self { plan: plan.clone(), latest_ms: HashMap::new(), lengths: HashSet::new() };
        let mut add = |_: &_, events: Vec<StoredEvent>, _| {
            events.iter().filter(|event| !event.raw.is_empty()).for_each(|event| marks.add(event));
            Ok(())
        };
        let cuts = (Cut::default(), &Cut::default());
        history::events(cluster, job, cuts, &|name| name.starts_with(REPLAY), &mut add).await?;
        Ok(marks)
    }

    fn add(&mut self, StoredEvent { id, raw, at_ms, .. }: &StoredEvent) {
        let tag = u128::from_str_radix(id, 16).ok().filter(|_| self.plan.id_fields().is_empty());
        let latest_ms =
            self.latest_ms.entry(tag.unwrap_or_else(|| wide_hash(raw))).or_insert(*at_ms);
        *latest_ms = *at_ms.max(latest_ms);
        self.lengths.insert(raw.len() as u64);
    }

    /// Whether it is worth fetching the letter of a row to ask [`Marks::has`].
    pub(crate) fn may_have(&self, row: &Map<String, Value>) -> bool {
        row.get("raw_bytes").and_then(Value::as_u64).is_some_and(|len| self.lengths.contains(&len))
    }

    pub(crate) fn has(&self, letter: &Letter) -> bool {
        let key =
            if self.plan.id_fields().is_empty() { letter.tag } else { wide_hash(&letter.raw) };
        // With arrival times, the same line is a new event after the horizon.
        let from_ms = letter.sent_at_ms.saturating_sub(self.plan.horizon_ms());
        self.latest_ms
            .get(&key)
            .is_some_and(|at_ms| *at_ms >= from_ms || !is_timed_by_arrival(&self.plan, &letter.raw))
    }
}
