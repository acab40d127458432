//! Turns the line ends of a text that has only carriage returns into line feeds. From the first line feed on,
//! the text stays as it is, and a carriage return is a blank.

/// The byte-order mark of UTF-8.
pub(super) const BOM: &[u8] = b"\xef\xbb\xbf";
/// The record separator, which is before each value of a JSON text sequence (RFC 7464).
pub(super) const RS: u8 = 0x1e;

/// Knows whether a text has shown a line feed yet.
#[derive(Default)]
pub(super) struct LineEnds {
    has_line_feeds: bool,
    /// Whether a carriage return waits for the next byte.
    holds_return: bool,
}

impl LineEnds {
    /// Appends the next piece of the text.
    pub(super) fn append(&mut self, mut text: &[u8], to: &mut Vec<u8>) {
        while !self.has_line_feeds && !text.is_empty() {
            if std::mem::take(&mut self.holds_return) {
                to.push(if text[0] == b'\n' { b'\r' } else { b'\n' });
            }
            let Some(end) = memchr::memchr2(b'\r', b'\n', text) else { break };
            if text[end] == b'\n' {
                self.has_line_feeds = true;
            } else {
                to.extend_from_slice(&text[..end]);
                (text, self.holds_return) = (&text[end + 1..], true);
            }
        }
        to.extend_from_slice(text);
    }

    /// Appends what was held back.
    pub(super) fn finish(&mut self, to: &mut Vec<u8>) {
        if std::mem::take(&mut self.holds_return) {
            to.push(b'\r');
        }
    }
}
