//! Statements that would take too many steps or too much memory are refused, and large ordinary ones are not.

use std::error::Error;

use cortado_engine::sql::{self, Catalog, Parameter};
use cortado_engine::{Plan, Recompute};
use cortado_protocol::job::TableFiles;

use crate::support::{DURABILITY, cut, prepared};

/// The rows of a query, without the header.
fn rows(query: &str) -> Result<String, Box<dyn Error>> {
    sql::parse(query)?;
    let parameters = vec![Parameter::Text("x".repeat(300_000))];
    let plan = prepared(query, &Catalog { parameters, ..Catalog::default() })?;
    let (mut spec, _) = cut(&plan, Recompute::SLOTS as u8, &Vec::new(), 1 << 20);
    spec.tables.push(TableFiles::none());
    let outcome = Recompute::new(&plan, &spec).unwrap().run(DURABILITY)?;
    let text = String::from_utf8(outcome.reports[0].load().unwrap().bytes.to_vec()).unwrap();
    Ok(text.split_once('\n').unwrap().1.trim_end().to_owned())
}

/// So many copies of an item, each with its number in place of `#`.
fn list(count: usize, item: &str, between: &str) -> String {
    Vec::from_iter((0..count).map(|at| item.replace('#', &at.to_string()))).join(between)
}

fn nested(levels: usize, open: &str, inner: &str, close: &str) -> String {
    format!("{}{inner}{}", open.repeat(levels), close.repeat(levels))
}

/// `WITH` queries, each of which selects these items of the one before it. The last one is `w`.
fn chain(levels: usize, first: &str, items: &str) -> String {
    let level = |at| format!("w{} AS (SELECT {items} FROM w{at}),", at + 1);
    format!(
        "WITH w0 AS ({first}), {} w AS (FROM w{levels})",
        String::from_iter((0..levels).map(level))
    )
}

#[track_caller]
fn refused(query: &str, told: &str) {
    let error = rows(query).map(drop).expect_err(&format!("{query:.80}")).to_string();
    assert!(error.contains(told), "{query:.80}: {error:.300}");
}

#[test]
fn ignoring_the_case_of_wide_classes_has_a_budget() {
    refused(&format!(r"SELECT 'a' ~* '{}\S{}'", "[".repeat(200), "--a]".repeat(200)), "steps");
    assert_eq!(rows(r"SELECT 'A b' ~* 'a[\s\S]B'").unwrap(), "true");
}

#[test]
fn parsing_has_a_budget() {
    let long = format!("concat({})", list(1_500, "1", ","));
    let calls = nested(40, "position(", &long, ", 'b')");
    refused(&format!("SELECT {calls}"), "steps");
    let padded = format!("'a'{}", " ".repeat(50_000));
    refused(&format!("SELECT {}", nested(40, "position(", &padded, ", 'b')")), "steps");
    // The statements of a script share it.
    let each = format!("SELECT {};", nested(10, "position(", &long, ", 'b')"));
    assert!(sql::parse(&each).is_ok());
    refused(&each.repeat(20), "steps");
    let toml = format!(
        "name = 'p'\n[tables.t]\nfiles = 't.csv'\ncolumns = {{ n = 'int' }}\n[[queries]]\noutput = 'q.csv'\n\
         from = 't'\nselect = ['n']\nwhere = \"{calls} = n\""
    );
    assert!(Plan::parse(&toml).unwrap_err().message.contains("steps"));
}

#[test]
fn planning_has_a_budget() {
    let (name, stars) = ("n".repeat(100_000), list(1_000, "*", ","));
    for query in [
        format!("SELECT 1 FROM {}", list(1_000, "(SELECT 1) t#", ",")),
        format!("SELECT 'a' IN ({})", list(1_000, "$1", ",")),
        format!("SELECT {stars} FROM (SELECT 1 AS {name}) t"),
    ] {
        refused(&query, "steps");
    }
}

#[test]
fn what_a_statement_repeats_is_planned_once() {
    let doubling = chain(50, "SELECT n > 1 AS a FROM (VALUES (1), (2)) t(n)", "a AND a AS a");
    assert_eq!(
        rows(&format!("{doubling} SELECT count(*) FROM w WHERE a OR a IS NULL")).unwrap(),
        "1"
    );
    let matches = list(500, r"('a' ~ '\w{30}')", ",");
    assert_eq!(
        rows(&format!("SELECT count(*) FROM (VALUES {matches}) t(a) WHERE NOT a")).unwrap(),
        "500"
    );
}

#[test]
fn large_ordinary_statements_are_within_the_budget() {
    let (one, wide) = ("(VALUES (7)) t(n)", list(1_000, "column_#", ","));
    let first = format!("SELECT {}", list(1_000, "# column_#", ","));
    for (query, expected) in [
        (
            format!(
                "SELECT count(b), max(c) FROM (VALUES {}) t(a, b, c)",
                list(4_000, "(#,'customer #',#.5)", ",")
            ),
            "4000,3999.5",
        ),
        (format!("SELECT n FROM {one} WHERE n IN ({})", list(15_000, "#", ",")), "7"),
        (format!("SELECT CASE {} END FROM {one}", list(1_000, "WHEN n = # THEN 'v#'", " ")), "v7"),
        (format!("SELECT n FROM {one} WHERE {}", list(1_000, "n = #", " OR ")), "7"),
        (format!("SELECT sum(a) FROM ({}) t", list(500, "SELECT # a", " UNION ALL ")), "124750"),
        (format!("SELECT n FROM {one} {}", list(60, "JOIN (SELECT 7 k) d# ON d#.k = n", " ")), "7"),
        (format!("{} SELECT column_999 FROM w", chain(3, &first, &wide)), "999"),
    ] {
        let rows = rows(&query).unwrap_or_else(|error| panic!("{query:.80}: {error:.300}"));
        assert_eq!(rows, expected, "{query:.80}");
    }
}

#[test]
fn a_row_and_a_sort_key_have_a_limit() {
    let text = "repeat(repeat('x', 1000), 1000 + n)";
    let long = format!("(SELECT n, {text} AS a FROM (VALUES (1)) t(n)) s");
    for query in [
        format!("SELECT {} FROM {long}", list(40, "a", ",")),
        format!("SELECT {} FROM {long}", list(40, text, ",")),
        format!("SELECT {} FROM {long}", list(40, "coalesce(a, '#')", ",")),
        format!("SELECT {} FROM {long}", list(40, "lag(a, # + 1, a) OVER ()", ",")),
        format!("SELECT n FROM {long} ORDER BY {}", list(40, "coalesce(a, '#')", ",")),
        format!("SELECT rank() OVER (PARTITION BY {}) FROM {long}", list(40, "a", ",")),
        format!(
            "WITH s AS (SELECT a, a b, a c, a d, a e, a f FROM {long}) FROM {}",
            list(6, "s s#", ",")
        ),
    ] {
        refused(&query, "32.0 MiB");
    }
    let steps = chain(50, &format!("SELECT a || a || a AS a FROM {long}"), "a || 'x' AS a");
    refused(&format!("{steps} SELECT length(a) FROM w"), "too long");
    assert_eq!(rows(&format!("SELECT a, a, a FROM {long}")).unwrap().len(), 3 * 1_001_000 + 2);
    let many = format!(
        "SELECT length(a) AS l FROM (SELECT {text} AS a FROM (VALUES {}) t(n)) s",
        list(40, "(0)", ",")
    );
    assert_eq!(rows(&format!("SELECT sum(l) FROM ({many}) m")).unwrap(), "40000000");
}
