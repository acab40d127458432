//! A stream and a table, and a view over them that keeps its states in a map.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::sql::{self, Catalog, Query, StoredColumn, StoredTable, StreamTable, Work};
use cortado_engine::view::{
    Draft, EventChunk, EventColumn, EventRows, Having, Value, ValueReader, View,
};
use cortado_engine::{FinalError, Plan, Recompute, Type};
use cortado_protocol::job::TableFiles;

use crate::support::{DURABILITY, cut, text};

const COLUMNS: [(&str, &str); 5] = [
    ("time", "timestamp"),
    ("subject", "text"),
    ("model", "text"),
    ("tokens", "int"),
    ("price", "decimal(38, 6)"),
];
/// The table `rates`. One model has two rows, and one has a rate of 0.
const RATES: [[&str; 3]; 5] = [
    ["model", "tier", "rate"],
    ["a", "low", "2"],
    ["b", "low", "3"],
    ["b", "\"\"", "0"],
    ["", "high", ""],
];

fn readers() -> [ValueReader; 5] {
    COLUMNS.map(|(_, ty)| ValueReader::new(ty, None, None).unwrap())
}

fn columns() -> Vec<EventColumn> {
    COLUMNS
        .iter()
        .zip(readers())
        .map(|((name, _), reader)| EventColumn { name: (*name).to_owned(), ty: reader.ty() })
        .collect()
}

pub(super) fn catalog() -> Catalog {
    let stream = |name: &str| {
        (name.to_owned(), StreamTable::unplaced(name, columns(), Some("time".to_owned())))
    };
    let column = |(name, ty): (&str, _)| StoredColumn::new(name, ty);
    let columns =
        RATES[0].into_iter().zip([Type::Text, Type::Text, Type::Int]).map(column).collect();
    let rates = StoredTable { name: "rates".to_owned(), columns, ..StoredTable::default() };
    Catalog {
        streams: ["usage", "other"].map(stream).into(),
        stored: [("rates".to_owned(), rates)].into(),
        ..Catalog::default()
    }
}

pub(super) fn define(query: &str) -> Bytes {
    let draft = Draft::new(&Query::new(query), &catalog())
        .unwrap_or_else(|error| panic!("{query}: {error}"));
    let result = |query: &Query| {
        let asked = || (0..3).filter(|at| query.text.contains(&format!("\"{}\"", RATES[0][*at])));
        RATES.map(|row| asked().map(|at| row[at]).collect::<Vec<_>>().join(",") + "\n").concat()
    };
    let results: Vec<_> = draft.queries().iter().map(result).collect();
    draft.define(results.iter().map(String::as_bytes).collect()).unwrap()
}

/// Events as lines of their values with commas. Each has its length as its pane.
pub(super) fn chunk(events: &[impl AsRef<str>]) -> EventChunk {
    let (mut rows, readers) = (EventRows::new(&columns()), readers());
    for event in events.iter().map(AsRef::as_ref) {
        let values = event.split(',').zip(&readers);
        rows.push(
            event.len() as i64,
            values.map(|(text, reader)| {
                if text.is_empty() { Value::Null } else { reader.read(text.as_bytes()).unwrap() }
            }),
        );
    }
    rows.take()
}

pub(super) fn plan(query: &str, catalog: &Catalog) -> Plan {
    let work = Work::Reports(vec![("rows.csv".to_owned(), Query::new(query))]);
    Plan::parse(&sql::prepare("sql", &work, catalog).unwrap().text).unwrap()
}

pub(super) struct Bench {
    pub(super) view: View,
    pub(super) states: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) failed: BTreeMap<i64, u64>,
    pub(super) error: Option<String>,
}

impl Bench {
    pub(super) fn new(query: &str, events: &[impl AsRef<str>]) -> Self {
        Self::of(&define(query), &[chunk(events)])
    }

    pub(super) fn of(definition: &Bytes, chunks: &[EventChunk]) -> Self {
        let (view, mut states) = (View::open(definition).unwrap(), BTreeMap::new());
        let (mut folder, mut merger) = (view.folder().unwrap(), view.merger());
        let mut merge = |key: &[u8], _, state: &[u8]| {
            states.remove(key).inspect(|before: &Vec<u8>| merger.add(before).unwrap());
            merger.add(state).unwrap();
            merger.take(states.entry(key.to_vec()).or_default());
        };
        chunks.iter().for_each(|chunk| folder.add(chunk, &mut merge).unwrap());
        let (failed, error) = folder.take_failed();
        Self { view, states, failed, error }
    }

    fn groups(&self) -> Vec<(&[u8], &[u8])> {
        self.states.iter().map(|(key, state)| (&key[..], &state[..])).collect()
    }

    /// The published rows, each behind the values of its keys.
    pub(super) fn json(&self) -> Vec<String> {
        let mut rows = Vec::new();
        self.view
            .json_rows(&self.groups(), &mut |at, keys, row| {
                rows.insert(at, format!("{} {row}", keys.join("/")))
            })
            .unwrap();
        rows
    }

    /// The result of a query over the view `v`, and the number of rows that it has fetched.
    pub(super) fn query(&self, query: &str) -> Result<(String, usize), FinalError> {
        let parameters = vec![sql::Parameter::Text("acme".to_owned())];
        let plan = plan(
            query,
            &Catalog {
                views: [("v".to_owned(), self.view.table("v"))].into(),
                parameters,
                ..Catalog::default()
            },
        );
        let (range, mut groups) = (plan.key_range("v").unwrap(), self.groups());
        groups.retain(|(key, _)| {
            range.prefixes.iter().any(|prefix| key.starts_with(prefix))
                && (range.windows.0..=range.windows.1).contains(&View::window_of(key))
        });
        let (mut spec, _) = cut(&plan, 1, &Vec::new(), 1);
        spec.tables.push(TableFiles::none());
        let mut job = Recompute::new(&plan, &spec)?;
        for page in [&[][..]].into_iter().chain(groups.chunks(7)).chain([&[][..]]) {
            job.add_page("v", self.view.page_with(page, Having::Applies, &|_| true)?)?;
        }
        Ok((text(&job.finish(DURABILITY)?[0]).to_owned(), groups.len()))
    }

    pub(super) fn rows(&self) -> String {
        self.query("FROM v").unwrap().0
    }
}
