//! The part of an event in the delta of its slot: first the facts, which windows need, then the
//! lines as they were sent.

use std::ops::Range;

use bytes::Bytes;
use cortado_engine::DeltaError;
use cortado_protocol::limits::EVENTS_PER_BATCH;
use cortado_protocol::stream::StoredEvent;
use serde::{Deserialize, Serialize};

/// The facts of an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fact<'a> {
    pub(crate) id: &'a str,
    /// Its time, in milliseconds since the Unix epoch.
    pub(crate) at_ms: i64,
    /// A hash of its content, which does not depend on the order of its fields and the space
    /// between them.
    pub(crate) content: u64,
    /// Its line in the batch, from 0.
    pub(crate) position: u32,
    /// For each field by which a window groups, window by window: the number of the event's text.
    /// These are places in [`Facts::numbers`], like `paths`.
    pub(crate) keys: Range<usize>,
    /// The counts of the plan's roll-ups to which it adds one: numbers of the texts of paths.
    pub(crate) paths: Range<usize>,
}

/// Separates the parts of a path. If a text by which the plan counts contains it, the event is a dead
/// letter.
pub(crate) const SEPARATOR: char = '\u{1f}';

/// The facts of a slot's events.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts<'a> {
    pub(crate) texts: Vec<&'a str>,
    pub(crate) facts: Vec<Fact<'a>>,
    /// Numbers of texts, of all events: lists of their own would be two allocations for each event.
    pub(crate) numbers: Vec<u32>,
}

fn put(delta: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, delta).expect("facts have no unserializable type")
}

fn take<'a, T: Deserialize<'a>>(rest: &mut &'a [u8]) -> Option<T> {
    let (value, after) = postcard::take_from_bytes(rest).ok()?;
    *rest = after;
    Some(value)
}

impl<'a> Facts<'a> {
    /// The delta of these facts and of the lines they were read from: the list of texts and the list of facts
    /// (postcard), then each line behind its length.
    pub(crate) fn encode<'l>(&self, lines: impl Iterator<Item = &'l [u8]> + Clone) -> Bytes {
        /// About the bytes of a fact with a UUID.
        const FACT_BYTES: usize = 80;
        let room = lines.clone().map(|line| line.len() + FACT_BYTES);
        let room = room.chain(self.texts.iter().map(|text| text.len() + 1)).sum();
        let mut delta = put(Vec::with_capacity(room), &(&self.texts, self.facts.len()));
        for Fact { id, at_ms, content, position, keys, paths } in &self.facts {
            let numbers = (&self.numbers[keys.clone()], &self.numbers[paths.clone()]);
            delta = put(delta, &(id, at_ms, content, position, numbers));
        }
        for line in lines {
            delta.extend_from_slice(&(line.len() as u32).to_le_bytes());
            delta.extend_from_slice(line);
        }
        delta.into()
    }

    /// The facts of a delta, without the lines behind them.
    pub(crate) fn decode(delta: &'a [u8]) -> Option<Self> {
        Some(Self::split(delta)?.0)
    }

    /// The facts of a delta, and the lines that follow them.
    fn split(mut rest: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (texts, count): (Vec<&str>, usize) = take(&mut rest)?;
        let room = count.min(EVENTS_PER_BATCH);
        let (mut facts, mut numbers) = (Vec::with_capacity(room), Vec::with_capacity(8 * room));
        for _ in 0..count {
            let (id, at_ms, content, position) = take(&mut rest)?;
            let mut list = || {
                let first = numbers.len();
                for _ in 0..take::<usize>(&mut rest)? {
                    numbers.push(
                        take::<u32>(&mut rest).filter(|text| (*text as usize) < texts.len())?,
                    );
                }
                Some(first..numbers.len())
            };
            facts.push(Fact { id, at_ms, content, position, keys: list()?, paths: list()? });
        }
        Some((Self { texts, facts, numbers }, rest))
    }
}

/// The facts of a slot's delta of a batch; one without events has no bytes.
pub(crate) fn facts_of(delta: &[u8]) -> Result<Facts<'_>, DeltaError> {
    if delta.is_empty() {
        return Ok(Facts::default());
    }
    Facts::decode(delta).ok_or(DeltaError::Malformed("facts of events"))
}

/// The events in the delta of a slot.
///
/// # Errors
/// If the bytes are no delta of events.
pub fn stored_events(batch: u64, delta: &[u8]) -> Result<Vec<StoredEvent>, DeltaError> {
    let malformed = DeltaError::Malformed("events");
    if delta.is_empty() {
        return Ok(Vec::new());
    }
    let (Facts { facts, .. }, mut rest) = Facts::split(delta).ok_or(malformed)?;
    let malformed = DeltaError::Malformed("lines of events");
    let mut events = Vec::with_capacity(facts.len());
    for Fact { id, at_ms, content, position, .. } in facts {
        let (len, lines) = rest.split_first_chunk().ok_or(malformed)?;
        let line = lines.split_at_checked(u32::from_le_bytes(*len) as usize);
        let (line, lines) = line.ok_or(malformed)?;
        let raw = Bytes::copy_from_slice(line);
        events.push(StoredEvent { batch, position, at_ms, id: id.to_owned(), content, raw });
        rest = lines;
    }
    if rest.is_empty() { Ok(events) } else { Err(malformed) }
}
