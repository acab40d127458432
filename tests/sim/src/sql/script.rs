//! The statements of a loader, drawn from a seed.

use cortado_protocol::catalog::Object;
use rand::RngExt;
use rand::rngs::StdRng;

use super::model::{self, Row, Shape};

/// The names of the stored tables. All sessions use the same ones.
const TABLES: [&str; 2] = ["a", "b"];
/// A file has fewer rows.
const ROWS: usize = 150;

/// A CSV file. No two files of a statement have the same name.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct File {
    pub(super) name: String,
    pub(super) rows: Vec<Row>,
    /// The number of rows that the planner is told. A large one keeps the file from being broadcast.
    pub(super) estimate: u64,
}

/// What a query reads.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Input {
    Stored(&'static str),
    File(File),
}

/// A statement.
#[derive(Clone, Debug)]
pub(super) enum Statement {
    Create(&'static str, File),
    Insert(&'static str, File),
    Query(Shape, Vec<Input>),
    /// With `true`, the client first tries to delete the job of each load, which has to keep its rows.
    Drop(&'static str, bool),
}

/// A few statements. Most sessions begin by creating the same table.
pub(super) fn drawn(rng: &mut StdRng, session: usize) -> Vec<Statement> {
    let mut files = 0;
    let mut file = |rng: &mut StdRng| {
        files += 1;
        let (rows, estimate) = (model::rows(rng, ROWS), [100, 1 << 40][rng.random_range(0..2)]);
        File { name: format!("f{session}_{files}.csv"), rows, estimate }
    };
    let mut script = Vec::new();
    for at in 0..rng.random_range(3..=6) {
        let table = |rng: &mut StdRng| TABLES[usize::from(rng.random_bool(0.15))];
        script.push(match rng.random_range(0..10) {
            0..8 if at == 0 => Statement::Create(table(rng), file(rng)),
            0 => Statement::Create(TABLES[rng.random_range(0..2)], file(rng)),
            1..=3 => Statement::Insert(table(rng), file(rng)),
            4 => Statement::Drop(table(rng), rng.random()),
            _ => {
                let shape = Shape::ALL[rng.random_range(0..Shape::ALL.len())];
                let input = |_| match rng.random_bool(0.7) {
                    true => Input::Stored(table(rng)),
                    false => Input::File(file(rng)),
                };
                Statement::Query(shape, (0..=usize::from(shape.reads_both())).map(input).collect())
            }
        });
    }
    script
}

impl Statement {
    /// The stored tables that it names, each once.
    pub(super) fn tables(&self) -> Vec<&'static str> {
        match self {
            Self::Create(table, _) | Self::Insert(table, _) | Self::Drop(table, _) => vec![table],
            Self::Query(_, inputs) => {
                let reads = |name| {
                    inputs.iter().any(|input| matches!(input, Input::Stored(read) if *read == name))
                };
                TABLES.into_iter().filter(|name| reads(*name)).collect()
            }
        }
    }

    pub(super) fn files(&self) -> Vec<&File> {
        match self {
            Self::Create(_, file) | Self::Insert(_, file) => vec![file],
            Self::Query(_, inputs) => inputs
                .iter()
                .filter_map(|input| match input {
                    Input::File(file) => Some(file),
                    Input::Stored(_) => None,
                })
                .collect(),
            Self::Drop(..) => Vec::new(),
        }
    }

    /// Its text, which names these tables with their owners.
    pub(super) fn sql(&self, tables: &[Object]) -> String {
        let full = |name: &str| match tables.iter().find(|table| table.name == name) {
            Some(table) => format!("\"{}:{name}\"", table.owner),
            None => name.to_owned(),
        };
        match self {
            Self::Create(table, file) => {
                format!("CREATE TABLE {table} AS SELECT k, v FROM '{}'", file.name)
            }
            Self::Insert(table, file) => {
                format!("INSERT INTO {} SELECT k, v FROM '{}'", full(table), file.name)
            }
            Self::Drop(table, _) => format!("DROP TABLE {}", full(table)),
            Self::Query(shape, inputs) => {
                let [x, y] = [0, inputs.len() - 1].map(|at| match &inputs[at] {
                    Input::Stored(table) => full(table),
                    Input::File(file) => format!("'{}'", file.name),
                });
                shape.sql(&x, &y)
            }
        }
    }
}
