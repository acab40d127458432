//! What the checkpoint of a compaction changes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use cortado_core::coordinator::StreamLog;
use cortado_protocol::epochs::Epochs;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::compaction::{Compacted, Holds, Sent};
use cortado_stream::{Checkpoint, StreamPlan};

use super::State;
use super::compacting::Compacting;
use super::epochs::kept_ms;
use super::retirement::out_of_reach_ms;
use crate::age::Age;

impl State {
    /// The parts.
    pub(crate) fn compacted(&self) -> &Compacted {
        static NONE: LazyLock<Compacted> = LazyLock::new(Compacted::default);
        self.checkpoint.as_ref().map_or(&NONE, |checkpoint| &checkpoint.compacted)
    }

    /// The compaction that follows from the checkpoint in force.
    pub(crate) fn compacting(&self) -> Option<&Compacting> {
        self.compacting
            .as_deref()
            .filter(|compacting| compacting.checkpoint_ms == self.checkpoint_ballot())
    }

    /// The same, if the next checkpoint commits it.
    pub(crate) fn complete_compaction(&self) -> Option<&Compacting> {
        self.compacting().filter(|compacting| compacting.is_complete)
    }

    pub(super) fn has_corrections(&self) -> bool {
        self.compacted().has_corrections
            || self.sources.keys().any(|edge| edge.is_correction() || edge.is_outbox())
    }

    /// The newest schema set that a batch has named. It may have the longest horizon.
    pub(crate) fn newest_set(&self) -> u32 {
        let sets = self.sources.values().filter_map(|source| source.sets.keys().next_back());
        sets.copied().fold(self.compacted().schema_set, u32::max)
    }

    /// The first batch of a publisher, or the first entry of an edge of outputs, that is neither retired nor in a part.
    pub(crate) fn floor(&self, edge: Edge) -> u64 {
        let age = self.sources.get(&edge).map(|source| &source.age).or(self.ages.get(&edge));
        age.map_or(0, |age| age.floor).max(self.compacted().archived_end(edge))
    }

    /// The entries of outputs that have to be read from parts, with these parts.
    pub(crate) fn unread_archives(&self) -> impl Iterator<Item = (Edge, Range<u64>, Vec<Edge>)> {
        self.compacted().archived.iter().filter_map(|(edge, end)| {
            let read = self.read_of(*edge);
            (read < *end).then(|| {
                let parts = self.compacted().rows_from(*edge, read).into_iter();
                (*edge, read..*end, parts.map(|(_, part, _)| part).collect())
            })
        })
    }

    /// Bytes of the batches that are in no part.
    pub(crate) fn tail_bytes(&self) -> u64 {
        self.sources.values().map(|source| source.age.bytes()).sum()
    }

    /// Whether the rows that views have published are all there, in the log or in parts.
    pub(crate) fn has_all_rows(&self) -> bool {
        self.checkpoint.is_some()
            && self.retired_ms().is_none()
            && self.compacted().erased.is_empty()
    }

    /// The ages of a publisher's batches after the next checkpoint has committed its compaction, and what they lose by that.
    pub(super) fn compacted_age(&self, edge: Edge, age: &Age) -> (Age, Sent) {
        let (mut age, done) = (age.clone(), self.complete_compaction());
        let sent = done.and_then(|done| done.sent.get(&edge)).copied().unwrap_or_default();
        done.and_then(|done| done.floors.get(&edge))
            .into_iter()
            .for_each(|floor| age.compact(*floor, sent));
        (age, sent)
    }

    /// The parts as of the next checkpoint. It retires the windows that end by a time, and knows all parts of the
    /// generations below a number.
    pub(super) fn next_parts(
        &self,
        (log, plan): (&StreamLog, &StreamPlan),
        (before_ms, epochs): (i64, &Epochs),
        known_below: u32,
    ) -> Compacted {
        let mut next = Compacted { retired_ms: None, ..self.compacted().clone() };
        if let Some(done) = self.complete_compaction() {
            next.remove(|part, _| done.replaced.contains(&part));
            next.parts.extend(done.made.iter().cloned());
            done.valid
                .iter()
                .for_each(|(window, events)| *next.valid.entry(*window).or_default() += events);
            next.digests.clone_from(&done.digests);
            next.archived.extend(&done.output_floors);
            next.erased.extend(done.output_floors.iter().filter(|_| done.deletions.is_some()));
            // Rows that wait for a webhook are left to the next vacuum.
            next.vacuumed =
                done.deletions.filter(|_| !done.has_rows_of_views()).unwrap_or(next.vacuumed);
            (next.has_corrections, next.schema_set) = (self.has_corrections(), self.newest_set());
        }
        next.digests.retain(|edge, _| self.sources.get(edge).is_some_and(|source| !source.ended));
        let hooks = self.delivered_to_webhooks(log, plan);
        let kept_ms = kept_ms(plan, before_ms, epochs);
        next.remove(|_, part| match &part.holds {
            // A new coordinator reads the rounds of windows from their floor on.
            Holds::Rows { edge, numbers, .. } if !plan.has_columns() => {
                numbers.end <= self.retired_outputs(*edge, before_ms, &hooks).0
            }
            Holds::Rows { edge, numbers, .. } => {
                part.until_ms <= before_ms
                    && hooks.iter().all(|done| done.of(*edge).0 >= numbers.end)
            }
            _ => part.until_ms <= kept_ms,
        });
        next.dropped.retain(|part| part.generation() >= Some(known_below));
        next.valid.retain(|window, _| plan.end_of(*window) > before_ms);
        if next != Compacted::default() {
            next.reached_ms = [false, true].map(|backfill| self.reached_ms(log, backfill));
        }
        next
    }

    /// Lets the batches go that a checkpoint has in parts. Returns `false` if this coordinator does not know what they had.
    pub(super) fn take_parts(&mut self, plan: &StreamPlan, checkpoint: &Checkpoint) -> bool {
        let is_own = self
            .complete_compaction()
            .is_some_and(|done| done.committed_ms == Some(checkpoint.before_ms));
        let kept_ms = out_of_reach_ms(plan, checkpoint.retired_ms());
        let ages = self.sources.iter().map(|(edge, source)| {
            let age = &source.age;
            (*edge, if is_own { self.compacted_age(*edge, age).0 } else { age.clone() })
        });
        let ages = BTreeMap::from_iter(ages);
        // A publisher that leaves has nothing left.
        let floors = BTreeMap::from_iter(
            checkpoint.sources.iter().map(|source| (source.edge, source.floor)),
        );
        let floor_of =
            |edge: &Edge| floors.get(edge).copied().unwrap_or_else(|| self.read_of(*edge));
        if ages.iter().any(|(edge, age)| age.after(kept_ms).0 != floor_of(edge)) {
            return false;
        }
        let trim = |edge: &Edge, numbers: &mut Coverage| {
            *numbers =
                numbers.minus(&Coverage::range(0, ages.get(edge).map_or(0, |age| age.floor)));
            !numbers.is_empty()
        };
        let cut = Arc::new(checkpoint.cut.clone());
        for (key, window) in &mut self.index.all {
            window.batches.retain(trim);
            if plan.has_columns() && !self.index.dirty.contains(key) {
                window.published.iter_mut().for_each(|last| last.cut = Arc::clone(&cut));
            }
        }
        self.index.behind.values_mut().for_each(|batches| batches.retain(trim));
        for (edge, source) in &mut self.sources {
            source.sets.retain(|_, numbers| trim(edge, numbers));
            source.age.clone_from(&ages[edge]);
        }
        true
    }
}
