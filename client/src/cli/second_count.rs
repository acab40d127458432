//! `cortado events check`, `trace` and `replay`: a second count of a stream's events.

mod views;

use std::fmt::Display;
use std::io::Write;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::stream::{EventCounts, Publisher, StallCause, StoredEvent, StreamStatus};
use cortado_stream::{Comparison, Cut, Difference, Recount, Recounted, time_text};
use serde_json::{Map, Value, json};

use self::views::{Source, Totals};
use super::args::ReplayArguments;
use super::output::{self, Output, grouped};
use crate::history::{Published, Stood};
use crate::{Cluster, Error, history, stream};

/// All windows.
const ALL: Range<i64> = i64::MIN..i64::MAX;
/// Differences that are printed.
const SHOWN: usize = 10;

/// A second count, and what it is compared with.
struct SecondCount<'p> {
    count: Recounted<'p>,
    published: Published,
    stood: Stood,
}

/// Counts the windows of a stream that start in a range a second time, without those that are retired.
async fn count_again<'p>(
    Source { cluster, job, plan }: Source<'p>,
    range: Range<i64>,
    traced: Option<&str>,
) -> Result<SecondCount<'p>, Error> {
    let attempt = async |status: &StreamStatus| {
        let from = status.retired_ms().map_or(range.start, |retired| retired.max(range.start));
        let published = history::published(cluster, job, plan).await?;
        let count = Recount::new(plan, from..range.end.max(from));
        let count = match traced {
            Some(metric) => count.trace(metric),
            None => count,
        };
        let (count, stood) = history::recount(cluster, job, &published.cut, count).await?;
        Ok(SecondCount { count, published, stood })
    };
    history::between_retirements(cluster, job, attempt).await
}

/// Reports events that are not kept any more.
fn tell_gone(stood: &Stood) {
    if stood.gone > 0 {
        let gone = grouped(stood.gone);
        output::note(&format!(
            "events of {gone} batches are not among them: their time of retention is over"
        ));
    }
}

/// Checks the counts of a stream and, unless only these are wanted, its published rows.
pub(super) async fn check(
    cluster: &Arc<Cluster>,
    job: JobId,
    only_counts: bool,
    output: Output,
) -> Result<(), Error> {
    let status = stream::status(cluster.as_ref(), job).await?;
    let EventCounts { received, counted, duplicates, dead, open, retired } = status.events;
    let (found, mut wrong) = (counted + duplicates + dead + retired + open, Vec::new());
    if received != found {
        wrong.push(format!("{received} events were received, {found} are found"));
    }
    let dispute = status.stall.as_ref().filter(|stall| stall.cause == StallCause::Disputed);
    wrong.extend(dispute.map(|dispute| dispute.why.clone()));
    let mut value = json!(status.events);
    (value["duplicates"], value["deleted"]) = (status.duplicates().into(), status.deleted().into());
    let mut text = counts_text(&status);
    if !only_counts && dispute.is_none() {
        let plan = history::plan(cluster, job).await?;
        let source = Source { cluster, job, plan: &plan };
        let (Totals { counted, cut, stood }, differences, summary) = if plan.has_columns() {
            let compared = source.compare(None, false).await?;
            value["views"] = compared.json();
            let (differences, summary) = (compared.differences(), compared.text());
            (compared.totals, differences, summary)
        } else {
            let SecondCount { count, published, stood } = count_again(source, ALL, None).await?;
            let compared = count.compare(&published.rows);
            if status.ended && compared.open > 0 {
                let open = grouped(compared.open);
                wrong.push(format!("the stream has ended, and {open} events are in no window"));
            }
            value["windows"] = compared.windows.into();
            value["metrics"] = compared.metrics.into();
            let summary =
                format!("{}, as of cut {}", compared_text(&compared), published.cut.hash_text());
            (
                Totals { counted: compared.counted, cut: published.cut, stood },
                compared.differences,
                summary,
            )
        };
        wrong.extend(differences.iter().map(tell));
        if stood.lost > 0 {
            let lost = grouped(stood.lost);
            wrong.push(format!(
                "{lost} events are on no disk any more: of batches that were never acknowledged"
            ));
        }
        let retired = stood.status.retired.map_or(0, |retired| retired.counted);
        if status.ended && counted + retired != status.events.counted {
            let (found, said) =
                (grouped(counted), grouped(status.events.counted.saturating_sub(retired)));
            wrong.push(format!("{found} events count, and the stream says {said}"));
        }
        value["recounted"] = counted.into();
        value["cut"] = cut.hash_text().into();
        value["differences"] = differences_json(&differences);
        text.push_str(&format!("\n{summary}"));
        if retired > 0 {
            let retired = grouped(retired);
            text.push_str(&format!("\n{retired} more events count in windows that are retired"));
        }
        value["retired_counted"] = retired.into();
    }
    value["ok"] = wrong.is_empty().into();
    output.show(&value, |_| text)?;
    verdict(&wrong)
}

fn counts_text(status: &StreamStatus) -> String {
    let events = status.events;
    let deleted = if status.deleted() > 0 {
        format!(" + deleted {}", grouped(status.deleted()))
    } else {
        String::new()
    };
    format!(
        "received {} = counted {} + duplicates {}{deleted} + dead letters {} + too late {} + in open windows {}",
        grouped(events.received),
        grouped(events.counted),
        grouped(status.duplicates()),
        grouped(events.dead),
        grouped(events.retired),
        grouped(events.open),
    )
}

fn compared_text(compared: &Comparison) -> String {
    format!(
        "{} windows and {} metrics were counted a second time: {} events count, {} differences",
        grouped(compared.windows),
        grouped(compared.metrics),
        grouped(compared.counted),
        compared.differences.len(),
    )
}

fn tell(difference: &Difference) -> String {
    let Difference { what, published, recounted } = difference;
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    format!("{what}: published {}, counted {}", plain(published), plain(recounted))
}

fn differences_json(differences: &[Difference]) -> Value {
    let one = |difference: &Difference| {
        let Difference { what, published, recounted } = difference;
        json!({ "what": what, "published": published, "recounted": recounted })
    };
    differences.iter().map(one).collect()
}

fn verdict(wrong: &[String]) -> Result<(), Error> {
    if wrong.is_empty() {
        return Ok(());
    }
    let mut message = wrong.iter().take(SHOWN).cloned().collect::<Vec<_>>().join("\n");
    if wrong.len() > SHOWN {
        message.push_str(&format!("\nand {} more; --json has all", wrong.len() - SHOWN));
    }
    Err(Error::incomplete(message))
}

/// Prints the events that a metric, or a row of a view, counts.
pub(super) async fn trace(
    cluster: &Arc<Cluster>,
    job: JobId,
    metric: &str,
    output: Output,
) -> Result<(), Error> {
    let plan = history::plan(cluster, job).await?;
    let source = Source { cluster, job, plan: &plan };
    if plan.has_columns() {
        return source.trace(metric, output).await;
    }
    let SecondCount { count, published, stood } = count_again(source, ALL, Some(metric)).await?;
    let is_traced = |row: &&cortado_stream::RowAt| row.row.get("metric_id") == Some(&metric.into());
    let Some(row) = published.rows.iter().find(is_traced) else {
        let message = format!("there is no metric '{metric}': cortado events metrics lists them");
        return Err(Error::not_found(message));
    };
    tell_gone(&stood);
    let ids = count.traced(&published.rows);
    if output.json {
        let metrics = row.row.get("metrics");
        return output
            .pretty(&json!({ "metric_id": metric, "metrics": metrics, "event_ids": ids }));
    }
    let text: String = ids.iter().map(|id| format!("{id}\n")).collect();
    output.bytes(text.as_bytes())
}

/// Counts windows a second time.
pub(super) async fn replay(
    cluster: &Arc<Cluster>,
    job: JobId,
    ReplayArguments { from, to, publisher, from_batch, out }: ReplayArguments,
    output: Output,
) -> Result<(), Error> {
    let plan = history::plan(cluster, job).await?;
    let source = Source { cluster, job, plan: &plan };
    let range = match publisher {
        None => from.unwrap_or(i64::MIN)..to.unwrap_or(i64::MAX),
        Some(name) => {
            // The times of the newest generation.
            let (mut newest, mut times) = (None, (i64::MAX, i64::MIN));
            let mut add = |publisher: &Publisher, events: Vec<StoredEvent>, _| {
                if newest < Some(publisher.generation) {
                    (newest, times) = (Some(publisher.generation), (i64::MAX, i64::MIN));
                }
                let is_newest = newest == Some(publisher.generation);
                for event in events.iter().filter(|event| is_newest && event.batch >= from_batch) {
                    times = (times.0.min(event.at_ms), times.1.max(event.at_ms));
                }
                Ok(())
            };
            let cuts = (Cut::default(), &Cut::default());
            let stood =
                history::events(cluster, job, cuts, &|other| other == name, &mut add).await?;
            if newest.is_none()
                && stood.status.publishers.iter().all(|listed| listed.publisher.name != name)
            {
                return Err(Error::not_found(format!(
                    "there is no publisher '{name}': cortado events status"
                )));
            }
            if times.0 > times.1 {
                let message =
                    format!("publisher '{name}' has no event in batch {from_batch} or later");
                return Err(Error::not_found(message));
            }
            plan.span_of(times.0, times.1)
        }
    };
    let end =
        |ms| if ms == i64::MIN || ms == i64::MAX { Value::Null } else { time_text(ms).into() };
    let (mut value, text, differences) = if plan.has_columns() {
        let compared = source.compare(Some(range.clone()), out.is_some()).await?;
        tell_gone(&compared.totals.stood);
        out.map_or(Ok(()), |path| write_rows(&path, compared.rows.iter()))?;
        (json!({ "views": compared.json() }), compared.text(), compared.differences())
    } else {
        let SecondCount { count, published, stood } =
            count_again(source, range.clone(), None).await?;
        tell_gone(&stood);
        let named = |(output, mut row): (String, Map<_, _>)| {
            row.insert("output".into(), output.into());
            Value::Object(row)
        };
        out.map_or(Ok(()), |path| write_rows(&path, count.rows().map(named)))?;
        let compared = count.compare(&published.rows);
        let mut text = compared_text(&compared);
        let Comparison { windows, metrics, counted, open, differences } = compared;
        text.extend((open > 0).then(|| format!("; {} events are in no window yet", grouped(open))));
        (
            json!({ "windows": windows, "metrics": metrics, "counted": counted, "open": open }),
            text,
            differences,
        )
    };
    value["from"] = end(range.start);
    value["to"] = end(range.end);
    value["differences"] = differences_json(&differences);
    output.show(&value, |_| text)?;
    verdict(&differences.iter().map(tell).collect::<Vec<_>>())
}

fn write_rows(path: &Path, mut rows: impl Iterator<Item = impl Display>) -> Result<(), Error> {
    let mut write = || {
        let mut file = std::io::BufWriter::new(std::fs::File::create(path)?);
        rows.try_for_each(|row| writeln!(file, "{row}"))?;
        file.flush()
    };
    write().map_err(|source| Error::io("write", path, source))
}
