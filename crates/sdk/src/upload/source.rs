//! Where the batches of an upload come from, and which of them are sent.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use cortado_dataset::{Batch, Need, TableWork};
use cortado_protocol::Rules;
use cortado_protocol::job::JobSpec;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use tokio::sync::mpsc;

use crate::{Error, Reply};

/// Cuts the files of a job into batches.
pub trait Source: Sync {
    /// Starts to read some tables: all batches of each, and then its [`Read::End`]. Tables may be interleaved.
    fn read<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        rules: Rules,
        tables: Vec<u16>,
    ) -> Reply<'a, Reads>;
}

/// What a reader finds. It stops reading when this is dropped.
pub type Reads = BoxStream<'static, Read>;

/// One step of a reader.
pub enum Read {
    /// A batch.
    Batch(Batch),
    /// A batch that has arrived before, with the same content.
    Known {
        /// Its length in bytes.
        bytes: u64,
    },
    /// A table was read completely.
    End {
        /// Its index in the plan.
        table: u16,
        /// Its number of batches.
        batches: u64,
    },
    /// The reader has failed.
    Failed(Error),
}

/// What a thread reads and sends through a channel.
pub fn reads_from(mut channel: mpsc::Receiver<Read>) -> Reads {
    stream::poll_fn(move |context| channel.poll_recv(context)).boxed()
}

/// Keeps the batches that `work` wants, and the ends of the tables that it wants whole. Fails if a batch differs from
/// the one that has arrived, or if the reader stops early.
pub(super) fn select(reads: Reads, spec: Arc<JobSpec>, work: Vec<TableWork>) -> Reads {
    let unfinished = work.into_iter().map(|work| (work.table, work)).collect();
    let mut selection = Selection { spec, unfinished };
    let pick = move |read| selection.pick(read).unwrap_or_else(|error| Some(Read::Failed(error)));
    reads.map(Some).chain(stream::iter([None])).map(pick).filter_map(ready).boxed()
}

struct Selection {
    spec: Arc<JobSpec>,
    unfinished: BTreeMap<u16, TableWork>,
}

impl Selection {
    /// `None` stands for the end of the reader.
    fn pick(&mut self, read: Option<Read>) -> Result<Option<Read>, Error> {
        let files = |work: &TableWork| &self.spec.tables[usize::from(work.table)];
        match read {
            Some(Read::Batch(batch)) => {
                let Some(work) = self.unfinished.get(&batch.header.table) else { return Ok(None) };
                Ok(match work.need(&batch.header, files(work))? {
                    Need::Send => Some(Read::Batch(batch)),
                    Need::Arrived => Some(Read::Known { bytes: batch.payload.len() as u64 }),
                    Need::Nothing => None,
                })
            }
            Some(Read::End { table, batches }) => {
                let Some(work) = self.unfinished.remove(&table) else { return Ok(None) };
                work.check_end(batches, files(&work))?;
                // The coordinator asks for single batches only of a table whose end it knows.
                Ok(work.only.is_none().then_some(Read::End { table, batches }))
            }
            None if !self.unfinished.is_empty() => {
                Err(Error::bad_input("the files could not be read to their end"))
            }
            other => Ok(other),
        }
    }
}
