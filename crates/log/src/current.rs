//! The segment being written, and how the next one is made ready.

use std::io;

use crate::footer::Builder;
use crate::format::{
    DATA_START, RECORD_HEADER_BYTES, RecordMeta, RecordRef, SegmentHeader, segment_name,
};
use crate::storage::{Storage, discard};

/// Name of a segment that has none yet. Such a file has never held a record.
pub(crate) const SPARE_FILE: &str = "segment-next";

/// What is written ahead of small records. The first write to space that was only set aside changes the file's metadata,
/// which makes its sync several times as slow.
static ZEROS: [u8; 256 << 10] = [0; _];
/// A larger record gains too little from that.
const SMALL_BYTES: u32 = 32 << 10;

/// The segment being written.
#[derive(Debug)]
pub(crate) struct Current {
    pub(crate) segment: u32,
    pub(crate) name: String,
    /// Where the next record goes.
    pub(crate) end: u32,
    /// Where the zeros end that were written ahead.
    zeroed: u32,
    /// Length of the file.
    capacity: u32,
    /// Sequence number of its first record.
    first_sequence: u64,
    footer: Builder,
    /// Whether the file exists: a log that is opened on a full disk has nowhere to write yet.
    pub(crate) exists: bool,
}

impl Current {
    /// No file yet: the first append makes it, if there is space by then.
    pub(crate) fn missing(segment: u32) -> Self {
        let name = segment_name(segment);
        let (end, capacity, footer) = (DATA_START, DATA_START, Builder::default());
        Self { segment, name, end, zeroed: end, capacity, first_sequence: 0, footer, exists: false }
    }

    /// Whether a record of so many bytes with so long a head still fits, and the footer behind it.
    pub(crate) fn has_room(&self, frame_bytes: u32, head: usize) -> bool {
        let footer = self.footer.len_with(head) as u64;
        let end = u64::from(self.end) + u64::from(frame_bytes) + footer;
        end <= self.capacity.into() && !self.footer.is_full(head)
    }

    /// Bytes of a segment for one record, in which nothing else would fit.
    pub(crate) fn bytes_for(frame_bytes: u32, head: usize) -> u32 {
        DATA_START + frame_bytes + Builder::default().len_with(head) as u32
    }

    /// Writes zeros behind the next record, if that is small and leaves those that were written before.
    pub(crate) fn zero_ahead(&mut self, storage: &dyn Storage, frame_bytes: u32) -> io::Result<()> {
        let end = self.end + frame_bytes;
        if frame_bytes > SMALL_BYTES || end <= self.zeroed {
            return Ok(());
        }
        let zeros = &ZEROS[..ZEROS.len().min((self.capacity - end) as usize)];
        self.zeroed = end + zeros.len() as u32;
        match storage.write_at(&self.name, end.into(), zeros) {
            // Some file systems reserve no space. The record may still fit.
            Err(error) if is_full(&error) => Ok(()),
            written => written,
        }
    }

    /// A record was written at the end.
    pub(crate) fn add(&mut self, record: RecordRef, meta: &RecordMeta, head: &[u8]) {
        self.end += RECORD_HEADER_BYTES as u32 + record.len;
        self.footer.add(record, meta, head);
    }

    /// Ends the segment with its footer, and makes it durable.
    pub(crate) fn seal(&mut self, storage: &dyn Storage, log_id: u128) -> io::Result<()> {
        if !self.exists {
            return Ok(());
        }
        let (segment, first_sequence) = (self.segment, self.first_sequence);
        let origin = SegmentHeader { log_id, segment, first_sequence };
        let footer = std::mem::take(&mut self.footer).finish(origin, self.end);
        let end = match storage.write_at(&self.name, self.end.into(), &footer) {
            // Some file systems reserve no space. Without a footer the next start reads the records.
            Err(error) if is_full(&error) => self.end.into(),
            written => written.map(|()| u64::from(self.end) + footer.len() as u64)?,
        };
        self.footer = Builder::reusing(footer);
        storage.resize(&self.name, end)?;
        storage.sync(&self.name)
    }

    /// Continues in the next segment, after this one was sealed.
    pub(crate) fn continue_in(&mut self, next: Self) {
        *self = Self { footer: std::mem::take(&mut self.footer), ..next };
    }

    /// Whether reclaiming its space is worth a new file while the log is busy.
    pub(crate) fn is_worth_rotating(&self) -> bool {
        self.end - DATA_START >= (self.capacity - DATA_START) / 4
    }

    /// Makes the file of a segment under a temporary name, durable except for the name. On an error
    /// nothing is left behind that matters.
    pub(crate) fn prepare(
        storage: &dyn Storage,
        log_id: u128,
        segment: u32,
        first_sequence: u64,
        bytes: u32,
    ) -> io::Result<Prepared> {
        let capacity = bytes.max(DATA_START);
        let fill = || {
            storage.resize(SPARE_FILE, capacity.into())?;
            let header = SegmentHeader { log_id, segment, first_sequence };
            storage.write_at(SPARE_FILE, 0, &header.encode())?;
            storage.sync(SPARE_FILE)
        };
        discard(storage, SPARE_FILE)?;
        storage.create(SPARE_FILE)?;
        if let Err(error) = fill() {
            // Best effort: it is deleted before the next one is made, too.
            let _ = storage.delete(SPARE_FILE);
            return Err(error);
        }
        Ok(Prepared(Self { capacity, first_sequence, exists: true, ..Self::missing(segment) }))
    }
}

/// A segment that has no name yet.
pub(crate) struct Prepared(Current);

impl Prepared {
    /// Gives the segment its name, durably.
    pub(crate) fn publish(self, storage: &dyn Storage) -> io::Result<Current> {
        storage.rename(SPARE_FILE, &self.0.name)?;
        storage.sync_dir()?;
        Ok(self.0)
    }
}

/// Whether the error says that there is no space.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
