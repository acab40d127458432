//! What stands before the first record of a file: lines to skip, comments, the header.

use cortado_engine::{Filler, TableSchema};
use std::borrow::Cow;
use std::sync::Arc;

use cortado_engine::csv::{HeaderRead, ROW_END, Records, read_header};
use cortado_protocol::limits::RECORD_BYTES;

use crate::error::Unreadable;
use crate::names;
use crate::text::line_feeds;

/// Number of records that show whether the rows of a file end like its header.
const FIRST_RECORDS: usize = 15;

/// The columns of a file, and where its records begin.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Prologue {
    /// The names of the columns; none for a file without a record.
    fields: Vec<String>,
    /// Bytes before the first record.
    pub(super) bytes: usize,
    /// Line breaks in those bytes.
    pub(super) lines: u64,
}

/// Reads what stands before the first record from the first bytes of a text; `None` if more bytes are
/// needed. A text that was converted has the columns of the plan and no header.
///
/// # Errors
/// If no text that begins like this can be read; the message is about the file.
pub(super) fn read(
    (buffer, eof): (&[u8], bool),
    name: &str,
    table: &TableSchema,
) -> Result<Option<Prologue>, Unreadable> {
    let options = &table.files;
    if options.is_converted() {
        let columns = table.columns.iter().map(|column| column.name.clone());
        let fields = columns.chain([ROW_END.to_owned()]).collect();
        return Ok(Some(Prologue { fields, bytes: 0, lines: 0 }));
    }
    let (mut skipped, lines) = (0, options.skip.unwrap_or(0));
    for _ in 0..lines {
        match memchr::memchr(b'\n', &buffer[skipped..]) {
            Some(offset) => skipped += offset + 1,
            None if eof => skipped = buffer.len(),
            None if buffer.len() > RECORD_BYTES => {
                return Err(Unreadable(format!(
                    "the {lines} lines to skip have more than {RECORD_BYTES} bytes"
                )));
            }
            None => return Ok(None),
        }
    }
    let rest = &buffer[skipped..];
    let read = read_header(&options.dialect(), rest, eof)
        .map_err(|error| Unreadable(error.to_string()))?;
    let HeaderRead::Header { fields, bytes, .. } = read else { return Ok(None) };
    let (fields, bytes) = if options.has_header() {
        (fields, skipped + bytes)
    } else if table.files.is_discovered() {
        ((0..fields.len()).map(names::of_position).collect(), skipped)
    } else {
        (of_plan(name, table, fields.len())?, skipped)
    };
    Ok(Some(Prologue { fields, bytes, lines: line_feeds(&buffer[..bytes]) }))
}

impl Prologue {
    /// The header, with as many fields as the first rows if only empty ones at the end make the difference. Most of
    /// these rows must agree: a single one with a field more may have a delimiter in a value.
    pub(super) fn header(
        self,
        (sample, whole): (&[u8], bool),
        table: &TableSchema,
    ) -> Arc<[String]> {
        let (mut header, options) = (self.fields, &table.files);
        if !options.checks_csv() || header.is_empty() {
            return header.into();
        }
        let records =
            Records::new(options.dialect(), sample.get(self.bytes..).unwrap_or_default(), whole);
        let filled = |record: &[Cow<'_, [u8]>]| {
            record.iter().rposition(|field| !field.is_empty()).map(|last| last + 1)
        };
        let sizes = records.filter_map(|record| Some((record.len(), filled(&record)?)));
        let sizes: Vec<_> = sizes.take(FIRST_RECORDS).collect();
        let named = header.iter().rposition(|name| !name.is_empty()).map_or(1, |last| last + 1);
        let is_usual = |fields: &usize| {
            let fit = sizes.iter().filter(|(all, filled)| all == fields && *filled <= header.len());
            *fields >= named && 2 * fit.count() > sizes.len()
        };
        if let Some(fields) = sizes.iter().map(|(fields, _)| *fields).find(is_usual) {
            header.resize(fields, ROW_END.to_owned());
        }
        // While the columns are being found, the headers of all files are completed together.
        if options.discovered.as_ref().is_some_and(|columns| !columns.is_empty()) {
            names::complete(&mut header, &options.renamed);
        }
        header.into()
    }
}

/// The names of `count` columns without a header: the plan's columns, in the plan's order. Those that
/// follow have no name that a plan could use. A file that is too narrow for all lacks those that its folders name.
fn of_plan(path: &str, table: &TableSchema, count: usize) -> Result<Vec<String>, Unreadable> {
    if count == 0 {
        return Ok(Vec::new());
    }
    let is_own =
        |column: &&_| count >= table.columns.len() || table.filler(path, column) == Filler::Absent;
    let columns: Vec<_> = table.columns.iter().filter(is_own).collect();
    if count < columns.len() {
        return Err(Unreadable(format!(
            "the first record has {count} columns, and the plan has {}: with header = false they are \
             the file's first columns, in the same order",
            columns.len()
        )));
    }
    let named = columns.iter().map(|column| column.name.clone());
    let others = (columns.len()..count).map(|at| format!("(column {})", at + 1));
    Ok(named.chain(others).collect())
}
