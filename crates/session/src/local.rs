//! Runs the jobs of a session in this process, and keeps its stored tables in memory.

mod compute;
mod scratch;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cortado_engine::sql::StoredTable;
use cortado_engine::{Durability, LocalTables, Outcome, Recompute};
use cortado_protocol::job::JobSpec;
use cortado_protocol::table::LoadId;
use tokio::sync::watch;

use self::compute::failed;
use self::scratch::{GiveUp, TemporaryFiles};
use crate::blocking::blocking;
use crate::files::Options;
use crate::job::{Done, Job, Purpose, parse_receipt};
use crate::listener::{Event, Listener};
use crate::{Error, temporary, terms};

/// The owner of all tables.
const OWNER: &str = "local";
/// A receipt has to name some copies.
const DURABILITY: Durability = Durability { replicas: 1, min_copies: 1 };

/// The tables of a session without a cluster.
pub(crate) struct Local {
    pub(crate) tables: BTreeMap<String, StoredTable>,
    batches: LocalTables,
    memory: usize,
    temporary: PathBuf,
}

impl Local {
    pub(crate) fn new(options: &Options) -> Self {
        let (memory, temporary) = (options.memory, options.temporary.clone());
        Self { tables: BTreeMap::new(), batches: LocalTables::default(), memory, temporary }
    }

    /// Computes a job. Dropping the future ends the work at its next chunk.
    pub(crate) async fn run(
        &mut self,
        job: Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        let name = job.prepared.plan.name().to_owned();
        let loads = self.tables.get(&name).map_or(0, |table| table.loads.len());
        let id = match purpose {
            Purpose::Query => terms::new_job_id(),
            Purpose::Create | Purpose::Insert(_) => LoadId::new(&name, 0, loads as u32).job(),
        };
        let spec = JobSpec { owner: OWNER.to_owned(), ..job.spec(id, Recompute::SLOTS as u8) };
        let total = spec.tables.iter().flat_map(|table| &table.files).map(|file| file.bytes).sum();
        let scratch = TemporaryFiles::default();
        let _give_up = GiveUp(scratch.clone());
        let (read, mut reads) = watch::channel(0);
        let (batches, memory, folder) = (self.batches.clone(), self.memory, self.temporary.clone());
        let computing = blocking(move || {
            let plan = &job.prepared.plan;
            let computed = Recompute::new(plan, &spec).map_err(failed)?;
            let mut computed = computed.within(memory, Arc::new(scratch.clone())).reading(&batches);
            compute::add_files(&mut computed, (&job.root, &spec, plan), |bytes| {
                read.send_modify(|all| *all += bytes);
                if scratch.is_given_up() {
                    Err(Error::Ended("the query was cancelled".to_owned()))
                } else {
                    Ok(())
                }
            })?;
            let mut outcome = computed.run(DURABILITY).map_err(failed)?;
            Ok((std::mem::take(&mut outcome.loaded), done(outcome, &folder)?))
        });
        let telling = async {
            while reads.changed().await.is_ok() {
                listener.tell(Event::Read { bytes: *reads.borrow_and_update(), total });
            }
        };
        let (loaded, done) = tokio::join!(computing, telling).0?;
        if purpose != Purpose::Query {
            let load = done.table()?;
            match self.tables.get_mut(&name) {
                None => drop(self.tables.insert(name, load)),
                Some(table) => table.append(load).then_some(()).ok_or_else(|| {
                    Error::Incomplete(format!("the new rows do not fit the table '{name}'"))
                })?,
            }
            self.batches.insert(id, loaded);
        }
        Ok(done)
    }

    /// Returns whether there was such a table.
    pub(crate) fn drop_table(&mut self, name: &str) -> bool {
        let Some(table) = self.tables.remove(name) else { return false };
        for load in table.loads {
            self.batches.remove(load.job);
        }
        true
    }
}

fn done(Outcome { reports, rows_by_stage, .. }: Outcome, folder: &Path) -> Result<Done, Error> {
    let [report, .., receipt] = &reports[..] else {
        return Err(Error::Incomplete("the query has no result".to_owned()));
    };
    let mut file = temporary::file(folder)?;
    for block in report.content.blocks() {
        let bytes = block.read().map_err(|error| failed(error.into()))?;
        file.write_all(&bytes).map_err(temporary::failed(folder))?;
    }
    let receipt = receipt.content.read().map_err(|error| failed(error.into()))?;
    let receipt = parse_receipt(&receipt)?;
    Ok(Done { job: None, receipt, file, rows: report.rows, rows_by_stage })
}
