//! What can be said of a log of any version without changing it.

use std::io;

use crate::format::{SEGMENT_HEADER_BYTES, SegmentHeader, segment_number};
use crate::storage::{Storage, read_full};

/// The file of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentFile {
    /// The file's name.
    pub name: String,
    /// The segment's number.
    pub number: u32,
    /// The file's length in bytes.
    pub len: u64,
    /// The version of its framing; `None` if its header is damaged.
    pub version: Option<u32>,
    /// Its header as it is on disk.
    pub header: [u8; SEGMENT_HEADER_BYTES],
}

/// The segments in a storage, oldest first.
///
/// # Errors
/// If the disk fails.
pub fn survey(storage: &dyn Storage) -> io::Result<Vec<SegmentFile>> {
    let mut found = Vec::new();
    for (name, len) in storage.list()? {
        let Some(number) = segment_number(&name) else { continue };
        let mut header = [0; SEGMENT_HEADER_BYTES];
        read_full(storage, &name, 0, &mut header)?;
        let version = SegmentHeader::version(&header);
        found.push(SegmentFile { name, number, len, version, header });
    }
    found.sort_by_key(|segment| segment.number);
    Ok(found)
}
