//! The batches of `INSERT`, `UPDATE` and `DELETE`.
//!
//! A statement is a generation of the publisher of a [lane](cortado_protocol::Edge::LANES). Its batches from 1 on have
//! the events. Batch 0 has its [`Record`] and is sent last: nothing behind a gap is read, so that batch commits all.
//! A statement that gives up sends the batch [`WITHDRAWAL`] instead.
//!
//! A line may begin with a [`Target`] between two marks. In lane 0 each line does, and is a *correction* of that event:
//! the new event follows, or nothing for a *tombstone*.
//!
//! A seal takes a silent or withdrawn statement back. An open statement holds retirement up: the promises of a
//! retirement name the statements that opened before them. A later statement waits at the read barrier until those
//! promises have their checkpoint, and so learns what is retired.

use cortado_protocol::limits::NUMBERS;
use serde::{Deserialize, Serialize};

/// No JSON has this byte.
const MARK: u8 = 0x1e;
/// The content of a tombstone.
pub const TOMBSTONE: u64 = 0;
/// The output with a row for each statement.
pub const STATEMENTS: &str = "audit.statements";
/// The number of the empty batch that asks the coordinator to seal a statement now. No other batch can have it.
pub const WITHDRAWAL: u64 = NUMBERS - 1;
/// Most bytes of a record.
const RECORD_BYTES: usize = 1 << 10;

/// What a statement says about an event, beside its line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Its time, in milliseconds since the Unix epoch.
    pub at_ms: i64,
    /// Its id, if it is corrected.
    pub id: String,
    /// Its horizon, unless that is the one with which the stream began.
    pub horizon_ms: Option<i64>,
}

impl Target {
    /// Appends it, as the beginning of a line.
    pub fn write(&self, to: &mut Vec<u8>) {
        to.push(MARK);
        to.extend(serde_json::to_vec(&(self.at_ms, &self.id, self.horizon_ms)).unwrap_or_default());
        to.push(MARK);
    }

    /// The target with which a line begins, and the rest.
    pub(crate) fn split(line: &[u8]) -> Option<(Self, &[u8])> {
        let line = line.strip_prefix(&[MARK])?;
        let end = memchr::memchr(MARK, line)?;
        let (at_ms, id, horizon_ms): (i64, _, Option<i64>) =
            serde_json::from_slice(&line[..end]).ok()?;
        let is_sound = crate::parse_time(&crate::time_text(at_ms)).is_some()
            && horizon_ms.is_none_or(|ms| (0..1 << 44).contains(&ms));
        is_sound.then(|| (Self { at_ms, id, horizon_ms }, &line[end + 1..]))
    }
}

/// Who has written how many events, and when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// `INSERT`, `UPDATE` or `DELETE`.
    pub statement: String,
    /// The name of the caller.
    pub by: String,
    /// The time, by the clock of the caller's session.
    pub at: String,
    /// The number of events.
    pub events: u64,
}

impl Record {
    /// The payload of batch 0.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Reads that payload, or a row of [`STATEMENTS`].
    #[must_use]
    pub fn decode(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok().filter(|_| json.len() <= RECORD_BYTES)
    }
}
