//! The queries 1 and 6 of TPC-H at scale 0.1. The answers are those of DuckDB 2.0.1 over the same table, with
//! exact decimals and averages rounded half to even. Those of query 1 are also the ones that DuckDB
//! publishes, to the digits that it prints.

use std::fmt::Write;

use cortado_engine::{Durability, Plan, Recompute};
use cortado_protocol::content_hash;
use cortado_protocol::job::{BatchHeader, FileSpec, TableFiles};
use tpchgen::csv::LineItemCsv;
use tpchgen::distribution::Distributions;
use tpchgen::generators::LineItemGenerator;
use tpchgen::text::TextPool;

use crate::support::{FIRST_BATCH, spec_of};

const SCALE: f64 = 0.1;
/// The table has one file for each part, and each file is one batch.
const PARTS: i32 = 12;

const PLAN: &str = r#"
name = "tpch"

[tables.lineitem]
files = "lineitem-*.csv"
[tables.lineitem.columns]
l_quantity = "decimal(2)"
l_extendedprice = "decimal(2)"
l_discount = "decimal(2)"
l_tax = "decimal(2)"
l_returnflag = "text"
l_linestatus = "text"
l_shipdate = "date"

[[queries]]
output = "q1.csv"
from = "lineitem"
where = "l_shipdate <= date '1998-12-01' - interval '90' day"
group_by = { l_returnflag = "l_returnflag", l_linestatus = "l_linestatus" }
order_by = ["l_returnflag", "l_linestatus"]
[queries.aggregates]
sum_qty = "sum(l_quantity)"
sum_base_price = "sum(l_extendedprice)"
sum_disc_price = "sum(l_extendedprice * (1 - l_discount))"
sum_charge = "sum(l_extendedprice * (1 - l_discount) * (1 + l_tax))"
avg_qty = "avg(l_quantity)"
avg_price = "avg(l_extendedprice)"
avg_disc = "avg(l_discount)"
count_order = "count(*)"

[[queries]]
output = "q6.csv"
from = "lineitem"
where = """
l_shipdate >= date '1994-01-01' and l_shipdate < date '1994-01-01' + interval '1' year
and l_discount between 0.06 - 0.01 and 0.06 + 0.01 and l_quantity < 24
"""
aggregates = { revenue = "sum(l_extendedprice * l_discount)" }
"#;

#[test]
fn queries_1_and_6_are_exact() {
    let plan = Plan::parse(PLAN).unwrap();
    let header: Vec<_> = LineItemCsv::header().split(',').map(str::to_owned).collect();
    // Comments are cut from a pool of texts, which is large unless we make one.
    let (distributions, texts) =
        (Distributions::static_default(), TextPool::new(1 << 16, Distributions::static_default()));
    let mut parts = Vec::new();
    for part in 1..=PARTS {
        let rows = LineItemGenerator::new_with_distributions_and_text_pool(
            SCALE,
            part,
            PARTS,
            distributions,
            &texts,
        );
        let mut file = String::new();
        rows.iter().for_each(|row| writeln!(file, "{}", LineItemCsv::new(row)).unwrap());
        parts.push(file);
    }
    let files = parts.iter().enumerate().map(|(part, file)| FileSpec {
        name: format!("lineitem-{part}.csv"),
        bytes: file.len() as u64,
        header: header.clone().into(),
    });
    let table = TableFiles { name: "lineitem".to_owned(), files: files.collect() };
    let spec = spec_of(plan.name(), 1, vec![table]);
    let mut recompute = Recompute::new(&plan, &spec).unwrap();
    for (part, file) in parts.iter().enumerate() {
        let content = content_hash(file.as_bytes());
        let header = BatchHeader { number: part as u64, file: part as u32, content, ..FIRST_BATCH };
        recompute.add(&header, file.as_bytes()).unwrap();
    }
    let results = recompute.finish(Durability { replicas: 3, min_copies: 2 }).unwrap();
    let text = |at: usize| std::str::from_utf8(&results[at].bytes).unwrap();
    assert_eq!(text(0), Q1);
    assert_eq!(text(1), Q6);
}

const Q1: &str = "\
l_returnflag,l_linestatus,sum_qty,sum_base_price,sum_disc_price,sum_charge,avg_qty,avg_price,avg_disc,count_order
A,F,3774200.00,5320753880.69,5054096266.6828,5256751331.449234,25.53758712,36002.12382901,0.05014460,147790
N,F,95257.00,133737795.84,127132372.6512,132286291.229445,25.30066401,35521.32691633,0.04939442,3765
N,O,7459297.00,10512270008.90,9986238338.3847,10385578376.585467,25.54553767,36000.92468801,0.05009596,292000
R,F,3785523.00,5337950526.47,5071818532.9420,5274405503.049367,25.52594386,35994.02921403,0.04998928,148301
";

const Q6: &str = "revenue\n11803420.2534\n";
