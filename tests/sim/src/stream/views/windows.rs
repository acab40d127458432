//! Compares the windows of a stream without a horizon with the model of arrivals, which knows the retirements.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::stream::StreamStatus;
use cortado_stream::{Cut, parse_time};
use serde_json::Value;

use super::model::Model;
use crate::stream::owner::StreamOwner;
use crate::stream::plans::PANE_MS;

fn start_of(row: &Value) -> i64 {
    row["window_start"].as_str().and_then(parse_time).unwrap_or_default()
}

fn ids_of(row: &Value) -> BTreeSet<String> {
    let ids = row["event_ids"].as_array().into_iter().flatten();
    ids.filter_map(Value::as_str).map(str::to_owned).collect()
}

impl StreamOwner {
    /// Checks the ids of each row as of its cut, and those of the `last` rows of kept windows as of all events.
    pub(in crate::stream) fn compare_arrivals<'r>(
        &self,
        end: &StreamStatus,
        last: impl Iterator<Item = &'r Value>,
    ) -> Result<(), String> {
        let generations = &self.published.borrow().generations;
        let model = Model::of(generations, false, |at, batch| self.counts(at, batch));
        let retired_ms = end.retired.map_or(i64::MIN, |retired| retired.before_ms);
        let retirements = self.journal.checkpoints(retired_ms + PANE_MS).retirements(PANE_MS);
        let as_of = |cut: &Cut| {
            let mut windows = BTreeMap::<_, BTreeSet<_>>::new();
            for event in model.counted(cut, &retirements, None) {
                let start = event.at_ms.div_euclid(PANE_MS) * PANE_MS;
                windows.entry(start).or_default().insert(format!("e{}", event.id));
            }
            windows
        };
        let (mut by_cut, none) = (BTreeMap::new(), BTreeSet::new());
        for (&(edge, batch, _), row) in &self.rows[0] {
            let cut = self.journal.cut_of((edge, batch)).ok_or("a row has no entry")?;
            let windows = by_cut.entry(cut.hash_text()).or_insert_with(|| as_of(cut));
            let expected = windows.get(&start_of(row)).unwrap_or(&none);
            if *expected != ids_of(row) {
                return Err(format!("expected {expected:?} as of {cut:?}, got {row}"));
            }
        }
        // An event that comes while its window retires is a dead letter, and revises no other window.
        let (whole, mut racing) = (model.whole(), BTreeSet::new());
        let is_late =
            |row: &&Value| row["reason"].as_str().is_some_and(|why| why.starts_with("retired"));
        for letter in self.rows[1].values().filter(is_late) {
            racing.extend(letter["event_id"].as_str());
        }
        let windows = as_of(&whole);
        for row in last.filter(|row| start_of(row) >= retired_ms && self.gone[0] == 0) {
            let (expected, ids) = (windows.get(&start_of(row)).unwrap_or(&none), ids_of(row));
            if expected.symmetric_difference(&ids).any(|id| !racing.contains(&**id)) {
                return Err(format!("expected {expected:?} in the end, got {row}"));
            }
        }
        Ok(())
    }
}
