//! Streams: creates, finds and stops them, and reads their status and outputs.

pub(crate) mod end;

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::{Budget, Plan};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::Role;
use cortado_protocol::stream::{
    Cursor, Place, SchemaFile, StoredEvent, StreamRequest, StreamResponse,
};
use cortado_protocol::{Edge, JobId, Rules, frame};
pub use cortado_sdk::outputs::Rows;
pub(crate) use cortado_sdk::outputs::{all_rows, each_page};
use cortado_sdk::requests::ask_stream;
pub(crate) use cortado_sdk::streams::{schemas, status};
use cortado_sdk::{outputs, requests, streams};
use cortado_stream::{Cut, EVENTS, EVENTS_SCHEMAS, SchemaSet, StreamPlan};
use serde_json::Value;

use crate::parts::Parts;
use crate::{Cluster, Error, job};

/// Most bytes of a schema file.
const SCHEMA_BYTES: u64 = 1 << 20;

/// A stream's plan and its schemas.
pub(crate) struct StreamSource {
    /// The parsed plan.
    pub(crate) plan: StreamPlan,
    /// Its text.
    pub(crate) text: String,
    /// Its schemas.
    pub(crate) schemas: Vec<SchemaFile>,
}

impl StreamSource {
    /// The plan with the given name, or in the file at that path; the schemas in a folder, or those
    /// that are built in for the plan `events`.
    ///
    /// # Errors
    /// [`Error::BadInput`] with file and line if the plan or a schema has a mistake.
    pub(crate) fn load(name: &str, schemas: Option<&Path>) -> Result<Self, Error> {
        let text = job::plan_text(name, ("events", EVENTS))?;
        if Plan::parse(&text).is_ok() {
            let message = format!("{name} is no plan of a stream: cortado run {name} --data DIR");
            return Err(Error::bad_input(message));
        }
        let plan = StreamPlan::parse(&text).map_err(|error| {
            Error::bad_input(format!("{name}:{}: {}", error.line, error.message))
        })?;
        let (schemas, hint) = match schemas {
            Some(folder) => (read_schemas(folder)?, ""),
            None if name == "events" => (built_in(), ""),
            None => (Vec::new(), "; --schemas DIR names the folder with the schemas"),
        };
        SchemaSet::compile_within(&plan, &schemas, Rules::NEWEST, Budget::NEW)
            .map_err(|error| Error::bad_input(format!("{error}{hint}")))?;
        Ok(Self { plan, text, schemas })
    }

    /// The same with windows of another length, if it is the plan `events`; `name` is that of the plan.
    ///
    /// # Errors
    /// [`Error::BadInput`] if it is another plan, or windows can't have this length.
    pub(crate) fn with_windows(self, name: &str, every: &str) -> Result<Self, Error> {
        if self.text != EVENTS {
            let message = format!("the length of the windows is in {name}: change it there");
            return Err(Error::bad_input(message));
        }
        let text = EVENTS.replacen("every = \"5s\"", &format!("every = {every:?}"), 1);
        let plan = StreamPlan::parse(&text)
            .map_err(|error| Error::bad_input(format!("windows of {every}: {}", error.message)))?;
        Ok(Self { plan, text, ..self })
    }
}

/// Adds regions to those that the schemas allow: to the list of values that `envelope.json` has for the field
/// `region`. Returns whether any was missing.
///
/// # Errors
/// [`Error::BadInput`] if there is no such list.
pub(crate) fn allow_regions(schemas: &mut [SchemaFile], regions: &[String]) -> Result<bool, Error> {
    if regions.is_empty() {
        return Ok(false);
    }
    let file = schemas.iter_mut().find(|file| file.name == "envelope.json");
    let schema = file.and_then(|file| Some((serde_json::from_str(&file.text).ok()?, file)));
    let (mut schema, file): (Value, _) = schema.ok_or_else(no_regions)?;
    let known = schema.pointer_mut("/properties/region/enum").and_then(Value::as_array_mut);
    let known = known.ok_or_else(no_regions)?;
    let before = known.len();
    for region in regions {
        if !known.iter().any(|known| known == region) {
            known.push(region.as_str().into());
        }
    }
    let is_more = known.len() > before;
    if is_more {
        file.text = format!("{schema:#}");
    }
    Ok(is_more)
}

fn no_regions() -> Error {
    Error::bad_input("the schemas have no list of regions in envelope.json to add some to")
}

/// The schemas of the plan `events`.
pub(crate) fn built_in() -> Vec<SchemaFile> {
    let file = |(name, text): (&str, &str)| SchemaFile { name: name.into(), text: text.into() };
    EVENTS_SCHEMAS.map(file).to_vec()
}

/// The files of a folder that end in `.json`, ordered by name.
///
/// # Errors
/// [`Error::BadInput`] if there are none, or one is too large; [`Error::Io`] if one can't be read.
pub(crate) fn read_schemas(folder: &Path) -> Result<Vec<SchemaFile>, Error> {
    let failed = |source| Error::io("read", folder, source);
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_none_or(|extension| extension != "json") {
            continue;
        }
        let wrong = |source| Error::io("read", &path, source);
        if std::fs::metadata(&path).map_err(wrong)?.len() > SCHEMA_BYTES {
            let message = format!("{}: a schema has at most 1 MiB", path.display());
            return Err(Error::bad_input(message));
        }
        let text = std::fs::read_to_string(&path).map_err(wrong)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        files.push(SchemaFile { name, text });
    }
    if files.is_empty() {
        let message = format!("{} has no file that ends in .json", folder.display());
        return Err(Error::bad_input(message));
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(files)
}

/// The name of a stream for which the command line has none.
pub(crate) const DEFAULT_NAME: &str = "events";

/// The stream that a command means, with its name: the one that it names, or else the only one, or else [`DEFAULT_NAME`].
pub(crate) async fn choose(
    cluster: &Cluster,
    named: Option<&str>,
) -> Result<(String, JobId), Error> {
    let name = match named {
        Some(name) => name.to_owned(),
        None => only_name(cluster).await?.unwrap_or_else(|| DEFAULT_NAME.to_owned()),
    };
    find(cluster, &name).await.map(|job| (name, job))
}

/// The name that all streams have which the caller sees. `None` also if silent members may know of another one.
async fn only_name(cluster: &Cluster) -> Result<Option<String>, Error> {
    let listing = requests::jobs::<ListedJob>(cluster).await?;
    let mut names = listing.jobs.into_iter().filter(|job| job.is_stream).map(|job| job.plan);
    Ok(names.next().filter(|first| listing.gap.is_none() && names.all(|name| name == *first)))
}

/// The stream of a name: the one that runs, otherwise the newest.
///
/// # Errors
/// [`Error::NotFound`] if there is none.
pub async fn find(cluster: &Cluster, name: &str) -> Result<JobId, Error> {
    if let Some(found) = streams::find(cluster, name).await? {
        return Ok(found.job);
    }
    // Without the list, the message only says less.
    let mut all: Vec<ListedJob> = crate::job::list(cluster).await.unwrap_or_default();
    all.retain(|job| job.is_stream);
    let of_other =
        |job: &&ListedJob| name.contains('.') && job.plan == format!("{}:{name}", job.owner);
    // A client lists another's stream only if it was given or granted to it.
    let granted = Vec::from_iter(all.iter().filter(of_other).map(|job| &job.plan));
    if let Some(full) = granted.first().filter(|full| granted.iter().all(|other| other == *full))
        && cluster.caller.role == Role::Client
        && let Some(found) = streams::find(cluster, full).await?
    {
        return Ok(found.job);
    }
    let advice = match all.iter().find(of_other) {
        Some(job) => {
            format!("this command calls the stream of '{}' --stream {}", job.owner, job.plan)
        }
        None => {
            let making =
                format!("CREATE STREAM or `cortado events start --stream {name}` makes it");
            match names_of(&all) {
                Some(names) => format!("{making}, or choose one with --stream: {names}"),
                None => making,
            }
        }
    };
    Err(Error::not_found(format!("there is no stream '{name}'; {advice}")))
}

/// The first names of some streams, for a message.
fn names_of(streams: &[ListedJob]) -> Option<String> {
    const SHOWN: usize = 10;
    let names =
        std::collections::BTreeSet::from_iter(streams.iter().map(|stream| stream.plan.as_str()));
    let more = if names.len() > SHOWN { " and others, which `cortado jobs` lists" } else { "" };
    (!names.is_empty()).then(|| Vec::from_iter(names.into_iter().take(SHOWN)).join(", ") + more)
}

/// The newest schema set of a stream, compiled.
pub(crate) async fn schema_set(
    cluster: &Cluster,
    job: JobId,
    plan: &StreamPlan,
) -> Result<SchemaSet, Error> {
    let newest = schemas(cluster, job).await?;
    let rules = requests::known_rules(job, newest.rules)?;
    SchemaSet::compile(plan, &newest.files, rules)
        .map_err(|error| Error::bad_input(error.to_string()))
}

/// The rows of an output after a cursor; there may be more than are returned.
///
/// # Errors
/// [`Error::NotFound`] if there is no such output.
pub async fn rows(
    cluster: &Cluster,
    job: JobId,
    output: &str,
    after: Cursor,
) -> Result<Rows, Error> {
    outputs::rows(cluster, job, output, after).await
}

/// The position behind all present rows.
pub(crate) async fn end_of_rows(cluster: &Cluster, job: JobId) -> Result<Cursor, Error> {
    match ask_stream(cluster, job, StreamRequest::Latest { windows: 0 }).await?.0 {
        StreamResponse::Rows { cursor, .. } => Ok(cursor),
        _ => Err(Error::unexpected()),
    }
}

/// An event that was not counted: the reason, its place in the event, and the line as it was sent. For a
/// valid event only the row contains the reason.
///
/// # Errors
/// [`Error::NotFound`] if there is none at this place; otherwise like [`Cluster::request`].
pub(crate) async fn dead(
    cluster: &Cluster,
    job: JobId,
    place: Place,
) -> Result<(String, String, Bytes), Error> {
    match ask_stream(cluster, job, StreamRequest::Dead(place)).await {
        Ok((StreamResponse::Dead { reason, path }, raw)) => Ok((reason, path, raw)),
        Ok(_) => Err(Error::unexpected()),
        Err(Error::NotFound(message)) if place.edge.is_publisher() => {
            let events = events(cluster, job, (place.edge, place.batch, 1)).await?.events;
            let is_wanted = |event: &StoredEvent| {
                (event.batch, event.position) == (place.batch, place.position)
                    && !event.raw.is_empty()
            };
            let event = events.into_iter().find(is_wanted).ok_or(Error::not_found(message))?;
            let reason =
                "a valid event: if it does not count, its row in deadletter.validation says why";
            Ok((reason.to_owned(), String::new(), event.raw))
        }
        Err(error) => Err(error),
    }
}

/// Valid events of batches of a publisher.
pub(crate) struct Events {
    /// The events, in no particular order.
    pub(crate) events: Vec<StoredEvent>,
    /// The batch after those that were read. It is the requested one if the events do not fit an answer,
    /// or there are none.
    pub(crate) next: u64,
    /// Batches that are durable without a gap.
    pub(crate) prefix: u64,
    /// Events of these batches that are on no disk any more; the batches were never acknowledged.
    pub(crate) lost: u64,
    /// Requested batches that are retired, counted from the first one.
    pub(crate) gone: u64,
    /// Size of the answer.
    pub(crate) bytes: usize,
}

/// The valid events of some batches: the edge, the first batch, and the number of batches.
///
/// # Errors
/// Like [`Cluster::request`].
pub(crate) async fn events(
    cluster: &Cluster,
    job: JobId,
    (edge, from, batches): (Edge, u64, u16),
) -> Result<Events, Error> {
    let request = StreamRequest::Events { edge, from, batches };
    let answer = ask_stream(cluster, job, request).await;
    if let Err(Error::Conflict(_)) = answer
        && let Some(events) = compacted_events(cluster, job, edge, from, batches).await?
    {
        return Ok(events);
    }
    let (StreamResponse::Events { next, prefix, lost, gone }, tail) = answer? else {
        return Err(Error::unexpected());
    };
    let unreadable = |error| Error::unreachable(format!("a node's events can't be read: {error}"));
    let mut events = Vec::new();
    if next > from + gone {
        for part in frame::from_postcard::<Vec<Bytes>>(&tail).map_err(unreadable)? {
            events.append(&mut StoredEvent::decode_all(&part).map_err(unreadable)?);
        }
    }
    Ok(Events { events, next, prefix, lost, gone, bytes: tail.len() })
}

/// The same from parts; `None` unless the first batch has left the log.
async fn compacted_events(
    cluster: &Cluster,
    job: JobId,
    edge: Edge,
    from: u64,
    batches: u16,
) -> Result<Option<Events>, Error> {
    let status = status(cluster, job).await?;
    let parts = Parts::of(cluster, job, &status).await?;
    let Some(kept) = parts.batches_around(edge, from) else { return Ok(None) };
    let first = kept.start.max(from);
    let next = kept.end.clamp(first, first.saturating_add(batches.max(1).into()));
    let mut events = Vec::new();
    let add = |_: &_, more| {
        events.extend(more);
        Ok(())
    };
    parts.visit(|other, _| if other == edge { first..next } else { 0..0 }, add).await?;
    let listed = status.publishers.iter().find(|listed| listed.publisher.edge() == edge);
    let prefix = listed.map_or(0, |listed| listed.prefix).max(kept.end);
    let gone = if status.has_retired_events() { first - from } else { 0 };
    let bytes = events.iter().map(|event: &StoredEvent| event.raw.len()).sum();
    Ok(Some(Events { events, next, prefix, lost: 0, gone, bytes }))
}

/// The batches that an output batch includes.
///
/// # Errors
/// [`Error::NotFound`] if there is no such batch; otherwise like [`Cluster::request`].
pub(crate) async fn cut(
    cluster: &Cluster,
    job: JobId,
    (edge, batch): (Edge, u64),
) -> Result<Cut, Error> {
    let request = StreamRequest::Cut { edge, batch };
    match ask_stream(cluster, job, request).await? {
        (StreamResponse::Cut { generation, over, edges }, _) => {
            Ok(Cut::new(generation, over, edges))
        }
        _ => Err(Error::unexpected()),
    }
}

/// Requests under way at the same time.
pub(crate) const AT_ONCE: usize = 8;
/// Pause between two requests for rows.
pub(crate) const POLL_EVERY: Duration = Duration::from_millis(200);
