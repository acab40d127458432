//! Compares generated queries over small tables with DuckDB, and in the dialect `postgres` with PostgreSQL.
//! `scripts/queries.sh` runs it; `QUERIES_SEEDS` is a range such as `0..3000`, with a query for each seed.
//! A query that differs is shrunk, and so are its tables.

mod calls;
mod choices;
mod engine;
mod peer;
mod postgres;
mod scalars;
mod select;
mod tables;

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use choices::{Choices, shrink};
use cortado_engine::csv::ResultRows;
use engine::Way;
use peer::{Peer, Rows};
use scalars::Relation;
use select::{generate, spelled};
use tables::{Kind, NAMES, Tables};

/// So many seeds in a row have the same tables.
const SEEDS_PER_TABLES: u64 = 20;
/// The test ends after so many differences.
const DIFFERENCES: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Equal,
    EqualAndEmpty,
    /// DuckDB has two answers, and the one without its optimizer is ours.
    EqualWithoutOptimizer,
    /// Its nested subqueries exceed a limit that docs/reference/limits.md states.
    TooLarge,
    PeerFails,
    Fails,
    Panics,
    OtherRows,
    /// Memory, estimates or storage change the result.
    OtherBytes,
}

/// Compares one query. The text tells more about a difference.
fn judge(query: &Relation, tables: &Tables, way: Way, peer: &mut Peer) -> (Verdict, String) {
    let text = spelled(&query.text, true, str::to_owned);
    let theirs = match peer.rows(tables, &text, true) {
        Ok(rows) => rows,
        Err(error) => return (Verdict::PeerFails, error),
    };
    let dialect = peer.dialect();
    let is_too_large =
        |why: &str| why.contains("write some of them as joins") || why.contains("store a part");
    let compute = |way| match catch_unwind(|| engine::result(&query.text, tables, way, dialect)) {
        Ok(Err(error)) if is_too_large(&error.to_string()) => {
            Err((Verdict::TooLarge, error.to_string()))
        }
        Ok(result) => result.map_err(|error| (Verdict::Fails, format!("{error}\n{way:?}"))),
        Err(_) => Err((Verdict::Panics, format!("{way:?}"))),
    };
    let (plain, other) = match compute(Way::PLAIN).and_then(|plain| Ok((plain, compute(way)?))) {
        Ok(both) => both,
        Err(failure) => return failure,
    };
    let ours = rows(&plain);
    if plain != other {
        return (
            Verdict::OtherBytes,
            format!("{}, but with {way:?} {}", shown(&ours), shown(&rows(&other))),
        );
    }
    let verdict = if are_equal(query, &ours, &theirs) {
        if ours.is_empty() { Verdict::EqualAndEmpty } else { Verdict::Equal }
    } else if peer.rows(tables, &text, false).is_ok_and(|theirs| are_equal(query, &ours, &theirs)) {
        Verdict::EqualWithoutOptimizer
    } else {
        return (
            Verdict::OtherRows,
            format!("Cortado: {}\n{}: {}", shown(&ours), peer.name(), shown(&theirs)),
        );
    };
    (verdict, String::new())
}

fn rows(file: &[u8]) -> Rows {
    let (mut reader, mut rest, mut rows) = (ResultRows::default(), file, Rows::new());
    let text = |field: &[u8]| String::from_utf8(field.to_vec()).unwrap();
    while let Some(row) = reader.push(&mut rest) {
        rows.push(row.fields().map(|field| field.map(text)).collect());
    }
    rows.split_off(1)
}

fn shown(rows: &Rows) -> String {
    let field = |field: &Option<String>| {
        field.as_ref().map_or("null".to_owned(), |text| format!("'{text}'"))
    };
    rows.iter()
        .map(|row| format!("({})", row.iter().map(field).collect::<Vec<_>>().join(", ")))
        .collect()
}

/// Whether the rows are equal and in the same order. Numbers may be written with other digits.
fn are_equal(query: &Relation, ours: &Rows, theirs: &Rows) -> bool {
    let same = |kind: Kind, ours: &Option<String>, theirs: &Option<String>| {
        let number = |field: &Option<String>| field.as_ref()?.parse::<f64>().ok();
        match (kind, number(ours).zip(number(theirs))) {
            (Kind::Rounded, Some((ours, theirs))) => {
                (ours - theirs).abs() < 1e-6 * theirs.abs().max(1.0)
            }
            (Kind::Int | Kind::Decimal | Kind::Float, Some((ours, theirs))) => ours == theirs,
            _ => ours == theirs,
        }
    };
    ours.len() == theirs.len()
        && ours.iter().zip(theirs).all(|(ours, theirs)| {
            let mut fields = query.columns.iter().zip(ours).zip(theirs);
            ours.len() == theirs.len()
                && fields.all(|(((_, kind), ours), theirs)| same(*kind, ours, theirs))
        })
}

/// The shortest query and the fewest rows that were found to have the same verdict as a seed.
fn smallest(seed: u64, verdict: Verdict, peer: &mut Peer) -> String {
    let (mut tables, way) = (Tables::of_seed(seed / SEEDS_PER_TABLES), Way::of_seed(seed));
    let (mut query, made) = generate(Choices::of_seed(seed), &tables, peer.dialect());
    shrink(made, |made| {
        let (other, made) = generate(Choices::replay(made), &tables, peer.dialect());
        let is_better =
            other.text.len() < query.text.len() && judge(&other, &tables, way, peer).0 == verdict;
        is_better.then(|| query = other).map(|()| made)
    });
    for table in 0..NAMES.len() {
        for row in (0..tables.0[table].len()).rev() {
            let mut fewer = tables.clone();
            fewer.0[table].remove(row);
            if judge(&query, &fewer, way, peer).0 == verdict {
                tables = fewer;
            }
        }
    }
    let mut report = spelled(&query.text, false, |name| format!("'{name}.csv'")) + "\n";
    for (at, name) in
        NAMES.iter().enumerate().filter(|(_, name)| query.text.contains(&format!("@{name}")))
    {
        report += &format!(
            "{name}.csv: {}",
            tables.csv(at).replace('\n', "\n       ").trim_end_matches(' ')
        );
    }
    report + &judge(&query, &tables, way, peer).1
}

#[test]
fn generated_queries_have_the_rows_of_duckdb() {
    let Ok(python) = std::env::var("DUCKDB_PYTHON") else {
        println!("skipped: DUCKDB_PYTHON names no Python with the package duckdb");
        return;
    };
    compare(Peer::start(&python, None));
}

#[test]
fn generated_queries_have_the_rows_of_postgres() {
    let [Ok(python), Ok(programs)] = ["DUCKDB_PYTHON", "POSTGRES_PROGRAMS"].map(std::env::var)
    else {
        println!(
            "skipped: DUCKDB_PYTHON and POSTGRES_PROGRAMS name no Python with psycopg, and no folder with initdb"
        );
        return;
    };
    compare(Peer::start(&python, Some(programs)));
}

fn compare(mut peer: Peer) {
    let seeds = std::env::var("QUERIES_SEEDS").unwrap_or_else(|_| "0..3000".to_owned());
    let (first, end) = seeds.split_once("..").expect("seeds are a range such as 0..3000");
    let seeds = first.parse::<u64>().unwrap()..end.parse().unwrap();
    let name = peer.name();
    let (mut counts, mut differences) = (BTreeMap::<Verdict, usize>::new(), 0);
    for seed in seeds.clone() {
        let tables = Tables::of_seed(seed / SEEDS_PER_TABLES);
        let (query, _) = generate(Choices::of_seed(seed), &tables, peer.dialect());
        let (verdict, _) = judge(&query, &tables, Way::of_seed(seed), &mut peer);
        *counts.entry(verdict).or_default() += 1;
        if verdict > Verdict::PeerFails {
            let report = smallest(seed, verdict, &mut peer);
            println!("{verdict:?}: scripts/queries.sh --seeds {seed}..{}\n{report}\n", seed + 1);
            differences += 1;
            if differences == DIFFERENCES {
                break;
            }
        }
    }
    println!("{counts:?}");
    assert_eq!(differences, 0, "queries differ from {name}");
    let count = |verdict| counts.get(&verdict).copied().unwrap_or(0);
    let (unanswered, refused) = (count(Verdict::PeerFails), count(Verdict::TooLarge));
    assert!(refused <= 2 + seeds.clone().count() / 1_000, "too many queries are refused");
    assert!(unanswered <= 5 + seeds.clone().count() / 20, "{name} answers too few queries");
    println!("queries against {name}: {} seeds passed", seeds.count() - unanswered - refused);
}
