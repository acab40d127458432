//! Bodies of requests: read up to a limit, or read and dropped.

use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::StatusCode;
use axum::http::header::CONTENT_LENGTH;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use tokio::time::timeout;

use crate::answer::Refused;

/// Most bytes of a body.
pub(crate) const BODY_BYTES: usize = 512 << 10;
/// How long a body may take.
pub(crate) const BODY_TIME: Duration = Duration::from_secs(30);
/// Most bytes of the rest of a refused body that are read and dropped.
const DROPPED_BYTES: usize = 4 << 20;
/// How long the answer waits for that.
const DROPPED_TIME: Duration = Duration::from_secs(5);
/// Most bytes that are dropped while the answer is sent.
const DROPPED_MEANWHILE_BYTES: usize = 1 << 30;

/// Reads a body of at most [`BODY_BYTES`].
pub(crate) async fn read(headers: &HeaderMap, body: &mut Body) -> Result<Bytes, Refused> {
    let mut all = BytesMut::new();
    if declared_len(headers) <= BODY_BYTES && read_on(body, &mut all, BODY_BYTES, BODY_TIME).await?
    {
        return Ok(all.freeze());
    }
    let message = "this body has at most 512 KiB: send more of it with other requests";
    Err(Refused::new(StatusCode::PAYLOAD_TOO_LARGE, message))
}

/// The length that a request gives for its body; 0 if it gives none.
pub(crate) fn declared_len(headers: &HeaderMap) -> usize {
    let length = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    length.unwrap_or_default()
}

/// Appends to `all` until the body ends, or until `all` has more than `limit` bytes; returns whether the body has
/// ended within the limit.
pub(crate) async fn read_on(
    body: &mut Body,
    all: &mut BytesMut,
    limit: usize,
    time: Duration,
) -> Result<bool, Refused> {
    let read = async {
        while all.len() <= limit {
            let Some(frame) = body.frame().await else { return Ok(true) };
            let frame =
                frame.map_err(|error| Refused::bad(format!("the body broke off: {error}")))?;
            all.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
        }
        Ok(false)
    };
    let late = |_| Refused::new(StatusCode::REQUEST_TIMEOUT, "the body came too slowly");
    timeout(time, read).await.map_err(late)?
}

/// Reads what is left of a body whose request is refused. Many clients read no answer before they have sent
/// all, and a connection that is closed with bytes unread loses the answer.
pub(crate) async fn drop_rest(body: &mut Body) {
    drop_within(body, DROPPED_BYTES, DROPPED_TIME).await;
}

/// Like [`drop_rest`], but the answer does not wait for it, so much more can be dropped. A client that asks before
/// it sends (`Expect: 100-continue`) gets the refusal instead.
pub(crate) fn drop_meanwhile(mut body: Body) {
    tokio::spawn(async move { drop_within(&mut body, DROPPED_MEANWHILE_BYTES, BODY_TIME).await });
}

async fn drop_within(body: &mut Body, bytes: usize, time: Duration) {
    let rest = async {
        let mut dropped = 0;
        while let Some(Ok(frame)) = body.frame().await {
            dropped += frame.data_ref().map_or(0, Bytes::len);
            if dropped > bytes {
                return;
            }
        }
    };
    // A slower client may miss the answer.
    let _ = timeout(time, rest).await;
}
