//! Limits on what a plan makes of a batch, and the memory that a scan reports.

use std::fmt::Write;

use cortado_engine::stages::{Deltas, Stages, compute_all};
use cortado_engine::{MAP_BYTES, MapError, Mapped, MemoryScratch, Plan, Space, map_batch};
use cortado_protocol::META_SLOT;
use cortado_protocol::job::BatchHeader;

use crate::support::FIRST_BATCH;

/// A plan over a table with a number and a text.
fn plan(queries: &str) -> Plan {
    let table = "name = 'x'\n[tables.x]\nfiles = 'x.csv'\n\
                 [tables.x.columns]\nn = 'int'\nt = 'text'\n";
    Plan::parse(&format!("{table}{queries}")).unwrap()
}

fn map(plan: &Plan, payload: &str) -> Result<Mapped, MapError> {
    let layout = plan.bind_header(0, &["n".to_owned(), "t".to_owned()]).unwrap();
    let content = cortado_protocol::content_hash(payload.as_bytes());
    let header = BatchHeader { content, trace: 1, ..FIRST_BATCH };
    map_batch(plan, 4, &layout, &header, payload.as_bytes())
}

fn columns(count: usize, expression: impl Fn(usize) -> String) -> String {
    let columns: Vec<_> = (0..count).map(|c| format!("c{c} = \"{}\"", expression(c))).collect();
    let columns = columns.join(", ");
    format!("[[queries]]\noutput = 'q.csv'\nfrom = 'x'\ncolumns = {{ {columns} }}\n")
}

#[test]
fn what_no_entry_can_hold_is_not_made() {
    let plan = plan(&columns(60, |_| "t".to_owned()));
    let row = format!("1,{}\n", "x".repeat(1000));
    assert!(map(&plan, &row.repeat(200)).is_ok());
    let payload = row.repeat(1000);
    let error = map(&plan, &payload).unwrap_err();
    assert_eq!(error, MapError::Output(payload.len()));
    let message = error.to_string();
    assert!(
        message.starts_with("this plan makes more than 16.0 MiB of a batch of 1.0 MiB"),
        "{message}"
    );
    // One long row is enough.
    let wide = format!("1,{}\n", "x".repeat(1_000_000));
    assert_eq!(map(&plan, &wide).unwrap_err(), MapError::Output(wide.len()));
}

#[test]
fn what_takes_too_much_memory_is_not_begun() {
    let plan = plan(&columns(64, |c| format!("n + {c}")));
    let rows = "1,a\n".repeat(500_000);
    let Err(MapError::Memory { bytes, rows: 500_000 }) = map(&plan, &rows) else {
        panic!("it was taken")
    };
    assert!(bytes > MAP_BYTES);
    assert!(map(&plan, &"1,a\n".repeat(100_000)).is_ok());
}

#[test]
fn groups_that_do_not_fit_spill_and_a_full_disk_says_so() {
    let plan = plan(
        "[[queries]]\noutput = 'few.csv'\nfrom = 'x'\ngroup_by = { t = 't' }\naggregates = { s = 'sum(n)' }\n\
         [[queries]]\noutput = 'many.csv'\nfrom = 'x'\ngroup_by = { n = 'n' }\naggregates = { c = 'count(*)' }\n",
    );
    const GROUPS: usize = 50_000;
    let mut rows = String::new();
    (0..GROUPS).for_each(|n| writeln!(rows, "{n},a").unwrap());
    let (stages, deltas) = (Stages::new(&plan, 4), map(&plan, &rows).unwrap().deltas);
    let mut scan = Deltas::default();
    deltas
        .iter()
        .filter(|(slot, _)| *slot != META_SLOT)
        .for_each(|(slot, delta)| scan.add(0, (*slot, delta)));
    let (roomy, full) = (MemoryScratch::new(usize::MAX), MemoryScratch::new(100));
    let space = Space::new(1 << 16, &roomy);
    let merged = compute_all(&stages, &scan, &space).unwrap();
    assert!(roomy.used() > 3 * GROUPS, "{}", roomy.used());
    assert_eq!(merged.reports[1].rows, GROUPS as u64);
    drop(merged);
    let error = compute_all(&stages, &scan, &Space::new(1 << 16, &full)).unwrap_err();
    assert!(error.to_string().ends_with("of 100 bytes"), "{error}");
    drop(space);
    assert_eq!((roomy.used(), full.used()), (0, 0), "the files of a task vanish");
}

#[test]
fn different_values_count_as_memory_once() {
    let plan = plan(
        "[[queries]]\noutput = 'q.csv'\nfrom = 'x'\naggregates = { c = 'count(distinct n)' }\n",
    );
    const VALUES: usize = 50_000;
    let mut rows = String::new();
    (0..VALUES).for_each(|n| writeln!(rows, "{n},a").unwrap());
    let deltas = map(&plan, &rows).unwrap().deltas;
    let (slot, delta) = deltas.iter().find(|(slot, _)| *slot != META_SLOT).unwrap();
    let (mut scan, scratch) = (Deltas::default(), MemoryScratch::new(0));
    (0..100).for_each(|_| scan.add(0, (*slot, delta)));
    // A hundred copies of the values would need scratch files, which have no room.
    let merged =
        compute_all(&Stages::new(&plan, 4), &scan, &Space::new(32 << 20, &scratch)).unwrap();
    assert_eq!(merged.reports[0].load().unwrap().bytes, format!("c\n{VALUES}\n"));
}
