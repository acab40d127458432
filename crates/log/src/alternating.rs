//! A state file that changes often. It has two halves, which are overwritten by turns. So a write takes one sync, and
//! leaves the journal of the file system alone.
//!
//! ```text
//! sector    checksum (4)   number of the write (8)   length of the content (4)   a piece of the content (496)
//! ```
//!
//! A disk writes a sector whole or not at all. So a crash leaves intact sectors of different writes in one half, and the
//! other half counts. A wrong checksum is damage, after which the other half may lack an acknowledged write.

use std::sync::Arc;

use crate::error::StateError;
use crate::format::{payload_crc, u32_at, u64_at};
use crate::state::{STATE_BYTES, check_len, file_name, replace};
use crate::storage::{Storage, len_of, read_full};

const SECTOR_BYTES: usize = 512;
const HEAD_BYTES: usize = 16;
const PIECE_BYTES: usize = SECTOR_BYTES - HEAD_BYTES;
/// The halves share no page.
const LEAST_HALF_BYTES: usize = 64 << 10;

/// The only writer of such a file. A crash leaves the old content or the new one.
pub struct AlternatingFile {
    storage: Arc<dyn Storage>,
    name: String,
    /// `None` at first and after a failure. The next write then replaces the file.
    last: Option<Write>,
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
        Self { storage, name, last: None }
    }

    /// Replaces the content durably.
    ///
    /// # Errors
    /// Like [`StateFiles::write`](crate::StateFiles::write).
    pub fn write(&mut self, content: &[u8]) -> Result<(), StateError> {
        check_len(content)?;
        let (file, bytes) = (file_name(&self.name)?, encoded_len(content.len()));
        if let Some(last) = self.last.take().filter(|last| bytes <= last.half_bytes) {
            let next = Write { number: last.number + 1, ..last };
            self.storage.write_at(
                &file,
                next.number % 2 * next.half_bytes as u64,
                &next.encode(content, bytes),
            )?;
            self.storage.sync(&file)?;
            self.last = Some(next);
        } else {
            let first =
                Write { number: 0, half_bytes: bytes.next_power_of_two().max(LEAST_HALF_BYTES) };
            replace(&*self.storage, &file, &first.encode(content, first.half_bytes).repeat(2))?;
            self.last = Some(first);
        }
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
            || !(2 * LEAST_HALF_BYTES as u64..=4 * STATE_BYTES as u64).contains(&len)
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
    /// So many bytes of sectors. Those behind the content have zeros.
    fn encode(self, content: &[u8], bytes: usize) -> Vec<u8> {
        let (mut sectors, mut pieces) = (vec![0; bytes], content.chunks(PIECE_BYTES));
        for (place, sector) in sectors.chunks_mut(SECTOR_BYTES).enumerate() {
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

/// The number and the content of a half; `None` if its write has not ended.
fn decode(half: &[u8]) -> Option<(u64, Vec<u8>)> {
    let (number, len, mut content) = (u64_at(half, 4), u32_at(half, 12) as usize, Vec::new());
    for sector in half.get(..encoded_len(len))?.chunks(SECTOR_BYTES) {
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
