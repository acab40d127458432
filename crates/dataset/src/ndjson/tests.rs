use cortado_engine::Plan;
use proptest::prelude::*;

use super::*;

/// A table with a text, a number and a list, in NDJSON.
fn table(options: &str) -> TableSchema {
    let plan = format!(
        "name = 'p'\n[tables.t]\nfiles = '*'\nformat = 'ndjson'\n{options}\n\
         columns = {{ k = 'text?', v = 'decimal(2)?', l = 'text?' }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\naggregates = {{ n = 'count(*)' }}\n"
    );
    Plan::parse(&plan).unwrap().tables()[0].clone()
}

fn rows(options: &str, text: impl Read + Send) -> io::Result<String> {
    let (mut lines, mut rows) = (Lines::new(text, "t", &table(options)), Vec::new());
    while let batch = lines.next(100)?
        && batch.lines() > 0
    {
        batch.take_text(&mut rows);
    }
    Ok(String::from_utf8(rows).unwrap())
}

#[test]
fn each_line_is_a_row_of_the_needed_columns() {
    for (line, expected) in [
        (r#"{"k": "a", "x": {"k": "no"}, "v": 1.50, "l": [1, "b"]}"#, r#"a,1.50,"[1, \"b\"]","#),
        (r#"{"v":12345678901234567890.12}"#, ",12345678901234567890.12,,"),
        (r#"{"k":"","v":null,"l":true}"#, r#""",,true,"#),
        (r#"{"k":"caf\u00e9 \"\n\u0041"}"#, r#""café \"\nA",,,"#),
        (r#"{"k":"a","k":"b"}"#, "b,,,"),
        (r#"{"\u006b":"a"}  "#, "a,,,"),
        ("", ""),
        (" \r", ""),
        // What can't be read is one field.
        (r#"{"k":"a""#, r#""{\"k\":\"a\"""#),
        (r#"{"k":"a"} x"#, r#""{\"k\":\"a\"} x""#),
        (r#"["k"]"#, r#""[\"k\"]""#),
        (r#"{"k":"\ud800"}"#, r#""{\"k\":\"\\ud800\"}""#),
        ("k,v", r#""k,v""#),
    ] {
        assert_eq!(rows("", line.as_bytes()).unwrap().trim_end_matches('\n'), expected, "{line}");
    }
    let text = "{\"k\":\"a\"}\r\n\n{\"k\":\"b\"}\nno\n{}";
    assert_eq!(rows("", text.as_bytes()).unwrap(), "a,,,\n\nb,,,\n\"no\"\n,,,\n");
}

#[test]
fn a_line_beyond_the_limit_is_one_rejected_row() {
    // Most cuts within the line are within a character.
    let long = format!("{{\"k\":\"xxx{}\"}}", "€".repeat((LINE_BYTES + 3 * CHUNK_BYTES) / 3));
    let found = rows("", format!("{{}}\n{long}\n{{}}\n{long}").as_bytes()).unwrap();
    let lines: Vec<_> = found.lines().collect();
    assert_eq!(lines.len(), 4);
    assert_eq!([lines[0], lines[2]], [",,,"; 2]);
    assert!(lines[1].starts_with(r#""{\"k\":\"xxx"#) && lines[1].len() < 2_000);
    assert_eq!(lines[1], lines[3]);
}

#[test]
fn bytes_that_are_no_utf_8_are_an_error_unless_the_plan_says_the_encoding() {
    let text = b"{\"k\":\"a\"}\n{\"x\":\"\xe9\",\"k\":\"b\"}\n{\"k\":\"\xe9\"}\n";
    let error = rows("", &text[..]).unwrap_err().to_string();
    assert!(error.contains("line 2: byte 17 (0xe9)") && error.contains("windows-1252"), "{error}");
    // Only needed values matter then.
    let found = rows("encoding = 'utf-8'", &text[..]).unwrap();
    assert_eq!(found, "a,,,\nb,,,\n\"{\\\"k\\\":\\\"\u{fffd}\\\"}\"\n");
}

#[test]
fn json_is_told_from_csv_by_its_start() {
    let is_json = |text: &str| is_json(text.as_bytes(), &FileOptions::default());
    for text in [" \n{\"k\":\"cut", "{\"k\":NaN}", "{\n  \"k\": 1\n}", "[\n  {", "[ ]\n", "# a\n{}"]
    {
        assert!(is_json(text), "{text}");
    }
    for text in ["[k],[v]\n", "[],v\n", "{k},v\n", "k,v\n", ""] {
        assert!(!is_json(text), "{text}");
    }
}

/// A reader that gives some bytes at a time.
struct Trickle<'t>(&'t [u8], usize);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = buffer.len().min(self.0.len()).min(self.1);
        buffer[..len].copy_from_slice(&self.0[..len]);
        self.0 = &self.0[len..];
        Ok(len)
    }
}

proptest! {
    #[test]
    fn values_are_those_that_serde_reads(
        values in prop::collection::vec((any::<Option<String>>(), any::<i64>()), 0..6), step in 1..9usize,
    ) {
        let line = |(k, v): &(Option<String>, i64)| format!("{}\n", serde_json::json!({ "v": v, "k": k }));
        let text: String = values.iter().map(line).collect();
        let found = rows("", Trickle(text.as_bytes(), step)).unwrap();
        let dialect = cortado_engine::csv::Dialect::CONVERTED;
        let found: Vec<_> = cortado_engine::csv::Records::new(dialect, found.as_bytes(), true).collect();
        let row = |(k, v): (Option<String>, i64)| {
            vec![k.unwrap_or_default().into_bytes(), v.to_string().into_bytes(), vec![], vec![]]
        };
        prop_assert_eq!(found, values.into_iter().map(row).collect::<Vec<_>>());
    }
}
