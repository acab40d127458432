//! The blocks of tables in each type and form, and what the catalog keeps of tables and plain views.

use cortado_engine::sql::{NamedQuery, Origin, Query, StoredColumn, Target, Work, Write};
use cortado_engine::{Durability, Recompute};
use golden::{Format, Golden};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::numbers::{ROWS, job_of};

/// The name of a sample, and the expression that gives its column.
const COLUMNS: [(&str, &str); 20] = [
    ("small integers", "n"),
    ("equal integers", "7"),
    ("large integers", "(n - 5) * 1000000000000000007"),
    ("integers with nulls", "nullif(n % 3, 0)"),
    ("only nulls", "NULL::bigint"),
    ("decimals", "(n * -0.25)::decimal(9, 2)"),
    ("wide decimals", "(n::text || '2345678901234567890123.5')::decimal(38, 1)"),
    ("numerics as decimals", "(n * 100)::numeric"),
    ("numerics", "(n::text || 'e-50')::numeric"),
    ("floats", "n * 0.5::double"),
    ("booleans", "n % 2 = 0"),
    ("texts", "'é' || n"),
    ("texts in a dictionary", "CASE n % 3 WHEN 0 THEN 'tea' WHEN 1 THEN 'coffee' END"),
    ("compressed texts", "'the same long beginning of all texts ' || n"),
    ("UUIDs", "('3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d' || n)::uuid"),
    ("instants", "('2024-02-29 10:00:0' || n || '.123456789')::timestamp"),
    ("times of day", "('06:3' || n)::time"),
    ("intervals", "(n || ' months 2 days 03:04:05.6')::interval"),
    ("JSON", r#"('{"b": [1.50, null, true], "a": "' || n || '"}')::jsonb"#),
    ("arrays", "ARRAY[n, NULL]"),
];

#[test]
fn blocks_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "blocks");
    for (name, expression) in COLUMNS {
        let write = Write {
            target: Target { name: "kept".to_owned(), ..Target::default() },
            origin: Origin::New(Default::default()),
            rows: Some(Query::new(format!("SELECT {expression} AS v FROM 'numbers.csv'"))),
            slots: 4,
            ..Write::default()
        };
        let (plan, spec) = job_of(&Work::Write(write.into()));
        let mut job = Recompute::new(&plan, &spec).unwrap();
        job.add(&hostile::only_batch(0), ROWS).unwrap();
        let parts = job.run(Durability { replicas: 3, min_copies: 2 }).unwrap().blocks;
        for block in parts.values().flat_map(|part| part.values()) {
            golden.bytes(name, &block.read().unwrap());
        }
    }
    golden.check();
}

/// Records a definition as it is written again after it was read.
fn rewrite<T: Serialize + DeserializeOwned>(golden: &mut Golden, name: &str, json: &str) {
    let read: T = serde_json::from_str(json).expect("a release has written it");
    golden.text(name, json!(read));
}

#[test]
fn definitions_have_their_released_fields() {
    let mut golden = Golden::new(Format::Payloads, "definitions");
    let settings = r#""settings":{"dialect":"postgres","zone":"Europe/Berlin"}"#;
    let constraints = format!(r#"{{"not_null":true,"key":1,"default":"now()",{settings}}}"#);
    for column in [
        r#"{"name":"n","ty":"int","range":[-1,2],"declared":"type"}"#,
        r#"{"name":"d","ty":{"decimal":2},"declared":{"digits":9}}"#,
        r#"{"name":"t","ty":"text","declared":{"length":3}}"#,
        &format!(r#"{{"name":"at","ty":"timestamp","constraints":{constraints}}}"#),
    ] {
        rewrite::<StoredColumn>(&mut golden, "column", column);
    }
    let view = format!(
        r#"{{"text":"SELECT n FROM t","columns":[["n","m"]],"sources":{{"t":"alice:t"}},{settings}}}"#
    );
    rewrite::<NamedQuery>(&mut golden, "plain view", &view);
    golden.check();
}
