//! Tasks: the heavy, pure work of the engine, which runs outside of the state machine.
//!
//! A shell runs [`execute`] on its worker threads, a simulator runs it in place. The outcome
//! returns as [`crate::Input::TaskDone`]. A task reads only this node's own log.

mod batches;
mod blocks;
mod finish;
mod planning;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Weak};

use bytes::{Bytes, BytesMut};
use cortado_engine::stages::{Computed, Merged, Source, Stage, compute};
use cortado_engine::{Block, MAP_BYTES, MapError, Mapped, Run, Space, Spool, map_within, steps};
use cortado_protocol::client::{ClientError, Reject};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{BatchHeader, Manifest};
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::{EntryKey, JobId, META_SLOT, SlotSet, client_key, frame};
use cortado_stream::{SchemaSet, StreamPlan, map_carrying};

use self::batches::LoggedBatches;
pub use self::blocks::BlockReading;
pub(crate) use self::blocks::FoundBlock;
pub use self::finish::Ending;
use self::finish::summarise;
pub(crate) use self::planning::{PlanKey, Text};
pub use self::planning::{Planned, Planning};
use crate::jobs::log::BoundPlan;
use crate::memory::{LARGE_BATCH, TINY_BYTES};
use crate::storage::excerpt;
pub use crate::storage::excerpt::Excerpt;
pub use crate::storage::reading::Records;
use crate::storage::reading::{Demand, ScratchOf, Stop, for_each, read_whole};
use crate::storage::record::Located;
use crate::streams::shard_work::{Products, ShardWork};
use crate::streams::task::shard_reader::ViewScan;
use crate::streams::task::shards::ShardTask;
use crate::streams::task::slots::{self, FoldTask};
use crate::streams::task::views::ViewTask;
use crate::streams::task::{self, StreamOutput, StreamTask};

/// Memory for a batch that is mapped beside others. One that needs more is mapped alone.
const MAP_BESIDE: usize = 32 << 20;

/// A task.
#[derive(Debug)]
pub enum Task {
    /// Turn a batch into deltas.
    Map {
        /// The job.
        plan: Arc<BoundPlan>,
        /// What the payload is.
        header: BatchHeader,
        /// The records.
        payload: Bytes,
        /// The task ends early once this is dropped.
        demand: Weak<()>,
    },
    /// Turn a batch of events into deltas.
    MapEvents {
        /// The batch.
        key: EntryKey,
        /// The stream.
        plan: Arc<StreamPlan>,
        /// Slots of the stream.
        slots: usize,
        /// The schema set that the batch names.
        schemas: Arc<SchemaSet>,
        /// The batch's head.
        header: StreamHeader,
        /// The events, one a line.
        payload: Bytes,
    },
    /// Compute some partitions of a stage.
    Stage {
        /// The job.
        plan: Arc<BoundPlan>,
        /// The number of the stage.
        stage: u8,
        /// The partitions.
        partitions: SlotSet,
        /// Its input from earlier stages.
        pieces: Vec<Run>,
        /// For each source that the stage reads, its records in the slots with the numbers of the partitions.
        batches: Vec<(Source, Vec<Located>)>,
        /// The views that it scans.
        views: Vec<ViewScan>,
        /// Bytes of memory it may take.
        memory: usize,
        /// The task ends early once this is dropped.
        demand: Weak<()>,
        /// A fault for the simulator to find: see [`crate::PlantedBug::FloatSums`].
        float_sums: bool,
    },
    /// Add the receipt to the result files, and cut them into chunks.
    End(Ending, Merged),
    /// Move blocks from memory to scratch files.
    Evict(Spool, Vec<Block>),
    /// Read a run from scratch files.
    Load(Run),
    /// Fold batches of a stream, for its windows or its views.
    Fold(FoldTask),
    /// Work on the shards of a view.
    Shards(ShardTask),
    /// Read the events of some batches of a stream.
    ReadEvents {
        /// The slots.
        slots: SlotSet,
        /// All entries of these batches that speak for any of the slots.
        entries: Vec<Located>,
        /// Events from this time on may be left out.
        before_ms: Option<i64>,
        /// Bytes of memory it may take.
        memory: usize,
    },
    /// Other work of a stream.
    Stream(JobId, StreamTask),
    /// Read entries, restricted to some slots each.
    Read(Vec<Located>),
    /// Read blocks of parts for a client.
    Blocks(BlockReading),
    /// Read some slots of entries for a backup, from this byte of their list on.
    Export(Vec<Located>, SlotSet, usize),
    /// Read for a peer only the deltas that it wants.
    Excerpts(Vec<Excerpt>),
    /// Read the rejected rows of a table of a job that is done: all their chunks, in order.
    KeptRejects(Vec<Located>),
    /// Collect a table's rejected rows.
    Rejects {
        /// The job.
        plan: Arc<BoundPlan>,
        /// The table's index.
        table: usize,
        /// Its entries that speak for the meta slot.
        summaries: Vec<Located>,
    },
    /// Plan a job, a schema set or a view. It can't pause, so it needs a thread that no batch waits for.
    Plan(Planning),
}

/// The name of the tasks that read the summaries and outputs of a stream.
pub const READ_STREAM: &str = "read_stream";
/// Bytes of the slots' parts from which on a round is a long task.
const LONG_ROUND_BYTES: usize = 4 << 20;

impl Task {
    /// The name of its kind, in metrics.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Map { .. } => "map",
            Self::MapEvents { .. } => "map_events",
            Self::Stage { plan, stage, .. } => {
                plan.stages().get(*stage).map_or("stage", Stage::kind)
            }
            Self::End(..) => "finish",
            Self::Evict(..) | Self::Load(_) => "scratch",
            Self::Fold(fold) => fold.name(),
            Self::ReadEvents { .. } => "read_events",
            Self::Shards(task) if task.is_resharding() => "reshard",
            Self::Stream(
                _,
                StreamTask::Publish(_) | StreamTask::Late(_) | StreamTask::Views(_),
            )
            | Self::Shards(_) => "publish",
            Self::Stream(..) => READ_STREAM,
            Self::Read(_) | Self::Blocks(_) | Self::Export(..) | Self::Excerpts(_) => "read",
            Self::KeptRejects(_) | Self::Rejects { .. } => "rejects",
            Self::Plan(_) => "plan",
        }
    }

    /// The job, and the trace id of the batch; `None` for those that the task does not contain.
    #[must_use]
    pub fn of(&self) -> Option<(JobId, Option<u64>)> {
        match self {
            Self::Map { plan, header, .. } => Some((plan.spec.job, Some(header.trace))),
            Self::Stage { plan, .. }
            | Self::End(Ending { plan, .. }, _)
            | Self::Fold(FoldTask { plan, .. })
            | Self::Rejects { plan, .. } => Some((plan.spec.job, None)),
            Self::MapEvents { key: EntryKey { job, .. }, .. }
            | Self::Shards(ShardTask { job, .. })
            | Self::Stream(job, _) => Some((*job, None)),
            Self::Evict(..) | Self::Load(_) | Self::Plan(_) => None,
            Self::ReadEvents { .. }
            | Self::Read(_)
            | Self::Blocks(_)
            | Self::Export(..)
            | Self::Excerpts(_)
            | Self::KeptRejects(_) => None,
        }
    }

    /// Whether it works for a job or a statement, and not for events or for a look-up.
    #[must_use]
    pub const fn is_of_job(&self) -> bool {
        matches!(self, Self::Map { .. } | Self::Stage { .. } | Self::End(..) | Self::Rejects { .. })
    }

    /// Whom it is charged to: the owner of its job, or its stream. Tasks that only move bytes have 0.
    #[must_use]
    pub fn account(&self) -> u64 {
        match self {
            Self::Map { plan, .. }
            | Self::Stage { plan, .. }
            | Self::End(Ending { plan, .. }, _)
            | Self::Rejects { plan, .. } => client_key(&plan.spec.owner),
            _ => self.of().map_or(0, |(job, _)| job.0 as u64),
        }
    }

    /// Lets it spill at a part of its memory. Its output stays the same.
    pub fn divide_memory(&mut self, parts: usize) {
        if let Self::Stage { memory, .. }
        | Self::ReadEvents { memory, .. }
        | Self::Fold(FoldTask { memory, .. }) = self
        {
            *memory /= parts;
        }
    }

    /// Whether it is a short task that takes many milliseconds, and that no post or look-up waits for: a large batch, or a
    /// step of a merge or a sweep.
    #[must_use]
    pub fn is_bulk(&self) -> bool {
        match self {
            Self::Map { payload, .. } | Self::MapEvents { payload, .. } => {
                payload.len() >= LARGE_BATCH
            }
            Self::Shards(task) => {
                matches!(task.request.work, ShardWork::Merge(..) | ShardWork::Sweep(..))
            }
            _ => false,
        }
    }

    /// Whether it reads no disk, and takes time in proportion to a tiny input. So it needs no worker.
    #[must_use]
    pub fn is_tiny(&self) -> bool {
        match self {
            Self::MapEvents { payload, schemas, .. } => {
                payload.len() <= TINY_BYTES && !schemas.has_schemas()
            }
            Self::Shards(task) => task.is_tiny(),
            Self::Blocks(reading) => reading.is_tiny(),
            Self::Stream(_, StreamTask::Views(task))
                if let ViewTask::Absorb(absorbing) = &**task =>
            {
                absorbing.reports.iter().map(Bytes::len).sum::<usize>() <= TINY_BYTES
            }
            _ => false,
        }
    }

    /// Whether the task is short and a client or a node waits for it: a batch, a few records. All
    /// others grow with the uploaded data.
    #[must_use]
    pub fn is_short(&self) -> bool {
        match self {
            Self::Stream(_, StreamTask::Publish(input)) => {
                input.outputs.iter().map(|(_, bytes)| bytes.len()).sum::<usize>() < LONG_ROUND_BYTES
            }
            Self::Stage { .. }
            | Self::End(..)
            | Self::Fold(_)
            | Self::ReadEvents { .. }
            | Self::Rejects { .. } => false,
            Self::Map { .. }
            | Self::MapEvents { .. }
            | Self::Evict(..)
            | Self::Load(_)
            | Self::Plan(_)
            | Self::Shards(_)
            | Self::Stream(..)
            | Self::Read(_)
            | Self::Blocks(_)
            | Self::Export(..)
            | Self::Excerpts(_)
            | Self::KeptRejects(_) => true,
        }
    }
}

/// The outcome of a task.
pub enum TaskOutput {
    /// Of [`Task::Map`] and [`Task::MapEvents`].
    Mapped(Result<Mapped, MapError>),
    /// Of [`Task::Plan`]: the plan, or what is wrong with the text.
    Planned(Result<Planned, ClientError>),
    /// Of [`Task::Stage`].
    Computed(Computed),
    /// Of a task that nobody wants any more.
    Abandoned,
    /// Of [`Task::Evict`].
    Evicted,
    /// Of [`Task::Load`], [`Task::Blocks`] and [`Task::Export`].
    Loaded(Bytes),
    /// Of [`Task::Fold`], [`Task::Shards`] and [`Task::ReadEvents`].
    Outputs(Products),
    /// Of [`Task::End`]: the chunks of the result, and the blocks of a job that writes.
    Results(Manifest, Vec<(EntryKey, Run)>),
    /// Of [`Task::Stream`].
    Stream(StreamOutput),
    /// Of [`Task::Read`] and [`Task::Excerpts`].
    Entries(Vec<Entry>),
    /// Of [`Task::Rejects`] and [`Task::KeptRejects`].
    Rejects(Vec<Reject>),
    /// These records can't be read; nothing else was done.
    Unreadable(Vec<Located>),
    /// The task's input does not match the batches.
    Mismatch(String),
    /// The task can't be done, and repeating it would not help.
    Failed(String),
}

impl std::fmt::Debug for TaskOutput {
    /// Only the kind: outputs are large.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Mapped(_) => "Mapped",
            Self::Planned(_) => "Planned",
            Self::Computed(_) => "Computed",
            Self::Abandoned => "Abandoned",
            Self::Evicted => "Evicted",
            Self::Loaded(_) => "Loaded",
            Self::Outputs(_) => "Outputs",
            Self::Results(..) => "Results",
            Self::Stream(_) => "Stream",
            Self::Entries(_) => "Entries",
            Self::Rejects(_) => "Rejects",
            Self::Unreadable(_) => "Unreadable",
            Self::Mismatch(_) => "Mismatch",
            Self::Failed(_) => "Failed",
        })
    }
}

/// Runs a task. Its kernels end soon after it is given up, or the node stops.
pub fn execute(task: Task, records: &dyn Records) -> TaskOutput {
    let asker = match &task {
        Task::Map { demand, .. } | Task::Stage { demand, .. } => Some(demand.clone()),
        _ => None,
    };
    let demand = Demand { asker, stopping: records.stopping() };
    if !demand.lasts() {
        return TaskOutput::Abandoned;
    }
    let watched = demand.clone();
    steps::watched(move |_| watched.lasts(), || perform(task, demand, records))
        .unwrap_or(TaskOutput::Abandoned)
}

fn perform(task: Task, demand: Demand, records: &dyn Records) -> TaskOutput {
    let scratch = ScratchOf { records, demand: None };
    let done = match task {
        Task::Plan(planning) => Ok(TaskOutput::Planned(planning.run())),
        Task::Map { plan, header, payload, .. } => Ok(map(&plan, &header, &payload, records)),
        Task::Stage {
            plan, stage, partitions, pieces, batches, views, memory, float_sums, ..
        } => {
            let scratch = ScratchOf { demand: Some(demand), ..scratch };
            records.takes(memory.min(input_bytes(&pieces, &batches, &views) as usize));
            let stages = if float_sums { plan.stages().with_float_sums() } else { plan.stages() };
            let unreadable = Default::default();
            let batches = LoggedBatches {
                plan: &plan,
                sources: &batches,
                views: &views,
                partitions,
                scratch: &scratch,
                memory: memory / 4,
                unreadable,
            };
            let space = Space::new(memory, &scratch);
            let computed = compute(&stages, (stage, partitions), (pieces, &batches), &space);
            match batches.unreadable.into_inner() {
                _ if scratch.is_abandoned() => Ok(TaskOutput::Abandoned),
                unreadable if unreadable.is_empty() => {
                    computed.map(TaskOutput::Computed).map_err(Stop::from)
                }
                unreadable => Err(Stop::Unreadable(unreadable)),
            }
        }
        Task::End(ending, merged) => ending
            .results(merged, records)
            .map(|(manifest, chunks)| TaskOutput::Results(manifest, chunks)),
        Task::Evict(spool, blocks) => {
            let evicted = blocks.iter().try_for_each(|block| spool.evict(&scratch, block));
            evicted.map(|()| TaskOutput::Evicted).map_err(Stop::from)
        }
        Task::Load(run) => run.read().map(TaskOutput::Loaded).map_err(Stop::from),
        Task::Fold(fold) => fold.run(records).map(TaskOutput::Outputs),
        Task::ReadEvents { slots, entries, before_ms, memory } => {
            slots::events(slots, &entries, before_ms, records, memory)
                .map(|outputs| TaskOutput::Outputs(outputs.into()))
        }
        Task::Shards(task) => task.run(records).map(TaskOutput::Outputs),
        Task::MapEvents { key, plan, slots, schemas, header, payload } => Ok(TaskOutput::Mapped(
            map_carrying(&plan, &schemas, slots, &header, key.number, &payload, true),
        )),
        Task::Stream(_, task) => task::execute(task, records).map(TaskOutput::Stream),
        Task::Blocks(reading) => reading.run(records).map(TaskOutput::Loaded),
        Task::Export(wanted, slots, offset) => {
            blocks::export(&wanted, slots, offset, records).map(TaskOutput::Loaded)
        }
        Task::Read(wanted) => read_whole(&wanted, records).map(TaskOutput::Entries),
        Task::Excerpts(wanted) => excerpt::read(&wanted, records).map(TaskOutput::Entries),
        Task::KeptRejects(chunks) => kept_rejects(&chunks, records),
        Task::Rejects { plan, table, summaries } => summarise(&plan, &summaries, records)
            .map(|fold| TaskOutput::Rejects(fold.rejects(table, &plan.spec))),
    };
    match done {
        Ok(output) => output,
        Err(Stop::Unreadable(entries)) => TaskOutput::Unreadable(entries),
        Err(Stop::Mismatch(message)) => TaskOutput::Mismatch(message),
        Err(Stop::Failed(message)) => TaskOutput::Failed(message),
    }
}

/// The bytes of the pieces, the records and the runs of a [`Task::Stage`].
#[must_use]
pub fn input_bytes(pieces: &[Run], batches: &[(Source, Vec<Located>)], views: &[ViewScan]) -> u64 {
    let records = batches.iter().flat_map(|(_, records)| records);
    pieces
        .iter()
        .map(Run::len)
        .chain(records.map(|(_, record, _)| record.len.into()))
        .chain(views.iter().map(ViewScan::bytes))
        .sum()
}

fn map(
    plan: &BoundPlan,
    header: &BatchHeader,
    payload: &[u8],
    records: &dyn Records,
) -> TaskOutput {
    let slots = usize::from(plan.spec.slots);
    let layout = &plan.layouts[usize::from(header.table)][header.file as usize];
    let within = |memory| map_within(memory, &plan.plan, slots, layout, header, payload);
    let mut mapped = within(MAP_BESIDE);
    if mapped.as_ref().is_err_and(MapError::takes_memory) {
        records.takes(MAP_BYTES);
        records.alone(&mut || mapped = within(MAP_BYTES));
    }
    let home = plan.home(usize::from(header.table), header.number);
    TaskOutput::Mapped(mapped.map(|mapped| match home {
        Some(home) if plan.plan.target().is_some() => {
            mapped.into_stored(home, client_key(&plan.spec.owner))
        }
        Some(home) => mapped.into_whole(home),
        None => mapped,
    }))
}

/// Reads the rejected rows of a job that is done from their chunks.
fn kept_rejects(chunks: &[Located], records: &dyn Records) -> Result<TaskOutput, Stop> {
    let mut bytes = BytesMut::new();
    for_each(chunks, records, |entry, _| {
        bytes.extend_from_slice(&entry.delta(META_SLOT).unwrap_or_default());
        Ok(())
    })?;
    if bytes.is_empty() {
        return Ok(TaskOutput::Rejects(Vec::new()));
    }
    let rejects = frame::from_postcard(&bytes);
    let rejects = rejects.map_err(|_| Stop::Failed("the rejected rows can't be read".to_owned()));
    rejects.map(TaskOutput::Rejects)
}
