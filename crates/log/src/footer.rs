//! Footers: the list of a sealed segment's records, which a start reads instead of the records.
//!
//! ```text
//! entries, one for each record                 trailer, the segment's last 32 bytes
//!  0  offset         u32                        0  magic            8 bytes
//!  4  payload length u32                        8  footer's start   u32
//!  8  head length    u32                       12  entries          u32
//! 12  kind           u8, then three zeros      16  first sequence   u64
//! 16  wall_ms        u64                       24  zero             u32
//! 24  group          u128                      28  crc              u32
//! 40  head
//! ```
//! The checksum covers the log id, the segment's number, the entries and the trailer before it. A
//! footer is written and synced before the next segment gets its name. So a footer counts only if there
//! is a later segment: then the records before the footer are synced, too.

use std::io;

use bytes::Bytes;

use crate::format::{
    DATA_START, HIGHEST_SEQUENCE, PAYLOAD_BYTES, RecordMeta, RecordRef, SegmentHeader, frame_bytes,
    payload_crc, segment_name, u32_at, u64_at, u128_at,
};
use crate::storage::{Storage, read_full};

const MAGIC: [u8; 8] = *b"CRTDFOOT";
const ENTRY_BYTES: usize = 40;
const TRAILER_BYTES: usize = 32;
/// A segment ends when its footer would be larger than this. Until then the footer is in memory.
const FOOTER_BYTES: usize = 1 << 20;

/// The footer of a segment that is being written.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    bytes: Vec<u8>,
    entries: u32,
}

impl Builder {
    /// An empty footer in the memory of a finished one. A new buffer for each segment would leave the allocator
    /// with several of them.
    pub(crate) fn reusing(mut bytes: Vec<u8>) -> Self {
        bytes.clear();
        bytes.shrink_to(FOOTER_BYTES);
        Self { bytes, entries: 0 }
    }

    /// Adds a record. `head` is the part of its payload that a start delivers.
    pub(crate) fn add(&mut self, record: RecordRef, meta: &RecordMeta, head: &[u8]) {
        self.bytes.extend_from_slice(&record.offset.to_le_bytes());
        self.bytes.extend_from_slice(&record.len.to_le_bytes());
        self.bytes.extend_from_slice(&(head.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(&[meta.kind, 0, 0, 0]);
        self.bytes.extend_from_slice(&meta.wall_ms.to_le_bytes());
        self.bytes.extend_from_slice(&meta.group.to_le_bytes());
        self.bytes.extend_from_slice(head);
        self.entries += 1;
    }

    /// Length of the footer if a record with so long a head is added.
    pub(crate) fn len_with(&self, head: usize) -> usize {
        self.bytes.len() + ENTRY_BYTES + head + TRAILER_BYTES
    }

    /// Whether a record with so long a head belongs into the next segment.
    pub(crate) fn is_full(&self, head: usize) -> bool {
        self.entries > 0 && self.len_with(head) > FOOTER_BYTES
    }

    /// The footer, to be written at `start`.
    pub(crate) fn finish(mut self, origin: SegmentHeader, start: u32) -> Vec<u8> {
        let mut trailer = [0; TRAILER_BYTES];
        trailer[..8].copy_from_slice(&MAGIC);
        trailer[8..12].copy_from_slice(&start.to_le_bytes());
        trailer[12..16].copy_from_slice(&self.entries.to_le_bytes());
        trailer[16..24].copy_from_slice(&origin.first_sequence.to_le_bytes());
        let crc = checksum(origin, &self.bytes, &trailer);
        trailer[28..].copy_from_slice(&crc.to_le_bytes());
        self.bytes.extend_from_slice(&trailer);
        self.bytes
    }
}

/// A footer that was read and is valid.
#[derive(Debug)]
pub(crate) struct Footer {
    origin: SegmentHeader,
    bytes: Bytes,
    entries: u32,
    /// Where it begins, and the segment's records end.
    pub(crate) start: u32,
}

/// One record, by its footer.
pub(crate) struct Listed<'f> {
    pub(crate) record: RecordRef,
    pub(crate) meta: RecordMeta,
    pub(crate) head: &'f [u8],
}

impl Footer {
    /// The footer of a segment whose file has this length, if there is a valid one.
    pub(crate) fn read(
        storage: &dyn Storage,
        origin: SegmentHeader,
        len: u64,
    ) -> io::Result<Option<Self>> {
        let name = segment_name(origin.segment);
        let Some((trailer, at)) = trailer(storage, &name, len)? else { return Ok(None) };
        let (start, entries) = (u32_at(&trailer, 8), u32_at(&trailer, 12));
        let possible = u64_at(&trailer, 16) == origin.first_sequence && start >= DATA_START;
        // One record alone may have a longer head.
        let most = (FOOTER_BYTES + PAYLOAD_BYTES) as u64;
        let bytes = at.checked_sub(start.into()).filter(|bytes| possible && *bytes <= most);
        let Some(bytes) = bytes else { return Ok(None) };
        let mut all = vec![0; bytes as usize];
        let read = read_full(storage, &name, start.into(), &mut all)?;
        if read < all.len() || u32_at(&trailer, 28) != checksum(origin, &all, &trailer) {
            return Ok(None);
        }
        let footer = Self { origin, bytes: all.into(), entries, start };
        Ok(footer.is_sound().then_some(footer))
    }

    /// Whether the entries are what a writer writes: records one behind the other, up to the footer.
    fn is_sound(&self) -> bool {
        let (mut bytes, mut offset, mut entries) = (0, u64::from(DATA_START), 0);
        for Listed { record, head, .. } in self.records() {
            let Some(end) = end_of(record, offset) else { return false };
            (bytes, offset, entries) = (bytes + ENTRY_BYTES + head.len(), end, entries + 1);
        }
        let last = self.origin.first_sequence.saturating_add(self.entries.into());
        let whole = bytes == self.bytes.len() && entries == self.entries;
        whole && offset == u64::from(self.start) && last <= HIGHEST_SEQUENCE
    }

    /// All records, in order.
    pub(crate) fn records(&self) -> impl Iterator<Item = Listed<'_>> {
        let (mut rest, mut sequences) = (&self.bytes[..], self.origin.first_sequence..);
        std::iter::from_fn(move || {
            let entry = rest.split_off(..ENTRY_BYTES)?;
            let (record, head_len) = record_and_head(self.origin.segment, entry);
            let head = rest.split_off(..head_len as usize).filter(|_| head_len <= record.len)?;
            let (kind, wall_ms, group) = (entry[12], u64_at(entry, 16), u128_at(entry, 24));
            let meta = RecordMeta { kind, group, wall_ms, sequence: sequences.next()? };
            Some(Listed { record, meta, head })
        })
    }

    /// The head of one of its records, without a copy. It keeps the footer in memory.
    pub(crate) fn share(&self, listed: &Listed<'_>) -> Bytes {
        self.bytes.slice_ref(listed.head)
    }

    /// The segment it is of.
    pub(crate) fn segment(&self) -> u32 {
        self.origin.segment
    }

    /// How many records there are.
    pub(crate) fn count(&self) -> u64 {
        self.entries.into()
    }
}

/// The records that the footer of a segment seems to list; the file has this length. Entries are read one by one,
/// without their heads, so the checksum can't be checked: a damaged footer may list wrong records, or too few.
pub(crate) fn skim(storage: &dyn Storage, segment: u32, len: u64) -> io::Result<Vec<RecordRef>> {
    let (name, mut records) = (segment_name(segment), Vec::new());
    let Some((trailer, end)) = trailer(storage, &name, len)? else { return Ok(records) };
    let (mut at, mut entry) = (u64::from(u32_at(&trailer, 8)), [0; ENTRY_BYTES]);
    let mut expected = u64::from(DATA_START);
    while at < end && read_full(storage, &name, at, &mut entry)? == ENTRY_BYTES {
        let (record, head) = record_and_head(segment, &entry);
        let Some(next) = end_of(record, expected) else { break };
        records.push(record);
        (at, expected) = (at + ENTRY_BYTES as u64 + u64::from(head), next);
    }
    Ok(records)
}

/// The checksum in a trailer. It binds the footer to its log and its segment.
fn checksum(origin: SegmentHeader, entries: &[u8], trailer: &[u8; TRAILER_BYTES]) -> u32 {
    let SegmentHeader { log_id, segment, .. } = origin;
    payload_crc(&[&log_id.to_le_bytes(), &segment.to_le_bytes(), entries, &trailer[..28]])
}

/// The record of a footer's entry, and the length of its head.
fn record_and_head(segment: u32, entry: &[u8]) -> (RecordRef, u32) {
    (RecordRef { segment, offset: u32_at(entry, 0), len: u32_at(entry, 4) }, u32_at(entry, 8))
}

/// Where a record ends, if it begins at `expected` and has a length that a writer accepts.
fn end_of(record: RecordRef, expected: u64) -> Option<u64> {
    let possible = u64::from(record.offset) == expected && record.len as usize <= PAYLOAD_BYTES;
    possible.then(|| expected + frame_bytes(record))
}

/// The trailer of a file of this length, and its offset, if the file ends with one.
fn trailer(
    storage: &dyn Storage,
    name: &str,
    len: u64,
) -> io::Result<Option<([u8; TRAILER_BYTES], u64)>> {
    let mut trailer = [0; TRAILER_BYTES];
    let Some(at) = len.checked_sub(TRAILER_BYTES as u64) else { return Ok(None) };
    let whole = read_full(storage, name, at, &mut trailer)? == TRAILER_BYTES;
    Ok((whole && trailer[..8] == MAGIC).then_some((trailer, at)))
}
