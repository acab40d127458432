//! Computes in this process: queries over views, small statements, and all jobs of a session without a cluster, whose stored tables
//! are in memory.

mod compute;
pub(crate) mod scratch;

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::Prepared;
use cortado_engine::{Durability, Outcome, Plan, Recompute};
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::PartId;
use tokio::sync::watch;

use self::compute::failed;
use self::scratch::{GiveUp, TemporaryFiles};
use crate::blocking::blocking;
use crate::files::Options;
use crate::job::{Done, Job, ResultFile, parse_receipt};
use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::views::pages::Pages;
use crate::{Error, temporary, terms};

/// The owner of all tables.
pub(crate) const OWNER: &str = "local";
pub(crate) const SLOTS: u8 = Recompute::SLOTS as u8;
/// A receipt has to name some copies.
const DURABILITY: Durability = Durability { replicas: 1, min_copies: 1 };

/// Computes a job over its files and these blocks. Dropping the future ends the work at its next chunk.
pub(crate) async fn run(
    job: Job,
    blocks: Blocks,
    options: &Options,
    listener: &dyn Listener,
) -> Result<Done, Error> {
    let id = PartId { random: terms::random(), ..PartId::default() }.job();
    let spec = JobSpec { owner: OWNER.to_owned(), ..job.spec(id, SLOTS) };
    let total = spec.tables.iter().flat_map(|table| &table.files).map(|file| file.bytes).sum();
    let scratch = TemporaryFiles::new(&options.temporary, None);
    let _give_up = GiveUp(scratch.clone());
    let (read, mut reads) = watch::channel(0);
    let memory = options.memory;
    let computing = blocking(move || {
        let plan = &job.prepared.plan;
        let computed = Recompute::new(plan, &spec).map_err(failed)?;
        let mut computed = computed.within(memory, Arc::new(scratch.clone())).reading(blocks);
        compute::add_files(&mut computed, (&job.root, &spec, plan), |bytes| {
            read.send_modify(|all| *all += bytes);
            scratch.check_wanted()
        })?;
        done(plan, computed.run(DURABILITY).map_err(failed)?, &scratch)
    });
    let telling = async {
        while reads.changed().await.is_ok() {
            listener.tell(Event::Read { bytes: *reads.borrow_and_update(), total });
        }
    };
    tokio::join!(computing, telling).0
}

/// Computes a plan over the pages of its views and the blocks of its tables. Dropping the future ends the work at its next
/// chunk.
pub(crate) async fn in_place(
    port: Arc<dyn Port>,
    prepared: Prepared,
    pages: BTreeMap<String, Pages>,
    blocks: Blocks,
    options: &Options,
) -> Result<Done, Error> {
    let of_blocks = blocks.values().flat_map(BTreeMap::values).map(|block| block.len() as u64);
    let allowance = port.allowance(pages.values().map(Pages::bytes).chain(of_blocks).sum()).await?;
    let memory = allowance.as_ref().map_or(options.memory, |of| of.memory);
    let time = allowance.as_ref().map(|of| of.time);
    let scratch = TemporaryFiles::new(&options.temporary, Some(port));
    let _give_up = GiveUp(scratch.clone());
    let computing = blocking(move || {
        let (_turn, job) = (allowance, Job::without_files(prepared));
        let spec = job.spec(terms::new_job_id(), SLOTS);
        let computed = Recompute::new(&job.prepared.plan, &spec).map_err(failed)?;
        let mut computed = computed.within(memory, Arc::new(scratch.clone())).reading(blocks);
        for (view, pages) in pages {
            for page in pages.read() {
                scratch.check_wanted()?;
                let page = page.map_err(|source| {
                    Error::io("read a temporary file in", &scratch.folder, source)
                })?;
                computed.add_page(&view, page).map_err(failed)?;
            }
        }
        done(&job.prepared.plan, computed.run(DURABILITY).map_err(failed)?, &scratch)
    });
    let Some(time) = time else { return computing.await };
    tokio::time::timeout(time, computing).await.map_err(|_| {
        Error::Ended(format!(
            "a node computes such a query for at most {} s; ask for fewer rows, or use `cortado sql`",
            time.as_secs()
        ))
    })?
}

fn done(
    plan: &Plan,
    Outcome { reports, rows_by_stage, blocks }: Outcome,
    scratch: &TemporaryFiles,
) -> Result<Done, Error> {
    let [report, .., receipt] = &reports[..] else {
        return Err(Error::Incomplete("the query has no result".to_owned()));
    };
    let file = if plan.write().is_some() {
        ResultFile::Description(report.content.read().map_err(|error| failed(error.into()))?)
    } else {
        let folder = &scratch.folder;
        let mut file = temporary::file(folder)?;
        for block in report.content.blocks() {
            let bytes = block.read().map_err(|error| failed(error.into()))?;
            scratch.check_room(bytes.len()).map_err(temporary::failed(folder))?;
            file.write_all(&bytes).map_err(temporary::failed(folder))?;
        }
        ResultFile::Temporary(file)
    };
    let receipt = receipt.content.read().map_err(|error| failed(error.into()))?;
    let receipt = parse_receipt(&receipt)?;
    Ok(Done { job: None, receipt, file, rows: report.rows, rows_by_stage, blocks })
}
