//! The order of tasks, on a clock of the test.

use std::sync::{Arc, Weak};

use cortado_core::{BoundPlan, RecordRef};
use cortado_protocol::job::{BatchHeader, JobSpec, TableFiles};
use cortado_protocol::{Edge, EntryKey, JobId, SlotSet, client_key};

use super::*;

fn short() -> Task {
    batch("ann", 200)
}

fn plan(owner: &str) -> Arc<BoundPlan> {
    let tables = ["transactions", "transaction_items", "users", "stores", "menu_items"];
    let spec = JobSpec {
        owner: owner.to_owned(),
        job: JobId::v7(1, 1),
        plan_name: "coffee".to_owned(),
        plan_toml: cortado_engine::COFFEE.to_owned(),
        slots: 1,
        tables: tables.map(|name| TableFiles { name: name.to_owned(), files: Vec::new() }).into(),
    };
    Arc::new(BoundPlan::new(spec, cortado_protocol::Rules::NEWEST).unwrap())
}

fn batch(owner: &str, bytes: usize) -> Task {
    let (table, number, file, offset, first_line, content, trace, stream) = Default::default();
    let header = BatchHeader { table, number, file, offset, first_line, content, trace, stream };
    Task::Map { plan: plan(owner), header, payload: vec![0; bytes].into(), demand: Weak::new() }
}

fn long(bytes: u32) -> Task {
    stage("ann", bytes)
}

fn stage(owner: &str, bytes: u32) -> Task {
    let key = EntryKey { job: JobId::v7(1, 1), edge: Edge::JOB, number: 0 };
    let record = (key, RecordRef { segment: 1, offset: 0, len: bytes }, SlotSet::first(1));
    Task::Stage {
        plan: plan(owner),
        stage: 0,
        partitions: SlotSet::first(1),
        pieces: Vec::new(),
        batches: vec![(cortado_engine::stages::Source::Upload(0), vec![record])],
        memory: 1 << 20,
        demand: Weak::new(),
        views: Vec::new(),
        float_sums: false,
    }
}

fn id(task: Option<Waiting>) -> Option<u64> {
    task.map(|waiting| waiting.id)
}

#[test]
fn short_tasks_go_first_and_long_ones_leave_a_thread_free() {
    let now = Instant::now();
    let mut queue = RunQueue::new(2);
    queue.push(1, long(100), now);
    queue.push(2, long(100), now);
    queue.push(3, short(), now);
    assert_eq!(id(queue.next(now)), Some(3));
    assert_eq!(id(queue.next(now)), Some(1));
    queue.done(3, now);
    // The other thread takes no second long task: it stays free for short ones.
    assert_eq!(id(queue.next(now)), None);
    queue.push(4, short(), now);
    queue.push(5, short(), now);
    assert_eq!(id(queue.next(now)), Some(4));
    // Without it, the next one would run between two slices.
    assert_eq!(id(queue.between(100, client_key("ann"), now)), None);
    queue.done(4, now);
    assert_eq!(id(queue.between(100, client_key("ann"), now)), Some(5));
    queue.done(5, now);
    queue.done(1, now);
    assert_eq!(id(queue.next(now)), Some(2));
}

#[test]
fn no_task_of_a_job_takes_a_thread_of_posts_and_look_ups() {
    let tasks = [Task::Read(Vec::new()), batch("ann", 200), batch("ann", 1 << 20), long(100)];
    assert_eq!(tasks.each_ref().map(is_quick), [true, false, false, false]);
}

#[test]
fn an_account_waits_neither_for_the_queue_of_another_nor_for_its_lasting_task() {
    let (now, mut queue) = (Instant::now(), RunQueue::new(2));
    let tasks = [long(100), short(), short(), batch("bob", 200), stage("eve", 1), stage("eve", 1)];
    (1..).zip(tasks).for_each(|(id, task)| queue.push(id, task, now));
    assert_eq!(id(queue.next(now + PATIENCE)), Some(1));
    assert_eq!(id(queue.next(now + PATIENCE)), Some(4));
    assert_eq!(id(queue.between(100, client_key("ann"), now)), None);
    assert_eq!(id(queue.guest(now + LASTING / 2)), None);
    let later = now + 2 * LASTING;
    let guest = queue.guest(later).unwrap();
    assert!(matches!((guest.id, guest.task), (5, Task::Stage { memory: 0x1_0000, .. })));
    assert_eq!(id(queue.guest(later)), None);
    queue.done(5, later);
    assert_eq!(id(queue.guest(later)), Some(6));
}

/// A stream with more batches than the processors could map had no rows until they stopped.
#[test]
fn a_long_task_waits_only_for_a_while_for_short_ones_that_do_not_end() {
    let began = Instant::now();
    let mut queue = RunQueue::new(1);
    queue.push(0, long(100), began);
    queue.push(1, long(100), began);
    let order = (0..5).map(|step| {
        let now = began + step * PATIENCE / 2;
        queue.push(9, short(), now);
        let Waiting { id, .. } = queue.next(now).unwrap();
        queue.done(id, now);
        id
    });
    assert_eq!(order.collect::<Vec<_>>(), [9, 9, 0, 9, 1]);
}

/// Small jobs waited for up to ten seconds for the windows of a busy stream.
#[test]
fn a_small_task_does_not_wait_for_the_end_of_a_large_one() {
    let now = Instant::now();
    let mut queue = RunQueue::new(2);
    for (id, bytes) in [(1, 8_000), (2, 1_001), (3, 1_000)] {
        queue.push(id, long(bytes), now);
    }
    assert_eq!(id(queue.next(now)), Some(1));
    assert_eq!(id(queue.between(8_000, client_key("ann"), now)), Some(3));
    queue.done(3, now);
    assert_eq!(id(queue.between(8_000, client_key("ann"), now)), None);
    queue.done(1, now);
    assert_eq!(id(queue.next(now)), Some(2));
}
