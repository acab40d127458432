//! Published rows, and queries over views and streams.

use cortado_engine::stages::{Batches, Held, Source, Stages, compute_all};
use cortado_engine::view::{EventColumn, Value, ValueReader, VisitEvents};
use cortado_engine::{FinalError, Space};

use super::bench::{Bench, catalog, chunk, plan};
use crate::support::text;

#[test]
fn published_rows_are_exact_and_tell_their_keys_apart() {
    let query = "SELECT time::date AS day, sum(price) AS paid, subject, 6 // sum(tokens) AS n FROM usage GROUP BY ALL";
    let events = [",,1,0.5", "a,,0,1", "b,,1,1", "\\N,,2,1234567890.123456", "\"\n\",,3,"];
    let mut bench = Bench::new(query, &events.map(|event| format!("2026-01-02,{event}")));
    bench.states.values_mut().nth(2).unwrap().clear();
    let mut rows = bench.json();
    assert!(
        rows.remove(1).starts_with(r#"2026-01-02/a "day":"2026-01-02","subject":"a","error":""#)
    );
    assert_eq!(
        rows,
        [
            r#"2026-01-02/\N "day":"2026-01-02","paid":0.500000,"subject":null,"n":6"#,
            r#"2026-01-02/b "day":"2026-01-02","subject":"b","deleted":true"#,
            r#"2026-01-02/\\N "day":"2026-01-02","paid":"1234567890.123456","subject":"\\N","n":3"#,
            concat!(
                "2026-01-02/\"\n\" ",
                r#""day":"2026-01-02","paid":null,"subject":"\"\n\"","n":2"#
            ),
        ]
    );
    assert!(matches!(bench.query("FROM v"), Err(FinalError::Rows(_))));
    assert_eq!(bench.query("SELECT n FROM v WHERE subject = '\\N'").unwrap().0, "n\n3\n");
}

#[test]
fn a_sum_that_does_not_fit_is_an_error_of_its_row() {
    let bench =
        Bench::new("SELECT sum(price) FROM usage", &vec![format!(",,,,{}", "9".repeat(32)); 2]);
    assert!(bench.json()[0].starts_with(r#" "error":"a sum or average has more than 38 digits"#));
}

#[test]
fn a_view_without_keys_always_has_one_row() {
    let query = "SELECT count(*) + 1 AS n, sum(tokens) AS sum FROM usage WHERE tokens > 1";
    assert_eq!(Bench::new(query, &[",,,1"]).rows(), "n,sum\n1,\n");
    assert_eq!(Bench::new(query, &[",,,5"]).rows(), "n,sum\n2,5\n");
    assert_eq!(Bench::new("SELECT 1 // count(*) AS n FROM usage", &[",,,5"]).rows(), "n\n1\n");
}

#[test]
fn a_query_fetches_only_the_rows_that_it_needs() {
    let of_day = |day| {
        ["acme,a", "acme,b", "acmes,a", "other,a"].map(|keys| format!("2026-11-0{day},{keys}"))
    };
    let query = "SELECT year(time) AS y, date_trunc('day', time) AS d, subject, model FROM usage GROUP BY ALL";
    let bench = Bench::new(query, &(1..=5).flat_map(of_day).collect::<Vec<_>>());
    for (rest, rows, fetched) in [
        ("WHERE subject = $1 AND d >= '2026-11-02' AND d < DATE '2026-11-04'", 4, 4),
        ("WHERE 'b' = model AND subject = 'acme' AND '2026-11-04' < d", 1, 1),
        ("WHERE d BETWEEN '2026-11-02' AND '2026-11-03'", 8, 8),
        ("WHERE d > '2026-11-04' AND d < '2026-11-02'", 0, 0),
        ("WHERE model = 'b'", 5, 20),
        ("WHERE subject IN ('other', 'acmes')", 10, 10),
        (
            "WHERE subject IN ('1', '2', '3', '4', '5', '6', '7', '8', '9', $1) AND model IN ('b', 'c')",
            5,
            5,
        ),
        ("WHERE subject = 'other' OR subject = $1 AND model = 'b'", 10, 15),
        ("WHERE subject IN ('other', model)", 5, 20),
        ("WHERE subject NOT IN ('other', 'acmes')", 10, 20),
        ("WHERE subject = 'other' OR subject IS NULL", 5, 20),
        ("WHERE subject = 'acme' OR d = '2026-11-01'", 12, 20),
        (
            "JOIN v w USING (d) WHERE v.subject = $1 AND v.model = 'a' AND w.subject = $1 AND w.model = 'b'",
            5,
            10,
        ),
        ("WHERE subject = 'other' AND d = (SELECT max(d) FROM v)", 1, 20),
    ] {
        assert_eq!(
            bench.query(&format!("SELECT count(*) AS n FROM v {rest}")),
            Ok((format!("n\n{rows}\n"), fetched)),
            "{rest}"
        );
    }
}

#[test]
fn a_query_reads_only_the_times_that_it_needs() {
    let (all, day) = (i64::MIN..i64::MAX, 86_400_000);
    for (rest, times) in [
        ("", all.clone()),
        ("WHERE time >= '1970-01-02' AND time < DATE '1970-01-04'", day..3 * day),
        ("WHERE time > '1970-01-01 00:00:00.0015' AND tokens > 5", 1..all.end),
        ("WHERE time <= '1969-12-31 23:59:59.9985'", all.start..-1),
        ("WHERE time = '9999-12-31'", 2_932_896 * day..2_932_896 * day + 1),
        ("WHERE time >= '1970-01-02' OR tokens > 5", all.clone()),
        (
            "WHERE time >= '1970-01-03' AND tokens > (SELECT max(tokens) FROM usage WHERE time >= '1970-01-02')",
            day..all.end,
        ),
        ("WHERE time >= '1970-01-03' AND tokens > (SELECT max(tokens) FROM usage)", all.clone()),
    ] {
        let plan = plan(&format!("SELECT count(*) FROM usage {rest}"), &catalog());
        assert_eq!(plan.time_range("usage"), times, "{rest}");
    }
}

#[test]
fn only_sums_and_their_multiples_add_up() {
    let sums = "count(*) AS a, sum(tokens) / 1000 AS b, 0.5 * sum(price) - sum(tokens) AS c, coalesce(sum(tokens), 0) AS d";
    let others = "avg(tokens) AS e, sum(price) / count(*) AS f, count(DISTINCT model) AS g, sum(DISTINCT tokens) AS h, \
                  median(tokens) AS i, count(*) + 1 AS j, max(tokens) AS k, tokens";
    let bench = Bench::new(&format!("SELECT {sums}, {others} FROM usage GROUP BY ALL"), &[",,,1"]);
    assert_eq!(bench.view.sum_columns(), [0, 1, 2, 3]);
    let whole = "SELECT sum(tokens)::bigint AS a, sum(price)::bigint AS b FROM usage";
    assert_eq!(Bench::new(whole, &[",,,1"]).view.sum_columns(), [0]);
}

struct TwoEvents;

impl Batches for TwoEvents {
    fn for_each(
        &self,
        _: Source,
        _: &mut dyn FnMut(Held<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        Ok(())
    }

    fn rows(&self, _: Source, _: &[EventColumn], visit: VisitEvents<'_>) -> Result<(), FinalError> {
        visit(&chunk(&[",,,1", ",,,4"]))
    }
}

#[test]
fn a_scan_of_a_stream_has_to_read_the_events_of_its_cut() {
    let run = |counted| {
        let mut catalog = catalog();
        catalog.streams.get_mut("usage").unwrap().cut.counted = counted;
        let plan = plan("SELECT median(tokens) AS m FROM usage", &catalog);
        compute_all(&Stages::new(&plan, 4), &TwoEvents, &Space::unlimited())
    };
    assert_eq!(text(&run(2).unwrap().reports[0].load().unwrap()), "m\n2.5\n");
    for counted in [1, 3] {
        assert!(matches!(run(counted), Err(FinalError::Events { scanned: 2, .. })));
    }
}

#[test]
fn a_value_is_read_exactly_or_not_at_all() {
    for (ty, text, number) in [
        ("int", "12", Some(12)),
        ("int", "1.2e1", Some(12)),
        ("int", "1.5", None),
        ("int", "", None),
        ("int", "9223372036854775808", None),
        ("decimal(4, 2)", "-99.990", Some(-9_999)),
        ("decimal(4, 2)", "100", None),
        ("decimal(4, 2)", "0.001", None),
        ("float64", "1e999", None),
        ("bool", "true", Some(1)),
        ("date", "2026-02-30", None),
    ] {
        assert_eq!(
            ValueReader::new(ty, None, None).unwrap().read(text.as_bytes()),
            number.map(Value::Number),
            "{text}"
        );
    }
}
