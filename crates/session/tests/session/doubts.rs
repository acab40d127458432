//! A file gives the right number, or an error that names the cause.

use cortado_engine::MaxRejects;

use crate::bench::Bench;

const SUM: &str = "SELECT sum(v) FROM '*.csv'";

fn one(text: &str) -> Bench {
    Bench::with(&[("a.csv", text)])
}

#[test]
fn ordinary_values_are_read_right() {
    for (values, list, rows) in [
        ("0.70|0.305|0E-8", "round(sum(v), 2)", "1.01"),
        ("0.305|1.5e-45", "round(sum(v), 2)", "0.31"),
        ("0.305|4.7E-9|0.30000000000000004", "sum(v)", "0.60500000470000004"),
        ("\"1 120,00 \"|\" 9,50\"|  ", "sum(v), count(v)", "1129.50,2"),
        ("\"10,-\"|\"1.200,-\"|\"5,50\"|\"0,25-\"", "sum(v)", "1215.25"),
        ("23-Jan-25|03-Feb-25", "max(v)", "2025-02-03"),
        ("2025-01-31 |2025-02-01", "min(v) + 1", "2025-02-01"),
        ("1.375|2.625", "sum(v)", "4.000"),
        ("7.1|7.10", "count(DISTINCT v::text)", "2"),
        ("4.5|\\N|5.25", "count(v::text), max(v::text)", "2,5.25"),
        ("\"1.234,50\"|\"10,25\"", "sum(try_cast(v::text AS numeric))::decimal(9, 2)", "1244.75"),
        ("9|10|n/a", "sum(try_cast(v AS bigint))", "19"),
        (" a|b ", "string_agg(v, '+')", " a+b "),
    ] {
        let lines = String::from_iter(values.split('|').map(|value| format!("k,{value}\n")));
        one(&format!("key,v\n{lines}")).expect(&format!("SELECT {list} FROM 'a.csv'"), rows, None);
    }
}

#[test]
fn a_column_in_doubt_fails_only_the_statements_that_use_it() {
    for (values, line, cause) in [
        ("4.000 €|650 €|21.500 €", 2, "--read decimal_separator=,"),
        ("640|8.250", 3, "decimals or thousands"),
        ("04/01/2025|05/01/2025", 3, "--types 'v=date(%m/%d/%Y)'"),
        ("9|10|n/a", 4, r#"--read 'null=["", "n/a"]'"#),
        ("2.40|\"318,75\"|60", 3, "two notations, such as 2.40 and 318,75"),
        ("2025-04-01|45666|2025-05-01", 3, "45666 among times"),
        ("12E3|450", 2, "may be a code"),
        ("900.00 CR|12.50 DR", 2, "amounts such as 900.00 CR"),
    ] {
        let lines = String::from_iter(values.split('|').map(|value| format!("1,{value}\n")));
        let (bench, rows) = (one(&format!("n,v\n{lines}")), lines.lines().count().to_string());
        let told = [&*format!("a.csv, line {line}: column 'v'"), cause];
        for list in ["sum(v)", "max(v)", "*", "count(*) FILTER (v >= '2025-01-01')"] {
            bench.fails(
                &format!("SELECT {} FROM 'a.csv'", list.replace("(v >", "(WHERE v >")),
                &told,
            );
        }
        bench.expect("DESCRIBE 'a.csv'", "n,bigint v,text", Some(cause));
        bench.expect("SELECT sum(n) FROM 'a.csv'", &rows, None);
        bench.expect("SELECT count(replace(v, ',', '')) FROM 'a.csv'", &rows, None);
        let load =
            "CREATE TABLE t (v text); INSERT INTO t SELECT v FROM 'a.csv'; SELECT count(v) FROM t";
        bench.expect(load, &rows, None);
        bench.typing("v", "text").expect("SELECT count(v) FROM 'a.csv'", &rows, None);
    }
}

#[test]
fn the_option_that_an_error_names_decides() {
    one("k,v\na,4.000 €\nb,650 €\n").reading("decimal_separator", ",").expect(SUM, "4650", None);
    one("k,v\na,8.000\nb,640\n").reading("decimal_separator", ".").expect(SUM, "648.000", None);
    one("k,v\na,9\nb,n/a\n").reading("null", vec!["", "n/a"]).expect(SUM, "9", None);
    one("k,v\na,12E3\n").typing("v", "decimal").expect(SUM, "12000", None);
    let bills = one("v\n04/01/2025\n05/01/2025\n").typing("v", "date(%m/%d/%Y)");
    bills.expect("SELECT max(v) FROM 'a.csv'", "2025-05-01", None);
}

#[test]
fn three_digits_behind_a_point_are_not_rounded_into_an_integer() {
    let load = "CREATE TABLE t (v bigint); INSERT INTO t SELECT v FROM 'a.csv'; FROM t";
    one("k,v\na,1.234\n").fails(load, &["a.csv, line 2", "decimals or thousands"]);
    one("k,v\na,1.234\n").reading("decimal_separator", ",").expect(load, "1234", None);
}

#[test]
fn one_file_is_no_evidence_for_another() {
    let two = |one: &str, other: &str| Bench::with(&[("a.csv", one), ("b.csv", other)]);
    let commas = "k,v\ngraz,\"1.100,25\"\ngraz,\"4,75\"\n";
    two(commas, "k,v\nohio,1.375\nohio,2.625\n").fails(SUM, &["b.csv, line 3", "2.625"]);
    two(commas, "k,v\nlinz,\"3,50\"\nlinz,12\n").expect(SUM, "1120.50", None);
    two("k,v\na,1.5\n", "k,v\nb,1.375\n").expect(SUM, "2.875", None);
    let latest = "SELECT max(v) FROM '*.csv'";
    two("k,v\na,31/01/2025\n", "k,v\nb,04/01/2025\n")
        .fails(latest, &["b.csv, line 2", "more than one order"]);
    two("k,v\na,31/01/2025\n", "k,v\nb,04/02/2025\nc,14/01/2025\n").expect(
        latest,
        "2025-02-04",
        None,
    );
}

#[test]
fn one_file_of_json_is_no_evidence_for_another() {
    let two = |day: &str| {
        let other = format!("{{\"v\":\"{day}\"}}\n");
        Bench::with(&[("a.json", "{\"v\":\"31/01/2025\"}\n"), ("b.json", &other)])
    };
    let latest = "SELECT max(v) FROM '*.json'";
    two("04/01/2025").fails(latest, &["b.json, line 1", "more than one order"]);
    two("14/02/2025").expect(latest, "2025-02-14", None);
}

#[test]
fn blank_lines_of_one_column_fail_only_statements_to_which_nulls_matter() {
    let list = || one("v\n1\n\n\"2\"\r\n\r\n");
    list().expect("SELECT sum(v), count(v), max(v) FROM 'a.csv' WHERE v > 0", "3,2,2", None);
    let counts = "SELECT count(*), sum(v) FROM 'a.csv'";
    for query in [counts, "FROM 'a.csv'", "SELECT avg(coalesce(v, 0)) FROM 'a.csv'"] {
        list().fails(query, &["a.csv has one column", r#"--read 'null=[""]'"#]);
    }
    list().reading("null", vec![""]).expect(counts, "4,3", None);
    list().reading("null", Vec::<&str>::new()).expect(counts, "2,3", None);
    one("v\n\"a\n\nb\"\n").expect("SELECT count(*) FROM 'a.csv'", "1", None);
}

#[test]
fn a_duration_of_parquet_is_no_bare_number() {
    let data = concat!(env!("CARGO_MANIFEST_DIR"), "/../dataset/tests/data/parquet");
    let sum = |column, files| format!("SELECT sum({column}) FROM '{data}/took-{files}.parquet'");
    let typed = || Bench::with(&[]).typing("took", "bigint");
    Bench::with(&[]).fails(&sum("took", "us"), &["'took=bigint'", "numbers of microseconds"]);
    Bench::with(&[]).fails(&sum("s.took", "ms"), &["numbers of milliseconds"]);
    Bench::with(&[]).expect(&sum("n", "*"), "2", None);
    typed().expect(&sum("took", "ms"), "1500", None);
    typed().fails(&sum("took", "*"), &["in microseconds and in milliseconds"]);
}

#[test]
fn lines_that_may_be_no_rows_fail_every_statement() {
    let count = "SELECT count(*) FROM 'a.csv'";
    for (text, cause, (key, value), rows) in [
        ("k,v\na,15\nb,27\nTotal,42\n", "--read footer=1 leaves it out", ("footer", 1), "2"),
        (
            "k,v\no1,40\no2,50\n\nk,v,zone\no3,1,eu\no4,2,us\no5,3,eu\no6,4,eu\n",
            "--read skip=4",
            ("skip", 4),
            "4",
        ),
        (
            "Project,7001\nUnit,hours\nqueue,used\nshort,120\nlong,480\n",
            "--read skip=2",
            ("skip", 2),
            "2",
        ),
    ] {
        one(text).fails(count, &["a.csv", cause]);
        one(text).reading(key, value).expect(count, rows, None);
    }
}

#[test]
fn an_error_names_the_first_cause_and_an_option_that_can_be_pasted() {
    one("day,v\n2025-01-30,15\n2025-01-31,27\nTotal,42\n")
        .fails("FROM 'a.csv'", &["--read footer=1"]);
    let titled = Bench::with(&[("a.csv", "Sales\nk,v\na,1\n"), ("b.csv", "k,v\nb,2\n")]);
    titled.fails(SUM, &["with --read 'skip = 1'"]);
}

#[test]
fn a_title_as_wide_as_the_table_is_not_taken_for_its_header_in_silence() {
    let table = "k,v\na,10\nb,20\n";
    for (above, lines) in [("Sales report, January 2024\n", 1), ("Report,Sales\nYear,2024\n", 2)] {
        let (text, option) = (format!("{above}{table}"), format!("--read skip={lines} reads"));
        one(&text).fails("SELECT count(*) FROM 'a.csv'", &[&option]);
        one(&text).fails(SUM, &[&option]);
        one(&text).reading("skip", lines).expect(SUM, "30", None);
    }
    let two = Bench::with(&[("a.csv", table), ("b.csv", &format!("Year,2024\n{table}"))]);
    two.typing("v", "int").fails(SUM, &["b.csv, line 2: this line looks like a header"]);
    one("k,v\na,open\nb,1\nc,2\n").expect("SELECT count(k) FROM 'a.csv'", "3", None);
}

#[test]
fn blank_lines_below_a_folder_with_a_key_fail_every_statement() {
    let bench = Bench::with(&[]);
    std::fs::create_dir(bench.folder.path().join("y=1")).unwrap();
    std::fs::write(bench.folder.path().join("y=1/a.csv"), "v\n1\n\n3\n").unwrap();
    bench.fails("SELECT sum(y) FROM '*/a.csv'", &["has one column"]);
}

#[test]
fn a_footer_is_not_advised_if_a_file_has_none() {
    let bench =
        Bench::with(&[("a.csv", "k,v\na,10\nb,20\n"), ("b.csv", "k,v\na,1\nb,2\nTotal,3\n")]);
    let error = bench.answer(SUM).unwrap_err().to_string();
    assert!(error.contains("b.csv: the last row") && !error.contains("footer=1"), "{error}");
}

#[test]
fn a_cast_or_a_declared_column_says_that_strings_are_numbers() {
    let bench = Bench::with(&[("a.json", "{\"v\":\"10.5\"}\n{\"v\":\"9.250\"}\n")]);
    bench.fails("SELECT max(v) FROM 'a.json'", &["column 'v'", "--types 'v=decimal'"]);
    bench.expect("SELECT max(v::decimal(9, 2)) FROM 'a.json'", "10.50", None);
    let load =
        "CREATE TABLE t (v decimal(9, 3)); INSERT INTO t FROM 'a.json'; SELECT max(v) FROM t";
    bench.expect(load, "10.500", None);
}

#[test]
fn a_lenient_cast_does_not_get_past_a_spelling() {
    for (values, ty) in [
        ("\"1,250\"|500", "numeric"),
        ("4.000|12.000", "numeric"),
        ("1.250|\"2,5\"|n/a", "numeric"),
        ("04/01/2025|05/01/2025", "date"),
        ("13/01/2025|n/a", "date"),
    ] {
        let lines = String::from_iter(values.split('|').map(|value| format!("k,{value}\n")));
        let query = format!("SELECT max(try_cast(v AS {ty})) FROM 'a.csv'");
        one(&format!("key,v\n{lines}")).fails(&query, &["column 'v'"]);
    }
}

#[test]
fn a_time_that_names_its_instant_does_not_depend_on_the_zone() {
    for (value, ty) in [
        ("1738317600", Some("timestamp(unix)")),
        ("20250131T100000Z", Some("timestamp(%Y%m%dT%H%M%S%z)")),
        ("20250131T100000Z", Some("timestamp(%Y%m%dT%H%M%SZ)")),
        ("2025-01-31 10:00:00 GMT", None),
    ] {
        let bench = one(&format!("key,v\nk,{value}\n"));
        let load = "SET timezone = 'America/New_York'; CREATE TABLE t (v timestamptz);
            INSERT INTO t SELECT v FROM 'a.csv'; FROM t";
        let bench = ty.into_iter().fold(bench, |bench, ty| bench.typing("v", ty));
        bench.expect(load, "2025-01-31 10:00:00+00", None);
    }
}

#[test]
fn a_renamed_column_needs_both_names() {
    let bench = Bench::with(&[("a.csv", "k,v\na,100\n"), ("b.csv", "k,v_usd\na,50\n")]);
    bench.fails(SUM, &["b.csv has 'v_usd' where other files have 'v'"]);
    bench.expect("SELECT sum(coalesce(v, v_usd)), count(k) FROM '*.csv'", "150,2", None);
    bench.typing("v", "int").expect(SUM, "100", None);
}

#[test]
fn a_malformed_row_fails_its_statement_unless_that_is_allowed() {
    let mut bench = one("k,v\na,80\nb,1,900\nc,4,300\nd,5\n");
    let told = ["a.csv, line 3", "expected 2 fields, found 3", "b,1,900", "--max-rejects"];
    bench.fails(SUM, &told);
    bench.fails("CREATE TABLE t (k text, v bigint); INSERT INTO t FROM 'a.csv'", &told);
    bench.max_rejects = MaxRejects::Rows(1);
    bench.fails(SUM, &["2 of 4 rows were rejected, more than 1"]);
    let mut bench = one("k,v\na,80\nb,1,900\nc,4,300\nd,5\n");
    bench.max_rejects = MaxRejects::Percent(50.0);
    bench.expect(SUM, "85", Some("rejected rows"));
    Bench::with(&[("a.json", "{\"v\":1}\n{\"v\":\n")])
        .fails("SELECT sum(v) FROM 'a.json'", &["line 2"]);
}

#[test]
fn a_short_row_of_a_wide_file_is_counted() {
    let line = |fields: usize, text: fn(usize) -> String| {
        Vec::from_iter((0..fields).map(text)).join(",") + "\n"
    };
    let text =
        line(120, |at| format!("c{at}")) + &line(120, |_| "1".into()) + &line(119, |_| "2".into());
    one(&text)
        .fails("SELECT count(c1) FROM 'a.csv'", &["line 3", "expected 120 fields, found 119"]);
}

#[test]
fn the_named_encoding_counts_and_a_second_one_is_named() {
    let bench = Bench::with(&[]);
    std::fs::write(bench.folder.path().join("a.csv"), b"item,unit,price\ndisk,\xd4\xaa,3\n")
        .unwrap();
    std::fs::write(bench.folder.path().join("b.csv"), b"k,v\nRen\xc3\xa9e,2\nRen\xe9e,3\n")
        .unwrap();
    bench.fails("FROM 'b.csv'", &["line 3", "two encodings"]);
    bench.reading("encoding", "gbk").expect("SELECT unit FROM 'a.csv'", "元", None);
}

#[test]
fn a_title_above_one_column_is_not_taken_for_its_header() {
    let bench = one("Fees of March\nv\n5\n7\n");
    bench.fails("SELECT count(*) FROM 'a.csv'", &["a.csv, line 2", "--read skip=1"]);
    bench.reading("skip", 1).expect("SELECT count(*), sum(v) FROM 'a.csv'", "2,12", None);
    for list in ["v\nn/a\n5\n7\n", "v\nAda\nBob\nEve\n"] {
        one(list).expect("SELECT count(*) FROM 'a.csv'", "3", None);
    }
}

#[test]
fn the_first_line_of_a_log_is_not_taken_for_a_header() {
    let bench = one(&"host - - GET /a 200 900\n".repeat(3));
    bench.fails("SELECT count(*) FROM 'a.csv'", &["--read 'delimiter= ' --read header=false"]);
}

#[test]
fn periods_of_pandas_are_not_taken_for_numbers() {
    let file =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../dataset/tests/data/parquet/periods.parquet");
    let bench = Bench::with(&[]);
    bench.fails(&format!("SELECT month FROM '{file}'"), &["'month=bigint'", "periods since 1970"]);
    bench.expect(&format!("SELECT sum(n) FROM '{file}'"), "1", None);
}

#[test]
fn a_guessed_type_changes_no_value_that_a_table_gets() {
    let bench = one("k,v,at\n7,7.10,2025-01-31T23:30:00-05:00\n8,7.1,2025-01-31T23:30:00-05:00\n");
    let insert = |column: &str, ty: &str, condition: &str| {
        format!(
            "CREATE TABLE t (x {ty}); INSERT INTO t SELECT {column} FROM 'a.csv' WHERE {condition};
             SELECT DISTINCT x FROM t"
        )
    };
    bench.expect(&insert("v", "text", "k > 0"), "7.1 7.10", None);
    bench.expect(&insert("k", "text", "k > 7"), "8", None);
    bench.expect(&insert("at", "date", "k > 0"), "2025-01-31", None);
    bench.fails(&insert("v", "text", "v > 1"), &["other characters", "--types 'v=text'"]);
    bench.fails(&insert("CASE WHEN k > 0 THEN v END", "text", "true"), &["other characters"]);
    bench.fails(&insert("at", "date", "at > '2025-01-01'"), &["without their offsets"]);
    let local = "CREATE TABLE t AS SELECT timestamp '2025-01-01 10:00' AS x; INSERT INTO t SELECT";
    bench.fails(&format!("{local} at FROM 'a.csv'"), &["times with offsets for the column 'x'"]);
    let converted = format!("{local} at AT TIME ZONE 'UTC' FROM 'a.csv'; SELECT max(x) FROM t");
    bench.expect(&converted, "2025-02-01 04:30:00", None);
}

#[test]
fn blanks_behind_delimiters_go_although_quoted_fields_have_none() {
    let bench = one("n, k, v\n1,\"say \"\"hi\"\"\", Paris\n2, b, \n");
    bench.expect("SELECT count(v), max(v) FROM 'a.csv'", "1,Paris", None);
}
