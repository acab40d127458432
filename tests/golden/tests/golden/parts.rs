//! The blocks into which a compaction packs events. Compressed bytes may change with zstd, so today's block is
//! compared with that of the release by what both give.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::MemoryScratch;
use cortado_engine::view::EventChunk;
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::stream::{LetterFilter, Place};
use cortado_protocol::view::{ALL_TIMES, BatchSet};
use cortado_protocol::{Coverage, Edge, SlotSet};
use cortado_stream::compaction::PartTerms;
use cortado_stream::{
    Cut, Scan, SlotIds, Worker, events_of_part, layout_of, scan_slot, without_columns,
};
use cortado_views::{FoldRequest, Scope, fold_views};
use golden::{Format, Golden};

use crate::statements::{MIDNIGHT_MS, PLAN, corrections, event, map};

/// A slot's answer to [`Scope::Compact`]: its blocks, the events read, the outdated parts, the erased conflicts.
type Answer = (Vec<(i64, Bytes, Described)>, u64, Vec<Edge>, Vec<Place>);
/// A block's times, its numbers of events, sent bytes and conflicts, and its batches.
type Described = ((i64, i64), u64, u64, u64, BTreeMap<Edge, Range<u64>>);

/// Compacts events that count, a copy, two conflicts of which one is erased, an update and a deletion.
fn compact() -> Answer {
    let events = [
        event("a", 1, "1.25"),
        event("b", 2, "2"),
        event("c", 3, "3"),
        event("d", 4, "null"),
        event("a", 1, "1.25"),
        event("a", 5, "5"),
        event("d", 6, "666"),
    ];
    let mut deltas = BTreeMap::new();
    let (mut batches, mut ends) = (BatchSet::new(), Vec::new());
    for (publisher, number, payload) in
        [("p".to_owned(), 0, events.join("\n").into()), (Edge::sql_publisher(0), 1, corrections())]
    {
        let edge = Edge::publisher(&publisher, 1);
        deltas.insert((edge, number), vec![map(&publisher, number, &payload).deltas.remove(0)]);
        batches.insert(edge, Coverage::range(number, number + 1));
        ends.push((edge, number + 1));
    }
    let terms = PartTerms {
        retired_ms: MIDNIGHT_MS,
        erased_ms: MIDNIGHT_MS,
        kept_ms: MIDNIGHT_MS,
        step_ms: Some(86_400_000),
        block_bytes: 1 << 20,
        letters: LetterFilter { ids: Vec::new(), text: Some("666".into()) },
    };
    let request = FoldRequest {
        cut: Cut::from_iter(ends),
        near: batches.clone(),
        epochs: Default::default(),
        batches,
        scope: Scope::Compact(terms),
        schema_set: 0,
        views: Vec::new(),
    };
    let (mut ids, disk) = (SlotIds::default(), MemoryScratch::new(0));
    let worker = Worker::new(SlotSet::first(1), &deltas, &mut ids, &disk);
    let answers = fold_views(&PLAN, PLAN.columns(), &[], &request, worker).expect("whole batches");
    from_postcard(&answers[0].1).expect("the answer has its released form")
}

#[test]
fn a_compaction_makes_a_block_with_the_events_and_the_columns_of_the_released_one() {
    let mut golden = Golden::new(Format::Payloads, "parts");
    let (mut blocks, read, outdated, erased) = compact();
    let (step, block, described) = blocks.remove(0);
    golden.bytes("answer of the slot", &to_postcard(&(step, described, read, outdated, erased)));
    let released = Bytes::from(Golden::new(Format::Payloads, "read-parts").released("block"));
    assert_eq!(scanned(&block), scanned(&released));
    let sent = without_columns(block.clone()).unwrap();
    assert!(sent.len() < block.len());
    for block in [block, sent] {
        assert_eq!(events_of_part(&block).unwrap(), events_of_part(&released).unwrap());
    }
    // These describe the released block.
    for section in ["head", "columns and keys", "identity of the events", "terms and origins"] {
        golden.released(section);
    }
    golden.text("layout", layout_of(&PLAN, PLAN.columns()));
    golden.check();
}

#[test]
fn a_released_block_gives_its_events_and_its_columns() {
    let mut golden = Golden::new(Format::Payloads, "read-parts");
    let block = Bytes::from(golden.released("block"));
    let events = events_of_part(&block).unwrap().into_values().flatten();
    let mut lines = Vec::from_iter(events.map(|event| (event.at_ms - MIDNIGHT_MS, event.raw)));
    lines.sort();
    let erased = |second: i64| (1_000 * second, Bytes::new());
    let kept = |id, second: i64, fee| (1_000 * second, event(id, second, fee).into());
    let expected = [
        kept("a", 1, "1.25"),
        kept("a", 1, "1.25"),
        erased(2),
        kept("b", 2, "20"),
        erased(3),
        erased(3),
        kept("d", 4, "null"),
        kept("a", 5, "5"),
        erased(6),
    ];
    assert_eq!(lines, expected);

    let expected = "event-a|2024-01-01 00:00:01|acme|1.25|event-b|2024-01-01 00:00:02|acme|20.00|\
                    event-d|2024-01-01 00:00:04|acme||";
    assert_eq!(scanned(&block), expected);
    golden.check();
}

/// The values of the events that count.
fn scanned(block: &[u8]) -> String {
    let (wanted, mut rows) = (PLAN.columns().typed(), Vec::new());
    let read = |range: Range<usize>| block.get(range).map(Bytes::copy_from_slice);
    let scan = Scan {
        epochs: &Default::default(),
        columns: PLAN.columns(),
        wanted: &wanted,
        horizon_ms: PLAN.horizon_ms(),
        times: &ALL_TIMES,
        memory: 1 << 20,
        scratch: &MemoryScratch::new(0),
        blocks: &|visit| visit((Edge::publisher("p", 1), 0), &read),
    };
    let mut emit = |events: EventChunk| {
        let chunk = events.pick(&wanted)?;
        for row in 0..chunk.rows {
            for (vector, column) in chunk.vectors.iter().zip(&wanted) {
                vector.write(row, column.ty, &mut rows);
                rows.push(b'|');
            }
        }
        Ok(())
    };
    scan_slot(scan, &|_| Ok(()), &mut emit).unwrap();
    String::from_utf8(rows).unwrap()
}
