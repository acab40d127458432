//! A sorted run of records in a scratch file. Memory has the first hash of each block, and each block ends with
//! its checksum.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::marker::PhantomData;
use std::sync::Arc;

use cortado_engine::{Scratch, ScratchError, ScratchFile};
use cortado_protocol::content_hash;

use super::id_hash::IdHash;

const CHECKSUM_BYTES: usize = 8;
/// Most bytes of a block, and the bytes that are written at once.
const PAGE_BYTES: usize = 4 << 10;
const WRITE_BYTES: usize = 64 * PAGE_BYTES;

/// What a run holds. Records are ordered by their ids first.
pub(crate) trait Record: Copy + Ord {
    /// The length of its encoding.
    const BYTES: usize;

    fn id(&self) -> IdHash;

    fn encode(&self, out: &mut Vec<u8>);

    /// Reads [`Record::BYTES`] bytes.
    fn decode(bytes: &[u8]) -> Self;
}

/// The records with an id, among sorted ones.
pub(super) fn with_id<R: Record>(sorted: &[R], id: IdHash) -> impl Iterator<Item = R> {
    let rest = &sorted[sorted.partition_point(|record| record.id() < id)..];
    rest.iter().copied().take_while(move |record| record.id() == id)
}

/// Records in a scratch file, sorted by id.
pub(crate) struct Run<R> {
    file: Arc<dyn ScratchFile>,
    len: usize,
    fences: Vec<u64>,
    records: PhantomData<R>,
}

impl<R: Record> Run<R> {
    /// Records of a block.
    const BLOCK: usize = (PAGE_BYTES - CHECKSUM_BYTES) / R::BYTES;

    /// Writes sorted records.
    pub(crate) fn write(
        scratch: &dyn Scratch,
        records: impl Iterator<Item = Result<R, ScratchError>>,
    ) -> Result<Self, ScratchError> {
        let file = scratch.create()?;
        let mut run = Self { file, len: 0, fences: Vec::new(), records: PhantomData };
        let (mut records, mut buffer, mut written) = (records.peekable(), Vec::new(), 0);
        while let Some(first) = records.peek() {
            run.fences.push(first.clone()?.id().high);
            let start = buffer.len();
            for record in records.by_ref().take(Self::BLOCK) {
                record?.encode(&mut buffer);
                run.len += 1;
            }
            let checksum = checksum(run.fences.len() - 1, &buffer[start..]);
            buffer.extend_from_slice(&checksum);
            if buffer.len() >= WRITE_BYTES || records.peek().is_none() {
                run.file.write(written, &buffer)?;
                written += buffer.len() as u64;
                buffer.clear();
                scratch.between()?;
            }
        }
        run.fences.shrink_to_fit();
        Ok(run)
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Bytes of memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        size_of_val(&self.fences[..])
    }

    /// Visits the records of some sorted ids. No block is read twice.
    pub(super) fn find(
        &self,
        ids: impl Iterator<Item = IdHash>,
        visit: &mut dyn FnMut(R),
    ) -> Result<(), ScratchError> {
        let mut reader = Reader::new(self);
        for id in ids {
            let first = self.fences.partition_point(|fence| *fence < id.high).saturating_sub(1);
            for block in (first..self.fences.len()).take_while(|at| self.fences[*at] <= id.high) {
                with_id(reader.block(block)?, id).for_each(&mut *visit);
            }
        }
        Ok(())
    }
}

fn checksum(block: usize, records: &[u8]) -> [u8; CHECKSUM_BYTES] {
    (content_hash(records) ^ block as u64).to_le_bytes()
}

/// Reads a run, and keeps the last block.
struct Reader<'r, R> {
    run: &'r Run<R>,
    loaded: Option<usize>,
    bytes: Vec<u8>,
    records: Vec<R>,
    /// The number of records that [`Reader::take`] has returned.
    taken: usize,
}

impl<'r, R: Record> Reader<'r, R> {
    const BLOCK: usize = Run::<R>::BLOCK;

    fn new(run: &'r Run<R>) -> Self {
        Self { run, loaded: None, bytes: Vec::new(), records: Vec::new(), taken: 0 }
    }

    fn block(&mut self, block: usize) -> Result<&[R], ScratchError> {
        if self.loaded.take() != Some(block) {
            let len = (self.run.len - block * Self::BLOCK).min(Self::BLOCK) * R::BYTES;
            let start = block * (Self::BLOCK * R::BYTES + CHECKSUM_BYTES);
            self.bytes.resize(len + CHECKSUM_BYTES, 0);
            self.run.file.read(start as u64, &mut self.bytes)?;
            if self.bytes[len..] != checksum(block, &self.bytes[..len]) {
                return Err(self.run.file.damaged());
            }
            self.records.clear();
            self.records.extend(self.bytes[..len].chunks_exact(R::BYTES).map(R::decode));
        }
        self.loaded = Some(block);
        Ok(&self.records)
    }

    fn take(&mut self) -> Result<Option<R>, ScratchError> {
        let at = self.taken;
        if at == self.run.len {
            return Ok(None);
        }
        self.taken += 1;
        Ok(Some(self.block(at / Self::BLOCK)?[at % Self::BLOCK]))
    }
}

/// The records of some runs, in order.
pub(crate) fn merged<'r, R: Record + 'r>(
    runs: impl Iterator<Item = &'r Run<R>>,
) -> Result<impl Iterator<Item = Result<R, ScratchError>>, ScratchError> {
    let mut readers: Vec<_> = runs.map(Reader::new).collect();
    let mut heads = BinaryHeap::with_capacity(readers.len());
    for (at, reader) in readers.iter_mut().enumerate() {
        heads.extend(reader.take()?.map(|first| Reverse((first, at))));
    }
    Ok(std::iter::from_fn(move || {
        let mut head = heads.peek_mut()?;
        let Reverse((least, at)) = *head;
        match readers[at].take() {
            Ok(Some(next)) => *head = Reverse((next, at)),
            Ok(None) => _ = PeekMut::pop(head),
            Err(error) => return Some(Err(error)),
        }
        Some(Ok(least))
    }))
}
