//! The rows of roll-ups. A round makes those that its windows change. The work depends on these windows alone, not
//! on how many rows the span has.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use cortado_stream::rows::{is_days, metric_id, span_text, tell};
use cortado_stream::{Cut, OutputRow, Rollup, SEPARATOR, WindowKey};
use serde_json::{Map, Value, json};

use crate::text_list::{TextList, listed};
use crate::totals::Total;

/// Counts of a window by text, which a coordinator shares with its tasks.
pub type Tally = Arc<[(Arc<str>, u64)]>;

/// A span of a roll-up with windows of the round.
#[derive(Clone, Debug, Default)]
pub struct Span {
    /// Number of the roll-up, and the start of the span.
    pub key: WindowKey,
    /// The sum over the last revisions of its windows, by path.
    pub sums: Arc<BTreeMap<Arc<str>, u64>>,
    /// What the last revisions of the round's windows have added to the sum.
    pub before: Vec<Tally>,
    /// Whether all its rows are published again.
    pub is_whole: bool,
    /// Number of its published windows, with those of the round.
    pub windows: u64,
}

impl Span {
    /// Whether a path belongs to the roll-up of the span with this key.
    #[must_use]
    pub fn has_path((rollup, _): WindowKey, path: &str) -> bool {
        path.split(SEPARATOR).next().and_then(|number| number.parse().ok()) == Some(rollup)
    }
}

/// The changes of a span's sum in a round.
pub(crate) struct Sum<'r> {
    rollup: &'r Rollup,
    span: &'r Span,
    changes: Vec<(&'r str, i64)>,
    added: Vec<&'r (&'r str, TextList<&'r str>)>,
}

impl<'r> Sum<'r> {
    /// The changes by the new revisions of the span's windows.
    pub(crate) fn new(
        rollup: &'r Rollup,
        span: &'r Span,
        windows: impl Iterator<Item = &'r Total<'r>> + Clone,
    ) -> Self {
        let before = span.before.iter().flat_map(|paths| paths.iter());
        let mut changes: Vec<_> =
            before.map(|(path, count)| (&**path, -count.cast_signed())).collect();
        let now = windows.clone().flat_map(|window| &window.paths);
        changes.extend(now.map(|(path, count)| (*path, count.cast_signed())));
        if span.is_whole {
            changes.extend(span.sums.keys().map(|path| (&**path, 0)));
        }
        changes.retain(|(path, _)| Span::has_path(span.key, path));
        changes.sort_by_key(|(path, _)| *path);
        let mut added: Vec<_> = windows.flat_map(|window| &window.added).collect();
        added.sort_by_key(|(path, _)| *path);
        Self { rollup, span, changes, added }
    }

    /// The rows. `batches` counts those of the cut, and the output batches that the coordinator has read.
    pub(crate) fn rows(&self, cut: &Cut, batches: u64) -> impl Iterator<Item = OutputRow> {
        // Windows may be closed because publishers are silent, and other coordinators may have published some.
        // Then the same batches give another sum.
        let (revision, cut) = (batches + self.span.windows, cut.hash_text());
        let by_row = self.changes.chunk_by(|a, b| self.row_of(a.0) == self.row_of(b.0));
        by_row.filter_map(move |changes| self.row(changes, revision, &cut))
    }

    /// The start of a path that all paths of its row share, with the separator behind it.
    fn row_of<'p>(&self, path: &'p str) -> &'p str {
        let end = path.match_indices(SEPARATOR).nth(self.rollup.per.len());
        end.map_or(path, |(at, _)| &path[..=at])
    }

    /// The row with these changes, unless it stays as it is.
    fn row(&self, changes: &[(&str, i64)], revision: u64, cut: &str) -> Option<OutputRow> {
        let (rollup, (_, start_ms)) = (self.rollup, self.span.key);
        let start = self.row_of(changes[0].0);
        let added = &self.added[self.added.partition_point(|(path, _)| *path < start)..];
        let added = added.iter().take_while(|(path, _)| path.starts_with(start));
        let (count, ids) = listed(added.map(|(_, ids)| ids));
        let cancel_out =
            |of_path: &[(&str, i64)]| of_path.iter().map(|change| change.1).sum::<i64>() == 0;
        if count == 0 && !self.span.is_whole && changes.chunk_by(|a, b| a.0 == b.0).all(cancel_out)
        {
            return None;
        }
        let known = self.span.sums.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        let known = known.take_while(|(path, _)| path.starts_with(start));
        let mut sums: BTreeMap<_, _> =
            known.map(|(path, sum)| (&**path, sum.cast_signed())).collect();
        for (path, change) in changes {
            *sums.entry(path).or_default() += change;
        }
        let mut parts = Map::new();
        for (path, sum) in sums.into_iter().filter(|(_, sum)| *sum > 0) {
            tell(rollup, &mut parts, path[start.len()..].split(SEPARATOR), sum.cast_unsigned());
        }
        let texts: Vec<_> = start.split(SEPARATOR).skip(1).take(rollup.per.len()).collect();
        let mut row = Map::new();
        row.insert("metric_id".into(), metric_id(rollup, start_ms, &texts).into());
        let span = span_text(start_ms, rollup.every_ms);
        row.insert(if is_days(rollup.every_ms) { "date" } else { "start" }.into(), span.into());
        for (field, text) in rollup.per.iter().zip(texts) {
            row.insert(field.last().to_owned(), text.into());
        }
        row.insert("revision".into(), revision.into());
        row.insert("cut".into(), cut.into());
        row.insert("metrics".into(), Value::Object(parts));
        row.insert("input_event_count".into(), count.into());
        if let Some(ids) = ids {
            row.insert("input_event_ids".into(), json!(ids));
        }
        Some(OutputRow::new(&rollup.output, row))
    }
}
