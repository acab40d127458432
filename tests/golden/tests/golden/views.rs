//! What streams with columns store and send. Compressed bytes may change with zstd, so samples have the plain ones.

use bytes::Bytes;
use cortado_protocol::frame::from_postcard;
use cortado_protocol::stream::Place;
use cortado_protocol::view::{BatchSet, ViewId};
use cortado_protocol::{Coverage, Edge, PartOf};
use cortado_stream::compaction::{Compacted, Contents, Holds, KeptLetter};
use cortado_stream::{
    Attachment, Checkpoint, Compressed, EncodedRound, OutputBatch, OutputEntry, delta_identity,
};
use cortado_views::{Manifest, Pinned};
use golden::{Format, Golden};
use hostile::views::SAMPLE;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::values::{cut, output, publisher};

/// Makes a value whose fields are private.
pub(crate) fn of_json<T: DeserializeOwned>(fields: Value) -> T {
    serde_json::from_value(fields).expect("the sample has all fields")
}

fn batches(end: u64) -> BatchSet {
    [(publisher(), Coverage::range(1, end))].into()
}

fn counts() -> Value {
    json!({ "-2": { "counted": 3, "duplicates": -4, "conflicts": 5 } })
}

#[test]
fn a_view_makes_its_released_bytes_of_a_batch() {
    let mut golden = Golden::of_version(Format::Rules, 2, "views");
    golden.text("definition", SAMPLE.definition.escape_ascii());
    golden.text("columns", &SAMPLE.columns);
    golden.text("identity of the delta", delta_identity(&SAMPLE.delta).unwrap());
    // Its tail has what is newer than these rules.
    let answer = cortado_views::Folded::decode(&SAMPLE.answer).unwrap();
    golden.bytes("answer of the slot", &cortado_protocol::frame::to_postcard(&answer));
    for (first, records) in from_postcard::<Vec<(Bytes, Bytes)>>(&SAMPLE.segment).unwrap() {
        golden.bytes("first key of a block", &first);
        golden.bytes("records of a block", &zstd::decode_all(&records[..]).unwrap());
    }
    golden.bytes("page", &SAMPLE.page);
    SAMPLE.rows.iter().for_each(|row| golden.text("row", row));
    golden.check();
}

fn manifest() -> Manifest {
    let progress = json!({ "stamp": 6, "closed_ms": 7, "final_ms": -8 });
    let run = json!({
        "id": 9, "logged": [[output(), Coverage::range(1, 3)]], "bytes": 10, "until_ms": 11,
        "bounds": { "windows": [12, 13], "panes": [14, 15], "stamp": 16 },
        "voids": [{ "panes": { "start": 17, "end": 18 }, "stamp": 19 }],
    });
    let tree = json!({
        "runs": [run], "published": progress, "published_cut": cut(), "failed": { "20": 21 }, "error": "no",
        "from_ms": 22, "outlives_ms": 23, "expired_ms": 24,
    });
    of_json(json!({
        "cut": cut(), "progress": progress, "panes": counts(), "trees": { "2": tree }, "displaced": [25],
        "refolds": [{ "views": [2], "cut": cut(), "panes": [26], "batches": batches(27), "is_repair": true }],
        "coarse_before_ms": 28, "rows": 29, "oldest_ms": 30, "history": [[cut(), progress]],
    }))
}

#[test]
fn what_a_coordinator_stores_of_views_has_its_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "views");
    golden.value("Manifest", &manifest());
    let views = manifest().trees.iter().map(|(id, tree)| (*id, tree.readable())).collect();
    golden.value(
        "Pinned",
        &Pinned { snapshot: hostile::snapshot(), cut: cut(), views, unmatched: [].into() },
    );
    let compressed = || of_json::<Compressed>(json!("zstd"));
    for attachment in [
        Attachment::Segment("blocks".into()),
        Attachment::Rows {
            view: ViewId(2),
            output: "hourly".to_owned(),
            rows: of_json(json!("zstd")),
        },
        Attachment::Conflicts { is_last: true },
        Attachment::Manifest { checkpoint_ms: Some(3), manifest: compressed() },
        Attachment::End(compressed()),
    ] {
        let name = golden.examine("OutputBatch with", &attachment);
        let batch = OutputBatch { attachment: Some(attachment), ..OutputBatch::new(cut(), 7) };
        let entry = EncodedRound::new(batch.clone(), usize::MAX).entries.remove(0);
        golden.bytes(&name, &entry);
        assert_eq!(OutputEntry::decode(&entry).unwrap().batch, batch);
    }
    golden.check();
}

#[test]
fn what_a_compaction_stores_has_its_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "compaction");
    let range = |start: u64| json!({ "start": start, "end": start + 1 });
    let part = |kind| Edge::part(kind, 2, (output(), 3));
    let holds = [
        (
            PartOf::Events,
            json!({ "Events": { "panes": range(4), "events": 6, "conflicts": 7, "retired_ms": -8, "layout": 9 } }),
        ),
        (
            PartOf::Letters,
            json!({ "Letters": { "letters": 10, "generations": range(11), "batches": range(13) } }),
        ),
        (
            PartOf::Rows,
            json!({ "Rows": { "edge": output(), "numbers": range(15), "has_views": true, "has_others": true } }),
        ),
    ];
    let compacted = Compacted {
        parts: holds
            .map(|(kind, holds)| {
                (part(kind), of_json(json!({ "until_ms": 17, "bytes": 18, "holds": holds })))
            })
            .into(),
        dropped: [part(PartOf::Rows)].into(),
        valid: [((1, -19), 20)].into(),
        archived: [(output().in_generation(2), 21)].into(),
        erased: [(Edge::past(2), 22)].into(),
        vacuumed: 23,
        has_corrections: true,
        schema_set: 24,
        reached_ms: [Some(25), Some(26)],
        retired_ms: Some(27),
        digests: [(publisher(), of_json(json!({ "batches": range(28), "hash": 30, "last": 31 })))]
            .into(),
    };
    golden.value("Compacted", &compacted);
    golden.value(
        "Holds",
        &Holds::Rows { edge: output(), numbers: 1..2, has_views: true, has_others: false },
    );
    golden.value(
        "Contents",
        &Contents { publishers: [(publisher(), ("p".to_owned(), 2..3))].into(), events: 4 },
    );
    let place = Place { edge: publisher(), batch: 2, position: 3 };
    let letter: KeptLetter = of_json(
        json!({ "place": place, "until_ms": 4, "reason": "why", "path": "/a", "raw": "{" }),
    );
    golden.value("KeptLetter", &letter);
    golden.check();

    let retired = Some(Box::new(Checkpoint { compacted, ..Checkpoint::default() }));
    let batch = OutputBatch { retired, ..OutputBatch::new(cut(), 7) };
    for limit in [20, usize::MAX] {
        let entries = EncodedRound::new(batch.clone(), limit).entries;
        let state = entries
            .iter()
            .flat_map(|entry| OutputEntry::decode(entry).unwrap().trailer.unwrap().state);
        assert_eq!(OutputBatch::decode(&Vec::from_iter(state)).unwrap(), batch);
    }
}
