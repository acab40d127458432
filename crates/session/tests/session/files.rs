//! The types of files change no value, whatever the sample has.

use std::process::Command;

use crate::bench::Bench;

/// A file that is too large to be read whole, with one unusual line that no sample has.
fn large(name: &str, [header, usual, rare]: [&str; 3]) -> Bench {
    let line = |text: &str| text.replace('…', &"x".repeat(1_000)) + "\n";
    Bench::with(&[(
        name,
        &[header, &line(usual).repeat(90), &line(rare), &line(usual).repeat(4_500)].concat(),
    )])
}

#[test]
fn a_value_outside_of_the_sample_widens_its_column() {
    for (usual, rare, rows) in [
        ("3", "2.5", "2.5,3.0"),
        ("3", "\"1,200.50\"", "3.00,1200.50"),
        ("3", "007", "007,3"),
        ("3", "5.0", "3.0,5.0"),
        ("2.5", "5.00", "2.50,5.00"),
        ("a", r#""b\"c""#, r#"a,"b""c""#),
        ("3", "\\N", "3,3"),
        ("2024-01-31", "2/28/2024", "2024-01-31,2024-02-28"),
        ("01/02/2024", "13/01/2024", "2024-01-13,2024-02-01"),
        ("0.30000000000000004", "1", "0.30000000000000004,1.00000000000000000"),
    ] {
        let bench = large("a.csv", ["v,note\n", &format!("{usual},…"), &format!("{rare},…")]);
        bench.expect(
            "CREATE TABLE t AS SELECT v FROM 'a.csv'; SELECT min(v), max(v) FROM t",
            rows,
            None,
        );
    }
}

#[test]
fn a_column_that_is_empty_in_the_sample_has_the_type_of_its_values() {
    let bench = large("a.csv", ["v,note\n", ",…", "9.50,…\n120.00,…"]);
    bench.expect("SELECT max(v) FROM 'a.csv'", "120.00", None);
    bench.expect("SELECT sum(v) FROM 'a.csv'", "129.50", None);
}

#[test]
fn a_key_outside_of_the_sample_is_a_column() {
    let bench = large("a.ndjson", ["", r#"{"id":1,"note":"…"}"#, r#"{"id":2,"refund":{"sum":5}}"#]);
    bench.expect("SELECT * FROM 'a.ndjson' WHERE id = 2", "2,,5", None);
    bench.expect("SELECT sum(refund.sum), sum(a.refund.sum) FROM 'a.ndjson'", "5,5", None);
}

#[test]
fn a_column_without_values_takes_any_type() {
    let bench = Bench::with(&[
        ("a.csv", "price,off\n3,\n2,\n"),
        ("b.csv", "price,off\n"),
        ("c.ndjson", r#"{"t":""}"#),
    ]);
    bench.expect(
        "SELECT sum(price - coalesce(off, 0)), max(upper(off)) FROM (FROM 'a.csv')",
        "5,",
        None,
    );
    bench.expect("SELECT off, sum(price) FROM 'a.csv' GROUP BY ALL", ",5", None);
    bench.expect("SELECT off, sum(price) FROM 'b.csv' GROUP BY ALL", "", None);
    bench.expect("SELECT count(t) FROM 'c.ndjson'", "1", None);
}

#[test]
fn a_table_keeps_the_values_of_later_files() {
    let bench = Bench::with(&[
        ("a.csv", "k,v\na,1.5\n"),
        ("b.csv", "k,v\nb,3.10\nc,0.04\nd,4\n"),
        ("c.csv", "v,k\nx,y\n"),
    ]);
    bench.expect(
        "CREATE TABLE t AS FROM 'a.csv'; INSERT INTO t FROM 'b.csv'; SELECT sum(v) FROM t",
        "8.64",
        Some("scale"),
    );
    let insert =
        |query| format!("CREATE TABLE t (k text, v text); INSERT INTO t {query}; SELECT v FROM t");
    bench.expect(&insert("FROM 'b.csv'"), "0.04 3.10 4", None);
    bench.expect(&insert("SELECT DISTINCT k, v FROM 'b.csv'"), "0.04 3.10 4", None);
    bench.fails(&insert("SELECT * FROM 'b.csv' WHERE v > 3.5"), &["--types 'v=text'"]);
    bench.expect(&insert("BY NAME FROM 'c.csv'"), "x", None);
    bench.expect(&insert("FROM 'c.csv'"), "y", Some("'v' goes into the column 'k'"));
}

#[test]
fn small_files_are_read_as_they_are_meant() {
    for (text, list, rows, warning) in [
        ("k,v\ra,1\rb,2\n", "sum(v)", "3", None),
        ("[\n {\"v\": 2},\n {\"v\":\n 4}\n]\n", "sum(v)", "6", None),
        ("k,v\nNULL,9.50\nb,NULL\n", "count(k), count(v), sum(v)", "2,1,9.50", None),
        ("year,NA,EU\n2024,3,4\n", "sum(NA)", "3", None),
        (",name\n0,ann\n", "count(name)", "1", None),
        ("ann,10:30\nbob,11:30\n", "count(*)", "2", None),
        ("ann,NULL\nbob,3\n", "count(*)", "2", None),
        ("a@example.com\nb@example.com\n", "count(*)", "2", None),
        ("k,v\na,9.50\nb,NULL\n", "sum(nullif(v, 'NULL')::decimal(9, 2))", "9.50", None),
        ("k,v\na,2024-01-31\nb,2/28/2024\n", "count_if(v LIKE '%/%')", "1", None),
        ("{\n \"v\": 2\n}\n{\n \"v\": 4\n}\n", "sum(v)", "6", None),
        (
            "a,b\n0.30000000000000004,0.010000000000000002\n120.5,40\n",
            "round(sum(a * b), 3)",
            "4820.003",
            None,
        ),
    ] {
        Bench::with(&[("a", text)]).expect(&format!("SELECT {list} FROM 'a'"), rows, warning);
    }
}

#[test]
fn small_files_that_may_be_meant_otherwise_are_refused() {
    for (text, list, cause) in [
        ("ann,\nbob,3\n", "count(*)", "the header or a row"),
        ("ann,NA\nbob,3\n", "*", "the header or a row"),
        ("ann,Oslo\nbob,Oslo\n", "count(*)", "the header or a row"),
        ("name,,\nann,a,b\nbob,c,d\n", "count(*)", "may be a title"),
        ("k,v\na,13/01/2024\nb,01/14/2024\n", "min(v)", "several spellings"),
    ] {
        Bench::with(&[("a", text)]).fails(&format!("SELECT {list} FROM 'a'"), &[cause]);
    }
}

#[test]
fn the_types_of_workbooks_and_of_parquet_count() {
    let (bench, data) =
        (Bench::with(&[]), concat!(env!("CARGO_MANIFEST_DIR"), "/../dataset/tests/data"));
    let sections = format!("SELECT section FROM '{data}/sections.xlsx'");
    bench.fails(&sections, &["codes such as 1.1 and 1.10"]);
    Bench::with(&[]).typing("section", "text").expect(&sections, "1.1 1.10", None);
    let cells = |list| format!("SELECT {list} FROM '{data}/cells.xlsx'");
    bench.expect(&cells("*"), "true,2024-01-13,1.10,true", None);
    bench.expect(&cells("upper(day), upper(part)"), "2024/01/13,1.10", None);
    bench.expect(&format!("SELECT sum(done) FROM '{data}/sections.xlsx'"), "0.57", None);
    bench.expect(&format!("SELECT count(*), sum(v) FROM '{data}/nan.parquet'"), "2,1.5", None);
}

#[test]
fn all_statements_of_a_session_can_read_a_pipe() {
    let bench = Bench::with(&[]);
    let pipe = bench.folder.path().join("rows");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let writer = std::thread::spawn(|| std::fs::write(pipe, "k,v\na,1\nb,2\n").unwrap());
    bench.expect("DESCRIBE 'rows'; SELECT sum(v) FROM 'rows'", "3", None);
    writer.join().unwrap();
}

#[test]
fn the_sample_decides_no_name_and_no_mistake() {
    let bench = large("a.ndjson", ["", r#"{"a":1,"note":"…"}"#, r#"{"a":2,"n":"z"}"#]);
    bench.expect("SELECT a + 1 AS n FROM 'a.ndjson' WHERE n IS NOT NULL", "3", None);
    let bench = large("a.csv", ["v,d,note\n", "1,2024-01-31,…", "x,2024-01-31 10:00,…"]);
    bench.expect("SELECT count(*) FROM 'a.csv' WHERE d > '2024-01-31 09:00'", "1", None);
    bench.fails("SELECT count(*) FROM 'a.csv' WHERE v = 'x'", &["a.csv, line 92", "among numbers"]);
}

#[test]
fn each_column_of_a_table_gets_what_the_file_means() {
    let bench = Bench::with(&[("a.csv", "p;q;t\n1.234;1,5;2025-04-01T00:30:00+02:00\n")]);
    let insert = |table: &str, list: &str| {
        format!("CREATE TABLE t {table}; INSERT INTO t SELECT {list} FROM 'a.csv'; FROM t")
    };
    let times = "2025-04-01,2025-04-01 00:30:00,2025-03-31 22:30:00+00";
    bench.expect(&insert("(d date, l timestamp, i timestamptz)", "t, t, t"), times, None);
    for (table, list, cause) in [
        ("(s text, x decimal(9, 2))", "p, p", "other characters"),
        ("(s text)", "q::text", "other characters"),
        ("AS SELECT date '2024-01-01' d", "t", "times of day"),
    ] {
        bench.fails(&insert(table, list), &[cause]);
    }
}

#[test]
fn headers_of_two_files_may_differ_in_case_only() {
    let bench = Bench::with(&[("a.csv", "ID\n1\n2\n"), ("b.csv", "id\n1\n2\n")]);
    bench.expect("SELECT count(*) FROM 'a.csv' JOIN 'b.csv' ON ID = id", "2", None);
}

#[test]
fn the_conversion_of_a_midnight_warns_behind_a_subquery() {
    Bench::with(&[("a.csv", "d\n2025-06-01\n")]).expect(
        "SET dialect = 'cortado'; SELECT e AT TIME ZONE 'CET' FROM (SELECT d + INTERVAL '1 hour' e FROM 'a.csv')",
        "2025-06-01 03:00:00",
        Some("is a time in UTC"),
    );
}

#[test]
fn each_column_has_its_own_separators() {
    let sums = "SELECT sum(a), sum(b) FROM 'a.csv'";
    for (text, expected) in [
        ("a;b\n1.5;2,5\n", "1.5,2.5"),
        ("a;b\n1,200.50;1.200,50\n", "1200.50,1200.50"),
        ("a,b\n\"1,250\",2.5\n", "1250,2.5"),
        ("a;b\n1,250;2,5\n", "1.250,2.5"),
        ("a;b\n1.250;2,5\n", "1250,2.5"),
    ] {
        Bench::with(&[("a.csv", text)]).expect(sums, expected, None);
    }
    for text in [
        "a,b\n1.250,\"38,40\"\n",
        "a,b\n1.250,1.101.102\n",
        "a\tb\n1.250\t1.200,50\n",
        "a,b\n1.250,1\n\"1,5\",2\n",
    ] {
        Bench::with(&[("a.csv", text)]).fails(sums, &["line 2: column 'a' has 1.250"]);
    }
}

#[test]
fn the_sample_decides_no_separator() {
    for (usual, rare) in [
        ("1.250,1,…", "1.250,\"38,40\",…"),
        ("1,1.101.102,…", "1.250,1,…"),
        ("1.250,1,…", "1.250,\"1.200,50\",…"),
    ] {
        large("a.csv", ["a,b,note\n", usual, rare])
            .fails("SELECT max(a) FROM 'a.csv'", &["decimals or thousands"]);
    }
}

#[test]
fn equal_rows_with_amounts_are_no_header() {
    let bench = Bench::with(&[("a.csv", "ann,$4.50\nann,$4.50\n")]);
    assert_eq!(bench.rows("FROM 'a.csv'").count, 2);
}
