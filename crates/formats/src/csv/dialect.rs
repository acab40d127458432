//! The dialect of a table's files: the bytes with a meaning. Plans set it; the client cuts files with
//! it, and nodes decode batches with it.

use memchr::{memchr, memchr2, memchr3};

/// The bytes with a meaning in a CSV file. All are ASCII, so none is part of another character.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dialect {
    /// Ends a field.
    pub delimiter: u8,
    /// Opens and closes a quoted field; doubled, it stands for itself there. `None`: no byte does.
    pub quote: Option<u8>,
    /// Before another byte: that byte stands for itself.
    pub escape: Option<u8>,
    /// Starts a line that is no record.
    pub comment: Option<u8>,
    /// Whether blanks around values and quotes do not count.
    pub trim: bool,
    /// Whether an escaped `n` is a line feed.
    pub feeds: bool,
    /// Whether records can be malformed. If not, text after a closing quote is part of the field.
    pub strict: bool,
}

impl Default for Dialect {
    /// RFC 4180.
    fn default() -> Self {
        Self { escape: None, feeds: false, strict: true, ..Self::CONVERTED }
    }
}

impl Dialect {
    /// Whether the text is plain: every delimiter and line break separates.
    pub(crate) fn is_plain(&self, text: &[u8]) -> bool {
        match (self.quote, self.escape) {
            (None, None) => true,
            (Some(byte), None) | (None, Some(byte)) => memchr(byte, text).is_none(),
            (Some(quote), Some(escape)) => memchr2(quote, escape, text).is_none(),
        }
    }

    /// Whether a line with this first byte is a comment.
    pub(crate) fn is_comment(&self, first: Option<&u8>) -> bool {
        self.comment.is_some() && first == self.comment.as_ref()
    }

    /// Whether this is a blank that does not count beside a value.
    fn is_blank(&self, byte: u8) -> bool {
        matches!(byte, b' ' | b'\t') && byte != self.delimiter
    }

    /// Where the opening quote of the field that starts at `start` is; `None` if it has none.
    pub(super) fn opening_quote(&self, text: &[u8], start: usize) -> Option<usize> {
        let quote = self.quote?;
        let mut at = start;
        while self.trim && text.get(at).is_some_and(|byte| self.is_blank(*byte)) {
            at += 1;
        }
        (text.get(at) == Some(&quote)).then_some(at)
    }

    /// The closing quote at or after `from`, and whether bytes before it need unescaping.
    pub(super) fn closing_quote(&self, text: &[u8], mut from: usize) -> Option<(usize, bool)> {
        let quote = self.quote?;
        let mut escaped = false;
        loop {
            let rest = text.get(from..)?;
            let at = from
                + match self.escape {
                    Some(escape) => memchr2(quote, escape, rest)?,
                    None => memchr(quote, rest)?,
                };
            if text[at] == quote && text.get(at + 1) != Some(&quote) {
                return Some((at, escaped));
            }
            escaped = true;
            from = at + 2;
        }
    }

    /// The separator at or after `from` outside quotes, and whether escapes stand before it.
    #[inline]
    pub(super) fn separator(&self, text: &[u8], from: usize) -> (Option<usize>, bool) {
        let Some(escape) = self.escape else {
            let found = memchr2(self.delimiter, b'\n', &text[from..]);
            return (found.map(|offset| from + offset), false);
        };
        let (mut at, mut escaped) = (from, false);
        while let Some(offset) = memchr3(self.delimiter, b'\n', escape, &text[at.min(text.len())..])
        {
            at += offset;
            if text[at] != escape {
                return (Some(at), escaped);
            }
            escaped = true;
            at += 2;
        }
        (None, escaped)
    }

    /// Where the line behind the one at `from` starts. An escaped line break ends no line.
    pub fn next_line(&self, text: &[u8], mut from: usize) -> Option<usize> {
        loop {
            from += memchr2(b'\n', self.escape.unwrap_or(b'\n'), text.get(from..)?)?;
            if text[from] == b'\n' {
                return Some(from + 1);
            }
            from += 2;
        }
    }

    /// A text without blanks at its ends, if the dialect trims.
    pub fn trimmed<'t>(&self, mut text: &'t [u8]) -> &'t [u8] {
        if !self.trim {
            return text;
        }
        while let [rest @ .., last] = text
            && self.is_blank(*last)
        {
            text = rest;
        }
        self.trimmed_start(text)
    }

    /// A text without blanks at its start.
    pub(crate) fn trimmed_start<'t>(&self, mut text: &'t [u8]) -> &'t [u8] {
        while let [first, rest @ ..] = text
            && self.is_blank(*first)
        {
            text = rest;
        }
        text
    }
}
