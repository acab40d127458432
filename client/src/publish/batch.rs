//! Batches of events.

use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use cortado_protocol::job::{BatchHeader, trace_id};
use cortado_protocol::stream::{Publisher, StreamHeader};
use cortado_protocol::{JobId, content_hash};

use crate::dataset::Batch;

/// A batch of events.
pub(super) fn batch(
    (job, publisher, number): (JobId, &Publisher, u64),
    payload: Bytes,
    low_watermark_ms: i64,
    sent_at_ms: i64,
    (schema_set, last): (u32, bool),
) -> Batch {
    let stream = StreamHeader {
        publisher: publisher.name.clone(),
        generation: publisher.generation,
        schema_set,
        low_watermark_ms,
        sent_at_ms,
        last,
    };
    let lines = memchr::memchr_iter(b'\n', &payload).count() as u64;
    let header =
        BatchHeader::of_events(stream, number, content_hash(&payload), trace_id(job, 0, number));
    Batch { header, payload, lines }
}

/// Milliseconds since the Unix epoch.
pub(crate) fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |since| since.as_millis() as i64)
}
