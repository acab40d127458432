//! What a view inherits of retired events from the views before it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_engine::Type;
use cortado_engine::sql::{Catalog, Query};
use cortado_engine::view::{Draft, EventColumn, Heir, Inheritance, Lineage, View};
use cortado_protocol::view::UnknownColumns;
use cortado_protocol::{content_hash, frame};
use cortado_types::{Dialect, Settings};

use super::bench::{Bench, catalog, chunk, define};

const EVENTS: [&str; 3] = [
    "1970-01-02 10:00,acme,a,7,0.25",
    "1970-01-02 11:00,acme,b,30,1.5",
    "1970-01-02 12:00,acme,a,30,",
];
const DAY_MS: i64 = 86_400_000;

/// A view whose events are all retired.
struct Retired {
    bench: Bench,
    lineage: Lineage,
    unknown: Vec<UnknownColumns>,
    retired_ms: i64,
}

impl Retired {
    fn new(query: &str) -> Self {
        let (bench, lineage) = (Bench::new(query, &EVENTS), Lineage::default());
        Self { bench, lineage, unknown: Vec::new(), retired_ms: 3 * DAY_MS }
    }

    /// Counts more events, and retires ten more days.
    fn add(&mut self, events: &[&str]) {
        let Bench { view, states, .. } = &mut self.bench;
        let mut merger = view.merger();
        let mut merge = |key: &[u8], _, state: &[u8]| {
            states.remove(key).inspect(|before| merger.add(before).unwrap());
            merger.add(state).unwrap();
            merger.take(states.entry(key.to_vec()).or_default());
        };
        view.folder().unwrap().add(&chunk(events), &mut merge).unwrap();
        self.retired_ms += 10 * DAY_MS;
    }

    /// Returns the rows of the new view, without their header.
    fn replace(&mut self, query: &str) -> String {
        self.replace_by(&define(query))
    }

    fn replace_by(&mut self, definition: &Bytes) -> String {
        let view = View::open(definition).unwrap();
        let heir = Heir::new(&self.bench.view, &view).expect("the keys are the same");
        let change = Inheritance::new(heir, self.lineage.clone(), self.retired_ms);
        let (mut states, mut unknown) = (BTreeMap::new(), BTreeSet::new());
        for (key, state) in &self.bench.states {
            let state = change.state(key, state, true).unwrap();
            unknown.append(&mut view.unknown_aggregates(&state).unwrap());
            states.insert(key.clone(), state);
        }
        (self.lineage, self.unknown) = change.finish(&unknown, &self.unknown);
        (self.bench.view, self.bench.states) = (view, states);
        self.rows()
    }

    fn rows(&self) -> String {
        Vec::from_iter(self.bench.rows().lines().skip(1)).join(" ")
    }

    fn warned(&self) -> Vec<(&str, i64)> {
        let days = self.unknown.iter().map(|known| (&known.columns, known.before_ms / DAY_MS));
        days.flat_map(|(columns, day)| columns.iter().map(move |name| (&**name, day))).collect()
    }

    fn stored(&self) -> Vec<u8> {
        frame::to_postcard(&(&self.bench.states, &self.lineage, &self.unknown)).to_vec()
    }
}

fn total(columns: &str, rest: &str) -> String {
    format!("SELECT subject, {columns} FROM usage {rest} GROUP BY ALL")
}

fn daily(columns: &str, rest: &str) -> String {
    total(&format!("time::date AS day, {columns}"), rest)
}

#[test]
fn other_spellings_and_guards_keep_a_state() {
    for (old, new, value) in [
        (
            ("sum(tokens)", "WHERE model <> 'c' AND tokens > 1"),
            ("sum(tokens)", "WHERE 1 < tokens AND 'c' <> model"),
            "67",
        ),
        (("sum(tokens * 2)", ""), ("sum(2 * tokens::decimal(30, 2))", ""), "134.00"),
        (
            ("sum(tokens)", "WHERE model IN ('a', 'b')"),
            ("sum(tokens)", "WHERE model IN ('b', 'a')"),
            "67",
        ),
        (("sum(tokens)", ""), ("round(avg(tokens))", ""), "22"),
        (("median(tokens)", ""), ("quantile_disc(tokens, 0.1)", ""), "7"),
        (("sum(210 // tokens)", ""), ("sum(210 // nullif(tokens, 0))", ""), "44"),
        (
            ("sum(210 // tokens)", ""),
            ("sum(CASE WHEN tokens <> 0 THEN 210 // tokens END)", ""),
            "44",
        ),
        (
            ("sum(210 // tokens)", ""),
            ("sum(CASE WHEN tokens = 0 THEN 0 ELSE 210 // tokens END)", ""),
            "",
        ),
        (
            ("sum(210 // tokens)", ""),
            ("sum(CASE WHEN tokens = 0 THEN NULL ELSE 210 // tokens END)", ""),
            "44",
        ),
        // The condition also leaves out the events whose divisor is null.
        (
            ("sum(tokens) + sum(3 // price)", ""),
            ("sum(tokens) + sum(3 // price)", "WHERE price <> 0"),
            "",
        ),
        (
            ("sum(coalesce(3 // price, 1))", ""),
            ("sum(coalesce(3 // price, 1))", "WHERE price <> 0"),
            "",
        ),
        (("sum(210 // tokens)", ""), ("sum(210 // tokens)", "WHERE tokens <> 0"), "44"),
        (("sum(210 // tokens)", ""), ("sum(210 // tokens)", "WHERE tokens > 7"), ""),
        (
            ("sum(210 // tokens)", ""),
            ("sum(CASE WHEN tokens <> 0 THEN 210 // tokens ELSE 9 END)", ""),
            "",
        ),
        (("sum(tokens)", ""), ("sum(tokens)", "WHERE tokens <> 0"), ""),
        (("sum(tokens - 1)", ""), ("sum(1 - tokens)", ""), ""),
        (("sum(price)", ""), ("sum(price::decimal(9, 1))", ""), ""),
        (("min(tokens)", ""), ("max(tokens)", ""), ""),
    ] {
        let query = |(value, rest)| total(&format!("{value} AS n"), rest);
        let mut view = Retired::new(&query(old));
        let before = view.rows();
        assert_eq!(view.replace(&query(new)), format!("acme,{value}"), "{new:?}");
        assert_eq!(view.warned().is_empty(), !value.is_empty(), "{new:?}");
        assert_eq!((view.replace(&query(old)), view.warned()), (before, vec![]), "{new:?}");
    }
}

#[test]
fn the_dialect_changes_only_what_it_computes_otherwise() {
    let settings = Settings { dialect: Dialect::Postgres, ..Settings::default() };
    for (value, rest, is_same) in [
        ("sum(tokens)", "WHERE subject NOT LIKE 'test%' AND model ILIKE '_'", true),
        ("count(*)", "WHERE subject ~ '^a' AND extract(hour FROM time) > 1", true),
        ("round(avg(price / 3), 2)", "", true),
        ("sum(tokens)", r"WHERE subject NOT LIKE 'a\%'", false),
        ("sum(tokens / 2)", "", false),
    ] {
        let query = total(&format!("{value} AS n"), rest);
        let mut view = Retired::new(&query);
        let expected = if is_same { view.rows() } else { "acme,".to_owned() };
        let draft =
            Draft::new(&Query::new(&query), &Catalog { settings: settings.clone(), ..catalog() });
        let definition = draft.unwrap().define(Vec::<&[u8]>::new()).unwrap();
        assert_eq!(view.replace_by(&definition), expected, "{query}");
    }
}

#[test]
fn every_state_follows_a_column_to_a_wider_type() {
    let values = [
        "sum(tokens)",
        "avg(tokens)",
        "min(tokens)",
        "count(tokens)",
        "count(DISTINCT tokens)",
        "sum(DISTINCT tokens)",
        "median(tokens)",
        "stddev(tokens)",
        "last(tokens ORDER BY time)",
        "first(price ORDER BY tokens)",
        "sum(tokens * price)",
        "corr(tokens, price)",
        "sum(tokens) FILTER (WHERE tokens > 10)",
    ];
    let columns =
        values.iter().enumerate().map(|(at, value)| format!("({value})::decimal(20, 4) AS c{at}"));
    let query = total(&Vec::from_iter(columns).join(", "), "");
    for types in [
        &[Type::Decimal(1), Type::Decimal(3), Type::Numeric(0)][..],
        &[Type::Numeric(0)],
        &[Type::Float],
    ] {
        let mut view = Retired::new(&query);
        let before = view.rows();
        for ty in types {
            let wider = view.bench.view.with_input(&EventColumn { name: "tokens".into(), ty: *ty });
            assert_eq!(
                (view.replace_by(&wider.unwrap()), view.warned()),
                (before.clone(), vec![]),
                "{ty}"
            );
        }
        assert_eq!(view.replace(&query), before);
    }
}

#[test]
fn a_gap_is_null_also_if_a_condition_has_left_the_events_out() {
    let (sum, most) = (daily("sum(tokens) AS n", ""), daily("max(tokens) AS n", ""));
    let mut view = Retired::new(&sum);
    assert_eq!(view.replace(&most), "acme,1970-01-02,67");
    view.add(&["1970-01-08,acme,a,1,", "1970-01-08,acme,a,2,"]);
    assert_eq!(view.replace(&sum), "acme,1970-01-02,67 acme,1970-01-08,");
    assert_eq!(view.replace(&most), "acme,1970-01-02,67 acme,1970-01-08,2");

    let all = total("sum(tokens) AS n", "");
    let mut view = Retired::new(&all);
    view.replace(&total("sum(tokens) AS n", "WHERE tokens > 5"));
    view.add(&["1970-01-08,acme,a,1,"]);
    assert_eq!((view.replace(&all), view.warned()), ("acme,".into(), vec![("n", 13)]));
}

#[test]
fn a_new_expression_applies_to_retired_rows() {
    let mut view = Retired::new(&daily("sum(tokens) AS n", ""));
    assert_eq!(view.replace(&daily("sum(tokens) / 1000 AS n", "")), "acme,1970-01-02,0.067000");
}

#[test]
fn an_unknown_value_hides_no_row_fails_nothing_and_warns_under_any_name() {
    let mut view = Retired::new(&total("sum(tokens) AS n", ""));
    let query = |name: &str| {
        total(&format!("sum(tokens) / count(*) AS {name}"), "") + " HAVING min(price) > 9"
    };
    assert_eq!(view.replace(&query("mean")), "acme,");
    view.add(&[]);
    assert_eq!(view.replace(&query("average")), "acme,");
    assert_eq!(view.warned(), [("average", 3), ("its HAVING condition", 3)]);
}

#[test]
fn daily_changes_add_nothing_to_a_row() {
    let queries = [
        total("sum(tokens * rate) AS n", "JOIN rates USING (model)"),
        total("sum(tokens * rate) AS n, count(*) AS calls", "JOIN rates USING (model)"),
    ];
    let (mut view, definitions) = (Retired::new(&queries[0]), queries.map(|query| define(&query)));
    let mut sizes = Vec::new();
    for day in 0..100 {
        view.add(&["1970-01-08,acme,a,1,"]);
        view.replace_by(&definitions[day % 2]);
        sizes.push(view.stored().len());
    }
    assert_eq!(view.rows(), format!("acme,{},", 2 * 37 + 3 * 30 + 2 * 100));
    // Only the numbers get more digits.
    assert!(sizes[99] <= sizes[3] + 12, "{} and {}", sizes[3], sizes[99]);
}

#[test]
fn shelves_keep_their_bytes() {
    let old = daily(
        "sum(tokens * rate) AS n, median(price) AS m",
        "JOIN rates USING (model) WHERE subject LIKE 'a%'",
    );
    let mut view = Retired::new(&old);
    view.replace(&daily("max(tokens) AS n", ""));
    view.replace(&daily("count(*) AS calls", ""));
    assert_eq!(content_hash(&view.stored()), 311_044_403_087_496_330);
}

#[test]
fn a_view_keeps_the_revision_of_its_dialect() {
    let query = total("CASE WHEN count(*) > 0 THEN interval(0) '1.7 seconds' END::text AS n", "");
    let of = |dialect| Settings { dialect, ..Settings::default() };
    for (settings, expected) in [
        (of(Dialect::Postgres02), "acme,00:00:01.7"),
        (of(Dialect::Postgres03), "acme,00:00:02"),
        (of(Dialect::Postgres), "acme,00:00:02"),
        (
            Settings {
                zone: Some("Asia/Tokyo".to_owned()),
                dialect: cortado_engine::sql::Dialect::Postgres,
                refuses_division: true,
            },
            "acme,00:00:02",
        ),
    ] {
        let draft =
            Draft::new(&Query::new(&query), &Catalog { settings: settings.clone(), ..catalog() });
        let definition = draft.unwrap().define(Vec::<&[u8]>::new()).unwrap();
        assert_eq!(*View::open(&definition).unwrap().settings(), settings);
        assert_eq!(Retired::new(&query).replace_by(&definition), expected);
    }
}
