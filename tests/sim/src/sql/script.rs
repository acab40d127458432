//! The statements of a session, drawn from a seed, and the jobs that they become.

use std::collections::VecDeque;

use cortado_engine::sql::{
    Catalog, FileTable, Language, Query, StoredTable, Target, Work, prepare,
};
use cortado_protocol::{JobId, Rules};
use rand::RngExt;
use rand::rngs::StdRng;

use super::model::{self, Row, Shape};
use crate::data::Dataset;

/// The names of the stored tables. All sessions use the same ones.
const TABLES: [&str; 2] = ["a", "b"];
/// A file has fewer rows.
const ROWS: usize = 150;

/// A CSV file. No two files of a statement have the same name.
#[derive(Clone, Debug)]
pub(super) struct File {
    pub(super) name: String,
    pub(super) rows: Vec<Row>,
    /// The number of rows that the planner is told. A large one keeps the file from being broadcast.
    pub(super) estimate: u64,
}

/// What a query reads.
#[derive(Clone, Debug)]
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
    /// With `true`, the client deletes the job of each load. Otherwise it leaves all but the head to the nodes.
    Drop(&'static str, bool),
}

/// A few statements. Most sessions begin by creating the same table.
pub(super) fn drawn(rng: &mut StdRng, session: usize) -> VecDeque<Statement> {
    let mut files = 0;
    let mut file = |rng: &mut StdRng| {
        files += 1;
        let (rows, estimate) = (model::rows(rng, ROWS), [100, 1 << 40][rng.random_range(0..2)]);
        File { name: format!("f{session}_{files}.csv"), rows, estimate }
    };
    let mut script = VecDeque::new();
    for at in 0..rng.random_range(3..=6) {
        let table = |rng: &mut StdRng| TABLES[usize::from(rng.random_bool(0.15))];
        script.push_back(match rng.random_range(0..10) {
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

    /// Its job, with batches of about `target` bytes, for these states of its tables; `None` if it has no job.
    pub(super) fn job(
        &self,
        (job, rules): (JobId, Rules),
        stored: &[StoredTable],
        target: usize,
    ) -> Option<Dataset> {
        let mut catalog = Catalog { language: Language::of(rules), ..Catalog::default() };
        let (name, work, files, owner) = match self {
            Self::Drop(..) => return None,
            Self::Create(table, file) | Self::Insert(table, file) => {
                let (columns, owner) = stored
                    .first()
                    .map(|target| (target.columns.clone(), target.owner.clone()))
                    .unwrap_or_default();
                let query = Query::new(format!("SELECT k, v FROM '{}'", file.name));
                let filled = Target { name: (*table).to_owned(), columns, ..Target::default() };
                (*table, Work::Load(filled, query), vec![file], owner)
            }
            Self::Query(shape, inputs) => {
                catalog.stored = stored
                    .iter()
                    .map(|stored_table| (stored_table.name.clone(), stored_table.clone()))
                    .collect();
                let mut files = Vec::new();
                let [x, y] = [inputs.first()?, inputs.last()?].map(|input| match input {
                    Input::Stored(table) => (*table).to_owned(),
                    Input::File(file) => {
                        files.push(file);
                        format!("'{}'", file.name)
                    }
                });
                let report = ("result.csv".to_owned(), Query::new(shape.sql(&x, &y)));
                ("sql", Work::Reports(vec![report]), files, String::new())
            }
        };
        catalog.files = files.iter().map(|file| (file.name.clone(), file.table())).collect();
        let prepared = prepare(name, &work, &catalog).expect("the statement is valid");
        let texts = prepared.plan.tables().iter().map(|table| {
            let file = files.iter().find(|file| file.name == table.pattern);
            let file = file.expect("the plan reads the statement's files");
            (table.name.clone(), vec![(file.name.clone(), model::csv(&file.rows))])
        });
        let mut data = Dataset::of(job, (name, &prepared.text), texts.collect(), target);
        data.spec.owner = owner;
        Some(data)
    }
}

impl File {
    fn table(&self) -> FileTable {
        let columns = ["k", "v"].map(|name| (name.to_owned(), "int?".into())).into();
        FileTable {
            pattern: self.name.clone(),
            columns,
            rows: self.estimate,
            ..FileTable::default()
        }
    }
}
