//! A sorted run of sightings in a scratch file. Memory has the first hash of each block, and each block ends with
//! its checksum.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

use cortado_engine::{Scratch, ScratchError, ScratchFile};
use cortado_protocol::content_hash;

use super::sighting::{IdHash, Record, Sighting};

/// Sightings of a block, which takes just under 4 KiB.
const BLOCK: usize = 46;
const CHECKSUM_BYTES: usize = 8;
const BLOCK_BYTES: usize = BLOCK * size_of::<Record>() + CHECKSUM_BYTES;
/// Bytes that are written at once.
const WRITE_BYTES: usize = 64 * BLOCK_BYTES;

/// Sightings in a scratch file, sorted by id.
pub(crate) struct Run {
    file: Arc<dyn ScratchFile>,
    len: usize,
    fences: Vec<u64>,
}

impl Run {
    /// Writes sorted sightings.
    pub(crate) fn write(
        scratch: &dyn Scratch,
        sightings: impl Iterator<Item = Result<Sighting, ScratchError>>,
    ) -> Result<Self, ScratchError> {
        let mut run = Self { file: scratch.create()?, len: 0, fences: Vec::new() };
        let (mut sightings, mut buffer, mut written) = (sightings.peekable(), Vec::new(), 0);
        while let Some(first) = sightings.peek() {
            run.fences.push(first.clone()?.id.high);
            let start = buffer.len();
            for sighting in sightings.by_ref().take(BLOCK) {
                buffer.extend_from_slice(sighting?.encode().as_flattened());
                run.len += 1;
            }
            let checksum = checksum(run.fences.len() - 1, &buffer[start..]);
            buffer.extend_from_slice(&checksum);
            if buffer.len() >= WRITE_BYTES || sightings.peek().is_none() {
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

    /// Visits the sightings of some sorted ids. No block is read twice.
    pub(super) fn find(
        &self,
        ids: impl Iterator<Item = IdHash>,
        visit: &mut dyn FnMut(Sighting),
    ) -> Result<(), ScratchError> {
        let mut reader = Reader::new(self);
        for id in ids {
            let first = self.fences.partition_point(|fence| *fence < id.high).saturating_sub(1);
            for block in (first..self.fences.len()).take_while(|at| self.fences[*at] <= id.high) {
                let records = reader.block(block)?;
                let start = records.partition_point(|record| Sighting::decode(record).id < id);
                let rest = records[start..].iter().map(Sighting::decode);
                rest.take_while(|sighting| sighting.id == id).for_each(&mut *visit);
            }
        }
        Ok(())
    }
}

fn checksum(block: usize, records: &[u8]) -> [u8; CHECKSUM_BYTES] {
    (content_hash(records) ^ block as u64).to_le_bytes()
}

/// Reads a run, and keeps the last block.
struct Reader<'r> {
    run: &'r Run,
    loaded: Option<usize>,
    bytes: Vec<u8>,
    /// The number of sightings that [`Reader::take`] has returned.
    taken: usize,
}

impl<'r> Reader<'r> {
    fn new(run: &'r Run) -> Self {
        Self { run, loaded: None, bytes: Vec::new(), taken: 0 }
    }

    fn block(&mut self, block: usize) -> Result<&[Record], ScratchError> {
        let len = (self.run.len - block * BLOCK).min(BLOCK) * size_of::<Record>();
        if self.loaded.take() != Some(block) {
            self.bytes.resize(len + CHECKSUM_BYTES, 0);
            self.run.file.read((block * BLOCK_BYTES) as u64, &mut self.bytes)?;
            if self.bytes[len..] != checksum(block, &self.bytes[..len]) {
                return Err(self.run.file.damaged());
            }
        }
        self.loaded = Some(block);
        Ok(self.bytes[..len].as_chunks().0.as_chunks().0)
    }

    fn take(&mut self) -> Result<Option<Sighting>, ScratchError> {
        let at = self.taken;
        if at == self.run.len {
            return Ok(None);
        }
        self.taken += 1;
        Ok(Some(Sighting::decode(&self.block(at / BLOCK)?[at % BLOCK])))
    }
}

/// The sightings of some runs, in order.
pub(crate) fn merged<'r>(
    runs: impl Iterator<Item = &'r Run>,
) -> Result<impl Iterator<Item = Result<Sighting, ScratchError>>, ScratchError> {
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
