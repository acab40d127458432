//! Segments: the parts of a run, each of which fits an entry of the log.
//!
//! A segment is a list of blocks (postcard). A block has its first key, and its records, compressed. So a search for a
//! key decompresses one block.

use bytes::Bytes;
use cortado_protocol::frame;
use cortado_stream::Compressed;
use serde::Serialize;

use crate::block::{BlockWriter, Record};
use crate::error::TreeError;

/// Most bytes of keys and states after which a block ends.
const BLOCK_BYTES: usize = 48 << 10;

/// A segment ends at so many times the bytes of a step. Only the records of a single huge key get that far.
const STEPS: usize = 24;

/// Some consecutive records.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Block {
    pub(crate) first: Bytes,
    pub(crate) records: Compressed,
}

/// The blocks of a segment; at least one. They share its bytes.
pub(crate) fn blocks_of(segment: &Bytes) -> Result<Vec<Block>, TreeError> {
    let blocks: Vec<(&[u8], &[u8])> = postcard::from_bytes(segment)?;
    let block = |(first, records)| Block {
        first: segment.slice_ref(first),
        records: Compressed(segment.slice_ref(records)),
    };
    let blocks = Vec::from_iter(blocks.into_iter().map(block));
    if blocks.is_empty() { Err(TreeError::Malformed) } else { Ok(blocks) }
}

/// Cuts sorted records into segments.
#[derive(Default)]
pub(crate) struct SegmentWriter {
    step_bytes: usize,
    first: Bytes,
    records: BlockWriter,
    records_bytes: usize,
    blocks: Vec<Block>,
    blocks_bytes: usize,
    segments: Vec<Bytes>,
}

impl SegmentWriter {
    pub(crate) fn new(step_bytes: usize) -> Self {
        Self { step_bytes, ..Self::default() }
    }

    pub(crate) fn push(&mut self, record: &Record<'_>) -> Result<(), TreeError> {
        if self.records_bytes == 0 {
            self.first = Bytes::copy_from_slice(record.key);
        }
        self.records.push(record)?;
        self.records_bytes += record.key.len() + record.state.len();
        if self.records_bytes >= BLOCK_BYTES.min(self.step_bytes / 2) {
            self.end_block()?;
            if self.blocks_bytes >= self.step_bytes.saturating_mul(STEPS) {
                self.end_segment();
            }
        }
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), TreeError> {
        if std::mem::take(&mut self.records_bytes) > 0 {
            let block = Block { first: self.first.clone(), records: self.records.take()? };
            self.blocks_bytes += block.first.len() + block.records.0.len();
            self.blocks.push(block);
        }
        Ok(())
    }

    fn end_segment(&mut self) {
        if std::mem::take(&mut self.blocks_bytes) > 0 {
            self.segments.push(frame::to_postcard(&std::mem::take(&mut self.blocks)));
        }
    }

    pub(crate) fn finish(mut self) -> Result<Vec<Bytes>, TreeError> {
        self.end_block()?;
        self.end_segment();
        Ok(self.segments)
    }
}
