//! The search for damage: reads records that are seldom read, so that a damaged one is fetched from
//! another node before the other copies are damaged, too.
//!
//! A start reads only the footers of sealed segments. This thread reads all their records, slowly,
//! and reports those with wrong checksums.

use std::cell::LazyCell;
use std::io;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use bytes::Bytes;
use cortado_log::{LogReader, ReadError, RecordRef};

use crate::system::background::{Background, sleep};

/// The speed of the search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// Pause before the first pass.
    pub(crate) first: Duration,
    /// Pause between two passes.
    pub(crate) between: Duration,
    /// Bytes per second.
    pub(crate) bytes: u32,
}

impl Default for Pace {
    /// A minute after the start and once a day, 16 MiB a second.
    fn default() -> Self {
        let (first, between) = (Duration::from_secs(60), Duration::from_secs(86_400));
        Self { first, between, bytes: 16 << 20 }
    }
}

/// Starts the thread. `found` is called on it with each damaged record and its head.
pub(crate) fn start(
    reader: LogReader,
    pace: Pace,
    found: impl Fn(RecordRef, Bytes) + Send + 'static,
) -> io::Result<Background> {
    Background::start("log-scrub", move |stopped| {
        let mut pause = pace.first;
        while sleep(stopped, pause) && pass(&reader, pace, stopped, &found) {
            pause = pace.between;
        }
    })
}

/// The records of a segment; none, and a line in the log, if the disk fails.
fn or_none<T>(segment: u32, records: io::Result<Vec<T>>) -> Vec<T> {
    let tell = |error: &io::Error| tracing::error!(segment, %error, "a segment can't be read");
    records.inspect_err(tell).unwrap_or_default()
}

/// Reads every record of every sealed segment once; returns whether to continue.
fn pass(
    reader: &LogReader,
    pace: Pace,
    stopped: &Receiver<()>,
    found: &impl Fn(RecordRef, Bytes),
) -> bool {
    let segments = reader.segments().unwrap_or_default();
    let (mut records, mut damaged) = (0_u64, 0_u64);
    for segment in segments {
        // Heads are needed only for damaged records.
        let listed = LazyCell::new(|| or_none(segment, reader.listed(segment)));
        for record in or_none(segment, reader.skim(segment)) {
            records += 1;
            if let Err(ReadError::Damaged { .. } | ReadError::Io(_)) = reader.read(record)
                && let Ok(at) = listed.binary_search_by_key(&record, |(listed, _)| *listed)
            {
                damaged += 1;
                found(record, listed[at].1.clone());
            }
            let pause =
                Duration::from_secs(1).mul_f64(f64::from(record.len) / f64::from(pace.bytes));
            if !sleep(stopped, pause) {
                return false;
            }
        }
    }
    tracing::debug!(records, damaged, "read all sealed segments");
    true
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;
    use std::sync::mpsc::channel;

    use cortado_log::{Log, LogConfig, MemStorage, Storage};

    use super::*;

    /// A log of small segments, and its records.
    fn filled() -> (Arc<MemStorage>, Log, Vec<RecordRef>) {
        let storage = Arc::new(MemStorage::new());
        let config = LogConfig { first_segment_bytes: 8192, segment_bytes: 8192, reserve_bytes: 0 };
        let shared: Arc<dyn Storage> = storage.clone();
        let (mut log, _) = Log::open(shared, config, 1, &mut |_, _, _| ()).unwrap();
        let records =
            (0..20u8).map(|n| log.append(1, 1, 0, &[&[n; 9], &[n; 900]]).unwrap()).collect();
        log.sync().unwrap();
        (storage, log, records)
    }

    const AT_ONCE: Pace = Pace { first: Duration::ZERO, between: Duration::ZERO, bytes: 1 << 30 };

    #[test]
    fn a_damaged_footer_makes_no_record_look_damaged() {
        let (storage, log, records) = filled();
        let last = records.iter().rfind(|record| record.segment == records[0].segment).unwrap();
        let (name, range) = cortado_log::file_range(*last);
        let (_, len) = storage.list().unwrap().into_iter().find(|file| file.0 == name).unwrap();
        let ((_stop, stopped), found) = (channel(), Cell::new(0));
        for at in range.end as usize..len as usize {
            assert!(storage.flip_bit(&name, at, 2));
            assert!(pass(&log.reader(), AT_ONCE, &stopped, &|_, _| found.set(found.get() + 1)));
            assert_eq!(found.get(), 0, "byte {at}");
            storage.flip_bit(&name, at, 2);
        }
    }

    #[test]
    fn a_record_that_rots_in_a_sealed_segment_is_found_and_no_other() {
        let (storage, log, records) = filled();
        let (name, range) = cortado_log::file_range(records[3]);
        assert!(storage.flip_bit(&name, range.end as usize - 1, 3));
        let (told, heard) = channel();
        let scrub = start(log.reader(), AT_ONCE, move |record, head| {
            drop(told.send((record, head)));
        });
        // It is found in every pass until its segment is deleted.
        for _ in 0..2 {
            let found = heard.recv_timeout(Duration::from_secs(10)).unwrap();
            assert_eq!(found, (records[3], Bytes::from(vec![3; 9])));
        }
        drop(scrub);
        while heard.try_recv().is_ok() {}
        assert!(heard.recv().is_err(), "the thread has ended");
    }
}
