//! Writes the bodies of requests to files.

use std::io::Write;
use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use tokio::time::timeout;

use super::disk::on_disk;
use super::folder::{DatasetFile, Stored};
use super::locks::FileLock;
use super::store::Datasets;
use crate::answer::Refused;

/// Bytes that are written at once.
const CHUNK_BYTES: usize = 1 << 20;
/// Longest time without a byte.
const IDLE: Duration = Duration::from_secs(30);

/// Appends a body to an incomplete file. The bytes that have arrived are kept, however the request
/// ends.
pub(super) async fn receive(
    datasets: &Datasets,
    place: &DatasetFile,
    mut stored: Stored,
    held: &FileLock,
    body: &mut Body,
) -> Result<Stored, Refused> {
    let opened = stored.clone();
    let mut file = on_disk(move || opened.open()).await?;
    let mut pending = BytesMut::with_capacity(CHUNK_BYTES);
    let mut ended = None;
    while ended.is_none() {
        match next(body, held).await {
            Ok(Some(data)) => pending.extend_from_slice(&data),
            Ok(None) => ended = Some(Ok(())),
            Err(refused) => ended = Some(Err(refused)),
        }
        let room = stored.length - stored.offset;
        if pending.len() as u64 > room {
            pending.truncate(room as usize);
            let length = stored.length;
            let message = format!("more bytes than the {length} that were announced");
            ended = Some(Err(Refused::new(StatusCode::PAYLOAD_TOO_LARGE, message)));
        }
        if pending.len() >= CHUNK_BYTES || ended.is_some() {
            datasets.check_space(pending.len() as u64, 0)?;
            let bytes = pending.split().freeze();
            stored.offset += bytes.len() as u64;
            file = on_disk(move || file.write_all(&bytes).map(|()| file)).await?;
        }
    }
    on_disk(move || file.sync_data()).await?;
    if stored.offset == stored.length {
        let place = place.clone();
        stored = on_disk(move || place.finish(&stored)).await?;
    }
    ended.unwrap_or(Ok(())).map(|()| stored)
}

/// The next bytes of a body; `None` at its end.
async fn next(body: &mut Body, held: &FileLock) -> Result<Option<Bytes>, Refused> {
    loop {
        let frame = tokio::select! {
            frame = timeout(IDLE, body.frame()) => frame,
            () = held.is_wanted() => {
                let message = "another request goes on with this file";
                return Err(Refused::new(StatusCode::LOCKED, message));
            }
        };
        let late = |_| {
            let seconds = IDLE.as_secs();
            let message = format!("nothing came for {seconds} s; what has come is kept");
            Refused::new(StatusCode::REQUEST_TIMEOUT, message)
        };
        let Some(frame) = frame.map_err(late)? else { return Ok(None) };
        let broken =
            |error| Refused::bad(format!("the body broke off: {error}; what has come is kept"));
        if let Ok(data) = frame.map_err(broken)?.into_data() {
            return Ok(Some(data));
        }
    }
}
