//! JSON in any layout, as one object on each line. Where the input has room for that, an object keeps its line's number.

use std::io::{self, Read};

use cortado_json::splitter::{Limits, Sink, Splitter, UNCLOSED, one_line};

use crate::error::invalid;
use crate::ndjson::LINE_BYTES;

/// Bytes that are read at once.
const CHUNK_BYTES: u64 = 64 << 10;

pub(super) struct OnLines<R> {
    /// `None` at its end.
    text: Option<R>,
    splitter: Splitter,
    lines: Lines,
}

#[derive(Default)]
struct Lines {
    /// They are not read yet from `at` on.
    text: Vec<u8>,
    at: usize,
    count: u64,
    has_unclosed_array: bool,
}

impl<R> OnLines<R> {
    pub(super) fn new(text: R) -> Self {
        let limits =
            Limits { line_bytes: LINE_BYTES, object_bytes: LINE_BYTES, has_wrappers: false };
        Self { text: Some(text), splitter: Splitter::new(limits), lines: Lines::default() }
    }
}

impl Lines {
    fn put(&mut self, number: u64, line: &[u8]) {
        let blank = number.saturating_sub(self.count + 1);
        self.text.resize(self.text.len() + blank as usize, b'\n');
        self.text.extend_from_slice(line);
        self.text.push(b'\n');
        self.count += blank + 1;
    }
}

impl Sink for Lines {
    /// Within an object, a comma or a bracket follows each `}`. Braces in strings may send it the slow way.
    fn take_if_object(&mut self, number: u64, line: &[u8]) -> bool {
        let (text, mut depth) = (line.trim_ascii_end(), 0);
        let end = memchr::memchr2_iter(b'{', b'}', text).find(|at| {
            depth += if text[*at] == b'{' { 1 } else { -1 };
            depth == 0 || text[*at] == b'}' && !matches!(text.get(at + 1), Some(b',' | b'}' | b']'))
        });
        let is_object = depth == 0 && end == text.len().checked_sub(1);
        if is_object {
            self.put(number, line);
        }
        is_object
    }

    fn object(&mut self, number: u64, text: &[u8]) {
        self.put(number, &one_line(text, LINE_BYTES));
    }

    fn other(&mut self, number: u64, line: &[u8], _: bool) {
        self.has_unclosed_array |= line == UNCLOSED;
        if line.iter().filter(|byte| !byte.is_ascii_whitespace()).ne(b"[]") {
            // The cut may be within a character.
            let end = line.utf8_chunks().next().filter(|_| line.len() > LINE_BYTES);
            self.put(number, end.map_or(line, |chunk| chunk.valid().as_bytes()));
        }
    }
}

impl<R: Read> Read for OnLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self { text, splitter, lines } = self;
        while let Some(source) = text.as_mut().filter(|_| lines.at == lines.text.len()) {
            lines.text.clear();
            lines.at = 0;
            let mut chunk = Vec::with_capacity(CHUNK_BYTES as usize);
            if source.take(CHUNK_BYTES).read_to_end(&mut chunk)? > 0 {
                splitter.push(&chunk, lines);
            } else {
                splitter.finish(lines);
                *text = None;
            }
        }
        if lines.has_unclosed_array || splitter.overflow().is_some() {
            return Err(invalid(
                "an array of JSON has no end: the file may be cut, so get it again",
            ));
        }
        let len = (&lines.text[lines.at..]).read(buffer)?;
        lines.at += len;
        Ok(len)
    }
}
