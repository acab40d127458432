use std::cell::Cell;

use cortado_protocol::Edge;
use cortado_protocol::job::{FileSpec, JobSpec, TableFiles};

use super::*;
use crate::storage::record::RecordRef;
use crate::testing::FIRST_BATCH;

const SLOTS: u8 = 64;
const KEYS: u64 = 8_000;

/// Records in memory. Counts how often a task lets others run, and the parts that run alone.
#[derive(Default)]
struct Tape {
    records: Vec<Bytes>,
    pauses: Cell<u32>,
    alone: Cell<u32>,
}

impl Records for Tape {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.records.get(record.offset as usize).cloned()
    }

    fn alone(&self, work: &mut dyn FnMut()) {
        self.alone.set(self.alone.get() + 1);
        work();
    }

    fn between(&self) {
        self.pauses.set(self.pauses.get() + 1);
    }
}

/// A job with a table of the columns `n` and `t`, and these queries.
fn plan(queries: &str) -> Arc<BoundPlan> {
    let table = "name = 'p'\n[tables.x]\nfiles = 'x*.csv'\ncolumns = { n = 'int', t = 'text' }\n";
    let header = ["n", "t"].map(str::to_owned).into();
    let file = FileSpec { name: "x.csv".to_owned(), bytes: 1, header };
    let spec = JobSpec {
        job: JobId(1),
        owner: String::new(),
        plan_name: "x".to_owned(),
        plan_toml: format!("{table}{queries}"),
        slots: SLOTS,
        tables: vec![TableFiles { name: "x".to_owned(), files: vec![file] }],
    };
    Arc::new(BoundPlan::new(spec, cortado_protocol::Rules::NEWEST).unwrap())
}

fn map_rows(plan: &Arc<BoundPlan>, number: u64, rows: String, tape: &Tape) -> Mapped {
    let header = BatchHeader { number, ..FIRST_BATCH };
    let wanted = Arc::new(());
    let (payload, demand) = (rows.into(), Arc::downgrade(&wanted));
    let task = Task::Map { plan: Arc::clone(plan), header, payload, demand };
    match execute(task, tape) {
        TaskOutput::Mapped(mapped) => mapped.unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn between_the_slices_of_a_scan_short_tasks_run() {
    let plan = plan(
        "[[queries]]\noutput = 'q.csv'\nfrom = 'x'\ngroup_by = { n = 'n' }\naggregates = { c = 'count(*)' }\n",
    );
    let mut tape = Tape::default();
    let mut entries = Vec::new();
    for number in 0..3 {
        let rows = (0..KEYS).map(|key| format!("{key},a\n")).collect();
        let mapped = map_rows(&plan, number, rows, &tape);
        let key = EntryKey { job: JobId(1), edge: Edge::table(0), number };
        let source = cortado_protocol::entry::Source::default();
        let all = SlotSet::first(SLOTS.into()).or(SlotSet::META);
        let offset = tape.records.len() as u32;
        tape.records.push(Entry::new(key, source, all, &mapped.deltas).encode());
        entries.push((key, RecordRef { segment: 1, offset, len: 1 }, all.minus(SlotSet::META)));
    }
    let demand = Arc::new(());
    let scan = |memory| {
        let task = Task::Stage {
            plan: Arc::clone(&plan),
            stage: 0,
            partitions: SlotSet::first(SLOTS.into()),
            pieces: Vec::new(),
            batches: vec![(Source::Upload(0), entries.clone())],
            memory,
            demand: Arc::downgrade(&demand),
            views: Vec::new(),
            float_sums: false,
        };
        let TaskOutput::Computed(Computed::Output(output)) = execute(task, &tape) else {
            panic!("it fails")
        };
        let groups: u64 = output.sizes().iter().map(|made| made.rows).sum();
        (groups, tape.pauses.take())
    };
    let (groups, pauses) = scan(1 << 30);
    assert_eq!(groups, KEYS, "the groups of all batches are combined");
    let (groups, more_pauses) = scan(1 << 20);
    assert!(
        (KEYS..=3 * KEYS).contains(&groups) && more_pauses >= pauses + 2,
        "{groups}, {more_pauses}"
    );
}

#[test]
fn only_a_batch_that_takes_much_memory_is_mapped_alone() {
    let columns: Vec<_> = (0..60).map(|column| format!("c{column} = 'n + {column}'")).collect();
    let columns = columns.join(", ");
    let plan = plan(&format!(
        "[[queries]]\noutput = 'q.csv'\nfrom = 'x'\nwhere = 'n > 5'\ncolumns = {{ {columns} }}\n"
    ));
    let tape = Tape::default();
    let few = map_rows(&plan, 0, "1,a\n".repeat(1_000), &tape);
    assert_eq!((few.rows, tape.alone.get()), (1_000, 0));
    let many = map_rows(&plan, 1, "1,a\n".repeat(100_000), &tape);
    assert_eq!((many.rows, tape.alone.get()), (100_000, 1));
}
