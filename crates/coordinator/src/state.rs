//! What a coordinator knows of a stream: the positions of its publishers, the batches of each
//! window, and what was published. All of it can be read again from the ledgers.
//!
//! An *edge* is the numbered sequence of one writer: a publisher's batches of events, or a coordinator's outputs. A
//! *cut* is a number of batches for each edge, and a *round* is what a coordinator publishes as of one cut, in one or
//! more entries. A stream with a TOML plan publishes windows, of one *kind* for each length. A stream with columns has
//! one kind, its *panes*, and folds them into views. A window is *dirty* while it needs a new revision. Old batches are
//! compacted into *parts*.
//!
//! | transition | takes | file |
//! |---|---|---|
//! | `read` | the summaries of publishers' batches | this one |
//! | `take_publishers` | their openings and seals | `publishers` |
//! | `published` | a round of outputs | `published` |
//! | `take_checkpoint` | a retirement or a compaction | `take_checkpoint` |
//!
//! Invariants, which hold between any two inputs:
//! - A sealed publisher has a source. One that is over has none.
//! - Of a source, the batches below `age.floor` are retired or in parts, and each one from there to `read` has
//!   the time at which it can be dropped.
//! - A dirty window is in the index, is not retired, and has only batches that were read.
//! - No batch is both in `dead` and in `dead_published`, and no window of a batch both in `late_batches` and in
//!   `late_published`. So a dead letter or a late event gets its row once.
//! - A round that the fence has made void lies below the position of its edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::{Brief, LETTERS_BYTES, Reasons, StreamLog};
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::stream::{Cursor, EventCounts, LateTimes, Publisher, Seal};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::{Checkpoint, Cut, Fence, StreamPlan, Webhook, WindowKey};
use cortado_views::StatementCounts;

use index::{Window, WindowIndex};
use source::Source;
use windows::Windows;

use super::age::Age;

pub(super) mod background;
pub(super) mod compacting;
mod compaction;
pub(crate) mod epochs;
mod hold;
mod index;
mod invariants;
mod keys;
mod late;
mod metrics;
mod near;
mod next_checkpoint;
mod panes;
mod published;
mod publishers;
mod retirement;
pub(super) mod rounds;
mod source;
mod sweep_pacer;
mod take_checkpoint;
pub(super) mod views;
mod windows;

/// Number of batches with unpublished late events beyond which no more summaries are read.
const LATE_BATCHES: usize = 4_096;

/// Events of a batch that came too late, and for which there are no rows yet.
#[derive(Debug, Default)]
struct Late {
    /// Their number by start of the window, if it is known.
    windows: BTreeMap<i64, Option<u64>>,
    /// Bytes of the whole batch as it was sent; an upper limit if they are not known.
    bytes: u64,
}

/// All that a coordinator has read of one stream.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) sources: BTreeMap<Edge, Source>,
    /// The batches and the counts of each window, or of each pane of a stream with columns.
    pub(super) index: WindowIndex,
    /// The next retirement: its time, and the windows that are published before it.
    due: Option<(i64, BTreeSet<WindowKey>)>,
    /// Batches with dead letters that no output includes yet, with the bytes of memory for these letters.
    dead: BTreeMap<(Edge, u64), u64>,
    /// Dead letters of the batches that were read, by class of their reasons.
    reasons: Reasons,
    /// What all outputs together include.
    included: Cut,
    /// The batches whose dead letters are published.
    dead_published: Cut,
    /// What is published of a stream with a TOML plan.
    pub(super) windows: Windows,
    /// What is published of a stream with columns.
    pub(super) views: views::Views,
    /// Positions of the deliveries to webhooks, by output.
    delivered: BTreeMap<String, Cursor>,
    /// Output batches that were read, by edge: a gap-free prefix.
    pub(super) outputs: BTreeMap<Edge, u64>,
    /// The last numbers of rounds that lack entries here, by their edges and first numbers.
    unfinished: BTreeMap<(Edge, u64), u64>,
    /// The rounds that the checkpoint has ruled out, and the first one that was met on each edge.
    fence: Option<Arc<Fence>>,
    void: BTreeMap<Edge, u64>,
    /// The age of the output batches.
    ages: BTreeMap<Edge, Age>,
    /// Sealed publishers whose seals were applied.
    sealed: BTreeSet<Edge>,
    /// The checkpoint in force.
    checkpoint: Option<Arc<Checkpoint>>,
    /// The compaction in progress.
    pub(super) compacting: Option<Box<compacting::Compacting>>,
    /// The entries of outputs with checkpoints and with the states of views. No part needs them.
    pub(super) rowless: BatchSet,
    /// Bytes of the events in its parts, as they were sent.
    compacted_bytes: u64,
    /// Number of events that came too late for retired windows, and that the checkpoint does not
    /// include.
    late: u64,
    /// Their times, and those of the late events that the checkpoint includes.
    late_times: LateTimes,
    checkpoint_late_times: LateTimes,
    /// Batches with such events that have no rows yet.
    late_batches: BTreeMap<(Edge, u64), Late>,
    /// The batches and the starts of the windows whose late events have rows.
    late_published: BTreeSet<(Edge, u64, i64)>,
    /// The batches that were read contain no later event.
    until_ms: i64,
    /// Window rows published.
    pub(super) rows: u64,
}

/// The webhooks of a stream's plan, and then those of its views.
pub(super) fn webhooks<'w>(
    log: &'w StreamLog,
    plan: &'w StreamPlan,
) -> impl Iterator<Item = &'w Webhook> {
    plan.webhooks().iter().chain(log.views.current().filter_map(|view| view.webhook.as_ref()))
}

impl State {
    /// Adds the summaries of the next batches. With `drop_late`, published windows get no more
    /// revisions: a fault that the simulator has to find.
    pub(super) fn read(
        &mut self,
        (now, drop_late): (Duration, bool),
        plan: &StreamPlan,
        briefs: Vec<Brief>,
        seals: Option<&BTreeMap<Edge, Seal>>,
    ) {
        for brief in briefs {
            let (edge, number) = (brief.edge, brief.number);
            if self.is_over(edge) {
                continue;
            }
            let source = self.sources.entry(edge).or_insert_with(|| Source::new(now));
            let seal = seals.and_then(|seals| seals.get(&edge));
            if seal.map_or(source.read, |seal| seal.next(source.read)) != number {
                continue;
            }
            source.take(now, plan, &brief);
            for (reason, letters) in &brief.reasons {
                *self.reasons.entry(*reason).or_default() += letters;
            }
            self.until_ms = self.until_ms.max(source.until_ms);
            for count in brief.windows {
                if self.is_retired(plan, count.key) {
                    self.came_late(plan, count, (edge, number), brief.bytes);
                    let batch = Coverage::range(number, number + 1);
                    self.keep_for_duplicates(plan, count.key, [(edge, batch)]);
                    continue;
                }
                let window = self.index.all.entry(count.key).or_default();
                window.batches.entry(edge).or_default().insert(number);
                window.valid += u64::from(count.events);
                // Copies of its events in other windows may have changed what counts in this one.
                let touched = self.windows.touched(count.key);
                if window.is_dirty(touched) && !(drop_late && window.published.is_some()) {
                    self.index.dirty.insert(count.key);
                }
            }
            if (brief.dead > 0 || brief.letters_bytes > 0) && !self.dead_published.has(edge, number)
            {
                self.dead.insert((edge, number), brief.letters_bytes);
            }
        }
    }

    /// Takes in the positions of deliveries to webhooks.
    pub(super) fn take_delivered(&mut self, delivered: &[(String, Cursor)]) {
        for (output, cursor) in delivered {
            self.delivered.entry(output.clone()).or_default().join(cursor);
        }
    }

    /// The position of the deliveries of an output to its webhook.
    pub(super) fn delivered(&self, output: &str) -> Cursor {
        self.delivered.get(output).cloned().unwrap_or_default()
    }

    /// How many batches of a publisher or of an output were read. For an edge that is over, this is
    /// more than any edge has.
    pub(super) fn read_of(&self, edge: Edge) -> u64 {
        let of_output = self.outputs.get(&edge).copied();
        let read = of_output.or_else(|| Some(self.sources.get(&edge)?.read));
        match read {
            Some(read) => read,
            None if self.is_over(edge) => NUMBERS,
            None => self.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.cut.of(edge)),
        }
    }

    /// Whether a publisher or a coordinator has ended and nothing of it is kept. The job log may still contain it for a
    /// moment.
    pub(super) fn is_over(&self, edge: Edge) -> bool {
        self.checkpoint.as_ref().is_some_and(|checkpoint| {
            checkpoint.cut.is_over(edge)
                || checkpoint.past().is_some_and(|(past, _)| past.replaces(edge))
        })
    }

    /// The publishers that are not over.
    pub(super) fn publishers<'l>(
        &'l self,
        log: &'l StreamLog,
    ) -> impl Iterator<Item = &'l Publisher> {
        let publishers = log.publishers.iter().filter(|(edge, _)| !self.is_over(**edge));
        publishers.map(|(_, publisher)| publisher)
    }

    /// No event of the batches that were read is later, in milliseconds since the Unix epoch.
    pub(super) fn until_ms(&self) -> i64 {
        self.until_ms
    }

    /// What all outputs together include.
    pub(super) fn included(&self) -> &Cut {
        &self.included
    }

    /// Whether the rounds in parts were read, and all batches that any output includes. A coordinator that has just begun may
    /// have read outputs before their batches.
    pub(super) fn has_caught_up(&self) -> bool {
        self.cut().contains(&self.included) && self.unread_archives().next().is_none()
    }

    /// Whether so many dead letters or late events wait for publication that no more batches are read. Batches
    /// that an output includes are always read: until then nothing is published.
    pub(super) fn is_full(&self) -> bool {
        let is_much = self.dead.values().sum::<u64>() >= LETTERS_BYTES
            || self.late_batches.len() >= LATE_BATCHES;
        is_much && self.has_caught_up()
    }

    /// Whether dead letters wait for their rows.
    pub(super) fn has_letters(&self) -> bool {
        !self.dead.is_empty()
    }

    /// Whether events that came too late wait for their rows.
    pub(super) fn has_late(&self) -> bool {
        !self.late_batches.is_empty()
    }

    /// The end of the newest window with an event of a publisher that imports no old data.
    pub(super) fn newest_ms(&self, log: &StreamLog) -> Option<i64> {
        let live = self.publishers(log).filter(|publisher| !publisher.backfill);
        live.filter_map(|publisher| self.sources.get(&publisher.edge())?.newest_ms).max()
    }

    /// Windows that end by this time can be closed; `None` if some publisher has sent nothing yet.
    /// Publishers that have ended, import old data or are idle do not delay windows. If there is no
    /// other publisher, all windows can be closed, and later events make revisions.
    pub(super) fn watermark(
        &self,
        log: &StreamLog,
        plan: &StreamPlan,
        now: Duration,
    ) -> Option<i64> {
        let (mut lowest, newest_ms) = (Some(i64::MAX), self.newest_ms(log));
        let mut any =
            self.checkpoint.as_ref().is_some_and(|checkpoint| checkpoint.over.publishers > 0);
        for publisher in self.publishers(log) {
            any = true;
            let source = self.sources.get(&publisher.edge());
            if publisher.backfill
                || source.is_some_and(|source| source.ended || source.is_idle(plan, now, newest_ms))
            {
                continue;
            }
            lowest = lowest.min(source.and_then(|source| source.watermark_ms));
        }
        lowest.filter(|_| any)
    }

    /// Whether the last revision of some window lacks batches of a publisher, or late batches of the
    /// publisher still decide what counts in other windows.
    pub(super) fn has_unpublished(&self, edge: Edge) -> bool {
        let open = self.index.dirty.iter().filter_map(|key| self.index.all.get(key));
        !self.late_of(edge).is_empty()
            || !self.late_without_rows(edge).is_empty()
            || open.into_iter().any(|window| !window.unpublished(edge).is_empty())
    }

    /// Batches of a publisher that were read and have events in windows, but that no published window
    /// includes.
    pub(super) fn unpublished(&self, edge: Edge) -> Coverage {
        let (mut published, mut open) = (Coverage::default(), self.late_of(edge));
        open.union(&self.late_without_rows(edge));
        for window in self.index.all.values() {
            let Some(batches) = window.batches.get(&edge) else { continue };
            let unpublished = window.unpublished(edge);
            published.union(&batches.minus(&unpublished));
            open.union(&unpublished);
        }
        open.minus(&published)
    }

    /// The batches that were read.
    pub(super) fn cut(&self) -> Cut {
        let settled = self.checkpoint.as_ref().map(|checkpoint| &checkpoint.cut);
        let (generation, over) = settled.map_or((0, 0), |cut| (cut.generation(), cut.over()));
        Cut::new(generation, over, self.sources.iter().map(|(edge, source)| (*edge, source.read)))
    }

    /// Whether a cut has a part of a SQL statement, and not all of it.
    pub(super) fn is_torn(&self, cut: &Cut) -> bool {
        let is_whole = |edge, end| {
            self.is_over(edge)
                || self.sources.get(&edge).is_some_and(|source| {
                    source.ended && end >= source.read
                        || Edge::is_outbox(edge) && !source.continued.contains(end - 1)
                })
        };
        cut.edges().any(|(edge, end)| edge.is_statement() && end > 0 && !is_whole(edge, end))
    }

    /// What SQL statements have done, as far as the views have folded them.
    pub(super) fn statements(&self) -> StatementCounts {
        self.manifest().map(|manifest| manifest.statements.clone()).unwrap_or_default()
    }

    /// Whether everything read was published.
    pub(super) fn is_settled(&self) -> bool {
        self.index.dirty.is_empty() && self.dead.is_empty() && self.late_batches.is_empty()
    }

    /// Whether all publishers have ended.
    pub(super) fn have_ended(&self, log: &StreamLog) -> bool {
        self.publishers(log).all(|publisher| self.has_ended(publisher))
    }

    /// Whether a publisher has ended: its last batch and all before it are durable.
    pub(super) fn has_ended(&self, publisher: &Publisher) -> bool {
        let edge = publisher.edge();
        self.is_over(edge) || self.sources.get(&edge).is_some_and(|source| source.ended)
    }

    /// Numbers of events by outcome. An event lies in one window of each kind; only windows of the
    /// plan's first kind are counted.
    pub(super) fn counts(&self) -> EventCounts {
        let mut counts = EventCounts { retired: self.late, ..EventCounts::default() };
        if let Some(checkpoint) = &self.checkpoint {
            counts.counted += checkpoint.counted;
            counts.duplicates += checkpoint.duplicates;
            counts.dead += checkpoint.conflicts;
            counts.retired += checkpoint.late;
            counts.received += checkpoint.over.received;
            counts.dead += checkpoint.over.dead;
        }
        for source in self.sources.values() {
            counts.received += source.received;
            counts.dead += source.dead;
        }
        for window in self.index.all.range(..(1, i64::MIN)).map(|(_, window)| window) {
            if let Some(published) = &window.published {
                counts.counted += published.counted;
                counts.duplicates += published.duplicates;
                counts.dead += published.conflicts;
            }
            counts.open += window.open();
        }
        counts
    }

    /// The numbers of open and closed windows.
    pub(super) fn window_counts(&self, plan: &StreamPlan) -> (u64, u64) {
        let closed_ms = self.manifest().map_or(i64::MAX, |manifest| manifest.progress.closed_ms);
        let is_closed = |(key, window): &(&WindowKey, &Window)| {
            window.published.is_some() && plan.end_of(**key) <= closed_ms
        };
        let published = self.index.all.iter().filter(is_closed).count() as u64;
        let retired = self.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.windows);
        (self.index.all.len() as u64 - published, published + retired)
    }
}

#[cfg(test)]
mod tests;
