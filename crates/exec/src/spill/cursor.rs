//! Reads the records of a run, which may begin in one block and end in another.

use bytes::Bytes;
use cortado_types::wire::{DeltaError, Reader};

use super::run::Run;
use crate::error::FinalError;

/// Longest record. A damaged length must not load a whole run.
const RECORD_BYTES: usize = 256 << 20;

/// A position in a run. Blocks are dropped once they are read.
pub struct Cursor {
    rest: Run,
    /// The blocks whose bytes are in the buffer.
    buffered: Run,
    buffer: Bytes,
    at: usize,
}

impl Cursor {
    pub fn new(run: Run) -> Self {
        Self { rest: run, buffered: Run::default(), buffer: Bytes::new(), at: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.at == self.buffer.len() && self.rest.is_empty()
    }

    /// The next record, whose end `skip` finds, and what `skip` returns.
    #[inline]
    pub fn record<T>(
        &mut self,
        skip: impl Fn(&mut Reader<'_>) -> Result<T, DeltaError>,
    ) -> Result<(&[u8], T), FinalError> {
        loop {
            let mut reader = Reader(&self.buffer[self.at..]);
            match skip(&mut reader) {
                Ok(found) => {
                    let start = self.at;
                    self.at = self.buffer.len() - reader.0.len();
                    return Ok((&self.buffer[start..self.at], found));
                }
                Err(DeltaError::Truncated) => self.refill()?,
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// The last `len` bytes that were read.
    pub(super) fn behind(&self, len: usize) -> &[u8] {
        &self.buffer[self.at - len..self.at]
    }

    /// The bytes that follow their length.
    pub fn bytes(&mut self) -> Result<&[u8], FinalError> {
        let len = self.record(|reader| Ok(reader.bytes()?.len()))?.1;
        Ok(self.behind(len))
    }

    /// The next `len` bytes, without reading them.
    pub fn take(&mut self, len: u64) -> Result<Run, FinalError> {
        // The buffer may be a copy, which must not stay in memory with the result.
        let _ = self.buffered.split_to(self.at as u64);
        let mut all = std::mem::take(&mut self.buffered);
        all.append(std::mem::take(&mut self.rest));
        let taken = all.split_to(len);
        *self = Self::new(all);
        if taken.len() == len { Ok(taken) } else { Err(DeltaError::Truncated.into()) }
    }

    /// At least doubles the unread bytes, so that a long record is copied only a few times.
    #[cold]
    fn refill(&mut self) -> Result<(), FinalError> {
        let unread = &self.buffer[self.at..];
        let next = self.rest.pop_front().filter(|_| unread.len() <= RECORD_BYTES);
        let next = next.ok_or(DeltaError::Truncated)?;
        let mut buffer = next.read()?;
        let _ = self.buffered.split_to(self.at as u64);
        self.buffered.push(next);
        if !unread.is_empty() {
            let mut joined = [unread, &buffer].concat();
            while joined.len() < 2 * unread.len()
                && let Some(block) = self.rest.pop_front()
            {
                joined.extend_from_slice(&block.read()?);
                self.buffered.push(block);
            }
            buffer = joined.into();
        }
        (self.buffer, self.at) = (buffer, 0);
        Ok(())
    }
}
