//! Cuts the bytes of `COPY … FROM STDIN` into rows.

use bytes::{Buf, BytesMut};
use cortado_engine::sql::{CopyFormat, CopyOptions};
use cortado_protocol::limits::RECORD_BYTES;

use super::marks::{BINARY_END, BINARY_HEAD, END, ESCAPES};

type Row = Vec<Option<Vec<u8>>>;
/// A row and the number of its bytes; `None` if it needs more.
type Cut = Result<Option<(Row, usize)>, &'static str>;

pub(crate) struct Reader<'o> {
    options: &'o CopyOptions,
    unread: BytesMut,
    /// A row that was incomplete is tried again with so many bytes, so that small pieces cost no more than large ones.
    wanted: usize,
    has_head: bool,
    has_ended: bool,
}

impl<'o> Reader<'o> {
    pub(crate) fn new(options: &'o CopyOptions) -> Self {
        Self {
            options,
            unread: BytesMut::new(),
            wanted: 0,
            has_head: options.has_header || options.format == CopyFormat::Binary,
            has_ended: false,
        }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.unread.extend_from_slice(bytes);
    }

    /// The next whole row. `is_last` says that no more bytes come.
    pub(crate) fn next(&mut self, is_last: bool) -> Result<Option<Row>, &'static str> {
        let is_binary = self.options.format == CopyFormat::Binary;
        while !self.unread.is_empty() && (is_last || self.unread.len() >= self.wanted) {
            let cut = match is_binary {
                _ if self.has_ended => Err("more data follows the mark of the end"),
                true if self.has_head => head(&self.unread),
                true => Ok(tuple(&self.unread)),
                false => line(self.options, &self.unread, is_last),
            };
            let Some((row, bytes)) = cut? else {
                self.wanted = 2 * self.unread.len();
                return match is_last {
                    true => Err("the data ends within a row, or a quote is not closed"),
                    false if self.unread.len() > RECORD_BYTES => {
                        Err("a row has more than 1 MiB, or a quote is not closed")
                    }
                    false => Ok(None),
                };
            };
            let raw = &self.unread[..bytes];
            self.has_ended = if is_binary {
                raw == BINARY_END
            } else {
                matches!(raw.strip_prefix(END), Some(b"" | b"\n" | b"\r\n"))
            };
            self.unread.advance(bytes);
            self.wanted = 0;
            if !(std::mem::take(&mut self.has_head) || self.has_ended) {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}

fn head(bytes: &[u8]) -> Cut {
    let found = bytes.get(..BINARY_HEAD.len());
    found
        .map(|head| {
            if head == BINARY_HEAD {
                Ok((Vec::new(), head.len()))
            } else {
                Err("this is not the binary format")
            }
        })
        .transpose()
}

fn tuple(bytes: &[u8]) -> Option<(Row, usize)> {
    let (mut rest, mut row) = (bytes, Vec::new());
    for _ in 0..rest.try_get_i16().ok()? {
        row.push(match rest.try_get_u32().ok()? {
            u32::MAX => None,
            length => Some(rest.split_off(..length as usize)?.to_vec()),
        });
    }
    Some((row, bytes.len() - rest.len()))
}

fn line(options: &CopyOptions, bytes: &[u8], is_last: bool) -> Cut {
    let (&CopyOptions { delimiter, quote, escape, .. }, is_csv) =
        (options, options.format == CopyFormat::Csv);
    let (mut row, mut value, mut start, mut at, mut is_quoted) =
        (Vec::new(), Vec::new(), 0, 0, false);
    let field = |raw: &[u8], value| (raw != options.null.as_bytes()).then_some(value);
    let ending = loop {
        let (byte, length) = match bytes[at..] {
            [] | [b'\r'] if is_quoted || !is_last => return Ok(None),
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
            [] => break 0,
            [b'\n', ..] => break 1,
            [b'\r', b'\n', ..] => break 2,
            [b'\r', ..] => return Err("a carriage return needs quotes, or \\r in the text format"),
            [b'\\', next, ..] if !is_csv => {
                let (byte, length) = unescaped(next, &bytes[at + 1..]);
                (Some(byte), 1 + length)
            }
            [first, ..] if first == delimiter => {
                row.push(field(&bytes[start..at], std::mem::take(&mut value)));
                start = at + 1;
                (None, 1)
            }
            [first, ..] => (Some(first), 1),
        };
        value.extend(byte);
        at += length;
    };
    row.push(field(&bytes[start..at], value));
    Ok(Some((row, at + ending)))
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
