//! The batches of `INSERT`, `UPDATE` and `DELETE`.
//!
//! A line may begin with a [`Target`] between two marks. A *correction* always does: the new event follows, or nothing
//! for a *tombstone*.
//!
//! In a batch of the [outbox](cortado_protocol::outbox), the odd lines are corrections and the even ones are inserted
//! events, so the place of an event tells its kind. Blank lines fill the gaps. The last batch of a commit ends with a
//! [`Record`] for each of its transactions. The first one is sent last: nothing behind a gap is read, so all of a commit is there or nothing.
//!
//! Release 0.2.0 has stored a statement as a generation of a [reserved
//! publisher](cortado_protocol::Edge::SQL_PUBLISHERS), and the first one has the corrections. Batch 0 has only the
//! record. Without it, a seal takes the statement back.
//!
//! The promises of a retirement name the outboxes that opened before them. A later one waits at the read
//! barrier until those promises have their checkpoint, and so learns what is retired.

use serde::{Deserialize, Serialize};

/// No JSON has this byte.
const MARK: u8 = 0x1e;
/// The first byte of a record.
const RECORD_MARK: u8 = 0x1c;

/// The content of a tombstone.
pub const TOMBSTONE: u64 = 0;
/// The output with a row for each statement.
pub const STATEMENTS: &str = "audit.statements";
/// Most bytes of a record.
pub const RECORD_BYTES: usize = 1 << 10;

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
    /// `INSERT`, `UPDATE` or `DELETE`, or several of them with commas.
    pub statement: String,
    /// The name of the caller.
    pub by: String,
    /// The time, by the clock of the caller's session.
    pub at: String,
    /// The number of events.
    pub events: u64,
}

impl Record {
    /// Appends it to the lines of an outbox's batch.
    pub fn write(&self, to: &mut String) {
        to.push(RECORD_MARK.into());
        to.push_str(&String::from_utf8_lossy(&self.encode()));
    }

    /// The lines of an outbox's batch, and the records behind them.
    pub(crate) fn split(payload: &[u8]) -> (&[u8], Vec<Self>) {
        let (lines, last) =
            payload.split_at(memchr::memrchr(b'\n', payload).map_or(0, |at| at + 1));
        last.strip_prefix(&[RECORD_MARK])
            .and_then(|all| all.split(|byte| *byte == RECORD_MARK).map(Self::decode).collect())
            .map_or((payload, Vec::new()), |records| (lines, records))
    }

    /// The payload of batch 0 of a statement of release 0.2.0.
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
