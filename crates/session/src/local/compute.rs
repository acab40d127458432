//! Computes a job in this process: reads its files, and maps their batches on all cores.

use std::path::Path;
use std::sync::{Mutex, mpsc};

use cortado_dataset::{Batch, TableReader};
use cortado_engine::sql::Diagnostic;
use cortado_engine::{FinalError, Mapped, Plan, Recompute, map_batch};
use cortado_protocol::job::{BatchHeader, JobSpec};
use cortado_sdk::Error;

use crate::files::scratch::TemporaryFiles;
use crate::lock::lock;

/// A batch that was mapped, and its length in bytes.
type Made = (BatchHeader, Result<Mapped, Error>, u64);

/// Adds all batches of a job's files. `added` gets the length of each.
///
/// # Errors
/// If the files can't be read or computed, or the first error of `added`.
pub(super) fn add_files(
    computed: &mut Recompute,
    (root, spec, plan): (&Path, &JobSpec, &Plan),
    scratch: &TemporaryFiles,
    mut added: impl FnMut(u64) -> Result<(), Error>,
) -> Result<(), Error> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    for (index, (schema, table)) in (0..).zip(plan.tables().iter().zip(&spec.tables)) {
        let layouts = table.files.iter().map(|file| schema.bind_file(&file.name, &file.header));
        let layouts: Vec<_> = layouts
            .collect::<Result<_, _>>()
            .map_err(|error| failed(FinalError::Spec(error.to_string())))?;
        let reader = Mutex::new(TableReader::new(root, spec.job, index, schema, table));
        let map = |Batch { header, payload, .. }| -> Made {
            let layout = &layouts[header.file as usize];
            let mapped =
                scratch.watched(|| map_batch(plan, Recompute::SLOTS, layout, &header, &payload));
            (
                header,
                mapped.and_then(|mapped| mapped.map_err(|why| failed(why.into()))),
                payload.len() as u64,
            )
        };
        let next = || {
            let batch = lock(&reader).next_batch();
            batch.map(|batch| batch.map(map)).transpose()
        };
        std::thread::scope(|scope| {
            let (sender, made) = mpsc::sync_channel(cores);
            for sender in std::iter::repeat_n(sender, cores) {
                // A thread ends with the table, after an error, or when nobody listens.
                let work = move || {
                    while let Some(made) = next() {
                        let is_last = made.is_err();
                        if sender.send(made).is_err() || is_last {
                            return;
                        }
                    }
                };
                let started = std::thread::Builder::new().spawn_scoped(scope, work);
                started.map_err(|source| Error::io("start", "a thread".as_ref(), source))?;
            }
            made.into_iter().try_for_each(|made| {
                let (header, mapped, bytes) = made?;
                computed.add_mapped(&header, mapped?).map_err(failed)?;
                added(bytes)
            })
        })?;
    }
    Ok(())
}

pub(crate) fn failed(error: FinalError) -> Error {
    Error::Ended(Diagnostic::from(error).reworded(|why| format!("the query failed: {why}")))
}
