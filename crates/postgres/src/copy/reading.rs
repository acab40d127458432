//! Cuts the bytes of `COPY … FROM STDIN` into rows.

use std::ops::Range;

use bytes::{Buf, BytesMut};
use cortado_engine::sql::{CopyFormat, CopyOptions};
use cortado_protocol::limits::RECORD_BYTES;

use super::marks::{BINARY_END, BINARY_HEAD, END, ESCAPES};

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The values of a row, in buffers that the next row uses again.
#[derive(Default)]
pub(crate) struct Row {
    bytes: Vec<u8>,
    values: Vec<Option<Range<usize>>>,
}

impl Row {
    pub(crate) fn values(&self) -> impl ExactSizeIterator<Item = Option<&[u8]>> + Clone {
        self.values.iter().map(|place| place.clone().map(|place| &self.bytes[place]))
    }

    /// Says whether the text of a null is one at some place, with or without quotes.
    fn force(&mut self, at: usize, null: &[u8], is_null: bool) {
        let is_text = |place: &Range<usize>| self.bytes[place.clone()] == *null;
        if self.values.get(at).is_some_and(|value| value.as_ref().is_none_or(is_text)) {
            self.bytes.extend_from_slice(null);
            self.values[at] = (!is_null).then_some(self.bytes.len() - null.len()..self.bytes.len());
        }
    }

    /// Ends the value that began at `start` of its bytes.
    fn end_value(&mut self, start: usize, is_null: bool) {
        self.values.push((!is_null).then_some(start..self.bytes.len()));
    }
}

/// Why the data is no rows of its format.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Malformed {
    #[error("more data follows the mark of the end")]
    AfterEnd,
    #[error("the data ends within a row, or a quote is not closed")]
    Truncated,
    #[error("a row has more than 1 MiB, or a quote is not closed")]
    TooLong,
    #[error(
        "the lines end in different ways; within a value, a line break needs quotes, or \\r and \\n in the text format"
    )]
    MixedEndings,
    #[error("this is not the binary format")]
    NotBinary,
    #[error("HEADER match expects the names {0}, and the header has {1}")]
    OtherHeader(String, String),
}

/// The number of a row's bytes, and the line break behind them; `None` if the row needs more.
type Cut = Option<(usize, &'static str)>;

pub(crate) struct Reader<'o> {
    options: &'o CopyOptions,
    unread: BytesMut,
    /// A row that was incomplete is tried again with so many bytes, so that small pieces cost no more than large ones.
    wanted: usize,
    row: Row,
    /// Whether lines end in a bare carriage return. The first line decides, so that a stray one splits no row.
    has_bare_returns: Option<bool>,
    /// The places of the [forced](CopyOptions::forced) columns.
    pub(crate) forced: Vec<(usize, bool)>,
    /// The names that the header must have, if it must.
    pub(crate) names: Option<Vec<String>>,
    has_head: bool,
    has_ended: bool,
}

impl<'o> Reader<'o> {
    pub(crate) fn new(options: &'o CopyOptions) -> Self {
        Self {
            options,
            unread: BytesMut::new(),
            wanted: 0,
            row: Row::default(),
            has_bare_returns: None,
            forced: Vec::new(),
            names: None,
            has_head: options.has_header || options.format == CopyFormat::Binary,
            has_ended: false,
        }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.unread.extend_from_slice(bytes);
    }

    /// The next whole row. `is_last` says that no more bytes come.
    pub(crate) fn next(&mut self, is_last: bool) -> Result<Option<&Row>, Malformed> {
        let is_binary = self.options.format == CopyFormat::Binary;
        while !self.unread.is_empty() && (is_last || self.unread.len() >= self.wanted) {
            self.row.bytes.clear();
            self.row.values.clear();
            // Spreadsheets write it, and it would hide in the first value.
            if !is_binary
                && self.has_bare_returns.is_none()
                && self.unread.starts_with(BYTE_ORDER_MARK)
            {
                self.unread.advance(BYTE_ORDER_MARK.len());
                continue;
            }
            let cut = match is_binary {
                // `pg_restore` sends empty lines there.
                false if self.has_ended && self.unread.iter().all(|byte| *byte == b'\n') => {
                    self.unread.clear();
                    continue;
                }
                _ if self.has_ended => return Err(Malformed::AfterEnd),
                true if self.has_head => head(&self.unread)?,
                true => tuple(&self.unread, &mut self.row),
                false => plain_line(self.options, &self.unread, &mut self.row)
                    .or_else(|| line(self.options, &self.unread, is_last, &mut self.row)),
            };
            let Some((bytes, ending)) = cut else {
                self.wanted = 2 * self.unread.len();
                return match is_last {
                    true => Err(Malformed::Truncated),
                    false if self.unread.len() > RECORD_BYTES => Err(Malformed::TooLong),
                    false => Ok(None),
                };
            };
            self.has_ended = &self.unread[..bytes] == if is_binary { BINARY_END } else { END };
            let is_bare = ending == "\r";
            if !ending.is_empty() && *self.has_bare_returns.get_or_insert(is_bare) != is_bare {
                return Err(Malformed::MixedEndings);
            }
            self.unread.advance(bytes + ending.len());
            self.wanted = 0;
            if let Some(names) = self.names.take() {
                let found = Vec::from_iter(
                    self.row.values().map(|name| String::from_utf8_lossy(name.unwrap_or_default())),
                );
                if found != names {
                    return Err(Malformed::OtherHeader(names.join(", "), found.join(", ")));
                }
            }
            if !(std::mem::take(&mut self.has_head) || self.has_ended) {
                self.forced.iter().for_each(|(at, is_null)| {
                    self.row.force(*at, self.options.null.as_bytes(), *is_null)
                });
                return Ok(Some(&self.row));
            }
        }
        Ok(None)
    }
}

fn head(bytes: &[u8]) -> Result<Cut, Malformed> {
    match bytes.get(..BINARY_HEAD.len()) {
        None => Ok(None),
        Some(BINARY_HEAD) => Ok(Some((BINARY_HEAD.len(), ""))),
        Some(_) => Err(Malformed::NotBinary),
    }
}

fn tuple(bytes: &[u8], row: &mut Row) -> Cut {
    let mut rest = bytes;
    for _ in 0..rest.try_get_i16().ok()? {
        let (start, length) = (row.bytes.len(), rest.try_get_u32().ok()?);
        let is_null = length == u32::MAX;
        if !is_null {
            row.bytes.extend_from_slice(rest.split_off(..length as usize)?);
        }
        row.end_value(start, is_null);
    }
    Some((bytes.len() - rest.len(), ""))
}

/// Most lines end in a line feed, and have neither quotes nor escapes.
fn plain_line(options: &CopyOptions, bytes: &[u8], row: &mut Row) -> Cut {
    let special = if options.format == CopyFormat::Csv { options.quote } else { b'\\' };
    let end = memchr::memchr3(b'\n', b'\r', special, bytes).filter(|end| bytes[*end] == b'\n')?;
    row.bytes.extend_from_slice(&bytes[..end]);
    let mut start = 0;
    for value in bytes[..end].split(|byte| *byte == options.delimiter) {
        row.values.push((value != options.null.as_bytes()).then_some(start..start + value.len()));
        start += value.len() + 1;
    }
    Some((end, "\n"))
}

fn line(options: &CopyOptions, bytes: &[u8], is_last: bool, row: &mut Row) -> Cut {
    let (&CopyOptions { delimiter, quote, escape, .. }, is_csv) =
        (options, options.format == CopyFormat::Csv);
    // Where the present value begins, in the line and in the row.
    let (mut start, mut row_start) = (0, 0);
    let (mut at, mut is_quoted, null) = (0, false, options.null.as_bytes());
    let is_plain = |byte: u8| {
        byte != delimiter
            && byte != quote
            && byte != escape
            && !matches!(byte, b'\n' | b'\r' | b'\\')
    };
    let ending = loop {
        let plain = bytes[at..].iter().take_while(|byte| is_plain(**byte)).count();
        row.bytes.extend_from_slice(&bytes[at..at + plain]);
        at += plain;
        let (byte, length) = match bytes[at..] {
            [] | [b'\r'] if is_quoted || !is_last => return None,
            [first, next, ..]
                if is_quoted && first == escape && [quote, escape].contains(&next) =>
            {
                (Some(next), 2)
            }
            [first, ..] if is_csv && first == quote => {
                is_quoted = !is_quoted;
                (None, 1)
            }
            [first, ..] if is_quoted => (Some(first), 1),
            [] => break "",
            [b'\n', ..] => break "\n",
            [b'\r', b'\n', ..] => break "\r\n",
            [b'\r', ..] => break "\r",
            [b'\\', next, ..] if !is_csv => {
                let (byte, length) = unescaped(next, &bytes[at + 1..]);
                (Some(byte), 1 + length)
            }
            [first, ..] if first == delimiter => {
                row.end_value(row_start, &bytes[start..at] == null);
                (start, row_start) = (at + 1, row.bytes.len());
                (None, 1)
            }
            [first, ..] => (Some(first), 1),
        };
        row.bytes.extend(byte);
        at += length;
    };
    row.end_value(row_start, &bytes[start..at] == null);
    Some((at, ending))
}

/// What the bytes behind a backslash stand for, and how many of them do.
fn unescaped(first: u8, bytes: &[u8]) -> (u8, usize) {
    let (base, skipped) = if first == b'x' { (16, 1) } else { (8, 0) };
    let digits =
        bytes.iter().take(3).skip(skipped).map_while(|digit| char::from(*digit).to_digit(base));
    match digits.fold((0, 0), |(number, count), digit| (number * base + digit, count + 1)) {
        (_, 0) => (
            ESCAPES.iter().find(|(letter, _)| *letter == first).map_or(first, |(_, byte)| *byte),
            1,
        ),
        (number, count) => (number as u8, skipped + count),
    }
}
