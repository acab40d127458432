//! The dead letters of a stream, for `cortado events` and for SQL.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::stream::{Place, PublisherStatus, StreamRequest, StreamResponse};
use cortado_report::text_of;
use cortado_stream::{Kind, StreamPlan};
use futures_util::future::try_join_all;
use serde_json::{Map, Value};
use tokio::time::Instant;

use crate::requests::ask_stream;
use crate::{Error, Requests, outputs, streams};

/// Pause between two looks at a stream whose letters are not published.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Long events that are fetched at the same time.
const AT_ONCE: usize = 16;

/// The published row of a dead letter.
pub type LetterRow = Map<String, Value>;

/// A dead letter, however often it was sent.
pub struct Distinct {
    /// The row of its first arrival.
    pub row: LetterRow,
    /// Its event, unless that is valid or gone, and too long for the row.
    pub raw: Option<Bytes>,
    /// The ids of all its arrivals.
    pub places: Vec<Place>,
}

/// Waits until the dead letters of all batches that the coordinator has now are published.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn await_rows(cluster: &dyn Requests, job: JobId) -> Result<(), Error> {
    let (began, first) = (Instant::now(), streams::status(cluster, job).await?);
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
            return Err(Error::unreachable(why));
        }
        tokio::time::sleep(LOOK_EVERY).await;
        lateness = streams::status(cluster, job).await?.lateness;
    }
}

/// The dead letters of both outputs, or those with a text in their reasons.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn rows(
    cluster: &dyn Requests,
    job: JobId,
    reason: Option<&str>,
) -> Result<Vec<LetterRow>, Error> {
    let mut all = Vec::new();
    for kind in [Kind::Validation, Kind::Processing] {
        all.extend(outputs::all_rows(cluster, job, kind.output()).await?);
    }
    // Two coordinators may have reported the same event.
    let mut seen = BTreeSet::new();
    all.retain(|row| {
        let wanted = reason.is_none_or(|reason| text_of(row, "reason").contains(reason));
        wanted && seen.insert(text_of(row, "dead_id").to_owned())
    });
    Ok(all)
}

/// Makes one letter of equal ones, which retries leave. In a stream without ids, only a tag tells a retry from another event.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn distinct(
    cluster: &dyn Requests,
    job: JobId,
    plan: &StreamPlan,
    rows: &[LetterRow],
) -> Result<Vec<Distinct>, Error> {
    let (mut all, mut known) = (Vec::<Distinct>::new(), BTreeMap::new());
    for some in rows.chunks(AT_ONCE) {
        let events = try_join_all(some.iter().map(|row| event_of(cluster, job, row))).await?;
        for (row, raw) in some.iter().zip(events) {
            let (place, tag) = (Place::from_text(text_of(row, "dead_id")), text_of(row, "tag"));
            let may_repeat =
                !(row.contains_key("webhook") || plan.id_fields().is_empty() && tag.is_empty());
            let at = match raw.clone().filter(|_| may_repeat).map(|raw| known.entry((raw, tag))) {
                Some(Entry::Occupied(first)) => *first.get(),
                entry => {
                    entry.map(|entry| entry.or_insert(all.len()));
                    all.push(Distinct { row: row.clone(), raw, places: Vec::new() });
                    all.len() - 1
                }
            };
            all[at].places.extend(place);
        }
    }
    Ok(all)
}

/// The event of a row, byte for byte, if the row has all of it or it is invalid and kept.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn event_of(
    cluster: &dyn Requests,
    job: JobId,
    row: &LetterRow,
) -> Result<Option<Bytes>, Error> {
    let place = Place::from_text(text_of(row, "dead_id")).filter(|_| is_of_invalid(row));
    let (None, Some(place)) = (whole(row), place) else { return Ok(whole(row)) };
    match ask_stream(cluster, job, StreamRequest::Dead(place)).await {
        Ok((StreamResponse::Dead { .. }, raw)) => Ok(Some(raw)),
        Ok(_) => Err(Error::unexpected()),
        Err(Error::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The complete event from a dead letter's row, if the row contains it. The row can be kept longer than the
/// event: a row is as old as its publication, and an event as old as its time.
#[must_use]
pub fn whole(row: &LetterRow) -> Option<Bytes> {
    let raw = text_of(row, "raw");
    let is_whole = row.get("raw_bytes")?.as_u64()? == raw.len() as u64
        && !raw.contains(char::REPLACEMENT_CHARACTER);
    is_whole.then(|| Bytes::copy_from_slice(raw.as_bytes()))
}

/// Whether a row is that of an invalid event, and not of a conflict, a late event or a webhook.
#[must_use]
pub fn is_of_invalid(row: &LetterRow) -> bool {
    row.contains_key("sent_at")
}

/// The tag by which a letter without an id counts once, however often it is sent again.
#[must_use]
pub fn tag_of(row: &LetterRow, Place { edge, batch, position }: Place) -> u128 {
    // A batch's number has at most 48 bits, and a position fewer than 16.
    let of_place = (u128::from(edge.0) << 64) | (u128::from(batch) << 16) | u128::from(position);
    u128::from_str_radix(text_of(row, "tag"), 16).unwrap_or(of_place)
}
