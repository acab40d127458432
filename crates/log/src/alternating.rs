//! A state file that changes often. It has two halves, which are overwritten by turns. So a write takes one sync, and
//! leaves the journal of the file system alone.
//!
//! ```text
//! sector    checksum (4)   number of the write (8)   length of its bytes (4)   a piece of them (496)
//! ```
//!
//! A half begins with a whole content. A write that only extends the content puts what the half lacks into the next
//! sectors: its own bytes, and those of the write before it. So the other half is always one write behind. A write also
//! clears what earlier contents have left in its half, so two writes erase these.
//!
//! A disk writes a sector whole or not at all. So a crash leaves intact sectors of different writes in one half, and the
//! other half counts. A wrong checksum is damage, after which the other half may lack an acknowledged write.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use crate::error::StateError;
use crate::format::{payload_crc, u32_at, u64_at};
use crate::state::{STATE_BYTES, file_name, replace};
use crate::storage::{SECTOR_BYTES, Storage, len_of, read_full};

const HEAD_BYTES: usize = 16;
/// The number in a sector that was cleared. With that of its write, it could pass for an extension of an earlier content.
const CLEARED: u64 = u64::MAX;
const PIECE_BYTES: usize = SECTOR_BYTES - HEAD_BYTES;
/// The halves share no page.
const LEAST_HALF_BYTES: usize = 64 << 10;
const MOST_HALF_BYTES: usize = 2 * STATE_BYTES;

/// The only writer of such a file. A crash leaves the old content or the new one.
pub struct AlternatingFile {
    storage: Arc<dyn Storage>,
    name: String,
    /// `None` at first and after a failure. The next write then replaces the file.
    last: Option<Write>,
    content: Vec<u8>,
    halves: [Filled; 2],
    /// Each half has only zeros behind so many bytes of its sectors.
    used: [usize; 2],
}

/// How much of the present content a half has.
#[derive(Clone, Copy, Default)]
struct Filled {
    content_bytes: usize,
    sector_bytes: usize,
}

#[derive(Clone, Copy)]
struct Write {
    /// Even numbers go to the first half.
    number: u64,
    half_bytes: usize,
}

impl AlternatingFile {
    /// The state file with this name.
    #[must_use]
    pub fn new(storage: Arc<dyn Storage>, name: String) -> Self {
        let (last, content, halves, used) = Default::default();
        Self { storage, name, last, content, halves, used }
    }

    /// Replaces the content durably.
    ///
    /// # Errors
    /// Like [`StateFiles::write`](crate::StateFiles::write).
    pub fn write(&mut self, content: &[u8]) -> Result<(), StateError> {
        self.write_from(0, content)
    }

    /// Replaces the content from an offset on, durably. At the end of the content, that costs only the new bytes.
    ///
    /// A write from 0 sets room aside for half as many bytes again, and at least for 20 KiB.
    ///
    /// # Errors
    /// Like [`Self::write`], or if this value has not written the bytes before the offset. The call can be repeated.
    pub fn write_from(&mut self, offset: usize, bytes: &[u8]) -> Result<(), StateError> {
        let (file, whole) = (file_name(&self.name)?, encoded_len(offset + bytes.len()));
        if offset > self.content.len() {
            return Err(io::Error::from(io::ErrorKind::InvalidInput).into());
        }
        if whole > MOST_HALF_BYTES {
            return Err(io::Error::from(io::ErrorKind::FileTooLarge).into());
        }
        if offset < self.content.len() {
            self.content.truncate(offset);
            self.halves = Default::default();
        }
        self.content.extend_from_slice(bytes);
        let content_bytes = self.content.len();
        let half_bytes =
            (whole + whole / 2).next_power_of_two().clamp(LEAST_HALF_BYTES, MOST_HALF_BYTES);
        if let Some(last) =
            self.last.take().filter(|last| offset > 0 || half_bytes <= last.half_bytes)
        {
            let next = Write { number: last.number + 1, ..last };
            let half = (next.number % 2) as usize;
            let filled = self.halves[half];
            let lacking = &self.content[filled.content_bytes..];
            let within = filled.sector_bytes..filled.sector_bytes + encoded_len(lacking.len());
            if within.end <= next.half_bytes {
                let at = half * next.half_bytes + within.start;
                self.halves[half] = Filled { content_bytes, sector_bytes: within.end };
                let end = std::mem::replace(&mut self.used[half], within.end).max(within.end);
                let cleared = Write { number: CLEARED, ..next }.encode(&[], within.end..end);
                let mut sectors = next.encode(lacking, within);
                sectors.extend(cleared);
                self.storage.write_at(&file, at as u64, &sectors)?;
                self.storage.sync(&file)?;
                self.last = Some(next);
                return Ok(());
            }
        }
        let first = Write { number: 0, half_bytes };
        replace(&*self.storage, &file, &first.encode(&self.content, 0..half_bytes).repeat(2))?;
        self.halves = [Filled { content_bytes, sector_bytes: whole }; 2];
        self.used = [whole; 2];
        self.last = Some(first);
        Ok(())
    }

    /// The content, or `None` if it was never written.
    ///
    /// # Errors
    /// Like [`StateFiles::read`](crate::StateFiles::read).
    pub fn read(&self) -> Result<Option<Vec<u8>>, StateError> {
        self.newest_of(2)
    }

    /// What is left of a damaged file. It may be an older content.
    #[must_use]
    pub fn salvage(&self) -> Option<Vec<u8>> {
        self.newest_of(1).ok()?
    }

    /// The newest content, if at least so many halves are intact.
    fn newest_of(&self, needed: usize) -> Result<Option<Vec<u8>>, StateError> {
        let (file, damaged) = (file_name(&self.name)?, || StateError::Damaged(self.name.clone()));
        let Some(len) = len_of(&*self.storage, &file)? else { return Ok(None) };
        if !len.is_power_of_two()
            || !(2 * LEAST_HALF_BYTES as u64..=2 * MOST_HALF_BYTES as u64).contains(&len)
        {
            return Err(damaged());
        }
        // The last process may have died between a write and its sync.
        self.storage.sync(&file)?;
        let (mut bytes, half_bytes) = (vec![0; len as usize], len as usize / 2);
        read_full(&*self.storage, &file, 0, &mut bytes)?;
        let is_intact = |(place, sector)| u32_at(sector, 0) == checksum(half_bytes, place, sector);
        let intact = Vec::from_iter(
            bytes
                .chunks(half_bytes)
                .filter(|half| half.chunks(SECTOR_BYTES).enumerate().all(is_intact)),
        );
        if intact.len() < needed {
            return Err(damaged());
        }
        let newest = intact.into_iter().filter_map(decode).max_by_key(|(number, _)| *number);
        newest.map(|(_, content)| Some(content)).ok_or_else(damaged)
    }
}

impl Write {
    /// The sectors for a range of a half. Those behind the content have zeros.
    fn encode(self, content: &[u8], within: Range<usize>) -> Vec<u8> {
        let (mut sectors, mut pieces) = (vec![0; within.len()], content.chunks(PIECE_BYTES));
        for (place, sector) in (within.start / SECTOR_BYTES..).zip(sectors.chunks_mut(SECTOR_BYTES))
        {
            let piece = pieces.next().unwrap_or_default();
            sector[4..12].copy_from_slice(&self.number.to_le_bytes());
            sector[12..HEAD_BYTES].copy_from_slice(&(content.len() as u32).to_le_bytes());
            sector[HEAD_BYTES..][..piece.len()].copy_from_slice(piece);
            let checksum = checksum(self.half_bytes, place, sector);
            sector[..4].copy_from_slice(&checksum.to_le_bytes());
        }
        sectors
    }
}

/// The number of the last write that has ended in a half, and the content after it.
fn decode(half: &[u8]) -> Option<(u64, Vec<u8>)> {
    let (mut last, mut content) = decode_write(half)?;
    let mut at = encoded_len(content.len());
    // Sectors that are left from earlier contents have lower numbers.
    while let Some((number, bytes)) = decode_write(&half[at..]).filter(|(number, _)| *number > last)
    {
        (last, at) = (number, at + encoded_len(bytes.len()));
        content.extend(bytes);
    }
    Some((last, content))
}

/// The number and the bytes of the write that these sectors begin with; `None` if it has not ended.
fn decode_write(sectors: &[u8]) -> Option<(u64, Vec<u8>)> {
    let head = sectors.get(..HEAD_BYTES)?;
    let (number, len, mut content) = (u64_at(head, 4), u32_at(head, 12) as usize, Vec::new());
    for sector in
        sectors.get(..encoded_len(len)).filter(|_| number != CLEARED)?.chunks(SECTOR_BYTES)
    {
        content.extend_from_slice((u64_at(sector, 4) == number).then_some(&sector[HEAD_BYTES..])?);
    }
    content.truncate(len);
    Some((number, content))
}

fn encoded_len(content_bytes: usize) -> usize {
    content_bytes.div_ceil(PIECE_BYTES).max(1) * SECTOR_BYTES
}

/// It also shows a sector in a wrong place, and a file that was cut.
fn checksum(half_bytes: usize, place: usize, sector: &[u8]) -> u32 {
    payload_crc(&[&(half_bytes as u32).to_le_bytes(), &(place as u32).to_le_bytes(), &sector[4..]])
}
