//! Segments: the parts of a run, each of which fits an entry of the log.
//!
//! A segment is a list of blocks (postcard). A block has its first key, and its records, compressed. So a search for a
//! key decompresses one block.

use bytes::Bytes;
use cortado_engine::{DeltaError, FinalError};
use cortado_protocol::frame::{self, FrameError};
use serde::{Deserialize, Serialize, Serializer};

use crate::compressed::Compressed;

/// Most bytes of records after which a block ends.
const BLOCK_BYTES: usize = 64 << 10;

/// Why a view's tree can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TreeError {
    /// This node lacks a segment.
    #[error("a segment of the view is not on this node")]
    Missing,
    /// Stored bytes are not what they should be.
    #[error("the state of the view can't be read")]
    Malformed,
    /// The view's query fails.
    #[error("{0}")]
    Query(String),
}

impl From<FrameError> for TreeError {
    fn from(_: FrameError) -> Self {
        Self::Malformed
    }
}

impl From<postcard::Error> for TreeError {
    fn from(_: postcard::Error) -> Self {
        Self::Malformed
    }
}

impl From<DeltaError> for TreeError {
    fn from(_: DeltaError) -> Self {
        Self::Malformed
    }
}

impl From<FinalError> for TreeError {
    fn from(error: FinalError) -> Self {
        Self::Query(error.to_string())
    }
}

/// A [`Partial`](super::Partial) in a run.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Record<'r> {
    #[serde(serialize_with = "at_once")]
    pub(super) key: &'r [u8],
    pub(super) pane: i64,
    /// The number of the last fold that changed it.
    pub(super) stamp: u64,
    #[serde(serialize_with = "at_once")]
    pub(super) state: &'r [u8],
}

fn at_once<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

/// Some consecutive records.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Block {
    pub(super) first: Bytes,
    pub(super) records: Compressed,
}

/// The blocks of a segment; at least one. They share its bytes.
pub(super) fn blocks_of(segment: &Bytes) -> Result<Vec<Block>, TreeError> {
    let blocks: Vec<(&[u8], &[u8])> = postcard::from_bytes(segment)?;
    let block = |(first, records)| Block {
        first: segment.slice_ref(first),
        records: Compressed(segment.slice_ref(records)),
    };
    if blocks.is_empty() {
        Err(TreeError::Malformed)
    } else {
        Ok(blocks.into_iter().map(block).collect())
    }
}

/// Cuts sorted records into segments.
#[derive(Default)]
pub(super) struct SegmentWriter {
    /// Bytes after which a segment ends.
    limit: usize,
    first: Bytes,
    records: Vec<u8>,
    blocks: Vec<Block>,
    blocks_bytes: usize,
    segments: Vec<Bytes>,
}

impl SegmentWriter {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    pub(super) fn push(&mut self, record: &Record<'_>) -> Result<(), TreeError> {
        if self.records.is_empty() {
            self.first = Bytes::copy_from_slice(record.key);
        }
        postcard::to_io(record, &mut self.records)?;
        if self.records.len() >= BLOCK_BYTES.min(self.limit / 2) {
            self.end_block();
            if self.blocks_bytes >= self.limit {
                self.end_segment();
            }
        }
        Ok(())
    }

    fn end_block(&mut self) {
        if !self.records.is_empty() {
            let block =
                Block { first: self.first.clone(), records: Compressed::of_bytes(&self.records) };
            self.blocks_bytes += block.first.len() + block.records.0.len();
            self.blocks.push(block);
            self.records.clear();
        }
    }

    fn end_segment(&mut self) {
        if std::mem::take(&mut self.blocks_bytes) > 0 {
            self.segments.push(frame::to_postcard(&std::mem::take(&mut self.blocks)));
        }
    }

    pub(super) fn finish(mut self) -> Vec<Bytes> {
        self.end_block();
        self.end_segment();
        self.segments
    }
}
