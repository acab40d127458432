//! The delta of a slot: the facts and the lines of its events in one batch. Its first byte tells its form.

mod annex;
pub(crate) mod block;
mod key_column;
mod packed;
mod plain;
pub(crate) mod section;
mod terms;
mod text_column;
mod zipped;

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::DeltaError;
use cortado_protocol::limits::EVENTS_PER_BATCH;
use cortado_protocol::stream::{EventTerms, StoredEvent};
use cortado_protocol::{Edge, Rules, content_hash, frame};

use crate::carried::Carried;
use crate::compressed::Density;
use crate::event::{Fact, Facts, Kept, Spelling, Standing};
use annex::Annex;
use block::{Block, Opened};
use packed::{MARK, Packed};
use terms::Terms;

/// The facts in a delta are not what they should be.
pub const BAD_FACTS: DeltaError = DeltaError::Malformed("facts of events");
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
    let (packed, identity) = Packed::new(facts, lines, Density::Quick);
    let terms = Terms::of(facts);
    let bytes = match Annex::of(facts) {
        None if terms.arrivals.is_empty() => frame::to_postcard_with_tail(&(MARK, &packed), &terms),
        annex => frame::to_postcard_with_tail(&(MARK, &packed, &terms, annex), &terms.arrivals),
    };
    let terms = terms.encode();
    let plain_bytes = packed.plain_bytes() + terms.len();
    Encoded { bytes, plain_bytes, identity: Some(with_terms(identity, &terms)) }
}

/// The delta of [rekeyed](crate::rekey) events, with their spellings. No log stores this form.
pub(crate) fn encode_rekeyed<'l>(
    all: &Facts<'_>,
    lines: impl Iterator<Item = &'l [u8]> + Clone,
) -> Bytes {
    let packed = frame::to_postcard(&(MARK, Packed::new(all, lines, Density::Quick).0));
    [packed, Terms::of(all).encode()].concat().into()
}

fn with_terms(identity: u64, terms: &[u8]) -> u64 {
    if terms.is_empty() { identity } else { identity ^ content_hash(terms) }
}

/// The hash that an entry has for a compressed delta of events; `None` if the bytes are none.
#[must_use]
pub fn delta_identity(delta: &[u8]) -> Option<u64> {
    let (packed, terms, annex) = sections(delta.strip_prefix(&[MARK])?)?;
    annex.map_or(Some(()), |annex| annex.open().map(drop))?;
    Some(with_terms(packed.identity()?, &terms.encode()))
}

/// What follows the mark.
fn sections(bytes: &[u8]) -> Option<(Packed, Terms, Option<Annex>)> {
    let (packed, rest) = postcard::take_from_bytes(bytes).ok()?;
    let (mut terms, rest): (Terms, _) =
        if rest.is_empty() { Default::default() } else { postcard::take_from_bytes(rest).ok()? };
    let annex;
    (annex, terms.arrivals) =
        if rest.is_empty() { Default::default() } else { frame::with_optional_tail(rest).ok()? };
    Some((packed, terms, annex))
}

/// A delta that is being read.
pub struct Delta<'d>(Form<'d>, Option<Annex>);

enum Form<'d> {
    Empty,
    Plain(&'d [u8]),
    Packed(Box<Opened>),
}

impl Block<'_> {
    /// Its events, with their lines.
    pub(crate) fn events(&self) -> Result<Delta<'static>, cortado_engine::FinalError> {
        self.opened().map(|opened| Delta(Form::Packed(opened.into()), None))
    }
}

impl<'d> Delta<'d> {
    /// Decompresses the facts, but not the lines.
    pub fn open(bytes: &'d [u8]) -> Result<Self, DeltaError> {
        Ok(match bytes {
            [] => Self(Form::Empty, None),
            _ if Block::is_one(bytes) => {
                let read = |range: Range<usize>| bytes.get(range).map(Bytes::copy_from_slice);
                return Block::open(&read).and_then(|block| block.events()).map_err(|_| BAD_FACTS);
            }
            [MARK, rest @ ..] => {
                let (packed, terms, annex) = sections(rest).ok_or(BAD_FACTS)?;
                let unpacked = packed.unpack().ok_or(BAD_FACTS)?;
                Self(Form::Packed(Opened { packed, unpacked, terms, origins: None }.into()), annex)
            }
            _ => Self(Form::Plain(bytes), None),
        })
    }

    /// The facts, in the order of their positions.
    pub(crate) fn facts(&self) -> Result<Facts<'_>, DeltaError> {
        let facts = match &self.0 {
            Form::Empty => Some(Facts::default()),
            Form::Plain(bytes) => plain::split(bytes).map(|(facts, _)| facts),
            Form::Packed(opened) => {
                let mut all = opened.unpacked.facts().ok_or(BAD_FACTS)?;
                opened.terms.apply(&mut all.facts);
                if let Some(origins) = &opened.origins {
                    return origins.apply(&mut all.facts).map(|()| all).ok_or(BAD_FACTS);
                }
                Some(all)
            }
        };
        let is_batch = |Facts { facts, .. }: &Facts<'_>| {
            facts.is_sorted_by(|a, b| a.position < b.position)
                && facts.last().is_none_or(|last| last.position as usize <= EVENTS_PER_BATCH)
        };
        facts.filter(is_batch).ok_or(BAD_FACTS)
    }

    /// Visits each event, with its line as it was sent.
    pub fn for_each<E: From<DeltaError>>(
        &self,
        visit: impl FnMut(&Fact<'_>, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.for_each_of(&self.facts()?, visit)
    }

    /// The same, for a caller that has its [facts](Delta::facts).
    pub(crate) fn for_each_of<E: From<DeltaError>>(
        &self,
        facts: &Facts<'_>,
        mut visit: impl FnMut(&Fact<'_>, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let unpacked;
        let mut lines = match &self.0 {
            Form::Empty => return Ok(()),
            Form::Plain(bytes) => plain::split(bytes).ok_or(BAD_FACTS)?.1,
            Form::Packed(opened) => {
                unpacked = opened.packed.lines().ok_or(BAD_LINES)?;
                &unpacked[..]
            }
        };
        let (layout, rows) = self.1.as_ref().and_then(Annex::open).unwrap_or_default();
        let (mut buffer, mut rows) = (Vec::new(), &rows[..]);
        for fact in &facts.facts {
            let line = match self.0 {
                Form::Packed(_) => packed::next_line(&mut lines, fact.id, &mut buffer),
                _ => plain::next_line(&mut lines),
            };
            let carried = Carried { layout, cells: annex::next_cells(&mut rows) };
            visit(&Fact { carried, ..fact.clone() }, line.ok_or(BAD_LINES)?)?;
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
    Delta::open(delta)?.for_each(|fact, line| {
        events.push(stored(batch, fact, line));
        Ok::<_, DeltaError>(())
    })?;
    Ok(events)
}

/// The events in a slot of a part, by the edges on which they were sent.
///
/// # Errors
/// If the bytes are no block.
pub fn events_of_part(block: &[u8]) -> Result<BTreeMap<Edge, Vec<StoredEvent>>, DeltaError> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    Delta::open(block)?.for_each(|fact, line| {
        let Kept { id, place, standing } = fact.kept.ok_or(BAD_FACTS)?;
        let mut event = StoredEvent { position: place.position, ..stored(place.batch, fact, line) };
        event.terms.id_hash = Some(id);
        event.terms.spelling = (fact.spelling != Spelling::ANY).then_some(fact.spelling.id);
        event.terms.is_outranked = fact.arrival.is_some() && standing != Standing::Counts;
        if standing == Standing::Erased {
            event.id.clear();
        }
        all.entry(place.edge).or_default().push(event);
        Ok::<_, DeltaError>(())
    })?;
    Ok(all)
}

/// A slot of a part without its typed columns, which clients do not need.
///
/// # Errors
/// If it has a damaged block.
pub fn without_columns(delta: Bytes) -> Result<Bytes, DeltaError> {
    if !Block::is_one(&delta) {
        return Ok(delta);
    }
    block::without_columns(&delta).ok_or(BAD_FACTS)
}

fn stored(batch: u64, fact: &Fact<'_>, line: &[u8]) -> StoredEvent {
    let &Fact { id, at_ms, content, position, horizon_ms, arrival, .. } = fact;
    let terms = EventTerms { horizon_ms, arrival, ..EventTerms::default() };
    let (id, raw) = (id.to_owned(), Bytes::copy_from_slice(line));
    StoredEvent { batch, position, at_ms, id, content, raw, terms }
}
