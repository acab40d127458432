//! `cortado events`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{Cursor, LetterFilter, StreamRequest};
use cortado_protocol::{JobId, Rules};
use cortado_report::{MetricFilter, News, Stream, latest_metrics, text_of};
use cortado_sdk::requests::{Requests, change_stream};
use cortado_sdk::streams::{self, NewStream, Schemas, Started, open_publishers};
use serde_json::{Value, json};

use super::args::{AuditArguments, DeadCommand, EventsArguments, EventsCommand};
use super::events_text;
use super::output::{self, Output, grouped, table};
use super::{audit_command, audit_export, dead_letters, publish_command, second_count};
use crate::publish::now_ms;
use crate::stream::{self, POLL_EVERY, StreamSource};
use crate::{Cluster, Error, history, views};

/// How long events are counted for the rates of `events status`.
const COUNTED_FOR: Duration = Duration::from_secs(2);

pub(super) async fn run(
    cluster: Arc<Cluster>,
    EventsArguments { stream, command }: EventsArguments,
    output: Output,
) -> Result<(), Error> {
    let named = stream.as_deref();
    // Two commands need no stream that exists.
    let (stream, job) = match command {
        EventsCommand::Start { plan, schemas, window, regions } => {
            let mut source = StreamSource::load(&plan, schemas.as_deref())?;
            if let Some(window) = window {
                source = source.with_windows(&plan, &window)?;
            }
            let name = named.unwrap_or(stream::DEFAULT_NAME);
            return start(&cluster, name, source, &regions, output).await;
        }
        EventsCommand::Publish(arguments) => {
            return publish_command::run(cluster, named, arguments, output).await;
        }
        _ => stream::choose(&cluster, named).await?,
    };
    match command {
        EventsCommand::Start { .. } | EventsCommand::Publish(_) => unreachable!("they have run"),
        EventsCommand::Stop { wait } => stop(&cluster, (stream, job), wait, output).await,
        EventsCommand::Resume => {
            change_stream(&*cluster, job, StreamRequest::Resume).await?;
            output.show(&json!({ "stream": stream, "job": job }), |_| {
                format!("stream {stream} works again")
            })
        }
        EventsCommand::Tail { output: name, after, no_follow } => {
            tail(&cluster, job, &name, after.unwrap_or_default(), no_follow, output).await
        }
        EventsCommand::Status { over } => {
            let over = over.map(Duration::from_secs_f64);
            let over = over.unwrap_or(if output.json { Duration::ZERO } else { COUNTED_FOR });
            let report = status(&cluster, (stream, job), over).await?;
            output.show(&report, |report| events_text::status(report, now_ms()))
        }
        EventsCommand::Secret { output: name } => {
            let request = ClientRequest::Stream(job, StreamRequest::WebhookSecret(name.clone()));
            let (ClientResponse::Chunk, secret) = cluster.ask(request).await? else {
                return Err(Error::unexpected());
            };
            let secret = String::from_utf8_lossy(&secret);
            let value = json!({ "stream": stream, "output": name, "secret": secret });
            output.show(&value, |_| secret.to_string())
        }
        EventsCommand::Reload { schemas } => {
            let files = match schemas {
                Some(folder) => stream::read_schemas(&folder)?,
                None => stream::built_in(),
            };
            let set =
                stream::status(cluster.as_ref(), job).await?.schema_set.map_or(0, |set| set + 1);
            streams::put_schemas(cluster.as_ref(), job, set, files).await?;
            output.show(&json!({ "stream": stream, "schema_set": set }), |_| {
                format!("schema set {set} is in force")
            })
        }
        EventsCommand::Upgrade => {
            let (rules, set) = upgrade(&cluster, job).await?;
            let value = json!({ "stream": stream, "rules": rules, "new_schema_set": set });
            output.show(&value, |_| match set {
                Some(set) => format!("new batches get rules {rules}, with schema set {set}"),
                None => format!("the stream has rules {rules}, the newest that all nodes have"),
            })
        }
        EventsCommand::Metrics { mut wanted, region, date, source, output: name } => {
            let more = [("region", region), ("date", date)];
            let more = more.into_iter().filter_map(|(field, text)| Some((field.to_owned(), text?)));
            wanted.extend(more);
            let wanted = MetricFilter { fields: wanted, source };
            metrics(&cluster, (job, &name), &wanted, output).await
        }
        EventsCommand::Dead { command: None, list } => {
            dead_letters::list(&cluster, job, &list, output).await
        }
        EventsCommand::Dead { command: Some(DeadCommand::Show { id }), .. } => {
            dead_letters::show(&cluster, job, id, output).await
        }
        EventsCommand::Dead { command: Some(DeadCommand::Replay(list)), .. } => {
            dead_letters::replay(cluster, job, &list, output).await
        }
        EventsCommand::Dead { command: Some(DeadCommand::Delete { ids, containing }), .. } => {
            dead_letters::delete(&cluster, job, LetterFilter { ids, text: containing }, output)
                .await
        }
        EventsCommand::Check { counts } => second_count::check(&cluster, job, counts, output).await,
        EventsCommand::Trace { metric } => {
            second_count::trace(&cluster, job, &metric, output).await
        }
        EventsCommand::Replay(arguments) => {
            second_count::replay(&cluster, job, arguments, output).await
        }
        EventsCommand::Audit(AuditArguments { jsonl: Some(path), .. }) => {
            audit_export::run(&cluster, job, &path, output).await
        }
        EventsCommand::Audit(arguments) => {
            audit_command::run(&cluster, (&stream, job), arguments, output).await
        }
    }
}

/// Makes a stream, unless one with this name runs. In both cases its schemas then allow the `regions`.
async fn start(
    cluster: &Cluster,
    name: &str,
    mut source: StreamSource,
    regions: &[String],
    output: Output,
) -> Result<(), Error> {
    stream::allow_regions(&mut source.schemas, regions)?;
    let wanted = NewStream { name, text: &source.text, schemas: &source.schemas };
    let (job, new) = match streams::start(cluster, wanted).await? {
        Started::New(job) => (job, true),
        Started::Running(job) => (job, false),
        Started::OtherPlan => {
            return Err(Error::bad_input(format!(
                "stream '{name}' runs with another plan: end it with `cortado events stop`, or choose \
                 another name with --stream"
            )));
        }
    };
    if !new && !regions.is_empty() {
        let Schemas { set, files: mut schemas, .. } = streams::schemas(cluster, job).await?;
        if stream::allow_regions(&mut schemas, regions)? {
            streams::put_schemas(cluster, job, set + 1, schemas).await?;
        }
    }
    let outputs: Vec<_> = source.plan.outputs().collect();
    let value = json!({ "stream": name, "job": job, "new": new, "outputs": outputs });
    output.show(&value, |_| {
        let state = if new { "runs" } else { "runs already" };
        format!("stream {name} {state} (job {job}); its outputs: {}", outputs.join(", "))
    })
}

/// Gives a stream the newest rules: puts its schemas in force again, as the next set.
/// Batches that name an earlier set keep its rules. Returns the rules, and the new set if one was needed.
async fn upgrade(cluster: &Cluster, job: JobId) -> Result<(Rules, Option<u32>), Error> {
    let Schemas { set, files, rules } = streams::schemas(cluster, job).await?;
    if rules >= Rules::NEWEST {
        return Ok((rules, None));
    }
    streams::put_schemas(cluster, job, set + 1, files).await?;
    Ok((Rules::NEWEST, Some(set + 1)))
}

/// Stops a stream, and says whether it has ended or what it waits for.
async fn stop(
    cluster: &Cluster,
    (name, job): (String, JobId),
    wait: bool,
    output: Output,
) -> Result<(), Error> {
    change_stream(cluster, job, StreamRequest::Stop).await?;
    let status = stream::end::wait(cluster, (&name, job), wait).await?;
    let open: Vec<_> = open_publishers(&status).collect();
    let value = json!({ "stream": name, "job": job, "waits_for": open, "ended": status.ended });
    output.show(&value, |_| match (status.ended, open.is_empty()) {
        (true, _) => "the stream has ended: its last rows are published".to_owned(),
        (false, true) => {
            "the last rows are published; the stream ends when its webhooks have got them"
                .to_owned()
        }
        (false, false) => format!(
            "the stream ends when these publishers have ended, or are silent for a while: {}",
            open.join(", ")
        ),
    })
}

/// The status of a stream, with the events in a second while this time passes. If all publishers have ended,
/// there is nothing to wait for.
async fn status(
    cluster: &Cluster,
    (name, job): (String, JobId),
    over: Duration,
) -> Result<Stream, Error> {
    let has_columns = history::plan(cluster, job).await?.has_columns();
    let report = async || {
        let report = Stream::new(&name, job, &stream::status(cluster, job).await?);
        let views = if has_columns { Some(views::list(cluster, job).await) } else { None };
        let views = match views.transpose() {
            // A caller that may only post does not get them.
            Err(Error::Forbidden(_)) => None,
            views => views?,
        };
        Ok::<_, Error>(report.with_views(views))
    };
    let (first, began) = (report().await?, Instant::now());
    if over.is_zero() || first.ended {
        return Ok(first);
    }
    if first.publishers.iter().all(|publisher| publisher.ended) {
        return Ok(first.clone().since(&first, over));
    }
    tokio::time::sleep(over).await;
    Ok(report().await?.since(&first, began.elapsed()))
}

/// Prints the last revision of each metric.
async fn metrics(
    cluster: &Cluster,
    (job, name): (JobId, &str),
    wanted: &MetricFilter,
    output: Output,
) -> Result<(), Error> {
    if history::plan(cluster, job).await?.has_columns() {
        let message = "a stream with columns has views instead of metrics: `cortado events status` lists them, and \
                       `cortado sql \"SELECT * FROM VIEW\"` shows one";
        return Err(Error::bad_input(message));
    }
    let rows = latest_metrics(stream::all_rows(cluster, job, name).await?, wanted);
    output.show(&rows, |rows| {
        if rows.is_empty() {
            return "no metrics yet".to_owned();
        }
        let mut lines = Vec::new();
        for row in rows {
            let parts = row.get("metrics").and_then(Value::as_object);
            let id = text_of(row, "metric_id");
            for (part, metrics) in parts.into_iter().flatten() {
                let count = metrics.get("count").and_then(Value::as_u64).unwrap_or_default();
                let others = metrics.as_object().into_iter().flatten();
                let others = others.filter(|(name, _)| *name != "count");
                let others = others.map(|(name, value)| format!("{name} {value}"));
                let others = others.collect::<Vec<_>>().join(", ").replace('"', "");
                lines.push(vec![id.to_owned(), part.clone(), grouped(count), others]);
            }
        }
        table(&["METRIC", "PART", "COUNT", "MORE"], &[2], lines)
    })
}

/// Prints rows, without those that two coordinators published at the same time. It follows a view to its next name.
async fn tail(
    cluster: &Cluster,
    job: JobId,
    name: &str,
    mut cursor: Cursor,
    no_follow: bool,
    output: Output,
) -> Result<(), Error> {
    let mut view = None;
    if !no_follow && history::plan(cluster, job).await?.has_columns() {
        // If the list fails, the request for rows says why.
        let mut views = views::list(cluster, job).await.unwrap_or_default().into_iter();
        view = views.find(|view| view.name == name).map(|view| view.id);
    }
    let (mut news, mut name) = (News::after(cursor.clone()), name.to_owned());
    loop {
        let answer = match stream::rows(cluster, job, &name, cursor.clone()).await {
            Err(Error::NotFound(why)) => {
                if let Some(view) = view
                    && let Ok(Some(new)) = views::name_now(cluster, job, view).await
                    && new != name
                {
                    output::note(&format!("the view '{name}' is now called '{new}'"));
                    name = new;
                    continue;
                }
                return Err(Error::NotFound(match cursor == Cursor::default() {
                    true => why,
                    false => why.reworded(|why| {
                        format!("'{name}' or its stream was dropped or renamed: {why}")
                    }),
                }));
            }
            answer => answer?,
        };
        let more = answer.cursor != cursor;
        if answer.gone > 0 && cursor != Cursor::default() {
            let gone = grouped(answer.gone);
            output::note(&format!(
                "rows of {gone} batches are gone: retention or a VACUUM has removed them before they were read"
            ));
        }
        for line in news.take(answer.rows, &answer.cursor) {
            output.row(line.row)?;
        }
        cursor = answer.cursor;
        if answer.ended || (no_follow && !more) {
            return Ok(());
        }
        if !more {
            tokio::time::sleep(POLL_EVERY).await;
        }
    }
}
