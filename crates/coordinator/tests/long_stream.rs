//! A stream that runs on takes no more memory in the core than when its oldest events were retired first.
//!
//! This is the only test in its process, because the counter counts all allocations of the process.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alone;

use std::fmt::Write;
use std::time::Duration;

use alone::Node;
use cortado_core::Budget;
use cortado_stream::{EVENTS, time_text};
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// A batch comes every two seconds.
const BATCH_EVERY: Duration = Duration::from_secs(2);
const EVENTS_PER_BATCH: u64 = 10;
/// Events are kept for a minute, so many batches.
const KEPT: u64 = 30;
/// The publisher begins anew after so many batches, and so often.
const GENERATION: u64 = 150;
const GENERATIONS: u64 = 12;
/// Most bytes that may be added after the second generation: 8 for each batch.
const MORE: usize = 12_000;

/// The built-in plan, without schemas, and with little to keep.
fn plan() -> String {
    let (before, after) = EVENTS.split_once("[schemas]").unwrap();
    let (_, after) = after.split_once("[[windows]]").unwrap();
    let before = before.replace("horizon = \"10m\"", "horizon = \"10s\"");
    let plan = format!("{before}[[windows]]{after}");
    assert!(plan.contains("retention = \"7d\"") && plan.contains("horizon = \"10s\""));
    let alerts = "window = \"analytics.window\"";
    plan.replace("retention = \"7d\"", "retention = \"1m\"")
        .replace(alerts, &format!("{alerts}\nhistory = 6\nleast = 2"))
}

/// The new events of a batch.
fn lines(batch: u64, now_ms: i64) -> String {
    let mut text = String::new();
    for event in 0..EVENTS_PER_BATCH {
        let (id, at) = (batch * EVENTS_PER_BATCH + event, time_text(now_ms));
        let (region, severity) = (id % 4, id % 3);
        writeln!(
            text,
            "{{\"event_id\":\"e{id}\",\"timestamp\":\"{at}\",\"region\":\"r{region}\",\
             \"source\":\"security.incident\",\"payload\":{{\"severity\":\"s{severity}\",\
             \"crime_type\":\"theft\"}}}}"
        )
        .unwrap();
    }
    text
}

#[test]
fn a_stream_that_runs_on_takes_no_more_memory() {
    let mut node = Node::new(Budget::of(1 << 30, 1));
    node.start_stream(plan());

    let mut taken = Vec::new();
    for generation in 0..GENERATIONS {
        let publisher = node.open("p");
        for number in 0..GENERATION {
            let lines = lines(generation * GENERATION + number, node.wall_ms());
            node.publish(&publisher, number, lines, number == GENERATION - 1);
            node.pass(BATCH_EVERY, 4);
        }
        taken.push(MEMORY.current_usage() - node.disk.bytes);
    }
    let status = node.status();
    let batches = GENERATIONS * GENERATION;
    assert_eq!(status.events.received, batches * EVENTS_PER_BATCH);
    assert!(status.retired.unwrap().counted > (batches - 2 * KEPT) * EVENTS_PER_BATCH);
    println!("bytes after each generation of the publisher: {taken:?}");
    let more = taken.last().unwrap().saturating_sub(taken[1]);
    assert!(more <= MORE, "{more} bytes more: {taken:?}");
}
