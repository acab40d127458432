//! From unpacked bytes to text: other encodings become UTF-8, carriage returns line feeds.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs::{DecoderResult, Encoding, UTF_8};

use crate::error::invalid;
use crate::pieces::{CHUNK_BYTES, Stream, from_fn};

/// The text of some bytes in UTF-8, their encoding, and the length of their byte-order mark. The encoding is that of the
/// mark, or else the one that is `said`. UTF-8 passes unchecked, because its reader knows the line of a bad byte.
pub(super) fn decode(
    mut bytes: impl Read + Send + 'static,
    said: &'static Encoding,
) -> io::Result<(Stream, &'static Encoding, usize)> {
    let mut head = Vec::new();
    (&mut bytes).take("\u{feff}".len() as u64).read_to_end(&mut head)?;
    let (encoding, mark) = Encoding::for_bom(&head).unwrap_or((said, 0));
    let bytes = Cursor::new(head.split_off(mark)).chain(bytes);
    let text = if encoding == UTF_8 { Box::new(bytes) } else { transcoded(bytes, encoding) };
    Ok((text, encoding, mark))
}

/// The number of line feeds in a text.
pub(crate) fn line_feeds(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}

/// Text in UTF-8, decoded from another encoding. A sequence of bytes that is none of the encoding is
/// an error, since a replacement would change a value unseen.
fn transcoded(bytes: impl Read + Send + 'static, encoding: &'static Encoding) -> Stream {
    let mut bytes = BufReader::with_capacity(CHUNK_BYTES, bytes);
    let (mut decoder, mut decoded, mut line) = (encoding.new_decoder_without_bom_handling(), 0, 1);
    from_fn(move |text| {
        // One read only: a pipe may have no more for a long time.
        let chunk = bytes.fill_buf()?;
        let is_last = chunk.is_empty();
        let room = decoder.max_utf8_buffer_length_without_replacement(chunk.len());
        text.resize(room.unwrap_or(0), 0);
        let (result, read, written) =
            decoder.decode_to_utf8_without_replacement(chunk, text, is_last);
        text.truncate(written);
        bytes.consume(read);
        (decoded, line) = (decoded + read as u64, line + line_feeds(text));
        let DecoderResult::Malformed(length, after) = result else { return Ok(!is_last) };
        let (at, name) = (decoded.saturating_sub(u64::from(length + after)) + 1, encoding.name());
        Err(invalid(format!(
            "line {line}: byte {at} is no {name} text: name another encoding, or fix the text"
        )))
    })
}

/// A text with line feeds in place of its carriage returns. A pair of both becomes one line feed.
pub(super) fn with_line_feeds(mut text: Stream) -> Stream {
    let mut before = 0;
    from_fn(move |piece| {
        let read = (&mut text).take(CHUNK_BYTES as u64).read_to_end(piece)?;
        piece.retain(|byte| (std::mem::replace(&mut before, *byte), *byte) != (b'\r', b'\n'));
        piece.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(read > 0)
    })
}

/// Whether lines end in carriage returns alone: there is one outside quotes, and no line feed.
pub(super) fn has_only_returns(
    text: &[u8],
    whole: bool,
    quote: Option<u8>,
    escape: Option<u8>,
) -> bool {
    let (mut is_quoted, mut found, mut bytes) = (false, false, text.iter());
    while let Some(&byte) = bytes.next() {
        match byte {
            _ if Some(byte) == escape => _ = bytes.next(),
            _ if Some(byte) == quote => is_quoted = !is_quoted,
            b'\n' if !is_quoted => return false,
            // The next byte may only be unknown yet.
            b'\r' if !is_quoted => found |= whole || bytes.len() > 0,
            _ => {}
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
    struct Trickle(Cursor<Vec<u8>>);

    impl Read for Trickle {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            (&mut self.0).take(1).read(buffer)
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
            let whole = all(transcoded(Cursor::new(utf16.clone()), encoding_rs::UTF_16LE)).unwrap();
            prop_assert_eq!(&whole, &text);
            let trickled = all(transcoded(Trickle(Cursor::new(utf16)), encoding_rs::UTF_16LE)).unwrap();
            prop_assert_eq!(&trickled, &text);
            let expected = text.replace("\r\n", "\n").replace('\r', "\n");
            prop_assert_eq!(&all(with_line_feeds(Box::new(Cursor::new(text)))).unwrap(), &expected);
        }
    }

    #[test]
    fn a_pair_of_line_ends_may_lie_in_two_pieces() {
        let line = "x".repeat(CHUNK_BYTES - 1);
        let text = with_line_feeds(Box::new(Cursor::new(format!("{line}\r\ny"))));
        assert_eq!(all(text).unwrap(), format!("{line}\ny"));
    }

    #[test]
    fn bytes_that_are_no_text_are_named() {
        let bytes = b"a\0\n\0b\0\0\xdc";
        let error = all(transcoded(&bytes[..], encoding_rs::UTF_16LE)).unwrap_err();
        let message = error.to_string();
        assert!(message.contains("line 2: byte 7 is no UTF-16LE text"), "{message}");
        // A text that ends within a character.
        assert!(all(transcoded(&bytes[..5], encoding_rs::UTF_16LE)).is_err());
        let latin = all(transcoded(&b"caf\xe9 \x80"[..], encoding_rs::WINDOWS_1252));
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
