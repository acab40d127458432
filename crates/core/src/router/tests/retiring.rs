//! The promises of a member to a stream's coordinator, message by message.

use cortado_protocol::entry::Source;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{EdgeCoverage, NotStored, Work};
use cortado_protocol::stream::{Floors, Publisher, Seal};
use cortado_protocol::{Coverage, Edge, EntryKey, Slot};
use cortado_stream::{Cut, OutputBatch};

use super::*;
use crate::jobs::log::job_log_entry;
use crate::{Group, StateFile};

const JOB: JobId = JobId(77);

fn publisher() -> Edge {
    Edge::publisher("p", 0)
}

fn output() -> Edge {
    Edge::output(node("b"), 1)
}

/// A batch of a publisher.
fn batch(number: u64) -> Bytes {
    let key = EntryKey { job: JOB, edge: publisher(), number };
    Entry::new(key, Source::default(), SlotSet::first(4).or(SlotSet::META), &[]).encode()
}

/// The entry that opens a generation of the publisher.
fn opening(generation: u32) -> Bytes {
    let publisher = Publisher { name: "p".into(), generation, ..Publisher::default() };
    job_log_entry(JOB, &JobEntry::Publisher(publisher)).encode()
}

/// A batch of outputs with a window that ends at a time.
fn published(number: u64, oldest_ms: i64) -> Bytes {
    let key = EntryKey { job: JOB, edge: output(), number };
    let batch = OutputBatch { oldest_ms, ..OutputBatch::new(Cut::default(), 0) };
    Entry::meta(key, batch.encode()).encode()
}

fn floors(publisher_floor: u64) -> Floors {
    let floors = vec![(output(), 1), (publisher(), publisher_floor)];
    Floors { before_ms: 20_000, checkpoint: (output(), 2), generation: 0, floors }
}

/// Everything that was to be saved is on disk; returns the file with the promises.
fn save(bench: &mut Bench) -> Bytes {
    let mut retention = Bytes::new();
    for (ticket, file, bytes) in std::mem::take(&mut bench.saves) {
        if file == StateFile::Retention {
            retention = bytes;
        }
        bench.input(Input::Saved(ticket));
    }
    retention
}

fn said(bench: &mut Bench) -> Vec<PeerMessage> {
    let sent = std::mem::take(&mut bench.sent).into_iter();
    let to_peer = sent.filter(|(to, ..)| *to == node("b")).map(|(_, message, _)| message);
    to_peer
        .filter(|message| !matches!(message, PeerMessage::Roster(_) | PeerMessage::DiskStatus(_)))
        .collect()
}

fn refusals(bench: &mut Bench) -> Vec<NotStored> {
    let refusals = bench.refusals("b");
    bench.sent.clear();
    refusals
}

#[test]
fn after_a_promise_a_member_refuses_revisions_of_old_windows_and_reports_its_batches() {
    let mut bench = Bench::new(1);
    bench.hear_with("b", 0, PeerMessage::Store, published(0, 10_000));
    bench.sent.clear();
    bench.hear_with("b", 1, PeerMessage::Store, opening(0));
    bench.sent.clear();
    bench.hear(
        "b",
        2,
        PeerMessage::Retire { job: JOB, before_ms: 20_000, generation: 3, due_ms: None },
    );
    assert!(said(&mut bench).is_empty(), "the promise is not on disk yet");
    save(&mut bench);
    let told = PeerMessage::Retiring {
        job: JOB,
        before_ms: 20_000,
        generation: 3,
        outputs: vec![(output(), 1)],
        publishers: [JobEntry::numbers_of(publisher())[0]].into_iter().collect(),
    };
    assert_eq!(said(&mut bench), [told], "what is on its way to the disk is there, too");
    // A window that ends by then gets no revision, but for copies of those that were stored before.
    bench.hear_with("b", 3, PeerMessage::Store, published(1, 20_000));
    bench.hear_with("b", 4, PeerMessage::Store, published(2, 20_001));
    bench.hear_with("b", 5, PeerMessage::Moved, published(3, 15_000));
    assert_eq!(refusals(&mut bench), [NotStored::Retired]);
    assert_eq!(bench.appends.len(), 4);
    // An earlier time takes nothing back.
    bench.hear(
        "b",
        6,
        PeerMessage::Retire { job: JOB, before_ms: 5_000, generation: 1, due_ms: None },
    );
    save(&mut bench);
    let before = |message: &PeerMessage| match message {
        PeerMessage::Retiring { before_ms, generation, .. } => Some((*before_ms, *generation)),
        _ => None,
    };
    assert_eq!(said(&mut bench).iter().find_map(before), Some((20_000, 3)));
}

#[test]
fn a_member_promises_nothing_that_is_not_due_by_its_own_clock() {
    let mut bench = Bench::new(1);
    let own_ms = bench.core.facts.wall_ms.cast_signed();
    let retire = |due_ms| PeerMessage::Retire {
        job: JOB,
        before_ms: 20_000,
        generation: 3,
        due_ms: Some(due_ms),
    };
    bench.hear("b", 0, retire(own_ms + 1));
    assert_eq!(bench.core.facts.retention.promised(JOB), None);
    bench.hear("b", 1, retire(own_ms));
    assert_eq!(bench.core.facts.retention.promised(JOB), Some(20_000));
}

/// Seed 100212981: a node that had just joined coordinated the stream, and accepted a publisher with
/// a generation whose publishers had all left. Its batches were refused, and no node noticed it.
#[test]
fn a_peer_that_fetches_the_job_log_receives_the_promises_first() {
    let mut bench = Bench::new(1);
    bench.hear_with("b", 0, PeerMessage::Store, opening(2));
    bench.sync();
    let retire = PeerMessage::Retire { job: JOB, before_ms: 20_000, generation: 3, due_ms: None };
    let freeze = PeerMessage::Freeze { job: JOB, edge: publisher(), from: 0, round: 0 };
    bench.hear("b", 1, retire.clone());
    bench.hear("b", 2, freeze.clone());
    save(&mut bench);
    said(&mut bench);
    let all = |edge| EdgeCoverage { edge, slots: SlotSet::ALL, coverage: Coverage::range(0, 9) };
    let fetch =
        |edge| PeerMessage::Fetch { job: JOB, round: 5, wanted: vec![all(edge)], urgent: true };
    bench.hear("b", 3, fetch(Edge::JOB));
    let told = said(&mut bench);
    assert_eq!(told[..2], [retire, freeze]);
    assert!(matches!(told[2..], [PeerMessage::Fetched { .. }]), "{told:?}");
    bench.hear("b", 4, fetch(publisher()));
    assert!(matches!(said(&mut bench)[..], [PeerMessage::Fetched { .. }]));
}

#[test]
fn a_publisher_that_is_over_leaves_the_ledger_and_the_job_log_for_good() {
    let mut bench = Bench::new(1);
    for (number, entry) in (0..).zip([opening(0), batch(0), batch(70), opening(1)]) {
        bench.hear_with("b", number, PeerMessage::Store, entry);
    }
    bench.sync();
    bench.sent.clear();
    let freeze = PeerMessage::Freeze { job: JOB, edge: publisher(), from: 0, round: 7 };
    bench.hear("b", 4, freeze.clone());
    save(&mut bench);
    let over = Floors { generation: 1, floors: vec![(output(), 1)], ..floors(0) };
    bench.hear("b", 5, PeerMessage::Retired { job: JOB, floors: over.clone() });
    let file = save(&mut bench);
    let [opened, sealed] = JobEntry::numbers_of(publisher());
    let of_log = |number| Group::of(&EntryKey { job: JOB, edge: Edge::JOB, number });
    let batches = [0, 64].map(|first| Group::of_stream(JOB, publisher(), first));
    let expected = [batches.to_vec(), vec![of_log(opened), of_log(sealed)]].concat();
    assert_eq!(bench.forgotten, expected);
    let next = JobEntry::numbers_of(Edge::publisher("p", 1))[0];
    let held = |core: &Core| {
        let held = core.held(JOB).into_iter();
        held.map(|part| (part.edge, part.coverage)).collect::<Vec<_>>()
    };
    let expected = vec![(Edge::JOB, Coverage::range(next, next + 1))];
    assert_eq!(held(&bench.core), expected);
    // A node that still has any of it is notified, and nothing of it comes back.
    said(&mut bench);
    for (number, entry) in (6..).zip([opening(0), batch(0)]) {
        bench.hear_with("b", number, PeerMessage::Moved, entry);
    }
    let told = said(&mut bench);
    assert!(told.contains(&PeerMessage::Retired { job: JOB, floors: over.clone() }), "{told:?}");
    let stored = |message: &&PeerMessage| matches!(message, PeerMessage::Stored { .. });
    assert_eq!(told.iter().filter(stored).count(), 2);
    assert!(bench.appends.is_empty());
    // A new batch does not count, and its publisher must know that.
    bench.hear_with("b", 8, PeerMessage::Store, batch(71));
    assert_eq!(refusals(&mut bench), [NotStored::Frozen]);
    bench.hear("b", 9, freeze);
    assert_eq!(said(&mut bench), [PeerMessage::Retired { job: JOB, floors: over }]);

    // After a restart, too: the log still has their records.
    let mut bench = Bench::alone(2);
    bench.core.restore_state(StateFile::Retention, &file).unwrap();
    for (offset, entry) in (0..).zip([opening(0), batch(0), batch(70), opening(1)]) {
        let record = RecordRef { segment: 1, offset, len: 1 };
        bench.core.restore(record, 0, &entry).unwrap();
    }
    bench.sees(&["a", "b", "c"]);
    bench.meets("b");
    assert_eq!(held(&bench.core), expected);
    assert!(bench.forgotten.contains(&of_log(opened)) && bench.forgotten.contains(&batches[1]));
}

#[test]
fn what_is_on_its_way_to_the_disk_leaves_with_its_publisher() {
    let mut bench = Bench::new(1);
    for (number, entry) in (0..).zip([opening(0), batch(0)]) {
        bench.hear_with("b", number, PeerMessage::Store, entry);
    }
    let over = Floors { generation: 1, floors: vec![(output(), 1)], ..floors(0) };
    bench.hear("b", 2, PeerMessage::Retired { job: JOB, floors: over });
    save(&mut bench);
    bench.forgotten.clear();
    bench.sync();
    assert_eq!(bench.core.held(JOB), []);
    let opened = JobEntry::numbers_of(publisher())[0];
    let opened = Group::of(&EntryKey { job: JOB, edge: Edge::JOB, number: opened });
    assert!(bench.forgotten.contains(&opened), "{:?}", bench.forgotten);
}

#[test]
fn retired_batches_go_once_that_is_on_disk_and_count_as_held() {
    let mut bench = Bench::new(1);
    for number in 0..130 {
        bench.hear_with("b", number, PeerMessage::Store, batch(number));
    }
    bench.sync();
    bench.sent.clear();
    bench.hear("b", 130, PeerMessage::Retired { job: JOB, floors: floors(100) });
    assert!(bench.forgotten.is_empty(), "not on disk yet");
    let file = save(&mut bench);
    // Of the second group some are needed.
    assert_eq!(bench.forgotten, [Group::of_stream(JOB, publisher(), 0)]);
    let held = |core: &Core| {
        let held = core.held(JOB).into_iter();
        held.map(|part| part.coverage).reduce(|mut all, part| {
            all.union(&part);
            all
        })
    };
    assert_eq!(held(&bench.core), Some(Coverage::range(100, 130)));
    // A peer that has them is notified, and one that sends them gets the answer that they are
    // there.
    let stale = EdgeCoverage {
        edge: publisher(),
        slots: SlotSet::one(Slot(0)),
        coverage: Coverage::range(90, 110),
    };
    bench.hear("b", 131, PeerMessage::Offer { job: JOB, round: 4, held: vec![stale.clone()] });
    let told = said(&mut bench);
    let retired = PeerMessage::Retired { job: JOB, floors: floors(100) };
    assert!(told.contains(&retired), "{told:?}");
    let have = |message: &PeerMessage| match message {
        PeerMessage::Have { held, .. } => Some(held.clone()),
        _ => None,
    };
    assert_eq!(told.iter().find_map(have), Some(vec![stale]));
    bench.hear_with("b", 132, PeerMessage::Store, batch(3));
    assert!(matches!(&said(&mut bench)[..], [PeerMessage::Stored { .. }]));
    assert!(bench.appends.is_empty());
    // A reader of their events learns that they are gone, and not that there are none.
    let wanted = frame::to_postcard(&(publisher(), Coverage::range(98, 102)));
    let (slots, work) = (SlotSet::one(Slot(0)), Work::Events);
    let ask = PeerMessage::Work { job: JOB, attempt: 9, slots, ends: Vec::new(), work };
    bench.hear_with("b", 133, ask, wanted);
    let lacks = said(&mut bench).into_iter().find_map(|message| match message {
        PeerMessage::Incomplete { missing, .. } => Some(missing[0].coverage.clone()),
        _ => None,
    });
    assert_eq!(lacks, Some(Coverage::range(98, 100)));

    // After a restart, too: the log still has their records.
    let mut bench = Bench::alone(2);
    bench.core.restore_state(StateFile::Retention, &file).unwrap();
    for number in 0..130 {
        let record = RecordRef { segment: 1, offset: number as u32, len: 1 };
        bench.core.restore(record, 0, &batch(number)).unwrap();
    }
    bench.sees(&["a", "b", "c"]);
    bench.meets("b");
    assert_eq!(held(&bench.core), Some(Coverage::range(100, 130)));
    assert_eq!(bench.forgotten, [Group::of_stream(JOB, publisher(), 0)]);
    bench.hear_with("b", 0, PeerMessage::Store, published(0, 20_000));
    assert_eq!(refusals(&mut bench), [NotStored::Retired], "what is gone was promised");
}

#[test]
fn after_a_promise_a_member_refuses_new_batches_of_a_publisher_that_is_to_be_sealed() {
    let mut bench = Bench::new(1);
    bench.hear_with("b", 0, PeerMessage::Store, batch(4));
    bench.sent.clear();
    let freeze = PeerMessage::Freeze { job: JOB, edge: publisher(), from: 2, round: 7 };
    bench.hear("b", 1, freeze);
    assert!(said(&mut bench).is_empty());
    let file = save(&mut bench);
    let told = said(&mut bench);
    let [PeerMessage::Frozen { round: 7, held, .. }] = &told[..] else { panic!("{told:?}") };
    assert_eq!((held.len(), &held[0].coverage), (1, &Coverage::range(4, 5)));
    bench.hear_with("b", 2, PeerMessage::Store, batch(5));
    bench.hear_with("b", 3, PeerMessage::Moved, batch(6));
    assert_eq!(refusals(&mut bench), [NotStored::Frozen]);
    assert_eq!(bench.appends.len(), 2);

    let mut bench = Bench::new(2);
    bench.core.restore_state(StateFile::Retention, &file).unwrap();
    bench.hear_with("b", 0, PeerMessage::Store, batch(5));
    assert_eq!(refusals(&mut bench), [NotStored::Frozen]);
}

/// Seed 100861666: the first batch did not count, and was retired with those that did. A node that had joined
/// after the seal told the returning publisher that the batch is durable.
#[test]
fn a_batch_that_a_seal_left_out_is_never_taken_for_durable() {
    let mut bench = Bench::new(1);
    let seal = Seal { end: 3, void: Coverage::range(0, 1) };
    let sealed = job_log_entry(JOB, &JobEntry::Seal { edge: publisher(), seal }).encode();
    for (number, entry) in (0..).zip([opening(0), sealed]) {
        bench.hear_with("b", number, PeerMessage::Moved, entry);
    }
    bench.hear_with("b", 2, PeerMessage::Moved, batch(2));
    bench.sync();
    let there = |bench: &Bench| {
        let there = bench.core.facts.coverage((JOB, publisher()), 0, None);
        (there.floor, there.batches.iter().map(|(number, _)| *number).collect::<Vec<_>>())
    };
    assert_eq!(there(&bench), (0, vec![2]));
    said(&mut bench);
    // It is a copy, and its sender may wait until there are enough of them.
    bench.hear_with("b", 3, PeerMessage::Moved, batch(0));
    bench.sync();
    let stored = |message: &PeerMessage| matches!(message, PeerMessage::Stored { .. });
    assert!(!said(&mut bench).iter().any(stored));
    assert_eq!(there(&bench), (0, vec![2]));
    bench.hear("b", 4, PeerMessage::Retired { job: JOB, floors: floors(2) });
    save(&mut bench);
    assert_eq!(there(&bench), (0, vec![2]));
    said(&mut bench);
    bench.hear_with("b", 5, PeerMessage::Store, batch(0));
    assert_eq!(refusals(&mut bench), [NotStored::Frozen]);
}
