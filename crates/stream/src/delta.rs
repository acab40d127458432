//! The delta of a slot: the facts and the lines of its events in one batch. Its first byte tells its form.

mod packed;
mod plain;

use bytes::Bytes;
use cortado_engine::DeltaError;
use cortado_protocol::limits::EVENTS_PER_BATCH;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::{Rules, frame};

use crate::event::{Fact, Facts, Spelling};
use packed::{MARK, Packed, Unpacked};

pub(crate) const BAD_FACTS: DeltaError = DeltaError::Malformed("facts of events");
const BAD_LINES: DeltaError = DeltaError::Malformed("lines of events");

/// A new delta.
pub(crate) struct Encoded {
    pub(crate) bytes: Bytes,
    /// Its size before compression.
    pub(crate) plain_bytes: usize,
    /// See [`delta_identity`].
    pub(crate) identity: Option<u64>,
}

/// The delta of some facts and of the lines that they were read from.
pub(crate) fn encode<'l>(
    rules: Rules,
    facts: &Facts<'_>,
    lines: impl Iterator<Item = &'l [u8]> + Clone,
) -> Encoded {
    if rules <= Rules::V1 {
        let bytes = plain::encode(facts, lines);
        return Encoded { plain_bytes: bytes.len(), bytes, identity: None };
    }
    let (packed, identity) = Packed::new(facts, lines);
    let bytes = frame::to_postcard(&(MARK, &packed));
    Encoded { bytes, plain_bytes: packed.plain_bytes(), identity: Some(identity) }
}

/// The delta of [rekeyed](crate::rekey) events, with their spellings. No log stores this form.
pub(crate) fn encode_rekeyed<'l>(
    all: &Facts<'_>,
    lines: impl Iterator<Item = &'l [u8]> + Clone,
) -> Bytes {
    let spellings: Vec<_> = all.facts.iter().map(|fact| fact.spelling).collect();
    frame::to_postcard(&(MARK, Packed::new(all, lines).0, spellings))
}

/// The hash that an entry has for a compressed delta of events; `None` if the bytes are none.
#[must_use]
pub fn delta_identity(delta: &[u8]) -> Option<u64> {
    frame::from_postcard::<Packed>(delta.strip_prefix(&[MARK])?).ok()?.identity()
}

/// A delta that is being read.
pub(crate) struct Delta<'d>(Form<'d>);

enum Form<'d> {
    Empty,
    Plain(&'d [u8]),
    Packed(Box<(Packed, Unpacked, Vec<Spelling>)>),
}

impl<'d> Delta<'d> {
    /// Decompresses the facts, but not the lines.
    pub(crate) fn open(bytes: &'d [u8]) -> Result<Self, DeltaError> {
        Ok(Self(match bytes {
            [] => Form::Empty,
            [MARK, rest @ ..] => {
                let (packed, rest): (Packed, _) =
                    postcard::take_from_bytes(rest).map_err(|_| BAD_FACTS)?;
                let spellings = match rest {
                    [] => Vec::new(),
                    _ => frame::from_postcard(rest).map_err(|_| BAD_FACTS)?,
                };
                let unpacked = packed.unpack().ok_or(BAD_FACTS)?;
                Form::Packed(Box::new((packed, unpacked, spellings)))
            }
            _ => Form::Plain(bytes),
        }))
    }

    /// The facts, in the order of their positions.
    pub(crate) fn facts(&self) -> Result<Facts<'_>, DeltaError> {
        let facts = match &self.0 {
            Form::Empty => Some(Facts::default()),
            Form::Plain(bytes) => plain::split(bytes).map(|(facts, _)| facts),
            Form::Packed(of) => of.1.facts().map(|mut all| {
                all.facts
                    .iter_mut()
                    .zip(&of.2)
                    .for_each(|(fact, spelling)| fact.spelling = *spelling);
                all
            }),
        };
        let is_batch = |Facts { facts, .. }: &Facts<'_>| {
            facts.is_sorted_by(|a, b| a.position < b.position)
                && facts.last().is_none_or(|last| last.position as usize <= EVENTS_PER_BATCH)
        };
        facts.filter(is_batch).ok_or(BAD_FACTS)
    }

    /// Visits each event, with its line as it was sent.
    pub(crate) fn for_each<E: From<DeltaError>>(
        &self,
        mut visit: impl FnMut(&Fact<'_>, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let unpacked;
        let mut lines = match &self.0 {
            Form::Empty => return Ok(()),
            Form::Plain(bytes) => plain::split(bytes).ok_or(BAD_FACTS)?.1,
            Form::Packed(of) => {
                unpacked = of.0.lines().ok_or(BAD_LINES)?;
                &unpacked[..]
            }
        };
        let mut buffer = Vec::new();
        for fact in &self.facts()?.facts {
            let line = match self.0 {
                Form::Packed(_) => packed::next_line(&mut lines, fact.id, &mut buffer),
                _ => plain::next_line(&mut lines),
            };
            visit(fact, line.ok_or(BAD_LINES)?)?;
        }
        if lines.is_empty() { Ok(()) } else { Err(BAD_LINES.into()) }
    }
}

/// The events in the delta of a slot.
///
/// # Errors
/// If the bytes are no delta of events.
pub fn stored_events(batch: u64, delta: &[u8]) -> Result<Vec<StoredEvent>, DeltaError> {
    let mut events = Vec::new();
    Delta::open(delta)?.for_each(|&Fact { id, at_ms, content, position, .. }, line| {
        let raw = Bytes::copy_from_slice(line);
        events.push(StoredEvent { batch, position, at_ms, id: id.to_owned(), content, raw });
        Ok::<_, DeltaError>(())
    })?;
    Ok(events)
}
