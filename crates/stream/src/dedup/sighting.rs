//! What deduplication knows of an event.

use std::cmp::Ordering;
use std::ops::RangeInclusive;

use cortado_protocol::Edge;
use cortado_protocol::epochs::{Arrival, Epochs};
use cortado_protocol::stream::Place;

use super::id_hash::IdHash;
use super::run::Record;
use crate::batch_set::Batch;
use crate::event::{Fact, Spelling, Standing};
use crate::statement::TOMBSTONE;
use crate::untimed;

/// An event. Sightings are ordered by id, and those of one id as deduplication orders them, behind its
/// corrections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// Only a stream without a horizon has it.
    pub(crate) arrival: Option<Arrival>,
    /// The part that has it, its row there, and its standing.
    pub kept: Option<(Edge, u16, Standing)>,
}

impl Ord for Sighting {
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |of: &Self| {
            let arrival = of.arrival.filter(|_| of.is_sent);
            (of.is_sent, arrival.ok_or(of.at_ms), of.spelling, of.place, of.kept)
        };
        self.id.cmp(&other.id).then_with(|| rank(self).cmp(&rank(other)))
    }
}

impl PartialOrd for Sighting {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A sighting in a file has so many words.
const WORDS: usize = 11;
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
            arrival: fact.arrival,
            kept: fact.kept.map(|kept| (edge, fact.position as u16, kept.standing)),
        }
    }

    /// Gives an event of a batch its epoch. The id index may have that of another coordinator.
    pub(crate) fn in_epoch(mut self, epochs: &Epochs) -> Self {
        let batch = self.batch();
        if let (Some(arrival), None) = (&mut self.arrival, self.kept) {
            arrival.since_ms = epochs.of(batch);
        }
        self
    }

    /// Whether it has arrived before the epoch that began with this time.
    pub fn is_before_epoch(&self, since_ms: i64) -> bool {
        self.arrival.is_some_and(|arrival| arrival.since_ms < since_ms)
    }

    /// Whether its window was retired when it arrived.
    pub(super) fn is_late(&self) -> bool {
        self.arrival.is_some_and(|arrival| self.at_ms < arrival.since_ms)
    }

    /// What its part says of it, if the events that have decided that may be gone.
    pub(super) fn standing(&self) -> Standing {
        self.arrival.and(self.kept).map_or(Standing::Counts, |(.., standing)| standing)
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
            true if self.is_late() => false,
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
        if self.arrival.is_some() {
            return untimed(self.content) == untimed(other.content);
        }
        self.content == other.content
            && (self.spelling != other.spelling || self.spelled_content == other.spelled_content)
    }

    /// The times of the events that keep it from counting if they precede it.
    pub(crate) fn reach(&self) -> RangeInclusive<i64> {
        let first_ms = self.at_ms.saturating_sub(self.horizon_ms);
        self.arrival.map_or(first_ms..=i64::MAX, |arrival| {
            first_ms.max(arrival.since_ms)..=self.at_ms.saturating_add(self.horizon_ms)
        })
    }

    /// Whether it is in the reach of a later event.
    pub fn reaches(&self, later: &Self) -> bool {
        later.reach().contains(&self.at_ms)
    }

    /// Whether both events have one time and one content.
    pub fn is_copy_of(&self, other: &Self) -> bool {
        (self.at_ms, self.content) == (other.at_ms, other.content)
    }
}

impl Record for Sighting {
    const BYTES: usize = WORDS * size_of::<u64>();

    fn id(&self) -> IdHash {
        self.id
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let Self { id, at_ms, spelling, place, content, spelled_content, horizon_ms, kept, .. } =
            *self;
        let (part, row, standing) = kept
            .map_or((0, 0, 0), |(part, row, standing)| (part.0, u64::from(row), standing as u64));
        let (has_arrival, since, stamp) = self.arrival.map_or((0, 0, 0), |arrival| {
            (1, arrival.since_ms.cast_unsigned(), arrival.stamp_ms.cast_unsigned())
        });
        let rest =
            ((horizon_ms.unsigned_abs() << 1 | has_arrival) << 2 | standing) << POSITION_BITS | row;
        let spelled = u64::from(spelling) << u32::BITS | u64::from(spelled_content);
        let line = place.batch << POSITION_BITS | u64::from(place.position);
        let (at_ms, edge) = (at_ms.cast_unsigned(), place.edge.0);
        let words: [_; WORDS] =
            [id.high, id.low, at_ms, edge, line, content, spelled, part, rest, since, stamp];
        out.extend_from_slice(words.map(u64::to_le_bytes).as_flattened());
    }

    fn decode(bytes: &[u8]) -> Self {
        let words = bytes.as_chunks().0;
        let [high, low, at_ms, edge, line, content, spelled, part, rest, since, stamp] =
            std::array::from_fn(|at| u64::from_le_bytes(words[at]));
        let place = Place {
            edge: Edge(edge),
            batch: line >> POSITION_BITS,
            position: u32::from(line as u16),
        };
        let (spelling, spelled_content) = ((spelled >> u32::BITS) as u32, spelled as u32);
        Self {
            id: IdHash { high, low },
            is_sent: !place.is_correction(),
            horizon_ms: (rest >> (POSITION_BITS + 3)).cast_signed(),
            arrival: (rest >> (POSITION_BITS + 2) & 1 == 1).then_some(Arrival {
                since_ms: since.cast_signed(),
                stamp_ms: stamp.cast_signed(),
            }),
            kept: (part != 0).then(|| {
                let standing =
                    [Standing::Counts, Standing::Repeats, Standing::Erased, Standing::Contradicts]
                        [(rest >> POSITION_BITS) as usize % 4];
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
