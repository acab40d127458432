//! Computes in this process: queries over views, small statements, and all jobs of a session without a cluster, whose stored tables
//! are in memory.

mod compute;
mod outcome;
mod task;

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::blocks::Blocks;
use cortado_engine::{Block, Recompute, Tally};
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::{Part, PartId};
use cortado_sdk::{Error, blocking};
use tokio::sync::watch;

pub(crate) use self::compute::failed;
pub(crate) use self::outcome::SLOTS;
use self::outcome::{DURABILITY, done};
pub(crate) use self::task::{BRIEF_MEMORY, Task};
use crate::files::Options;
use crate::files::scratch::{GiveUp, TemporaryFiles};
use crate::job::{Done, Job};
use crate::listener::{Event, Listener};
use crate::terms;

/// The owner of all tables.
pub(crate) const OWNER: &str = "local";

/// Computes a job over its files and these blocks. Dropping the future soon ends the work.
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
        compute::add_files(&mut computed, (&job.root, &spec, plan), &scratch, |bytes| {
            read.send_modify(|all| *all += bytes);
            scratch.check_wanted()
        })?;
        done(scratch.watched(|| computed.run(DURABILITY))?.map_err(failed)?, &scratch)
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
