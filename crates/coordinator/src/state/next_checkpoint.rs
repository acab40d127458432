//! Makes the next checkpoint. This changes nothing: a checkpoint is in force only once it is read back as a published
//! round (`take_checkpoint`).
//!
//! A checkpoint is the last one, plus the totals of all that is dropped now: windows, batches of publishers, and rounds.
//! So totals are the same before and after it, and a coordinator that begins with it needs only what lies above its
//! *floors*, the first kept number of each edge.
//!
//! Each edge has a *generation*. Members promise to open no edge below some generation, and only then can the ended
//! edges below it be dropped: otherwise one of them could be opened again, and count twice.

use std::collections::{BTreeMap, BTreeSet};

use cortado_core::coordinator::StreamLog;
use cortado_protocol::Edge;
use cortado_protocol::stream::Cursor;
use cortado_stream::compaction::{Compacted, Sent};
use cortado_stream::{Checkpoint, Cut, RetiredOutput, RetiredSource, StreamPlan};

use super::retirement::out_of_reach_ms;
use super::{Source, State};

/// Most seals that a stream keeps of publishers whose batches are all in parts.
const SEALS: usize = 4_096;

impl State {
    /// The checkpoint that retires the windows that end by `before_ms`, whose published revisions must all have been
    /// read. The caller then puts its ballot in the place of that time.
    /// `generation` is the lowest one of new publishers, if all members have promised that.
    pub(crate) fn next_checkpoint(
        &self,
        (log, plan): (&StreamLog, &StreamPlan),
        before_ms: i64,
        generation: Option<u32>,
    ) -> Checkpoint {
        let mut next = self.checkpoint.as_deref().cloned().unwrap_or_default();
        next.before_ms = before_ms;
        next.delivered = self.delivered.clone().into_iter().collect();
        self.add_retired_windows(plan, &mut next);
        // All members had promised the last checkpoint's generation, so all publishers of earlier ones are known.
        let known_below = next.generation;
        next.generation = generation.unwrap_or(known_below);
        next.epochs = self.next_epochs(plan, before_ms);
        next.compacted = self.next_parts((log, plan), (before_ms, &next.epochs), known_below);
        next.sources = self.next_sources(plan, &next);
        self.drop_ended_publishers((log, plan), known_below, &mut next);
        next.outputs = self.next_outputs((log, plan), &next);
        next
    }

    /// Adds the counts of the windows that `next` retires. Events that their last revisions lack came too late.
    fn add_retired_windows(&self, plan: &StreamPlan, next: &mut Checkpoint) {
        let before_ms = next.before_ms;
        next.late += self.late;
        if self.retired_ms().is_none_or(|at| at < plan.last_end_by(before_ms)) {
            next.spans = self.windows.retired_spans(plan, before_ms);
        }
        let retired = self.index.all.iter().filter(|(key, _)| plan.end_of(**key) <= before_ms);
        for ((kind, _), window) in retired {
            let published = window.published.as_ref();
            // An event lies in one window of each kind, so only the first kind is counted.
            if *kind == 0 {
                next.late += window.open();
                next.counted += published.map_or(0, |last| last.counted);
                next.duplicates += published.map_or(0, |last| last.duplicates);
                next.conflicts += published.map_or(0, |last| last.conflicts);
            }
            next.windows += u64::from(published.is_some());
        }
    }

    /// The new floor of each publisher, with the totals of its batches below that.
    fn next_sources(&self, plan: &StreamPlan, next: &Checkpoint) -> Vec<RetiredSource> {
        let last = BTreeMap::from_iter(next.sources.iter().map(|source| (source.edge, source)));
        let has_parts = next.compacted != Compacted::default();
        let kept_ms = out_of_reach_ms(plan, next.before_ms);
        let next_source = |(edge, source): (&Edge, &Source)| {
            let (age, mut dropped) = self.compacted_age(*edge, &source.age);
            let (floor, retired) = age.after(kept_ms);
            dropped += retired;
            let ended = source.ended && floor == source.read;
            // If batches are left above the floor, a new coordinator gets the later watermarks from them.
            let watermark_ms = match ended || has_parts && floor == source.read {
                true => source.watermark_ms,
                false => source.reached_ms.map(|at| at.min(next.before_ms)),
            };
            let received = dropped.rows + last.get(edge).map_or(0, |last| last.received);
            let dead = dropped.dead + last.get(edge).map_or(0, |last| last.dead);
            RetiredSource { edge: *edge, floor, received, dead, watermark_ms, ended }
        };
        self.sources.iter().map(next_source).collect()
    }

    /// Replaces the publishers of which nothing is kept by their totals, and sets the cut of the others. Only
    /// generations below `known_below` can go: no member opens such a publisher again.
    fn drop_ended_publishers(
        &self,
        (log, plan): (&StreamLog, &StreamPlan),
        known_below: u32,
        next: &mut Checkpoint,
    ) {
        // If its events can't be told from new ones, a publisher that returns needs its seal to go on.
        let needs_seals = next.compacted != Compacted::default()
            && (plan.id_fields().is_empty() || plan.has_arrival_times())
            && log.seals.len() <= SEALS;
        let may_go = |RetiredSource { edge, ended, floor, .. }: &RetiredSource| {
            edge.generation().is_some_and(|generation| generation < known_below)
                && *ended
                && *floor == self.read_of(*edge)
                && !(needs_seals && log.seals.contains_key(edge) && !edge.is_statement())
        };
        // The generations of one publisher go together: the one after a sealed one sends its uncounted batches, and a
        // later one has to know both.
        let publisher = |source: &RetiredSource| {
            log.publishers.get(&source.edge).map(|publisher| (&publisher.name, publisher.opened_ms))
        };
        let staying = next.sources.iter().filter(|source| !may_go(source));
        let staying = BTreeSet::from_iter(staying.filter_map(publisher));
        let goes = |source: &mut RetiredSource| {
            may_go(source) && publisher(source).is_none_or(|name| !staying.contains(&name))
        };
        let mut batches = next.cut.over();
        for RetiredSource { floor, received, dead, .. } in next.sources.extract_if(.., goes) {
            batches += floor;
            next.over.publishers += 1;
            next.over.received += received;
            next.over.dead += dead;
        }
        let read = next.sources.iter().map(|source| (source.edge, self.read_of(source.edge)));
        next.cut = Cut::new(known_below, batches, read);
    }

    /// The new floor of each edge of outputs, with the number of rows below that.
    fn next_outputs(
        &self,
        (log, plan): (&StreamLog, &StreamPlan),
        next: &Checkpoint,
    ) -> Vec<RetiredOutput> {
        let last =
            BTreeMap::from_iter(next.outputs.iter().map(|output| (output.edge, output.rows)));
        let delivered = self.delivered_to_webhooks(log, plan);
        let next_output = |edge: &Edge| {
            let (floor, dropped) = self.retired_outputs(*edge, next.before_ms, &delivered);
            // The manifest has all that the coordinator of views needs of archived entries.
            let archived = if plan.has_columns() { next.compacted.archived_end(*edge) } else { 0 };
            let rows = dropped.rows + last.get(edge).copied().unwrap_or_default();
            RetiredOutput { edge: *edge, floor: floor.max(archived), rows }
        };
        self.outputs.keys().map(next_output).collect()
    }

    /// The first entry of an edge of outputs that stays when the windows that end by a time are retired, and what goes.
    /// Rows are kept until they are `delivered`, and segments while a view has them.
    pub(super) fn retired_outputs(
        &self,
        edge: Edge,
        before_ms: i64,
        delivered: &[Cursor],
    ) -> (u64, Sent) {
        let segments = self.segments().filter(|(logged, _)| *logged == edge);
        let segments = segments.filter_map(|(_, numbers)| numbers.iter().next());
        let needed =
            delivered.iter().map(|done| done.of(edge).0).chain(segments).min().unwrap_or(u64::MAX);
        self.ages
            .get(&edge)
            .map_or_else(Default::default, |age| age.after(before_ms.min(age.keeping(needed))))
    }
}
