//! `cortado events dead`.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::stream::{LateTimes, LetterFilter, Place};
use cortado_protocol::view::{Acknowledgement, ViewRequest};
use cortado_report::text_of;
use cortado_sdk::letters::{self, Distinct, is_of_invalid, whole};
use cortado_sdk::{streams, views};
use cortado_stream::compaction::RowFilter;
use serde_json::{Map, Value, json};

use super::args::DeadArguments;
use super::output::{self, Output, grouped, table};
use super::publish_command::{Counts, new_name};
use crate::letters::{Letter, late_rows};
use crate::replay::Replay;
use crate::replay::marks::{Marks, REPLAY};
use crate::{Cluster, Error, history, stream};

/// Prints the dead letters of a stream.
pub(super) async fn list(
    cluster: &Arc<Cluster>,
    job: JobId,
    list: &DeadArguments,
    output: Output,
) -> Result<(), Error> {
    let plan = history::plan(cluster, job).await?;
    let rows = letters::rows(&**cluster, job, list.reason.as_deref()).await?;
    let distinct = letters::distinct(&**cluster, job, &plan, &rows).await?;
    let mut all = Vec::from_iter(distinct.into_iter().map(|letter| letter.row));
    let marks = Marks::read(cluster, job, &plan).await?;
    for row in all.iter_mut().filter(|row| is_of_invalid(row)) {
        let is_replayed = marks.may_have(row)
            && Letter::fetch(cluster, job, row).await?.is_some_and(|letter| marks.has(&letter));
        row.insert("replayed".into(), is_replayed.into());
    }
    if output.json {
        return all.into_iter().try_for_each(|row| output.line(&Value::Object(row).to_string()));
    }
    if all.is_empty() {
        return output.line("no dead letters");
    }
    let row = |row: &Map<String, Value>| {
        let from = if row.contains_key("webhook") { "output" } else { "publisher" };
        let [id, from, path, reason] =
            ["dead_id", from, "path", "reason"].map(|field| text_of(row, field));
        let state =
            if row.get("replayed") == Some(&Value::Bool(true)) { "replayed" } else { "dead" };
        [id, state, from, path, reason].map(str::to_owned).to_vec()
    };
    let rows = all.iter().map(row).collect();
    output.line(
        table(&["ID", "STATE", "PUBLISHER OR OUTPUT", "PATH", "REASON"], &[], rows).trim_end(),
    )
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
            let all = letters::rows(cluster, job, None).await?;
            let row = all.iter().find(|row| text_of(row, "dead_id") == id);
            let row = row.ok_or_else(|| Error::not_found(gone.clone()))?;
            let shortened = || {
                Error::not_found(match text_of(row, "raw") {
                    "" => gone,
                    raw => gone.reworded(|gone| format!("{gone}: {raw}")),
                })
            };
            let raw = whole(row).ok_or_else(shortened)?;
            (text_of(row, "reason").to_owned(), text_of(row, "path").to_owned(), raw)
        }
        found => found?,
    };
    output::note(&format!("{reason}{}{path}", if path.is_empty() { "" } else { " at " }));
    output.bytes(&raw)
}

/// Sends dead letters again, under a new publisher. Rows that were not delivered go only to their
/// webhooks.
pub(super) async fn replay(
    cluster: Arc<Cluster>,
    job: JobId,
    list: &DeadArguments,
    output: Output,
) -> Result<(), Error> {
    letters::await_rows(&*cluster, job).await?;
    let rows = letters::rows(&*cluster, job, list.reason.as_deref()).await?;
    let (publisher, observer) = (&new_name(REPLAY), &Counts::default());
    let counts = Replay { cluster: &cluster, job, publisher, observer }.run(&rows).await?;
    if counts.contested > 0 {
        super::output::warn(&format!(
            "other events with the ids of {} of the letters arrived while these were sent, and may not count; \
             `cortado events dead` lists the conflicts",
            grouped(counts.contested)
        ));
    }
    let mut value = json!(counts);
    if counts.replayed > 0 {
        value["publisher"] = json!(publisher);
    }
    let lines = [
        (counts.replayed - counts.dead - counts.too_late, "dead letters replayed"),
        (counts.replayed_before, "replayed before"),
        (counts.superseded, "left out, because the stream has events with their ids"),
        (counts.dead, "still not valid"),
        (counts.too_late, "too late, because their windows are retired"),
        (counts.gone, "gone with the stream's retention or its end"),
        (counts.rows, "rows sent to their webhooks again"),
    ];
    let lines = lines.iter().filter(|(count, _)| *count > 0);
    let lines: Vec<_> = lines.map(|(count, what)| format!("{what}: {}", grouped(*count))).collect();
    output.show(&value, |_| {
        if lines.is_empty() { "no dead letters to replay".to_owned() } else { lines.join("\n") }
    })
}

/// Deletes dead letters, with a vacuum of their stream. That ends the warnings of those that came too late.
pub(super) async fn delete(
    cluster: &Cluster,
    job: JobId,
    mut letters: LetterFilter,
    output: Output,
) -> Result<(), Error> {
    letters::await_rows(cluster, job).await?;
    if !letters.ids.is_empty() {
        let (plan, rows) =
            (history::plan(cluster, job).await?, letters::rows(cluster, job, None).await?);
        let named = BTreeSet::from_iter(letters.ids.iter().copied());
        for Distinct { mut places, .. } in letters::distinct(cluster, job, &plan, &rows).await? {
            if places.iter().any(|place| named.contains(place)) {
                places.retain(|place| !named.contains(place));
                letters.ids.extend(places);
            }
        }
    }
    let acknowledged = late_after_deleting(cluster, job, &letters).await?;
    let outcome = streams::vacuum(cluster, job, letters).await?;
    if let Some(late) = acknowledged {
        views::record(cluster, job, ViewRequest::Acknowledge(Acknowledgement::Late(late))).await?;
    }
    let warnings = streams::left_by(&outcome);
    warnings.iter().for_each(|warning| output::warn(warning));
    let value = json!({ "deleted": outcome.deleted_letters, "left": outcome.letters, "warnings": warnings });
    output.show(&value, |_| format!("dead letters deleted: {}", grouped(outcome.deleted_letters)))
}

/// The late events that are acknowledged once some dead letters are deleted; `None` if these add nothing.
async fn late_after_deleting(
    cluster: &Cluster,
    job: JobId,
    LetterFilter { ids, text }: &LetterFilter,
) -> Result<Option<LateTimes>, Error> {
    // The gaps come before the letters, so that a letter which two commands delete at once counts once.
    let (gaps, _) = streams::gaps(cluster, job).await?;
    if gaps.open().events() == 0 {
        return Ok(None);
    }
    let filter =
        RowFilter { views: None, letters: ids.iter().copied().collect(), text: text.clone() };
    let (mut deleted_ms, mut staying_ms) = (Vec::new(), Vec::new());
    for (row, at_ms) in late_rows(cluster, job).await? {
        if filter.id_if_named(&row).is_some() { &mut deleted_ms } else { &mut staying_ms }
            .push(at_ms);
    }
    let late = gaps.after_deleting(&deleted_ms, &staying_ms);
    Ok((late.events() > gaps.acknowledged.events()).then_some(late))
}
