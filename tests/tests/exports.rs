//! Exports of bills, banks and logs, as `cortado sql` reads them without a plan.

use std::fs;
use std::path::Path;

use tests::cluster::{Cortado, Finished, path_text};

/// Runs statements in a folder with these files, and with the samples of the crate `dataset`.
fn sql(files: &[(&str, &str)], statements: &str, options: &[&str]) -> Finished {
    let folder = tempfile::tempdir().unwrap();
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/dataset/tests/data");
    for (from, to) in [("parquet/bill.parquet", "bill.parquet"), ("calls.xlsx", "calls.xlsx")] {
        fs::copy(samples.join(from), folder.path().join(to)).unwrap();
    }
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let (data, out) = (path_text(folder.path()), "OUT/");
    let statements = statements.replace(out, &format!("{data}/"));
    Cortado::new(&["sql", &statements, "--data", &data]).args(options).run()
}

/// The rows of a query over the file `f`, and its warnings.
fn read(text: &str, query: &str) -> (String, String) {
    rows_of(sql(&[("f", text)], query, &[]))
}

fn rows_of(finished: Finished) -> (String, String) {
    let finished = finished.ok();
    let warnings = finished.stderr.lines().filter(|line| line.starts_with("warning"));
    (Vec::from_iter(finished.stdout.lines().skip(1)).join("|"), String::from_iter(warnings))
}

/// Checks that a query over the file `f` fails, and a part of its error.
#[track_caller]
fn refuses(text: &str, query: &str, told: &str) {
    sql(&[("f", text)], query, &[]).exits(2, &[told]);
}

fn quiet(rows: &str) -> (String, String) {
    (rows.to_owned(), String::new())
}

#[test]
fn codes_do_not_go_into_a_column_of_guessed_numbers() {
    let files = [("jan", "account,cost\n412,1.50\n"), ("feb", "account,cost\n034,4.25\n")];
    let load = |first: &str, between: &str, list: &str| {
        let statements = format!(
            "{first}; {between} INSERT INTO t SELECT {list} FROM 'feb'; SELECT account FROM t WHERE cost > 4"
        );
        sql(&files, &statements, &[])
    };
    let guessed = "CREATE TABLE t AS FROM 'jan'";
    load(guessed, "", "*").exits(2, &["'account' of 'feb' has 034", "TYPE text"]);
    assert_eq!(
        rows_of(load(guessed, "ALTER TABLE t ALTER COLUMN account TYPE text;", "*")).0,
        "034"
    );
    assert_eq!(rows_of(load(guessed, "", "account::bigint, cost")).0, "34");
    assert_eq!(rows_of(load("CREATE TABLE t (account bigint, cost numeric)", "", "*")).0, "34");
}

#[test]
fn an_insert_says_what_it_changes_of_a_file() {
    let insert = |ty: &str, value: &str| {
        read(
            "k,n\na,7.1\nb,7.125\n",
            &format!("CREATE TEMPORARY TABLE t (n {ty}); INSERT INTO t SELECT {value} FROM 'f'"),
        )
        .1
    };
    assert!(insert("decimal(9, 2)", "n").contains("which rounds them"));
    assert_eq!(insert("decimal(9, 2)", "n::decimal(9, 2)") + &insert("decimal(9, 3)", "n"), "");
    assert_eq!(insert("text", "md5(n::text)"), "", "the cast keeps the characters");
}

#[test]
fn an_exponent_makes_no_floats() {
    let sum = "SELECT sum(cost) FROM 'f'";
    assert_eq!(
        read("k,cost\na,4.7E-9\nb,9876543.2109876543\nc,-9876543.00\n", sum),
        quiet("0.2109876590")
    );
    assert_eq!(
        read("k,cost\na,4.7E-9\nb,0.30000000000000004\n", "DESCRIBE 'f'"),
        quiet("k,text|cost,\"decimal(38, 17)\"")
    );
    // The long value is in no sample.
    let filler = "some text that fills the line,1e-3\n".repeat(100_000);
    let large = format!("k,cost\n{filler}b,9876543.2109876543\n{filler}");
    assert_eq!(read(&large, sum), quiet("9876743.2109876543"));
}

#[test]
fn a_workbook_keeps_the_time_that_its_format_hides() {
    let rows = rows_of(sql(
        &[],
        "CREATE TABLE t (id text, at timestamp); INSERT INTO t FROM 'calls.xlsx'; FROM t",
        &[],
    ));
    assert_eq!(rows, quiet("a,2025-03-01 00:00:00|b,2025-03-01 23:00:00"));
}

#[test]
fn a_total_is_named_wherever_it_stands() {
    for (rows, label) in [
        ("Total costs,35.50\nStorage,10.25\nCompute,25.25\n", Some("Total costs")),
        ("a,1\nb,2\nSubtotal,3\nc,4\nd,5\n", Some("Subtotal")),
        ("Total,30.51\na,10.25\nb,10.13\nc,10.12\n", Some("Total")),
        ("All services,30.50\na,10.25\nb,20.25\n", Some("All services 30.50")),
        ("a,3\nb,1\nc,2\n", None),
        ("Total SE,7\nStorage,10\nCompute,25\n", None),
    ] {
        let (text, query) = (format!("service,cost\n{rows}"), "SELECT sum(cost) > 0 FROM 'f'");
        match label {
            Some(label) => {
                refuses(&text, query, &format!("f: the row '{label}' looks like a total"))
            }
            None => assert_eq!(read(&text, query), quiet("true")),
        }
    }
}

#[test]
fn a_byte_order_mark_at_the_start_of_a_line_is_no_data() {
    let text = "\u{feff}invoice,cost\n\u{feff}G77,1.50\n\u{feff}\"G77\",1\nG77,2.50\n";
    assert_eq!(read(text, "SELECT invoice, sum(cost) FROM 'f' GROUP BY 1"), quiet("G77,5.00"));
    assert_eq!(read("{\"n\":1}\n\u{feff}{\"n\":2}\n", "SELECT sum(n) FROM 'f'"), quiet("3"));
}

#[test]
fn a_name_means_one_column_in_all_files() {
    let (lower, both, upper) =
        ("n,tag:name\n1,db\n", "n,tag:Name,tag:name\n2,web,\n4,,db\n", "n,tag:Name\n8,web\n");
    let query = r#"SELECT "tag:name", "tag:Name_1", sum(n) FROM '*.csv' GROUP BY ALL ORDER BY 3"#;
    for files in [
        [("1.csv", lower), ("2.csv", both), ("3.csv", upper)],
        [("1.csv", lower), ("2.csv", upper), ("3.csv", both)],
    ] {
        let finished = sql(&files, query, &[]);
        assert!(finished.stderr.contains("is called 'tag:Name_1'"), "{}", finished.stderr);
        assert_eq!(rows_of(finished), quiet("db,,5|,web,10"));
    }
}

#[test]
fn a_numbered_name_takes_no_other_spelling_from_its_column() {
    for second in ["k,tax,tax\nb,2,100\n", "k,tax,tax_1\nb,2,100\n"] {
        let files = [("1.csv", "k,Tax\na,1\n"), ("2.csv", second), ("3.csv", "k,tax\nc,4\n")];
        assert_eq!(
            rows_of(sql(&files, "SELECT sum(tax), sum(tax_1) FROM '*.csv'", &[])),
            quiet("7,100")
        );
    }
}

#[test]
fn dates_are_dates_or_in_doubt() {
    let account = "Tag;Betrag\n25.08.23;10,00\n14.02.24;20,00\n19.11.24;40,00\n";
    assert_eq!(
        read(account, "SELECT sum(Betrag) FROM 'f' WHERE Tag >= '2024-01-01'"),
        quiet("60.00")
    );
    assert_eq!(read(account, "SELECT count(*) FROM 'f' WHERE Tag LIKE '%.24'").0, "2");
    assert_eq!(
        read("k,version\na,1.2.10\nb,10.11.12\n", "SELECT max(version) FROM 'f'"),
        quiet("10.11.12")
    );
    refuses("k,version\na,01.02.03\n", "SELECT version FROM 'f'", "date(%d.%m.%y)");
    refuses("k,day\na,Jan-25\nb,Feb-25\n", "SELECT max(day) FROM 'f'", "'day' has dates such as");
}

#[test]
fn another_column_shows_the_order_of_day_and_month() {
    for (end, latest) in [("09/30/2025", "2025-09-11"), ("30/09/2025 10:00", "2025-11-09")] {
        let text = format!("period_end,day\n{end},09/04/2025\n{end},09/11/2025\n");
        assert_eq!(read(&text, "SELECT max(day) FROM 'f'"), quiet(latest));
        assert_eq!(
            read(&text, "SELECT max(strptime(day, '%m/%d/%Y')) FROM 'f'").0,
            "2025-09-11 00:00:00+00"
        );
    }
    refuses("a,b,day\n09/30/2025,30/09/2025,09/04/2025\n", "FROM 'f'", "more than one order");
}

#[test]
fn long_numbers_in_strings_of_json_are_numbers() {
    let statements =
        "COPY (FROM 'f') TO 'OUT/o.ndjson'; SELECT max(bytes), max(zip) FROM 'o.ndjson'";
    assert_eq!(
        read("zip,bytes\n09,9\n12,12345678901234567\n", statements),
        quiet("12345678901234567,12")
    );
    let versions = ["12345678901234567", "7.1", "7.10"].map(|id| format!("{{\"id\":\"{id}\"}}\n"));
    refuses(&versions.concat(), "SELECT count(DISTINCT id) FROM 'f'", "--types 'id=text'");
    let ids = "{\"id\":\"12345678901234567\",\"n\":\"9\"}\n{\"id\":\"5\",\"n\":\"10\"}\n";
    assert_eq!(read(ids, "SELECT max(n) FROM 'f' WHERE id LIKE '%'"), quiet("9"));
}

#[test]
fn amounts_that_stay_texts_are_in_doubt() {
    for (one, other, told) in [
        ("900.00 CR", "12.50 DR", "has amounts such as"),
        ("0000900.00", "0000012.50", "--types 'amount=decimal'"),
    ] {
        refuses(&format!("k,amount,z\na,{one},x\nb,{other},x\n"), "FROM 'f'", told);
    }
    let padded = [("f", "k,amount,z\na,\"900.00\"\t,x\nb,\"12,500.00\"\t,x\n")];
    assert_eq!(rows_of(sql(&padded, "SELECT max(amount) FROM 'f'", &[])), quiet("12500.00"));
}

#[test]
fn a_sum_over_several_currencies_warns() {
    let text = "currency,amount,n\nEUR,1.50,1\nUSD,2.00,2\n";
    assert!(
        read(text, "SELECT sum(amount * 2) FROM 'f'")
            .1
            .contains("'currency' has several currencies")
    );
    assert_eq!(read(text, "SELECT sum(amount) FROM 'f' WHERE currency = 'EUR'"), quiet("1.50"));
    assert_eq!(read(text, "SELECT sum(n), max(amount) FROM 'f'"), quiet("3,2.00"));
}

#[test]
fn lines_about_an_account_are_no_header() {
    let table = "day,reference,label,debit\n2025-04-01,r1,rent,50.00\n2025-04-02,r2,fuel,20.00\n";
    for above in [
        "Bank: 4410,Branch: 12,From: 2025-04-01,To: 2025-04-30\nAccount: 7788,Holder: Acme,EUR,\n,,,\n",
        "Bank: 4410,Branch: 12,From: 2025-04-01,To: 2025-04-30\n",
        &"Account,7788\nHolder,Acme\nBalance,12.00\n".repeat(8),
    ] {
        assert_eq!(
            read(&format!("{above}{table}"), "SELECT sum(debit) FROM 'f'"),
            quiet("70.00"),
            "{above}"
        );
    }
    for (above, option) in [
        (
            "account,holder,currency,from,to,balance\n7788,Acme,EUR,2025-04-01,2025-04-30,12.00\n\n",
            "skip=3",
        ),
        ("Description,,Amount\nStart,,1.00\nCredits,,2.00\nDebits,,3.00\nEnd,,0.00\n\n", "skip=6"),
    ] {
        let (text, query) = (format!("{above}{table}"), "SELECT sum(debit) FROM 'f'");
        refuses(&text, query, &format!("--read {option} reads from there"));
        assert_eq!(rows_of(sql(&[("f", &text)], query, &["--read", option])), quiet("70.00"));
    }
    assert_eq!(
        read("Account:,123\nPeriod:,Jan\n\nday,text,debit\n", "SELECT count(debit) FROM 'f'").0,
        "0"
    );
    for above in ["account,currency,holder\n123,USD,Acme\n", "Konto,DE123,,\nVon,01.01.2025,bis,\n"]
    {
        refuses(&format!("{above}{table}"), "FROM 'f'", "--read skip=2 reads from there");
    }
    // A table is no preamble, whatever follows it.
    let text = format!(
        "{table}2025-04-03,r3,fee,1.00\n\nkind,count,debit,credit,balance\nall,3,71.00,0,1\n"
    );
    assert_ne!(sql(&[("f", &text)], "SELECT sum(debit) FROM 'f'", &[]).code, Some(0));
    let options = ["--read", "skip = 0", "--read", "footer = 2"];
    assert_eq!(
        rows_of(sql(&[("f", &text)], "SELECT sum(debit) FROM 'f'", &options)),
        quiet("71.00")
    );
}

#[test]
fn a_row_of_words_is_no_header() {
    let amounts = String::from_iter((1..=5).map(|n| format!("c{n},{n}\n")));
    for (text, rows) in [
        ("name,city,phone\nann,Rome,none\n\nbob,Oslo,none\ncy,Bern,12\ndi,Bonn,13\n", "4"),
        ("name,plan,seats\nacme,pro,\n,,\nbolt,pro,\ncora,free,2\ndune,free,3\n", "4"),
        ("name,text,hours\nann,\"Hi\n\nThanks, Bob, Acme\nfor,1,2\nand,3,4\",1\nbob,x,2\n", "2"),
        ("#Fields: id,amount\nid,amount\n1,2\n3,4\n", "2"),
    ] {
        assert_eq!(read(text, "SELECT count(*) FROM 'f'").0, rows, "{text}");
    }
    let two_tables = format!("name,n\n{amounts}\nkind,count,sum,most\nall,5,15,5\nodd,3,9,5\n");
    refuses(&two_tables, "SELECT count(*) FROM 'f'", "f, line 8: this line looks like a header");
}

#[test]
fn logs_are_read_by_their_directives_or_name_the_options() {
    for between in ["\t", " "] {
        let rows = "2025-03-01 10:00:01 900 192.0.2.1\n2025-03-01 10:00:02 - 192.0.2.2\n"
            .replace(' ', between);
        let log = format!("#Version: 1.0\n#Fields: date time sc-bytes c-ip\n{rows}").repeat(2);
        assert_eq!(read(&log, r#"SELECT count(*), sum("sc-bytes") FROM 'f'"#), quiet("4,1800"));
    }
    let line = "192.0.2.1 - - [01/Mar/2025:10:00:01 +0000] \"GET / HTTP/1.1\" 200 900 \"Mozilla/5.0 (X11; KHTML, like Gecko)\"\n";
    let log = [("f", &*line.repeat(3))];
    let told = sql(&log, "FROM 'f'", &[]).stderr;
    assert!(told.contains("--read 'delimiter= ' --read header=false"), "{told}");
    let options = ["--read", "delimiter= ", "--read", "header=false"];
    assert_eq!(rows_of(sql(&log, "SELECT sum(column7) FROM 'f'", &options)).0, "2700");
}

#[test]
fn each_export_reads_back_equal() {
    let query = "SELECT n, n * 0.15 / 7 AS cost, n * 1e-9::float8 AS tiny, timestamptz '2025-11-01 00:30:00.25+01' AS instant,
                        timestamp '2025-11-01 00:30' AS clock FROM generate_series(683, 690) AS n";
    for format in ["csv", "ndjson", "parquet"] {
        // In another zone, an instant and a local time tell whether they were taken for each other.
        let statements = format!(
            "COPY ({query}) TO 'OUT/o.{format}'; SET TIME ZONE 'Asia/Tokyo';
             SELECT count(*) FROM 'o.{format}' JOIN ({query}) AS own USING (n, cost, tiny, instant, clock)"
        );
        assert_eq!(rows_of(sql(&[], &statements, &[])), quiet("8"), "{format}");
    }
}

#[test]
fn the_extension_of_a_copy_says_its_format() {
    let statements = "COPY (SELECT '4711' AS code) TO 'OUT/o.parquet'; DESCRIBE 'o.parquet'";
    assert_eq!(rows_of(sql(&[], statements, &["--format", "csv"])), quiet("code,text"));
}

#[test]
fn lists_maps_and_structs_of_parquet_are_arrays_and_json() {
    let types = "id,text|time,timestamp|tags,jsonb|credits,jsonb|hours,bigint[]|days,date[]|grid,jsonb|counts,jsonb|\
                 project.name,text|project.labels,text[]";
    assert_eq!(rows_of(sql(&[], "DESCRIBE 'bill.parquet'", &[])), quiet(types));
    for (column, expected) in [
        ("tags", r#"[{"team":"web","\"\\":"é\n"}, {}, null, {"team":null}]"#),
        (
            "credits",
            r#"[[{"kind":"free","amount":-1.50},{"kind":"promo","amount":null}], [], null, [null]]"#,
        ),
        ("hours", "[[1,9007199254740993], [], null, [null,2]]"),
        ("days", r#"[["2025-03-01"], [], null, [null]]"#),
        ("grid", "[[[0.1,2.0],[],[3.5]], [[]], null, [null,[null]]]"),
        ("counts", r#"[{"1":[true,false],"2":[]}, {}, null, {"3":null}]"#),
        ("project.labels", r#"[["a,b","NULL","\"",""], [], null, null]"#),
        (
            "project",
            r#"[{"name":"x","labels":["a,b","NULL","\"",""]}, {"name":"","labels":[]}, null, {"name":null,"labels":null}]"#,
        ),
    ] {
        let query = format!(
            "SELECT jsonb_agg({column} ORDER BY id) = '{expected}'::jsonb FROM 'bill.parquet'"
        );
        assert_eq!(rows_of(sql(&[], &query, &[])), quiet("true"), "{column}");
    }
    let query = "SELECT tags->>'team', hours[2] FROM 'bill.parquet' WHERE id = 'a'";
    assert_eq!(rows_of(sql(&[], query, &[])), quiet("web,9007199254740993"));
}

#[test]
fn padded_numbers_in_the_names_of_folders_are_texts_and_numbers() {
    let files = [("t/month=09/p.csv", "k,v\na,1\n"), ("t/month=10/p.csv", "k,v\na,2\n")];
    for (condition, rows) in
        [("month = 9", "9,1"), ("month BETWEEN 9 AND 10", "9,1|10,2"), ("month = '09'", "09,1")]
    {
        let query = format!("SELECT month, v FROM 't/**/*.csv' WHERE {condition} ORDER BY v");
        assert_eq!(rows_of(sql(&files, &query, &[])), quiet(rows));
    }
}

#[test]
fn objects_of_json_need_no_line_ends() {
    let query = "SELECT count(*), sum(n) FROM 'f'";
    assert_eq!(read(r#"{"id":"}{","n":1}{"id":"b","n":2} {"n":4}"#, query), quiet("3,7"));
    assert_eq!(read("{\"n\":1}\n{\"n\":2}{\"n\":4}\n", query), quiet("3,7"));
    assert_eq!(
        read(&r#"{"id":"some text that fills the object","n":2}"#.repeat(120_000), query),
        quiet("120000,240000")
    );
}
