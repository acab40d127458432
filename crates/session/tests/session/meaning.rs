//! A text has PostgreSQL's meaning, a definition keeps its own, and a result keeps its values.

use cortado_session::JsonRows;

use crate::bench::Bench;

#[test]
fn integers_are_divided_only_by_choice() {
    let bench = Bench::with(&[("a.csv", "tokens\n1900\n900\n")]);
    let cents = |quotient: &str| format!("SELECT round(sum({quotient} * 30)) FROM 'a.csv'");
    bench.fails(&cents("tokens / 1000"), &["(tokens)::numeric / 1000", "div(tokens, 1000)"]);
    bench.expect(&cents("(tokens)::numeric / 1000"), "84", None);
    bench.expect(&cents("div(tokens, 1000)"), "30", None);
    for (setting, expected) in [
        ("integer_division = 'truncate'", "30"),
        ("dialect = 'postgres'", "30"),
        ("dialect = 'cortado'", "84"),
    ] {
        bench.expect(&format!("SET {setting}; {}", cents("tokens / 1000")), expected, None);
    }
    bench.fails("SET dialect = 'postgres'; RESET dialect; SELECT 7 / 2", &["divides integers"]);
}

#[test]
fn the_sum_of_narrow_integers_is_an_integer() {
    let bench = Bench::with(&[("a.csv", "n\n3\n4\n")]);
    let table = "CREATE TABLE t (n integer, s smallint, b bigint, d date);
        INSERT INTO t VALUES (3, 3, 3, '2025-01-04'), (4, 4, 4, '2025-01-05');
        CREATE TABLE copied AS SELECT n FROM t; CREATE VIEW v AS SELECT n, n::bigint AS b FROM t";
    for (value, from, expected) in [
        ("n", "t", "3"),
        ("DISTINCT t.s", "t", "3"),
        ("b", "t", "3.500000"),
        ("n::bigint", "t", "3.500000"),
        ("b::int", "t", "3"),
        ("n + 0 * b", "t", "3.500000"),
        ("coalesce(n, 0) * 1", "t", "3"),
        ("CASE WHEN b = 3 THEN 1 ELSE 0 END", "t", "0"),
        ("d - date '2025-01-01'", "t", "3"),
        ("length(repeat('x', n))", "t", "3"),
        ("n", "copied", "3"),
        ("n", "v", "3"),
        ("b", "v", "3.500000"),
        ("n", "(SELECT * FROM t ORDER BY d LIMIT 2) AS own", "3"),
        ("n", "(SELECT max(n) AS n FROM t GROUP BY d) AS own", "3"),
        ("n", "(SELECT sum(n) AS n FROM t GROUP BY d) AS own", "3.500000"),
        ("n", "(SELECT n FROM t UNION ALL SELECT 0) AS own", "3"),
        ("n", "(SELECT n FROM t UNION ALL SELECT 0::bigint) AS own", "3.500000"),
        ("n", "(VALUES (3), (NULL), (4)) AS own (n)", "3"),
        ("n", "(VALUES (3), (4000000000)) AS own (n)", "2000000001.500000"),
        ("n", "generate_series(3, 4) AS n", "3"),
        (
            "n",
            "(WITH RECURSIVE r (n) AS (SELECT 3 UNION SELECT n + 1 FROM r WHERE n < 4) FROM r) AS own",
            "3",
        ),
        ("n", "t JOIN copied USING (n)", "3"),
        ("n", "t FULL JOIN copied USING (n)", "3"),
        ("b", "(SELECT n AS b FROM t) AS own JOIN t USING (b)", "3.500000"),
        ("n", "'a.csv'", "3.500000"),
    ] {
        let query = format!("SELECT sum({value}) / 2 FROM {from}");
        bench.expect(
            &format!("{table}; SET integer_division = 'truncate'; {query}"),
            expected,
            None,
        );
        match expected.contains('.') {
            true => bench.expect(&format!("{table}; {query}"), expected, None),
            false => bench.fails(&format!("{table}; {query}"), &["divides integers"]),
        }
    }
    let old = format!("{table}; SET dialect = 'postgres-0.3'; SELECT sum(n) / 2 = 3.5 FROM t");
    bench.expect(&old, "true", None);
    let shown = r#""CREATE TABLE ""copied"" (""n"" integer)""#;
    bench.expect(&format!("{table}; SHOW CREATE TABLE copied"), shown, None);
}

/// The values are those of PostgreSQL 15, without the zeros at their ends.
#[test]
fn a_quotient_is_rounded_as_in_postgres() {
    for (expression, expected) in [
        ("1 / 3.0", "0.33333333333333333333"),
        ("-2 / 3.0", "-0.66666666666666666667"),
        ("10 / 3.0", "3.3333333333333333"),
        ("100000 / 3.0", "33333.333333333333"),
        ("0.0001 / 7", "0.000014285714285714285714"),
        ("123456789012345678901234.5 / 7", "17636684144620811271604.9"),
        ("683 * 0.15 / 1000000", "0.00010245"),
        ("round(19.99 / 30 * 15, 2)", "9.99"),
        ("(SELECT avg(n) FROM (VALUES (1), (1), (2)) AS t (n))", "1.3333333333333333"),
        (
            "(SELECT avg(n::numeric) FROM (VALUES ('0'), ('1'), ('1')) AS t (n))",
            "0.66666666666666666667",
        ),
    ] {
        Bench::with(&[]).expect(&format!("SELECT {expression}"), expected, None);
    }
}

#[test]
fn a_cast_refuses_what_postgres_refuses() {
    let bench = Bench::with(&[]);
    for (value, ty, code) in [
        ("'1.5'", "bigint", "22P02"),
        ("'1e3'", "integer", "22P02"),
        ("40000", "smallint", "22003"),
        ("2147483648", "integer", "22003"),
        ("'0000-01-01'", "date", "22007"),
        ("'2016-12-31 23:59:60'", "timestamptz", "22007"),
    ] {
        let table = format!("CREATE TABLE t AS SELECT {value} AS v");
        let error = bench.answer(&format!("{table}; SELECT v::{ty} FROM t")).unwrap_err();
        assert_eq!(error.code().to_string(), code, "{value}: {error}");
        bench.expect(&format!("{table}; SELECT try_cast(v AS {ty}) IS NULL FROM t"), "true", None);
        let old = format!("SET dialect = 'postgres-0.3'; {table}; SELECT count(v::{ty}) FROM t");
        bench.expect(&old, "1", None);
    }
    bench.expect(
        "SELECT (-32768)::smallint, 2147483647::integer, ' -7 '::text::int, round('2.5')::int",
        "-32768,2147483647,-7,2",
        None,
    );
    bench.fails("SELECT now() AT TIME ZONE 'CET'", &["Europe/Berlin"]);
}

#[test]
fn an_instant_has_its_offset_and_a_local_time_has_none() {
    let bench =
        Bench::with(&[("a.csv", "here,there\n2025-11-01 00:30,2025-11-01T00:30:00.5+02:00\n")]);
    let query = "SELECT here, there, ARRAY[there] AS both FROM 'a.csv'";
    bench.expect(
        query,
        r#"2025-11-01 00:30:00,2025-10-31 22:30:00.5+00,"{""2025-10-31 22:30:00.5+00""}""#,
        None,
    );
    let (rows, mut json) = (bench.rows("SELECT here, there FROM 'a.csv'"), Vec::new());
    JsonRows::of(&rows.report()).unwrap().write_objects(&mut json, "memory".as_ref()).unwrap();
    let expected = "{\"here\":\"2025-11-01 00:30:00\",\"there\":\"2025-10-31T22:30:00.5Z\"}\n";
    assert_eq!(String::from_utf8(json).unwrap(), expected);
}

#[test]
fn a_definition_keeps_its_meaning_and_show_create_gives_it_again() {
    let bench = Bench::with(&[]);
    let day = "(timestamptz '2025-01-31 20:00Z')::date";
    for (setting, value, expected) in [
        ("dialect = 'cortado'", "7 / 2", "3.500000"),
        ("integer_division = 'truncate'", "7 / 2", "3"),
        ("dialect = 'postgres-0.3'", "round(19.99 / 30 * 15, 2)", "10.00"),
        ("TimeZone = 'Asia/Tokyo'", day, "2025-02-01"),
    ] {
        let made = format!(
            "SET {setting}; CREATE VIEW v AS SELECT ({value})::text AS x;
             CREATE TABLE t (k bigint DEFAULT 1, x text DEFAULT ({value})::text, CHECK (x = ({value})::text)); RESET ALL"
        );
        let text = |what: &str| {
            let rows = bench.rows(&format!("{made}; SHOW CREATE {what}")).values(1).unwrap();
            rows[0][0].clone().unwrap()
        };
        for made in [made.clone(), format!("{}; {}", text("VIEW v"), text("TABLE t"))] {
            let read = "INSERT INTO t (k) VALUES (2); SELECT v.x, t.x, current_setting('integer_division') FROM v, t";
            bench.expect(
                &format!("{made}; {read}"),
                &format!("{expected},{expected},refuse"),
                None,
            );
        }
    }
}

#[test]
fn the_name_of_a_column_has_no_value_of_a_sequence() {
    for dialect in ["postgres", "cortado"] {
        let script = format!("SET dialect = '{dialect}'; CREATE SEQUENCE s; SELECT nextval('s')");
        assert_eq!(Bench::with(&[]).rows(&script).columns[0].0, "nextval");
    }
}
