//! An external merge sort of records, by the bytes of their keys (Knuth, "The Art of Computer Programming",
//! volume 3, section 5.4). Records with equal keys come in any order.

use std::cmp::Ordering;
use std::collections::binary_heap::PeekMut;
use std::collections::{BinaryHeap, VecDeque};

use cortado_types::wire::put_uint;

use super::cursor::Cursor;
use super::run::Run;
use super::scratch::ScratchError;
use super::space::{FAN_IN, Space, Writer};
use crate::error::FinalError;

/// Memory for the records that a merge holds, one of each run. Runs with long records are merged fewer at a time.
const HEAD_BYTES: usize = 64 << 20;

/// A record in a sorter's buffer.
struct Buffered {
    rank: u64,
    start: u32,
    key_end: u32,
    end: u32,
}

/// The first bytes of a key, which decide most comparisons.
#[inline]
fn rank(key: &[u8]) -> u64 {
    let padded = || std::array::from_fn(|at| key.get(at).copied().unwrap_or(0));
    u64::from_be_bytes(key.first_chunk().copied().unwrap_or_else(padded))
}

/// Collects records, and spills them as sorted runs.
#[derive(Default)]
pub struct Sorter {
    bytes: Vec<u8>,
    records: Vec<Buffered>,
    runs: VecDeque<Run>,
    /// Bytes of the longest record.
    longest: usize,
}

impl Sorter {
    /// Whether no record was added.
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.runs.is_empty()
    }

    pub(crate) fn push(
        &mut self,
        space: &Space<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), ScratchError> {
        self.longest = self.longest.max(key.len() + value.len());
        let start = self.bytes.len() as u32;
        self.bytes.extend_from_slice(key);
        let key_end = self.bytes.len() as u32;
        self.bytes.extend_from_slice(value);
        let end = self.bytes.len() as u32;
        self.records.push(Buffered { rank: rank(key), start, key_end, end });
        // The buffers may have twice this capacity, and their operator needs memory too.
        if self.bytes.len() + size_of_val(&self.records[..]) > space.working() / 4 {
            self.flush(space)?;
        }
        Ok(())
    }

    /// Makes a run of the buffered records, and frees their memory.
    pub(crate) fn flush(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        let (bytes, mut records) =
            (std::mem::take(&mut self.bytes), std::mem::take(&mut self.records));
        let key = |record: &Buffered| &bytes[record.start as usize..record.key_end as usize];
        // This sort finds the runs in its input, such as the blocks of a table.
        records.sort_by(|a, b| a.rank.cmp(&b.rank).then_with(|| key(a).cmp(key(b))));
        let mut run = Writer::default();
        for record in &records {
            put_uint(&mut run.buffer, (record.key_end - record.start).into());
            put_uint(&mut run.buffer, (record.end - record.key_end).into());
            run.buffer.extend_from_slice(&bytes[record.start as usize..record.end as usize]);
            run.wrote(space)?;
        }
        if !records.is_empty() {
            self.runs.push_back(run.finish(space)?);
        }
        Ok(())
    }

    /// Adds a run of the records of `Merge::peek_encoded`. None has more than `longest` bytes.
    pub fn push_run(&mut self, run: Run, longest: usize) {
        self.longest = self.longest.max(longest);
        self.runs.push_back(run);
    }

    /// All records in order.
    pub fn finish(mut self, space: &Space<'_>) -> Result<Merge, FinalError> {
        self.flush(space)?;
        let fan_in = (HEAD_BYTES / self.longest.max(1)).clamp(2, FAN_IN);
        while self.runs.len() > fan_in {
            let count = fan_in.min(self.runs.len() - fan_in + 1);
            let (mut merge, mut run) = (Merge::new(self.runs.drain(..count))?, Writer::default());
            while let Some(record) = merge.peek_encoded() {
                run.buffer.extend_from_slice(record);
                run.wrote(space)?;
                merge.advance()?;
            }
            self.runs.push_back(run.finish(space)?);
        }
        Merge::new(self.runs.into_iter())
    }
}

/// The records of several sorted runs, in order.
pub struct Merge(BinaryHeap<Box<Head>>);

impl Merge {
    fn new(runs: impl Iterator<Item = Run>) -> Result<Self, FinalError> {
        let mut heads = BinaryHeap::new();
        for run in runs {
            let mut head =
                Box::new(Head { cursor: Cursor::new(run), rank: 0, size: 0, key: 0, value: 0 });
            if head.advance()? {
                heads.push(head);
            }
        }
        Ok(Self(heads))
    }

    /// The key and the value of the current record; `None` at the end.
    pub fn peek(&self) -> Option<(&[u8], &[u8])> {
        self.0.peek().map(|head| head.record())
    }

    /// The current record as its run has it.
    pub fn peek_encoded(&self) -> Option<&[u8]> {
        self.0.peek().map(|head| head.cursor.behind(head.size))
    }

    pub fn advance(&mut self) -> Result<(), FinalError> {
        if let Some(mut head) = self.0.peek_mut()
            && !head.advance()?
        {
            PeekMut::pop(head);
        }
        Ok(())
    }
}

/// A run and the lengths in its current record. The smallest key is the greatest head.
struct Head {
    cursor: Cursor,
    rank: u64,
    size: usize,
    key: usize,
    value: usize,
}

impl Head {
    /// Reads the next record; returns whether there is one.
    fn advance(&mut self) -> Result<bool, FinalError> {
        if self.cursor.is_empty() {
            return Ok(false);
        }
        let whole;
        (whole, (self.key, self.value)) = self.cursor.record(|reader| {
            let (key, value) = (reader.uint()?, reader.uint()?);
            Ok((reader.take(key)?.len(), reader.take(value)?.len()))
        })?;
        self.size = whole.len();
        self.rank = rank(self.record().0);
        Ok(true)
    }

    fn record(&self) -> (&[u8], &[u8]) {
        self.cursor.behind(self.key + self.value).split_at(self.key)
    }
}

impl Ord for Head {
    fn cmp(&self, other: &Self) -> Ordering {
        other.rank.cmp(&self.rank).then_with(|| other.record().0.cmp(self.record().0))
    }
}

impl PartialOrd for Head {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Head {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Head {}
