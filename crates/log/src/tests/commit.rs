//! The committing thread.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;

use super::{open, payload, prefix};
use crate::{Append, Committed, Committer, MemStorage, SyncError};

fn request(number: u64) -> Append<u64> {
    let payload = vec![Bytes::from(payload(number))];
    Append { kind: 1, group: 1, wall_ms: 0, payload, reserved: false, tag: number }
}

#[test]
fn everything_queued_is_reported_once_in_order_and_durable() {
    let storage = Arc::new(MemStorage::new());
    let (log, ..) = open(&storage);
    let (done, reports) = mpsc::channel();
    let committer = Committer::spawn(log, 256, move |report| done.send(report).unwrap()).unwrap();
    let queue = committer.queue();
    (1..=200).for_each(|number| queue.try_append(request(number)).unwrap());
    queue
        .try_append(Append { payload: vec![Bytes::from(vec![0; 17 << 20])], ..request(0) })
        .unwrap();
    queue.try_forget(77).unwrap();
    drop(queue);
    let log = committer.close().unwrap();
    assert_eq!(log.synced_sequence(), 200);
    let reports: Vec<_> = reports.iter().collect();
    assert_eq!(reports.len(), 201);
    for (number, report) in (1..=200).zip(&reports) {
        let Committed::Stored { tag, record } = report else { panic!("{report:?}") };
        assert_eq!(*tag, number);
        assert_eq!(log.reader().read(*record).unwrap().1, payload(number));
    }
    assert!(matches!(reports[200], Committed::Refused { tag: 0, .. }));
    let crashed = Arc::new(storage.crash(|_| crate::Fate::Lost));
    assert_eq!(open(&crashed).2, prefix(200));
}

#[test]
fn a_group_costs_one_sync() {
    let storage = Arc::new(MemStorage::new());
    let (log, ..) = open(&storage);
    let (entered, wait) = mpsc::channel();
    let (release, held) = mpsc::channel::<()>();
    let committer = Committer::spawn(log, 16, move |_| {
        entered.send(()).unwrap();
        held.recv().unwrap();
    })
    .unwrap();
    let queue = committer.queue();
    queue.try_append(request(1)).unwrap();
    // The thread is held in its first report while four more gather.
    wait.recv().unwrap();
    let before = storage.syncs();
    (2..=5).for_each(|number| queue.try_append(request(number)).unwrap());
    assert_eq!(queue.load(), (4, 16));
    (0..5).for_each(|_| release.send(()).unwrap());
    drop(queue);
    let log = committer.close().unwrap();
    let rotations = u64::from(log.segments().count() > 1) * 2;
    assert!(storage.syncs() - before <= 1 + rotations);
}

#[test]
fn a_failed_sync_is_the_last_report() {
    let storage = Arc::new(MemStorage::new());
    let (log, ..) = open(&storage);
    let (done, reports) = mpsc::channel();
    let committer = Committer::spawn(log, 4, move |report| done.send(report).unwrap()).unwrap();
    let queue = committer.queue();
    storage.fail_syncs(1);
    queue.try_append(request(1)).unwrap();
    let reports: Vec<_> = reports.iter().collect();
    assert!(matches!(reports[..], [Committed::Poisoned(_)]), "{reports:?}");
    // The thread is gone: the queue says so .
    assert!(!queue.try_append(request(2)).unwrap_err().full);
}

#[test]
fn the_last_report_has_the_cause_of_a_failed_append() {
    let storage = Arc::new(MemStorage::new());
    let (log, ..) = open(&storage);
    let (done, reports) = mpsc::channel();
    let committer = Committer::spawn(log, 4, move |report| done.send(report).unwrap()).unwrap();
    storage.fail_syncs(1);
    // The record needs a new segment, which can't be made.
    let payload = vec![Bytes::from(vec![1; 1 << 20])];
    committer.queue().try_append(Append { payload, ..request(1) }).unwrap();
    let reports: Vec<_> = reports.iter().collect();
    assert!(matches!(reports[..], [Committed::Poisoned(SyncError::Append(_))]), "{reports:?}");
}

#[test]
fn what_is_forgotten_next_is_not_copied_first() {
    let storage = Arc::new(MemStorage::new());
    let (log, ..) = open(&storage);
    let (done, reports) = mpsc::channel();
    let (release, held) = mpsc::channel::<()>();
    let committer = Committer::spawn(log, 256, move |report| {
        let is_last = matches!(report, Committed::Stored { tag: 200, .. });
        done.send(report).unwrap();
        if is_last {
            held.recv().unwrap();
        }
    })
    .unwrap();
    let queue = committer.queue();
    // A little of group 2 stands among many records of group 1.
    queue.try_append(Append { group: 2, ..request(0) }).unwrap();
    (1..=200).for_each(|number| queue.try_append(request(number)).unwrap());
    while !matches!(reports.recv().unwrap(), Committed::Stored { tag: 200, .. }) {}
    (1..=2).for_each(|group| queue.try_forget(group).unwrap());
    release.send(()).unwrap();
    drop(queue);
    let log = committer.close().unwrap();
    let copied = reports.iter().find(|report| matches!(report, Committed::Collected(_)));
    assert!(copied.is_none(), "{copied:?}");
    assert!(log.segments().count() > 1, "there was something to copy");
}

#[test]
fn a_release_makes_the_committer_copy_the_next_segment() {
    let (log, ..) = open(&Arc::new(MemStorage::new()));
    let (done, reports) = mpsc::channel();
    let committer = Committer::spawn(log, 256, move |report| done.send(report).unwrap()).unwrap();
    let queue = committer.queue();
    for number in 1..=100 {
        queue.try_append(request(number)).unwrap();
        if number % 20 == 0 {
            let payload = vec![Bytes::from_static(b"kept")];
            queue.try_append(Append { group: 2, payload, ..request(0) }).unwrap();
        }
    }
    queue.try_forget(1).unwrap();
    let next_copied = || loop {
        match reports.recv_timeout(Duration::from_secs(30)).expect("a segment is copied") {
            Committed::Collected(collected) => return collected.segment,
            other => assert!(matches!(other, Committed::Stored { .. }), "{other:?}"),
        }
    };
    let first = next_copied();
    queue.try_release(first).unwrap();
    assert!(next_copied() > first);
    drop(queue);
    committer.close().unwrap();
}
