//! The second count of a stream with columns.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cortado_engine::FinalError;
use cortado_engine::view::View;
use cortado_protocol::stream::{Publisher, StoredEvent, StreamStatus};
use cortado_protocol::view::ViewStatus;
use cortado_protocol::{JobId, frame};
use cortado_stream::statement::{Record, STATEMENTS};
use cortado_stream::{Cut, Difference, StreamPlan};
use cortado_views::recount::{Extent, KeptEvents, LastRows, Partials, RecountedView, Verdict};
use serde_json::{Value, json};

use crate::cli::output::{self, Output, grouped};
use crate::history::{self, Stood};
use crate::{Cluster, Error, stream, views};

/// How long a comparison waits for a view that has replaced another one to publish its own rows, and how often it looks.
const SUCCESSOR_TIME: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// A stream with columns.
#[derive(Clone, Copy)]
pub(super) struct Source<'s> {
    pub(super) cluster: &'s Arc<Cluster>,
    pub(super) job: JobId,
    pub(super) plan: &'s StreamPlan,
}

/// A view with its rows.
struct Published {
    status: ViewStatus,
    view: View,
    rows: LastRows,
    /// See [`ViewStatus::published`].
    settled: Cut,
}

/// What a second count says of the whole stream.
pub(super) struct Totals {
    /// The kept events that count, and their cut.
    pub(super) counted: u64,
    pub(super) cut: Cut,
    pub(super) stood: Stood,
}

pub(super) struct Compared {
    pub(super) totals: Totals,
    verdicts: Vec<(String, Verdict)>,
    /// The rows of the second count, if they are wanted.
    pub(super) rows: Vec<String>,
    /// The views with differences that have not ended their first publication. Their rows may be those of a predecessor.
    early: Vec<String>,
}

/// See [`ViewStatus::published`]. A view that has published nothing has no such cut.
fn settled(status: &ViewStatus) -> Cut {
    frame::from_postcard(&status.published).unwrap_or_default()
}

#[expect(clippy::needless_pass_by_value, reason = "an argument of map_err")]
fn failed(error: FinalError) -> Error {
    Error::incomplete(format!("a view can't be counted a second time: {error}"))
}

fn extent(status: &StreamStatus, times: Option<Range<i64>>) -> Extent {
    let retired_ms =
        status.retired.filter(|retired| retired.counted > 0).map(|retired| retired.before_ms);
    Extent { times, retired_ms, has_ended: status.ended }
}

impl Source<'_> {
    /// Reads views with their rows, and begins again if one is replaced or dropped meanwhile.
    async fn published(self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Published>, Error> {
        let Self { cluster, job, .. } = self;
        let list = async || {
            let mut listed = views::list(cluster, job).await?;
            listed.retain(|view| is_wanted(&view.name));
            Ok::<_, Error>(listed)
        };
        let read = async |listed: &[ViewStatus]| {
            let mut all = Vec::new();
            for status in listed {
                let view = views::open(cluster, job, status.id).await?;
                let rows = views::last_rows(cluster, job, &status.name).await?;
                all.push(Published {
                    status: status.clone(),
                    view,
                    rows,
                    settled: settled(status),
                });
            }
            Ok(all)
        };
        let mut before = list().await?;
        for _ in 0..history::TRIES {
            let (result, after) = (read(&before).await, list().await?);
            if before.iter().all(|old| after.iter().any(|view| view.id == old.id)) {
                return result;
            }
            before = after;
        }
        Err(Error::incomplete("views are replaced faster than their rows can be read"))
    }

    /// Waits until a view has ended its first publication.
    async fn await_publication(self, name: &str, deadline: Instant) -> Result<(), Error> {
        let is_early = |view: &ViewStatus| view.name == name && settled(view) == Cut::default();
        while Instant::now() < deadline {
            if !views::list(self.cluster, self.job).await?.iter().any(is_early) {
                return Ok(());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Err(Error::incomplete(format!(
            "view {name} has not published all rows of its present definition yet: try again later"
        )))
    }

    /// Reads all events once, and shows `visit` the second count of each view. `take_id` gets the id of each event.
    async fn recount(
        self,
        published: &[Published],
        mut take_id: impl FnMut(String),
        mut visit: impl FnMut(RecountedView<'_, '_>) -> Result<(), FinalError>,
    ) -> Result<Totals, Error> {
        let Self { cluster, job, plan } = self;
        let cuts = views::cuts(cluster, job, published.iter().map(|view| &view.rows)).await?;
        let mut least = Cut::default();
        cuts.values()
            .chain(published.iter().map(|view| &view.settled))
            .for_each(|cut| least.join(cut));
        let columns = plan
            .columns_in(&stream::schemas(cluster.as_ref(), job).await?.files)
            .map_err(Error::bad_input)?;
        let partials = published.iter().map(|view| Partials::new(&view.view, &columns));
        let mut partials: Vec<_> = partials.collect::<Result<_, _>>().map_err(failed)?;
        let (mut kept, date) = (KeptEvents::default(), views::epochs(cluster, job, plan).await?);
        let mut add = |publisher: &Publisher, mut events: Vec<StoredEvent>, _| {
            date(publisher.edge(), &mut events);
            kept.add(plan, publisher.edge(), &events);
            partials.iter_mut().try_for_each(|partial| partial.add(&events)).map_err(failed)?;
            events.into_iter().for_each(|event| take_id(event.id));
            Ok(())
        };
        let cuts_to_read = (Cut::default(), &least);
        let stood = history::events(cluster, job, cuts_to_read, &|_| true, &mut add).await?;
        let events = &kept.finish(stood.status.retired_ms());
        for (Published { status, rows, settled, .. }, partials) in published.iter().zip(&partials) {
            visit(RecountedView {
                name: &status.name,
                events,
                partials,
                rows,
                settled,
                cuts: &cuts,
            })
            .map_err(failed)?;
        }
        Ok(Totals { counted: events.counted(), cut: least, stood })
    }

    /// Compares the rows of all views, or those with an event of these times.
    pub(super) async fn compare(
        self,
        times: Option<Range<i64>>,
        wants_rows: bool,
    ) -> Result<Compared, Error> {
        let attempt = async |status: &StreamStatus| {
            let (extent, published) =
                (extent(status, times.clone()), self.published(|_| true).await?);
            let (mut verdicts, mut rows) = (Vec::new(), Vec::new());
            let visit = |view: RecountedView<'_, '_>| {
                verdicts.push((view.name.to_owned(), view.compare(&extent)?));
                if wants_rows {
                    rows.append(&mut view.json_rows(&extent)?);
                }
                Ok(())
            };
            let totals = self.recount(&published, drop, visit).await?;
            for (Published { status, .. }, (name, verdict)) in published.iter().zip(&mut verdicts) {
                // Release 0.1 has counted no misfits.
                let expected = verdict.failed..=verdict.failed + verdict.misfits;
                if extent.has_ended
                    && extent.retired_ms.is_none()
                    && !expected.contains(&status.failed)
                {
                    let (published, recounted) = (status.failed.into(), verdict.failed.into());
                    verdict.wrong.push(Difference {
                        what: format!("the failed events of {name}"),
                        published,
                        recounted,
                    });
                }
            }
            let early = published.iter().zip(&verdicts).filter(|(view, (_, verdict))| {
                view.settled == Cut::default() && !verdict.wrong.is_empty() && !extent.has_ended
            });
            let early = early.map(|(view, _)| view.status.name.clone()).collect();
            Ok(Compared { totals, verdicts, rows, early })
        };
        let deadline = Instant::now() + SUCCESSOR_TIME;
        loop {
            let compared = history::between_retirements(self.cluster, self.job, &attempt).await?;
            let Some(name) = compared.early.first() else { return Ok(compared) };
            self.await_publication(name, deadline).await?;
        }
    }

    /// Prints the events that the last row of a key counts.
    pub(super) async fn trace(self, key: &str, output: Output) -> Result<(), Error> {
        let name = key.split_once('/').map_or(key, |(name, _)| name);
        let attempt = async |status: &StreamStatus| {
            let mut published = self.published(|view| view == name).await?;
            let is_early = |view: &Published| view.settled == Cut::default() && view.rows.has(key);
            if !status.ended && published.iter().any(is_early) {
                self.await_publication(name, Instant::now() + SUCCESSOR_TIME).await?;
                published = self.published(|view| view == name).await?;
            }
            if !published.iter().any(|view| view.rows.has(key)) {
                return Err(Error::not_found(format!(
                    "no row has the key '{key}': `cortado events tail VIEW` prints the rows of a view with their keys"
                )));
            }
            let (mut ids, mut traced) = (Vec::new(), Default::default());
            let visit = |view: RecountedView<'_, '_>| {
                view.trace(key, &extent(status, None)).map(|found| traced = found)
            };
            self.recount(&published, |id| ids.push(id), visit).await?;
            let (events, is_whole): (Vec<usize>, bool) = traced;
            Ok((events.into_iter().map(|event| ids[event].clone()).collect::<Vec<_>>(), is_whole))
        };
        let (mut ids, is_whole) =
            history::between_retirements(self.cluster, self.job, attempt).await?;
        ids.sort_unstable();
        let mut statements =
            match stream::all_rows(self.cluster.as_ref(), self.job, STATEMENTS).await {
                // A stream that has ended under release 0.1 has no such output.
                Err(Error::NotFound(_)) => Vec::new(),
                statements => statements?,
            };
        // Two coordinators may have reported one statement.
        let mut seen = BTreeSet::new();
        statements.retain(|row| seen.insert(row.get("statement_id").map(Value::to_string)));
        let records = statements
            .iter()
            .filter_map(|row| serde_json::from_value::<Record>(Value::Object(row.clone())).ok());
        let corrections = Vec::from_iter(records.filter(|record| record.statement != "INSERT"));
        for Record { statement, by, at, events } in corrections.iter().filter(|_| !output.json) {
            output::note(&format!(
                "{at}: {statement} of {} events of the stream, by {by}",
                grouped(*events)
            ));
        }
        if !is_whole {
            output::note("the row may count more events: their time of retention is over");
        }
        if output.json {
            let value = json!({ "key": key, "complete": is_whole, "event_ids": ids, "corrections": corrections });
            return output.pretty(&value);
        }
        output.bytes(ids.into_iter().map(|id| id + "\n").collect::<String>().as_bytes())
    }
}

impl Compared {
    pub(super) fn differences(&self) -> Vec<Difference> {
        self.verdicts
            .iter()
            .flat_map(|(_, verdict)| verdict.wrong.iter().chain(&verdict.missing))
            .cloned()
            .collect()
    }

    pub(super) fn json(&self) -> Value {
        let view = |(name, verdict): &(String, Verdict)| json!({ "name": name, "rows": verdict.compared, "skipped": verdict.skipped, "pending": verdict.pending, "failed": verdict.failed, "unreadable": verdict.misfits });
        self.verdicts.iter().map(view).collect()
    }

    /// A line for each view, and one for the stream.
    pub(super) fn text(&self) -> String {
        let line = |(name, verdict): &(String, Verdict)| {
            let remarks = [
                (
                    verdict.skipped,
                    "rows were skipped because some of their events are retired or fail",
                ),
                (verdict.pending, "rows wait for their next revision"),
                (verdict.failed, "events fail"),
                (verdict.misfits, "events have a value that an added column can't read"),
            ];
            let remarks = remarks.into_iter().filter(|(count, _)| *count > 0);
            let remarks: String =
                remarks.map(|(count, what)| format!(", {} {what}", grouped(count))).collect();
            format!("view {name}: {} recomputed{remarks}\n", output::row_count(verdict.compared))
        };
        let lines: String = self.verdicts.iter().map(line).collect();
        format!(
            "{lines}{} events count, {} differences",
            grouped(self.totals.counted),
            self.differences().len()
        )
    }
}
