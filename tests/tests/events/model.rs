//! A model that counts the same events in this process, and what is published compared with it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

pub(super) const WINDOW_MS: i64 = 500;

/// The last revision of each window, by its start.
pub(super) fn last_revisions(rows: &[Value]) -> BTreeMap<String, Value> {
    let mut last = BTreeMap::new();
    for row in rows {
        let start = row["window_start"].as_str().unwrap().to_owned();
        let before = last.insert(start, row.clone());
        let revision = |row: &Value| row["revision"].as_u64().unwrap();
        assert!(before.is_none_or(|before| revision(&before) < revision(row)), "{row}");
    }
    last
}

/// What the model says of a window.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Model {
    pub(super) stats: BTreeMap<String, BTreeMap<String, u64>>,
    pub(super) ids: BTreeSet<String>,
    pub(super) copies: u64,
}

/// Windows by their start, and the number of dead letters.
pub(super) fn model(lines: impl Iterator<Item = (String, bool)>) -> (BTreeMap<i64, Model>, usize) {
    let (mut windows, mut dead): (BTreeMap<_, Model>, _) = (BTreeMap::new(), 0);
    for (line, is_valid) in lines {
        if !is_valid {
            dead += 1;
            continue;
        }
        let event: Value = serde_json::from_str(&line).unwrap();
        let text = |field: &str| event[field].as_str().unwrap().to_owned();
        let at = cortado_stream::parse_time(&text("timestamp")).unwrap();
        let window = windows.entry(at.div_euclid(WINDOW_MS) * WINDOW_MS).or_default();
        if window.ids.insert(text("event_id")) {
            let of_region = window.stats.entry(text("region")).or_default();
            *of_region.entry(text("source")).or_default() += 1;
        } else {
            window.copies += 1;
        }
    }
    (windows, dead)
}

pub(super) fn compare(rows: &[Value], windows: &BTreeMap<i64, Model>) {
    let last = last_revisions(rows);
    let starts: Vec<_> = windows.keys().map(|start| cortado_stream::time_text(*start)).collect();
    assert_eq!(last.keys().collect::<BTreeSet<_>>(), starts.iter().collect::<BTreeSet<_>>());
    for (start, model) in windows {
        let row = &last[&cortado_stream::time_text(*start)];
        assert_eq!(row["total"], model.ids.len(), "{row}");
        assert_eq!(row["duplicates"], model.copies, "{row}");
        assert_eq!(row["stats_by_region"], json!(model.stats), "{row}");
        assert_eq!(row["event_ids"], json!(model.ids), "{row}");
    }
}

/// The daily metrics are the sums of the windows: at the end, and at every cut.
pub(super) fn compare_days(rows: &[Value], days: &[Value], windows: &BTreeMap<i64, Model>) {
    let count = |row: &Value| {
        let parts = row["metrics"].as_object().unwrap().values();
        parts.map(|part| part["count"].as_u64().unwrap()).sum::<u64>()
    };
    let revision = |row: &Value| row["revision"].as_u64().unwrap();
    let cut = |row: &Value| row["cut"].as_str().unwrap().to_owned();
    let mut last: BTreeMap<&str, &Value> = BTreeMap::new();
    // In the order in which cuts contain each other.
    let cuts: BTreeSet<_> = rows.iter().map(|row| (revision(row), cut(row))).collect();
    let mut totals: BTreeMap<&str, u64> = BTreeMap::new();
    for (_, at) in cuts {
        for row in days.iter().filter(|row| cut(row) == at) {
            let known = last.entry(row["metric_id"].as_str().unwrap()).or_insert(row);
            if revision(row) > revision(known) {
                *known = row;
            }
        }
        for row in rows.iter().filter(|row| cut(row) == at) {
            totals.insert(row["window_start"].as_str().unwrap(), row["total"].as_u64().unwrap());
        }
        let of_days = last.values().map(|row| count(row)).sum::<u64>();
        assert_eq!(of_days, totals.values().sum::<u64>(), "at cut {at}");
    }
    let mut stats: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for (region, sources) in windows.values().flat_map(|window| &window.stats) {
        for (source, n) in sources {
            *stats.entry((region, source)).or_default() += n;
        }
    }
    let mut told: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for row in last.values() {
        for (source, part) in row["metrics"].as_object().unwrap() {
            let group = (row["region"].as_str().unwrap(), source.as_str());
            *told.entry(group).or_default() += part["count"].as_u64().unwrap();
            for (name, counts) in part.as_object().unwrap().iter().filter(|(_, v)| v.is_object()) {
                let sum = counts.as_object().unwrap().values().map(|n| n.as_u64().unwrap());
                assert_eq!(sum.sum::<u64>(), part["count"], "{name} of {row}");
            }
        }
    }
    assert_eq!(told, stats);
    let added = days.iter().map(|row| row["input_event_count"].as_u64().unwrap()).sum::<u64>();
    assert_eq!(added, stats.values().sum::<u64>());
}
