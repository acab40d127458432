//! Leaves out the last lines of a text: `footer = N`.

use std::io::{self, Read};

use crate::error::invalid;

/// Bytes that are read at once.
const CHUNK_BYTES: u64 = 256 << 10;
/// Most bytes of the lines that are held back.
const HELD_BYTES: usize = 64 << 20;

/// A text without its last lines. Empty lines behind these go, too, and do not count: nobody sees them.
pub(super) struct WithoutFooter<R> {
    text: R,
    lines: u64,
    /// The bytes in `at..free` can be read. The later ones may be the footer.
    held: Vec<u8>,
    at: usize,
    free: usize,
    ended: bool,
}

impl<R: Read> WithoutFooter<R> {
    pub(super) fn new(text: R, lines: u64) -> Self {
        Self { text, lines, held: Vec::new(), at: 0, free: 0, ended: false }
    }
}

impl<R: Read> Read for WithoutFooter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.at == self.free && !self.ended {
            self.held.drain(..self.free);
            (self.at, self.free) = (0, 0);
            if self.held.len() > HELD_BYTES {
                return Err(invalid(format!(
                    "{} lines in a row have more than 64 MiB: leave `footer` out",
                    self.lines
                )));
            }
            self.ended = (&mut self.text).take(CHUNK_BYTES).read_to_end(&mut self.held)? == 0;
            self.free = start_of_last(&self.held, self.lines);
        }
        let read = (&self.held[self.at..self.free]).read(buffer)?;
        self.at += read;
        Ok(read)
    }
}

/// Where the last lines of a text start; at least one. Lines of blanks and delimiters at its end do not count.
pub(super) fn start_of_last(text: &[u8], lines: u64) -> usize {
    let end = text.iter().rposition(|byte| !b" \t\r\n,;|".contains(byte)).unwrap_or(0);
    let before = memchr::memrchr_iter(b'\n', &text[..end]).nth(lines.saturating_sub(1) as usize);
    before.map_or(0, |at| at + 1)
}
