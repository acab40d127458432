//! The blocks of runs, the digests of rows, and the tail of a manifest keep their bytes (`tests/golden`).

use cortado_engine::view::FirstKey;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, SlotSet};
use golden::{Format, Golden};
use serde_json::json;

use super::{BlockReader, BlockWriter, Record};
use crate::address::Address;
use crate::compaction::RETIRED;
use crate::digests::{DIGESTS, digest_of};
use crate::manifest::Manifest;
use crate::revisions::next_view_id;
use crate::run::{Run, Stripe, Void};
use crate::shard::Sharding;
use crate::tree::{History, Tree};

#[test]
fn a_block_of_states_and_digests_keeps_its_bytes() {
    let mut golden = Golden::new(Format::Payloads, "runs");
    let row = r#"{"n":1,"key":"v/acme","revision":7,"cut":"00","state":"open"}"#;
    let digest = digest_of(row);
    let records = [
        Record { key: b"acme\x80\0\0\0\0\0\0\x01", pane: RETIRED, stamp: 0, state: b"retired" },
        Record { key: b"acme\x80\0\0\0\0\0\0\x01", pane: -2, stamp: 3, state: b"kept" },
        Record { key: b"acme\x80\0\0\0\0\0\0\x02", pane: DIGESTS, stamp: 4, state: &digest },
        Record { key: b"ad\x80\0\0\0\0\0\0\x01", pane: -2, stamp: 3, state: b"" },
    ];
    let mut writer = BlockWriter::default();
    records.iter().for_each(|record| writer.push(record).unwrap());
    let block = writer.take().unwrap();
    golden.bytes("records of a block", &block.bytes().unwrap());
    let mut reader = BlockReader::new(super::OpenBlock::new(&block).unwrap().into()).unwrap();
    for record in records {
        assert_eq!(reader.record(), record);
        reader.advance().unwrap();
    }
    golden.bytes("digest of a row", &digest);
    golden.bytes("digest of a final row", &digest_of(&row.replace("open", "final")));
    golden.text("id of a view with a base", next_view_id(None, 1_700_000_000_000).0);
    golden.check();
}

#[test]
fn the_tail_of_a_manifest_keeps_its_bytes() {
    let mut golden = Golden::new(Format::Payloads, "manifests");
    let mut manifest = Manifest::default();
    manifest.statements.deleted = 2;
    manifest.statements.repeats.insert(Edge::publisher("p", 1), 3);
    let stages = [("Changes", "Inheriting"), ("Digests", "Complete"), ("Rows", "Saved")];
    for (view, (owed, stage)) in (4..).zip(stages) {
        let history: History = serde_json::from_value(json!({
            "digests": { "are_kept": view != 5, "are_doubted": view != 4, "owed": owed, "shown": 7 },
            "rows_of": 8,
            "succession": [9, stage],
            "unknown": [{ "columns": ["cost"], "before_ms": -10 }],
        }))
        .unwrap();
        golden.value("History", &history);
        manifest.trees.insert(ViewId(view), Tree { history, ..Tree::default() });
    }
    manifest.trees.insert(ViewId(11), Tree::default());
    golden.bytes("Manifest", &manifest.pack().bytes().unwrap());
    assert_eq!(Manifest::unpack(&manifest.pack()).unwrap(), manifest);
    golden.check();
}

#[test]
fn keys_keep_their_shards_and_a_manifest_with_shards_keeps_its_bytes() {
    let mut golden = Golden::new(Format::Payloads, "shards");
    let sharding = |first_key| Sharding { shards: 64, first_key };
    for (name, first_key, key) in [
        ("a text", FirstKey::Bytes, &b"\x01\x04acme"[..]),
        ("a number", FirstKey::Number, b"\x01\x0e"),
        ("null", FirstKey::Number, b"\0"),
        ("no key", FirstKey::Absent, b""),
    ] {
        let shard = sharding(first_key).of(key).unwrap();
        assert_eq!(sharding(first_key).of(&[key, b"a window"].concat()), Some(shard));
        golden.text(&format!("shard of {name}"), shard.0);
    }
    let stripes = vec![Stripe {
        address: Address::Log(Edge::past(1), 2),
        shards: SlotSet::first(3),
        bytes: 4,
    }];
    let voids = vec![Void { panes: 5..6, stamp: 7, keys: Some([8].into()) }];
    let (mut manifest, runs) =
        (Manifest::default(), vec![Run { stripes, voids, ..Run::default() }]);
    manifest.shards = 64;
    manifest
        .trees
        .insert(ViewId(9), Tree { runs, sharding: sharding(FirstKey::Bytes), ..Tree::default() });
    golden.bytes("Manifest", &manifest.pack().bytes().unwrap());
    assert_eq!(Manifest::unpack(&manifest.pack()).unwrap(), manifest);
    golden.check();
}
