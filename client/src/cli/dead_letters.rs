//! `cortado events dead`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::stream::Place;
use serde_json::{Map, Value, json};

use super::args::DeadArguments;
use super::output::{self, Output, grouped, table};
use super::publish_command::{Counts, new_name};
use crate::publish::{Options, Source, publish};
use crate::{Cluster, Error, history, stream};
use cortado_report::text_of;

/// Publishers that send dead letters again.
const REPLAY: &str = "dead-replay-";

/// The dead letters of both outputs.
async fn letters(
    cluster: &Cluster,
    job: JobId,
    reason: Option<&str>,
) -> Result<Vec<Map<String, Value>>, Error> {
    let mut all = Vec::new();
    for name in ["deadletter.validation", "deadletter.processing"] {
        all.extend(stream::all_rows(cluster, job, name).await?);
    }
    // Two coordinators may have reported the same event.
    let mut seen = BTreeSet::new();
    all.retain(|row| {
        let wanted = reason.is_none_or(|reason| text_of(row, "reason").contains(reason));
        wanted && seen.insert(text_of(row, "dead_id").to_owned())
    });
    Ok(all)
}

/// Prints the dead letters of a stream.
pub(super) async fn list(
    cluster: &Cluster,
    list: &DeadArguments,
    output: Output,
) -> Result<(), Error> {
    let job = stream::find(cluster, &list.stream.stream).await?;
    let all = letters(cluster, job, list.reason.as_deref()).await?;
    if output.json {
        return all.into_iter().try_for_each(|row| output.line(&Value::Object(row).to_string()));
    }
    if all.is_empty() {
        return output.line("no dead letters");
    }
    let row = |row: &Map<String, Value>| {
        let from = if row.contains_key("webhook") { "output" } else { "publisher" };
        ["dead_id", from, "path", "reason"].map(|field| text_of(row, field).into()).to_vec()
    };
    let rows = all.iter().map(row).collect();
    output.line(table(&["ID", "PUBLISHER OR OUTPUT", "PATH", "REASON"], &[], rows).trim_end())
}

/// The complete event from a dead letter's row, if the row contains it. The row can be kept longer than the
/// event: a row is as old as its publication, and an event as old as its time.
fn whole(row: &Map<String, Value>) -> Option<Bytes> {
    let raw = text_of(row, "raw");
    let is_whole = row.get("raw_bytes")?.as_u64()? == raw.len() as u64
        && !raw.contains(char::REPLACEMENT_CHARACTER);
    is_whole.then(|| Bytes::copy_from_slice(raw.as_bytes()))
}

/// Prints an event that was not counted, as it was sent.
pub(super) async fn show(
    cluster: &Cluster,
    job: JobId,
    id: Place,
    output: Output,
) -> Result<(), Error> {
    let (reason, path, raw) = match stream::dead(cluster, job, id).await {
        Err(Error::NotFound(gone)) => {
            let id = id.to_text();
            let all = letters(cluster, job, None).await?;
            let row = all.iter().find(|row| text_of(row, "dead_id") == id);
            let row = row.ok_or_else(|| Error::NotFound(gone.clone()))?;
            let shortened = || Error::NotFound(format!("{gone}: {}", text_of(row, "raw")));
            let raw = whole(row).ok_or_else(shortened)?;
            (text_of(row, "reason").to_owned(), text_of(row, "path").to_owned(), raw)
        }
        found => found?,
    };
    output::note(&format!("{reason}{}{path}", if path.is_empty() { "" } else { " at " }));
    output.bytes(&raw)
}

/// The tag by which a dead letter without an id counts once, however often it is sent again.
fn tag_of(Place { edge, batch, position }: Place) -> String {
    // A batch's number has at most 48 bits, and a position fewer than 16.
    cortado_stream::tag(
        (u128::from(edge.0) << 64) | (u128::from(batch) << 16) | u128::from(position),
    )
}

/// Sends dead letters again, under a new publisher. Rows that were not delivered go only to their
/// webhooks.
pub(super) async fn replay(
    cluster: Arc<Cluster>,
    list: &DeadArguments,
    output: Output,
) -> Result<(), Error> {
    let job = stream::find(&cluster, &list.stream.stream).await?;
    let has_ids = !history::plan(&cluster, job).await?.id_fields().is_empty();
    let mut lines = Vec::new();
    let (mut sent, mut rows, mut gone) = (0_u64, 0_u64, 0_u64);
    for row in letters(&cluster, job, list.reason.as_deref()).await? {
        // A valid event that contradicts another one, or came too late, would do so again. A replayed event
        // is still listed at its first place.
        if row.contains_key("event_id") || text_of(&row, "publisher").starts_with(REPLAY) {
            continue;
        }
        let Some(place) = Place::from_text(text_of(&row, "dead_id")) else { continue };
        if row.contains_key("webhook") {
            match stream::deliver(&cluster, job, place).await {
                Err(Error::NotFound(_)) => gone += 1,
                delivered => {
                    delivered?;
                    rows += 1;
                }
            }
            continue;
        }
        let raw = match stream::dead(&cluster, job, place).await {
            Err(Error::NotFound(_)) => whole(&row),
            found => Some(found?.2),
        };
        let Some(raw) = raw else {
            gone += 1;
            continue;
        };
        if !has_ids {
            lines.extend_from_slice(tag_of(place).as_bytes());
        }
        lines.extend_from_slice(&raw);
        lines.push(b'\n');
        sent += 1;
    }
    let of_rows = format!("{} rows are sent to their webhooks again", grouped(rows));
    if gone > 0 {
        output::note(&format!("{} are older than the stream's retention and gone", grouped(gone)));
    }
    if sent == 0 {
        let text = if rows > 0 { of_rows } else { "no dead letters to replay".to_owned() };
        return output.show(&json!({ "replayed": 0, "rows": rows, "gone": gone }), |_| text);
    }
    let publisher = new_name(REPLAY);
    let source = Source::Lines(lines.into());
    let options = Options { publisher: publisher.clone(), backfill: true, disorder_ms: 0, source };
    let counts = Counts::default();
    publish(&cluster, job, &options, &counts).await?;
    let dead = counts.dead.load(Ordering::Relaxed);
    let value = json!({ "publisher": publisher, "replayed": sent, "dead": dead, "rows": rows, "gone": gone });
    output.show(&value, |_| {
        let mut text = format!(
            "{} dead letters sent again, {} of them are dead letters again",
            grouped(sent),
            grouped(dead)
        );
        if rows > 0 {
            text.push_str(&format!("; {of_rows}"));
        }
        text
    })
}
