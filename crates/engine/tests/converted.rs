//! Rows that clients convert from other formats: null differs from an empty text, and rows that could
//! not be read are rejected as they were.

use cortado_engine::csv::{ROW_END, Row};
use cortado_engine::{Durability, Plan, Receipt, Recompute, SummaryFold, map_batch};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, TableFiles};
use cortado_protocol::{META_SLOT, content_hash};

use crate::support::{FIRST_BATCH, spec_of};

const PLAN: &str = "name = 'p'\n[tables.t]\nfiles = 't'\nformat = 'ndjson'\n#OPTIONS\n\
    columns = { k = 'text?', v = 'int?' }\n[[queries]]\noutput = 'o.csv'\nfrom = 't'\n\
    group_by = { k = 'k' }\naggregates = { rows = 'count(*)', texts = 'count(k)', v = 'sum(v)' }\n\
    order_by = ['k']\n";

fn spec(bytes: u64) -> JobSpec {
    let header = ["k", "v", ROW_END].map(str::to_owned);
    let file = FileSpec { name: "t".into(), bytes, header: header.into() };
    spec_of("p", 1, vec![TableFiles { name: "t".into(), files: vec![file] }])
}

fn header(text: &[u8]) -> BatchHeader {
    BatchHeader { first_line: 7, content: content_hash(text), ..FIRST_BATCH }
}

fn result(options: &str, text: &[u8]) -> (String, Receipt) {
    let plan = Plan::parse(&PLAN.replace("#OPTIONS", options)).unwrap();
    let mut recompute = Recompute::new(&plan, &spec(text.len() as u64)).unwrap();
    recompute.add(&header(text), text).unwrap();
    let files = recompute.finish(Durability { replicas: 1, min_copies: 1 }).unwrap();
    let receipt = Receipt::parse(&files[1].bytes).unwrap();
    (String::from_utf8(files[0].bytes.to_vec()).unwrap(), receipt)
}

#[test]
fn null_differs_from_an_empty_text() {
    let mut text = Vec::new();
    let values: [(Option<&str>, Option<&str>); 6] = [
        (None, Some("1")),
        (Some(""), Some("2")),
        (Some(""), None),
        (Some("a\"\\\n,"), Some("")),
        (None, Some("5")),
        (Some("NA"), Some("6")),
    ];
    for (k, v) in values {
        let mut row = Row(&mut text);
        for value in [k, v] {
            match value {
                Some(value) => row.value(value.as_bytes()),
                None => row.null(),
            }
        }
        row.end();
    }
    let (found, receipt) = result("", &text);
    assert_eq!(found, "k,rows,texts,v\n,2,2,2\nNA,1,1,6\n\"a\"\"\\\n,\",1,1,\n,2,0,6\n");
    assert_eq!((receipt.tables[0].rows_in, receipt.tables[0].rows_rejected), (6, 0));
    let (found, _) = result("null = ['NA', '']", &text);
    assert_eq!(found, "k,rows,texts,v\n\"a\"\"\\\n,\",1,1,\n,5,0,14\n");
}

#[test]
fn blanks_that_are_trimmed_leave_an_empty_text() {
    let mut text = Vec::new();
    for k in [Some(" "), Some(" \" "), Some(""), Some("  "), None] {
        let mut row = Row(&mut text);
        match k {
            Some(k) => row.value(k.as_bytes()),
            None => row.null(),
        }
        row.null();
        row.end();
    }
    let (found, _) = result("trim = true", &text);
    assert_eq!(found, "k,rows,texts,v\n,3,3,\n\"\"\"\",1,1,\n,1,0,\n");
}

#[test]
fn rows_that_clients_could_not_read_are_rejected_as_they_were() {
    let mut text = b"a,1,\n".to_vec();
    let broken = "{\"k\": \"a,\"\\, \r".repeat(100);
    Row(&mut text).unreadable(broken.as_bytes());
    text.extend_from_slice(b"a,x,\n");
    let (found, receipt) = result("", &text);
    assert_eq!(found, "k,rows,texts,v\na,1,1,1\n");
    let reasons: Vec<_> =
        receipt.tables[0].rejected.iter().map(|it| (it.reason.as_str(), it.rows)).collect();
    assert_eq!(reasons, [("not a JSON object on one line", 1), ("v: not an int", 1)]);

    let plan = Plan::parse(PLAN).unwrap();
    let spec = spec(0);
    let layout = plan.bind_header(0, &spec.tables[0].files[0].header).unwrap();
    let mapped = map_batch(&plan, 1, &layout, &header(&text), &text).unwrap();
    let (slot, summary) = mapped.deltas.last().unwrap();
    assert_eq!(*slot, META_SLOT);
    let mut fold = SummaryFold::new(&plan);
    fold.add(0, 0, summary).unwrap();
    let rejects = fold.rejects(0, &spec);
    assert_eq!((rejects.len(), rejects[0].line, rejects[1].line), (2, 8, 9));
    assert_eq!(rejects[0].row, broken[..1_000]);
    assert_eq!(rejects[1].row, "a,x,");
}

#[test]
fn keys_without_a_meaning_are_refused() {
    for (options, expected) in [
        ("delimiter = ';'", "'delimiter' has no meaning for files of NDJSON"),
        ("header = false", "'header' has no meaning"),
    ] {
        let error = Plan::parse(&PLAN.replace("#OPTIONS", options)).unwrap_err();
        assert_eq!(error.line, 5);
        assert!(error.message.contains(expected), "{error}");
    }
    let parquet = PLAN.replace("ndjson", "parquet").replace("#OPTIONS", "compression = 'gzip'");
    assert!(Plan::parse(&parquet).unwrap_err().message.contains("files of Parquet"));
    let unknown = PLAN.replace("ndjson", "xls");
    assert!(Plan::parse(&unknown).unwrap_err().message.contains("csv, ndjson or parquet"));
}
