//! The cost of a batch: decoding it with filters and groups, and computing the stages from its deltas.

use std::fmt::Write;
use std::hint::black_box;

use cortado_engine::csv::read_header;
use cortado_engine::stages::{Deltas, Stages, compute_all};
use cortado_engine::{COFFEE, Plan, Space, map_batch};
use cortado_protocol::JobId;
use cortado_protocol::job::{BatchHeader, trace_id};
use cortado_protocol::{META_SLOT, content_hash};
use criterion::{Criterion, Throughput, criterion_group, criterion_main};

const SLOTS: usize = 64;
/// Rows of a batch of about 1 MiB.
const ROWS: u64 = 12_000;

/// Batches that a slot folds.
const BATCHES: u64 = 8;

/// Numbers that look random but are the same in every run (SplitMix64, Steele et al., OOPSLA 2014).
fn drawn(at: u64) -> u64 {
    let state = (at + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

fn transactions() -> String {
    let mut text = "transaction_id,store_id,payment_method_id,voucher_id,user_id,original_amount,\
        discount_applied,final_amount,created_at\n"
        .to_owned();
    for row in 0..ROWS {
        let random = drawn(row);
        let (store, user) = (random % 10 + 1, random % 1_000_000);
        let (whole, cents) = (random >> 20 & 127, random >> 30 & 63);
        let (day, hour, minute) = (random >> 40 & 15, random >> 45 & 15, random >> 50 & 31);
        let _ = writeln!(
            text,
            "{random:016x}-{row:08x},{store},{},,{user}.0,{whole}.{cents:02},0.0,{whole}.\
             {cents:02},2024-07-{:02} {hour:02}:{minute:02}:07",
            random % 5,
            day + 1,
        );
    }
    text
}

fn items() -> String {
    let mut text = "transaction_id,item_id,quantity,unit_price,subtotal,created_at\n".to_owned();
    for row in 0..ROWS {
        let random = drawn(row);
        let (item, quantity) = (random % 8 + 1, random >> 8 & 3);
        let _ = writeln!(
            text,
            "{random:016x}-{row:08x},{item},{quantity},9.5,{}.5,2024-08-{:02} 12:30:00",
            quantity * 9,
            (random >> 40 & 15) + 1,
        );
    }
    text
}

/// Floats with sums, which are exact, and everything that needs more than a sum.
const READINGS: &str = r#"
name = "readings"
[tables.readings]
files = "readings.csv"
columns = { sensor = "int", value = "float64", at = "int" }
[[queries]]
output = "sums.csv"
from = "readings"
group_by = { sensor = "sensor" }
aggregates = { sum = "sum(value)", mean = "avg(value)" }
[[queries]]
output = "others.csv"
from = "readings"
group_by = { sensor = "sensor" }
aggregates = { spread = "stddev(value)", last = "last(value order by at)", kinds = "count(distinct value)" }
"#;

fn readings() -> String {
    let mut text = "sensor,value,at\n".to_owned();
    for row in 0..5 * ROWS {
        let random = drawn(row);
        let (whole, fraction) = (random >> 20 & 127, random >> 30 & 0xffff);
        let _ = writeln!(text, "{},{whole}.{fraction:05},{row}", random % 1_000);
    }
    text
}

/// Nearly as many groups as rows.
const ACCOUNTS: &str = r#"
name = "accounts"
[tables.accounts]
files = "accounts.csv"
columns = { account = "text", product = "int", pieces = "int", price = "decimal(6)" }
[[queries]]
output = "accounts.csv"
from = "accounts"
group_by = { account = "account" }
aggregates = { pieces = "sum(pieces)", most = "max(pieces)", price = "avg(price)" }
[[queries]]
output = "products.csv"
from = "accounts"
group_by = { product = "product" }
aggregates = { pieces = "sum(pieces)", price = "sum(price)" }
"#;

fn accounts() -> String {
    let mut text = "account,product,pieces,price\n".to_owned();
    for row in 0..2 * ROWS {
        let random = drawn(row);
        let (account, product) = (random % 100_000, random >> 20 & 0xffff);
        let (pieces, whole, fraction) = (random >> 40 & 15, random >> 44 & 63, random >> 50);
        let _ = writeln!(text, "id{account:010},{product},{pieces},{whole}.{fraction:06}");
    }
    text
}

fn batches(criterion: &mut Criterion) {
    let plan = |text| Plan::parse(text).expect("the plan is valid");
    let (coffee, floats, groups) = (plan(COFFEE), plan(READINGS), plan(ACCOUNTS));
    for (plan, table, text) in [
        (&coffee, 0, transactions()),
        (&coffee, 1, items()),
        (&floats, 0, readings()),
        (&groups, 0, accounts()),
    ] {
        let name = &plan.tables()[table].name;
        let header = read_header(&cortado_engine::csv::Dialect::default(), text.as_bytes(), true)
            .expect("a header");
        let cortado_engine::csv::HeaderRead::Header { fields, bytes, .. } = header else {
            panic!("the header is whole")
        };
        let layout = plan.bind_header(table, &fields).expect("the header fits");
        let payload = &text.as_bytes()[bytes..];
        let header = BatchHeader {
            table: table as u16,
            number: 0,
            file: 0,
            offset: bytes as u64,
            first_line: 2,
            content: content_hash(payload),
            trace: trace_id(JobId(0), table as u16, 0),
            stream: None,
        };
        let mut group = criterion.benchmark_group(name);
        group.throughput(Throughput::Bytes(payload.len() as u64));
        let map = || {
            map_batch(plan, SLOTS, &layout, &header, payload).expect("a batch of coffee is small")
        };
        group.bench_function("map", |bencher| bencher.iter(|| black_box(map())));
        let mapped = map();
        let deltas: Vec<_> = mapped.deltas.iter().filter(|(slot, _)| *slot != META_SLOT).collect();
        group.throughput(Throughput::Bytes(
            BATCHES * deltas.iter().map(|(_, d)| d.len() as u64).sum::<u64>(),
        ));
        group.bench_function("stages", |bencher| {
            bencher.iter(|| {
                let (stages, space) = (Stages::new(plan, SLOTS as u8), Space::unlimited());
                let mut scan = Deltas::default();
                // Most groups of a batch were in earlier ones, too.
                for (slot, delta) in (0..BATCHES).flat_map(|_| &deltas) {
                    scan.add(table, (*slot, delta));
                }
                black_box(compute_all(&stages, &scan, &space).expect("no scratch files"));
            });
        });
        group.finish();
    }
}

criterion_group!(engine, batches);
criterion_main!(engine);
