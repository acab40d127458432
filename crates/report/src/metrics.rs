//! The current metrics.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::text::{metric_key, rank_of, text_of};

/// Which metrics are wanted.
#[derive(Clone, Debug, Default)]
pub struct MetricFilter {
    /// Fields of the row, and the text that each must have.
    pub fields: Vec<(String, String)>,
    /// The only part of `metrics` that is wanted.
    pub source: Option<String>,
}

/// The last revision of each metric among rows, in the order of their ids, without the list of events
/// that this revision added.
#[must_use]
pub fn latest_metrics(
    rows: impl IntoIterator<Item = Map<String, Value>>,
    wanted: &MetricFilter,
) -> Vec<Map<String, Value>> {
    let mut last: BTreeMap<String, Map<String, Value>> = BTreeMap::new();
    let fits = |row: &Map<String, Value>| {
        wanted.fields.iter().all(|(field, text)| row.get(field) == Some(&json!(text)))
    };
    for row in rows.into_iter().filter(fits) {
        let key = metric_key(&row);
        if last.get(&key).is_none_or(|known| rank_of(known) < rank_of(&row)) {
            last.insert(key, row);
        }
    }
    let mut last: Vec<_> = last.into_values().collect();
    last.sort_by(|one, other| text_of(one, "metric_id").cmp(text_of(other, "metric_id")));
    for row in &mut last {
        row.remove("input_event_ids");
        row.remove("input_event_count");
        if let (Some(source), Some(Value::Object(parts))) = (&wanted.source, row.get_mut("metrics"))
        {
            parts.retain(|part, _| part == source);
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_revision_of_each_metric_stands() {
        let row = |id: &str, region: &str, revision: u64, n: u64| {
            let row = json!({ "metric_id": id, "region": region, "revision": revision,
                "input_event_ids": ["x"], "metrics": { "a": { "count": n }, "b": { "count": 1 } } });
            row.as_object().unwrap().clone()
        };
        let rows = || [row("m1", "norte", 2, 5), row("m1", "norte", 1, 4), row("m2", "sur", 1, 3)];
        let all = latest_metrics(rows(), &MetricFilter::default());
        let counts: Vec<_> = all.iter().map(|row| row["metrics"]["a"]["count"].clone()).collect();
        assert_eq!(
            (counts, all[0].contains_key("input_event_ids")),
            (vec![json!(5), json!(3)], false)
        );
        let of_two = |first: &str, second: &str| {
            let row = |cut: &str| {
                let mut row = row("m", "sur", 4, 1);
                row.insert("cut".into(), cut.into());
                row
            };
            latest_metrics([row(first), row(second)], &MetricFilter::default())[0]["cut"].clone()
        };
        assert_eq!((of_two("a", "b"), of_two("b", "a")), (json!("b"), json!("b")));
        let norte = MetricFilter {
            fields: vec![("region".into(), "norte".into())],
            source: Some("b".into()),
        };
        let found = latest_metrics(rows(), &norte);
        assert_eq!((found.len(), &found[0]["metrics"]), (1, &json!({ "b": { "count": 1 } })));
    }

    #[test]
    fn keys_identify_a_metric_and_ids_order_them() {
        let row = |id: &str, site: &str, page: &str, revision: u64| {
            let row = json!({ "metric_id": id, "site": site, "page": page, "revision": revision });
            row.as_object().unwrap().clone()
        };
        let (replaced, renamed) = (row("2/a/b/c", "a/b", "c", 1), row("1/a%2Fb/c", "a/b", "c", 2));
        let other = row("2/a/b/c", "a", "b/c", 1);
        let latest = |rows: &[&Map<_, _>]| {
            latest_metrics(rows.iter().copied().cloned(), &MetricFilter::default())
        };
        assert_eq!(latest(&[&replaced, &other]).len(), 2);
        assert_eq!(latest(&[&replaced, &other, &renamed]), [renamed, other]);
    }
}
