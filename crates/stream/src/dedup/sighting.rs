//! What deduplication knows of an event.

use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, wide_hash};

use crate::batch_set::Batch;
use crate::event::Fact;

/// 128 bits that stand for an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IdHash {
    pub(super) high: u64,
    pub(super) low: u64,
}

impl IdHash {
    pub(super) fn of(id: &str) -> Self {
        let hash = wide_hash(id.as_bytes());
        Self { high: (hash >> 64) as u64, low: hash as u64 }
    }
}

/// An event. Sightings are ordered by id, and those of one id as deduplication orders them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sighting {
    pub(crate) id: IdHash,
    pub(crate) at_ms: i64,
    pub(crate) place: Place,
    pub(crate) content: u64,
}

/// A sighting in a file.
pub(super) type Record = [[u8; 8]; 6];
/// The number of a batch has the other bits of a word.
const POSITION_BITS: u32 = 16;

impl Sighting {
    pub(crate) fn new((edge, batch): Batch, fact: &Fact<'_>) -> Self {
        let place = Place { edge, batch, position: fact.position };
        Self { id: IdHash::of(fact.id), at_ms: fact.at_ms, place, content: fact.content }
    }

    /// Whether it keeps a later event with its id from counting.
    pub(crate) fn reaches(&self, later: &Self, horizon_ms: i64) -> bool {
        self.at_ms >= later.at_ms.saturating_sub(horizon_ms)
    }

    /// Whether both events give the same row.
    pub(crate) fn is_copy_of(&self, other: &Self) -> bool {
        (self.at_ms, self.content) == (other.at_ms, other.content)
    }

    pub(super) fn encode(&self) -> Record {
        let Self { id, at_ms, place, content } = *self;
        let line = place.batch << POSITION_BITS | u64::from(place.position);
        [id.high, id.low, at_ms.cast_unsigned(), place.edge.0, line, content].map(u64::to_le_bytes)
    }

    pub(super) fn decode(record: &Record) -> Self {
        let [high, low, at_ms, edge, line, content] = record.map(u64::from_le_bytes);
        let place = Place {
            edge: Edge(edge),
            batch: line >> POSITION_BITS,
            position: u32::from(line as u16),
        };
        Self { id: IdHash { high, low }, at_ms: at_ms.cast_signed(), place, content }
    }
}
