//! Threads that read tables, a few batches ahead of the network. The upload owns them.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::job::JobSpec;
use tokio::sync::mpsc;

use crate::Error;
use crate::dataset::{Batch, Need, TableReader, TableWork};

/// Number of threads. Reading is mostly waiting for a disk and hashing; more threads would only
/// compete for the processor.
const READERS: usize = 2;
/// Number of batches read ahead.
const AHEAD: usize = 4;

/// An event of a reader.
pub(crate) enum Read {
    /// A batch to send.
    Batch(Batch),
    /// A batch that has arrived before, with the same content.
    Known {
        /// Its length in bytes.
        bytes: u64,
    },
    /// The table was read completely.
    End { table: u16, batches: u64 },
    /// The reader has failed.
    Failed(Error),
}

/// How the files of a job become batches.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) batch_bytes: usize,
    pub(super) rules: Rules,
}

/// Starts the readers. The channel closes when everything is read; if it is dropped, the threads
/// end.
pub(super) fn start(
    root: &Path,
    spec: &Arc<JobSpec>,
    work: Vec<TableWork>,
    reading: Reading,
) -> mpsc::Receiver<Read> {
    let (sender, receiver) = mpsc::channel(AHEAD);
    let threads = READERS.min(work.len());
    let queue = Arc::new(Mutex::new(work.into_iter()));
    for number in 0..threads {
        let (root, spec) = (root.to_owned(), Arc::clone(spec));
        let (queue, to) = (Arc::clone(&queue), sender.clone());
        let read = move || read_tables(&root, &spec, &queue, reading, &to);
        let started = std::thread::Builder::new().spawn(read);
        if let (0, Err(source)) = (number, started) {
            // One reader is enough. The queue is empty, so there is room.
            let _ = sender.try_send(Read::Failed(Error::io("start", "a reader".as_ref(), source)));
            break;
        }
    }
    receiver
}

type Queue = Mutex<std::vec::IntoIter<TableWork>>;

fn read_tables(
    root: &Path,
    spec: &JobSpec,
    queue: &Queue,
    reading: Reading,
    sender: &mpsc::Sender<Read>,
) {
    loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some(work) = next else { return };
        let end = match read_table(root, spec, &work, reading, sender) {
            Ok(Some(batches)) => Read::End { table: work.table, batches },
            Ok(None) => return,
            Err(error) => Read::Failed(error),
        };
        if sender.blocking_send(end).is_err() {
            return;
        }
    }
}

/// Reads a table; `None` if the upload has ended.
fn read_table(
    root: &Path,
    spec: &JobSpec,
    work: &TableWork,
    reading: Reading,
    sender: &mpsc::Sender<Read>,
) -> Result<Option<u64>, Error> {
    let table = &spec.tables[usize::from(work.table)];
    let plan = Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED)
        .map_err(|error| Error::BadInput(format!("plan {}: {error}", spec.plan_name)))?;
    let plan = plan.under(reading.rules);
    let schema = &plan.tables()[usize::from(work.table)];
    let mut reader = TableReader::new(root, spec.job, work.table, schema, table)
        .with_target(reading.batch_bytes);
    while let Some(batch) = reader.next_batch()? {
        let read = match work.need(&batch.header, table)? {
            Need::Send => Read::Batch(batch),
            Need::Arrived => Read::Known { bytes: batch.payload.len() as u64 },
            Need::Nothing => continue,
        };
        if sender.blocking_send(read).is_err() {
            return Ok(None);
        }
    }
    work.check_end(reader.count(), table)?;
    Ok(Some(reader.count()))
}
