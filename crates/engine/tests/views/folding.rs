//! A view's rows, and the events that it leaves out, depend on the set of events only.

use cortado_engine::Space;
use cortado_engine::sql::Query;
use cortado_engine::view::Draft;

use super::bench::{Bench, catalog, chunk, define};
use crate::support::{Random, text};

/// Queries, and whether events fail in them.
const QUERIES: [(&str, bool); 25] = [
    (
        "SELECT subject, corr(tokens, price), regr_slope(price, tokens), regr_count(price, tokens), every(tokens > 0) FROM usage GROUP BY 1",
        false,
    ),
    (
        "SELECT to_char(time, 'Mon YYYY'), regexp_substr(model, '[ab]'), sum(tokens % 100 * interval '1 hour'), avg(tokens % 100 * interval '1 month') FROM usage GROUP BY 1, 2",
        false,
    ),
    (
        "SELECT subject, median(tokens), count(*), median(model), median(price::double), median(time) FROM usage GROUP BY 1",
        false,
    ),
    (
        "SELECT time, model, quantile_cont(price, 0.95), quantile_disc(price, 0.3), quantile_disc(tokens, 0), quantile_cont(tokens, 1), median(DISTINCT tokens) FROM usage GROUP BY ALL",
        false,
    ),
    (
        "SELECT time, percentile_cont(0.2) WITHIN GROUP (ORDER BY tokens DESC), percentile_disc(0.5) WITHIN GROUP (ORDER BY subject DESC) FILTER (WHERE tokens > 0) FROM usage GROUP BY 1",
        false,
    ),
    (
        "SELECT time, sum(DISTINCT tokens), avg(DISTINCT price), stddev(DISTINCT tokens) FROM usage GROUP BY 1",
        false,
    ),
    ("SELECT median(6 / tokens), median(tokens) FILTER (WHERE false) FROM usage", true),
    (
        "SELECT date_trunc('hour', time) AS hour, subject, model, sum(tokens), count(*) FROM usage WHERE model <> 'c' GROUP BY ALL",
        false,
    ),
    ("SELECT count(*) FROM usage", false),
    ("SELECT DISTINCT subject, time::date FROM usage", false),
    (
        "SELECT 1 AS one, subject, subject AS again, max(subject), sum(1) FROM usage GROUP BY 1, 2",
        false,
    ),
    (
        "SELECT sum(tokens * price), avg(price), stddev(tokens), sum(price::double), count(DISTINCT subject), min(model) FROM usage",
        false,
    ),
    (
        "SELECT model, last(price ORDER BY time), arg_max(subject, tokens), count(*) FILTER (WHERE tokens > 1), bool_or(tokens = 0) FROM usage GROUP BY 1",
        false,
    ),
    (
        "WITH u AS (SELECT *, upper(subject) AS s FROM usage) SELECT s, n * 2 FROM (SELECT s, count(*) AS n, max(1 / tokens) FROM u GROUP BY s)",
        false,
    ),
    (
        "SELECT window_start, window_end, subject, sum(tokens) FROM hop(usage, time, INTERVAL '20 minutes', INTERVAL '1 hour') GROUP BY ALL",
        false,
    ),
    ("SELECT tier, sum(tokens * rate) FROM usage LEFT JOIN rates USING (model) GROUP BY 1", false),
    (
        "SELECT tier, subject, sum(tokens * rate) FROM rates r, usage u WHERE r.model = u.model AND rate > 0 GROUP BY ALL",
        false,
    ),
    (
        "SELECT a.tier, sum(b.rate) FROM usage u JOIN (rates a JOIN rates b USING (tier)) ON a.model = u.model GROUP BY 1",
        false,
    ),
    ("SELECT count(*) FROM usage, rates", false),
    (
        "SELECT subject, count(*) FROM usage WHERE model IN (SELECT model FROM rates) GROUP BY 1",
        false,
    ),
    (
        "SELECT count(*) FROM usage u WHERE NOT EXISTS (SELECT 1 FROM rates r WHERE r.model = u.model)",
        false,
    ),
    ("SELECT count(*) FROM usage WHERE 6 / tokens > 2 AND tokens <> 0", false),
    ("SELECT subject, sum(price / tokens) FROM usage WHERE 6 / (tokens - 1) < 4 GROUP BY 1", true),
    (
        "SELECT tier, count(*) FROM usage u LEFT JOIN rates r ON u.model = r.model AND tokens / rate > 0 GROUP BY 1",
        true,
    ),
    ("SELECT sum((SELECT rate FROM rates r WHERE r.model = u.model)) FROM usage u", true),
];

fn event(random: &mut Random) -> String {
    let time =
        format!("2026-10-2{} 0{}:{}5", 4 + random.below(2), random.below(3), random.below(6));
    let values = [
        &["acme", "a customer with a long name", "é", ""][..],
        &["a", "b", "c", ""],
        &["0", "1", "2", "-3", "9000000000000", ""],
        &["0.000001", "-2.5", "123456789012345.678901", ""],
    ];
    format!("{time},{}", values.map(|values| random.pick(values)).join(","))
}

#[test]
fn folding_in_any_chunks_equals_the_plain_query() {
    for (seed, (query, fails)) in (0..).zip(QUERIES) {
        let (random, definition) = (&mut Random(seed), define(query));
        let mut events: Vec<_> = (0..600).map(|_| event(random)).collect();
        let whole = Bench::new(query, &events);
        let plain =
            whole.view.recompute(&|visit| visit(&chunk(&events)), &Space::unlimited()).unwrap();
        assert_eq!(whole.rows(), text(&plain.load().unwrap()), "{query}");
        assert_eq!((!whole.failed.is_empty(), whole.error.is_some()), (fails, fails), "{query}");
        for size in [1, 2 + random.below(60) as usize] {
            random.shuffle(&mut events);
            let parts = Bench::of(&definition, &events.chunks(size).map(chunk).collect::<Vec<_>>());
            assert_eq!((parts.json(), &parts.failed), (whole.json(), &whole.failed), "{query}");
        }
    }
}

#[test]
fn an_event_fails_once_and_with_all_its_rows() {
    let query =
        "SELECT tier, sum(tokens // rate) AS n FROM usage JOIN rates USING (model) GROUP BY 1";
    let bench = Bench::new(query, &[",,a,10", ",,b,300", ",,c,1"]);
    assert_eq!((bench.rows(), &bench.failed), ("tier,n\nlow,5\n".to_owned(), &[(7, 1)].into()));
    assert!(bench.error.unwrap().contains("tokens = 300, rate = 0"));
}

#[test]
fn an_event_with_a_very_long_key_fails() {
    let bench = Bench::new(
        "SELECT repeat(model, tokens) AS m FROM usage GROUP BY 1",
        &[",,a,2", ",,b,20000"],
    );
    assert_eq!((bench.rows(), bench.failed), ("m\naa\n".to_owned(), [(9, 1)].into()));
}

#[test]
fn joins_have_limits() {
    let with_rates = |rates: String| {
        let draft = Draft::new(
            &Query::new("SELECT count(*) AS n FROM usage JOIN rates USING (model)"),
            &catalog(),
        );
        draft.unwrap().define(vec![format!("model\n{rates}").as_bytes()])
    };
    let definition = with_rates("a\n".repeat(256) + &"b\n".repeat(257)).unwrap();
    for events in [&[",,a", ",,b"][..], &[",,a", ",,b", ",,c"]] {
        let bench = Bench::of(&definition, &[chunk(events)]);
        assert_eq!((bench.rows(), bench.failed), ("n\n256\n".to_owned(), [(3, 1)].into()));
    }
    let random = &mut Random(1);
    for rates in
        ["a\n".repeat(250_001), (0..120_000).map(|_| format!("{}\n", random.next())).collect()]
    {
        assert!(with_rates(rates).unwrap_err().message.contains("Join a smaller table"));
    }
}

#[test]
fn events_whose_texts_do_not_fit_in_memory_together_still_count() {
    let query = "SELECT count(repeat(model, tokens)) AS n FROM usage";
    let bench = Bench::new(query, &vec![format!(",,{},16", "m".repeat(1_000)); 2_500]);
    assert_eq!((bench.rows(), bench.error), ("n\n2500\n".to_owned(), None));
}
