//! The tails of messages, except entries: those are payloads of the log.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_core::task::{Task, TaskOutput};
use cortado_engine::MemoryScratch;
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::stream::{Row, StoredEvent};
use cortado_protocol::{Coverage, Slot, SlotSet};
use cortado_stream::{Cut, SlotIds, Worker, parse_time};
use cortado_windows::{IdSpan, Known, Wanted, WantedWindow, fold_windows, publish};
use golden::{Format, Golden};

use crate::corpus::{ALL_SLOTS, Corpus, SLOTS};
use crate::job::Log;
use crate::values::{cut, output, publisher, schemas, spec};

#[test]
fn every_tail_has_its_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "tails");
    let batches = (publisher(), Coverage::range(1, 3));
    let keys: Vec<(Slot, Vec<Vec<u8>>)> = vec![(Slot(1), vec![vec![2, 200], Vec::new()])];
    golden.value("Work Lookup", &keys);
    golden.value("Work Complete and Events", &batches);
    let window = WantedWindow {
        key: (1, 5_000),
        batches: vec![batches.clone()],
        valid: 4,
        before: Some(cut()),
    };
    let near = vec![IdSpan { start_ms: -60_000, batches: vec![batches] }];
    golden.value("Work Windows", &Wanted { windows: vec![window], near });
    golden.value("JobIs", &(spec(), vec![(2_u32, schemas())]));
    golden.value("Rows", &vec![Row { edge: output(), batch: 2, row: 3, json: "{}".to_owned() }]);
    let (id, raw) = ("e1".to_owned(), Bytes::from("{}"));
    let events = vec![StoredEvent {
        terms: Default::default(),
        batch: 1,
        position: 2,
        at_ms: -3,
        id,
        content: 4,
        raw,
    }];
    golden.value("stored events", &events);
    golden.value("Events", &vec![to_postcard(&events)]);
    golden.check();
}

#[test]
fn the_outputs_of_slots_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "slots");
    let corpus = Corpus::under(1);
    let log = log_of_events(&corpus);
    windows(&mut golden, &corpus, &log);
    events(&mut golden, &log);
    golden.check();
}

/// The second batch repeats an event, contradicts one, and has an id of another window.
fn log_of_events(corpus: &Corpus) -> Log {
    let event = |id, second, level| {
        format!(
            r#"{{"id":"{id}","at":"2024-01-01T00:00:{second}Z","kind":"any","key":"k","body":{{}},"level":"{level}"}}"#
        )
    };
    let batches = [
        [("a", "01", "low"), ("b", "02", "low"), ("c", "11", "high"), ("d", "03", "high")],
        [("a", "01", "low"), ("b", "02", "high"), ("c", "04", "high"), ("e", "12", "low")],
    ];
    let mut log = Log::default();
    for (number, events) in (0..).zip(batches) {
        let lines = events.map(|(id, second, level)| event(id, second, level)).join("\n");
        log.add(publisher(), number, &corpus.map_events(lines.as_bytes()).expect("few events"));
    }
    log
}

/// Both windows are revised: they were published with the first batch.
fn windows(golden: &mut Golden, corpus: &Corpus, log: &Log) {
    let (plan, start_ms) = (&corpus.stream, parse_time("2024-01-01T00:00:00Z").expect("a time"));
    let batches = vec![(publisher(), Coverage::range(0, 2))];
    let cut = |batches| Cut::from_iter([(publisher(), batches)]);
    let window = |(start_ms, valid)| {
        let (batches, before) = (batches.clone(), Some(cut(1)));
        WantedWindow { key: (0, start_ms), batches, valid, before }
    };
    let span = |start_ms| IdSpan { start_ms, batches: batches.clone() };
    let near = plan.id_spans(start_ms..start_ms + 20_000).map(span).collect();
    let windows = [(start_ms, 6), (start_ms + 10_000, 2)].map(window).into();
    let wanted = Wanted { windows, near };
    let part = |slot| fold(corpus, &wanted, slot, log);
    let parts: Vec<_> = SlotSet::first(SLOTS).iter().map(part).collect();
    for (slot, part) in &parts {
        golden.bytes(&format!("windows, slot {}", slot.0), part);
    }
    publish(plan, &cut(2), &wanted, &parts, (&[], &Known::default())).expect("it reads them");
}

fn fold(corpus: &Corpus, wanted: &Wanted, slot: Slot, log: &Log) -> (Slot, Bytes) {
    let deltas = log.deltas(slot).into_iter().map(|(batch, delta)| (batch, vec![(slot, delta)]));
    let (deltas, mut ids, disk) =
        (BTreeMap::from_iter(deltas), SlotIds::default(), MemoryScratch::new(0));
    let worker = Worker::new(SlotSet::one(slot), &deltas, &mut ids, &disk);
    fold_windows(&corpus.stream, wanted, worker).expect("deltas").remove(0)
}

fn events(golden: &mut Golden, log: &Log) {
    let task =
        Task::ReadEvents { before_ms: None, slots: ALL_SLOTS, entries: log.all(), memory: 1 << 30 };
    let TaskOutput::Outputs(parts) = log.execute(task) else { panic!("no events are read") };
    let parts = parts.outputs;
    for (slot, part) in &parts {
        golden.bytes(&format!("events, slot {}", slot.0), part);
    }
    let count =
        |(_, part): &(Slot, Bytes)| from_postcard::<Vec<StoredEvent>>(part).map(|all| all.len());
    assert_eq!(parts[..SLOTS].iter().map(count).sum::<Result<usize, _>>(), Ok(8));
}
