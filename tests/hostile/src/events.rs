//! Events that publishers send, schemas and plans of streams that users write, and what nodes make
//! of them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_engine::MemoryScratch;
use cortado_protocol::stream::{Cursor, Place, SchemaFile, StreamHeader};
use cortado_protocol::{Coverage, META_SLOT, Rules, Slot, SlotSet};
use cortado_stream::{
    Cut, EVENTS, EVENTS_SCHEMAS, OutputBatch, OutputRow, Recount, RowAt, SchemaSet, SlotIds,
    StreamPlan, Summary, WindowCount, Worker, delta_identity, map_events, stored_events,
};
use cortado_windows::{IdSpan, Known, Made, Span, Wanted, WantedWindow, fold_windows, publish};

const SLOTS: usize = 2;

pub(crate) fn header() -> StreamHeader {
    StreamHeader {
        publisher: "p".to_owned(),
        generation: 0,
        schema_set: 0,
        low_watermark_ms: 0,
        sent_at_ms: 1_800_000_000_000,
        last: false,
    }
}

fn plan() -> (StreamPlan, SchemaSet) {
    let plan = StreamPlan::parse(EVENTS).unwrap();
    let file = |(name, text): (&str, &str)| SchemaFile { name: name.into(), text: text.into() };
    let schemas = SchemaSet::compile(&plan, &EVENTS_SCHEMAS.map(file), Rules::NEWEST).unwrap();
    (plan, schemas)
}

/// Each line of a batch is counted, or is a dead letter with a reason. No bytes break a decoder.
pub fn check(bytes: &[u8]) {
    let (plan, schemas) = plan();
    as_events(&plan, &schemas, bytes);
    as_delta(&plan, bytes);
    if let Ok(text) = std::str::from_utf8(bytes) {
        if let Err(error) = StreamPlan::parse(text) {
            assert!(!error.message.is_empty());
        }
        let file = SchemaFile { name: "envelope.json".to_owned(), text: text.to_owned() };
        let _ = SchemaSet::compile(&plan, &[file], Rules::NEWEST);
        if let Some(cursor) = Cursor::from_text(text) {
            assert_eq!(Cursor::from_text(&cursor.to_text()), Some(cursor));
        }
        if let Some(place) = Place::from_text(text) {
            assert_eq!(Place::from_text(&place.to_text()), Some(place));
        }
    }
}

fn as_events(plan: &StreamPlan, schemas: &SchemaSet, bytes: &[u8]) {
    let Ok(mapped) = map_events(plan, schemas, SLOTS, &header(), 0, bytes) else { return };
    let delta_of =
        |slot| mapped.deltas.iter().find(|(other, _)| *other == slot).map(|(_, delta)| delta);
    let summary = Summary::decode(delta_of(META_SLOT).unwrap()).unwrap();
    assert_eq!(u64::from(summary.received), u64::from(summary.valid) + summary.dead.count() as u64);
    assert!(summary.dead.clone().explain(schemas).iter().all(|letter| !letter.reason.is_empty()));
    let (edge, batches) = (header().edge(), Coverage::range(0, 1));
    let window = |count: &WindowCount| {
        let (key, valid) = (count.key, u64::from(count.events));
        WantedWindow { key, batches: vec![(edge, batches.clone())], valid, before: None }
    };
    let windows = summary.windows.iter();
    let spans = windows.clone().flat_map(|count| plan.id_spans(count.key.1..count.key.1 + 1));
    let span = |start_ms| IdSpan { start_ms, batches: vec![(edge, batches.clone())] };
    let near = spans.collect::<BTreeSet<_>>().into_iter().map(span).collect();
    let wanted = Wanted { windows: windows.map(window).collect(), near, ..Wanted::default() };
    let parts = fold(plan, &wanted, mapped.deltas.clone()).unwrap();
    let cut: Cut = [(edge, 1)].into_iter().collect();
    let keys = wanted.windows.iter().flat_map(|window| plan.spans_of(window.key));
    let keys: BTreeSet<_> = keys.collect();
    let span = |key| Span { key, windows: 1, ..Span::default() };
    let known = Known { spans: keys.into_iter().map(span).collect(), ..Known::default() };
    let made = publish(plan, &cut, &wanted, &parts, (&[], &known)).unwrap();
    let Made::Batch(batch) = made else { panic!("all windows are in the round") };
    assert_eq!(OutputBatch::decode(&batch.encode()).unwrap(), batch);

    // A second count, from the events as they are kept, finds the same.
    let mut recount = Recount::new(plan, i64::MIN..i64::MAX);
    let mut kept = 0;
    for slot in (0..SLOTS as u8).map(Slot) {
        for event in stored_events(0, delta_of(slot).unwrap_or(&Bytes::new())).unwrap() {
            recount.add(edge, &event).unwrap();
            kept += 1;
        }
    }
    assert_eq!(kept, summary.valid);
    let row = |row: &OutputRow| {
        let (output, cut) = (row.output.clone(), cut.clone());
        RowAt { output, row: serde_json::from_str(&row.json).unwrap(), cut }
    };
    let rows: Vec<_> = batch.rows.iter().map(row).collect();
    let compared = recount.finish().compare(&rows);
    assert_eq!((compared.open, compared.differences), (0, Vec::new()));
}

/// Folds the first batch.
fn fold(
    plan: &StreamPlan,
    wanted: &Wanted,
    deltas: Vec<(Slot, Bytes)>,
) -> Option<Vec<(Slot, Bytes)>> {
    let batches = BTreeMap::from([((header().edge(), 0), deltas)]);
    let (mut ids, disk) = (SlotIds::default(), MemoryScratch::new(0));
    fold_windows(plan, wanted, Worker::new(SlotSet::first(SLOTS), &batches, &mut ids, &disk)).ok()
}

fn as_delta(plan: &StreamPlan, bytes: &[u8]) {
    let edge = header().edge();
    let batches = vec![(edge, Coverage::range(0, 1))];
    let window = WantedWindow { key: (0, 0), batches, valid: 0, before: None };
    let wanted = Wanted { windows: vec![window], ..Wanted::default() };
    let _ = fold(plan, &wanted, vec![(Slot(0), Bytes::copy_from_slice(bytes))]);
    let _ = delta_identity(bytes);
    let _ = stored_events(0, bytes);
    let _ = Summary::decode(bytes);
    let _ = OutputBatch::decode(bytes);
}

const EVENT: &str = r#"{"event_id":"01890a5d-ac96-774b-bcce-b302099a8057","timestamp":"2026-01-01T11:59:58Z","region":"norte","source":"security.incident","schema_version":"1.0","payload":{"crime_type":"theft","severity":"low","location":{"latitude":1.5,"longitude":-2},"reported_by":"x"}}"#;

/// A batch with a copy, a contradiction and a line that is no event, its delta, the plan, a schema, a cursor.
pub fn samples() -> Vec<Vec<u8>> {
    let (plan, schemas) = plan();
    let later = EVENT.replace("11:59:58", "12:01:58");
    let batch = format!("{later}\n{EVENT}\n{{\n{EVENT}\r\n");
    let mapped = map_events(&plan, &schemas, 1, &header(), 0, batch.as_bytes()).unwrap();
    let mut all = vec![batch.into_bytes(), EVENTS.as_bytes().to_vec()];
    all.extend(mapped.deltas.iter().map(|(_, delta)| delta.to_vec()));
    all.extend(EVENTS_SCHEMAS.iter().map(|(_, text)| text.as_bytes().to_vec()));
    all.push(b"4000000000000001.2.3".to_vec());
    all
}
