//! What deduplication knows of an event.

use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, wide_hash};

use crate::batch_set::Batch;
use crate::event::{Fact, Spelling};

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
    /// This and `spelled_content` are its [`Spelling`].
    pub(crate) spelling: u32,
    pub(crate) place: Place,
    pub(crate) content: u64,
    pub(super) spelled_content: u32,
}

/// A sighting in a file.
pub(super) type Record = [[u8; 8]; 7];
/// The number of a batch has the other bits of a word.
const POSITION_BITS: u32 = 16;

impl Sighting {
    pub(crate) fn new((edge, batch): Batch, fact: &Fact<'_>) -> Self {
        let place = Place { edge, batch, position: fact.position };
        let Spelling { id: spelling, content: spelled_content } = fact.spelling;
        Self {
            id: IdHash::of(fact.id),
            at_ms: fact.at_ms,
            spelling,
            place,
            content: fact.content,
            spelled_content,
        }
    }

    pub(super) fn is_rekeyed(&self) -> bool {
        self.spelling != Spelling::ANY.id
    }

    /// Whether every event that has the other one's key has this one's, too. Both have one id.
    pub(super) fn covers(&self, other: &Self) -> bool {
        !self.is_rekeyed() || self.spelling == other.spelling
    }

    /// Whether two events with one id have one key by their rules.
    pub(crate) fn has_key_of(&self, other: &Self) -> bool {
        self.covers(other) || other.covers(self)
    }

    /// Whether two events with one key have one content by their rules.
    pub(super) fn has_content_of(&self, other: &Self) -> bool {
        self.content == other.content
            && (self.spelling != other.spelling || self.spelled_content == other.spelled_content)
    }

    /// Whether it keeps a later event with its key from counting.
    pub(crate) fn reaches(&self, later: &Self, horizon_ms: i64) -> bool {
        self.at_ms >= later.at_ms.saturating_sub(horizon_ms)
    }

    /// Whether both events have one time and one content.
    pub(crate) fn is_copy_of(&self, other: &Self) -> bool {
        (self.at_ms, self.content) == (other.at_ms, other.content)
    }

    pub(super) fn encode(&self) -> Record {
        let Self { id, at_ms, spelling, place, content, spelled_content } = *self;
        let spelled = u64::from(spelling) << u32::BITS | u64::from(spelled_content);
        let line = place.batch << POSITION_BITS | u64::from(place.position);
        [id.high, id.low, at_ms.cast_unsigned(), place.edge.0, line, content, spelled]
            .map(u64::to_le_bytes)
    }

    pub(super) fn decode(record: &Record) -> Self {
        let [high, low, at_ms, edge, line, content, spelled] = record.map(u64::from_le_bytes);
        let place = Place {
            edge: Edge(edge),
            batch: line >> POSITION_BITS,
            position: u32::from(line as u16),
        };
        let (spelling, spelled_content) = ((spelled >> u32::BITS) as u32, spelled as u32);
        Self {
            id: IdHash { high, low },
            at_ms: at_ms.cast_signed(),
            spelling,
            place,
            content,
            spelled_content,
        }
    }
}
