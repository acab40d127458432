//! The synced mark: how far the log is known to be durable, for the next start.
//!
//! A torn tail looks like a damaged record. The difference is whether the record was ever synced.
//! So every record contains the mark of its time, and after each sync the current mark is written
//! to a file of its own. That write is never synced (it would double the cost). After the death of
//! the process it is exact; after a power cut it may be old, and an old mark is merely a weaker
//! proof.
//!
//! Behind the mark stands the least number of segments that the log has. Deleted segments leave gaps in
//! the numbers, so nothing else shows that a whole file has vanished.

use std::io;

use crate::current::is_full;
use crate::format::{HIGHEST_SEQUENCE, payload_crc, u32_at, u64_at};
use crate::storage::{Storage, read_full};

pub(crate) const MARK_FILE: &str = "synced";
const MARK_BYTES: usize = 12;

/// A number in the file: its offset, and the label that its checksum covers.
struct Field(u64, &'static [u8]);

const SYNCED: Field = Field(0, b"synced");
const SEGMENTS: Field = Field(MARK_BYTES as u64, b"segments");

/// Creates the file if it is not there, so that later writes never need space.
pub(crate) fn create(storage: &dyn Storage) -> io::Result<()> {
    match storage.create(MARK_FILE) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
        Ok(()) => {
            storage.write_at(MARK_FILE, 0, &[0; MARK_BYTES])?;
            storage.sync(MARK_FILE)
        }
    }
}

/// Notes that everything up to `sequence` is durable.
pub(crate) fn write(storage: &dyn Storage, log_id: u128, sequence: u64) -> io::Result<()> {
    SYNCED.write(storage, log_id, sequence)
}

/// The mark; 0 if there is no valid one.
pub(crate) fn read(storage: &dyn Storage, log_id: u128) -> u64 {
    SYNCED.read(storage, log_id).filter(|mark| *mark <= HIGHEST_SEQUENCE).unwrap_or(0)
}

/// Notes durably that the log has at least this many segments: after one is added, and before any is deleted. A full
/// disk must not keep the log from deleting; at worst the next start takes a deleted segment for lost.
pub(crate) fn write_segments(storage: &dyn Storage, log_id: u128, count: usize) -> io::Result<()> {
    match SEGMENTS.write(storage, log_id, count as u64).and_then(|()| storage.sync(MARK_FILE)) {
        Err(error) if is_full(&error) || error.kind() == io::ErrorKind::NotFound => Ok(()),
        written => written,
    }
}

/// That number; 0 if there is no valid one.
pub(crate) fn read_segments(storage: &dyn Storage, log_id: u128) -> u64 {
    SEGMENTS.read(storage, log_id).unwrap_or(0)
}

impl Field {
    fn write(&self, storage: &dyn Storage, log_id: u128, number: u64) -> io::Result<()> {
        let mut bytes = [0; MARK_BYTES];
        bytes[..8].copy_from_slice(&number.to_le_bytes());
        bytes[8..].copy_from_slice(&self.checksum(log_id, number).to_le_bytes());
        storage.write_at(MARK_FILE, self.0, &bytes)
    }

    fn read(&self, storage: &dyn Storage, log_id: u128) -> Option<u64> {
        let mut bytes = [0; MARK_BYTES];
        let read = read_full(storage, MARK_FILE, self.0, &mut bytes).ok()?;
        let number = u64_at(&bytes, 0);
        (read == MARK_BYTES && u32_at(&bytes, 8) == self.checksum(log_id, number)).then_some(number)
    }

    fn checksum(&self, log_id: u128, number: u64) -> u32 {
        payload_crc(&[self.1, &log_id.to_le_bytes(), &number.to_le_bytes()])
    }
}
