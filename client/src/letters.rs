//! The dead letters of a stream, and their events.

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::stream::{Place, PublisherStatus};
use cortado_report::text_of;
use cortado_sdk::publisher::now_ms;
use cortado_sdk::requests;
use cortado_stream::{LetterCause, SchemaSet, parse_time, valid_event};
use serde_json::{Map, Value};

use crate::{Cluster, Error, history, stream};

/// Waits until the dead letters of all batches that the coordinator has now are published.
pub(crate) async fn await_rows(cluster: &Cluster, job: JobId) -> Result<(), Error> {
    let (began, first) = (Instant::now(), stream::status(cluster, job).await?);
    let mut lateness = first.lateness;
    loop {
        let unlettered = lateness.unwrap_or_default().unlettered;
        let is_open = |listed: &PublisherStatus| {
            unlettered.get(&listed.publisher.edge()).is_some_and(|at| *at < listed.prefix)
        };
        if !first.publishers.iter().any(is_open) {
            return Ok(());
        }
        if began.elapsed() >= cluster.patience() {
            let why =
                "the newest dead letters are not published yet; `cortado events status` says why";
            return Err(Error::Unreachable(why.to_owned()));
        }
        tokio::time::sleep(stream::POLL_EVERY).await;
        lateness = stream::status(cluster, job).await?.lateness;
    }
}

/// The dead letters of both outputs.
pub(crate) async fn rows(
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

/// The rows of the events that came too late, each with the event's time, as far as that is known.
pub(crate) async fn late_rows(
    cluster: &Cluster,
    job: JobId,
) -> Result<Vec<(Map<String, Value>, i64)>, Error> {
    let plan = history::plan(cluster, job).await?;
    let (_, files) = stream::schemas(cluster, job).await?;
    let schemas = SchemaSet::compile(&plan, &files, requests::rules_to_follow(cluster, job).await?);
    let schemas = schemas.map_err(|error| Error::BadInput(error.to_string()))?;
    // A row of release 0.2.0 has the time only in its event.
    let time_in_event = |row: &Map<String, Value>| {
        let line =
            whole(row).filter(|_| row.contains_key("event_id") && !plan.has_arrival_times())?;
        Some(valid_event(&plan, &schemas, now_ms(), &line)?.at_ms)
    };
    let with_time = |row| {
        let at_ms = parse_time(text_of(&row, "time")).or_else(|| time_in_event(&row))?;
        Some((row, at_ms))
    };
    Ok(rows(cluster, job, None).await?.into_iter().filter_map(with_time).collect())
}

/// The complete event from a dead letter's row, if the row contains it. The row can be kept longer than the
/// event: a row is as old as its publication, and an event as old as its time.
pub(crate) fn whole(row: &Map<String, Value>) -> Option<Bytes> {
    let raw = text_of(row, "raw");
    let is_whole = row.get("raw_bytes")?.as_u64()? == raw.len() as u64
        && !raw.contains(char::REPLACEMENT_CHARACTER);
    is_whole.then(|| Bytes::copy_from_slice(raw.as_bytes()))
}

/// An event that was not valid.
pub(crate) struct Letter {
    pub(crate) place: Place,
    /// When its batch was sent, in milliseconds since the Unix epoch.
    pub(crate) sent_at_ms: i64,
    pub(crate) raw: Bytes,
    /// The tag by which a letter without an id counts once, however often it is sent again.
    pub(crate) tag: u128,
    /// Whether it was refused for its time, so that a correction may have any other.
    pub(crate) has_bad_time: bool,
}

impl Letter {
    /// Whether a row is that of an invalid event, and not of a conflict, a late event or a webhook.
    pub(crate) fn is_in(row: &Map<String, Value>) -> bool {
        row.contains_key("sent_at")
    }

    /// The invalid event of a row; `None` if the row has none, or the event is gone.
    pub(crate) async fn fetch(
        cluster: &Cluster,
        job: JobId,
        row: &Map<String, Value>,
    ) -> Result<Option<Self>, Error> {
        let place = Place::from_text(text_of(row, "dead_id"));
        let Some((place, sent_at_ms)) = place.zip(parse_time(text_of(row, "sent_at"))) else {
            return Ok(None);
        };
        let raw = match whole(row) {
            Some(raw) => raw,
            None => match stream::dead(cluster, job, place).await {
                Err(Error::NotFound(_)) => return Ok(None),
                found => found?.2,
            },
        };
        let tag = u128::from_str_radix(text_of(row, "tag"), 16).unwrap_or_else(|_| tag_of(place));
        let has_bad_time = LetterCause::of_reason(text_of(row, "reason")) == LetterCause::BadTime;
        Ok(Some(Self { place, sent_at_ms, raw, tag, has_bad_time }))
    }
}

/// The tag of a letter that was sent without one. A batch's number has at most 48 bits, and a position fewer than 16.
fn tag_of(Place { edge, batch, position }: Place) -> u128 {
    (u128::from(edge.0) << 64) | (u128::from(batch) << 16) | u128::from(position)
}
