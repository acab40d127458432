//! What a script of `tests/sql/` can't check: codes, warnings and typed chunks.

use cortado_engine::sql::function_names;
use cortado_engine::{Cell, Numeric};

use crate::bench::Bench;

#[test]
fn errors_have_the_codes_of_postgresql() {
    let bench = Bench::with(&[("a.csv", "n,t\n0,x\n")]);
    for (sql, code) in [
        ("SELEC 1", "42601"),
        ("SELECT 1 +", "42601"),
        ("SELECT 12abc", "42601"),
        ("SELECT x", "42703"),
        ("FROM t", "42P01"),
        ("DROP TABLE t", "42P01"),
        ("INSERT INTO t VALUES (1)", "42P01"),
        ("SELECT nothing(1)", "42883"),
        ("SELECT 1 + true", "42883"),
        ("SELECT $1", "42P02"),
        ("SELECT 1 UNION SELECT true", "42804"),
        ("SELECT n, count(*) FROM 'a.csv'", "42803"),
        ("SELECT n FROM 'a.csv' a, 'a.csv' b", "42702"),
        ("SELECT 1 / 2", "42725"),
        ("SELECT 1.0 / 0", "22012"),
        ("SELECT 1.0 / n FROM 'a.csv'", "22012"),
        ("SELECT t::int FROM 'a.csv'", "22P02"),
        ("SELECT if(n > 0, 1.0 / n, t::int) FROM 'a.csv'", "22P02"),
        ("SELECT date 'x'", "22007"),
        ("SELECT 9223372036854775807 + 1", "22003"),
        ("SELECT (SELECT 1 UNION SELECT 2)", "21000"),
        ("SELECT 'a' RLIKE 'b'", "0A000"),
        ("CREATE TABLE t (a varchar(3)); INSERT INTO t VALUES ('abcdef')", "22001"),
        ("CREATE TABLE t (a int); CREATE TABLE t (a int)", "42P07"),
        ("CREATE TABLE t (a numeric(4, 2)); INSERT INTO t VALUES (123.456)", "22003"),
    ] {
        let error = bench.answer(sql).unwrap_err();
        assert_eq!(error.code().to_string(), code, "{sql}: {error}");
    }
}

#[test]
fn a_value_that_does_not_fit_its_column_gives_a_warning() {
    for (table, value, rows, warning) in [
        ("(a varchar(3))", "'äöü'", "äöü", None),
        ("(a decimal(4, 2))", "1.005", "1.01", None),
        ("AS SELECT 0.5 a", "0.25", "0.25 0.5", Some("no declared scale")),
        ("AS SELECT 0.5 a", "0.200", "0.2 0.5", None),
        ("AS SELECT date '2025-01-01' a", "timestamp '2025-01-02'", "2025-01-01 2025-01-02", None),
    ] {
        Bench::with(&[]).expect(
            &format!("CREATE TABLE t {table}; INSERT INTO t VALUES ({value}); FROM t"),
            rows,
            warning,
        );
    }
    let timed = "CREATE TABLE t AS SELECT date '2025-01-01' a; INSERT INTO t VALUES (timestamp '2025-01-02 10:00'); FROM t";
    Bench::with(&[]).fails(timed, &["would lose times of day"]);
    let old = format!("SET dialect = 'postgres-0.3'; {timed}");
    Bench::with(&[]).expect(&old, "2025-01-01 2025-01-02", Some("times of day"));
}

#[test]
fn converting_a_literal_instant_gives_a_warning_in_the_first_dialect() {
    for (time, rows, warning) in [
        ("timestamp '2024-06-01'", "2024-05-31 19:00:00", Some("is a time in UTC")),
        ("date '2024-06-01'::timestamp", "2024-05-31 19:00:00", Some("is a time in UTC")),
        ("timestamptz '2024-06-01'", "2024-05-31 19:00:00", None),
        ("timestamp without time zone '2024-06-01'", "2024-06-01 05:00:00", None),
    ] {
        Bench::with(&[]).expect(
            &format!("SET dialect = 'cortado'; SELECT {time} AT TIME ZONE 'America/Chicago'"),
            rows,
            warning,
        );
    }
}

#[test]
fn rows_are_typed_chunks() {
    let rows = Bench::with(&[]).rows("SELECT 1.50, date '1970-01-03', '', NULL, 1 / 3.0 * 0 + 2");
    let (chunk, mut two) = (rows.chunks().unwrap().next().unwrap().unwrap(), Vec::new());
    Numeric::of_decimal(2, 0).encode(&mut two);
    let cells = Vec::from_iter(chunk.vectors.iter().map(|vector| vector.cell(0)));
    assert_eq!(
        cells,
        [
            Some(Cell::Number(150)),
            Some(Cell::Number(2)),
            Some(Cell::Text(b"")),
            None,
            Some(Cell::Text(&two))
        ]
    );
}

#[test]
fn the_reference_and_the_registry_have_the_same_functions() {
    let pages = [
        include_str!("../../../../docs/reference/functions.md"),
        include_str!("../../../../docs/reference/types.md"),
        include_str!("../../../../docs/reference/catalog.md"),
    ];
    let rows = pages.into_iter().flat_map(str::lines).filter_map(|line| line.strip_prefix("| "));
    let code = Vec::from_iter(rows.flat_map(|row| {
        row.split(" | ").take(1).flat_map(|cell| cell.split('`').skip(1).step_by(2))
    }));
    let is_listed = |name: &str| code.iter().any(|code| code.split('(').next() == Some(name));
    let missing = function_names().filter(|name| {
        !is_listed(name) && !is_listed(&name.replace("json_", "jsonb_")) && !name.starts_with('_')
    });
    assert_eq!(Vec::from_iter(missing), [""; 0]);
    let called = code
        .iter()
        .filter_map(|code| Some(code.split_once('(')?.0))
        .filter(|name| !name.contains(' ') && !name.is_empty());
    let unknown =
        called.filter(|name| *name != "decimal" && !function_names().any(|known| known == *name));
    assert_eq!(Vec::from_iter(unknown), [""; 0]);
}

#[test]
fn a_long_list_of_values_is_one_statement_with_one_key() {
    let rows =
        Vec::from_iter((0..2_000).map(|n| format!("({n}, 'é'');(') /* ) */ -- '\n"))).join(",");
    let script = |rest| {
        format!(
            "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t VALUES {rows}, (0, 'x'){rest}"
        )
    };
    let bench = Bench::with(&[]);
    bench.expect(
        &script(" ON CONFLICT DO NOTHING; SELECT v, count(*), sum(k) FROM t GROUP BY v"),
        "é');(,2000,1999000",
        None,
    );
    assert_eq!(bench.answer(&script("")).unwrap_err().code().to_string(), "23505");
}

#[test]
fn the_last_row_of_a_long_list_gets_its_warning_or_its_error() {
    let (bench, rows) = (Bench::with(&[]), "('x'),".repeat(2_000));
    let script = |last: &str| {
        format!(
            "SET dialect = 'cortado'; CREATE TABLE t (v text); INSERT INTO t VALUES {rows} ({last}); SELECT count(*) FROM t"
        )
    };
    let converted = "(timestamp '2024-06-01' AT TIME ZONE 'America/Chicago')::text";
    bench.expect(&script(converted), "2001", Some("is a time in UTC"));
    let error = bench.answer(&script(&format!("'{}'", "x".repeat(1 << 20)))).unwrap_err();
    assert!(error.to_string().contains("a row of VALUES has at most 1 MiB"));
}
