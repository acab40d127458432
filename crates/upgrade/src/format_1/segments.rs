//! Reads the segments of log format 1, and changes nothing. All numbers are little-endian.
//!
//! ```text
//! segment header, at 0            record, from 4096 on
//! 16  log id      u128             0  magic           u32
//!                                  4  header crc      u32   over log id, segment, offset, then 8..64
//!                                  8  payload crc     u32
//!                                 32  wall_ms         u64
//!                                 56  payload length  u32
//!                                 60  kind            u8
//! ```
//! Every record with valid checksums is read, also one behind a torn place. Such a record was never
//! acknowledged, but it is an entry that a node was sent, and ledgers are sets.

use std::sync::Arc;

use bytes::Bytes;
use cortado_log::{SegmentFile, StateError, StateFiles, Storage, read_full};

use crate::error::UpgradeError;

const DATA_START: usize = 4096;
const HEADER_BYTES: usize = 64;
const MAGIC: [u8; 4] = [0xC0, 0x27, 0xAD, 0x0E];
/// The kind of the records that hold entries; there is no other.
const ENTRY: u8 = 1;

/// Some bytes of a segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    /// The segment's place in the list of segments.
    segment: usize,
    offset: usize,
    len: usize,
}

impl Extent {
    /// A part of the bytes.
    pub(super) fn part(self, offset: usize, len: usize) -> Self {
        Self { offset: self.offset + offset, len, ..self }
    }
}

/// A valid record.
pub(super) struct Record<'r> {
    pub(super) payload: &'r [u8],
    /// The place of the payload.
    pub(super) extent: Extent,
    pub(super) wall_ms: u64,
}

/// A log of format 1.
pub(super) struct OldLog<'s> {
    storage: &'s dyn Storage,
    segments: &'s [SegmentFile],
    id: u128,
}

impl<'s> OldLog<'s> {
    /// Finds the log's id, which is in a state file and in every segment.
    pub(super) fn open(
        storage: &'s Arc<dyn Storage>,
        segments: &'s [SegmentFile],
    ) -> Result<Self, UpgradeError> {
        let stored = match StateFiles::new(Arc::clone(storage)).read("log-id") {
            Err(StateError::Damaged(_)) => None,
            stored => stored?.and_then(|bytes| bytes.try_into().ok()),
        };
        let newest = segments.iter().rfind(|segment| segment.version.is_some());
        let id = stored.or_else(|| newest.map(|segment| array(&segment.header, 16)));
        Ok(Self { storage: &**storage, segments, id: u128::from_le_bytes(id.unwrap_or_default()) })
    }

    pub(super) fn id(&self) -> u128 {
        self.id
    }

    /// Visits the records in the order in which they were written. One segment is in memory at a time.
    pub(super) fn for_each(&self, mut visit: impl FnMut(Record<'_>)) -> Result<(), UpgradeError> {
        for (at, segment) in self.segments.iter().enumerate() {
            let bytes = self.read(Extent { segment: at, offset: 0, len: segment.len as usize })?;
            let (mut offset, mut records, mut damaged) = (DATA_START, 0_u64, 0);
            while let Some(skipped) =
                bytes.get(offset..).and_then(|rest| memchr::memmem::find(rest, &MAGIC))
            {
                offset += skipped;
                damaged += skipped;
                let Some(record) = self.record_at(&bytes, at, offset) else {
                    (offset, damaged) = (offset + 1, damaged + 1);
                    continue;
                };
                offset += HEADER_BYTES + record.payload.len();
                records += 1;
                visit(record);
            }
            let (number, all) = (at + 1, self.segments.len());
            tracing::info!(file = segment.name, records, number, of = all, "read an old segment");
            if damaged > 0 {
                tracing::warn!(
                    file = segment.name,
                    "part of an old segment is torn or damaged; peers refill it"
                );
            }
        }
        Ok(())
    }

    fn record_at<'r>(&self, bytes: &'r [u8], segment: usize, offset: usize) -> Option<Record<'r>> {
        let (header, rest) = bytes.get(offset..)?.split_at_checked(HEADER_BYTES)?;
        let number = |at| u32::from_le_bytes(array(header, at));
        let mut crc = crc32fast::Hasher::new();
        crc.update(&self.id.to_le_bytes());
        crc.update(&self.segments[segment].number.to_le_bytes());
        crc.update(&u32::try_from(offset).ok()?.to_le_bytes());
        crc.update(&header[8..]);
        if crc.finalize() != number(4) || header[60] != ENTRY {
            return None;
        }
        let payload = rest
            .get(..number(56) as usize)
            .filter(|payload| crc32fast::hash(payload) == number(8))?;
        let extent = Extent { segment, offset: offset + HEADER_BYTES, len: payload.len() };
        Some(Record { payload, extent, wall_ms: u64::from_le_bytes(array(header, 32)) })
    }

    /// Reads bytes of a segment.
    pub(super) fn read(
        &self,
        Extent { segment, offset, len }: Extent,
    ) -> Result<Bytes, UpgradeError> {
        let (name, mut bytes) = (&self.segments[segment].name, vec![0; len]);
        match read_full(self.storage, name, offset as u64, &mut bytes)? == len {
            true => Ok(bytes.into()),
            false => Err(UpgradeError::Disk(format!("{name} ends too early"))),
        }
    }
}

/// Callers have checked the length of `bytes`.
fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    std::array::from_fn(|byte| bytes[at + byte])
}
