//! Runs the corpus as a job, with the tasks that a node has for protocol 22.

use std::sync::Arc;

use bytes::Bytes;
use cortado_core::task::{self, Ending, Records, Task, TaskOutput};
use cortado_core::{BoundPlan, Budget, Located, RecordRef};
use cortado_engine::{Durability, Mapped};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::frame::to_postcard;
use cortado_protocol::job::Manifest;
use cortado_protocol::{Edge, EntryKey, Slot, SlotSet};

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

    /// A slot's delta of each batch.
    pub(crate) fn deltas(&self, slot: Slot) -> Vec<((Edge, u64), Bytes)> {
        let delta = |entry: &Entry| {
            let EntryKey { edge, number, .. } = entry.head.key;
            ((edge, number), entry.delta(slot).unwrap_or_default())
        };
        self.0.iter().map(delta).collect()
    }

    pub(crate) fn execute(&self, task: Task) -> TaskOutput {
        match task::execute(task, self) {
            TaskOutput::Failed(message) | TaskOutput::Mismatch(message) => panic!("{message}"),
            output => output,
        }
    }

    fn outputs(&self, task: Task) -> Vec<(Slot, Bytes)> {
        match self.execute(task) {
            TaskOutput::Outputs(outputs) => outputs,
            other => panic!("expected the outputs of slots, found {other:?}"),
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

/// What the nodes send to each other and store while they run the job.
pub(crate) struct Run {
    pub(crate) folds: Vec<(Slot, Bytes)>,
    /// The tail of each request for a lookup.
    pub(crate) keys: Vec<Bytes>,
    /// The answers, with table and slot.
    pub(crate) rows: Vec<(usize, Slot, Bytes)>,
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
    let plan = Arc::new(BoundPlan { plan: corpus.plan.clone(), ..bound });
    let budget = Budget::of(MEMORY, 1);
    let folds = log.outputs(Task::Fold {
        plan: plan.clone(),
        slots: SlotSet::first(SLOTS),
        entries: log.all(),
        memory: budget,
    });
    let durability = Durability { replicas: 3, min_copies: 2 };
    let ending = Ending {
        plan: plan.clone(),
        ends: vec![1; TABLES.len()],
        durability,
        summaries: log.all(),
    };
    let mut task = Task::Finish { ending, outputs: folds.clone(), memory: MEMORY };
    let (mut keys, mut rows) = (Vec::new(), Vec::new());
    loop {
        let (state, requests) = match log.execute(task) {
            TaskOutput::Lookups(state, requests) => (state, requests),
            TaskOutput::Results(manifest, chunks) => {
                return Run {
                    folds,
                    keys,
                    rows,
                    manifest,
                    chunks: chunks.iter().map(read).collect(),
                };
            }
            other => panic!("expected lookups or results, found {other:?}"),
        };
        let before = rows.len();
        for request in requests {
            keys.push(to_postcard(&request.keys));
            let (plan, table, mut entries) = (plan.clone(), request.table, log.all());
            entries.retain(|(key, ..)| key.edge == Edge::table(table));
            let lookup = Task::Lookup { plan, table, keys: request.keys, entries, memory: budget };
            rows.extend(log.outputs(lookup).into_iter().map(|(slot, rows)| (table, slot, rows)));
        }
        task = Task::Join { state, rows: rows[before..].to_vec(), memory: MEMORY };
    }
}
