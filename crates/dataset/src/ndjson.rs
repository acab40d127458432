//! Converts NDJSON to columns of texts: of each line the values of the needed
//! columns. Numbers stay as they are written, so nothing is rounded.

mod columns;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

use cortado_engine::columns::{Columns as Batch, Kind};
use cortado_engine::{FileOptions, Filler, Format, TableSchema};
use serde::de::IgnoredAny;

use self::columns::Columns;
use super::converter::Converter;
use super::encoding;
use crate::error::invalid;

/// Bytes that are read at once.
const CHUNK_BYTES: usize = 256 << 10;
/// Longest line; a longer one is rejected as a row.
pub(super) const LINE_BYTES: usize = 64 << 20;

/// The rows of a text in NDJSON.
pub(super) struct Lines<R> {
    source: R,
    columns: Columns,
    /// Whether all lines so far were comments or blank. Only these comments are no rows.
    is_on_top: bool,
    /// Whether the plan names an encoding; otherwise all of the text must be UTF-8.
    encoded: bool,
    /// Bytes that were read. Those from `at` to `whole` are whole lines that are checked, and not converted yet.
    pending: Vec<u8>,
    at: usize,
    whole: usize,
    /// Whether `pending` belongs to a line that is too long.
    too_long: bool,
    ended: bool,
    batch: Batch<'static>,
    /// Bytes before `pending`, and lines before `at`.
    offset: u64,
    lines: u64,
}

impl<R: Read> Lines<R> {
    pub(super) fn new(source: R, name: &str, table: &TableSchema) -> Self {
        Self {
            source,
            columns: Columns::new(name, table),
            is_on_top: table.files.rules.checks_files(),
            encoded: table.files.encoding.is_some(),
            pending: Vec::new(),
            too_long: false,
            ended: false,
            batch: Batch::new(table.columns.iter().map(|_| Kind::Text)),
            at: 0,
            whole: 0,
            offset: 0,
            lines: 0,
        }
    }

    /// Reads the next bytes, and checks the lines that end in them.
    fn read_lines(&mut self) -> io::Result<()> {
        self.offset += self.whole as u64;
        self.pending.drain(..self.whole);
        (self.at, self.whole) = (0, 0);
        let before = self.pending.len();
        let read = (&mut self.source).take(CHUNK_BYTES as u64).read_to_end(&mut self.pending)?;
        self.ended = read == 0;
        let line_end = memchr::memrchr(b'\n', &self.pending[before..]);
        let whole = match line_end {
            _ if self.ended => self.pending.len(),
            None if before > LINE_BYTES => last_character(&self.pending),
            None => return Ok(()),
            Some(at) => before + at + 1,
        };
        let lines = &self.pending[..whole];
        if !self.encoded
            && let Some(problem) = encoding::problem(lines, self.offset, self.lines + 1)
        {
            return Err(invalid(problem));
        }
        self.whole = whole;
        Ok(())
    }
}

impl<R: Read + Send> Converter for Lines<R> {
    fn next(&mut self, target: usize) -> io::Result<&mut Batch<'static>> {
        loop {
            let mut values = Vec::new();
            while self.at < self.whole {
                let rest = &self.pending[self.at..self.whole];
                let line = &rest[..memchr::memchr(b'\n', rest).map_or(rest.len(), |end| end + 1)];
                if !self.too_long {
                    self.is_on_top &= is_comment(line);
                    let row = if self.is_on_top { &[] } else { line };
                    if !put_line(&self.columns, (row, &mut values), target, &mut self.batch) {
                        return Ok(&mut self.batch);
                    }
                }
                self.too_long = line.last() != Some(&b'\n');
                self.lines += u64::from(!self.too_long);
                self.at += line.len();
            }
            if self.ended {
                return Ok(&mut self.batch);
            }
            self.read_lines()?;
        }
    }
}

/// Where the last character of a text starts, so that none is cut.
fn last_character(text: &[u8]) -> usize {
    // No character has more bytes.
    let start = text.len().saturating_sub(4);
    let last = text[start..].iter().rposition(|byte| byte & 0xc0 != 0x80);
    last.map_or(text.len(), |at| start + at)
}

/// The values of a line.
type Values<'l> = Vec<Option<Cow<'l, str>>>;

/// Appends a line to a batch that aims for `target`; returns whether it fits. The caller reuses `values`.
fn put_line<'l>(
    columns: &'l Columns,
    (line, values): (&'l [u8], &mut Values<'l>),
    target: usize,
    batch: &mut Batch<'_>,
) -> bool {
    let is_row = !line.trim_ascii().is_empty()
        && line.len() <= LINE_BYTES
        && read_values(columns, line, values).is_ok();
    let line = line.trim_ascii_end();
    let weight = match is_row {
        true => values
            .iter()
            .map(|value| Kind::Text.weight() + value.as_deref().map_or(0, str::len))
            .sum(),
        false => Batch::weight_of_skipped(line),
    };
    let fits = batch.fitting(target, [weight]) == 1;
    if fits && is_row {
        let columns = batch.values.iter_mut().zip(values);
        columns.for_each(|(column, value)| column.push(value.as_deref().map(str::as_bytes)));
        batch.count(1, weight);
    } else if fits {
        batch.skip(line);
    }
    fits
}

fn read_values<'l>(
    columns: &'l Columns,
    line: &'l [u8],
    values: &mut Values<'l>,
) -> serde_json::Result<()> {
    values.clear();
    for value in columns.values(line)? {
        let value = match value {
            Ok(value) if value.get() != "null" => value.get(),
            other => {
                values.push(other.err().and_then(Filler::text).map(Cow::Borrowed));
                continue;
            }
        };
        values.push(Some(match value.strip_prefix('"').and_then(|text| text.strip_suffix('"')) {
            Some(text) if text.contains('\\') => Cow::Owned(serde_json::from_str(value)?),
            Some(text) => Cow::Borrowed(text),
            // Numbers, truth values, and the JSON of lists and objects.
            None => Cow::Borrowed(value),
        }));
    }
    Ok(())
}

/// The keys of the objects among the first lines of a text.
pub(super) fn keys(text: &[u8]) -> impl Iterator<Item = String> {
    let object = |line| serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(line).ok();
    text.split(|byte| *byte == b'\n').filter_map(object).flat_map(BTreeMap::into_keys)
}

/// The columns that some object among the first lines of a file has.
pub(super) fn found(text: &[u8], name: &str, table: &TableSchema) -> BTreeSet<usize> {
    let columns = Columns::new(name, table);
    let objects = text.split(|byte| *byte == b'\n').filter_map(|line| columns.values(line).ok());
    objects
        .flat_map(|values| values.enumerate().filter(|(_, value)| value.is_ok()).map(|(at, _)| at))
        .collect()
}

fn is_comment(line: &[u8]) -> bool {
    matches!(line.trim_ascii_start(), [] | [b'#', ..] | [b'/', b'/', ..])
}

/// A text without the comments and blank lines at its start.
pub(super) fn behind_comments(text: &[u8]) -> &[u8] {
    let comments = text.split_inclusive(|byte| *byte == b'\n').take_while(|line| is_comment(line));
    &text[comments.map(<[u8]>::len).sum()..]
}

/// Whether a text is JSON: by the options, or else because it begins like an object or an array of them.
pub(super) fn is_json(text: &[u8], options: &FileOptions) -> bool {
    // A fence of Markdown is no header of CSV.
    let fence = text.starts_with(b"```").then(|| memchr::memchr(b'\n', text)).flatten();
    let text = behind_comments(&text[fence.unwrap_or(0)..]);
    let start = Vec::from_iter(text.iter().filter(|byte| !byte.is_ascii_whitespace()).take(3));
    let begins =
        matches!(start[..], [b'{', b'"' | b'}', ..] | [b'[', b'{' | b'[', ..] | [b'[', b']']);
    options.format.map_or(begins && !options.says_csv(), |format| format == Format::Ndjson)
}

/// Whether the first object of a text has one line to itself.
pub(super) fn begins_with_line(text: &[u8]) -> bool {
    let first = behind_comments(text).split(|byte| *byte == b'\n').next();
    first.is_some_and(|line| cortado_json::splitter::is_object(line.trim_ascii()))
}

#[cfg(test)]
mod tests;
