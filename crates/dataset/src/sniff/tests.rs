use super::*;

/// What is found out about a table `t` with a text `k` and a number `v`.
fn found(options: &str, files: &[&str]) -> Result<Sniffed, Error> {
    let root = tempfile::tempdir().unwrap();
    for (at, text) in files.iter().enumerate() {
        std::fs::write(root.path().join(format!("{at}.csv")), text).unwrap();
    }
    let plan = format!(
        "name = 'p'\n[tables.t]\nfiles = '*.csv'\n{options}\n\
         columns = {{ k = 'text?', v = 'decimal(2)?' }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\nselect = ['k', 'v']\n"
    );
    let plan_read = Plan::parse(&plan).unwrap();
    let sniffed = sniff(root.path(), &plan_read)?;
    // What was found is a part of the plan, and then nothing is left to find.
    let complete = Plan::parse(&format!("{plan}{}", sniffed.options)).unwrap();
    assert_eq!(sniff(root.path(), &complete).unwrap().options, "");
    Ok(sniffed)
}

fn options(options: &str, files: &[&str]) -> String {
    let sniffed = found(options, files).unwrap();
    let lines = sniffed.options.lines().filter(|line| line.contains('='));
    lines.map(|line| line.replace("_separator", "")).collect::<Vec<_>>().join(" ")
}

#[test]
fn delimiters_are_found() {
    for (text, expected) in [
        ("k,v\na,1.5\n", ""),
        ("k;v\na;1.5\n", "delimiter = \";\" decimal = \".\""),
        ("k\tv\na\t1,5\n", "delimiter = \"\\t\" decimal = \",\""),
        ("k|v\na|1\n", "delimiter = \"|\""),
        ("x;k;v\n\"a,b\";c;1\n", "delimiter = \";\""),
        ("k,v\n\"a;b\",1\n", ""),
        ("K ; V\na;1\n", "delimiter = \";\""),
        ("", ""),
    ] {
        assert_eq!(options("", &[text]), expected, "{text}");
    }
    assert_eq!(
        options("header = false", &["a;1,5\nb;2,25\nc;3\n"]),
        "delimiter = \";\" decimal = \",\""
    );
    assert_eq!(options("delimiter = ';'", &["k;v\na;1\n"]), "");
    assert_eq!(options("", &["", "k;v\na;1\n"]), "delimiter = \";\"");
}

#[test]
fn spellings_of_numbers_are_found() {
    for (text, expected) in [
        ("k;v\na;1,5\na;2,25\n", "delimiter = \";\" decimal = \",\""),
        ("k;v\na;1.234,50\n", "delimiter = \";\" decimal = \",\" thousands = \".\""),
        ("k;v\na;1 234,50\n", "delimiter = \";\" decimal = \",\" thousands = \" \""),
        ("k;v\na;1\u{a0}234,5\n", "delimiter = \";\" decimal = \",\" thousands = \"\u{a0}\""),
        ("k,v\na,\"1,234.50\"\n", "thousands = \",\""),
        ("k,v\na,\"1,5\"\n", "decimal = \",\""),
        ("k,v\na,1.500\n", ""),
        ("k,v\na,1e3\na,none\n", ""),
        ("k;v\na;1.500\na;2.5\n", "delimiter = \";\" decimal = \".\""),
        ("k;v\na;0.500\n", "delimiter = \";\" decimal = \".\""),
        ("k;v\na;12\n", "delimiter = \";\""),
    ] {
        assert_eq!(options("", &[text]), expected, "{text}");
    }
    let said = "decimal_separator = ','";
    assert_eq!(options(said, &["k;v\na;1.500\n"]), "delimiter = \";\" thousands = \".\"");
    assert_eq!(options(said, &["k;v\na;1,500\n"]), "delimiter = \";\"");
}

#[test]
fn lines_above_the_header_and_blanks_around_values_are_found() {
    for (text, expected) in [
        ("Sales of May,\n\nk,v\na,1\n", "skip = 1"),
        ("sep=;\nk;v\na;1,5\n", "skip = 1 delimiter = \";\" decimal = \",\""),
        ("\"a title\nin two lines\"\nk,v\na,1\n", "skip = 2"),
        ("k, v\na, 1\nb, 2\n", "trim = true"),
        ("k, v\n\"a\", 1.5\nb,\n", "trim = true"),
        ("k,v\na, 1\nb,2\n", ""),
        ("k,v\n", ""),
    ] {
        assert_eq!(options("", &[text]), expected, "{text}");
    }
    assert_eq!(options("trim = false", &["k,v\na, 1\n"]), "");
    assert_eq!(options("", &["x, \"k\", \"v\"\n1, \"a\", 1\n"]), "trim = true");
}

#[test]
fn rows_above_the_header_are_no_titles() {
    assert_eq!(options("", &["account,holder,from\n7788,Acme,2025\n\nk,v\na,1\n"]), "skip = 2");
    for (files, told) in [
        (&["t\nk,v\na,1\n", "k,v\na,1\n"][..], "0.csv seems to have 1 line above its header"),
        (&["a,1\nk,v\nz,2\n"], "0.csv, line 2: this line looks like a header"),
        (&["v,zone\n40,eu\n\nk,v,zone\na,1,eu\n"], "--read skip=3 reads from there"),
    ] {
        let error = found("", files).unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
}

#[test]
fn two_readings_are_an_error_that_names_the_option() {
    const DOUBT: &str = "may have decimals or thousands; say --read decimal_separator=.";
    for (files, told) in [
        (&["k;v\na;1,500\na;2,250\n"][..], DOUBT),
        (&["k;v\na;1.500\na;2.250\n"], DOUBT),
        (&["k,v\na,640\nb,8.250\n"], DOUBT),
        (&["k,v\na,\"4,75\"\n", "k,v\na,\"1,250\"\n"], DOUBT),
        (&["k,v\na,\"1.100,25\"\n", "k,v\na,1.375\n"], "1.csv: column 'v' has other separators"),
    ] {
        let error = found("", files).unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
    let error = found("header = false", &["a;1,5\nb;2,5\n"]);
    let message = error.unwrap_err().to_string();
    assert!(message.contains("fields end with ','") && message.contains("';'"), "{message}");
    let error = found("", &["k;v\na;1\n", "k,v\na,1\n"]).unwrap_err().to_string();
    assert!(error.contains("0.csv end with ';'") && error.contains("1.csv with ','"), "{error}");
}

#[test]
fn a_line_says_what_the_files_are_taken_for() {
    let note = found("", &["k;v\ra;1,5\r"]).unwrap().note;
    assert_eq!(
        note,
        "read as CSV: t: lines end with CR, fields end with ';', ',' before decimals (a table of the plan \
         may say otherwise)"
    );
}
