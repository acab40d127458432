//! Reads the received events and published rows of a stream, in bulk, for audit files and second
//! counts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use cortado_protocol::stream::{Cursor, Publisher, Row, StoredEvent, StreamStatus};
use cortado_protocol::{Edge, JobId};
use cortado_report::{object_of, rank_of, strip_lists};
use cortado_sdk::{Requests, requests};
use cortado_stream::{Cut, Recount, Recounted, RowAt, StreamPlan};
use futures_util::{StreamExt, TryStreamExt};
use serde_json::{Map, Value};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::parts::Parts;
use crate::stream::{self, AT_ONCE, Events, POLL_EVERY, Rows};
use crate::{Cluster, Error};

/// Number of batches in the first request.
const BATCHES: u16 = 8;
/// Most batches in one request.
const MOST_BATCHES: u16 = 64;
/// If an answer has fewer bytes, the next request asks for more batches.
const SMALL_ANSWER: usize = 1 << 20;
/// Answers that are read ahead.
const AHEAD: usize = 2;
/// Number of attempts if windows are retired during a second count.
pub(crate) const TRIES: usize = 5;

/// Receives a publisher, events of it, and the number of the batch after them.
type Visit<'v> = &'v mut dyn FnMut(&Publisher, Vec<StoredEvent>, u64) -> Result<(), Error>;

/// The plan of a stream, as it was submitted.
///
/// # Errors
/// Like [`Cluster::request`].
pub(crate) async fn plan(cluster: &Cluster, job: JobId) -> Result<StreamPlan, Error> {
    let (spec, rules) = requests::spec_and_rules(cluster, job).await?;
    StreamPlan::parse_under(&spec.plan_toml, rules)
        .map_err(|error| Error::bad_input(error.to_string()))
}

/// Visits the valid events of a publisher in batch order, from the first of `batches` until they or the
/// gap-free durable prefix end. Returns the number of the batch after them,
/// the number of events that are on no disk any more, and the number of retired batches.
///
/// # Errors
/// Errors of `visit`; otherwise like [`Cluster::request`].
pub(crate) async fn each_event(
    cluster: &Arc<Cluster>,
    job: JobId,
    (publisher, batches): (&Publisher, Range<u64>),
    visit: Visit<'_>,
) -> Result<(u64, u64, u64), Error> {
    let from = batches.start;
    let (sender, mut pages) = mpsc::channel(AHEAD);
    // Aborts the task when it is dropped.
    let mut reading = JoinSet::new();
    reading.spawn(read_pages(Arc::clone(cluster), job, (publisher.edge(), batches), sender));
    let (mut end, mut all_lost, mut all_gone) = (from, 0, 0);
    while let Some(page) = pages.recv().await {
        let Events { events, next, lost, gone, .. } = page?;
        tokio::task::block_in_place(|| visit(publisher, events, next))?;
        // The next page may always be ready, and the caller may have more to do.
        tokio::task::yield_now().await;
        end = next;
        all_lost += lost;
        all_gone += gone;
    }
    Ok((end, all_lost, all_gone))
}

async fn read_pages(
    cluster: Arc<Cluster>,
    job: JobId,
    (edge, Range { start: mut from, end }): (Edge, Range<u64>),
    sender: mpsc::Sender<Result<Events, Error>>,
) {
    let mut batches = BATCHES;
    while from < end {
        let page = match stream::events(&cluster, job, (edge, from, batches)).await {
            Ok(answer) if answer.next > from => {
                from = answer.next;
                if answer.bytes < SMALL_ANSWER {
                    batches = MOST_BATCHES.min(2 * batches);
                }
                Ok(answer)
            }
            Ok(answer) if answer.prefix <= from => return,
            // The events do not fit one answer.
            Ok(_) if batches > 1 => {
                batches /= 2;
                continue;
            }
            Ok(_) => {
                let message = format!("the events of batch {from} do not fit an answer");
                Err(Error::incomplete(message))
            }
            Err(error) => Err(error),
        };
        let failed = page.is_err();
        if sender.send(page).await.is_err() || failed {
            return;
        }
    }
}

/// The last row of a window or a metric.
struct Last {
    /// The output batch that contains it.
    batch: (Edge, u64),
    json: Map<String, Value>,
}

/// The published rows of a stream up to some moment.
pub(crate) struct Published {
    /// The last row of each window and metric, with its cut; ids of events are left out.
    pub(crate) rows: Vec<RowAt>,
    /// The union of the cuts of all rows.
    pub(crate) cut: Cut,
}

/// Reads the last revision of each window and metric, all as of the same moment.
///
/// # Errors
/// Like [`Cluster::request`].
pub(crate) async fn published(
    cluster: &Cluster,
    job: JobId,
    plan: &StreamPlan,
) -> Result<Published, Error> {
    loop {
        if let Some(published) = published_now(cluster, job, plan).await? {
            return Ok(published);
        }
    }
}

/// `None` if a part is retired while it is read.
async fn published_now(
    cluster: &Cluster,
    job: JobId,
    plan: &StreamPlan,
) -> Result<Option<Published>, Error> {
    let mut last: BTreeMap<(String, String), Last> = BTreeMap::new();
    let mut moment = None;
    let compared = |output: &&str| plan.is_window(output) || plan.is_rollup(output);
    for output in plan.outputs().filter(compared) {
        let mut add = |page: &Rows| {
            for row in page.rows.iter().filter(|row| is_before(row, moment.as_ref())) {
                let Some(mut json) = object_of(row) else { continue };
                // The lists may be long.
                strip_lists(&mut json);
                let text = |field: &str| json.get(field).and_then(Value::as_str);
                let Some(key) = text("metric_id").or(text("window_start")) else { continue };
                let key = (output.to_owned(), key.to_owned());
                if last.get(&key).is_none_or(|known| rank_of(&known.json) < rank_of(&json)) {
                    last.insert(key, Last { batch: (row.edge, row.batch), json });
                }
            }
        };
        let cursor = stream::each_page(cluster, job, output, Cursor::default(), &mut add).await?;
        moment.get_or_insert(cursor);
    }
    let batches: BTreeSet<_> = last.values().map(|last| last.batch).collect();
    let cuts = batches
        .into_iter()
        .map(async |batch| Ok::<_, Error>((batch, stream::cut(cluster, job, batch).await?)));
    let cuts = futures_util::stream::iter(cuts).buffer_unordered(AT_ONCE).try_collect().await;
    let cuts: BTreeMap<_, _> = match cuts {
        Err(Error::NotFound(_)) => return Ok(None),
        cuts => cuts?,
    };
    let mut cut = Cut::default();
    cuts.values().for_each(|published| cut.join(published));
    let row = |((output, _), last): ((String, String), Last)| RowAt {
        output,
        row: last.json,
        cut: cuts[&last.batch].clone(),
    };
    Ok(Some(Published { rows: last.into_iter().map(row).collect(), cut }))
}

/// Whether a row was published before the reader of another output reached a cursor.
fn is_before(row: &Row, moment: Option<&Cursor>) -> bool {
    moment.is_none_or(|moment| (row.batch, row.row) < moment.of(row.edge))
}

/// The state of a stream when its events were read.
pub(crate) struct Stood {
    /// Its status, before.
    pub(crate) status: StreamStatus,
    /// Events that are on no disk any more; their batches were never acknowledged.
    pub(crate) lost: u64,
    /// Batches that were not read and are retired.
    pub(crate) gone: u64,
}

/// Visits the valid events of the publishers whose names are wanted: those after the ones that were `read`, and
/// at least those in a `cut`. The events of parts come in any order, with the number that `read` has; a last visit
/// without events has the number behind them.
///
/// # Errors
/// Errors of `visit`; [`Error::Unreachable`] if batches of the cut can't be read in time; otherwise
/// like [`Cluster::request`].
pub(crate) async fn events(
    cluster: &Arc<Cluster>,
    job: JobId,
    (mut read, cut): (Cut, &Cut),
    is_wanted: &dyn Fn(&str) -> bool,
    visit: Visit<'_>,
) -> Result<Stood, Error> {
    let deadline = Instant::now() + cluster.patience();
    let (mut lost, mut gone) = (0, 0);
    // A first read misses the events of publishers that are not listed any more.
    let begins = read.edges().next().is_none();
    loop {
        let status = stream::status(cluster.as_ref(), job).await?;
        let parts = Parts::of(cluster, job, &status).await?;
        let add = |publisher: &Publisher, events| {
            tokio::task::block_in_place(|| visit(publisher, events, read.of(publisher.edge())))
        };
        parts.visit_after(&read, is_wanted, add).await?;
        let (kept, floors) = (parts.publishers(), parts.floors());
        if status.has_retired_events() {
            let first_kept =
                |edge, floor| kept.get(&edge).map_or(floor, |(_, batches)| batches.start);
            gone += floors
                .edges()
                .map(|(edge, floor)| first_kept(edge, floor).saturating_sub(read.of(edge)))
                .sum::<u64>();
        }
        for (edge, (publisher, batches)) in &kept {
            if is_wanted(&publisher.name) && read.of(*edge) < batches.end {
                visit(publisher, Vec::new(), batches.end)?;
                read.include(*edge, batches.end);
            }
        }
        read.join(&floors);
        for listed in status.publishers.iter().filter(|listed| is_wanted(&listed.publisher.name)) {
            let publisher = &listed.publisher;
            let from = read.of(publisher.edge());
            // A publisher may be faster than this reader, which would then never come to the next one.
            let end = if listed.ended || listed.sealed.is_some() {
                u64::MAX
            } else {
                listed.prefix.max(from + 1)
            };
            let (next, now_lost, now_gone) =
                each_event(cluster, job, (publisher, from..end), visit).await?;
            read.include(publisher.edge(), next);
            lost += now_lost;
            gone += now_gone;
        }
        if let Some(retired) = &status.retired {
            // The cut may contain publishers that were dropped since it was published.
            let edges = status.publishers.iter().map(|listed| listed.publisher.edge());
            let read_of = edges.map(|edge| (edge, read.of(edge)));
            read.join(&Cut::new(retired.known_below, retired.batches, read_of.collect::<Vec<_>>()));
        }
        if read.reaches(cut) {
            if begins && status.has_retired_events() {
                // The batch that ends a publisher has no events.
                let over = kept.iter().filter(|(edge, _)| floors.of(**edge) == 0);
                let in_parts = over.map(|(_, (_, batches))| batches.end + 1 - batches.start).sum();
                gone +=
                    status.retired.map_or(0, |retired| retired.batches).saturating_sub(in_parts);
            }
            return Ok(Stood { status, lost, gone });
        }
        // A coordinator that has just begun may not have read them yet.
        if Instant::now() >= deadline {
            return Err(cluster.unreachable("batches that were published can't be read"));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// Repeats an attempt until no window is retired during it. The attempt gets the status of the stream.
pub(crate) async fn between_retirements<T>(
    cluster: &Cluster,
    job: JobId,
    attempt: impl AsyncFn(&StreamStatus) -> Result<T, Error>,
) -> Result<T, Error> {
    let retired = |status: &StreamStatus| {
        status.retired.map(|retired| (retired.before_ms, retired.known_below))
    };
    let mut before = stream::status(cluster, job).await?;
    for _ in 0..TRIES {
        // A retirement may also show as an error of the attempt.
        let result = attempt(&before).await;
        let after = stream::status(cluster, job).await?;
        // A compaction alone changes no count.
        let is_compaction = after.retired_ms() == before.retired_ms();
        if retired(&after) == retired(&before) || is_compaction && result.is_ok() {
            return result;
        }
        before = after;
    }
    let message = "events are retired or compacted faster than they can be counted: is 'retention' too short?";
    Err(Error::incomplete(message))
}

/// Counts all events of a stream a second time, at least those that a cut includes.
///
/// # Errors
/// [`Error::Incomplete`] if a stored event is not valid; otherwise like [`events`].
pub(crate) async fn recount<'p>(
    cluster: &Arc<Cluster>,
    job: JobId,
    cut: &Cut,
    mut count: Recount<'p>,
) -> Result<(Recounted<'p>, Stood), Error> {
    let date = crate::views::epochs(cluster, job, count.plan()).await?;
    let mut add = |publisher: &Publisher, mut events: Vec<StoredEvent>, _| {
        date(publisher.edge(), &mut events);
        let added = events.iter().try_for_each(|event| count.add(publisher.edge(), event));
        added.map_err(|error| Error::incomplete(error.to_string()))
    };
    let stood = events(cluster, job, (Cut::default(), cut), &|_| true, &mut add).await?;
    Ok((count.finish(), stood))
}
