//! Computes in this process: queries over views, small statements, and all jobs of a session without a cluster, whose stored tables
//! are in memory.

mod compute;
pub(crate) mod scratch;

use std::collections::BTreeMap;

use std::sync::Arc;

use cortado_engine::blocks::{Blocks, CachedBlocks};
use cortado_engine::sql::Prepared;
use cortado_engine::{Block, Durability, Outcome, Plan, Recompute, Report, Tally};
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::{Part, PartId};
use cortado_sdk::{Error, blocking};
use tokio::sync::watch;

pub(crate) use self::compute::failed;
use self::scratch::{GiveUp, TemporaryFiles};
use crate::csv::{Csv, CsvWriter};
use crate::files::Options;
use crate::job::{Done, Job};
use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::terms;
use crate::views::pages::Pages;

/// The owner of all tables.
pub(crate) const OWNER: &str = "local";
pub(crate) const SLOTS: u8 = Recompute::SLOTS as u8;
/// A receipt has to name some copies.
pub(crate) const DURABILITY: Durability = Durability { replicas: 1, min_copies: 1 };
/// Bytes that the operators of a brief plan may hold.
pub(crate) const BRIEF_MEMORY: usize = 8 << 20;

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
        compute::add_files(&mut computed, &job.root, &spec, plan, |bytes| {
            read.send_modify(|all| *all += bytes);
            scratch.check_wanted()
        })?;
        done(computed.run(DURABILITY).map_err(failed)?, &scratch)
    });
    let telling = async {
        while reads.changed().await.is_ok() {
            listener.tell(Event::Read { bytes: *reads.borrow_and_update(), total });
        }
    };
    tokio::join!(computing, telling).0
}

/// Computes a plan on this thread, without a file. Returns `None` if it is not brief.
pub(crate) fn at_once(
    plan: &Plan,
    spec: &JobSpec,
    pages: &BTreeMap<String, Pages>,
    own: Blocks,
    cached: CachedBlocks,
    durability: Durability,
) -> Result<Option<Done>, Error> {
    let scratch = TemporaryFiles::new("".as_ref(), None).brief();
    let computed = Recompute::new(plan, spec)
        .map_err(failed)?
        .unpartitioned()
        .reading(own)
        .reading_cached(cached);
    let mut computed = computed.within(BRIEF_MEMORY, Arc::new(scratch.clone()));
    let outcome = add_pages(&mut computed, pages, &scratch)
        .and_then(|()| computed.run(durability).map_err(failed));
    if scratch.is_given_up() {
        return Ok(None);
    }
    let outcome = outcome?;
    let is_small = outcome.reports.iter().all(|report| report.content.len() <= Csv::MEMORY_BYTES);
    is_small.then(|| done(outcome, &scratch)).transpose()
}

/// Appends a block to a part.
pub(crate) fn add_block(
    part: &mut Part,
    blocks: &mut BTreeMap<u64, Block>,
    tally: Tally,
    block: Block,
) {
    (part.rows, part.bytes) = (part.rows + tally.entries, part.bytes + block.len() as u64);
    part.hash = part.hash.wrapping_add(tally.hash.cast_signed());
    blocks.insert(part.blocks, block);
    part.blocks += 1;
}

fn add_pages(
    computed: &mut Recompute,
    pages: &BTreeMap<String, Pages>,
    scratch: &TemporaryFiles,
) -> Result<(), Error> {
    for (view, pages) in pages {
        for page in &pages.blocks {
            scratch.check_wanted()?;
            let page = page.read().map_err(|error| failed(error.into()))?;
            computed.add_page(view, page).map_err(failed)?;
        }
    }
    Ok(())
}

/// Computes a plan on another thread, over the pages of its views and the blocks of its tables. Dropping the future ends
/// the work at its next chunk.
pub(crate) async fn in_place(
    port: Arc<dyn Port>,
    prepared: Prepared,
    pages: BTreeMap<String, Pages>,
    blocks: Blocks,
    options: &Options,
) -> Result<Done, Error> {
    let of_blocks = blocks.values().flat_map(BTreeMap::values).map(|block| block.len() as u64);
    let allowance =
        port.allowance(pages.values().map(|view| view.bytes).chain(of_blocks).sum()).await?;
    let memory = allowance.as_ref().map_or(options.memory, |allowance| allowance.memory);
    let time = allowance.as_ref().map(|allowance| allowance.time);
    let scratch = TemporaryFiles::new(&options.temporary, Some(port));
    let _give_up = GiveUp(scratch.clone());
    let computing = blocking(move || {
        let (_turn, job) = (allowance, Job::without_files(prepared));
        let spec = job.spec(terms::new_job_id(), SLOTS);
        let computed = Recompute::new(&job.prepared.plan, &spec).map_err(failed)?;
        let mut computed = computed.within(memory, Arc::new(scratch.clone())).reading(blocks);
        add_pages(&mut computed, &pages, &scratch)?;
        done(computed.run(DURABILITY).map_err(failed)?, &scratch)
    });
    let Some(time) = time else { return computing.await };
    tokio::time::timeout(time, computing).await.map_err(|_| {
        Error::ended(format!(
            "a node computes such a query for at most {} s; ask for fewer rows, or use `cortado sql`",
            time.as_secs()
        ))
    })?
}

fn done(
    Outcome { reports, rows_by_stage, blocks, receipt }: Outcome,
    scratch: &TemporaryFiles,
) -> Result<Done, Error> {
    let [report, _, ..] = &reports[..] else {
        return Err(Error::incomplete("the query has no result"));
    };
    let file = csv_of(report, scratch)?;
    let stages = rows_by_stage.into_iter().map(|rows| (rows, None)).collect();
    Ok(Done { job: None, receipt, file, rows: report.rows, stages, blocks })
}

/// The content of a result file. If it is long, it goes to the folder of the scratch files.
pub(crate) fn csv_of(report: &Report, scratch: &TemporaryFiles) -> Result<Csv, Error> {
    let mut file = CsvWriter::new(&scratch.folder, report.content.len())?;
    for block in report.content.blocks() {
        let bytes = block.read().map_err(|error| failed(error.into()))?;
        file.write(&bytes, || scratch.check_room(bytes.len()))?;
    }
    Ok(file.finish())
}
