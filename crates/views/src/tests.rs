use std::collections::BTreeMap;

use cortado_engine::sql::{Catalog, Query, StreamTable, Work, prepare};
use cortado_engine::view::{Draft, EventRows, Having, Value, View};
use cortado_protocol::backup::Jumps;
use cortado_protocol::view::{BatchSet, KeyRange, ViewId};
use cortado_protocol::{Coverage, Edge, JobId, frame};
use cortado_stream::{Cut, StreamPlan};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::block::Record;
use crate::manifest::Resharding;
use crate::scan::Group;
use crate::shard::KeySet;
use crate::testing::Host;

const HOUR: i64 = 3_600_000;
const VIEW: ViewId = ViewId(1);
const LABEL: Label<'_> = Label { name: "totals", ids: (JobId(0), ViewId(0)), jumps: &Jumps::NONE };
const PLAN: &str = r#"
name = "usage"
stream = { id = false, time = "at", retention = "8d" }
columns = [{ name = "at", type = "timestamp" }, { name = "who", type = "int" }, { name = "n", type = "int" }]
"#;

#[derive(Clone, Copy, Debug)]
struct Event {
    hour: i64,
    who: i64,
    n: i64,
}

/// A coordinator with a running total for each `who`, and a log in memory.
struct Bench {
    plan: StreamPlan,
    view: View,
    manifest: Manifest,
    host: Host,
    /// The events that count.
    events: Vec<Event>,
    /// The last published total of each key.
    published: BTreeMap<i64, i64>,
}

fn some_batches() -> BatchSet {
    [(Edge::JOB, Coverage::range(0, 1))].into()
}

impl Bench {
    fn new() -> Self {
        let (plan, mut catalog, mut manifest) =
            (StreamPlan::parse(PLAN).unwrap(), Catalog::default(), Manifest::default());
        catalog.streams.insert(
            "usage".into(),
            StreamTable::unplaced("usage", plan.columns().typed(), Some("at".into())),
        );
        let draft =
            Draft::new(&Query::new("SELECT who, sum(n) AS n FROM usage GROUP BY who"), &catalog)
                .unwrap();
        let view = View::open(&draft.define(Vec::<&[u8]>::new()).unwrap()).unwrap();
        manifest.add_view(VIEW, &|_| BatchSet::new());
        let (events, published) = Default::default();
        Self { plan, view, manifest, host: Host::new(100), events, published }
    }

    fn tree(&mut self) -> &mut Tree {
        self.manifest.trees.get_mut(&VIEW).unwrap()
    }

    fn read<T>(&self, work: impl FnOnce(Reading<'_>) -> Result<T, TreeError>) -> T {
        self.host.read(&self.view, work).unwrap()
    }

    /// Goes on towards five shards.
    fn reshard(&mut self) {
        loop {
            self.manifest.reshard(5, |_| self.view.first_key(), &self.plan, i64::MAX);
            if self.manifest.resharding != Resharding::Finishing {
                return;
            }
            self.compact(false);
        }
    }

    fn with_shards() -> Self {
        let mut bench = Self::new();
        bench.reshard();
        bench
    }

    /// The hash of a customer's key.
    fn hash_of(&self, who: i64) -> u32 {
        self.view.first_key().hash_of(&self.range(&who.to_string()).prefixes[0]).unwrap()
    }

    fn range(&self, keys: &str) -> KeyRange {
        let catalog = Catalog {
            views: [("v".to_owned(), self.view.table("v"))].into(),
            ..Catalog::default()
        };
        let query = Query::new(format!("SELECT who, n FROM v WHERE who IN ({keys})"));
        prepare("sql", &Work::Reports(vec![("r.csv".to_owned(), query)]), &catalog)
            .unwrap()
            .plan
            .key_range("v")
            .unwrap()
    }

    fn begin_sweep(&mut self) {
        let progress = self.manifest.progress;
        self.manifest.trees.get_mut(&VIEW).unwrap().begin_sweep(
            &self.view,
            Cut::default(),
            progress,
        );
    }

    fn absorbed(&mut self, events: &[Event]) -> Absorbed {
        let (mut rows, mut partials) = (EventRows::new(&self.plan.columns().typed()), Vec::new());
        for &Event { hour, who, n } in events {
            rows.push(
                hour * HOUR,
                [Value::Null, Value::Number(who.into()), Value::Number(n.into())],
            );
        }
        self.view
            .folder()
            .unwrap()
            .add(&rows.take(), &mut |key, pane, state| {
                partials.extend(frame::to_postcard(&Partial { key, pane, state }))
            })
            .unwrap();
        let counts = events.iter().map(|event| (event.hour * HOUR, Counts::default())).collect();
        let views = vec![FoldedView { partials: partials.into(), ..FoldedView::default() }];
        let answer = frame::to_postcard(&Folded { counts, views, ..Folded::default() });
        self.host.absorb(&mut self.manifest, VIEW, &self.view, &answer).unwrap()
    }

    fn is_retired(&self, event: &Event) -> bool {
        event.hour * HOUR < self.manifest.progress.final_ms
    }

    fn fold(&mut self, mut events: Vec<Event>) {
        events.retain(|event| !self.is_retired(event));
        let absorbed = self.absorbed(&events);
        self.manifest.folded(Cut::default(), absorbed);
        self.events.extend(events);
    }

    /// Folds the displacement of an event, and returns that event.
    fn take_out(&mut self, at: usize) -> Option<Event> {
        self.events.get(at).filter(|event| !self.is_retired(event))?;
        let mut absorbed = Absorbed::default();
        let event @ Event { hour, who, n } = self.events.swap_remove(at);
        let keys = KeySet::from([self.hash_of(who)]);
        absorbed.displaced.insert(hour * HOUR);
        absorbed.displaced_keys = (n % 4 > 0).then_some((VIEW, keys)).into_iter().collect();
        self.manifest.folded(Cut::default(), absorbed);
        Some(event)
    }

    /// Displaces events, each during the repair of the one before if that is possible.
    fn displace(&mut self, places: &[usize]) {
        let (mut places, mut next) = (places.iter().copied(), None);
        while let Some(Event { hour, who, n }) =
            next.take().or_else(|| self.take_out(places.next()?))
        {
            let keys = KeySet::from([self.hash_of(who)]);
            self.manifest.begin_repair(&self.plan, &|_| some_batches());
            assert!(!self.manifest.is_exact(VIEW));
            let is_of_keys = self.manifest.shards > 0 && n % 4 > 0;
            assert_eq!(self.manifest.tainted(VIEW), is_of_keys.then_some(keys));
            let mut again = self.events.clone();
            again.retain(|event| !is_of_keys || event.who == who);
            again.retain(|event| self.manifest.refolds[0].panes.contains(&(event.hour * HOUR)));
            let totals = self.totals();
            if is_of_keys && let Some(at) = places.next() {
                self.fold(vec![Event { hour, who: at as i64 % 60, n }]);
                next = self.take_out(at);
                self.compact(false);
            }
            let absorbed = self.absorbed(&again);
            self.manifest.refolded(&some_batches(), absorbed);
            assert_eq!(self.manifest.is_exact(VIEW), next.is_none());
            if next.is_some() {
                self.manifest.sweep_repaired(VIEW, &self.view);
                self.end_sweep();
                assert_eq!(self.published, totals);
            }
        }
    }

    /// Takes one step of a compaction.
    fn compact(&mut self, flush: bool) {
        self.manifest.plan_compactions(&self.plan, i64::MAX, flush);
        let tree = self.manifest.trees.get_mut(&VIEW).unwrap();
        if let Some(merge) = tree.compactions.iter_mut().rfind(|merge| !merge.is_done()) {
            self.host.merge(&self.view, merge, Edge::JOB).unwrap();
        }
        tree.install();
    }

    fn restart(&mut self) {
        while self.manifest.resident_bytes() > 0 {
            self.compact(true);
        }
        self.manifest = Manifest::unpack(&self.manifest.pack()).unwrap();
    }

    /// Publishes what has changed, and compares all totals with those of the events. Returns the number of rows.
    fn publish(&mut self) -> usize {
        self.begin_sweep();
        let count = self.end_sweep();
        assert_eq!(self.published, self.totals());
        count
    }

    fn end_sweep(&mut self) -> usize {
        let mut count = 0;
        while let Some(sweep) = self.tree().sweep.clone() {
            let (rows, swept, digests) = self.read(|reading| sweep.step(LABEL, reading));
            count += rows.len();
            for row in rows.iter().map(|row| row.parse::<serde_json::Value>().unwrap()) {
                let who = row["who"].as_i64().unwrap();
                assert_eq!(row["key"], format!("totals/{who}"));
                self.published.remove(&who);
                self.published.extend(row["n"].as_i64().map(|n| (who, n)));
            }
            self.manifest.swept(VIEW, vec![swept], self.host.keep(digests));
        }
        count
    }

    fn totals(&self) -> BTreeMap<i64, i64> {
        let mut totals = BTreeMap::new();
        self.events.iter().for_each(|event| *totals.entry(event.who).or_default() += event.n);
        totals
    }
}

#[derive(Clone, Debug)]
enum Action {
    Fold(Vec<Event>),
    Displace(Vec<usize>),
    Compact(bool),
    RetireDay(i64),
    Restart,
    Reshard,
    Publish,
}

fn action() -> impl Strategy<Value = Action> {
    let event =
        (0..96_i64, 0..60_i64, 1..1_000_i64).prop_map(|(hour, who, n)| Event { hour, who, n });
    prop_oneof![
        12 => prop::collection::vec(event, 1..20).prop_map(Action::Fold),
        6 => prop::collection::vec(0..100_usize, 1..4).prop_map(Action::Displace),
        12 => prop::bool::weighted(0.3).prop_map(Action::Compact),
        1 => (0..3_i64).prop_map(Action::RetireDay),
        2 => Just(Action::Restart),
        2 => Just(Action::Reshard),
        3 => Just(Action::Publish),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(59), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn rows_are_the_sums_of_the_events_that_count(actions in prop::collection::vec(action(), 1..150)) {
        let mut bench = Bench::new();
        for action in actions {
            match action {
                Action::Fold(events) => bench.fold(events),
                Action::Displace(places) => bench.displace(&places),
                Action::Compact(flush) => bench.compact(flush),
                Action::RetireDay(day) => bench.manifest.retire(bench.manifest.progress.final_ms.max(day * 24 * HOUR), i64::MAX, |_| 0),
                Action::Restart => bench.restart(),
                Action::Reshard => bench.reshard(),
                Action::Publish => _ = bench.publish(),
            }
        }
        bench.publish();
        // A reader that begins now gets the same.
        bench.published.clear();
        bench.manifest.rewind(&Cut::default());
        bench.publish();
    }
}

#[test]
fn a_branch_that_outgrows_its_memory_is_given_up_until_the_views_are_exact() {
    let mut bench = Bench::with_shards();
    bench.fold((0..3).map(|who| Event { hour: 0, who, n: 1 }).collect());
    bench.take_out(0);
    bench.manifest.begin_repair(&bench.plan, &|_| some_batches());
    let with_branch = bench.manifest.live_runs().count();
    bench.manifest.limit_branch(bench.manifest.resident_bytes());
    assert!(!bench.manifest.has_outgrown_branch());
    bench.manifest.limit_branch(bench.manifest.resident_bytes() - 1);
    assert!(bench.manifest.has_outgrown_branch());
    assert_eq!(2 * bench.manifest.live_runs().count(), with_branch);

    let absorbed = bench.absorbed(&[]);
    bench.manifest.refolded(&some_batches(), absorbed);
    assert!(bench.manifest.is_exact(VIEW) && !bench.manifest.has_outgrown_branch());
    bench.publish();
}

#[test]
fn a_late_event_reads_few_segments_and_publishes_one_row() {
    let mut bench = Bench::new();
    bench.fold((0..4_000).map(|who| Event { hour: 0, who, n: 1 }).collect());
    assert_eq!(bench.publish(), 4_000);
    bench.restart();
    assert!(bench.host.segments.len() > 100);

    bench.fold(vec![Event { hour: 0, who: 2_345, n: 7 }]);
    assert_eq!(bench.publish(), 1);
    assert!(
        bench.host.loads.get() <= 3 + bench.host.segments.len().ilog2() as usize,
        "{:?}",
        bench.host.loads
    );
    // The next search finds most in the cache.
    bench.host.loads.set(0);
    bench.fold(vec![Event { hour: 0, who: 2_345, n: 7 }]);
    assert_eq!(bench.publish(), 1);
    assert!(bench.host.loads.get() <= 2, "{:?}", bench.host.loads);
}

#[test]
fn scattered_late_events_are_published_in_short_steps() {
    let mut bench = Bench::new();
    bench.fold((0..4_000).map(|who| Event { hour: 0, who, n: 1 }).collect());
    bench.publish();
    bench.restart();
    bench.fold((0..400).map(|nth| Event { hour: 0, who: 10 * nth, n: 1 }).collect());
    bench.begin_sweep();
    let sweep = bench.tree().sweep.take().unwrap();
    // The bytes of this step would allow all rows.
    let (rows, step, _) =
        bench.read(|reading| sweep.step(LABEL, Reading { step_bytes: 1 << 20, ..reading }));
    assert!((64..=129).contains(&rows.len()) && step.reached[0].1.is_some(), "{}", rows.len());
    assert_eq!(bench.publish(), 400);
}

#[test]
fn pages_of_several_keys_read_only_their_segments() {
    let mut bench = Bench::with_shards();
    for n in [1, 2] {
        bench.fold((0..4_000).map(|who| Event { hour: 0, who, n }).collect());
        bench.restart();
    }
    let (range, view) = (bench.range("3999, 7, 8, -1, 2000, 4000"), bench.tree().readable());
    let read = |bench: &Bench| {
        let (mut from, mut rows) = (Some(Vec::new()), 0);
        while let Some(key) = from {
            let page = bench.read(|reading| {
                view.page(
                    &range,
                    &view.bookmark(&range, &key).unwrap(),
                    Having::Applies,
                    &|_| true,
                    Reading { step_bytes: 1, ..reading },
                )
            });
            (from, rows) = (page.next, rows + 1);
        }
        rows
    };
    // Such small steps give a page for each row. The first search fills the cache.
    bench.host.loads.set(0);
    assert_eq!(read(&bench), 4);
    let loads = bench.host.loads.replace(0);
    assert!(loads < 60 && bench.host.segments.len() > 200, "{loads}");
    assert_eq!(read(&bench), 4);
    assert_eq!(bench.host.loads.get(), 0);
}

#[test]
fn the_state_of_a_group_has_only_the_parts_that_are_left() {
    let (view, mut group, mut state) = (Bench::new().view, Group::default(), Vec::new());
    for (pane, state) in [(0, &[1, 2]), (HOUR, &[1, 4])] {
        group.add(Record { key: &[0; 8], pane, stamp: 1, state });
    }
    group.parts.retain(|part| part.pane == HOUR);
    group.merge(&mut view.merger(), &mut state).unwrap();
    assert_eq!(state, [1, 4]);
}

#[test]
fn a_missing_segment_gives_no_smaller_answer() {
    let mut bench = Bench::new();
    bench.fold(vec![Event { hour: 0, who: 1, n: 1 }]);
    bench.restart();
    let view = bench.tree().readable();
    bench.host.segments.clear();
    let (all, start) = (KeyRange::all(), view.bookmark(&KeyRange::all(), &[]).unwrap());
    let page = bench
        .host
        .read(&bench.view, |reading| view.page(&all, &start, Having::Applies, &|_| true, reading));
    assert_eq!(page.unwrap_err(), TreeError::Missing);
}

#[test]
fn a_stored_repair_hides_only_the_keys_of_displaced_events() {
    let mut bench = Bench::with_shards();
    bench.fold((0..50).map(|who| Event { hour: 0, who, n: 1 }).collect());
    let displaced_keys = [(VIEW, [bench.hash_of(7)].into())].into();
    let mut absorbed = Absorbed::default();
    (absorbed.displaced, absorbed.displaced_keys) = ([0].into(), displaced_keys);
    bench.manifest.folded(Cut::default(), absorbed);
    bench.manifest.begin_repair(&bench.plan, &|_| some_batches());
    bench.restart();
    let view = bench.manifest.readable(VIEW).unwrap();
    let ranges = [bench.range("8"), bench.range("7"), bench.range("7, 8"), KeyRange::all()];
    let shards = ranges.map(|range| view.bookmark(&range, &[]).map(|start| start.shards().len()));
    assert_eq!(shards, [Some(1), None, None, None]);
}

#[test]
fn events_that_are_retired_early_do_not_shorten_a_view() {
    let mut manifest = Manifest::default();
    manifest.add_view(VIEW, &|_| BatchSet::new());
    manifest.retire(96 * HOUR, 24 * HOUR, |_| 10 * HOUR);
    assert_eq!(manifest.trees[&VIEW].readable().expired_ms, Some(14 * HOUR));
}

#[test]
fn a_baseline_has_each_key_once_wherever_its_reader_resumes() {
    read_baselines(Bench::new());
    read_baselines(Bench::with_shards());
}

fn read_baselines(mut bench: Bench) {
    for keys in [0..300, 250..400] {
        bench.fold(keys.map(|who| Event { hour: 1, who, n: who }).collect());
        bench.restart();
    }
    bench.publish();
    let baseline =
        |checkpoint_ms| Baseline::of(&bench.manifest, VIEW, Cut::default(), checkpoint_ms).unwrap();
    // The cursor behind one baseline is before the next one.
    let mut cursor = cortado_protocol::stream::Cursor::default();
    for (baseline, most) in [(baseline(-1), usize::MAX), (baseline(0), 1)] {
        let (mut totals, mut behind) = (Vec::new(), cursor.clone());
        while let Some((shard, own)) = baseline.next_shard(&behind) {
            let rows = bench.read(|reading| own.page(shard, &mut behind, LABEL, reading));
            for row in rows.iter().take(most) {
                let json: serde_json::Value = row.json.parse().unwrap();
                totals.push((json["who"].as_i64().unwrap(), json["n"].as_i64().unwrap()));
                cursor.advance(row.edge, row.batch, row.row + 1);
            }
            if rows.len() >= most {
                behind = cursor.clone();
            }
        }
        totals.sort_unstable();
        assert_eq!(totals, Vec::from_iter(bench.published.clone()));
    }
    assert!(cursor.of(Baseline::EDGE).0 > Baseline::batches(0).start, "it has several ranges");
    assert!(Baseline::EDGE.is_output());
}
