//! Generated files in generated dialects, cut at every byte: our reader agrees with the crate `csv`.

use std::borrow::Cow;

use crate::support::{cut, recompute, text};
use cortado_engine::Plan;
use cortado_engine::csv::{Cut, Cutter, Dialect, Records};
use cortado_protocol::Rules;
use proptest::prelude::*;

fn dialects() -> impl Strategy<Value = Dialect> {
    let delimiter = prop_oneof![Just(b','), Just(b';'), Just(b'\t'), Just(b'|')];
    let quote = prop_oneof![3 => Just(Some(b'"')), 1 => Just(Some(b'\'')), 1 => Just(None)];
    let comment = prop_oneof![Just(None), Just(Some(b'#'))];
    (delimiter, quote, comment).prop_map(|(delimiter, quote, comment)| Dialect {
        delimiter,
        quote,
        comment,
        ..Dialect::default()
    })
}

/// A text of the bytes that mean something in some dialect.
fn texts(len: usize) -> impl Strategy<Value = Vec<u8>> {
    let byte = prop::sample::select(b"aab ,;\t|\"\"'#\\\n\n".to_vec());
    prop::collection::vec(byte, 0..len)
}

fn oracle(dialect: Dialect, text: &[u8]) -> Vec<Vec<Vec<u8>>> {
    let mut builder = csv::ReaderBuilder::new();
    builder.has_headers(false).flexible(true).delimiter(dialect.delimiter);
    builder.comment(dialect.comment).escape(dialect.escape);
    builder.quoting(dialect.quote.is_some()).quote(dialect.quote.unwrap_or(b'"'));
    builder.trim(if dialect.trim { csv::Trim::All } else { csv::Trim::None });
    let fields = |record: csv::ByteRecord| record.iter().map(<[u8]>::to_vec).collect::<Vec<_>>();
    builder.from_reader(text).into_byte_records().map(|record| fields(record.unwrap())).collect()
}

fn ours(dialect: Dialect, text: &[u8]) -> Vec<Vec<Vec<u8>>> {
    let fields = |record: Vec<Cow<[u8]>>| record.into_iter().map(Cow::into_owned).collect();
    Records::new(dialect, text, true).map(fields).collect()
}

/// The batches of a text.
fn batches(dialect: Dialect, text: &[u8], target: usize) -> Vec<&[u8]> {
    let (mut cutter, mut rest, mut found) = (Cutter::with(dialect, target), text, Vec::new());
    while let Cut::Batch { len, .. } = cutter.next(rest, true) {
        found.push(&rest[..len]);
        rest = &rest[len..];
    }
    assert!(rest.is_empty());
    found
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn a_malformed_record_costs_its_first_line_wherever_batches_are_cut(
        dialect in dialects(), escapes: bool, text in texts(40),
    ) {
        let dialect = Dialect { escape: escapes.then_some(b'\\'), ..dialect };
        let whole = ours(dialect, &text);
        for target in 1..=text.len() {
            let parts = batches(dialect, &text, target);
            let cut: Vec<_> = parts.iter().flat_map(|part| ours(dialect, part)).collect();
            prop_assert_eq!(&cut, &whole, "{:?}", parts);
        }
    }

    #[test]
    fn records_are_those_of_the_crate_csv(dialect in dialects(), text in texts(40)) {
        let dialect = Dialect { strict: false, ..dialect };
        let (ours, theirs) = (ours(dialect, &text), oracle(dialect, &text));
        // It lets a quote that is never closed take the rest of the file; we reject it.
        let unclosed = ours.len() != theirs.len();
        prop_assert!(!unclosed || ours.len() + 1 == theirs.len());
        prop_assert_eq!(&ours[..], &theirs[..ours.len()]);
        for target in 1..=text.len() {
            let parts = batches(dialect, &text, target);
            let cut: Vec<_> = parts.iter().flat_map(|part| self::ours(dialect, part)).collect();
            prop_assert!(unclosed || cut == ours, "{:?}", parts);
        }
    }

    #[test]
    fn blanks_around_values_do_not_count(text in texts(40)) {
        // The crate takes a quote after a blank as a part of the value.
        let dialect = Dialect { quote: None, trim: true, ..Dialect::default() };
        let ascii = |field: &Vec<u8>| field.trim_ascii().to_vec();
        let ours: Vec<Vec<_>> =
            ours(dialect, &text).iter().map(|r| r.iter().map(ascii).collect()).collect();
        let theirs: Vec<Vec<_>> =
            oracle(dialect, &text).iter().map(|r| r.iter().map(ascii).collect()).collect();
        prop_assert_eq!(ours, theirs);
    }

    #[test]
    fn what_the_crate_writes_is_read_again(
        records in prop::collection::vec(prop::collection::vec(texts(6), 2..4), 1..5),
        dialect in dialects(), escaped in any::<bool>(),
    ) {
        // The crate does not escape the escape itself.
        let plain = |byte: u8| if escaped && byte == b'\\' { b'b' } else { byte };
        let records: Vec<Vec<Vec<u8>>> = records
            .into_iter()
            .map(|r| r.into_iter().map(|f| f.into_iter().map(plain).collect()).collect())
            .collect();
        let dialect = Dialect {
            quote: Some(dialect.quote.unwrap_or(b'"')),
            escape: escaped.then_some(b'\\'),
            ..dialect
        };
        let mut writer = csv::WriterBuilder::new();
        writer.flexible(true).quote_style(csv::QuoteStyle::Always).double_quote(!escaped);
        writer.delimiter(dialect.delimiter).quote(dialect.quote.unwrap()).escape(b'\\');
        let mut writer = writer.from_writer(Vec::new());
        records.iter().for_each(|record| writer.write_record(record).unwrap());
        let text = writer.into_inner().unwrap();
        prop_assert_eq!(&ours(dialect, &text), &records);
        for target in 1..=text.len() {
            let parts = batches(dialect, &text, target);
            let cut: Vec<_> = parts.iter().flat_map(|part| ours(dialect, part)).collect();
            prop_assert_eq!(&cut, &records);
        }
    }
}

#[test]
fn escapes_work_within_quotes_and_outside() {
    let dialect = Dialect { escape: Some(b'\\'), ..Dialect::default() };
    for (text, expected) in [
        (&br#""a\"b",1"#[..], &[&br#"a"b"#[..], b"1"][..]),
        (br#""c\\d",1"#, &[br"c\d", b"1"]),
        (br#""a""b",1"#, &[br#"a"b"#, b"1"]),
        (br"a\,b,1", &[b"a,b", b"1"]),
        (b"a\\\nb,1", &[b"a\nb", b"1"]),
        (br"\N,\Na", &[br"\N", b"Na"]),
        (br"a\\,1", &[br"a\", b"1"]),
        (br#"a""b,1"#, &[br#"a""b"#, b"1"]),
    ] {
        for text in [text.to_vec(), [text, b"\r\n"].concat()] {
            let found = ours(dialect, &text);
            assert_eq!(found.len(), 1, "{}", text.escape_ascii());
            assert_eq!(found[0], expected, "{}", text.escape_ascii());
        }
    }
    // A backslash at the very end stands for itself.
    assert_eq!(ours(dialect, br"a,b\"), [[&b"a"[..], br"b\"]]);
    assert!(ours(dialect, br#"a,"b\"#).is_empty(), "never closed");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    /// The rows that nodes decode, whatever the batches are.
    #[test]
    fn rows_are_those_of_the_crate_csv(
        dialect in dialects(), text in texts(60), target in 1..60usize, strict: bool,
    ) {
        let (theirs, rules) = (oracle(dialect, &text), if strict { Rules::V2 } else { Rules::V1 });
        prop_assume!(ours(Dialect { strict, ..dialect }, &text) == theirs);
        let toml = |byte: u8| format!("{:?}", char::from(byte).to_string());
        let plan = format!(
            "name = 'p'\n[tables.t]\nfiles = 't'\nnull = []\ndelimiter = {}\nquote = {}\n{}\n\
             columns = {{ k = 'text', v = 'text' }}\n[[queries]]\noutput = 'o.csv'\nfrom = 't'\n\
             select = ['k', 'v']\norder_by = ['k', 'v']\n",
            toml(dialect.delimiter),
            dialect.quote.map_or("''".to_owned(), toml),
            dialect.comment.map_or(String::new(), |byte| format!("comment = {}", toml(byte))),
        );
        let plan = Plan::parse(&plan).unwrap().under(rules);
        let head = [b'k', dialect.delimiter, b'v', b'\n'];
        let dataset = vec![vec![("t".to_owned(), [&head[..], &text].concat())]];
        let (spec, batches) = cut(&plan, 1, &dataset, target);
        let files = recompute(&plan, &spec, &batches);
        let mut expected: Vec<_> = theirs.into_iter().filter(|record| record.len() == 2).collect();
        expected.retain(|record| !strict || !record.concat().trim_ascii().is_empty());
        expected.sort();
        let found = oracle(Dialect::default(), self::text(&files[0]).as_bytes());
        prop_assert_eq!(&found[1..], &expected[..]);
    }
}
