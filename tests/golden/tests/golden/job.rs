//! Runs the corpus as a job, with the tasks of a node.

use std::sync::Arc;

use bytes::Bytes;
use cortado_core::task::{self, Ending, Records, Task, TaskOutput};
use cortado_core::{BoundPlan, Located, RecordRef};
use cortado_engine::stages::{Computed, Output, Source as Read, Stages};
use cortado_engine::{Durability, Mapped};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::job::Manifest;
use cortado_protocol::{Edge, EntryKey, SlotSet};

use crate::corpus::{ALL_SLOTS, Corpus, SLOTS, TABLES};
use crate::values::JOB;

const MEMORY: usize = 1 << 30;

/// Entries in memory. A record's offset is its place in the list.
#[derive(Default)]
pub(crate) struct Log(Vec<Entry>);

impl Log {
    pub(crate) fn add(&mut self, edge: Edge, number: u64, mapped: &Mapped) {
        let key = EntryKey { job: JOB, edge, number };
        self.0.push(Entry::new(key, Source::default(), ALL_SLOTS, &mapped.deltas));
    }

    pub(crate) fn all(&self) -> Vec<Located> {
        let located = |(offset, entry): (u32, &Entry)| {
            let len = entry.encoded_len() as u32;
            (entry.head.key, RecordRef { segment: 1, offset, len }, ALL_SLOTS)
        };
        (0..).zip(&self.0).map(located).collect()
    }

    pub(crate) fn execute(&self, task: Task) -> TaskOutput {
        match task::execute(task, self) {
            TaskOutput::Failed(message) | TaskOutput::Mismatch(message) => panic!("{message}"),
            output => output,
        }
    }
}

fn read(run: &cortado_engine::Run) -> Bytes {
    run.in_memory().expect("the corpus fits in memory")
}

impl Records for Log {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.0.get(record.offset as usize).map(Entry::encode)
    }
}

/// What the nodes exchange and store of a job.
pub(crate) struct Run {
    pub(crate) manifest: Manifest,
    pub(crate) chunks: Vec<Bytes>,
}

pub(crate) fn run(corpus: &Corpus) -> Run {
    let mut log = Log::default();
    for (table, (name, _)) in TABLES.iter().enumerate() {
        let mapped = corpus.map_rows(name, &Corpus::rows(name).concat());
        log.add(Edge::table(table), 0, &mapped.expect("few rows"));
    }
    let bound = BoundPlan::new(corpus.spec(), corpus.plan.rules()).expect("the files fit the plan");
    compute(&Arc::new(BoundPlan { plan: corpus.plan.clone(), ..bound }), &log)
}

/// Runs a job whose log has one batch of each table.
pub(crate) fn compute(plan: &Arc<BoundPlan>, log: &Log) -> Run {
    let (stages, slots) = (Stages::new(&plan.plan, SLOTS as u8), SlotSet::first(SLOTS));
    let records = |source: &Read| {
        let of_source = log
            .all()
            .into_iter()
            .filter(|(key, ..)| key.edge.as_table().map(Read::Upload) == Some(*source));
        (*source, of_source.map(|(key, record, _)| (key, record, slots)).collect())
    };
    let demand = Arc::new(());
    let next = |outputs: &[Output]| {
        let stage = outputs.len() as u8;
        let piece = |from: &u8| outputs[usize::from(*from)].piece(stage, slots);
        Task::Stage {
            plan: plan.clone(),
            stage,
            partitions: slots,
            pieces: stages.inputs(stage).iter().map(piece).collect(),
            batches: stages.reads(stage).iter().map(records).collect(),
            memory: MEMORY,
            demand: Arc::downgrade(&demand),
            views: Vec::new(),
            float_sums: false,
        }
    };
    let (mut task, mut outputs) = (next(&[]), Vec::new());
    loop {
        task = match log.execute(task) {
            TaskOutput::Computed(Computed::Output(output)) => {
                outputs.push(output);
                next(&outputs)
            }
            TaskOutput::Computed(Computed::Merged(merged)) => {
                let (ends, durability) =
                    (vec![1; log.0.len()], Durability { replicas: 3, min_copies: 2 });
                Task::End(
                    Ending { plan: plan.clone(), ends, durability, summaries: log.all() },
                    merged,
                )
            }
            TaskOutput::Results(manifest, chunks) => {
                let chunks = chunks.iter().map(|(_, run)| read(run)).collect();
                return Run { manifest, chunks };
            }
            other => panic!("expected a stage or results, found {other:?}"),
        };
    }
}
