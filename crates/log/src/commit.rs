//! Group commit: one thread owns the log, drains its queue, appends everything and syncs once.
//!
//! The longer a sync takes, the more requests gather behind it and the more one sync serves (group
//! commit, Gray and Reuter 1992 §9.4). No timer: an idle log syncs a lone request at once.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::collect::Collected;
use crate::error::{AppendError, SyncError};
use crate::format::RecordRef;
use crate::log::Log;
use crate::queue::{Append, CommitQueue, Purge, Queued, Request, queue};
use crate::schedule::Schedule;

/// Appended bytes after which a group is synced although more is waiting: bounds the delay of the
/// first one in it.
const GROUP_BYTES: usize = 16 << 20;

/// The outcome of a request.
#[derive(Debug)]
pub enum Committed<T> {
    /// The record is durable.
    Stored {
        /// The tag of the request.
        tag: T,
        /// The place of the record.
        record: RecordRef,
    },
    /// The record was not appended, because the disk is full or the record too large. The log
    /// continues.
    Refused {
        /// The tag of the request.
        tag: T,
        /// The reason.
        error: AppendError,
    },
    /// Records of a segment were copied to the end of the log. The caller answers with
    /// [`CommitQueue::try_release`] when it does not read the segment any more. No space is
    /// reclaimed until then.
    Collected(Collected),
    /// No record that the purge with this tag names is on the disk. A purge that the disk is too full for, or that meets
    /// another one, gets no report.
    Purged(T),
    /// The log failed: the last report of this committer. Nothing that is unreported is durable;
    /// the process has to end.
    Poisoned(SyncError),
}

/// Time since the committer began to write the present group of requests. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Busy(Arc<Mutex<Option<Instant>>>);

impl Busy {
    /// How long the present group has taken so far; `None` while there is none.
    #[must_use]
    pub fn elapsed(&self) -> Option<Duration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).map(|since| since.elapsed())
    }

    fn set(&self, since: Option<Instant>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = since;
    }
}

/// Upper bounds of the classes in which [`Meter`] counts syncs, in microseconds.
pub const SYNC_CLASSES: [u64; 12] =
    [100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 500_000, 2_000_000];

/// Counts what the committer writes.
#[derive(Debug, Default)]
pub struct Meter {
    /// Groups that were synced, by class of how long that took; longer ones come last.
    classes: [AtomicU64; SYNC_CLASSES.len() + 1],
    /// How long all of them took, in microseconds.
    micros: AtomicU64,
    /// Their records and bytes.
    records: AtomicU64,
    bytes: AtomicU64,
}

impl Meter {
    fn note(&self, took: Duration, records: usize, bytes: usize) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let class = SYNC_CLASSES.partition_point(|bound| *bound < micros);
        let add = |to: &AtomicU64, n| to.fetch_add(n, Ordering::Relaxed);
        add(&self.classes[class], 1);
        add(&self.micros, micros);
        add(&self.records, records as u64);
        add(&self.bytes, bytes as u64);
    }

    /// Groups by class of how long their sync took ([`SYNC_CLASSES`], longer ones last), and how long all of
    /// them took.
    #[must_use]
    pub fn syncs(&self) -> ([u64; SYNC_CLASSES.len() + 1], Duration) {
        let micros = self.micros.load(Ordering::Relaxed);
        let counts = std::array::from_fn(|class| self.classes[class].load(Ordering::Relaxed));
        (counts, Duration::from_micros(micros))
    }

    /// Records and bytes that were written.
    #[must_use]
    pub fn written(&self) -> (u64, u64) {
        (self.records.load(Ordering::Relaxed), self.bytes.load(Ordering::Relaxed))
    }
}

/// The thread that owns the log.
pub struct Committer<T> {
    queue: CommitQueue<T>,
    busy: Busy,
    meter: Arc<Meter>,
    thread: JoinHandle<Log>,
}

impl<T: Send + 'static> Committer<T> {
    /// Starts the thread. `queued` bounds the queue (at least 1); `on_done` is called on the thread
    /// once for every request that was queued, in order, and must not block for long.
    ///
    /// # Errors
    /// If the system refuses a thread.
    pub fn spawn(
        log: Log,
        queued: usize,
        on_done: impl FnMut(Committed<T>) + Send + 'static,
    ) -> io::Result<Self> {
        let (queue, queued) = queue(queued);
        let (busy, meter) = (Busy::default(), Arc::new(Meter::default()));
        let thread = std::thread::Builder::new().name("log-committer".to_owned()).spawn({
            let (busy, meter) = (busy.clone(), Arc::clone(&meter));
            move || run(log, queued, (&busy, &meter), on_done)
        })?;
        Ok(Self { queue, busy, meter, thread })
    }

    /// Measures how long the disk has worked on the present group.
    #[must_use]
    pub fn busy(&self) -> Busy {
        self.busy.clone()
    }

    /// Counts what is written.
    #[must_use]
    pub fn meter(&self) -> Arc<Meter> {
        Arc::clone(&self.meter)
    }

    /// A sender of requests.
    #[must_use]
    pub fn queue(&self) -> CommitQueue<T> {
        self.queue.clone()
    }

    /// Waits until every other sender is dropped and everything queued is done; gives the log back.
    ///
    /// # Errors
    /// The panic of `on_done`, if it panicked.
    pub fn close(self) -> std::thread::Result<Log> {
        drop(self.queue);
        self.thread.join()
    }
}

fn run<T>(
    mut log: Log,
    queued: Queued<T>,
    (busy, meter): (&Busy, &Meter),
    mut on_done: impl FnMut(Committed<T>),
) -> Log {
    let mut group = Vec::new();
    let (mut schedule, mut purge, mut purged) = (Schedule::default(), None, None);
    schedule.note(&log, Instant::now(), false);
    while let Some(mut next) = queued.recv(schedule.next()) {
        busy.set(Some(Instant::now()));
        let mut bytes = 0;
        let (mut forgotten, mut released) = (Vec::new(), Vec::new());
        while let Some(request) = next.take() {
            match request {
                Request::Append(append) => {
                    bytes += append.payload.iter().map(Bytes::len).sum::<usize>();
                    group.push(append_one(&mut log, append));
                }
                Request::Forget(group) => forgotten.push(group),
                Request::Release(segment) => released.push(segment),
                Request::Purge(request) => purge = Some(request),
            }
            // A record after a forget may belong to the same group: keep their order.
            if bytes < GROUP_BYTES && forgotten.is_empty() {
                next = queued.try_recv();
            }
        }
        // A poisoned append shows here too: syncing a poisoned log fails.
        let began = Instant::now();
        let result = log.sync().and_then(|()| {
            meter.note(began.elapsed(), group.len(), bytes);
            group.drain(..).for_each(&mut on_done);
            forgotten.drain(..).try_for_each(|group| log.forget(group))?;
            for segment in released.drain(..) {
                log.release(segment)?;
                schedule.released(segment);
            }
            if let Some(Purge { unwanted, tag }) = purge.take().filter(|_| !schedule.purges()) {
                schedule.purge(log.begin_purge(unwanted)?, Instant::now());
                purged = Some(tag);
            }
            schedule.note(&log, Instant::now(), bytes > 0);
            if let Some(collected) = schedule.step(&mut log, Instant::now())? {
                on_done(Committed::Collected(collected));
            }
            if let Some(tag) =
                purged.take_if(|_| !schedule.purges()).filter(|_| !schedule.has_failed())
            {
                on_done(Committed::Purged(tag));
            }
            Ok(())
        });
        if let Err(error) = result {
            // The queue is closed first, so that a reader of the report finds it closed.
            drop(queued);
            on_done(Committed::Poisoned(failed_append(group).unwrap_or(error)));
            return log;
        }
        busy.set(None);
    }
    log
}

/// The failure of the append that has poisoned the log, if one has. The sync behind it does not know the cause.
fn failed_append<T>(group: Vec<Committed<T>>) -> Option<SyncError> {
    group.into_iter().find_map(|done| match done {
        Committed::Refused { error: AppendError::Io(cause), .. } => Some(SyncError::Append(cause)),
        _ => None,
    })
}

fn append_one<T>(log: &mut Log, append: Append<T>) -> Committed<T> {
    let Append { kind, group, wall_ms, payload, reserved, tag } = append;
    let parts: Vec<&[u8]> = payload.iter().map(|part| &part[..]).collect();
    let result = if reserved {
        log.append_reserved(kind, group, wall_ms, &parts)
    } else {
        log.append(kind, group, wall_ms, &parts)
    };
    match result {
        Ok(record) => Committed::Stored { tag, record },
        Err(error) => Committed::Refused { tag, error },
    }
}
