//! When the log may delete a segment whose records it has copied.

use cortado_protocol::Edge;
use cortado_protocol::stream::Floors;

use super::*;
use crate::jobs::purpose::{Fetch, Purpose};

/// Begins a task that reads records, and returns the input that ends it.
fn begin_reading(bench: &mut Bench) -> Input {
    let fetch = Fetch { from: node("b"), job: JobId(1), round: 1 };
    bench.core.out.run(Task::Excerpts(Vec::new()), Purpose::Fetch(fetch));
    bench.input(Input::Tick);
    Input::TaskDone(bench.tasks.pop().unwrap(), execute(Task::Excerpts(Vec::new()), &Vec::new()))
}

fn copy(bench: &mut Bench, segment: u32) {
    bench.input(Input::Moved { segment, records: Vec::new() });
}

#[test]
fn a_copied_segment_stays_for_the_tasks_that_began_before_the_copy() {
    let mut bench = Bench::new(1);
    copy(&mut bench, 1);
    let [first, second] = [(); 2].map(|()| begin_reading(&mut bench));
    copy(&mut bench, 2);
    let _later = begin_reading(&mut bench);
    bench.input(second);
    assert_eq!(bench.released, [1]);
    bench.input(first);
    assert_eq!(bench.released, [1, 2]);
}

#[test]
fn a_full_disk_waits_for_no_task() {
    let mut bench = Bench::new(1);
    let _running = begin_reading(&mut bench);
    copy(&mut bench, 1);
    bench.input(Input::AppendRefused(0));
    assert_eq!(bench.released, [1]);
}

#[test]
fn a_purge_waits_for_no_task() {
    let mut bench = Bench::new(1);
    let _running = begin_reading(&mut bench);
    copy(&mut bench, 1);
    let checkpoint = (Edge::output(node("b"), 1), 2);
    let floors = Floors { before_ms: 20_000, checkpoint, generation: 0, floors: Vec::new() };
    bench.core.facts.retention.retire(JobId(1), floors);
    bench.core.purge(JobId(1), node("b"));
    copy(&mut bench, 2);
    assert_eq!(bench.released, [1, 2]);
}
