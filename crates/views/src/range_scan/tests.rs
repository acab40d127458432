use std::collections::BTreeMap;

use cortado_engine::sql::{Catalog, Query, StreamTable};
use cortado_engine::view::{Draft, EventColumn, EventRows, Value};
use cortado_protocol::view::{BatchSet, ViewId};
use cortado_protocol::{SlotSet, frame};
use cortado_stream::{Cut, StreamPlan};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::testing::Host;
use crate::{Folded, FoldedView, Manifest, Partial, Readable};

const HOUR_NANOS: i64 = 3_600_000_000_000;
const VIEW: ViewId = ViewId(1);
const PLAN: &str = r#"
name = "usage"
stream = { id = false, time = "at" }
columns = [{ name = "at", type = "timestamp" }, { name = "who", type = "int" }, { name = "n", type = "int" }]
"#;
/// `HAVING` guards the last column.
const HOURLY: &str = "
    SELECT who, date_trunc('hour', at) AS hour, sum(n) AS total, min(n) AS least, 7 % (count(*) - 2) AS rest
    FROM usage GROUP BY 1, 2 HAVING count(*) <> 2";

#[derive(Clone, Copy, Debug)]
struct Event {
    hour: i64,
    who: Option<i64>,
    n: Option<i64>,
}

/// A view with three shards, and a run for each list of events.
struct Runs {
    view: View,
    host: Host,
    readable: Readable,
}

impl Runs {
    fn new(query: &str, folds: &[Vec<Event>], step_bytes: usize) -> Self {
        let (plan, mut manifest) = (StreamPlan::parse(PLAN).unwrap(), Manifest::default());
        let stream = StreamTable::unplaced("usage", plan.columns().typed(), Some("at".into()));
        let catalog = Catalog { streams: [("usage".into(), stream)].into(), ..Catalog::default() };
        let draft = Draft::new(&Query::new(query), &catalog).unwrap();
        let view = View::open(&draft.define(Vec::<&[u8]>::new()).unwrap()).unwrap();
        manifest.add_view(VIEW, &|_| BatchSet::new());
        manifest.reshard(3, |_| view.first_key(), &plan, i64::MAX);
        let mut host = Host::new(step_bytes);
        for events in folds {
            let answer = frame::to_postcard(&folded(&view, &plan.columns().typed(), events));
            let absorbed = host.absorb(&mut manifest, VIEW, &view, &answer).unwrap();
            manifest.folded(Cut::default(), absorbed);
        }
        Self { view, host, readable: manifest.readable(VIEW).unwrap() }
    }

    /// The sorted rows of some windows and shards, with the texts of some columns.
    fn scan(&self, windows: (i64, i64), shards: SlotSet, places: &[usize]) -> Vec<Vec<String>> {
        let columns = Vec::from_iter(places.iter().map(|at| self.view.columns()[*at].clone()));
        let (range, mut rows) = (KeyRange { windows, ..KeyRange::all() }, Vec::new());
        let mut visit = |states: StateColumns<'_>| {
            let visited = self.view.visit_rows(states, &|at| places.contains(&at), &mut |chunk| {
                let chunk = chunk.pick(&columns)?;
                rows.extend((0..chunk.rows).map(|row| {
                    Vec::from_iter(chunk.vectors.iter().zip(&columns).map(|(vector, column)| {
                        let mut text = Vec::new();
                        vector.write(row, column.ty, &mut text);
                        String::from_utf8(text).unwrap()
                    }))
                }));
                Ok(())
            });
            visited.unwrap();
            true
        };
        self.host
            .read(&self.view, |reading| self.readable.scan(&range, shards, reading, &mut visit))
            .unwrap();
        rows.sort();
        rows
    }
}

fn folded(view: &View, columns: &[EventColumn], events: &[Event]) -> Folded {
    let (mut rows, mut partials) = (EventRows::new(columns), Vec::new());
    for &Event { hour, who, n } in events {
        let values = [Some(hour * HOUR_NANOS), who, n];
        let values =
            values.map(|value| value.map_or(Value::Null, |value| Value::Number(value.into())));
        // An hour has two panes.
        rows.push(2 * hour + (n.unwrap_or(0) & 1), values);
    }
    let mut emit = |key: &[u8], pane, state: &[u8]| {
        partials.extend(frame::to_postcard(&Partial { key, pane, state }))
    };
    view.folder().unwrap().add(&rows.take(), &mut emit).unwrap();
    Folded {
        views: vec![FoldedView { partials: partials.into(), ..FoldedView::default() }],
        ..Folded::default()
    }
}

/// The rows of [`HOURLY`].
fn hourly<'e>(events: impl Iterator<Item = &'e Event>) -> impl Iterator<Item = [String; 5]> {
    fn text(value: Option<impl ToString>) -> String {
        value.map(|value| value.to_string()).unwrap_or_default()
    }
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    events.for_each(|event| groups.entry((event.who, event.hour)).or_default().push(event.n));
    groups.into_iter().filter(|(_, all)| all.len() != 2).map(|((who, hour), all)| {
        let values = all.iter().flatten().copied().map(i128::from);
        let (total, rest) = (values.clone().reduce(|a, b| a + b), 7 % (all.len() as i64 - 2));
        [
            text(who),
            format!("1970-01-01 {hour:02}:00:00"),
            text(total),
            text(values.min()),
            rest.to_string(),
        ]
    })
}

fn event() -> impl Strategy<Value = Event> {
    let n = prop::option::weighted(0.9, prop_oneof![5 => -20_000..20_000_i64, 1 => any::<i64>()]);
    (0..24_i64, prop::option::weighted(0.9, 0..6_i64), n).prop_map(|(hour, who, n)| Event {
        hour,
        who,
        n,
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(98), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_scan_has_the_rows_of_the_events_however_runs_and_chunks_divide_them(
        folds in prop::collection::vec(prop::collection::vec(event(), 1..80), 0..5),
        step_bytes in prop_oneof![1..200_usize, Just(1 << 20)],
        (first, last) in (-4..12_i64, 12..28_i64),
        places in prop::sample::subsequence(vec![0, 1, 2, 3, 4], 0..=5),
    ) {
        let rows = hourly(folds.iter().flatten().filter(|event| (first..=last).contains(&event.hour)));
        let mut expected = Vec::from_iter(rows.map(|row| Vec::from_iter(places.iter().map(|at| row[*at].clone()))));
        expected.sort();
        let windows = (first * HOUR_NANOS, last * HOUR_NANOS);
        prop_assert_eq!(Runs::new(HOURLY, &folds, step_bytes).scan(windows, SlotSet::first(3), &places), expected);
    }
}

#[test]
fn a_definition_names_the_key_of_its_shards_first_in_group_by() {
    let events = [Vec::from_iter((0..30).map(|n| Event { hour: 0, who: Some(1), n: Some(n) }))];
    for (keys, filled) in [("hour, who, n", 1), ("hour, n, who", 3)] {
        let query = format!(
            "SELECT date_trunc('hour', at) AS hour, who, n, count(*) AS calls FROM usage GROUP BY {keys}"
        );
        let runs = Runs::new(&query, &events, 1 << 20);
        let has_rows = |shard: &Slot| !runs.scan((0, 0), SlotSet::one(*shard), &[]).is_empty();
        assert_eq!(SlotSet::first(3).iter().filter(has_rows).count(), filled);
    }
}
