//! From unpacked bytes to text: other encodings become UTF-8, carriage returns line feeds.

use std::io::{self, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

use crate::error::invalid;

/// Bytes that are decoded at once.
const CHUNK_BYTES: usize = 64 << 10;

/// The text of some bytes in UTF-8, their encoding, and the length of their byte-order mark. The encoding is that of the
/// mark, or else the one that is `said`. UTF-8 passes unchecked, because its reader knows the line of a bad byte.
pub(super) fn decode(
    mut bytes: impl Read + Send + 'static,
    said: &'static Encoding,
) -> io::Result<(Box<dyn Read + Send>, &'static Encoding, usize)> {
    let mut head = Vec::new();
    (&mut bytes).take("\u{feff}".len() as u64).read_to_end(&mut head)?;
    let (encoding, mark) = Encoding::for_bom(&head).unwrap_or((said, 0));
    let bytes = Cursor::new(head.split_off(mark)).chain(bytes);
    Ok(match encoding == UTF_8 {
        true => (Box::new(bytes), encoding, mark),
        false => (Box::new(Transcoded::new(bytes, encoding)), encoding, mark),
    })
}

/// The number of line feeds in a text.
pub(crate) fn line_feeds(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}

/// Text in UTF-8, decoded from another encoding. A sequence of bytes that is none of the encoding is
/// an error, since a replacement would change a value unseen.
struct Transcoded<R> {
    bytes: R,
    encoding: &'static Encoding,
    decoder: Decoder,
    /// Bytes that are not decoded yet.
    pending: Vec<u8>,
    /// Decoded text that is not read yet, from `at` on.
    text: Vec<u8>,
    at: usize,
    /// Bytes decoded, and line breaks in their text.
    decoded: u64,
    lines: u64,
    ended: bool,
}

impl<R: Read> Transcoded<R> {
    /// The text of bytes in an encoding; a byte-order mark is no part of them.
    fn new(bytes: R, encoding: &'static Encoding) -> Self {
        Self {
            bytes,
            encoding,
            decoder: encoding.new_decoder_without_bom_handling(),
            pending: Vec::new(),
            text: Vec::new(),
            at: 0,
            decoded: 0,
            lines: 0,
            ended: false,
        }
    }

    fn decode(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            // One read only: a pipe may have no more for a long time.
            self.pending.resize(CHUNK_BYTES, 0);
            let read = self.bytes.read(&mut self.pending);
            self.pending.truncate(*read.as_ref().unwrap_or(&0));
            self.ended = read? == 0;
        }
        self.text.resize(4 * CHUNK_BYTES, 0);
        let (result, read, written) = self.decoder.decode_to_utf8_without_replacement(
            &self.pending,
            &mut self.text,
            self.ended,
        );
        self.text.truncate(written);
        self.at = 0;
        self.pending.drain(..read);
        self.decoded += read as u64;
        self.lines += line_feeds(&self.text);
        if let DecoderResult::Malformed(length, after) = result {
            let at = self.decoded.saturating_sub(u64::from(length) + u64::from(after));
            let message = format!(
                "line {}: byte {} is no {} text: name another encoding, or fix the text",
                self.lines + 1,
                at + 1,
                self.encoding.name()
            );
            return Err(invalid(message));
        }
        Ok(())
    }
}

impl<R: Read> Read for Transcoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.at == self.text.len() && !(self.ended && self.pending.is_empty()) {
            self.decode()?;
        }
        let len = buffer.len().min(self.text.len() - self.at);
        buffer[..len].copy_from_slice(&self.text[self.at..self.at + len]);
        self.at += len;
        Ok(len)
    }
}

/// Text whose lines end in line feeds, made from text whose lines end in carriage returns: a pair of
/// both becomes one line feed.
pub(super) struct LineFeeds<R> {
    text: R,
    /// Whether the byte before was a carriage return.
    returned: bool,
}

impl<R: Read> LineFeeds<R> {
    pub(super) fn new(text: R) -> Self {
        Self { text, returned: false }
    }
}

/// Translates in place; returns the new length.
fn in_place(text: &mut [u8], returned: &mut bool) -> usize {
    let mut len = 0;
    for at in 0..text.len() {
        let byte = text[at];
        if byte == b'\n' && *returned {
            *returned = false;
            continue;
        }
        *returned = byte == b'\r';
        text[len] = if *returned { b'\n' } else { byte };
        len += 1;
    }
    len
}

impl<R: Read> Read for LineFeeds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.text.read(buffer)?;
            let len = in_place(&mut buffer[..read], &mut self.returned);
            // Nothing may be left of a single byte, and 0 would mean the end.
            if len > 0 || read == 0 {
                return Ok(len);
            }
        }
    }
}

/// Whether lines end in carriage returns alone: there is one outside quotes, and no line feed.
pub(super) fn has_only_returns(
    text: &[u8],
    whole: bool,
    quote: Option<u8>,
    escape: Option<u8>,
) -> bool {
    if memchr::memchr(b'\r', text).is_none() {
        return false;
    }
    let (mut quoted, mut found) = (false, false);
    let mut at = 0;
    while let Some(&byte) = text.get(at) {
        at += 1;
        if Some(byte) == escape {
            at += 1;
        } else if Some(byte) == quote {
            quoted = !quoted;
        } else if byte == b'\n' && !quoted {
            return false;
        } else if byte == b'\r' && !quoted {
            // The next byte may only be unknown yet.
            found |= whole || at < text.len();
        }
    }
    found
}

/// Whether a text is `true` or `false`, in any case.
pub(crate) fn is_bool(value: &[u8]) -> bool {
    value.eq_ignore_ascii_case(b"true") || value.eq_ignore_ascii_case(b"false")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A reader that gives one byte at a time.
    struct Trickle<'t>(&'t [u8]);

    impl Read for Trickle<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let len = buffer.len().min(self.0.len()).min(1);
            buffer[..len].copy_from_slice(&self.0[..len]);
            self.0 = &self.0[len..];
            Ok(len)
        }
    }

    fn all(mut reader: impl Read) -> io::Result<String> {
        let mut text = Vec::new();
        reader.read_to_end(&mut text)?;
        Ok(String::from_utf8(text).unwrap())
    }

    proptest! {
        #[test]
        fn text_is_the_same_however_it_arrives(text in "[a€é\u{10348}\r\n]{0,40}") {
            let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let whole = all(Transcoded::new(&utf16[..], encoding_rs::UTF_16LE)).unwrap();
            prop_assert_eq!(&whole, &text);
            let trickled = all(Transcoded::new(Trickle(&utf16), encoding_rs::UTF_16LE)).unwrap();
            prop_assert_eq!(&trickled, &text);
            let expected = text.replace("\r\n", "\n").replace('\r', "\n");
            prop_assert_eq!(&all(LineFeeds::new(text.as_bytes())).unwrap(), &expected);
            prop_assert_eq!(&all(LineFeeds::new(Trickle(text.as_bytes()))).unwrap(), &expected);
        }
    }

    #[test]
    fn bytes_that_are_no_text_are_named() {
        let bytes = [b'a', 0, b'\n', 0, b'b', 0, 0x00, 0xdc];
        let error = all(Transcoded::new(&bytes[..], encoding_rs::UTF_16LE)).unwrap_err();
        let message = error.to_string();
        assert!(message.contains("line 2: byte 7 is no UTF-16LE text"), "{message}");
        // A text that ends within a character.
        assert!(all(Transcoded::new(&bytes[..5], encoding_rs::UTF_16LE)).is_err());
        let latin = all(Transcoded::new(&b"caf\xe9 \x80"[..], encoding_rs::WINDOWS_1252));
        assert_eq!(latin.unwrap(), "café €");
    }

    #[test]
    fn returns_end_lines_only_where_nothing_else_does() {
        let only = |text: &[u8]| has_only_returns(text, true, Some(b'"'), None);
        assert!(only(b"k,v\ra,1\r"));
        assert!(only(b"k,v\r\"a\nb\",1"));
        assert!(!only(b"k,v\r\na,1\r\n"));
        assert!(!only(b"k,v\na\rb,1\n"));
        assert!(!only(b"k,\"a\rb\""));
        assert!(!only(b""));
        assert!(!has_only_returns(b"k,v\r", false, Some(b'"'), None));
    }
}
