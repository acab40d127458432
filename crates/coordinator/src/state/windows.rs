//! The windows of a TOML plan: their last revisions, the sums of roll-ups, and which of them are published next.
//!
//! The [`WindowIndex`] has their batches and counts. A stream with columns publishes [views](super::views) instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_protocol::stream::Cursor;
use cortado_stream::{Cut, PublishedWindow, SharedTexts, StreamPlan, WindowKey};
use cortado_windows::{Tally, group_key};

use super::index::{Published, WindowIndex};
pub(super) use series::PublishedIn;
use series::RoundSeries;
use span::SpanSum;

mod rounds;
mod series;
mod span;
mod sums;
mod touches;

/// About the bytes of memory of an entry of a tally, of an alert, and of an entry of a sum.
const TALLIED_BYTES: usize = 24;
const ALERT_BYTES: usize = 96;
pub(super) const SUM_BYTES: usize = 48;

/// What is published of the windows of a TOML plan.
#[derive(Debug, Default)]
pub(crate) struct Windows {
    /// The last revision of each window that is kept.
    revisions: BTreeMap<WindowKey, Revision>,
    /// The closed windows that the next rounds take, by their ends.
    sweep: BTreeSet<(i64, WindowKey)>,
    /// Published windows that need another revision, with at least these batches.
    touched: BTreeMap<WindowKey, Cut>,
    /// The windows that a round has last left out, because they affect such windows.
    waiting: BTreeSet<WindowKey>,
    /// The rounds of the edges that have a kept revision, in the order in which they were taken in.
    series: Vec<RoundSeries>,
    /// The sums over the last revisions, by span of a roll-up.
    spans: BTreeMap<WindowKey, SpanSum>,
    /// The paths of roll-ups, and the texts by which windows group.
    texts: SharedTexts,
}

/// What later rounds need of a published revision of a window.
#[derive(Debug)]
struct Revision {
    /// What it adds to roll-ups: by path.
    paths: Tally,
    /// Its counts, by group, if the plan has alerts over it.
    groups: Tally,
    /// The groups for which there is an alert.
    alerts: Box<[(u16, Vec<String>)]>,
    /// The first output batch of its round.
    place: (Edge, u64),
}

impl Windows {
    /// The batches that the next revision of a window must include, because other windows affect it.
    pub(super) fn touched(&self, key: WindowKey) -> Option<&Cut> {
        self.touched.get(&key)
    }

    /// Takes in the revisions of a round. Returns the windows that lacked nothing once they had theirs.
    pub(super) fn take_round(
        &mut self,
        index: &mut WindowIndex,
        plan: &StreamPlan,
        windows: Vec<PublishedWindow>,
        round: &PublishedIn,
    ) -> Vec<WindowKey> {
        let keys: Vec<_> = windows.iter().map(|window| window.key).collect();
        let mut settled = Vec::new();
        for window in windows {
            let key = window.key;
            self.take_revision(index, plan, window, round);
            if index.all[&key].is_dirty(self.touched(key)) {
                // Another coordinator may have published the window with batches that this one did not know.
                index.dirty.insert(key);
            } else {
                index.dirty.remove(&key);
                self.touched.remove(&key);
                self.sweep.remove(&(plan.end_of(key), key));
                settled.push(key);
            }
        }
        self.touch_unseen(index, &keys, round);
        self.touch_sums(index, plan, &keys, round);
        settled
    }

    /// Takes in a revision of a window, unless a newer one is known.
    fn take_revision(
        &mut self,
        index: &mut WindowIndex,
        plan: &StreamPlan,
        published: PublishedWindow,
        round: &PublishedIn,
    ) {
        let PublishedWindow { key, counted, duplicates, conflicts, paths, groups, alerts } =
            published;
        let texts = &mut self.texts;
        let paths: Tally =
            paths.into_iter().map(|(path, count)| (texts.share(&path), count)).collect();
        if index.cut_of(key).is_some_and(|before| !is_newer(&round.cut, before)) {
            for span in plan.spans_of(key) {
                self.spans.entry(span).or_default().note_rows(span, &paths);
            }
            return;
        }
        let revision = Revision {
            paths,
            groups: groups
                .into_iter()
                .map(|(group, count)| (texts.share(&group_key(&group)), count))
                .collect(),
            alerts: alerts.into(),
            place: round.place,
        };
        for span in plan.spans_of(key) {
            let sum = self.spans.entry(span).or_default();
            sum.add(span, &revision.paths);
            self.revisions.get(&key).iter().for_each(|before| sum.remove(span, &before.paths));
        }
        self.revisions.insert(key, revision);
        let cut = Arc::clone(&round.cut);
        index.all.entry(key).or_default().published =
            Some(Published { cut, counted, duplicates, conflicts });
    }

    /// Forgets the windows and the spans that end by a time.
    pub(super) fn retire(&mut self, plan: &StreamPlan, before_ms: i64) {
        self.revisions.retain(|key, _| plan.end_of(*key) > before_ms);
        self.touched.retain(|key, _| plan.end_of(*key) > before_ms);
        let edges = BTreeSet::from_iter(self.revisions.values().map(|last| last.place.0));
        self.series.retain(|series| edges.contains(&series.last.0));
        self.spans.retain(|span, _| plan.span_end(*span) > before_ms);
        self.texts.drop_unused();
    }

    /// The position before the rows of the newest windows. `outputs` has the number of batches of each edge.
    pub(crate) fn latest(&self, outputs: &BTreeMap<Edge, u64>, windows: usize) -> Cursor {
        let mut newest: Vec<_> =
            self.revisions.iter().map(|(key, last)| (key.1, last.place)).collect();
        newest.sort_unstable_by_key(|(start, _)| std::cmp::Reverse(*start));
        let mut first = outputs.clone();
        for (_, (edge, batch)) in newest.into_iter().take(windows) {
            first.entry(edge).and_modify(|first| *first = batch.min(*first)).or_insert(batch);
        }
        let mut cursor = Cursor::default();
        first.into_iter().for_each(|(edge, batch)| cursor.advance(edge, batch, 0));
        cursor
    }

    /// Estimated bytes of memory that they take.
    pub(super) fn bytes(&self) -> usize {
        let revisions = self.revisions.values().map(|last| {
            (last.paths.len() + last.groups.len()) * TALLIED_BYTES + last.alerts.len() * ALERT_BYTES
        });
        let sums = self.spans.values().map(|span| span.paths.len() * SUM_BYTES);
        revisions.chain(sums).sum::<usize>() + self.texts.bytes()
    }
}

/// Whether a cut supersedes another one: whether it contains it. If neither contains the other, all
/// nodes choose the same one, until the union of both is published.
fn is_newer(cut: &Cut, before: &Cut) -> bool {
    cut.contains(before)
        || !before.contains(cut)
            && (cut.batches(), cut.hash_text()) > (before.batches(), before.hash_text())
}
