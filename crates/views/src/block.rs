//! The records of a block, in columns (postcard):
//!
//! 1. the different *times* of its records in ascending order, each as its difference to the one before. A time is the
//!    window with which a key ends, the pane and the stamp;
//! 2. the keys without their windows, each as the number of bytes that it shares with the one before, and its rest;
//! 3. the number of each record's time;
//! 4. the states.

use std::ops::Range;
use std::sync::Arc;

use cortado_engine::view::View;
use cortado_stream::Compressed;
use hashbrown::HashMap;
use serde::{Serialize, Serializer};

use crate::error::TreeError;

type Time = [i64; 3];

/// The bytes of the window with which a key ends.
pub(crate) const WINDOW: usize = size_of::<i64>();

/// The records from one restart point to the next.
const RESTART_EVERY: usize = 32;

/// A [`Partial`](super::Partial) in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Record<'r> {
    pub(crate) key: &'r [u8],
    pub(crate) pane: i64,
    /// The number of the last fold that changed it.
    pub(crate) stamp: u64,
    pub(crate) state: &'r [u8],
}

/// A key that has only one state.
pub(crate) struct Single<'r> {
    /// A key with the same values, and perhaps another window.
    pub(crate) key: &'r [u8],
    pub(crate) window: i64,
    pub(crate) state: &'r [u8],
}

/// Bytes that are encoded in one go.
struct AtOnce<'b>(&'b [u8]);

impl Serialize for AtOnce<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(self.0)
    }
}

/// Writes one block after the other.
#[derive(Default)]
pub(crate) struct BlockWriter {
    /// The times, numbered in the order in which they came, and that number of each record.
    times: HashMap<Time, usize>,
    of_record: Vec<usize>,
    last_key: Vec<u8>,
    keys: Vec<u8>,
    states: Vec<u8>,
}

impl BlockWriter {
    pub(crate) fn push(&mut self, record: &Record<'_>) -> Result<(), TreeError> {
        let (key, window) = record.key.split_last_chunk().ok_or(TreeError::Malformed)?;
        let shared = key.iter().zip(&self.last_key).take_while(|(a, b)| a == b).count();
        postcard::to_extend(&(shared, AtOnce(&key[shared..])), &mut self.keys)?;
        postcard::to_extend(&AtOnce(record.state), &mut self.states)?;
        key.clone_into(&mut self.last_key);
        let time = [i64::from_be_bytes(*window), record.pane, record.stamp.cast_signed()];
        let next = self.times.len();
        self.of_record.push(*self.times.entry(time).or_insert(next));
        Ok(())
    }

    /// Ends the block.
    pub(crate) fn take(&mut self) -> Result<Compressed, TreeError> {
        let mut times: Vec<_> = self.times.drain().collect();
        times.sort_unstable();
        let (mut ranks, mut differences, mut last) =
            (vec![0; times.len()], Vec::<Time>::new(), Time::default());
        for (rank, (time, number)) in times.into_iter().enumerate() {
            differences.push(std::array::from_fn(|at| time[at].wrapping_sub(last[at])));
            (ranks[number], last) = (rank, time);
        }
        let mut numbers = Vec::with_capacity(2 * self.of_record.len());
        for number in self.of_record.drain(..) {
            postcard::to_extend(&ranks[number], &mut numbers)?;
        }
        let [keys, numbers, states] = [&self.keys, &numbers, &self.states].map(|all| AtOnce(all));
        let block = Compressed::of(&(differences, keys, numbers, states));
        [&mut self.last_key, &mut self.keys, &mut self.states].into_iter().for_each(Vec::clear);
        Ok(block)
    }
}

/// A block that is decompressed.
pub(crate) struct OpenBlock {
    bytes: Vec<u8>,
    times: Vec<Time>,
    /// What comes before the first record.
    start: Place,
    /// Restart points: some records with their whole keys, from which a search goes on.
    restarts: Vec<(Vec<u8>, Place)>,
}

/// A record of a block.
pub(crate) struct BlockReader {
    block: Arc<OpenBlock>,
    key: Vec<u8>,
    at: Place,
}

/// Where the parts of a record are.
#[derive(Clone, Default)]
struct Place {
    /// The bytes that its key shares with the one before, and the others without the window.
    shared: usize,
    own: Range<usize>,
    time: usize,
    state: Range<usize>,
    /// The keys, the numbers of the times, and the states of the following records.
    rest: [Range<usize>; 3],
}

impl Place {
    #[inline(always)]
    fn is_last(&self) -> bool {
        self.rest[0].is_empty()
    }
}

impl OpenBlock {
    pub(crate) fn new(block: &Compressed) -> Result<Self, TreeError> {
        let bytes = block.bytes()?;
        let mut all = 0..bytes.len();
        let times = take_times(&bytes, &mut all).ok_or(TreeError::Malformed)?;
        let mut column = || take_bytes(&bytes, &mut all).ok_or(TreeError::Malformed);
        let start = Place { rest: [column()?, column()?, column()?], ..Place::default() };
        Ok(Self { bytes, times, start, restarts: Vec::new() })
    }

    /// The same block for many searches.
    pub(crate) fn with_restarts(self) -> Result<Self, TreeError> {
        let (mut reader, mut restarts, mut passed) =
            (BlockReader::new(self.into())?, Vec::new(), 0);
        while reader.advance()? {
            passed += 1;
            if passed % RESTART_EVERY == 0 {
                restarts.push((reader.key.clone(), reader.at.clone()));
            }
        }
        let block = Arc::into_inner(reader.block).expect("only the reader has it");
        Ok(Self { restarts, ..block })
    }

    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        let keys: usize = self.restarts.iter().map(|(key, _)| key.len()).sum();
        self.bytes.len() + size_of_val(&self.times[..]) + size_of_val(&self.restarts[..]) + keys
    }
}

impl BlockReader {
    /// The first record of a block.
    pub(crate) fn new(block: Arc<OpenBlock>) -> Result<Self, TreeError> {
        let mut reader = Self { at: block.start.clone(), block, key: Vec::new() };
        if reader.advance()? { Ok(reader) } else { Err(TreeError::Malformed) }
    }

    /// Moves to the last restart point below `target`, if that lies ahead.
    pub(crate) fn skip_towards(&mut self, target: &[u8]) {
        let restarts = &self.block.restarts;
        let below = &restarts[..restarts.partition_point(|(key, _)| **key < *target)];
        if let Some((key, at)) = below.last().filter(|(key, _)| *key > self.key) {
            self.key.clone_from(key);
            self.at = at.clone();
        }
    }

    #[inline]
    pub(crate) fn key(&self) -> &[u8] {
        &self.key
    }

    #[inline]
    pub(crate) fn record(&self) -> Record<'_> {
        let ([_, pane, stamp], state) = (self.block.times[self.at.time], self.at.state.clone());
        Record {
            key: &self.key,
            pane,
            stamp: stamp.cast_unsigned(),
            state: &self.block.bytes[state],
        }
    }

    /// Moves to the next record; returns whether there is one.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<bool, TreeError> {
        let has_next = !self.at.is_last();
        if has_next {
            self.enter(self.after(&self.at).ok_or(TreeError::Malformed)?);
        }
        Ok(has_next)
    }

    /// Offers records to `take`, and passes those that it takes. It stops before a key that may have a further record, and behind
    /// the last window of a key's values. Returns whether it has left these values.
    #[inline]
    pub(crate) fn offer_singles(
        &mut self,
        mut take: impl FnMut(Single<'_>) -> bool,
    ) -> Result<bool, TreeError> {
        let (mut at, mut has_left) = (self.at.clone(), false);
        while !has_left && !at.is_last() {
            let next = self.after(&at).ok_or(TreeError::Malformed)?;
            let ([stored, ..], state) =
                (self.block.times[at.time], &self.block.bytes[at.state.clone()]);
            let has_same_values = next.own.is_empty() && next.shared + WINDOW == self.key.len();
            let window = View::window_of(&stored.to_be_bytes());
            if has_same_values && self.block.times[next.time][0] == stored
                || !take(Single { key: &self.key, window, state })
            {
                break;
            }
            (at, has_left) = (next, !has_same_values);
        }
        self.enter(at);
        Ok(has_left)
    }

    /// The record behind one with the present values; `None` if it is malformed.
    #[inline(always)]
    fn after(&self, at: &Place) -> Option<Place> {
        let ([mut keys, mut numbers, mut states], bytes) = (at.rest.clone(), &self.block.bytes[..]);
        let (shared, own) = (take_len(bytes, &mut keys)?, take_bytes(bytes, &mut keys)?);
        let (time, state) = (take_len(bytes, &mut numbers)?, take_bytes(bytes, &mut states)?);
        let next = Place { shared, own, time, state, rest: [keys, numbers, states] };
        (time < self.block.times.len() && shared <= self.key.len()).then_some(next)
    }

    #[inline(always)]
    fn enter(&mut self, next: Place) {
        self.key.truncate(next.shared);
        if !next.own.is_empty() {
            self.key.extend_from_slice(&self.block.bytes[next.own.clone()]);
        }
        self.key.extend_from_slice(&self.block.times[next.time][0].to_be_bytes());
        self.at = next;
    }
}

/// Takes a varint from the start of a range. Postcard's reader needs several times as long.
#[inline(always)]
fn take_number(bytes: &[u8], range: &mut Range<usize>) -> Option<u64> {
    let mut value = 0;
    for nth in 0..10 {
        let byte = *bytes.get(range.next()?)?;
        value |= u64::from(byte & 0x7f) << (7 * nth);
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[inline(always)]
fn take_len(bytes: &[u8], range: &mut Range<usize>) -> Option<usize> {
    take_number(bytes, range)?.try_into().ok()
}

#[inline(always)]
fn take_bytes(bytes: &[u8], range: &mut Range<usize>) -> Option<Range<usize>> {
    let len = take_len(bytes, range).filter(|len| *len <= range.len())?;
    range.start += len;
    Some(range.start - len..range.start)
}

fn take_times(bytes: &[u8], range: &mut Range<usize>) -> Option<Vec<Time>> {
    let mut last = Time::default();
    let count = take_len(bytes, range).filter(|count| *count <= range.len() / last.len())?;
    let mut times = Vec::with_capacity(count);
    for _ in 0..count {
        for part in &mut last {
            let zigzag = take_number(bytes, range)?;
            *part = part.wrapping_add((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
        }
        times.push(last);
    }
    Some(times)
}

#[cfg(test)]
mod golden_tests;

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDS: [Record<'_>; 4] = [
        Record { key: &[0xff; 8], pane: i64::MIN, stamp: u64::MAX, state: b"" },
        Record { key: b"acme12345678", pane: i64::MAX, stamp: 0, state: b"one" },
        Record { key: b"acme12345679", pane: -1, stamp: 7, state: b"two" },
        Record { key: b"ad12345678", pane: i64::MAX, stamp: 0, state: &[9; 200] },
    ];

    fn write(writer: &mut BlockWriter, records: &[Record<'_>]) -> Compressed {
        records.iter().for_each(|record| writer.push(record).unwrap());
        writer.take().unwrap()
    }

    fn open(block: &Compressed) -> Result<BlockReader, TreeError> {
        BlockReader::new(OpenBlock::new(block)?.into())
    }

    #[test]
    fn a_search_from_a_restart_point_passes_no_record_of_its_key() {
        // Each key has several records, so some lie on both sides of a restart point.
        let keys = Vec::from_iter((0..100).map(|number| format!("{:03}12345678", 2 * number)));
        let panes = |key| (0..5).map(move |pane| Record { key, pane, stamp: 1, state: b"" });
        let records = Vec::from_iter(keys.iter().map(String::as_bytes).flat_map(panes));
        let block = OpenBlock::new(&write(&mut BlockWriter::default(), &records)).unwrap();
        let block = Arc::new(block.with_restarts().unwrap());
        for target in (0..199).map(|number| format!("{number:03}12345678")) {
            let (mut reader, target) =
                (BlockReader::new(Arc::clone(&block)).unwrap(), target.as_bytes());
            reader.skip_towards(target);
            let mut steps = 0;
            while reader.key() < target {
                steps += usize::from(reader.advance().unwrap());
            }
            assert_eq!(
                reader.record(),
                records[records.partition_point(|record| record.key < target)]
            );
            assert!(steps <= RESTART_EVERY, "{steps}");
        }
    }

    #[test]
    fn each_block_is_read_by_itself() {
        let mut writer = BlockWriter::default();
        for records in [&RECORDS[..], &RECORDS[1..]] {
            let mut reader = open(&write(&mut writer, records)).unwrap();
            for record in records {
                assert_eq!(reader.record(), *record);
                assert_eq!(reader.advance(), Ok(*record != RECORDS[3]));
            }
        }
    }

    #[test]
    fn only_records_that_are_alone_in_their_keys_are_offered() {
        let [_, first, second, last] = RECORDS;
        let twin = Record { pane: 0, ..second };
        for (records, offered, has_left) in [
            (&[first, second, last][..], &[first.state, second.state][..], true),
            (&[first, second, twin, last], &[first.state], false),
            // The next block may begin with the same key.
            (&[first, second], &[first.state], false),
        ] {
            let mut reader = open(&write(&mut BlockWriter::default(), records)).unwrap();
            let mut states = Vec::new();
            let take = |record: Single<'_>| {
                states.push(record.state.to_vec());
                true
            };
            assert_eq!(reader.offer_singles(take), Ok(has_left));
            assert_eq!(states, offered);
            assert_eq!(reader.record(), records[offered.len()]);
        }
    }

    #[test]
    fn a_block_that_is_cut_off_is_an_error() {
        let bytes = write(&mut BlockWriter::default(), &RECORDS).bytes().unwrap();
        assert!((0..bytes.len()).all(|len| open(&Compressed::of_bytes(&bytes[..len])).is_err()));
    }
}
