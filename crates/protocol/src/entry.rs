//! Entries: ledgers consist of them, nodes send them to replicas, and the log records them.
//!
//! An entry is one numbered batch of one edge of one job, turned into deltas for some slots.
//! The mapper encodes it once; nodes send, log and hand off the same bytes. A slot in
//! [`EntryHead::slots`] without a part has an *empty* delta, which counts for coverage like any
//! other.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::frame::FrameError;
use crate::limits::{HEAD_BYTES, NUMBERS};
use crate::{JobId, META_SLOT, NodeId, Slot, SlotSet, content_hash};

/// An edge of a job's dataflow: a table's upload, the job log or the result; of a stream also a
/// publisher's batches, or what a coordinator publishes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Edge(pub u64);

/// Set in the edges of publishers.
const PUBLISHER: u64 = 1 << 63;
/// Set in the edges of outputs, in which [`PUBLISHER`] is not.
const OUTPUT: u64 = 1 << 62;
/// Bits of a publisher's edge that are a hash. Its generation stands above them.
const NAME_BITS: u32 = 37;

/// The same for the edge of a coordinator. The hash 1 marks [`Edge::past`].
const TENURE_BITS: u32 = 36;

/// Set in the edges of parts, in which no higher bit is. Below it stand a generation, a hash and a [`PartOf`].
const PART: u64 = 1 << 61;
const PART_BITS: u32 = 35;
/// Publisher N of SQL statements has the name `(sql statement N)`.
const SQL_NAME: (&str, &str) = ("(sql statement ", ")");

/// What a part of a stream holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartOf {
    /// Valid events.
    Events,
    /// Dead letters.
    Letters,
    /// Published rows.
    Rows,
}

impl Edge {
    /// The job log: specification, ends of tables, cancellation, manifest
    /// ([`crate::job::JobEntry`]).
    pub const JOB: Self = Self(u16::MAX as u64);
    /// The result files, concatenated and cut into chunks.
    pub const RESULT: Self = Self(u16::MAX as u64 - 1);

    /// The edge of an upload.
    #[must_use]
    pub const fn table(index: usize) -> Self {
        Self(index as u64)
    }

    /// The table's index in the plan, if this is the edge of an upload.
    #[must_use]
    pub const fn as_table(self) -> Option<usize> {
        if self.0 < Self::RESULT.0 { Some(self.0 as usize) } else { None }
    }

    /// Generations of publishers are below this number.
    pub const GENERATIONS: u32 = 1 << (63 - NAME_BITS);

    /// The edge of a publisher's generation: the generation, and a hash of the name. It is the same on all
    /// nodes.
    #[must_use]
    pub fn publisher(name: &str, generation: u32) -> Self {
        let number = name
            .strip_prefix(SQL_NAME.0)
            .and_then(|rest| rest.strip_suffix(SQL_NAME.1)?.parse().ok());
        let hash = number.filter(|number| *number < Self::SQL_PUBLISHERS).unwrap_or_else(|| {
            (hash_of(name, u64::from(generation)) & ((1 << NAME_BITS) - 1))
                .max(Self::SQL_PUBLISHERS)
        });
        let generation = u64::from(generation.min(Self::GENERATIONS - 1));
        Self(PUBLISHER | generation << NAME_BITS | hash)
    }

    /// So many names of publishers are reserved for SQL statements. The last one has the outbox. Release 0.2.0 has
    /// stored each statement as a generation of one of these publishers, and all corrections in the first.
    pub const SQL_PUBLISHERS: u64 = 64;

    /// The name of the reserved publisher with this number.
    #[must_use]
    pub fn sql_publisher(number: u64) -> String {
        format!("{}{number}{}", SQL_NAME.0, SQL_NAME.1)
    }

    /// From this generation on, the last of them has the edges of the outbox. So these outrank all other edges.
    pub const FIRST_OUTBOX: u32 = Self::GENERATIONS - (1 << 16);

    /// Whether it is an edge of a stream's [outbox](crate::outbox).
    #[must_use]
    pub const fn is_outbox(self) -> bool {
        self.is_publisher()
            && self.0 & ((1 << NAME_BITS) - 1) == Self::SQL_PUBLISHERS - 1
            && matches!(self.generation(), Some(Self::FIRST_OUTBOX..))
    }

    /// Whether it is the edge of one SQL statement of release 0.2.0. Its batch 0 was sent last, and commits the others.
    #[must_use]
    pub const fn is_old_statement(self) -> bool {
        self.is_statement() && !self.is_outbox()
    }

    /// Whether the lines at this position of its batches are corrections. In an outbox, the odd lines are.
    #[must_use]
    pub const fn corrects_at(self, position: u32) -> bool {
        self.is_correction() || self.is_outbox() && position % 2 == 1
    }

    /// Whether its batches come from SQL statements.
    #[must_use]
    pub const fn is_statement(self) -> bool {
        self.is_publisher() && self.0 & ((1 << NAME_BITS) - 1) < Self::SQL_PUBLISHERS
    }

    /// Whether it is the edge of an `UPDATE` or a `DELETE`.
    #[must_use]
    pub const fn is_correction(self) -> bool {
        self.is_publisher() && self.0 & ((1 << NAME_BITS) - 1) == 0
    }

    /// The edge of a part of a stream, which has one entry. Parts go like publishers, by their generation.
    #[must_use]
    pub fn part(holds: PartOf, generation: u32, (writer, number): (Self, u64)) -> Self {
        let hash = content_hash([writer.0, number].map(u64::to_le_bytes).as_flattened())
            & ((1 << PART_BITS) - 4);
        Self(
            PART | u64::from(generation.min(Self::GENERATIONS - 1)) << PART_BITS
                | hash
                | holds as u64,
        )
    }

    /// Whether it is the edge of a part of a stream.
    #[must_use]
    pub const fn is_part(self) -> bool {
        self.0 / PART == 1
    }

    /// What it holds, if it is the edge of a part.
    #[must_use]
    pub const fn holds(self) -> Option<PartOf> {
        match self.0 % 4 {
            _ if !self.is_part() => None,
            0 => Some(PartOf::Events),
            1 => Some(PartOf::Letters),
            _ => Some(PartOf::Rows),
        }
    }

    /// The generation, if it is the edge of a publisher or of a part.
    #[must_use]
    pub const fn generation(self) -> Option<u32> {
        if self.is_publisher() {
            Some((self.0 << 1 >> (NAME_BITS + 1)) as u32)
        } else if self.is_part() {
            Some(((self.0 ^ PART) >> PART_BITS) as u32)
        } else {
            None
        }
    }

    /// The edge of what a node publishes as the coordinator of a stream, during one boot.
    #[must_use]
    pub fn output(node: NodeId, boot: u64) -> Self {
        Self(OUTPUT | hash_of(node.as_str(), boot))
    }

    /// This edge of outputs, moved into a generation. The edges of later generations follow it.
    #[must_use]
    pub fn in_generation(self, generation: u32) -> Self {
        Self(Self::past(generation).0 - 1 + (self.0 % (1 << TENURE_BITS)).max(2))
    }

    /// The edge that stands for all edges of outputs before a generation, once nothing of them is kept. It has no
    /// entries, and its floor is the number of theirs.
    #[must_use]
    pub fn past(generation: u32) -> Self {
        Self(OUTPUT | u64::from(generation.min(Self::GENERATIONS - 1)) << TENURE_BITS | 1)
    }

    /// The last such edge that does not stand for this edge of outputs.
    #[must_use]
    pub fn past_before(self) -> Self {
        Self::past(((self.0 % OUTPUT) >> TENURE_BITS) as u32)
    }

    /// Whether it is [`Edge::past`] of some generation.
    #[must_use]
    pub fn is_past(self) -> bool {
        self == self.past_before()
    }

    /// Whether it is the [`Edge::past`] that has replaced another edge.
    #[must_use]
    pub fn replaces(self, other: Self) -> bool {
        self.is_past() && OUTPUT < other.0 && other.0 < self.0
    }

    /// Whether it is the edge of a publisher.
    #[must_use]
    pub const fn is_publisher(self) -> bool {
        self.0 & PUBLISHER != 0
    }

    /// Whether it is the edge of what a coordinator publishes.
    #[must_use]
    pub const fn is_output(self) -> bool {
        self.0 & (PUBLISHER | OUTPUT) == OUTPUT
    }

    /// Whether only streams have such an edge: it is that of a publisher, an output or a part.
    #[must_use]
    pub const fn is_of_stream(self) -> bool {
        self.0 & (PUBLISHER | OUTPUT | PART) != 0
    }

    /// Whether clients send the batches of this edge.
    #[must_use]
    pub const fn is_upload(self) -> bool {
        self.as_table().is_some() || self.is_publisher()
    }
}

/// A hash of 62 bits.
fn hash_of(name: &str, number: u64) -> u64 {
    content_hash(&[&number.to_le_bytes(), name.as_bytes()].concat()) & (OUTPUT - 1)
}

impl fmt::Debug for Edge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::JOB => f.write_str("job"),
            Self::RESULT => f.write_str("result"),
            Self(hash) if self.is_publisher() => write!(f, "publisher {:x}", hash ^ PUBLISHER),
            Self(hash) if self.is_output() => write!(f, "output {:x}", hash ^ OUTPUT),
            Self(hash) if self.is_part() => write!(f, "part {:x}", hash ^ PART),
            Self(table) => write!(f, "table {table}"),
        }
    }
}

/// The name of an entry, the same on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EntryKey {
    /// The job.
    pub job: JobId,
    /// The edge of the job's dataflow.
    pub edge: Edge,
    /// The batch number on that edge.
    pub number: u64,
}

/// The batch that the deltas were made from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Source {
    /// Content hash of the batch as the client sent it.
    pub content: u64,
    /// Its length in bytes.
    pub bytes: u32,
    /// Records in it, rejected ones included.
    pub rows: u32,
}

/// A delta's place in the entry's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeltaHead {
    /// The slot of the delta.
    pub slot: Slot,
    /// Its length in bytes.
    pub len: u32,
    /// Its content hash; of a compressed delta, the hash of the content before compression.
    pub hash: u64,
}

/// An entry without its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryHead {
    /// The name of the entry.
    pub key: EntryKey,
    /// The batch it was made from.
    pub source: Source,
    /// The slots for which the entry has a delta, empty or not.
    pub slots: SlotSet,
    /// The deltas that are not empty, in slot order.
    pub deltas: Vec<DeltaHead>,
    /// The slots in which a sparse batch of events has nothing, and which no node stores. Every copy of any slot names
    /// them, so the meta slot proves what is complete. They are encoded behind the head, if there are any.
    #[serde(skip)]
    pub vacant: SlotSet,
}

/// An entry: head and data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Key, source, slots and the heads of the deltas.
    pub head: EntryHead,
    /// The deltas of [`EntryHead::deltas`], one after the other.
    pub data: Bytes,
}

/// Hash of an empty delta.
pub const EMPTY_HASH: u64 = 0;

impl Entry {
    /// Builds an entry from deltas, which must be in slot order. Slots of `slots` without a delta
    /// have an empty one.
    #[must_use]
    pub fn new(key: EntryKey, source: Source, slots: SlotSet, deltas: &[(Slot, Bytes)]) -> Self {
        debug_assert!(deltas.windows(2).all(|pair| pair[0].0 < pair[1].0));
        let mut data = BytesMut::with_capacity(deltas.iter().map(|(_, d)| d.len()).sum());
        let mut heads = Vec::with_capacity(deltas.len());
        for (slot, delta) in deltas.iter().filter(|(_, delta)| !delta.is_empty()) {
            debug_assert!(slots.contains(*slot));
            data.put_slice(delta);
            let (slot, len) = (*slot, delta.len() as u32);
            heads.push(DeltaHead { slot, len, hash: content_hash(delta) });
        }
        let vacant = SlotSet::EMPTY;
        Self { head: EntryHead { key, source, slots, deltas: heads, vacant }, data: data.freeze() }
    }

    /// An entry with a delta for the meta slot only.
    #[must_use]
    pub fn meta(key: EntryKey, delta: Bytes) -> Self {
        Self::new(key, Source::default(), SlotSet::META, &[(META_SLOT, delta)])
    }

    /// Length of the bytes that [`Entry::encode`] returns.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        self.head.begin(0).len() + self.data.len()
    }

    /// The bytes for the wire and for the log.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = self.head.begin(self.data.len());
        bytes.put_slice(&self.data);
        bytes.freeze()
    }

    /// The bytes of [`Entry::restrict`], with one copy of the deltas instead of two.
    #[must_use]
    pub fn encode_slots(&self, slots: SlotSet) -> Bytes {
        let head = self.head.restrict(slots);
        self.append_deltas(head.begin(head.data_len() as usize), slots)
    }

    fn append_deltas(&self, mut bytes: BytesMut, slots: SlotSet) -> Bytes {
        for (_, delta) in self.deltas().filter(|(slot, _)| slots.contains(*slot)) {
            bytes.put_slice(&delta);
        }
        bytes.freeze()
    }

    /// Decodes what [`Entry::encode`] wrote; the data is a slice of `bytes`, not a copy.
    ///
    /// # Errors
    /// If the bytes are not exactly one well-formed entry. Delta hashes are not checked here:
    /// transport and log have their own checksums.
    pub fn decode(bytes: &Bytes) -> Result<Self, FrameError> {
        let head = EntryHead::decode(bytes)?;
        let data = bytes.slice(Self::head_len(bytes)..);
        head.check(data.len() as u64)?;
        Ok(Self { head, data })
    }

    /// Length of the part of an encoded entry that [`EntryHead::decode`] reads, or of all of it if it is
    /// none.
    #[must_use]
    pub fn head_len(bytes: &[u8]) -> usize {
        let len = bytes.first_chunk().map(|len| u32::from_le_bytes(*len) as usize);
        len.map_or(bytes.len(), |len| len.saturating_add(4).min(bytes.len()))
    }

    /// The delta of a slot; may be empty. `None` if the entry has no delta for the slot.
    #[must_use]
    pub fn delta(&self, slot: Slot) -> Option<Bytes> {
        if !self.head.slots.contains(slot) {
            return None;
        }
        let mut at = 0;
        for delta in &self.head.deltas {
            let end = at + delta.len as usize;
            if delta.slot == slot {
                return Some(self.data.slice(at..end));
            }
            at = end;
        }
        Some(Bytes::new())
    }

    /// The deltas that are not empty, in slot order.
    pub fn deltas(&self) -> impl Iterator<Item = (Slot, Bytes)> {
        let mut at = 0;
        self.head.deltas.iter().map(move |delta| {
            let start = at;
            at += delta.len as usize;
            (delta.slot, self.data.slice(start..at))
        })
    }

    /// The same entry, without the slots that are not in `slots`.
    #[must_use]
    pub fn restrict(&self, slots: SlotSet) -> Self {
        let kept = self.head.slots.and(slots);
        if kept == self.head.slots {
            return self.clone();
        }
        let head = self.head.restrict(slots);
        let data = self.append_deltas(BytesMut::with_capacity(head.data_len() as usize), kept);
        Self { head, data }
    }
}

impl EntryHead {
    /// The beginning of an encoded entry, with room for so many bytes of data.
    fn begin(&self, room: usize) -> BytesMut {
        let head = crate::frame::to_postcard_with_tail(self, &self.vacant);
        let mut bytes = BytesMut::with_capacity(4 + head.len() + room);
        bytes.put_u32_le(head.len() as u32);
        bytes.put_slice(&head);
        bytes
    }

    /// Reads the head of an encoded entry, whether the data follows it or not.
    ///
    /// # Errors
    /// If the bytes do not begin with a well-formed head.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        let len = bytes.first_chunk().ok_or(FrameError::Truncated)?;
        let len = u32::from_le_bytes(*len) as usize;
        if len > HEAD_BYTES {
            return Err(FrameError::TooLarge { bytes: len, limit: HEAD_BYTES });
        }
        let bytes = bytes.get(4..4 + len).ok_or(FrameError::Truncated)?;
        let (head, vacant) = crate::frame::with_optional_tail(bytes)?;
        let head = Self { vacant, ..head };
        head.check(head.data_len())?;
        Ok(head)
    }

    /// The same head, speaking only for those of `slots` it speaks for now.
    #[must_use]
    pub fn restrict(&self, slots: SlotSet) -> Self {
        let deltas = self.deltas.iter().filter(|delta| slots.contains(delta.slot));
        Self { slots: self.slots.and(slots), deltas: deltas.copied().collect(), ..*self }
    }

    /// Whether it is a *share*: the slots that one worker adds to a part or to an output, whose meta slot the coordinator writes.
    #[must_use]
    pub const fn is_share(&self) -> bool {
        (self.key.edge.is_part() || self.key.edge.is_output()) && !self.slots.contains(META_SLOT)
    }

    fn data_len(&self) -> u64 {
        self.deltas.iter().map(|delta| u64::from(delta.len)).sum()
    }

    /// The content hash of a slot's delta; [`EMPTY_HASH`] if it is empty.
    #[must_use]
    pub fn hash(&self, slot: Slot) -> u64 {
        self.deltas.iter().find(|delta| delta.slot == slot).map_or(EMPTY_HASH, |delta| delta.hash)
    }

    fn check(&self, data_len: u64) -> Result<(), FrameError> {
        let ordered = self.deltas.windows(2).all(|pair| pair[0].slot < pair[1].slot);
        let inside = self.deltas.iter().all(|delta| self.slots.contains(delta.slot));
        let apart = self.vacant.is_empty()
            || self.key.edge.is_publisher()
                && self.vacant.and(self.slots.or(SlotSet::META)).is_empty();
        if ordered && inside && apart && self.key.number < NUMBERS && self.data_len() == data_len {
            Ok(())
        } else {
            Err(FrameError::Malformed("entry head does not describe its data"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Entry {
        let key = EntryKey { job: JobId(7), edge: Edge::table(1), number: 9 };
        let deltas = [
            (Slot(0), Bytes::from_static(b"zero")),
            (Slot(5), Bytes::from_static(b"five")),
            (META_SLOT, Bytes::from_static(b"meta")),
        ];
        Entry::new(key, Source { content: 1, bytes: 2, rows: 3 }, SlotSet::ALL, &deltas)
    }

    #[test]
    fn round_trip_keeps_deltas_and_empties() {
        let entry = sample();
        let back = Entry::decode(&entry.encode()).unwrap();
        assert_eq!(back, entry);
        assert_eq!(back.delta(Slot(5)).unwrap(), "five");
        assert_eq!(back.delta(Slot(6)).unwrap(), "");
        assert_eq!(back.head.hash(Slot(6)), EMPTY_HASH);
        assert_eq!(back.head.hash(Slot(5)), content_hash(b"five"));
    }

    #[test]
    fn restriction_speaks_for_fewer_slots() {
        let entry = sample().restrict(SlotSet::one(Slot(5)).or(SlotSet::one(Slot(6))));
        assert_eq!(entry.delta(Slot(0)), None);
        assert_eq!(entry.delta(Slot(5)).unwrap(), "five");
        assert_eq!(entry.delta(Slot(6)).unwrap(), "");
        assert_eq!(entry.deltas().collect::<Vec<_>>(), [(Slot(5), "five".into())]);
        assert_eq!(Entry::decode(&entry.encode()).unwrap(), entry);
    }

    #[test]
    fn truncated_or_padded_bytes_are_refused() {
        let bytes = sample().encode();
        for len in 0..bytes.len() {
            assert!(Entry::decode(&bytes.slice(..len)).is_err(), "{len}");
        }
        let mut longer = bytes.to_vec();
        longer.push(0);
        assert!(Entry::decode(&Bytes::from(longer)).is_err());
    }

    #[test]
    fn numbers_near_overflow_are_refused() {
        let entry = |number| {
            let key = EntryKey { job: JobId(7), edge: Edge::table(1), number };
            Entry::meta(key, Bytes::from_static(b"meta"))
        };
        assert!(Entry::decode(&entry(NUMBERS - 1).encode()).is_ok());
        assert!(Entry::decode(&entry(NUMBERS).encode()).is_err());
        assert!(Entry::decode(&entry(u64::MAX).encode()).is_err());
    }
}
