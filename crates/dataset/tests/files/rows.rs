use crate::Case;

#[test]
fn headers_and_rows_of_delimiters_are_left_out_and_counted() {
    let text = "k,v\r\na,1\r\n,\r\n\u{feff}\"k\",\"v\"\r\n,,,\r\nk,v\r\n,2\r\n";
    for columns in ["k = 'text?', v = 'int?'", "k = 'text?', v = 'int'", "k = 'text?', v = 'text?'"]
    {
        let table = Case::file(text).with(columns).gives("a,1|,2", 0, "").table;
        let counts: Vec<_> =
            table.left_out.iter().map(|cause| (cause.reason.as_str(), cause.rows)).collect();
        assert_eq!(
            (table.rows_in, counts),
            (2, vec![("delimiters only", 2), ("the header again", 2)])
        );
    }
    assert!(Case::file("k,v,other\n,,x\n").gives(",", 0, "").table.left_out.is_empty());
}

#[test]
fn a_delimiter_at_the_end_of_only_the_header_or_the_rows_does_not_count() {
    Case::file("k,v,\na,1\nb,\n").gives("a,1.00|b,", 0, "");
    Case::file("k;v\na;1;\nb;;\nc;3;\n\"d\";4;\"\"\ne;5\nf;6;x\n").gives(
        "a,1.00|b,|c,3.00|d,4.00|e,5.00",
        1,
        "rows end with a delimiter",
    );
    // One row with a field more has a comma in a value.
    Case::file("k,v,note\na,1,\nb,1,202,\n").gives("a,1.00", 1, "expected 3 columns, found 4");
}

#[test]
fn a_total_is_in_doubt_and_a_footer_is_left_out() {
    let many = "a,0\n".repeat(100_000);
    let count =
        |case: Case| Case { query: "aggregates = { n = 'count(*)', s = 'sum(v)' }", ..case };
    for (text, with, without) in [
        ("k,v\na,1\nb,2\n,3\n".to_owned(), "3,6.00", "2,3.00"),
        (format!("k,v\n{many}b,2\nGrand Total:,2\r\n,\n\n"), "100002,4.00", "100001,2.00"),
    ] {
        count(Case::file(&text)).fails("--read footer=1");
        count(Case::file(&text).saying("footer = 0")).gives(with, 0, "");
        count(Case::file(&text).saying("footer = 1")).gives(
            without,
            0,
            "without 1 line at the end",
        );
    }
    assert!(!Case::file("k,v\na,1\nb,2\nc,3\n").run().unwrap().told.contains("total"));
    Case::file("k,v\na,1\n\nmade by\na bank").saying("footer = 3").gives("a,1.00", 0, "");
}

#[test]
fn a_column_that_may_be_null_may_be_missing_in_some_files() {
    let files = [("1.csv", "title\nk\na\n"), ("2.csv", "title\nv;k\n1;b\n")];
    Case::of(&files).gives("a,|b,1.00", 0, "'v' is missing and null in 1.csv");
    Case::of(&files).with("k = 'text', v = 'int'").fails("is missing");
    let renamed = || Case::of(&[("1.csv", "k,w\na,1\n"), ("2.csv", "k,v\nb,2\n")]);
    renamed().fails("1.csv has 'w' where other files have 'v'");
    renamed().with("k = 'text', v = 'int?', w = 'int?'").gives("a,,1|b,2,", 0, "");
    Case::file("k,w\na,1\n").fails("column 'v' is missing; the header has: k, w");
    Case::of(&[("1.csv", "k,v\na,1\n"), ("2.csv", "x,y\n1,2\n")])
        .fails("2.csv: column 'k' is missing");
}

#[test]
fn objects_have_paths_and_may_have_comments_on_top() {
    let text = "# export\n\n{\"u\":{\"c\":\"a\",\"s.n\":1}}\n{\"u.c\":\"b\",\"u\":{\"c\":\"no\"}}\n{\"u\":7}\n# later\n";
    Case::file(text).with("'u.c' = 'text?', 'u.\"s.n\"' = 'int?'").gives(
        "a,1|b,|,",
        1,
        "without the comments on top",
    );
}
