//! What a session does with the engine: it defines views, computes queries over their pages, and plans jobs.

use std::ops::Range;

use bytes::Bytes;
use cortado_engine::sql::{
    Catalog, Prepared, Query, StoredColumn, StoredTable, StreamCut, StreamTable, Work, prepare,
};
use cortado_engine::view::Heir;
use cortado_engine::view::{Draft, View};
use cortado_engine::{Durability, Plan, Recompute, Type};
use cortado_protocol::JobId;
use cortado_protocol::view::{ALL_TIMES, KeyRange, Snapshot, ViewSpec};
use cortado_protocol::view::{Succession, ViewId, ViewOptions, ViewRequest};
use cortado_stream::{StreamPlan, time_text};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::definitions::{Definition, Grouping, JOINED, SECONDS};
use super::rows::{self, Group, Table};
use crate::data::{Dataset, SLOTS};
use crate::scenario::Retention;
use crate::stream::clock::START_MS;
use crate::stream::feed::key_of;
use crate::stream::plans;

/// The name by which queries know a view.
const VIEW: &str = "v";
const WEBHOOK: &str = "webhook = 'http://webhook'\nretry = 'linear'\nfirst = '200ms'\nattempts = 3";

/// Which rows of a view a query wants.
#[derive(Default)]
pub(super) struct Filter {
    who: Option<String>,
    /// The first window.
    since_ms: Option<i64>,
}

impl Filter {
    pub(super) fn drawn(rng: &mut StdRng, view: &Definition) -> Self {
        Self {
            who: (view.grouping == Grouping::Key).then(|| key_of(rng.random_range(0..3))),
            since_ms: view.window_ms.map(|_| START_MS + 500 * rng.random_range(-2..12)),
        }
    }

    pub(super) fn accepts(&self, group: &Group) -> bool {
        self.who.as_ref().is_none_or(|who| *who == group.who) && group.since_ms >= self.since_ms
    }
}

fn catalog_of(job: JobId, cut: StreamCut) -> Catalog {
    let plan =
        StreamPlan::parse(&plans::with_columns(Retention::None, false)).expect("the plan is valid");
    let (columns, time) = (plan.columns().typed(), plan.columns().time().map(str::to_owned));
    let stream = StreamTable {
        job,
        owner: format!("owner of {job}"),
        slots: SLOTS,
        cut,
        ..StreamTable::unplaced("sim", columns, time)
    };
    let customer = StoredColumn {
        name: "customer".to_owned(),
        ty: Type::Text,
        range: None,
        declared: None,
        constraints: Default::default(),
    };
    let plans =
        StoredTable { name: "plans".to_owned(), columns: vec![customer], ..StoredTable::default() };
    Catalog {
        streams: [(stream.name.clone(), stream)].into(),
        stored: [(plans.name.clone(), plans)].into(),
        ..Catalog::default()
    }
}

fn prepared(sql: String, catalog: &Catalog) -> Prepared {
    let work = Work::Reports(vec![("result.csv".to_owned(), Query::new(sql))]);
    prepare("sql", &work, catalog).expect("the query is valid")
}

fn definition_of(stream: JobId, sql: String) -> Bytes {
    let draft = Draft::new(&Query::new(sql), &catalog_of(stream, StreamCut::default()))
        .expect("the view is valid");
    let rows = format!("customer\n{}\n", JOINED.join("\n"));
    let tables = vec![rows.as_bytes(); draft.queries().len()];
    draft.define(tables).expect("these are the rows of its table")
}

/// What creates a view of the stream with this id.
pub(super) fn spec(stream: JobId, view: &Definition, refresh_ms: u64) -> ViewSpec {
    ViewSpec {
        name: view.name.to_owned(),
        definition: definition_of(stream, view.sql()),
        retention_ms: view.retention_ms,
        refresh_ms,
        webhook: view.has_webhook.then(|| WEBHOOK.to_owned()),
    }
}

/// What replaces a view by one with the same meaning. Half of them get another text, and so are folded again.
pub(super) fn refresh(stream: JobId, spec: &ViewSpec, replaced: ViewId) -> ViewRequest {
    let view = View::open(&spec.definition).expect("the view is valid");
    let columns = Heir::new(&view, &view).expect("it has its own keys").columns();
    let succession = Succession {
        statement: replaced.0,
        of: replaced,
        has_same_keys: true,
        columns,
        forgotten: Vec::new(),
    };
    let definition = (spec.refresh_ms >= 1_000)
        .then(|| definition_of(stream, view.query().replacen(' ', "  ", 1)));
    ViewRequest::Replace(succession, ViewOptions::default(), definition.unwrap_or_default())
}

/// The plan of a query over a view, and the rows that it needs.
pub(super) fn over_view(spec: &ViewSpec, filter: &Filter) -> (Plan, KeyRange) {
    let table = View::open(&spec.definition).expect("the view is valid").table(VIEW);
    let mut sql = format!("SELECT * FROM {VIEW} WHERE true");
    sql.extend(filter.who.as_ref().map(|who| format!(" AND who = '{who}'")));
    sql.extend(filter.since_ms.map(|ms| format!(" AND since >= '{}'", time_text(ms))));
    let plan =
        prepared(sql, &Catalog { views: [(VIEW.to_owned(), table)].into(), ..Catalog::default() })
            .plan;
    let range = plan.key_range(VIEW).expect("the query needs rows");
    (plan, range)
}

/// Computes such a query.
pub(super) fn select(plan: &Plan, pages: Vec<Bytes>) -> Result<Table, String> {
    let spec = Dataset::of(JobId::default(), ("sql", ""), Vec::new(), 0).spec;
    let files = Recompute::new(plan, &spec).and_then(|mut query| {
        pages.into_iter().try_for_each(|page| query.add_page(VIEW, page))?;
        query.finish(Durability { replicas: 1, min_copies: 1 })
    });
    rows::of_csv(&files.map_err(|error| error.to_string())?[0].bytes)
}

/// The times of the events that the query with this number asks for.
pub(super) fn times_of(query: u64) -> Range<i64> {
    let rng = &mut StdRng::seed_from_u64(query);
    let start = START_MS + rng.random_range(-2_000..6_000);
    if rng.random() { ALL_TIMES } else { start..start + rng.random_range(0..6_000) }
}

/// A job that computes [`SECONDS`] from the events of a snapshot.
pub(super) fn scan(job: JobId, stream: JobId, snapshot: &Snapshot) -> Dataset {
    let text = prepared(SECONDS.sql(), &catalog_of(stream, snapshot.into())).text;
    Dataset::of(job, ("sql", &text), Vec::new(), 0)
}
