//! Warns of stored values that a query over a stream reads as null, because they do not fit a column that was added
//! after their events were checked. If the query may meet such values, a job counts them at the query's cut.

use std::collections::BTreeMap;
use std::ops::Range;

use cortado_engine::Plan;
use cortado_engine::sql::{Catalog, Query, StreamTable, quoted};
use cortado_engine::view::EventColumn;
use cortado_protocol::Edge;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_report::grouped;
use cortado_sdk::{Error, Requests};
use cortado_stream::{hidden_columns, misfit_marker, parse_time, time_text};

use super::compute::purpose_of;
use super::jobs::run_job;
use crate::context::work::{PLAN, columns_of, prepare_again, work_of};
use crate::job::Job;
use crate::planner::sources::Sources;
use crate::results::rows::type_name;
use crate::views::named::NamedStream;
use crate::{Run, streams};

impl Run<'_> {
    pub(crate) async fn warn_of_misfits(
        &mut self,
        sources: &Sources,
        plan: &Plan,
    ) -> Result<(), Error> {
        let Some(port) = self.txn.port() else { return Ok(()) };
        let cx = self.cx;
        // A count would tell of the events that a view hides.
        for (key, source) in sources.streams.iter().filter(|(key, _)| !sources.hides(key)) {
            let name = sources.name_of(key);
            let Some(table) = sources.catalog.streams.get(key).filter(|table| !table.has_windows)
            else {
                continue;
            };
            let added = unchecked_columns(&*port, &source.stream, table, plan).await?;
            if added.is_empty() {
                continue;
            }
            let warn = |EventColumn { name: column, ty }: &EventColumn, values: &str| {
                cx.warn(&format!(
                    "the column '{column}' was added to the stream '{name}', and reads {values} as null for being no \
                     {}; ALTER STREAM can widen its type",
                    type_name(*ty)
                ));
            };
            let counts = self.count_misfits(table, &added, plan.time_range(key)).await?;
            for (column, count) in added.iter().zip(counts) {
                match count {
                    0 => {}
                    1 => warn(column, "1 stored value"),
                    _ => warn(column, &format!("{} stored values", grouped(count))),
                }
            }
        }
        Ok(())
    }

    /// How many values do not fit each of some columns, among the events of these times.
    async fn count_misfits(
        &mut self,
        table: &StreamTable,
        columns: &[EventColumn],
        times: Range<i64>,
    ) -> Result<Vec<u64>, Error> {
        let markers: Vec<_> = columns.iter().map(|column| misfit_marker(&column.name)).collect();
        let time = table.columns.iter().filter(|column| Some(&column.name) == table.time.as_ref());
        let (name, read) = ("events".to_owned(), time.chain(&markers).cloned().collect());
        let table = StreamTable { name, columns: read, ..table.clone() };
        let work = work_of(&counting(&table, &markers, times));
        let catalog =
            Catalog { streams: [(table.name.clone(), table)].into(), ..Catalog::default() };
        let prepared = prepare_again(self.cx, PLAN, &work, &catalog)?;
        let (result, purpose) =
            (columns_of(&prepared), purpose_of(self.txn, &prepared.plan, false, false));
        let job = Job::without_files(prepared);
        let rows = run_job(&mut self.aside(), job, purpose).await?.into_rows(result);
        let counts = rows.values(1)?.into_iter().flatten().map(|count| count?.parse().ok());
        counts.collect::<Option<_>>().ok_or_else(Error::unexpected)
    }
}

/// The query that counts the values of some columns in these times.
fn counting(table: &StreamTable, columns: &[EventColumn], times: Range<i64>) -> Query {
    let count =
        |(at, column): (usize, &EventColumn)| format!("count({}) AS n{at}", quoted(&column.name));
    let counts: Vec<_> = columns.iter().enumerate().map(count).collect();
    let bound = |(comparison, at_ms)| {
        let text = Some(time_text(at_ms)).filter(|text| parse_time(text) == Some(at_ms))?;
        Some(format!(" AND {} {comparison} '{text}'", quoted(table.time.as_ref()?)))
    };
    let bounds: String =
        [(">=", times.start), ("<", times.end)].into_iter().filter_map(bound).collect();
    let (counts, name) = (counts.join(", "), quoted(&table.name));
    Query { text: format!("SELECT {counts} FROM public.{name} WHERE true{bounds}"), place: None }
}

/// The columns that a plan reads, and that some batch of the cut may not have been checked against. No batch has an
/// earlier schema set than the one that its publisher was opened with.
async fn unchecked_columns(
    cluster: &dyn Requests,
    stream: &NamedStream,
    table: &StreamTable,
    plan: &Plan,
) -> Result<Vec<EventColumn>, Error> {
    let newest = table.cut.schema_set;
    if newest == 0 {
        return Ok(Vec::new());
    }
    let publishers = streams::status(cluster, table.job).await?.publishers.into_iter();
    let sets: BTreeMap<Edge, _> =
        publishers.map(|status| (status.publisher.edge(), status.publisher.schema_set)).collect();
    let oldest = table.cut.batches().map(|(edge, _)| sets.get(edge).copied().unwrap_or(0)).min();
    let read =
        table.columns.iter().enumerate().filter(|(at, _)| plan.reads_column(&table.name, *at));
    let mut checked = Vec::from_iter(read.map(|(_, column)| column.clone()));
    checked.retain(|column| !hidden_columns().contains(column));
    let (schema, mut unchecked) = (stream.schema(cluster).await?, Vec::new());
    for set in oldest.unwrap_or(newest)..newest {
        let request = ClientRequest::Stream(table.job, StreamRequest::SchemaSet(set));
        let ClientResponse::Stream(StreamResponse::Schemas { files, .. }) =
            cluster.ask(request).await?.0
        else {
            return Err(Error::unexpected());
        };
        // A column that stays can only get wider.
        let then = schema.plan.columns_in(&files).map_err(Error::incomplete)?;
        unchecked.extend(
            checked.extract_if(.., |column| then.iter().all(|old| old.name() != column.name)),
        );
    }
    Ok(unchecked)
}
