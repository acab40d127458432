//! Uploads files of this machine. Threads read the tables, a few batches ahead of the network.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::job::JobSpec;
use cortado_sdk::upload::{Read, Reads, Source, Uploader, reads_from};
use cortado_sdk::{Error, Reply};
use cortado_session::lock;
use tokio::sync::mpsc;

use crate::dataset::{TableReader, TableWork};
use crate::{Cluster, Observer};

/// Number of threads. Reading is mostly waiting for a disk and hashing; more threads would only
/// compete for the processor.
const READERS: usize = 2;
/// Number of batches read ahead.
const AHEAD: usize = 4;

/// Uploads the batches in `work`, and declares the end of tables that were read completely. Returns
/// when every batch is durable and every declaration is accepted.
///
/// # Errors
/// Like [`send_missing`](crate::job::send_missing).
pub async fn upload(
    cluster: &Arc<Cluster>,
    root: &Path,
    spec: &Arc<JobSpec>,
    work: Vec<TableWork>,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let uploader = Uploader::new(cluster.clone(), spec.job, observer);
    uploader.upload(spec, &LocalFiles::new(cluster, root), work).await
}

/// The files of a job below a folder.
#[derive(Clone)]
pub(crate) struct LocalFiles {
    root: PathBuf,
    batch_bytes: usize,
}

impl Source for LocalFiles {
    fn read<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        rules: Rules,
        tables: Vec<u16>,
    ) -> Reply<'a, Reads> {
        Box::pin(async move {
            let (sender, receiver) = mpsc::channel(AHEAD);
            let threads = READERS.min(tables.len());
            let queue = Arc::new(Mutex::new(tables.into_iter()));
            for number in 0..threads {
                let (files, spec, queue, sender) =
                    (self.clone(), Arc::clone(spec), Arc::clone(&queue), sender.clone());
                let next = move || lock(&queue).next();
                let started = std::thread::Builder::new().spawn(move || {
                    let tables = std::iter::from_fn(next);
                    if let Err(error) = files.read_tables(&spec, rules, tables, &sender) {
                        // Fails only if the upload has ended.
                        let _ = sender.blocking_send(Read::Failed(error));
                    }
                });
                // One reader is enough.
                if let (0, Err(source)) = (number, started) {
                    return Err(Error::io("start", "a reader".as_ref(), source));
                }
            }
            Ok(reads_from(receiver))
        })
    }
}

impl LocalFiles {
    pub(crate) fn new(cluster: &Cluster, root: &Path) -> Self {
        Self { root: root.to_owned(), batch_bytes: cluster.batch_bytes }
    }

    /// Reads tables one after the other, unless the upload ends before.
    fn read_tables(
        &self,
        spec: &JobSpec,
        rules: Rules,
        tables: impl Iterator<Item = u16>,
        sender: &mpsc::Sender<Read>,
    ) -> Result<(), Error> {
        let plan = Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED)
            .map_err(|error| Error::bad_input(format!("plan {}: {error}", spec.plan_name)))?
            .under(rules);
        for table in tables {
            let index = usize::from(table);
            let (schema, files) = (&plan.tables()[index], &spec.tables[index]);
            let mut reader = TableReader::new(&self.root, spec.job, table, schema, files)
                .with_target(self.batch_bytes);
            while let Some(batch) = reader.next_batch()? {
                if sender.blocking_send(Read::Batch(batch)).is_err() {
                    return Ok(());
                }
            }
            if sender.blocking_send(Read::End { table, batches: reader.count() }).is_err() {
                break;
            }
        }
        Ok(())
    }
}
