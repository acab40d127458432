//! What deduplication knows of an event.

use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, wide_hash};

use crate::batch_set::Batch;
use crate::event::{Fact, Spelling, Standing};
use crate::statement::TOMBSTONE;

/// 128 bits that stand for an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IdHash {
    pub(crate) high: u64,
    pub(super) low: u64,
}

impl IdHash {
    pub(super) fn of(id: &str) -> Self {
        wide_hash(id.as_bytes()).into()
    }
}

impl From<u128> for IdHash {
    fn from(hash: u128) -> Self {
        Self { high: (hash >> 64) as u64, low: hash as u64 }
    }
}

impl From<IdHash> for u128 {
    fn from(hash: IdHash) -> Self {
        Self::from(hash.high) << 64 | Self::from(hash.low)
    }
}

/// An event. Sightings are ordered by id, and those of one id as deduplication orders them, behind its
/// corrections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sighting {
    pub(crate) id: IdHash,
    /// Whether it is no correction.
    pub(crate) is_sent: bool,
    /// Its time, in milliseconds since the Unix epoch.
    pub at_ms: i64,
    /// This and `spelled_content` are its [`Spelling`].
    pub(crate) spelling: u32,
    /// Where it was sent.
    pub place: Place,
    pub(crate) content: u64,
    pub(super) spelled_content: u32,
    pub(crate) horizon_ms: i64,
    /// The part that has it, its row there, and its standing.
    pub kept: Option<(Edge, u16, Standing)>,
}

/// A sighting in a file.
pub(super) type Record = [[u8; 8]; 9];
/// The number of a batch has the other bits of a word.
const POSITION_BITS: u32 = 16;

impl Sighting {
    /// `horizon_ms` is the one with which the stream began.
    pub(crate) fn new((edge, batch): Batch, fact: &Fact<'_>, horizon_ms: i64) -> Self {
        let place =
            fact.kept.map_or(Place { edge, batch, position: fact.position }, |kept| kept.place);
        let Spelling { id: spelling, content: spelled_content } = fact.spelling;
        Self {
            id: fact.kept.map_or_else(|| IdHash::of(fact.id), |kept| kept.id.into()),
            is_sent: !place.is_correction(),
            at_ms: fact.at_ms,
            spelling,
            place,
            content: fact.content,
            spelled_content,
            horizon_ms: fact.horizon_ms.unwrap_or(horizon_ms),
            kept: fact.kept.map(|kept| (edge, fact.position as u16, kept.standing)),
        }
    }

    /// The batch or the part that has it.
    pub fn batch(&self) -> Batch {
        self.kept.map_or((self.place.edge, self.place.batch), |(part, ..)| (part, 0))
    }

    /// Its position there.
    pub(crate) fn row(&self) -> u32 {
        self.kept.map_or(self.place.position, |(_, row, _)| row.into())
    }

    /// Whether it is the mark that a `DELETE` leaves, and no event.
    pub fn is_tombstone(&self) -> bool {
        !self.is_sent && self.content == TOMBSTONE
    }

    /// Whether this correction outranks another sighting of its id: an earlier correction of the same event, or
    /// any copy of that event.
    pub(crate) fn overrules(&self, other: &Self) -> bool {
        match other.is_sent {
            true if self.at_ms <= other.at_ms => self.reaches(other),
            true => other.reaches(self),
            false => self.at_ms == other.at_ms && self.place > other.place,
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

    /// Whether it is within the horizon of a later event.
    pub fn reaches(&self, later: &Self) -> bool {
        self.at_ms >= later.at_ms.saturating_sub(later.horizon_ms)
    }

    /// Whether both events have one time and one content.
    pub fn is_copy_of(&self, other: &Self) -> bool {
        (self.at_ms, self.content) == (other.at_ms, other.content)
    }

    pub(super) fn encode(&self) -> Record {
        let Self { id, at_ms, spelling, place, content, spelled_content, horizon_ms, kept, .. } =
            *self;
        let (part, row, standing) = kept
            .map_or((0, 0, 0), |(part, row, standing)| (part.0, u64::from(row), standing as u64));
        let rest = (horizon_ms.unsigned_abs() << 2 | standing) << POSITION_BITS | row;
        let spelled = u64::from(spelling) << u32::BITS | u64::from(spelled_content);
        let line = place.batch << POSITION_BITS | u64::from(place.position);
        [id.high, id.low, at_ms.cast_unsigned(), place.edge.0, line, content, spelled, part, rest]
            .map(u64::to_le_bytes)
    }

    pub(super) fn decode(record: &Record) -> Self {
        let [high, low, at_ms, edge, line, content, spelled, part, rest] =
            record.map(u64::from_le_bytes);
        let place = Place {
            edge: Edge(edge),
            batch: line >> POSITION_BITS,
            position: u32::from(line as u16),
        };
        let (spelling, spelled_content) = ((spelled >> u32::BITS) as u32, spelled as u32);
        Self {
            id: IdHash { high, low },
            is_sent: !place.is_correction(),
            horizon_ms: (rest >> (POSITION_BITS + 2)).cast_signed(),
            kept: (part != 0).then(|| {
                let standing = [Standing::Counts, Standing::Repeats, Standing::Erased]
                    [(rest >> POSITION_BITS) as usize % 4 % 3];
                (Edge(part), rest as u16, standing)
            }),
            at_ms: at_ms.cast_signed(),
            spelling,
            place,
            content,
            spelled_content,
        }
    }
}
