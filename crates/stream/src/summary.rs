//! Summaries of batches of events: the deltas of the meta slot.

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::StreamHeader;
use serde::{Deserialize, Serialize};

use crate::letters::{CodedLetter, DeadLetter, DeadLetters};
use crate::plan::WindowKey;
use crate::statement::Record;

/// The summary of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The batch's head.
    pub header: StreamHeader,
    /// Events in it: valid ones and dead letters.
    pub received: u32,
    /// Valid events.
    pub valid: u32,
    /// Bytes of the batch as it was sent.
    pub bytes: u32,
    /// The windows that contain valid events, in order.
    pub windows: Vec<WindowCount>,
    /// All other events.
    pub dead: DeadLetters,
    /// The transactions that the batch commits.
    pub records: Vec<Record>,
}

/// Valid events of a batch in one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowCount {
    /// The window.
    pub key: WindowKey,
    /// Their number, with copies.
    pub events: u32,
}

/// The fields of a summary as they are stored, with the letters that have sentences. Letters with codes follow
/// as a second value, if there are any, and records as a third.
type Stored = (StreamHeader, u32, u32, u32, Vec<WindowCount>, Vec<DeadLetter>);

impl Summary {
    /// The bytes of the delta.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let Self { header, received, valid, bytes, windows, dead, records } = self;
        let (explained, coded) = match dead {
            DeadLetters::Explained(letters) => (&letters[..], None),
            DeadLetters::Coded(letters) => (&[][..], Some(letters)),
        };
        let stored = (header, received, valid, bytes, windows, explained);
        match coded {
            None if !records.is_empty() => {
                frame::to_postcard(&(stored, Vec::<CodedLetter>::new(), records))
            }
            None => frame::to_postcard(&stored),
            Some(coded) => frame::to_postcard(&(stored, coded)),
        }
    }

    /// Reads what [`Summary::encode`] wrote.
    ///
    /// # Errors
    /// If the bytes are no summary.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        let malformed = FrameError::Malformed("not the summary of a batch of events");
        let Ok((stored, rest)) = postcard::take_from_bytes::<Stored>(bytes) else {
            return Err(malformed);
        };
        let (header, received, valid, bytes, windows, explained) = stored;
        let (dead, records) = match rest {
            [] => (DeadLetters::Explained(explained), Vec::new()),
            _ if explained.is_empty() => match frame::with_optional_tail(rest)? {
                (coded, none) if Vec::is_empty(&none) => (DeadLetters::Coded(coded), none),
                (_, records) => (DeadLetters::Explained(explained), records),
            },
            _ => return Err(malformed),
        };
        Ok(Self { header, received, valid, bytes, windows, dead, records })
    }
}
