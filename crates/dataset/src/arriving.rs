//! Bytes that arrive bit by bit, from a pipe or in a request, as UTF-8 text. They are unpacked and decoded like the
//! files of a dataset, but nothing waits for a sample: text is handed on as soon as it has arrived.

use std::io::{self, Cursor, Read};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use cortado_engine::Compression;
use encoding_rs::{Encoding, UTF_8};

use super::compressed;
use super::source::Counted;
use super::text;

/// Most bytes that it takes to recognize a compression.
const MAGIC_BYTES: usize = 10;

/// An encoding of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charset(&'static Encoding);

impl Default for Charset {
    fn default() -> Self {
        Self(UTF_8)
    }
}

impl Charset {
    /// The encoding with a WHATWG label, such as `latin1`.
    #[must_use]
    pub fn for_label(label: &str) -> Option<Self> {
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }

    /// The text of bytes in this encoding, or in the one that their byte-order mark names. UTF-8 is not checked.
    ///
    /// # Errors
    /// If the first bytes can't be read.
    pub fn decode(self, bytes: impl Read + Send + 'static) -> io::Result<Box<dyn Read + Send>> {
        text::decode(bytes, self.0).map(|(text, ..)| text)
    }
}

/// Unpacks bytes. Without a `compression`, their start tells it.
///
/// # Errors
/// If the first bytes can't be read.
pub fn unpack(
    mut raw: impl Read + Send + 'static,
    compression: Option<Compression>,
) -> io::Result<Box<dyn Read + Send>> {
    let mut head = Vec::new();
    // A short first line must not wait for the next one. No magic number has a line feed.
    while head.len() < MAGIC_BYTES && head.last() != Some(&b'\n') {
        if (&mut raw).take(1).read_to_end(&mut head)? == 0 {
            break;
        }
    }
    let compression = compression.unwrap_or_else(|| compressed::of(&head));
    let consumed = Arc::new(AtomicU64::new(0));
    let raw = Counted { file: Cursor::new(head).chain(raw), bytes: Arc::clone(&consumed) };
    compressed::open(compression, raw, &consumed)
}

#[cfg(test)]
mod tests {
    use std::io::BufRead;
    use std::io::Write;

    use super::*;

    /// The first line that arrives through a pipe whose writer has written these bytes, and stays open.
    fn first_line(bytes: &[u8]) -> String {
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(bytes).unwrap();
        let text = Charset::default().decode(unpack(reader, None).unwrap()).unwrap();
        io::BufReader::new(text).lines().next().unwrap().unwrap()
    }

    #[test]
    fn text_from_a_pipe_does_not_wait_for_more() {
        assert_eq!(first_line(b"{}\n"), "{}");
        let utf16: Vec<u8> =
            "\u{feff}{\"é\":1}\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(first_line(&utf16), "{\"é\":1}");
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        gzip.write_all(b"{\"a\":1}\n").unwrap();
        gzip.flush().unwrap();
        assert_eq!(first_line(gzip.get_ref()), "{\"a\":1}");
    }
}
