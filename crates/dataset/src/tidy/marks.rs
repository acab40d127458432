//! Removes the byte-order marks at the starts of lines. Files that were joined bring them along.

use std::io::{self, Read};

const MARK: &[u8] = "\u{feff}".as_bytes();

pub(super) struct WithoutMarks<R> {
    text: R,
    is_line_start: bool,
    /// Bytes that were read ahead, and turned out to belong to no mark.
    held: Vec<u8>,
}

impl<R: Read> WithoutMarks<R> {
    pub(super) const fn new(text: R) -> Self {
        Self { text, is_line_start: true, held: Vec::new() }
    }

    /// Removes the marks in place; returns the new length.
    fn remove(&mut self, piece: &mut [u8]) -> io::Result<usize> {
        let (mut len, mut from, mut next) = (0, 0, 0);
        while let Some(at) = memchr::memchr(MARK[0], &piece[next..]).map(|found| next + found) {
            next = at + 1;
            if !(if at == from { self.is_line_start } else { piece[at - 1] == b'\n' }) {
                continue;
            }
            let end = piece.len().min(at + MARK.len());
            let missing = at + MARK.len() - end;
            (&mut self.text).take(missing as u64).read_to_end(&mut self.held)?;
            if piece[at..end].iter().chain(&self.held).eq(MARK) {
                piece.copy_within(from..at, len);
                (len, from, next, self.is_line_start) = (len + at - from, end, end, true);
                self.held.clear();
            }
        }
        if let Some(last) = self.held.last().or(piece[from..].last()) {
            self.is_line_start = *last == b'\n';
        }
        if from > len {
            piece.copy_within(from.., len);
        }
        Ok(len + piece.len() - from)
    }
}

impl<R: Read> Read for WithoutMarks<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.held.is_empty() {
            let len = (&self.held[..]).read(buffer)?;
            self.held.drain(..len);
            return Ok(len);
        }
        loop {
            let read = self.text.read(buffer)?;
            let len = self.remove(&mut buffer[..read])?;
            // Nothing may be left of a piece, and 0 would mean the end.
            if len > 0 || read == 0 {
                return Ok(len);
            }
        }
    }
}
