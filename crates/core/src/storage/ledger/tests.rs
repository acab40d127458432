//! The ledger alone: when it answers, and what it counts as held.

use cortado_protocol::entry::Source;
use cortado_protocol::expiry::Reason;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, LogId, Slot};

use super::*;
use crate::outbox::Out;
use crate::testing::{config, node};

const JOB: JobId = JobId(1);

fn proof() -> Forgotten {
    let (by, reason) = (node("a"), Reason::Expired);
    Forgotten { by, number: 1, accepted: vec![by], known: 1, min_copies: 1, reason }
}

struct Bench {
    ledger: Ledger,
    out: Outbox,
    config: Config,
}

impl Bench {
    fn new() -> Self {
        Self { ledger: Ledger::default(), out: Outbox::new(1), config: config("a", 1) }
    }

    /// A peer wants these slots of the only batch stored, with deltas of one content.
    fn store(&mut self, slots: &[u8], content: &'static [u8], moved: bool) -> bool {
        self.store_of(JOB, slots, content, moved)
    }

    /// The same of any job.
    fn store_of(&mut self, job: JobId, slots: &[u8], content: &'static [u8], moved: bool) -> bool {
        let slots: SlotSet = slots.iter().map(|slot| Slot(*slot)).collect();
        let deltas: Vec<_> = slots.iter().map(|slot| (slot, Bytes::from_static(content))).collect();
        let key = EntryKey { job, edge: Edge::table(0), number: 0 };
        let entry = Entry::new(key, Source::default(), slots, &deltas);
        let (from, bytes) = (node("b"), entry.encode());
        let offered = Offered { from, entry, bytes, moved, unanswered: false, is_inline: false };
        self.ledger.store(&self.config, &mut self.out, offered) == Taken::New
    }

    /// Tickets of appends, and what is said to the peer.
    fn said(&mut self) -> (Vec<u64>, Vec<PeerMessage>) {
        let (mut appends, mut messages) = (Vec::new(), Vec::new());
        for out in std::iter::from_fn(|| self.out.next()) {
            match out {
                Out::Effect(Effect::Append { ticket, .. }) => appends.push(ticket),
                Out::Send(_, message, _) => messages.push(message),
                _ => {}
            }
        }
        (appends, messages)
    }

    fn sync(&mut self, ticket: u64) -> usize {
        let record = RecordRef { segment: 1, offset: ticket as u32, len: 1 };
        self.ledger.appended(&self.config, &mut self.out, &[(ticket, record)]).len()
    }
}

fn stored(messages: &[PeerMessage]) -> usize {
    messages.iter().filter(|message| matches!(message, PeerMessage::Stored { .. })).count()
}

#[test]
fn an_entry_is_answered_after_its_sync_and_a_known_one_at_once() {
    let mut bench = Bench::new();
    assert!(bench.store(&[0, 1], b"x", false));
    let (appends, messages) = bench.said();
    assert_eq!((appends.len(), stored(&messages)), (1, 0));
    assert!(!bench.store(&[0], b"x", false), "it is on its way");
    assert_eq!(bench.said(), (vec![], vec![]));
    assert!(bench.ledger.awaits(JOB));
    assert_eq!(bench.sync(appends[0]), 1);
    let (_, messages) = bench.said();
    let PeerMessage::Stored { log, entries } = &messages[0] else { panic!("{messages:?}") };
    assert_eq!((messages.len(), *log, entries.len()), (1, LogId(1), 2), "both are told, at once");
    assert!(!bench.ledger.awaits(JOB));
    assert!(!bench.store(&[1], b"x", false));
    assert_eq!(stored(&bench.said().1), 1);
}

#[test]
fn of_an_entry_that_is_held_in_part_only_the_rest_is_written() {
    let mut bench = Bench::new();
    bench.store(&[0], b"x", false);
    let first = bench.said().0;
    assert!(bench.store(&[0, 1], b"x", true));
    let second = bench.said().0;
    let edge = bench.ledger.edge(JOB, Edge::table(0)).unwrap();
    assert_eq!(edge.slots(0, false).len(), 2);
    bench.sync(second[0]);
    assert_eq!(stored(&bench.said().1), 0, "the first part may still be lost");
    bench.sync(first[0]);
    assert_eq!(stored(&bench.said().1), 1);
}

#[test]
fn another_content_under_the_same_number_is_kept_for_inspection_and_never_counted() {
    let mut bench = Bench::new();
    bench.store(&[0], b"x", false);
    bench.said();
    assert!(!bench.store(&[0], b"y", false));
    let (appends, messages) = bench.said();
    assert_eq!(appends.len(), 1);
    assert!(matches!(&messages[..], [PeerMessage::NotStored { reason: NotStored::Conflict, .. }]));
    assert_eq!(bench.sync(appends[0]), 0);
}

#[test]
fn an_entry_that_the_disk_refused_is_not_held_and_all_senders_get_a_refusal() {
    let mut bench = Bench::new();
    bench.store(&[0], b"x", false);
    bench.store(&[0], b"x", false);
    let ticket = bench.said().0[0];
    assert!(bench.ledger.refused(&mut bench.out, ticket).is_some());
    let refused = bench.said().1;
    assert_eq!(refused.len(), 2);
    assert!(bench.ledger.edge(JOB, Edge::table(0)).unwrap().all_slots().is_empty());
    assert!(bench.store(&[0], b"x", false), "it is new again");
}

#[test]
fn a_record_of_a_job_that_was_forgotten_meanwhile_is_not_indexed() {
    let mut bench = Bench::new();
    bench.store(&[0], b"x", false);
    let ticket = bench.said().0[0];
    bench.ledger.forget(JOB, proof());
    assert_eq!(bench.sync(ticket), 0);
    assert_eq!(bench.said(), (vec![], vec![]));
    assert!(bench.ledger.job(JOB).is_none());
}

#[test]
fn the_oldest_tombstones_are_dropped() {
    let mut ledger = Ledger::default();
    for ms in 0..TOMBSTONES as u64 + 10 {
        assert!(ledger.forget(JobId::v7(ms, 0), proof()));
    }
    assert!(!ledger.is_forgotten(JobId::v7(9, 0)));
    assert!(ledger.is_forgotten(JobId::v7(10, 0)));
    assert_eq!(ledger.tombstones().count(), TOMBSTONES);
}

#[test]
fn tombstones_of_ids_without_a_time_have_their_own_limit_and_the_newest_stays() {
    let mut ledger = Ledger::default();
    let dated = JobId::v7(1, 0);
    ledger.forget(dated, proof());
    let first = u128::MAX / 2 - 100_000;
    let counted = (first..first + UNDATED_TOMBSTONES as u128 + 10).map(JobId);
    for job in counted.chain([JobId(1)]) {
        assert!(ledger.forget(job, proof()));
        assert!(ledger.is_forgotten(job));
    }
    assert!(ledger.is_forgotten(dated));
    assert!(!ledger.is_forgotten(JobId(first + 10)));
    assert!(ledger.is_forgotten(JobId(first + 11)));
    assert_eq!(ledger.tombstones().count(), UNDATED_TOMBSTONES + 1);
}

#[test]
fn a_start_gets_the_whole_of_a_jobs_own_entries_also_of_contradicting_ones() {
    let mut bench = Bench::new();
    for (content, edge, whole) in [
        (&b"x"[..], Edge::JOB, true),
        (b"y", Edge::JOB, true),
        (b"x", Edge::RESULT, false),
        (b"y", Edge::RESULT, false),
    ] {
        let key = EntryKey { job: JOB, edge, number: 1 };
        let entry = Entry::meta(key, Bytes::from_static(content));
        let (from, bytes) = (node("b"), entry.encode());
        let offered =
            Offered { from, entry, bytes, moved: false, unanswered: true, is_inline: false };
        bench.ledger.store(&bench.config, &mut bench.out, offered);
        let append = std::iter::from_fn(|| bench.out.next()).find_map(|out| match out {
            Out::Effect(Effect::Append { bytes, head, .. }) => Some((bytes.len(), head)),
            _ => None,
        });
        let (bytes, head) = append.expect("it is logged");
        assert_eq!(head == bytes, whole, "{edge:?}");
    }
}

/// Why entries were refused since the last call.
fn refused(bench: &mut Bench) -> Vec<NotStored> {
    let reasons = bench.said().1.into_iter().map(|message| match message {
        PeerMessage::NotStored { reason, .. } => reason,
        other => panic!("{other:?}"),
    });
    reasons.collect()
}

#[test]
fn while_bytes_wait_for_the_disk_only_what_is_new_in_the_cluster_is_refused() {
    let mut bench = Bench::new();
    bench.config.memory.appends = 0;
    assert!(bench.store(&[0], b"x", false));
    let ticket = bench.said().0[0];
    assert!(!bench.store(&[1], b"x", false));
    assert_eq!(refused(&mut bench), [NotStored::Behind(0)]);
    assert!(bench.store(&[1], b"x", true), "a copy is made all the same");
    bench.said();
    bench.sync(ticket);
    assert!(bench.store(&[2], b"x", false));
}

#[test]
fn a_full_index_takes_small_parts_of_tables_at_once() {
    let mut bench = Bench::new();
    bench.config.memory.index = 0;
    assert!(bench.store(&[0], b"x", false));
    bench.ledger.measure(Duration::from_secs(1));
    for random in 1..4 {
        let part = PartId { random, ..PartId::default() }.with(PartKind::Rows);
        assert!(bench.store_of(part, &[0], b"x", false));
    }
}

#[test]
fn a_full_index_takes_only_the_batches_of_the_first_job_until_that_is_done() {
    let mut bench = Bench::new();
    let [first, second, third] = [1, 2, 3].map(JobId);
    bench.config.memory.index = 0;
    assert!(bench.store_of(second, &[0], b"x", false) && bench.store_of(third, &[0], b"x", false));
    bench.said();
    bench.ledger.measure(Duration::from_secs(1));
    assert!(bench.ledger.bytes().0 > 40);
    assert!(bench.store_of(second, &[1], b"x", false), "else no upload would end");
    assert!(!bench.store_of(third, &[1], b"x", false));
    assert_eq!(refused(&mut bench), [NotStored::Crowded(0)]);
    assert!(
        !bench.store_of(third, &[0], b"x", false),
        "it is known, and answered when it is durable"
    );
    assert_eq!(refused(&mut bench), []);
    assert!(bench.store_of(third, &[2], b"x", true), "a copy is made all the same");
    // One that is earlier in the order.
    assert!(bench.store_of(first, &[0], b"x", false) && !bench.store_of(second, &[2], b"x", false));
    // It is done, and the next one sends nothing any more.
    bench.ledger.complete(&mut bench.out, first);
    assert!(bench.store_of(second, &[2], b"x", false));
    bench.ledger.measure(Duration::from_secs(1) + PRESSES_FOR);
    assert!(bench.store_of(third, &[1], b"x", false));
    // There is room again.
    bench.config.memory.index = 1 << 20;
    assert!(bench.store_of(second, &[3], b"x", false) && bench.store_of(third, &[3], b"x", false));
    bench.ledger.measure(Duration::from_secs(2) + PRESSES_FOR);
    assert!(bench.ledger.bytes().0 > 40);
    for job in [first, second, third] {
        bench.ledger.forget(job, proof());
    }
    assert_eq!(bench.ledger.bytes().0, 0);
}

/// Seed 128099767: the damaged record hid its replacement, and the only other copy was lost.
#[test]
fn after_a_start_a_refilled_copy_is_used_instead_of_the_damaged_record() {
    let key = |number| EntryKey { job: JOB, edge: Edge::table(0), number };
    let head = |number, slots, content| {
        let deltas = [(Slot(0), Bytes::from_static(b"delta"))];
        Entry::new(key(number), Source { content, ..Source::default() }, slots, &deltas).head
    };
    let record = |offset| RecordRef { segment: 1, offset, len: 9 };
    let (all, refilled) = (SlotSet::first(3), SlotSet::first(2));
    let mut ledger = Ledger::default();
    ledger.restore(&head(0, all, 7), record(10));
    ledger.restore(&head(1, all, 8), record(20));
    ledger.restore(&head(1, refilled, 8), record(30));
    // A record that contradicts the others is never used.
    assert_eq!(ledger.restore(&head(1, refilled, 9), record(40)), Restored::Conflict);
    ledger.unreadable(&[(key(1), record(20), all)]);
    let wanted = EdgeCoverage { edge: Edge::table(0), slots: all, coverage: Coverage::range(0, 2) };
    let held: Vec<_> = ledger.edge(JOB, wanted.edge).unwrap().wanted(&wanted).collect();
    assert_eq!(held, [(0, record(10), all), (1, record(30), refilled)]);
}
