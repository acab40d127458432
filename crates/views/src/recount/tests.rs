//! The second count accepts right rows, and finds each kind of wrong one.

use std::collections::HashMap;

use cortado_engine::sql::{Catalog, Query, StreamTable};
use cortado_engine::view::{Draft, View};
use cortado_protocol::Edge;
use cortado_protocol::stream::{Row, StoredEvent};
use cortado_stream::{Cut, Difference, StreamPlan};

use super::*;

const PLAN: &str = r#"
name = "s"
columns = [{ name = "id", type = "text" }, { name = "ts", type = "timestamp" }, { name = "who", type = "text" }]
stream = { id = "id", time = "ts", horizon = "10ms" }
"#;

/// The id, the time and the key of the only event of each batch.
const EVENTS: [(&str, i64, &str); 6] = [
    ("1", 20, "a"),
    ("2", 20, "b"),
    ("1", 20, "a"), // a duplicate
    ("1", 31, "a"), // beyond the horizon
    ("2", 10, "c"), // it displaces the event of b
    ("3", 20, "d"),
];

/// The key of a row, its count, and the number of batches in its cut.
type Published = (&'static str, u64, u64);

const RIGHT: [Published; 6] =
    [("a", 1, 3), ("b", 1, 3), ("a", 2, 4), ("b", 0, 5), ("c", 1, 5), ("d", 1, 6)];

fn recounted<T>(published: &[Published], look: impl FnOnce(RecountedView<'_, '_>) -> T) -> T {
    let (plan, edge) = (StreamPlan::parse(PLAN).unwrap(), Edge::publisher("p", 0));
    let stream = StreamTable::unplaced("s", plan.columns().typed(), Some("ts".into()));
    let catalog = Catalog { streams: [("s".into(), stream)].into(), ..Catalog::default() };
    let draft =
        Draft::new(&Query::new("SELECT who, count(*) AS n FROM s GROUP BY who"), &catalog).unwrap();
    let view = View::open(&draft.define(Vec::<&[u8]>::new()).unwrap()).unwrap();

    let (mut kept, mut partials) =
        (KeptEvents::default(), Partials::new(&view, plan.columns()).unwrap());
    for (batch, (id, at_ms, who)) in (0..).zip(EVENTS) {
        let raw =
            format!(r#"{{"id":"{id}","ts":"{}","who":"{who}"}}"#, cortado_stream::time_text(at_ms))
                .into();
        let events = [StoredEvent {
            batch,
            position: 0,
            at_ms,
            id: id.into(),
            content: 0,
            raw,
            terms: Default::default(),
        }];
        kept.add(&plan, edge, &events);
        partials.add(&events).unwrap();
    }
    let (mut rows, mut cuts) = (LastRows::default(), HashMap::new());
    for &(who, n, batches) in published {
        let value = if n == 0 { "\"deleted\":true".to_owned() } else { format!("\"n\":{n}") };
        let json = format!(
            r#"{{"who":"{who}",{value},"key":"v/{who}","revision":{batches},"cut":"{batches}","state":"final"}}"#
        );
        rows.add(&Row { edge, batch: batches, row: 0, json }).unwrap();
        cuts.insert(batches.to_string(), Cut::from_iter([(edge, batches)]));
    }
    look(RecountedView {
        name: "v",
        events: &kept.finish(None),
        partials: &partials,
        rows: &rows,
        // The rows of the last cut are still being published.
        settled: &Cut::from_iter(published.last().map(|(.., batches)| (edge, batches - 1))),
        cuts: &cuts,
    })
}

fn verdict(published: &[Published], has_ended: bool) -> Verdict {
    recounted(published, |view| view.compare(&Extent { has_ended, ..Extent::default() }).unwrap())
}

fn keys(differences: &[Difference]) -> Vec<&str> {
    differences.iter().map(|difference| difference.what.as_str()).collect()
}

#[test]
fn each_row_is_right_as_of_its_own_cut() {
    assert_eq!(verdict(&RIGHT, true), Verdict { compared: 4, ..Verdict::default() });
    assert_eq!(
        verdict(&RIGHT[..2], false),
        Verdict { compared: 2, pending: 4, ..Verdict::default() }
    );
}

#[test]
fn a_counted_duplicate_a_counted_displaced_event_and_an_invented_key_are_wrong() {
    let verdict = verdict(&[("a", 2, 3), ("b", 1, 5), ("x", 1, 5)], false);
    assert_eq!(keys(&verdict.wrong), ["v/a", "v/b", "v/x"]);
    assert_eq!(verdict.wrong[0].recounted, r#"{"who":"a","n":1}"#);
}

#[test]
fn a_row_is_missing_once_its_cut_is_settled_or_the_stream_has_ended() {
    let without_revisions = [RIGHT[0], RIGHT[1], RIGHT[4], RIGHT[5]];
    assert_eq!(keys(&verdict(&without_revisions, false).missing), ["v/a", "v/b"]);
    assert_eq!(verdict(&RIGHT[..4], false).missing, []);
    assert_eq!(keys(&verdict(&RIGHT[..4], true).missing), ["v/c", "v/d"]);
}

#[test]
fn a_total_with_retired_events_is_skipped() {
    let extent = Extent { retired_ms: Some(0), ..Extent::default() };
    let verdict = recounted(&[("a", 9, 6), ("x", 1, 6)], |view| view.compare(&extent).unwrap());
    assert_eq!(verdict, Verdict { skipped: 2, ..Verdict::default() });
}

#[test]
fn a_trace_has_the_events_of_the_last_revision() {
    let trace = |rows, key| recounted(rows, |view| view.trace(key, &Extent::default()).unwrap().0);
    assert_eq!(
        [trace(&RIGHT[..2], "v/a"), trace(&RIGHT, "v/a"), trace(&RIGHT, "v/b")],
        [vec![0], vec![0, 3], vec![]]
    );
}
