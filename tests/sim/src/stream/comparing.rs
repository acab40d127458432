//! Compares what a stream has published with what one process counts.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::stream::StreamStatus;
use cortado_stream::{parse_time, time_text};
use serde_json::Value;

use super::model::{Counted, HORIZON_MS, Model};
use super::owner::StreamOwner;
use crate::scenario::Retention;

/// The span of a row of "sums", in milliseconds.
const SUMS_MS: i64 = 5_000;

impl StreamOwner {
    /// Compares what was published of a stream that keeps its events for a few seconds only: what came too
    /// late is not counted, and what was not read in time is not known.
    fn compare_kept(
        &self,
        end: &StreamStatus,
        model: &Model,
        rows: &BTreeMap<String, Counted>,
    ) -> Result<(), String> {
        let counts = end.events;
        let valid = model.valid.len() as u64;
        let settled = counts.counted + counts.duplicates + counts.dead + counts.retired;
        let received = valid + model.bad.len() as u64;
        if !self.is_sure() {
            // The model has more events, perhaps, and so have its windows.
            return match (counts.open, settled == counts.received, counts.received <= received) {
                (0, true, true) => Ok(()),
                _ => Err(format!("of at most {received} events there are {counts:?} in the end")),
            };
        }
        if counts.received != received || counts.open != 0 || settled != received {
            return Err(format!("of {received} events there are {counts:?} in the end"));
        }
        // Without a horizon, a retirement frees ids, which this model does not know.
        let is_exact = counts.retired == 0 && (self.has_horizon || end.retired.is_none());
        if is_exact && counts != model.counts() {
            return Err(format!("expected {:?} in the end, got {counts:?}", model.counts()));
        }
        let sum = |window: &Counted| {
            window.stats.values().sum::<u64>() + window.copies.0 + window.copies.1
        };
        let mut missing = valid;
        for (start, window) in rows {
            let Some(expected) = model.windows.get(start) else {
                return Err(format!("there is no window {start}: {window:?}"));
            };
            missing -= sum(window);
            // What came too late is in no window, and yet contradicts what follows.
            let late = sum(expected) > sum(window);
            if !late && is_exact && window != expected {
                return Err(format!("window {start}: expected {expected:?}, got {window:?}"));
            }
        }
        if self.gone[0] == 0 && missing != counts.retired {
            return Err(format!("{missing} events are in no window, and {counts:?} are told"));
        }
        // Two coordinators may have reported the same one.
        let text = |row: &'_ Value, field: &str| row[field].as_str().unwrap_or_default().to_owned();
        let is_late = |row: &Value| text(row, "reason").starts_with("retired");
        let late: Vec<_> = self.rows[1].iter().filter(|(_, row)| is_late(row)).collect();
        let events: BTreeSet<_> = late.iter().map(|(_, row)| text(row, "dead_id")).collect();
        if self.gone[0] == 0 && events.len() as u64 != counts.retired {
            let rows: Vec<_> = late.iter().map(|(place, _)| place).collect();
            return Err(format!("late events have rows in {rows:?}, and {counts:?} are told"));
        }
        Ok(())
    }

    /// Whether an id counts in two windows that are close, as they were published last. Its events in one
    /// window may all be at the end of it that is further away.
    fn count_once<'r>(&self, rows: impl Iterator<Item = &'r Value>) -> Result<(), String> {
        // Of retired windows the last rows may be among those that were gone before they were read.
        let retired = self.end.as_ref().and_then(|end| end.retired.as_ref());
        // Without a horizon, their ids are free.
        let retired = retired.filter(|_| self.gone[0] > 0 || !self.has_horizon);
        let retired = retired.map(|retired| retired.before_ms);
        let mut counted: BTreeMap<&str, i64> = BTreeMap::new();
        for row in rows {
            let start = row["window_start"].as_str().and_then(parse_time).unwrap_or_default();
            if retired.is_some_and(|before| start + 1_000 <= before) {
                continue;
            }
            for id in row["event_ids"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                let before = counted.insert(id, start);
                if before
                    .is_some_and(|before| !self.has_horizon || start + 1_000 - before <= HORIZON_MS)
                {
                    return Err(format!("{id} counts in the window before {row}, too"));
                }
            }
        }
        Ok(())
    }

    /// Checks that the last sums are those of the windows.
    fn compare_sums(&self, windows: &BTreeMap<String, Counted>) -> Result<(), String> {
        let mut expected: BTreeMap<(String, &str), u64> = BTreeMap::new();
        for (start, window) in windows {
            let start = parse_time(start).unwrap_or_default().div_euclid(SUMS_MS) * SUMS_MS;
            for (key, events) in &window.stats {
                *expected.entry((time_text(start), key)).or_default() += events;
            }
        }
        let mut last = BTreeMap::new();
        for row in self.rows[2].values() {
            let text = |field: &str| row[field].as_str().unwrap_or_default();
            keep_newest(&mut last, (text("start").to_owned(), text("key")), row);
        }
        let sum = |row: &Value| {
            let parts = row["metrics"].as_object().into_iter().flatten();
            parts.filter_map(|(_, part)| part["count"].as_u64()).sum::<u64>()
        };
        let found = last.into_iter().map(|(key, row)| (key, sum(row))).filter(|(_, sum)| *sum > 0);
        let found: BTreeMap<_, _> = found.collect();
        expected.retain(|_, sum| *sum > 0);
        if found != expected {
            return Err(format!("sums: expected {expected:?}, got {found:?}"));
        }
        Ok(())
    }

    /// Compares what was published with the model.
    pub(crate) fn compare(&self) -> Result<(), String> {
        let published = self.published.borrow();
        published.check(&self.seals)?;
        let generations = &published.generations;
        let model = Model::of(generations, self.has_horizon, |at, batch| self.counts(at, batch));
        // Whether acknowledged batches are on a disk is checked at every moment elsewhere.
        // Batches that do not count may have been read before that was known, as far as they are there.
        let all = Model::of(generations, self.has_horizon, |_, _| true);
        let known = self.events.iter().all(|(place, event)| all.valid.get(place) == Some(event));
        let got = self.events.keys().filter(|place| model.valid.contains_key(place)).count();
        let (expected, lost) = (model.valid.len(), self.lost as usize);
        let void = self.events.len() > got || lost > 0 && all.valid.len() > expected;
        let complete = got + lost == expected || void && got + lost >= expected;
        let over = (0..generations.len()).any(|at| self.has_left(at));
        if !known || !(complete || self.gone[1] > 0 || over) {
            let missing = model.valid.keys().find(|place| !self.events.contains_key(place));
            return Err(format!(
                "{got} events were read, or others than the {expected} expected; the first that is missing: \
                 {missing:?}"
            ));
        }
        let mut last_rows: BTreeMap<&str, &Value> = BTreeMap::new();
        let mut by_cut: BTreeMap<(&str, &str), &Value> = BTreeMap::new();
        for row in self.rows[0].values() {
            let text = |field: &str| row[field].as_str().unwrap_or_default();
            let (start, cut) = (text("window_start"), text("cut"));
            if by_cut.insert((start, cut), row).is_some_and(|other| other != row) {
                return Err(format!("two rows of one window and cut differ: {row}"));
            }
            let counts = row["stats"].as_object().into_iter().flatten();
            if counts.filter_map(|(_, count)| count.as_u64()).sum::<u64>() != row["total"] {
                return Err(format!("a row does not add up: {row}"));
            }
            keep_newest(&mut last_rows, start, row);
        }
        let rows: BTreeMap<_, _> = last_rows
            .iter()
            .map(|(start, row)| {
                let stats = row["stats"].as_object().into_iter().flatten();
                let stats = stats.map(|(key, count)| (key.clone(), count.as_u64().unwrap_or(0)));
                let count = |field: &str| row[field].as_u64().unwrap_or_default();
                let copies = (count("duplicates"), count("conflicts"));
                ((*start).to_owned(), Counted { stats: stats.collect(), copies })
            })
            .collect();
        self.count_once(last_rows.values().copied())?;
        let end = self.end.as_ref().ok_or("the stream has not ended")?;
        if end.schema_set != Some(self.set) {
            return Err(format!("schema set {} is in force, got {:?}", self.set, end.schema_set));
        }
        if self.has_columns() {
            // The analyst compares the rest.
            return Ok(());
        }
        self.check_answers((self.retention == Retention::None).then_some(&BTreeSet::new()))?;
        if !self.has_horizon && self.is_sure() {
            self.compare_arrivals(end, last_rows.values().copied())?;
        }
        if self.retention != Retention::None {
            return self.compare_kept(end, &model, &rows);
        }
        if rows != model.windows {
            return Err(format!("windows: expected {:?}, got {rows:?}", model.windows));
        }
        if end.events != model.counts() {
            return Err(format!("expected {:?} in the end, got {:?}", model.counts(), end.events));
        }
        self.compare_sums(&rows)?;
        let is_conflict =
            |row: &&Value| row["reason"].as_str().is_some_and(|r| r.starts_with("conflict"));
        let text = |row: &Value, field: &str| row[field].as_str().unwrap_or_default().to_owned();
        let id = |row: &Value| text(row, "dead_id");
        let letters = || self.rows[1].values();
        let bad = letters().filter(|row| !is_conflict(row)).map(|row| (id(row), text(row, "raw")));
        let bad: BTreeSet<_> = bad.collect();
        let conflicts: BTreeSet<_> = letters().filter(is_conflict).map(id).collect();
        // Lines of uncounted batches may have been published before that was known.
        if !bad.is_superset(&model.bad)
            || !all.bad.is_superset(&bad)
            || !conflicts.is_superset(&model.conflicts)
        {
            return Err(format!(
                "dead letters: expected {:?} and {:?}, got {bad:?} and {conflicts:?}",
                model.bad, model.conflicts
            ));
        }
        Ok(())
    }
}

/// Keeps the last row of each key. Two coordinators at the same time may have the same revision.
fn keep_newest<'r, K: Ord>(last: &mut BTreeMap<K, &'r Value>, key: K, row: &'r Value) {
    let rank = |row: &Value| (row["revision"].as_u64(), row["cut"].to_string());
    let newest = last.entry(key).or_insert(row);
    if rank(row) > rank(newest) {
        *newest = row;
    }
}
