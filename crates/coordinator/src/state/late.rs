//! Events that came too late for their windows: their numbers and times, and which of them lack rows.

use std::collections::BTreeMap;

use cortado_protocol::stream::{LateSpan, LateTimes};
use cortado_protocol::{Coverage, Edge};
use cortado_stream::{LateBatch, LateEvents, StreamPlan};

use super::State;

/// Bytes of batches after which a round of rows takes no more.
const BYTES_PER_ROUND: u64 = 1 << 20;

impl State {
    /// The times of all events that came too late.
    pub(crate) fn late_times(&self, plan: &StreamPlan) -> LateTimes {
        let mut all = self.checkpoint_late_times.clone();
        // A checkpoint of release 0.1 has only their number.
        if let Some(checkpoint) =
            self.checkpoint.as_ref().filter(|checkpoint| checkpoint.late > all.events())
        {
            let times = i64::MIN..plan.last_end_by(checkpoint.retired_ms());
            all.add(LateSpan { times, events: checkpoint.late - all.events() });
        }
        self.late_times.spans().iter().for_each(|span| all.add(span.clone()));
        all
    }

    /// The numbers of such events of the publishers that may have any.
    pub(crate) fn too_late_by_edge(&self) -> BTreeMap<Edge, Option<u64>> {
        let all = self.sources.iter().map(|(edge, source)| (*edge, source.too_late));
        all.filter(|(_, events)| *events != Some(0)).collect()
    }

    /// A batch has events in a window that is retired without them.
    pub(super) fn note_late(
        &mut self,
        (edge, number): (Edge, u64),
        (start_ms, events): (i64, Option<u64>),
        bytes: u64,
    ) {
        if !self.late_published.contains(&(edge, number, start_ms)) {
            let late = self.late_batches.entry((edge, number)).or_default();
            late.windows.entry(start_ms).or_insert(events);
            late.bytes = bytes;
        }
    }

    /// Windows that end by a time are about to be retired: notes the events that they do not include.
    /// Returns whether there are any without rows.
    pub(crate) fn settle_late(&mut self, plan: &StreamPlan, before_ms: i64) -> bool {
        let is_settled = |key: &&(u16, i64)| key.0 == 0 && plan.end_of(**key) <= before_ms;
        let keys = Vec::from_iter(self.index.dirty.iter().filter(is_settled).copied());
        let (parts, mut late) = (self.parts_near(plan, &keys), Vec::new());
        for key in &keys {
            let Some(window) = self.index.all.get(key) else { continue };
            let parts = parts.within(key.1..plan.end_of(*key)).filter(|_| window.open() > 0);
            late.extend(parts.map(|(part, _)| ((part, 0), key.1)));
            for edge in window.batches.keys() {
                let numbers = window.unpublished(*edge);
                late.extend(numbers.iter().map(|number| ((*edge, number), key.1)));
            }
        }
        for (batch, start_ms) in late {
            self.note_late(batch, (start_ms, None), BYTES_PER_ROUND);
        }
        !self.late_batches.is_empty()
    }

    /// The next batches of a publisher with late events without rows.
    pub(crate) fn next_late(&self) -> Option<LateEvents> {
        let (edge, _) = *self.late_batches.keys().next()?;
        let publisher =
            self.sources.get(&edge).map(|source| source.name.clone()).unwrap_or_default();
        let (mut batches, mut events, mut bytes) = (Vec::new(), Some(0), 0);
        for ((_, number), late) in self.late_batches.range((edge, 0)..=(edge, u64::MAX)) {
            bytes += late.bytes;
            if bytes > BYTES_PER_ROUND && !batches.is_empty() {
                break;
            }
            for more in late.windows.values() {
                events = events.zip(*more).map(|(events, more)| events + more);
            }
            let windows = late.windows.keys().copied().collect();
            batches.push(LateBatch { number: *number, windows });
        }
        let cut_of = |start: &i64| Some((*start, self.index.cut_of((0, *start))?.clone()));
        let of_part = batches.iter().filter(|_| edge.is_part()).flat_map(|batch| &batch.windows);
        let included = of_part.filter_map(cut_of).collect();
        Some(LateEvents { included, edge, publisher, batches, events })
    }

    /// Rows of late events were published.
    pub(super) fn take_late_rows(&mut self, published: &[(Edge, LateBatch)]) {
        for (edge, LateBatch { number, windows }) in published {
            let place = (*edge, *number);
            self.late_published.extend(windows.iter().map(|start_ms| (*edge, *number, *start_ms)));
            let Some(late) = self.late_batches.get_mut(&place) else { continue };
            late.windows.retain(|start_ms, _| !windows.contains(start_ms));
            if late.windows.is_empty() {
                self.late_batches.remove(&place);
            }
        }
    }

    /// The batches of a publisher with late events without rows.
    pub(super) fn late_without_rows(&self, edge: Edge) -> Coverage {
        let of_edge = self.late_batches.range((edge, 0)..=(edge, u64::MAX));
        of_edge.map(|((_, number), _)| *number).collect()
    }
}
