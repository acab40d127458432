//! Turns an array of JSON into NDJSON: each element becomes a line.

use std::io::{self, Read};

use crate::error::invalid;

/// Whether a text begins like an array of objects, or is an empty array.
pub(super) fn begins(text: &[u8]) -> bool {
    let rest = text.trim_ascii().strip_prefix(b"[").map(<[u8]>::trim_ascii_start);
    matches!(rest, Some([b'{', ..] | [b']']))
}

/// The elements of one array, or of several that follow each other.
pub(super) struct Elements<R> {
    text: R,
    /// The brackets and braces that are open.
    depth: u64,
    is_in_string: bool,
    is_escaped: bool,
}

impl<R> Elements<R> {
    pub(super) const fn new(text: R) -> Self {
        Self { text, depth: 0, is_in_string: false, is_escaped: false }
    }

    /// What stands for the next byte.
    fn translate(&mut self, byte: u8) -> io::Result<u8> {
        if self.is_in_string {
            self.is_in_string = self.is_escaped || byte != b'"';
            self.is_escaped = !self.is_escaped && byte == b'\\';
            return Ok(byte);
        }
        let translated = match (self.depth, byte) {
            (_, b' ' | b'\t' | b'\r' | b'\n') | (0, b'[') => b' ',
            (0, _) => return Err(invalid("text follows the array of JSON: remove it")),
            (1, b',' | b']') => b'\n',
            _ => byte,
        };
        match byte {
            b'[' | b'{' => self.depth += 1,
            b']' | b'}' => self.depth -= 1,
            _ => self.is_in_string = byte == b'"',
        }
        Ok(translated)
    }
}

impl<R: Read> Read for Elements<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.text.read(buffer)?;
        if read == 0 && !buffer.is_empty() && self.depth > 0 {
            return Err(invalid(
                "the array of JSON has no end: the file may be cut, so get it again",
            ));
        }
        for byte in &mut buffer[..read] {
            *byte = self.translate(*byte)?;
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> io::Result<String> {
        io::read_to_string(Elements::new(text.as_bytes()))
    }

    #[test]
    fn each_element_is_a_line() {
        let text = lines("[\n {\"a\": [1,\n2]},\n {\"b\": \"],\\\"\\\\\"}\n]\n").unwrap();
        assert_eq!(
            Vec::from_iter(text.trim().lines().map(str::trim)),
            [r#"{"a": [1, 2]}"#, r#"{"b": "],\"\\"}"#]
        );
    }

    #[test]
    fn a_cut_array_is_an_error() {
        for text in ["[{}, {}", "[{\"a\": \"]", "[{}] x", "[{}]]"] {
            assert!(lines(text).is_err(), "{text}");
        }
    }
}
