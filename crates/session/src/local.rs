//! Computes in this process: queries over views, and all jobs of a session without a cluster, whose stored tables
//! are in memory.

mod compute;
mod scratch;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::sql::{Prepared, StoredTable};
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
use crate::port::Port;
use crate::views::pages::Pages;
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
        let scratch = TemporaryFiles::new(&self.temporary, None);
        let _give_up = GiveUp(scratch.clone());
        let (read, mut reads) = watch::channel(0);
        let (batches, memory) = (self.batches.clone(), self.memory);
        let computing = blocking(move || {
            let plan = &job.prepared.plan;
            let computed = Recompute::new(plan, &spec).map_err(failed)?;
            let mut computed = computed.within(memory, Arc::new(scratch.clone())).reading(&batches);
            compute::add_files(&mut computed, (&job.root, &spec, plan), |bytes| {
                read.send_modify(|all| *all += bytes);
                scratch.check_wanted()
            })?;
            let mut outcome = computed.run(DURABILITY).map_err(failed)?;
            Ok((std::mem::take(&mut outcome.loaded), done(outcome, &scratch)?))
        });
        let telling = async {
            while reads.changed().await.is_ok() {
                listener.tell(Event::Read { bytes: *reads.borrow_and_update(), total });
            }
        };
        let (loaded, done) = tokio::join!(computing, telling).0?;
        if purpose != Purpose::Query {
            let load = done.loaded()?.table;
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

/// Computes a query over the pages of its views. Dropping the future ends the work at its next chunk.
pub(crate) async fn over_pages(
    port: Arc<dyn Port>,
    prepared: Prepared,
    pages: BTreeMap<String, Pages>,
    options: &Options,
) -> Result<Done, Error> {
    let allowance = port.allowance(pages.values().map(Pages::bytes).sum()).await?;
    let memory = allowance.as_ref().map_or(options.memory, |of| of.memory);
    let time = allowance.as_ref().map(|of| of.time);
    let scratch = TemporaryFiles::new(&options.temporary, Some(port));
    let _give_up = GiveUp(scratch.clone());
    let computing = blocking(move || {
        let (_turn, job) = (allowance, Job::without_files(prepared));
        let spec = job.spec(terms::new_job_id(), Recompute::SLOTS as u8);
        let computed = Recompute::new(&job.prepared.plan, &spec).map_err(failed)?;
        let mut computed = computed.within(memory, Arc::new(scratch.clone()));
        for (view, pages) in pages {
            for page in pages.read() {
                scratch.check_wanted()?;
                let page = page.map_err(|source| {
                    Error::io("read a temporary file in", &scratch.folder, source)
                })?;
                computed.add_page(&view, page).map_err(failed)?;
            }
        }
        done(computed.run(DURABILITY).map_err(failed)?, &scratch)
    });
    let Some(time) = time else { return computing.await };
    tokio::time::timeout(time, computing).await.map_err(|_| {
        Error::Ended(format!(
            "a node computes a query over views for at most {} s; ask for fewer rows, or use `cortado sql`",
            time.as_secs()
        ))
    })?
}

fn done(
    Outcome { reports, rows_by_stage, .. }: Outcome,
    scratch: &TemporaryFiles,
) -> Result<Done, Error> {
    let [report, .., receipt] = &reports[..] else {
        return Err(Error::Incomplete("the query has no result".to_owned()));
    };
    let folder = &scratch.folder;
    let mut file = temporary::file(folder)?;
    for block in report.content.blocks() {
        let bytes = block.read().map_err(|error| failed(error.into()))?;
        scratch.check_room(bytes.len()).map_err(temporary::failed(folder))?;
        file.write_all(&bytes).map_err(temporary::failed(folder))?;
    }
    let receipt = receipt.content.read().map_err(|error| failed(error.into()))?;
    let receipt = parse_receipt(&receipt)?;
    Ok(Done { job: None, receipt, file, rows: report.rows, rows_by_stage })
}
