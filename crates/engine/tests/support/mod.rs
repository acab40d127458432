//! Shared by the tests of the engine: datasets, the path through a cluster, and an oracle.
#![allow(dead_code, reason = "each test file uses a part")]

pub(crate) mod coffee;
pub(crate) mod naive;
pub(crate) mod rides;
pub(crate) mod sales;
pub(crate) mod stages;

use bytes::Bytes;
use cortado_engine::csv::{Cut, Cutter, HeaderRead, read_header};
use cortado_engine::sql::{self, Catalog, Query, Unprepared, Work};
use cortado_engine::stages::Merged;
use cortado_engine::{
    Durability, MemoryScratch, Plan, Recompute, ReportFile, Space, SummaryFold, map_batch,
};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, TableFiles};
use cortado_protocol::{JobId, META_SLOT, Slot, content_hash};

pub(crate) const DURABILITY: Durability = Durability { replicas: 3, min_copies: 2 };

/// The files of each table, in the plan's order.
pub(crate) type Dataset = Vec<Vec<(String, Vec<u8>)>>;
pub(crate) type Batch = (BatchHeader, Vec<u8>);

/// The head of the first batch of the first table.
pub(crate) const FIRST_BATCH: BatchHeader = BatchHeader {
    table: 0,
    number: 0,
    file: 0,
    offset: 0,
    first_line: 1,
    content: 0,
    trace: 0,
    stream: None,
};

/// A job with this plan and these files.
pub(crate) fn spec_of(plan_name: &str, slots: u8, tables: Vec<TableFiles>) -> JobSpec {
    let (owner, plan_toml) = Default::default();
    JobSpec { job: JobId(1), owner, plan_name: plan_name.to_owned(), plan_toml, slots, tables }
}

/// A small generator of random numbers: the same seed gives the same dataset.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    /// SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators").
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub(crate) fn below(&mut self, n: u64) -> u64 {
        self.next() % n
    }

    pub(crate) fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(crate) fn pick<'a>(&mut self, from: &[&'a str]) -> &'a str {
        from[self.below(from.len() as u64) as usize]
    }

    pub(crate) fn shuffle<T>(&mut self, items: &mut [T]) {
        for at in (1..items.len()).rev() {
            items.swap(at, self.below(at as u64 + 1) as usize);
        }
    }
}

/// A CSV file of these rows, with the peculiarities of real exports.
pub(crate) fn write_file(random: &mut Random, header: &str, rows: &[Vec<String>]) -> Vec<u8> {
    let mut out = Vec::new();
    if random.chance(5) {
        return out;
    }
    let end: &[u8] = if random.chance(30) { b"\r\n" } else { b"\n" };
    out.extend_from_slice(header.as_bytes());
    out.extend_from_slice(end);
    let quotes = random.chance(50);
    for row in rows {
        if random.chance(3) {
            out.extend_from_slice(end);
        }
        let fields: Vec<_> = row
            .iter()
            .map(|field| {
                let must = field.contains([',', '"', '\n']);
                if must || (quotes && random.chance(20)) {
                    format!("\"{}\"", field.replace('"', "\"\""))
                } else {
                    field.clone()
                }
            })
            .collect();
        out.extend_from_slice(fields.join(",").as_bytes());
        out.extend_from_slice(end);
    }
    if random.chance(30) {
        out.truncate(out.len() - end.len());
    }
    out
}

/// Damages some rows: a missing or extra column, an unreadable value.
pub(crate) fn damage(random: &mut Random, row: &mut Vec<String>) {
    match random.below(40) {
        0 => drop(row.pop()),
        1 => row.push("extra".to_owned()),
        2 => {
            let at = random.below(row.len() as u64) as usize;
            row[at] = random.pick(&["", "x", "1.23456", "2024-02-30 10:00:00", "-", "9e9"]).into();
        }
        _ => {}
    }
}

/// Cuts a dataset like a client.
pub(crate) fn cut(
    plan: &Plan,
    slots: u8,
    dataset: &Dataset,
    target: usize,
) -> (JobSpec, Vec<Batch>) {
    let (mut tables, mut batches) = (Vec::new(), Vec::new());
    for (table, files) in dataset.iter().enumerate() {
        let dialect = plan.tables()[table].files.dialect();
        let mut specs = Vec::new();
        let mut number = 0;
        for (file, (name, bytes)) in files.iter().enumerate() {
            assert!(plan.tables()[table].matches(name), "{name}");
            let HeaderRead::Header { fields, bytes: mut at, lines } =
                read_header(&dialect, bytes, true).unwrap()
            else {
                panic!("a whole file has a header");
            };
            let mut first_line = lines + 1;
            let mut cutter = Cutter::with(dialect, target);
            loop {
                match cutter.next(&bytes[at..], true) {
                    Cut::Batch { len, lines } => {
                        let payload = bytes[at..at + len].to_vec();
                        let header = BatchHeader {
                            table: table as u16,
                            number,
                            file: file as u32,
                            offset: at as u64,
                            first_line,
                            content: content_hash(&payload),
                            ..FIRST_BATCH
                        };
                        batches.push((header, payload));
                        number += 1;
                        at += len;
                        first_line += lines;
                    }
                    Cut::Skip { len, lines } => {
                        at += len;
                        first_line += lines;
                    }
                    Cut::End => break,
                    Cut::NeedMore => panic!("the whole file is there"),
                }
            }
            specs.push(FileSpec {
                name: name.clone(),
                bytes: bytes.len() as u64,
                header: fields.into(),
            });
        }
        tables.push(TableFiles { name: plan.tables()[table].name.clone(), files: specs });
    }
    (spec_of(plan.name(), slots, tables), batches)
}

pub(crate) fn ends(plan: &Plan, batches: &[Batch]) -> Vec<u64> {
    let count = |table| batches.iter().filter(|(h, _)| usize::from(h.table) == table).count();
    (0..plan.tables().len()).map(|table| count(table) as u64).collect()
}

/// The deltas of all batches.
pub(crate) fn ledger(
    plan: &Plan,
    spec: &JobSpec,
    batches: &[Batch],
) -> Vec<(Slot, usize, u64, Bytes)> {
    let (slots, mut ledger) = (usize::from(spec.slots), Vec::new());
    for (header, payload) in batches {
        let table = usize::from(header.table);
        let file = &spec.tables[table].files[header.file as usize];
        let layout = plan.bind_header(table, &file.header).unwrap();
        let mapped = map_batch(plan, slots, &layout, header, payload).unwrap();
        assert_eq!(mapped, map_batch(plan, slots, &layout, header, payload).unwrap());
        assert!(mapped.deltas.windows(2).all(|pair| pair[0].0 < pair[1].0));
        ledger.extend(mapped.deltas.into_iter().map(|(slot, d)| (slot, table, header.number, d)));
    }
    ledger
}

/// The path through a cluster: deltas in any order, and stages whose partitions share tasks at random. It runs
/// once in memory, and once with so little memory that all operators spill.
pub(crate) fn cluster(
    plan: &Plan,
    spec: &JobSpec,
    batches: &[Batch],
    random: &mut Random,
) -> Vec<ReportFile> {
    let mut ledger = ledger(plan, spec, batches);
    random.shuffle(&mut ledger);
    let ends = ends(plan, batches);
    let finish = |space: &Space<'_>, random: &mut Random| {
        let merged = stages::run(plan, spec.slots, &ledger, space, random, |_, _| ()).unwrap();
        with_receipt(plan, (spec, &ends), &ledger, merged)
    };
    let files = finish(&Space::unlimited(), random);
    let scratch = MemoryScratch::new(usize::MAX);
    let bytes: usize = ledger.iter().map(|(.., delta)| delta.len()).sum();
    let memory = bytes >> random.below(7);
    let spilled = finish(&Space::new(memory, &scratch), random);
    assert!(spilled == files, "the result differs with {memory} bytes of memory");
    assert_eq!(scratch.used(), 0, "scratch files vanish");
    files
}

/// Slot, table, batch and delta.
pub(crate) type Ledger = [(Slot, usize, u64, Bytes)];

fn with_receipt(
    plan: &Plan,
    (spec, ends): (&JobSpec, &[u64]),
    ledger: &Ledger,
    merged: Merged,
) -> Vec<ReportFile> {
    let (Merged { reports, scanned, .. }, mut summaries) = (merged, SummaryFold::new(plan));
    for (_, table, number, delta) in ledger.iter().filter(|(slot, ..)| *slot == META_SLOT) {
        summaries.add(*table, *number, delta).unwrap();
    }
    let receipt = summaries.receipt(spec, ends, DURABILITY, &reports, &scanned).unwrap();
    let mut files: Vec<_> = reports.iter().map(|report| report.load().unwrap()).collect();
    receipt.check().unwrap();
    let hashes =
        files.iter().map(|file| (&file.name, format!("{:016x}", content_hash(&file.bytes))));
    assert!(hashes.eq(receipt.results.iter().map(|result| (&result.name, result.hash.clone()))));
    files.push(receipt.to_file());
    files
}

pub(crate) fn recompute(plan: &Plan, spec: &JobSpec, batches: &[Batch]) -> Vec<ReportFile> {
    loaded(plan, spec, batches).finish(DURABILITY).unwrap()
}

/// A job in one process that has all its batches.
pub(crate) fn loaded(plan: &Plan, spec: &JobSpec, batches: &[Batch]) -> Recompute {
    let mut recompute = Recompute::new(plan, spec).unwrap();
    for (header, payload) in batches {
        recompute.add(header, payload).unwrap();
    }
    recompute
}

/// Runs a plan in clusters and in one process, for each size of batches and number of slots; all must agree.
pub(crate) fn agreed(plan: &str, dataset: &Dataset, ways: [(usize, u8); 3]) -> Vec<ReportFile> {
    let plan = Plan::parse(plan).unwrap();
    let mut results: Vec<Vec<ReportFile>> = Vec::new();
    for (seed, (target, slots)) in (1..).zip(ways) {
        let (spec, batches) = cut(&plan, slots, dataset, target);
        let files = cluster(&plan, &spec, &batches, &mut Random(seed));
        assert_eq!(files, recompute(&plan, &spec, &batches));
        results.push(files);
    }
    let all_equal = results.windows(2).all(|pair| pair[0][0] == pair[1][0]);
    assert!(all_equal, "the cut of batches shows in the result");
    results.remove(0)
}

/// The plan of a query.
pub(crate) fn prepared(query: &str, catalog: &Catalog) -> Result<Plan, Unprepared> {
    let work = Work::Reports(vec![("result.csv".to_owned(), Query::new(query))]);
    Ok(sql::prepare("sql", &work, catalog)?.plan)
}

pub(crate) fn text(file: &ReportFile) -> &str {
    std::str::from_utf8(&file.bytes).unwrap()
}
