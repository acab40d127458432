//! Series, grouping sets and recursions give the same rows in any tasks and with any memory.

use cortado_engine::sql::{Catalog, Language};
use cortado_engine::{MemoryScratch, Space};

use crate::support::{Random, prepared, stages};

/// The lines behind the header.
fn rows(query: &str, seed: u64, space: &Space<'_>) -> String {
    let plan = prepared(query, &Catalog::default()).unwrap();
    let merged = stages::run(&plan, 8, &[], space, &mut Random(seed), |_, _| ()).unwrap();
    let file = merged.reports[0].load().unwrap().bytes;
    str::from_utf8(&file).unwrap().split_once('\n').unwrap().1.to_owned()
}

fn assert_always(query: &str, expected: &str) {
    for seed in 0..6 {
        let scratch = MemoryScratch::new(usize::MAX);
        let space = Space::new(256 << (3 * seed), &scratch);
        assert_eq!(rows(query, seed, &space), expected, "seed {seed}");
    }
}

#[test]
fn a_long_series_needs_no_scratch_file() {
    let (query, scratch) =
        ("SELECT sum(n) FROM generate_series(1, 1000000) n", MemoryScratch::new(0));
    assert_eq!(rows(query, 0, &Space::new(1 << 16, &scratch)), "500000500000\n");
}

#[test]
fn a_recursion_through_cycles_has_each_row_once() {
    assert_always(
        "WITH RECURSIVE edges AS (SELECT DISTINCT a, (3 * a + i) % 500 AS b FROM generate_series(0, 499) a, generate_series(0, 2) i),
         r (n, nothing) AS (SELECT 0, NULL UNION SELECT b, nothing FROM r JOIN edges ON a = n)
         SELECT count(*), sum(n) FROM r",
        "500,124750\n",
    );
}

#[test]
fn a_rollup_has_one_total() {
    let up_to = |end| {
        format!("SELECT n % 2, count(*) FROM generate_series(1, {end}) n GROUP BY ROLLUP (1)")
    };
    assert_always(&up_to(5), "0,2\n1,3\n,5\n");
    assert_always(&up_to(0), ",0\n");
}

#[test]
fn the_first_language_has_none_of_them() {
    let catalog = Catalog { language: Language::V1, ..Catalog::default() };
    for query in [
        "SELECT generate_series(1, 2)",
        "SELECT * FROM generate_series(1, 2)",
        "SELECT 1 GROUP BY ROLLUP (1)",
        "WITH RECURSIVE r AS (SELECT 1) SELECT * FROM r",
    ] {
        assert!(prepared(query, &Catalog::default()).is_ok(), "{query}");
        assert!(prepared(query, &catalog).is_err(), "{query}");
    }
}
