//! Scans one record: finds its fields and its end.

use memchr::memchr;

use super::Dialect;

/// The position of a field, in bytes of the scanned text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// First byte of the content, after an opening quote.
    pub(crate) start: usize,
    /// End of the content, before a closing quote.
    pub(crate) end: usize,
    /// Whether the field starts with a quote.
    pub(super) quoted: bool,
    /// Whether the content holds doubled quotes or escapes.
    escaped: bool,
    /// End of the text that follows a closing quote; equal to `end` if the field has no quotes and
    /// `end + 1` if nothing follows.
    pub(crate) tail_end: usize,
}

impl Field {
    /// The content, if it needs no unescaping; otherwise `None`, see [`Field::unescape`].
    pub(crate) fn plain(&self) -> Option<(usize, usize)> {
        let clean = !self.escaped && self.tail_end <= self.end + 1;
        clean.then_some((self.start, self.end))
    }

    /// Whether nothing stands between the record's start and its end.
    pub(crate) fn is_blank(&self, record: usize) -> bool {
        self.start == record && self.tail_end == record
    }

    /// Appends the content with doubled quotes made single and escapes removed, and the text after
    /// the closing quote.
    pub(crate) fn unescape(&self, text: &[u8], dialect: &Dialect, out: &mut Vec<u8>) {
        let mut rest = text[self.start..self.end].iter();
        while let Some(byte) = rest.next() {
            let doubled = self.quoted && Some(*byte) == dialect.quote;
            let escaped = Some(*byte) == dialect.escape;
            match if doubled || escaped { rest.next() } else { None } {
                Some(b'n') if escaped && dialect.feeds => out.push(b'\n'),
                kept => out.push(*kept.unwrap_or(byte)),
            }
        }
        out.extend_from_slice(text.get(self.end + 1..self.tail_end).unwrap_or_default());
    }
}

/// What ended a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scan {
    /// A line break; the next record starts here.
    Record(usize),
    /// The text ended, outside quotes.
    TextEnd,
    /// The text ended inside quotes.
    Open,
    /// The record is malformed, which shows at this place. Only a strict dialect has such records.
    Malformed(usize),
}

/// Scans the records of a text in their order, in time that is linear in its length.
///
/// The lines behind the first one of a malformed record are scanned again. If one of them ends within quotes, the
/// scan would repeat that of the malformed record from there on. So its record is malformed, too.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scanner {
    /// Where the last malformed record showed to be so.
    malformed_until: usize,
}

impl Scanner {
    /// Like `scan_record`. If the text `is_whole`, a strict dialect has no [`Scan::Open`].
    #[inline]
    pub fn record(
        &mut self,
        (text, is_whole): (&[u8], bool),
        start: usize,
        dialect: &Dialect,
        on_field: impl FnMut(Field),
    ) -> Scan {
        let known =
            text.get(..self.malformed_until.min(text.len())).filter(|known| start < known.len());
        let line_end = known.and_then(|known| dialect.next_line(known, start));
        let within = &text[..line_end.unwrap_or(text.len())];
        let at = match scan_record(within, start, dialect, on_field) {
            Scan::Malformed(at) => at,
            Scan::Open if dialect.strict && (is_whole || line_end.is_some()) => within.len(),
            other => return other,
        };
        self.malformed_until = self.malformed_until.max(at);
        Scan::Malformed(at)
    }

    /// The text starts so many bytes later from now on.
    pub(super) fn advance(&mut self, bytes: usize) {
        self.malformed_until = self.malformed_until.saturating_sub(bytes);
    }
}

/// Scans the record that starts at `start` and reports its fields in order. A comment has none.
pub(crate) fn scan_record(
    text: &[u8],
    start: usize,
    dialect: &Dialect,
    mut on_field: impl FnMut(Field),
) -> Scan {
    if dialect.is_comment(text.get(start)) {
        let line_end = memchr(b'\n', &text[start..]);
        return line_end.map_or(Scan::TextEnd, |offset| Scan::Record(start + offset + 1));
    }
    let mut at = start;
    loop {
        let mut field = Field { start: at, end: at, quoted: false, escaped: false, tail_end: at };
        let mut from = at;
        if let Some(open) = dialect.opening_quote(text, at) {
            let Some((close, escaped)) = dialect.closing_quote(text, open + 1) else {
                return Scan::Open;
            };
            let (start, tail_end) = (open + 1, close + 1);
            field = Field { start, end: close, quoted: true, escaped, tail_end };
            from = close + 1;
        }
        let (separator, escaped) = dialect.separator(text, from);
        let mut end = separator.unwrap_or(text.len());
        let last = separator.is_none_or(|at| text[at] == b'\n');
        if last && end > from && text[end - 1] == b'\r' {
            end -= 1;
        }
        field.tail_end = end;
        if field.quoted {
            if dialect.trimmed(&text[from..end]).is_empty() {
                field.tail_end = from;
            } else if dialect.strict && !text[from..end].trim_ascii().is_empty() {
                return Scan::Malformed(from);
            }
        } else {
            field.end = end;
            // `\N` alone is how databases write null; it stays, so that a plan can name it.
            let null = matches!(&text[at..end], [first, b'N'] if Some(*first) == dialect.escape);
            field.escaped = escaped && !null;
        }
        on_field(field);
        match separator {
            None => return Scan::TextEnd,
            Some(separator) if last => return Scan::Record(separator + 1),
            Some(separator) => at = separator + 1,
        }
    }
}
