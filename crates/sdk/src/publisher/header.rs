//! The heads of batches.

use cortado_protocol::job::{BatchHeader, trace_id};
use cortado_protocol::stream::{Publisher, StreamHeader};
use cortado_protocol::{JobId, content_hash};

/// What a publisher says about one of its batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The number of the batch in its generation.
    pub number: u64,
    /// The schema set that its events are validated with.
    pub schema_set: u32,
    /// No later batch has an older event, in milliseconds since the Unix epoch.
    pub low_watermark_ms: i64,
    /// The publisher's clock, in milliseconds since the Unix epoch.
    pub sent_at_ms: i64,
    /// Whether the batch ends its generation.
    pub last: bool,
}

impl Stamp {
    /// The stamp of the empty batch that ends a generation now.
    pub(crate) fn last(number: u64, schema_set: u32) -> Self {
        Self { number, schema_set, low_watermark_ms: i64::MAX, sent_at_ms: now_ms(), last: true }
    }

    /// The head of the batch with this payload.
    #[must_use]
    pub fn header(self, job: JobId, publisher: &Publisher, payload: &[u8]) -> BatchHeader {
        let Self { number, schema_set, low_watermark_ms, sent_at_ms, last } = self;
        let stream = StreamHeader {
            publisher: publisher.name.clone(),
            generation: publisher.generation,
            schema_set,
            low_watermark_ms,
            sent_at_ms,
            last,
        };
        BatchHeader::of_events(stream, number, content_hash(payload), trace_id(job, 0, number))
    }
}

/// Milliseconds since the Unix epoch.
#[must_use]
pub fn now_ms() -> i64 {
    crate::ambient::now().as_millis() as i64
}
