use cortado_formats::decode::decode;
use cortado_formats::schema::FileTable;

use super::*;
use crate::summary::REJECTS_PER_BATCH;

/// A table whose column `v` has this guessed type.
fn table(ty: &str, needed: &[usize]) -> TableSchema {
    let guessed =
        toml::Table::from_iter([("type".into(), ty.into()), ("guessed".into(), true.into())]);
    let columns = vec![("k".to_owned(), "text?".into()), ("v".to_owned(), guessed.into())];
    FileTable { pattern: "*".to_owned(), columns, ..FileTable::default() }.schema(needed).unwrap()
}

/// The number of rows below the header `k,v`, and the sentence with which they fail.
fn read(table: &TableSchema, rows: &str, others: &[(u32, Problem)]) -> (usize, Option<String>) {
    let layout = table.bind_file("a.csv", &["k", "v"].map(String::from).into()).unwrap();
    let decoded = decode(table, &[], &layout, rows.as_bytes()).unwrap();
    let header = BatchHeader {
        table: 0,
        number: 0,
        file: 0,
        offset: 4,
        first_line: 2,
        content: 0,
        trace: 0,
        stream: None,
    };
    let problems = [&decoded.problems, others].concat();
    let failure =
        Failure::first((table, &layout), (&header, rows.as_bytes()), &problems, |_, problem| {
            problem
        });
    (decoded.batch.rows, failure.map(|failure| failure.message(table, "a.csv", &[]).message))
}

#[test]
fn a_value_that_a_guessed_type_would_change_is_named_with_a_type_that_holds_it() {
    for (ty, fits, misfit, advice) in [
        ("int?", "0", "007", "--types v=text"),
        ("int?", "-7", "+4930123456", "--types v=text"),
        ("int?", "", "1.25", "--types 'v=decimal(2)'"),
        ("int?", "1", "9223372036854775808", "--types 'v=decimal(0)'"),
        ("int?", "1", "NA", r#"--types v=text, or --read 'null=["", "NA"]' if it means no value"#),
        ("decimal(2)?", "0.50", "0.30000000000000004", "--types 'v=decimal(17)'"),
        ("float64?", "0.30000000000000004", "12345678901234567", "--types v=text"),
        ("bool?", "TRUE", "1", "--types v=text"),
        ("date?", "2024-01-31", "2024-01-31 10:00:00", "--types v=timestamp"),
        (
            "uuid?",
            "f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
            "f81d4fae7dec11d0a76500a0c91e6bf6",
            "--types v=text",
        ),
    ] {
        let (rows, sentence) = read(&table(ty, &[1]), &format!("a,{fits}\nb,{misfit}\n"), &[]);
        let ty = ty.trim_end_matches('?');
        let expected = format!(
            "a.csv, line 3: the value '{misfit}' does not fit column 'v' of type {ty}, which was guessed from a \
             sample; say {advice}"
        );
        assert_eq!((rows, sentence), (1, Some(expected)));
    }
}

#[test]
fn malformed_records_neither_fail_a_job_nor_hide_a_value() {
    let (table, malformed) = (table("int?", &[0, 1]), "a,1,2\n".repeat(2 * REJECTS_PER_BATCH));
    assert_eq!(read(&table, &malformed, &[]), (0, None));
    let long = "k".repeat(5_000);
    let sentence = read(&table, &format!("{malformed}{long},\u{1b}1\n"), &[]).1.unwrap();
    assert!(sentence.starts_with(r"a.csv, line 502: the value '\u{1b}1' "), "{sentence}");
}

#[test]
fn an_expression_that_fails_shows_its_row() {
    let failing = [(4, Problem::Arithmetic { pipeline: 0 })];
    let sentence = read(&table("int?", &[1]), "a,1\nb,0\nc,x\n", &failing).1.unwrap();
    let expected = "a.csv, line 3: an expression can't be computed for the row b,0;";
    assert!(sentence.starts_with(expected), "{sentence}");
}

#[test]
fn the_rows_do_not_depend_on_the_needed_columns() {
    for needed in [&[][..], &[0], &[1], &[1, 0]] {
        let read = read(&table("int?", needed), "k,1\nk,v\n,\n,2\nb,\n", &[]);
        assert_eq!(read, (3, None), "{needed:?}");
    }
}
