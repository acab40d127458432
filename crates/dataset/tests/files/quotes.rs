use cortado_protocol::Rules;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use crate::Case;

#[test]
fn a_wrong_quote_costs_its_line_wherever_batches_are_cut() {
    let text = "k,note,v\na,\"urgent,1\nb,ok,2\n\"c\",\"7\" single,4\nd,\"two\nlines\",8\ne,\"open,16\nf,ok,32";
    for batch_bytes in 1..=text.len() {
        let outcome = Case { batch_bytes, ..Case::file(text) }.gives(
            "b,2.00|d,8.00|f,32.00",
            3,
            "quote = \"\"",
        );
        let counts: Vec<_> =
            outcome.table.rejected.iter().map(|cause| (&cause.reason[..12], cause.rows)).collect();
        assert_eq!(counts, [("a quote is n", 2), ("text follows", 1)]);
    }
}

#[test]
fn jobs_of_released_rules_take_quotes_as_they_come() {
    let text = "k,note,v\na,\"urgent,1\nb,7\" single,2\n,,\n";
    Case { rules: Rules::V1, ..Case::file(text) }.gives("a,2.00|,", 0, "");
    Case { rules: Rules::V1, ..Case::file(text).saying("footer = 1") }
        .fails("'footer' needs rules 2");
}

#[test]
fn lines_that_each_open_a_quote_are_read_once() {
    let text = format!("k,v\n\"a\",1\n{}", "x\",\"\n".repeat(300_000));
    Case::file(text).gives("a,1.00", 300_000, "never closed");
}

#[test]
fn files_that_never_quote_or_escape_with_backslashes_are_found() {
    Case::file("k\tv\n\"a\t1\nb\t2\n").gives("\"\"\"a\",1.00|b,2.00", 0, "nothing quotes");
    Case::file("k,v\n\"a,1\n7\" b,2\n").gives(
        "\"\"\"a\",1.00|\"7\"\" b\",2.00",
        0,
        "nothing quotes",
    );
    Case::file("k,v\n\"a,1\nb,2\n").gives("b,2.00", 1, "never closed");
    Case::file("k,v\n\"say \\\"hi\\\"\",1\n").gives(
        "\"say \"\"hi\"\"\",1.00",
        0,
        "a backslash escapes",
    );
    Case::file("k,v\na\\,b,1\n").gives("\"a,b\",1.00", 0, "a backslash escapes");
    Case::file("k,v\nC:\\temp,1\n\"D:\\\",2\n").gives("C:\\temp,1.00|D:\\,2.00", 0, "");
    Case::file("k,n,v\na,\"x,1\nb,7\",2\n").fails("say --read quote=");
    Case::file("k,n,v\na,\"x,1\nb,7\",2\n").saying("quote = '\"'").gives("a,2.00", 0, "");
    Case::file("k, \"v\"\n\"a, b\", 1\n").gives("\"a, b\",1.00", 0, "blanks");
}

/// A file with a number for each row, and its rows as the `csv` crate reads them.
fn written(notes: &[(String, String)], quotes_all: bool) -> Vec<u8> {
    let style = if quotes_all { csv::QuoteStyle::Always } else { csv::QuoteStyle::Necessary };
    let mut writer =
        csv::WriterBuilder::new().quote_style(style).from_writer(b"n,k,other\n".to_vec());
    for (number, (k, other)) in notes.iter().enumerate() {
        writer.write_record([&number.to_string(), k, other]).unwrap();
    }
    writer.into_inner().unwrap()
}

fn read(text: &[u8], batch_bytes: usize) -> crate::Outcome {
    let case = Case::file(text)
        .with("n = 'int', k = 'text?'")
        .saying("quote = '\"'\ndelimiter = ','\ntrim = false");
    Case { batch_bytes, ..case }.run().unwrap()
}

proptest! {
    #![proptest_config(Config { cases: 128, rng_seed: RngSeed::Fixed(55), ..Config::default() })]

    #[test]
    fn the_csv_crate_agrees_on_undamaged_files(
        notes in prop::collection::vec(("[a,\"\n ]{0,5}", "[b,\"\n]{0,5}"), 1..20),
        quotes_all: bool,
        batch_bytes in 1_usize..200,
    ) {
        let text = written(&notes, quotes_all);
        let outcome = read(&text, batch_bytes);
        let records = |text: &[u8], has_headers| -> Vec<Vec<String>> {
            let mut reader = csv::ReaderBuilder::new().has_headers(has_headers).from_reader(text);
            reader.records().map(|record| record.unwrap().iter().take(2).map(String::from).collect()).collect()
        };
        prop_assert_eq!(records(outcome.rows.replace('|', "\n").as_bytes(), false), records(&text, true));
    }

    #[test]
    fn every_line_of_a_file_with_one_damaged_quote_is_in_a_row_or_in_a_reject(
        notes in prop::collection::vec(("a[a,\" ]{0,4}", "b[b,\"]{0,4}"), 1..20),
        quotes_all: bool,
        (place, adds) in (any::<prop::sample::Index>(), any::<bool>()),
        batch_bytes in 1_usize..200,
    ) {
        let mut text = written(&notes, quotes_all);
        let body = "n,k,other\n".len()..text.len();
        let quotes: Vec<_> = body.clone().filter(|at| text[*at] == b'"').collect();
        let at = if adds || quotes.is_empty() { body.start + place.index(body.len()) } else { *place.get(&quotes) };
        if adds || quotes.is_empty() {
            text.insert(at, b'"');
        } else {
            text.remove(at);
        }
        let damaged = text[body.start..at].iter().filter(|byte| **byte == b'\n').count();
        let (outcome, whole) = (read(&text, batch_bytes), read(&text, 1 << 20));
        prop_assert_eq!((&outcome.rows, &outcome.table.rejected), (&whole.rows, &whole.table.rejected));
        prop_assert_eq!(outcome.table.rows_in, notes.len() as u64);
        let numbers: Vec<_> = outcome.rows.split('|').filter_map(|row| row.split(',').next()?.parse().ok()).collect();
        prop_assert!((0..notes.len()).all(|number| number == damaged || numbers.contains(&number)));
    }
}
