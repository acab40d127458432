//! Limits on what a plan makes of a batch, and the memory that a fold reports.

use std::fmt::Write;

use cortado_engine::{
    MAP_BYTES, MapError, Mapped, MemoryScratch, Plan, SlotFold, Space, map_batch,
};
use cortado_protocol::META_SLOT;
use cortado_protocol::job::BatchHeader;

/// A plan over a table with a number and a text.
fn plan(queries: &str) -> Plan {
    let table = "name = 'x'\n[tables.x]\nfiles = 'x.csv'\n\
                 [tables.x.columns]\nn = 'int'\nt = 'text'\n";
    Plan::parse(&format!("{table}{queries}")).unwrap()
}

fn map(plan: &Plan, payload: &str) -> Result<Mapped, MapError> {
    let layout = plan.bind_header(0, &["n".to_owned(), "t".to_owned()]).unwrap();
    let content = cortado_protocol::content_hash(payload.as_bytes());
    let header = BatchHeader {
        table: 0,
        number: 0,
        file: 0,
        offset: 0,
        first_line: 1,
        content,
        trace: 1,
        stream: None,
    };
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
fn a_fold_knows_what_it_takes_and_which_query_it_is() {
    let plan = plan(
        "[[queries]]\noutput = 'few.csv'\nfrom = 'x'\ngroup_by = { t = 't' }\naggregates = { s = 'sum(n)' }\n\
         [[queries]]\noutput = 'many.csv'\nfrom = 'x'\ngroup_by = { n = 'n' }\naggregates = { c = 'count(*)' }\n",
    );
    const GROUPS: usize = 50_000;
    let mut rows = String::new();
    (0..GROUPS).for_each(|n| writeln!(rows, "{n},a").unwrap());
    let mut fold = SlotFold::new(&plan);
    assert!(fold.bytes() < 1000);
    for (slot, delta) in map(&plan, &rows).unwrap().deltas {
        if slot != META_SLOT {
            fold.add(0, &delta).unwrap();
        }
    }
    // A key of 3 bytes with its end, a hash, an entry of the table, a count; vectors may be half
    // empty.
    let least = GROUPS * (3 + 8 + 8 + 5 + 8);
    let bytes = fold.bytes();
    assert!((least..4 * least).contains(&bytes), "{bytes}");
    // The larger pipeline spills, and a disk without room says so.
    let (roomy, full) = (MemoryScratch::new(usize::MAX), MemoryScratch::new(100));
    fold.spill(&Space::new(1 << 16, &roomy)).unwrap();
    assert!(fold.bytes() < 1000 && roomy.used() > 3 * GROUPS, "{}", roomy.used());
    let error = fold.finish(&Space::new(1 << 16, &full)).unwrap_err();
    assert!(error.to_string().ends_with("of 100 bytes"), "{error}");
    assert_eq!((roomy.used(), full.used()), (0, 0), "the files of a fold that failed vanish");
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
    let (_, delta) = deltas.iter().find(|(slot, _)| *slot != META_SLOT).unwrap();
    let mut fold = SlotFold::new(&plan);
    let mut bytes = Vec::new();
    for _ in 0..3 {
        fold.add(0, delta).unwrap();
        bytes.push(fold.bytes());
    }
    // A value of 3 bytes with its place in the list, and an entry of the table.
    let least = VALUES * (3 + 16 + 5);
    assert!((least..4 * least).contains(&bytes[0]), "{bytes:?}");
    assert!(bytes.iter().all(|later| *later == bytes[0]), "{bytes:?}");
}
