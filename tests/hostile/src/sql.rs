//! Statements that users write, and that each node plans again.

use cortado_engine::sql::{
    self, Catalog, FileTable, Parameter, Statement, Target, Unprepared, Work,
};
use cortado_engine::stages::{Deltas, Stages, compute_all};
use cortado_engine::view::{Draft, View};
use cortado_engine::{FinalError, Plan, Space, map_batch};
use cortado_protocol::META_SLOT;
use cortado_stream::{StreamPlan, plan_of};

use crate::sample::only_batch;
use crate::views;

/// The name, the type and the value of a column.
type Column = (&'static str, &'static str, &'static str);

/// The files that the samples read. Each has one row, so that no join has many.
const FILES: [(&str, &[Column]); 2] = [
    (
        "staff.csv",
        &[
            ("id", "int?", "1"),
            ("name", "text?", "Zoë"),
            ("team", "int?", "1"),
            ("pay", "decimal(2)?", "-0.25"),
            ("hired", "date?", "2024-02-29"),
            ("boss", "int?", ""),
        ],
    ),
    (
        "teams.csv",
        &[
            ("team", "int?", "1"),
            ("title", "text?", "bar"),
            ("seats", "int?", "2"),
            ("code", "text?", "007"),
        ],
    ),
];

const SCRIPTS: [&str; 7] = [
    include_str!("../../sql/groups.slt"),
    include_str!("../../sql/guards.slt"),
    include_str!("../../sql/joins.slt"),
    include_str!("../../sql/sets.slt"),
    include_str!("../../sql/subqueries.slt"),
    include_str!("../../sql/types.slt"),
    include_str!("../../sql/windows.slt"),
];

/// Any text is either refused, or has plans that every node makes alike and can run.
pub fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let refused = |error: sql::SqlError| {
        assert!(
            !error.shown(&text).is_empty() && !error.message.starts_with("the planner"),
            "{error}"
        );
    };
    for statement in sql::parse(&text).map_err(refused).unwrap_or_default() {
        let work = match statement {
            Statement::Query(query) | Statement::Describe(query) => {
                Work::Reports(vec![("rows.csv".to_owned(), query)])
            }
            Statement::CreateTable(cortado_engine::sql::NewTable { name, query, .. }) => {
                Work::Load(Target { name, ..Target::default() }, query)
            }
            Statement::CreateStream(stream) => {
                plan_of(&stream)
                    .iter()
                    .for_each(|plan| assert!(StreamPlan::parse(plan).unwrap().has_columns()));
                continue;
            }
            Statement::CreateView(view) => {
                maintain(&view.query);
                continue;
            }
            _ => continue,
        };
        match sql::prepare("sql", &work, &catalog()) {
            Ok(prepared) => {
                assert_eq!(Plan::parse(&prepared.text).unwrap().explain(), prepared.plan.explain());
                run(&prepared.plan);
            }
            Err(Unprepared::Wrong(error)) => refused(error),
            Err(_) => {}
        }
    }
}

/// A view that a client defines is accepted by nodes, and can be maintained.
fn maintain(query: &sql::Query) {
    let catalog = Catalog { streams: [views::stream()].into(), ..Catalog::default() };
    if let Ok(Ok(definition)) =
        Draft::new(query, &catalog).map(|draft| draft.define(Vec::<&[u8]>::new()))
    {
        views::count_twice(&View::open(&definition).unwrap(), &views::SAMPLE.delta);
    }
}

fn catalog() -> Catalog {
    let file = |(name, columns): (&str, &[Column])| {
        let columns =
            columns.iter().map(|(name, ty, _)| ((*name).to_owned(), (*ty).into())).collect();
        (
            name.to_owned(),
            FileTable { pattern: name.to_owned(), columns, rows: 1, ..FileTable::default() },
        )
    };
    Catalog {
        files: FILES.map(file).into(),
        parameters: vec![Parameter::Text("'".to_owned())],
        ..Catalog::default()
    }
}

fn run(plan: &Plan) {
    let mut scan = Deltas::default();
    for (table, schema) in plan.tables().iter().enumerate() {
        let (_, columns) = FILES.iter().find(|(name, _)| schema.matches(name)).unwrap();
        let (names, values): (Vec<_>, Vec<_>) =
            columns.iter().map(|(name, _, value)| ((*name).to_owned(), *value)).unzip();
        let (layout, row) = (plan.bind_header(table, &names).unwrap(), values.join(",") + "\n");
        let Ok(mapped) = map_batch(plan, 1, &layout, &only_batch(table), row.as_bytes()) else {
            return;
        };
        for (slot, delta) in mapped.deltas.iter().filter(|(slot, _)| *slot != META_SLOT) {
            scan.add(table, (*slot, delta));
        }
    }
    if plan.target().is_none() {
        let result = compute_all(&Stages::new(plan, 1), &scan, &Space::unlimited());
        assert!(matches!(result, Ok(_) | Err(FinalError::Rows(_))), "{result:?}");
    }
}

/// The queries of `tests/sql/`, a load, a stream and a view.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let records = SCRIPTS.iter().flat_map(|script| script.split("\nquery\n").skip(1));
    let queries = records.filter_map(|record| Some(record.split_once("\n----")?.0));
    queries
        .chain(["CREATE TABLE t AS SELECT *, $1 AS note FROM 'staff.csv' WHERE id > 0"])
        .chain([
            "CREATE STREAM s (id text, ts timestamp AS (a.b), PRIMARY KEY (id)) WITH (time = 'ts')",
            &views::statement(),
        ])
        .map(Vec::from)
        .collect()
}
