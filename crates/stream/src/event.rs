//! The facts of an event: what the mapper finds out about it, and stores beside its line.

use std::ops::Range;

use cortado_protocol::content_hash;
use cortado_protocol::epochs::Arrival;
use cortado_protocol::stream::Place;
use serde::{Deserialize, Serialize};

use crate::carried::Carried;

/// The facts of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fact<'a> {
    pub(crate) id: &'a str,
    /// Its time, in milliseconds since the Unix epoch.
    pub at_ms: i64,
    /// A hash of its content, which does not depend on the order of its fields and the space
    /// between them.
    pub content: u64,
    /// Its line in the batch, from 0.
    pub(crate) position: u32,
    /// For each field by which a window groups, window by window: the number of the event's text.
    /// These are places in [`Facts::numbers`], like `paths`.
    pub keys: Range<usize>,
    /// The counts of the plan's roll-ups to which it adds one: numbers of the texts of paths.
    pub paths: Range<usize>,
    pub(crate) spelling: Spelling,
    /// Its horizon in milliseconds, unless that is the one with which the stream began.
    pub(crate) horizon_ms: Option<i64>,
    /// When it has arrived, if its stream has no horizon.
    pub(crate) arrival: Option<Arrival>,
    /// What a part knows of it. Its `position` is then its row there.
    pub kept: Option<Kept>,
    /// Its values, while it is mapped or visited with its line.
    pub(crate) carried: Carried<'a>,
}

impl<'a> Fact<'a> {
    /// The facts of an event that no window groups.
    pub(crate) fn new(id: &'a str, at_ms: i64, content: u64, position: u32) -> Self {
        Self { id, at_ms, content, position, ..Self::default() }
    }
}

/// An event in a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kept {
    pub(crate) id: u128,
    /// Where it was sent.
    pub(crate) place: Place,
    /// Its outcome when the part was written.
    pub standing: Standing,
}

/// The outcome of an event when its part was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Standing {
    /// It counts.
    Counts,
    /// It is a duplicate; with a horizon, also a conflict.
    Repeats,
    /// It is deleted or retired. The part has its hashes and its time, which still keep retries from counting.
    Erased,
    /// It is a conflict in a stream without a horizon, where its original may go before it.
    Contradicts,
}

impl Standing {
    /// The standing after it was judged again. No event counts again, and nothing erased returns.
    pub(crate) fn then(self, now: Self) -> Self {
        if self == Self::Erased || now == Self::Counts { self } else { now }
    }
}

/// Hashes of the id and the content with which an event was stored, before it was [rekeyed](crate::rekey).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Spelling {
    pub(crate) id: u32,
    pub(crate) content: u32,
}

impl Default for Spelling {
    fn default() -> Self {
        Self::ANY
    }
}

impl Spelling {
    /// Of an event that was not rekeyed. It has the greatest `id`.
    pub(crate) const ANY: Self = Self { id: u32::MAX, content: 0 };

    pub(crate) fn of(id: &str, content: u64) -> Self {
        Self {
            id: (content_hash(id.as_bytes()) as u32).min(Self::ANY.id - 1),
            content: content as u32,
        }
    }
}

/// Separates the parts of a path. If a text by which the plan counts contains it, the event is a dead
/// letter.
pub const SEPARATOR: char = '\u{1f}';

/// The facts of a slot's events.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Facts<'a> {
    /// The different texts by which they are counted.
    pub texts: Vec<&'a str>,
    /// The facts of each event.
    pub facts: Vec<Fact<'a>>,
    /// Numbers of texts, of all events: lists of their own would be two allocations for each event.
    pub numbers: Vec<u32>,
}
