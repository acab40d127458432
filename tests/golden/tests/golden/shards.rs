//! What the hosts of shards are asked, what they answer, and what sparse and carrying batches store.

use bytes::Bytes;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::{EntryKey, JobId, Rules, SlotSet};
use cortado_stream::{SchemaSet, map_carrying};
use golden::{Format, Golden};

use crate::statements::{MIDNIGHT_MS, PLAN, event};
use crate::values::publisher;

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
