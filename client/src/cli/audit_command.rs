//! `cortado events audit`.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use cortado_audit::{AuditError, AuditFile, LateLetters, Table, query};
use cortado_protocol::JobId;
use cortado_protocol::stream::{Cursor, Publisher, StoredEvent, StreamStatus};
use cortado_stream::{Cut, StreamPlan};
use serde_json::{Map, Value, json};
use tempfile::TempPath;
use tokio::signal::unix::SignalKind;

use super::args::AuditArguments;
use super::lag_file::LagFile;
use super::output::{self, Output, grouped, table};
use super::publish_command::new_name;
use super::signals::{handler, interrupted};
use crate::history::Stood;
use crate::stream::{self, POLL_EVERY, Rows};
use crate::{Cluster, Error, history};

/// Pause between two lines about the file's lag.
const LINE_EVERY: Duration = Duration::from_secs(5);

pub(super) fn wrong(error: AuditError) -> Error {
    match error {
        AuditError::Event(_) => Error::incomplete(error.to_string()),
        error => Error::bad_input(error.to_string()),
    }
}

/// The path of a file that is deleted in the end.
pub(super) fn temporary() -> Result<TempPath, Error> {
    let path = std::env::temp_dir().join(new_name("cortado-audit-"));
    TempPath::try_from_path(&path).map_err(|source| Error::io("resolve", &path, source))
}

/// Writes or continues an audit file, and queries it.
pub(super) async fn run(
    cluster: &Arc<Cluster>,
    (stream, job): (&str, JobId),
    AuditArguments { out, sql, follow, prune, lag_file, .. }: AuditArguments,
    output: Output,
) -> Result<(), Error> {
    let lag_file = lag_file.as_deref().map(|path| LagFile { path, stream });
    let temporary = out.is_none().then(temporary).transpose()?;
    let path = out.as_deref().or(temporary.as_deref()).unwrap_or(Path::new(""));
    let plan = history::plan(cluster, job).await?;
    let mut file = AuditFile::open(path, &job.to_string(), &plan).map_err(wrong)?;
    let written = AtomicU64::new(file.counts().map_err(wrong)?.events());
    let writing = async {
        let moment = now(cluster, job, &plan, &file).await?;
        loop {
            let step = advance(cluster, job, &plan, (&mut file, &written)).await?;
            if let Some(retired_ms) = step.retired_ms.filter(|_| prune) {
                file.prune(retired_ms).map_err(wrong)?;
            }
            let done = if follow { step.ended && !step.news } else { step.rows.reaches(&moment) };
            if done {
                return lag_of(cluster, job, &written).await;
            }
            if !step.news {
                tokio::time::sleep(POLL_EVERY).await;
            }
        }
    };
    let lag = tokio::select! {
        lag = writing => lag?,
        Err(error) = tell_lag(cluster, job, &written, lag_file) => return Err(error),
        // The handlers stay, so a long query behind this could not be interrupted.
        Err(error) = until_signal(), if follow => return Err(error),
    };
    if let Some(file) = lag_file {
        file.write(lag)?;
    }
    let counts = file.counts().map_err(wrong)?;
    drop(file);
    if let Some(sql) = sql {
        return show(&query(path, &sql).map_err(wrong)?, output);
    }
    let value = json!({
        "file": path, "counted": counts.counted, "duplicates": counts.duplicates,
        "conflicts": counts.conflicts, "metrics": counts.metrics, "pruned": counts.pruned,
        "too_late": counts.too_late, "deleted": counts.deleted, "lag": lag,
    });
    output.show(&value, |_| {
        let if_any = |count, what| match count {
            0 => String::new(),
            count => format!("{} {what}, ", grouped(count)),
        };
        let (late, pruned) = (if_any(counts.too_late, "too late") + &if_any(counts.deleted, "deleted"), if_any(counts.pruned, "pruned"));
        format!(
            "{}: {} events that count, {} duplicates, {} conflicts, {late}{pruned}{} rows of metrics, {} events behind",
            path.display(),
            grouped(counts.counted),
            grouped(counts.duplicates),
            grouped(counts.conflicts),
            grouped(counts.metrics),
            grouped(lag),
        )
    })
}

/// Fails at SIGINT or SIGTERM, so that the command closes its file before it ends.
async fn until_signal() -> Result<Infallible, Error> {
    let mut interrupt = handler(SignalKind::interrupt())?;
    let mut terminate = handler(SignalKind::terminate())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    Err(interrupted("what was written so far stays"))
}

/// The number of valid events that the file lacks.
async fn lag_of(cluster: &Cluster, job: JobId, written: &AtomicU64) -> Result<u64, Error> {
    Ok(valid_events(&stream::status(cluster, job).await?).saturating_sub(written.load(Relaxed)))
}

/// It includes the invalid events of the publishers that the status does not list.
fn valid_events(status: &StreamStatus) -> u64 {
    let dead = status.publishers.iter().map(|publisher| publisher.dead).sum();
    status.events.received.saturating_sub(dead)
}

/// Reports the lag by the clock: a step takes the longer, the further the file is behind.
async fn tell_lag(
    cluster: &Cluster,
    job: JobId,
    written: &AtomicU64,
    file: Option<LagFile<'_>>,
) -> Result<Infallible, Error> {
    let began = Instant::now();
    loop {
        // The writing finds out whether the cluster is gone.
        if let Ok(lag) = lag_of(cluster, job, written).await {
            if began.elapsed() >= LINE_EVERY {
                output::note(&format!("{} events behind", grouped(lag)));
            }
            if let Some(file) = file {
                file.write(lag)?;
            }
        }
        tokio::time::sleep(LINE_EVERY).await;
    }
}

/// The position of a reader that has read all present rows.
async fn now(
    cluster: &Cluster,
    job: JobId,
    plan: &StreamPlan,
    file: &AuditFile,
) -> Result<Cursor, Error> {
    // The cursors of all outputs advance together; this output has the fewest rows.
    let fewest = "deadletter.processing";
    let first = plan.outputs().find(|output| plan.is_rollup(output)).unwrap_or(fewest);
    stream::each_page(cluster, job, fewest, file.cursor(first).map_err(wrong)?, &mut |_| {}).await
}

struct Step {
    /// Whether anything was added.
    news: bool,
    /// The position up to which the rows of all outputs were read, at least.
    rows: Cursor,
    ended: bool,
    /// Windows that end by this time are retired, in milliseconds since the Unix epoch.
    retired_ms: Option<i64>,
}

/// Adds what is new: first the events, at least those that the new rows include, and then the rows.
async fn advance(
    cluster: &Arc<Cluster>,
    job: JobId,
    plan: &StreamPlan,
    (file, written): (&mut AuditFile, &AtomicU64),
) -> Result<Step, Error> {
    let mut news = false;
    let mut wanted = Vec::new();
    let mut cut = Cut::default();
    let mut rows: Option<Cursor> = None;
    // A plan without roll-ups has no metrics, and its events are read all the same.
    for output in plan.outputs().filter(|output| plan.is_rollup(output)) {
        let before = file.cursor(output).map_err(wrong)?;
        let answer = stream::rows(cluster, job, output, before.clone()).await?;
        news |= answer.cursor != before;
        let batches: BTreeSet<_> = answer.rows.iter().map(|row| (row.edge, row.batch)).collect();
        for batch in batches {
            match stream::cut(cluster, job, batch).await {
                Ok(published) => cut.join(&published),
                // The batch was retired after its rows were read, and so were its events.
                Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        if rows.as_ref().is_none_or(|rows| rows.reaches(&answer.cursor)) {
            rows = Some(answer.cursor.clone());
        }
        wanted.push((output, answer));
    }
    let rows = match rows {
        Some(rows) => rows,
        None => now(cluster, job, plan, file).await?,
    };
    let (stood, added) = add_events(cluster, job, (file, written), cut).await?;
    for (output, answer) in wanted {
        file.add_rows(output, &answer.rows, &answer.cursor).map_err(wrong)?;
    }
    let retired_ms = stood.status.retired_ms();
    Ok(Step { news: news || added, rows, ended: stood.status.ended, retired_ms })
}

/// Adds the new events, at least those of a cut, and labels those that came too late. Also returns whether
/// anything was added.
pub(super) async fn add_events(
    cluster: &Arc<Cluster>,
    job: JobId,
    (file, written): (&mut AuditFile, &AtomicU64),
    mut cut: Cut,
) -> Result<(Stood, bool), Error> {
    let known = file.cursor(LateLetters::OUTPUT).map_err(wrong)?;
    let mut late = LateLetters::default();
    let mut take = |page: &Rows| late.take(&page.rows, page.cursor.clone());
    stream::each_page(&**cluster, job, LateLetters::OUTPUT, known.clone(), &mut take).await?;
    late.places.iter().for_each(|place| cut.include(place.edge, place.batch.saturating_add(1)));
    let before = file.read_so_far().map_err(wrong)?;
    let mut added = !late.places.is_empty();
    let date = crate::views::epochs(cluster, job, file.plan()).await?;
    let mut add = |publisher: &Publisher, mut events: Vec<StoredEvent>, next| {
        events.sort_by_key(|event| (event.batch, event.position));
        date(publisher.edge(), &mut events);
        written.fetch_add(events.len() as u64, Relaxed);
        added = true;
        file.add_events(publisher, &events, next).map_err(wrong)
    };
    let stood = history::events(cluster, job, (before, &cut), &|_| true, &mut add).await?;
    // The file has all of that status that can be read.
    let had = written.fetch_max(valid_events(&stood.status), Relaxed);
    let missed = stood.status.events.received.saturating_sub(stood.status.events.dead + had);
    if late.cursor != known {
        file.add_late(&late).map_err(wrong)?;
    }
    if added {
        file.apply_corrections().map_err(wrong)?;
    }
    if stood.lost > 0 {
        let lost = grouped(stood.lost);
        output::note(&format!(
            "{lost} events are on no disk any more; they were never acknowledged"
        ));
    }
    if stood.gone > 0 {
        let gone = grouped(stood.gone);
        output::note(&format!(
            "{gone} batches of events are missing: their time of retention is over"
        ));
    } else if missed > 0 && stood.status.has_retired_events() {
        let missed = grouped(missed);
        output::note(&format!("at least {missed} events are missing: they are retired or erased"));
    }
    Ok((stood, added))
}

/// Prints the result of a query.
fn show(found: &Table, output: Output) -> Result<(), Error> {
    let Table { columns, rows } = found;
    if output.json {
        let row = |row: &Vec<Value>| -> Map<String, Value> {
            columns.iter().cloned().zip(row.iter().cloned()).collect()
        };
        return output.pretty(&rows.iter().map(row).collect::<Vec<_>>());
    }
    let text = |value: &Value| match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let is_number = |column: usize| {
        rows.iter().all(|row| row[column].is_number() || row[column].is_null()) && !rows.is_empty()
    };
    let right: Vec<_> = (0..columns.len()).filter(|column| is_number(*column)).collect();
    let names: Vec<_> = columns.iter().map(String::as_str).collect();
    let cells = rows.iter().map(|row| row.iter().map(text).collect()).collect();
    output.line(&table(&names, &right, cells))
}
