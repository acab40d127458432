//! Finds a table below lines that are as wide as a header. Banks write the account, the period and balances there.

use std::borrow::Cow;

use cortado_engine::csv::{Dialect, Records};

use super::sample::{GAPS, Sample, is_period};
use super::start::MOST_RECORDS;

/// Most lines of a preamble.
const MOST_LINES: usize = 50;
/// So many lines of several values are a table, and no preamble.
const TABLE_ROWS: usize = 4;

type Record<'t> = Vec<Cow<'t, [u8]>>;

/// A header below a preamble.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Found {
    /// The number of its names.
    pub(super) fields: usize,
    /// The lines above it.
    pub(super) lines: u64,
    pub(super) above: Above,
}

/// What stands above a header.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Above {
    /// It may well be the table that is meant.
    Table,
    /// It is unlike the table below, but has lines that may be rows.
    Values,
    /// Only titles and keys.
    Keys,
}

/// The widest header with several rows, or else with one; unless it is a row of the table that the file begins with.
pub(super) fn find(dialect: Dialect, sample: &Sample) -> Option<Found> {
    let records = by_lines(dialect, sample);
    let is_last =
        |at: usize| sample.whole && records[at + 1..].iter().all(|record| reach(record) == 0);
    let headers = (0..records.len().min(MOST_LINES + 1))
        .filter(|at| rows_below(&records[*at..]) > 0 || is_header(&records[*at]) && is_last(*at));
    let rank = |at: &usize| {
        let fields = reach(&records[*at]);
        (fields > 2 && rows_below(&records[*at..]) > 1, fields)
    };
    let at = headers.rev().max_by_key(rank)?;
    let (above, header, rows) = (&records[..at], &records[at], rows_below(&records[at..]));
    let (fields, is_set_off) = (reach(header), above.last().is_some_and(|last| reach(last) == 0));
    let is_about =
        |record: &Record<'_>| reach(record) <= 1 || record.iter().any(|field| has_key(field));
    let is_unlike = |record: &Record<'_>| {
        is_about(record)
            || record.len().abs_diff(header.len()) > usize::from(!is_set_off)
            || is_set_off && reach(record) + 1 < fields
    };
    let is_table = |rows: &[Record<'_>]| {
        let filled = |row: &Record<'_>| row.iter().filter(|field| !field.is_empty()).count();
        rows.iter().all(|row| !is_about(row) && filled(row) > 2 && row.len() == rows[0].len())
    };
    let has_table = above.windows(TABLE_ROWS).any(is_table)
        || (0..at).any(|from| rows_below(&above[from..]) > rows);
    let first = above.iter().find(|record| reach(record) > 0)?;
    let above = match above {
        _ if above.iter().all(is_about) && (rows > 0 || is_set_off) => Above::Keys,
        _ if rows == 0 => return None,
        // Such as `Account,7788` above a wide table.
        _ if fields > 3
            && !is_header(first)
            && above.iter().all(|record| is_about(record) || reach(record) == 2) =>
        {
            Above::Keys
        }
        _ if above.iter().all(is_unlike) && !has_table => Above::Values,
        // Lines such as `Project,7001` are as wide as a table of two columns. A single row of words may lack its numbers.
        _ if rows > 1 && !is_header(first) && has_words_above(header, &records[at + 1]) => {
            Above::Table
        }
        _ if reach(first) == fields || first.len() == header.len() && reach(first) > fields => {
            return None;
        }
        _ => Above::Table,
    };
    Some(Found { fields, lines: at as u64, above })
}

/// Whether a header has a word above each value of a row, and none that stands for a missing value.
fn has_words_above(header: &Record<'_>, row: &Record<'_>) -> bool {
    let is_gap =
        |name: &[u8]| GAPS.iter().any(|gap| gap.as_bytes().eq_ignore_ascii_case(name.trim_ascii()));
    row.iter().zip(header).filter(|(value, _)| is_value(value)).all(|(_, name)| !is_gap(name))
}

/// For each of the first lines the record that begins on it, or else none with fields.
fn by_lines(dialect: Dialect, sample: &Sample) -> Vec<Record<'_>> {
    let (mut records, mut all) = (Records::new(dialect, &sample.text, sample.whole), Vec::new());
    let line_feeds = |text: &[u8]| memchr::memchr_iter(b'\n', text).count();
    while let (start, true) = (records.position(), all.len() < MOST_LINES + MOST_RECORDS)
        && let Some(record) = records.next()
    {
        let text = &sample.text[start..records.position()];
        let lines = line_feeds(text) + usize::from(!text.ends_with(b"\n"));
        let within: usize = record.iter().map(|field| line_feeds(field)).sum();
        let end = all.len() + lines;
        all.resize(end.saturating_sub(within + 1), Vec::new());
        all.push(record);
        all.resize(end, Vec::new());
    }
    all
}

/// The number of fields up to the last one that is not empty.
fn reach(record: &Record<'_>) -> usize {
    record.iter().rposition(|field| !field.trim_ascii().is_empty()).map_or(0, |last| last + 1)
}

/// Whether a field is like `Account:` or `Account: 7788`.
fn has_key(field: &[u8]) -> bool {
    field.trim_ascii_end().ends_with(b":") || memchr::memmem::find(field, b": ").is_some()
}

fn is_value(field: &[u8]) -> bool {
    field.iter().any(u8::is_ascii_digit)
        && field.iter().filter(|byte| byte.is_ascii_alphabetic()).count() <= 2
}

/// Whether a record has only names. The first one may be missing.
fn is_header(record: &Record<'_>) -> bool {
    let names = &record[..reach(record)];
    let is_name = |(at, field): (usize, &Cow<'_, [u8]>)| match field.trim_ascii() {
        [] => at == 0,
        name => {
            !has_key(name)
                && (name.iter().any(|byte| byte.is_ascii_alphabetic() || *byte > 0x7f)
                    && !name[0].is_ascii_digit()
                    || is_period(name))
        }
    };
    names.len() > 1 && names.iter().enumerate().all(is_name)
}

/// If the first record is a header: how many rows with numbers or dates follow it directly.
fn rows_below(records: &[Record<'_>]) -> usize {
    let Some((header, below)) = records.split_first().filter(|(first, _)| is_header(first)) else {
        return 0;
    };
    let is_row = |record: &&Record<'_>| {
        let mut pairs = record.iter().zip(header);
        record.len().abs_diff(header.len()) <= 1
            && pairs.any(|(value, name)| is_value(value) && !is_value(name))
    };
    below.iter().skip_while(|record| reach(record) == 0).take_while(is_row).count()
}
