//! Computes in this process: queries over views, small statements, and all jobs of a session without a cluster, whose stored tables
//! are in memory.

mod compute;
pub(crate) mod scratch;
mod task;

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::blocks::Blocks;
use cortado_engine::{Block, Durability, Outcome, Recompute, Report, Tally};
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::{Part, PartId};
use cortado_sdk::{Error, blocking};
use tokio::sync::watch;

pub(crate) use self::compute::failed;
use self::scratch::{GiveUp, TemporaryFiles};
pub(crate) use self::task::Task;
use crate::csv::{Csv, CsvWriter};
use crate::files::Options;
use crate::job::{Done, Job};
use crate::listener::{Event, Listener};
use crate::terms;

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
