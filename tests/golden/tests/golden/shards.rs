//! What the hosts of shards are asked, what they answer, and what sparse and carrying batches store.

use bytes::Bytes;
use cortado_core::coordinator::{Destination, MergeAnswer, ShardRequest, Share, SweepAnswer};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::stream::{Cursor, StreamHeader};
use cortado_protocol::{EntryKey, JobId, Rules, SlotSet};
use cortado_stream::{SchemaSet, map_carrying};
use cortado_views::Report;
use golden::{Format, Golden};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::statements::{MIDNIGHT_MS, PLAN, event};
use crate::values::{cut, output, publisher};
use crate::views::of_json;

fn add<T: Serialize + DeserializeOwned>(golden: &mut Golden, name: &str, fields: Value) {
    golden.bytes(name, &to_postcard(&of_json::<T>(fields)));
}

fn bounds() -> Value {
    json!({ "windows": [1, 2], "panes": [3, 4], "stamp": 5 })
}

fn run() -> Value {
    let stripe = |address| json!({ "address": address, "shards": SlotSet::first(2), "bytes": 6 });
    json!({
        "id": 7, "stripes": [stripe(json!({ "Log": [output(), 8] })), stripe(json!({ "Memory": 9 }))], "bytes": 10,
        "bounds": bounds(), "until_ms": 11, "voids": [{ "panes": { "start": 12, "end": 13 }, "stamp": 14, "keys": [15] }],
    })
}

fn sharding() -> Value {
    json!({ "shards": 16, "first_key": "Bytes" })
}

fn readable() -> Value {
    json!({ "runs": [run()], "expired_ms": 17, "sharding": sharding(), "tainted": [18] })
}

#[test]
fn requests_to_hosts_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "shard-requests");
    let (slots, remaining) = (SlotSet::first(3), json!({ "1": [19] }));
    let merge = json!({
        "inputs": [run()], "output": run(), "is_logged": true, "resharding": sharding(), "entries": 2, "remaining": remaining,
        "aging": { "coarse_before_ms": 3, "coarse_ms": 4, "retired_ms": 5, "expired_ms": 6, "published": 7, "is_major": true },
        "heritage": { "old": 8, "is_whole": false, "forgotten": [9], "has_shelves": true },
    });
    let progress = |stamp| json!({ "stamp": stamp, "closed_ms": 7, "final_ms": 8 });
    let sweep = json!({
        "runs": [run()], "cut": cut(), "since": progress(1), "until": progress(2), "purged_ms": 3, "remaining": remaining,
        "digests": { "are_kept": true, "are_doubted": false, "owed": "Rows", "shown": 4 }, "next_shown": 5, "successor": 6,
    });
    let page = json!({
        "view": readable(), "range": { "prefixes": [[1]], "windows": [2, 3] }, "is_filtered": false, "columns": [4],
        "start": { "shard": 5, "from": [6], "later": slots, "is_first": true },
    });
    let baseline =
        json!({ "view": readable(), "cut": cut(), "progress": progress(1), "checkpoint_ms": 2 });
    for (name, work) in [
        ("Absorb", json!({ "fold": 1, "slots": slots, "stamp": 2, "views": [[3, sharding(), 4]] })),
        ("Merge", json!([1, merge, { "Log": { "edge": output(), "first": 2, "count": 3 } }])),
        ("Sweep", json!([1, sweep, 2])),
        ("Page", json!([1, page])),
        ("Baseline", json!([1, 2, baseline, Cursor::default()])),
    ] {
        add::<ShardRequest>(
            &mut golden,
            name,
            json!({ "coordinator": "a", "work": { name: work } }),
        );
    }
    for (name, to) in [
        ("Hosts", json!({ "fold": 1, "hosts": { "a": slots }, "shardings": [sharding()] })),
        ("Parts", json!({ "generation": 1, "writer": output(), "step": 2 })),
    ] {
        add::<Destination>(&mut golden, name, json!({ name: to }));
    }
    add::<Share>(&mut golden, "Share", json!({ "owner": "me", "view": readable() }));
    golden.check();
}

#[test]
fn answers_of_hosts_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "shard-answers");
    let addition = json!({ "stripes": [[SlotSet::first(2), 6]], "bounds": bounds() });
    let merged = json!({ "addition": addition, "reached": [[7, [8]]], "unknown_aggregates": [9] });
    add::<MergeAnswer>(&mut golden, "Merge", json!([merged, [[10]]]));
    let swept = json!({ "reached": [[7, null]], "digests": addition });
    add::<SweepAnswer>(
        &mut golden,
        "Sweep",
        json!({ "swept": swept, "pieces": ["zstd"], "rows": 8, "bytes": 9 }),
    );
    let displaced = json!([[publisher(), 1], { "edge": publisher(), "batch": 2, "position": 3 }]);
    add::<Report>(
        &mut golden,
        "Report",
        json!({ "shards": SlotSet::first(2), "bytes": 4, "displaced": [displaced], "rest": [5] }),
    );
    golden.check();
}

#[test]
fn sparse_heads_and_carried_values_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "sparse-and-carried");
    let key = EntryKey { job: JobId(1), edge: publisher(), number: 2 };
    let mut entry = Entry::new(key, Source::default(), SlotSet::META, &[]);
    entry.head.vacant = SlotSet::first(3);
    golden.bytes("sparse entry", &entry.encode_slots(SlotSet::META));

    let header = StreamHeader {
        publisher: "p".to_owned(),
        generation: 1,
        schema_set: 0,
        low_watermark_ms: 0,
        sent_at_ms: MIDNIGHT_MS + 9_000,
        last: false,
    };
    let schemas = SchemaSet::compile(&PLAN, &[], Rules::V3).unwrap();
    let lines = [event("a", 1, "1.25"), event("b", 2, "null")].join("\n");
    let delta = map_carrying(&PLAN, &schemas, 1, &header, 0, lines.as_bytes(), true)
        .unwrap()
        .deltas
        .remove(0)
        .1;
    type Section = (usize, Bytes);
    type Annex = ([u8; 8], Section, [u8; 8]);
    let (.., annex): (u8, [Section; 2], Bytes, Section, [u8; 2], Option<Annex>) =
        from_postcard(&delta).unwrap();
    golden.bytes("carried values", &to_postcard(&annex.unwrap()));
    golden.check();
}
