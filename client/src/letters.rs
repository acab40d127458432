//! The dead letters of a stream, and their events.

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::stream::Place;
use cortado_report::text_of;
use cortado_sdk::letters::{event_of, rows, tag_of, whole};
use cortado_sdk::publisher::now_ms;
use cortado_stream::{LetterCause, parse_time, valid_event};
use serde_json::{Map, Value};

use crate::{Cluster, Error, history, stream};

/// The rows of the events that came too late, each with the event's time, as far as that is known.
pub(crate) async fn late_rows(
    cluster: &Cluster,
    job: JobId,
) -> Result<Vec<(Map<String, Value>, i64)>, Error> {
    let plan = history::plan(cluster, job).await?;
    let schemas = stream::schema_set(cluster, job, &plan).await?;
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
        let Some(raw) = event_of(cluster, job, row).await? else { return Ok(None) };
        let tag = tag_of(row, place);
        let has_bad_time = LetterCause::of_reason(text_of(row, "reason")) == LetterCause::BadTime;
        Ok(Some(Self { place, sent_at_ms, raw, tag, has_bad_time }))
    }
}
