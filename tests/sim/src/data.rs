//! A small dataset, cut into batches, and the answer a reference model gives.

use std::fmt::Write;
use std::sync::Arc;

use bytes::Bytes;
use cortado_dataset::Batch;
use cortado_engine::csv::{Cut, Cutter, HeaderRead, read_header};
use cortado_engine::{Durability, Plan, Recompute, ReportFile, TableSchema};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, TableFiles, trace_id};
use cortado_protocol::{JobId, Rules, content_hash, frame, limits};
use cortado_sdk::Reply;
use cortado_sdk::upload::{Read, Reads, Source};
use futures_util::{StreamExt, stream};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Slots of every job.
pub(crate) const SLOTS: u8 = 8;

/// A job's specification and its batches, table by table.
#[derive(Clone, Debug)]
pub struct Dataset {
    /// What to submit.
    pub spec: JobSpec,
    /// The batches of each table, in order.
    pub tables: Vec<Vec<(BatchHeader, Bytes)>>,
}

impl Source for Dataset {
    fn read<'a>(&'a self, _: &'a Arc<JobSpec>, _: Rules, tables: Vec<u16>) -> Reply<'a, Reads> {
        let mut reads = Vec::new();
        for table in tables {
            let all = &self.tables[usize::from(table)];
            let read = |(header, payload)| Read::Batch(Batch { header, payload, lines: 0 });
            reads.extend(all.iter().cloned().map(read));
            reads.push(Read::End { table, batches: all.len() as u64 });
        }
        Box::pin(async { Ok(stream::iter(reads).boxed()) })
    }
}

impl Dataset {
    /// A coffee dataset drawn from a seed: fewer than so many transactions in small batches, with
    /// ties, anonymous users and rows that can't be read.
    #[must_use]
    pub fn coffee(job: JobId, seed: u64, rows: usize) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed);
        let count = rng.random_range(0..rows);
        let target = rng.random_range(200..2_000);
        let text = cortado_engine::COFFEE;
        let plan = Plan::parse(text).expect("the coffee plan is valid");
        let texts = [
            vec![transactions(rng, count), transactions(rng, count / 3)],
            vec![items(rng, count)],
            vec![users(rng)],
            vec![stores()],
            vec![menu()],
        ];
        let named = |(table, texts): (&TableSchema, Vec<String>)| {
            let name = |file| format!("{}/{file}.csv", table.name);
            (table.name.clone(), (0..).map(name).zip(texts).collect())
        };
        Self::of(
            job,
            (plan.name(), text),
            plan.tables().iter().zip(texts).map(named).collect(),
            target,
        )
    }

    /// The job of a plan with this name and text, over tables with these files, in batches of about `target` bytes.
    pub(crate) fn of(
        job: JobId,
        (plan_name, text): (&str, &str),
        texts: Vec<(String, Vec<(String, String)>)>,
        target: usize,
    ) -> Self {
        let (mut named, mut tables) = (Vec::new(), Vec::new());
        for (table, (name, texts)) in (0..).zip(texts) {
            let (mut files, mut batches) = (Vec::new(), Vec::new());
            for (file, (name, text)) in (0..).zip(texts) {
                let header = cut(job, table, file, &text, target, &mut batches).into();
                files.push(FileSpec { name, bytes: text.len() as u64, header });
            }
            named.push(TableFiles { name, files });
            tables.push(batches);
        }
        named.extend(tables.is_empty().then(TableFiles::none));
        let (owner, plan_name, plan_toml) = (String::new(), plan_name.to_owned(), text.to_owned());
        Self {
            spec: JobSpec { job, owner, plan_name, plan_toml, slots: SLOTS, tables: named },
            tables,
        }
    }

    /// Adds so many files without rows, and makes the specification a kilobyte shorter than the longest head of
    /// a frame. The last files have headers of their own, with one more column of a long name.
    pub(crate) fn filled(mut self, files: usize) -> Self {
        const LONG_HEADERS: usize = 40;
        if files == 0 {
            return self;
        }
        let header = self.spec.tables[0].files[0].header.clone();
        let file = |n| FileSpec { name: format!("{n:090}.csv"), bytes: 1, header: header.clone() };
        self.spec.tables[0].files.extend((0..files).map(file));
        let long = files.min(LONG_HEADERS);
        let room = limits::HEAD_BYTES - 1_024 - frame::to_postcard(&self.spec).len();
        let length = room / long - frame::to_postcard(&&header[..]).len() - 8;
        for (n, file) in self.spec.tables[0].files.iter_mut().rev().take(long).enumerate() {
            let column = format!("{n:04}{}", "x".repeat(length));
            file.header = header.iter().cloned().chain([column]).collect();
        }
        self
    }

    /// What one process computes from all batches.
    ///
    /// # Panics
    /// If the engine can't compute its own plan: nothing can be simulated then.
    #[must_use]
    pub fn answer(&self, durability: Durability) -> Vec<ReportFile> {
        let plan = Plan::parse(&self.spec.plan_toml).expect("the plan is valid");
        let mut model = Recompute::new(&plan, &self.spec).expect("the dataset fits the plan");
        for (header, payload) in self.tables.iter().flatten() {
            model.add(header, payload).expect("a batch of the dataset");
        }
        model.finish(durability).expect("all batches are there")
    }
}

fn cut(
    job: JobId,
    table: u16,
    file: u32,
    text: &str,
    target: usize,
    batches: &mut Vec<(BatchHeader, Bytes)>,
) -> Vec<String> {
    let bytes = Bytes::copy_from_slice(text.as_bytes());
    let Ok(HeaderRead::Header { fields, bytes: mut at, lines }) =
        read_header(&cortado_engine::csv::Dialect::default(), &bytes, true)
    else {
        unreachable!("the generated header is a line");
    };
    let mut line = lines + 1;
    let mut cutter = Cutter::new(target);
    loop {
        let (len, breaks, keep) = match cutter.next(&bytes[at..], true) {
            Cut::Batch { len, lines } => (len, lines, true),
            Cut::Skip { len, lines } => (len, lines, false),
            Cut::NeedMore | Cut::End => return fields,
        };
        if keep {
            let payload = bytes.slice(at..at + len);
            let number = batches.len() as u64;
            let header = BatchHeader {
                table,
                number,
                file,
                offset: at as u64,
                first_line: line,
                content: content_hash(&payload),
                trace: trace_id(job, table, number),
                stream: None,
            };
            batches.push((header, payload));
        }
        at += len;
        line += breaks;
    }
}

fn time(rng: &mut StdRng) -> String {
    let year = rng.random_range(2023..2027);
    let (month, day) = (rng.random_range(1..13), rng.random_range(1..29));
    let (hour, minute) = (rng.random_range(0..24), rng.random_range(0..60));
    format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:00")
}

fn transactions(rng: &mut StdRng, count: usize) -> String {
    let mut text = "transaction_id,store_id,payment_method_id,voucher_id,user_id,\
        original_amount,discount_applied,final_amount,created_at\n"
        .to_owned();
    for _ in 0..count {
        let id: u64 = rng.random();
        let store = rng.random_range(1..4);
        let user = match rng.random_range(0..4) {
            0 => String::new(),
            1 => format!("{}.0", rng.random_range(1..9)),
            _ => rng.random_range(1..9).to_string(),
        };
        let amount = match rng.random_range(0..30) {
            0 => "oops".to_owned(),
            1 => "12.5".to_owned(),
            // Cents that no floating-point number holds.
            2 => "9007199254740993.07".to_owned(),
            _ => format!("{}.{:02}", rng.random_range(1..150), rng.random_range(0..100)),
        };
        let at = time(rng);
        let _ = writeln!(text, "{id:016x},{store},1,,{user},{amount},0.0,{amount},{at}");
    }
    text
}

fn items(rng: &mut StdRng, count: usize) -> String {
    let mut text = "transaction_id,item_id,quantity,unit_price,subtotal,created_at\n".to_owned();
    for _ in 0..count {
        let (item, quantity) = (rng.random_range(1..5), rng.random_range(1..4));
        let at = time(rng);
        let _ = writeln!(text, "t,{item},{quantity},2.5,{}.0,{at}", quantity * 2);
    }
    text
}

fn users(rng: &mut StdRng) -> String {
    let mut text = "user_id,gender,birthdate,registered_at\n".to_owned();
    for user in 1..9 {
        let year = rng.random_range(1950..2005);
        let _ = writeln!(text, "{user},f,{year}-02-03,2023-01-01 00:00:00");
    }
    text
}

fn stores() -> String {
    let mut text =
        "store_id,store_name,street,postal_code,city,state,latitude,longitude\n".to_owned();
    for (store, name) in [(1, "North"), (2, "\"South, Hill\""), (3, "Quay")] {
        let _ = writeln!(text, "{store},{name},s,1,c,st,0.0,0.0");
    }
    text
}

fn menu() -> String {
    let mut text =
        "item_id,item_name,category,price,is_seasonal,available_from,available_to\n".to_owned();
    for (item, name) in [(1, "Espresso"), (2, "Mocha"), (3, "Latte"), (4, "Tea")] {
        let _ = writeln!(text, "{item},{name},c,2.5,False,,");
    }
    text
}
