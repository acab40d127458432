//! Compares expressions, conditions and aggregates over a generated table with DuckDB. The variable
//! `DUCKDB_PYTHON` names a Python that has the package `duckdb`; without it the test says that it is
//! skipped. `scripts/expressions.sh` sets it, and `EXPRESSIONS_SEED` repeats a run.

#![expect(clippy::disallowed_methods, reason = "it asks another program, by files")]

mod cases;
mod queries;
mod table;

use std::fmt::Write as _;
use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::support::{Random, cut, recompute};
use cases::{CONDITIONS, EXPRESSIONS, GROUPS, Kind, generated};
use cortado_engine::Plan;
use serde::Deserialize;
use serde_json::json;
use table::COLUMNS;

const ROWS: u64 = 800;
/// How many expressions are made up.
const GENERATED: usize = 280;
/// Queries of one plan.
const QUERIES: usize = 40;

/// One query, as a plan and DuckDB write it.
struct Query {
    name: String,
    plan: String,
    sql: String,
}

#[derive(Deserialize)]
struct Answers {
    version: String,
    answers: Vec<Answer>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Answer {
    Rows { types: Vec<String>, rows: Vec<Vec<Option<String>>> },
    Error { error: String },
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).unwrap()
}

/// The value of an expression for each row. An error rejects the row here, and is null there.
fn of_each_row(expression: &str) -> Query {
    let is_null = format!("case when ({expression}) is null then 1 else 0 end");
    Query {
        name: expression.to_owned(),
        plan: format!(
            "columns = {{ id = 'id', n = {}, v = {} }}",
            quoted(&is_null),
            quoted(expression)
        ),
        sql: format!("select id, try({expression}) as v from t"),
    }
}

fn of_groups((keys, aggregates, filter, having): &(&[&str], &[&str], &str, &str)) -> Query {
    let named = |prefix: char, texts: &[&str], join: &dyn Fn(&str, &str) -> String| {
        let items = texts.iter().enumerate().map(|(at, text)| join(&format!("{prefix}{at}"), text));
        items.collect::<Vec<_>>().join(", ")
    };
    let toml = |name: &str, text: &str| format!("{name} = {}", quoted(text));
    let sql = |name: &str, text: &str| format!("{text} as {name}");
    let places: Vec<_> = (1..=keys.len()).map(|place| place.to_string()).collect();
    let by =
        if keys.is_empty() { String::new() } else { format!("group by {}", places.join(", ")) };
    let columns = [named('k', keys, &sql), named('a', aggregates, &sql)];
    let columns =
        columns.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ");
    Query {
        name: format!("{keys:?} {aggregates:?} where {filter} having {having}"),
        plan: format!(
            "where = {}\ngroup_by = {{ {} }}\naggregates = {{ {} }}\nhaving = {}",
            quoted(filter),
            named('k', keys, &toml),
            named('a', aggregates, &toml),
            quoted(having)
        ),
        sql: format!(
            "select * from (select {columns} from t where {filter} {by}) as g where {having}"
        ),
    }
}

/// The rows of each query, computed here.
fn computed(csv: &str, queries: &[Query]) -> Vec<Vec<Vec<String>>> {
    let mut results = Vec::new();
    for queries in queries.chunks(QUERIES) {
        let mut plan =
            "name = 'x'\n[tables.t]\nfiles = 't.csv'\nnull = ['\\N']\n[tables.t.columns]\n"
                .to_owned();
        for (name, ty, _) in COLUMNS {
            writeln!(plan, "{name} = '{ty}'").unwrap();
        }
        for (at, query) in queries.iter().enumerate() {
            writeln!(plan, "[[queries]]\noutput = 'q{at}.csv'\nfrom = 't'\n{}", query.plan)
                .unwrap();
        }
        let parsed = Plan::parse(&plan).unwrap_or_else(|error| {
            panic!("{error}: {}", plan.lines().nth(error.line - 1).unwrap_or_default())
        });
        let dataset = vec![vec![("t.csv".to_owned(), csv.as_bytes().to_vec())]];
        let (spec, batches) = cut(&parsed, 1, &dataset, 20_000);
        let files = recompute(&parsed, &spec, &batches);
        for file in &files[..queries.len()] {
            let mut reader = csv::Reader::from_reader(&file.bytes[..]);
            let rows = reader.records().map(|row| row.unwrap().iter().map(str::to_owned).collect());
            results.push(rows.collect());
        }
    }
    results
}

fn duckdb(python: &str, csv: &str, queries: &[Query]) -> Answers {
    let folder = std::env::temp_dir().join(format!("cortado-expressions-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let path = folder.join("t.csv");
    std::fs::write(&path, csv).unwrap();
    let columns: Vec<_> = COLUMNS.iter().map(|(name, _, ty)| (name, ty)).collect();
    let queries: Vec<_> = queries.iter().map(|query| &query.sql).collect();
    let task = json!({ "csv": path, "columns": columns, "queries": queries });
    let mut child = Command::new(python)
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/duckdb/answers.py"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(task.to_string().as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    std::fs::remove_dir_all(&folder).unwrap();
    assert!(output.status.success());
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A value without what two writers of the same one may do differently: zeros at the end of decimals, and
/// exponents.
fn value(text: &str, ty: &str) -> String {
    if ty == "DOUBLE" {
        return text
            .parse::<f64>()
            .map_or_else(|_| text.to_owned(), |number| (number + 0.0).to_string());
    }
    if !ty.starts_with("DECIMAL") || !text.contains('.') {
        return text.to_owned();
    }
    let short = text.trim_end_matches('0').trim_end_matches('.');
    if short == "-0" { "0".to_owned() } else { short.to_owned() }
}

/// A value of a group. DuckDB computes averages and variances in floats, which round at each step: seven
/// digits are compared.
fn value_of_group(text: &str, ty: &str) -> String {
    match text.parse::<f64>() {
        Ok(number) if ty == "DOUBLE" => format!("{number:.6e}"),
        _ => value(text, ty),
    }
}

/// The first difference between the rows of a query here and there.
fn difference(query: &Query, ours: &[Vec<String>], answer: &Answer) -> Option<String> {
    let (types, rows) = match answer {
        Answer::Rows { types, rows } => (types, rows),
        Answer::Error { error } => return Some(format!("DuckDB: {error}")),
    };
    let each_row = query.plan.starts_with("columns");
    let value = if each_row { value } else { value_of_group };
    let mut theirs = Vec::new();
    for row in rows {
        // A float that is infinite or no number is an error here.
        let exists =
            |field: &&str, ty: &str| ty != "DOUBLE" || field.parse().is_ok_and(f64::is_finite);
        let fields = row.iter().zip(types).map(|(field, ty)| {
            let field = field.as_deref().filter(|field| exists(field, ty));
            field.map(|field| value(field, ty))
        });
        theirs.push(fields.collect::<Vec<_>>());
    }
    let mut found = Vec::new();
    for row in ours {
        let fields: Vec<_> = if each_row {
            // The second field tells a null from an empty text.
            vec![Some(row[0].clone()), (row[1] == "0").then(|| value(&row[2], &types[1]))]
        } else {
            let fields = row.iter().zip(types);
            fields
                .map(|(field, ty)| Some(value(field, ty)).filter(|field| !field.is_empty()))
                .collect()
        };
        found.push(fields);
    }
    if each_row {
        // Rejected rows are missing here, and null there.
        let kept: std::collections::BTreeSet<_> = found.iter().map(|row| row[0].clone()).collect();
        theirs.retain(|row| kept.contains(&row[0]) || row[1].is_some());
    } else {
        let empty_to_null =
            |field: &mut Option<String>| *field = field.take().filter(|f| !f.is_empty());
        theirs.iter_mut().flatten().for_each(empty_to_null);
    }
    found.sort();
    theirs.sort();
    let at = (0..found.len().max(theirs.len())).find(|at| found.get(*at) != theirs.get(*at))?;
    Some(format!("{:?} here, {:?} in DuckDB", found.get(at), theirs.get(at)))
}

#[test]
fn expressions_and_aggregates_are_those_of_duckdb() {
    let Ok(python) = std::env::var("DUCKDB_PYTHON") else {
        println!("skipped: DUCKDB_PYTHON names no Python with the package duckdb");
        return;
    };
    let seed = std::env::var("EXPRESSIONS_SEED").ok().map_or(1, |seed| seed.parse().unwrap());
    println!("EXPRESSIONS_SEED={seed}");
    let mut random = Random(seed);
    let csv = table::table(&mut random, ROWS);
    let mut queries: Vec<_> = EXPRESSIONS.iter().map(|text| of_each_row(text)).collect();
    let truth =
        |text: &str| of_each_row(&format!("case when {text} then 1 when not ({text}) then 0 end"));
    queries.extend(CONDITIONS.iter().map(|text| truth(text)));
    queries.extend(GROUPS.iter().map(of_groups));
    for at in 0..GENERATED {
        let kind = [Kind::Int, Kind::Text, Kind::Date, Kind::Truth][at % 4];
        let text = generated(&mut random, kind, 1 + at as u32 / 4 % 3);
        queries.push(if matches!(kind, Kind::Truth) { truth(&text) } else { of_each_row(&text) });
    }
    let ours = computed(&csv, &queries);
    let Answers { version, answers } = duckdb(&python, &csv, &queries);
    assert_eq!(answers.len(), queries.len());
    let (mut differences, mut values) = (String::new(), 0);
    for ((query, ours), answer) in queries.iter().zip(&ours).zip(&answers) {
        values += ours.len();
        if let Some(difference) = difference(query, ours, answer) {
            writeln!(differences, "{}\n    {difference}", query.name).unwrap();
        }
    }
    println!("{} queries with {values} rows agree with DuckDB {version}", queries.len());
    assert!(differences.is_empty(), "seed {seed}:\n{differences}");
}
