//! Finds a table below lines that are as wide as a header. Banks write the account, the period and balances there.

use std::borrow::Cow;

use cortado_engine::csv::{Dialect, Records};

use super::sample::{Sample, is_period};
use super::start::MOST_RECORDS;

/// Most lines of a preamble.
const MOST_LINES: usize = 50;
/// So many rows of several values are a table, and no preamble.
const TABLE_ROWS: usize = 3;

type Record<'t> = Vec<Cow<'t, [u8]>>;

/// A header below a preamble.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Found {
    /// The number of its names.
    pub(super) fields: usize,
    /// The lines above it.
    pub(super) lines: u64,
    /// Whether some of these may be rows.
    pub(super) has_rows: bool,
}

/// The widest header with several rows, or else with one; unless the lines above it are a table.
pub(super) fn find(dialect: Dialect, sample: &Sample) -> Option<Found> {
    let lines = sample.text.split_inclusive(|byte| *byte == b'\n').take(MOST_LINES + MOST_RECORDS);
    let records = Vec::from_iter(
        lines.map(|line| Records::new(dialect, line, true).next().unwrap_or_default()),
    );
    let headers =
        (0..records.len().min(MOST_LINES + 1)).filter(|at| rows_below(&records[*at..]) > 0);
    let rank = |at: &usize| {
        let fields = reach(&records[*at]);
        (fields > 2 && rows_below(&records[*at..]) > 1, fields)
    };
    let at = headers.rev().max_by_key(rank)?;
    let (above, fields) = (&records[..at], reach(&records[at]));
    let is_set_off = above.last().is_some_and(|record| reach(record) == 0);
    let is_unlike = |record: &Record<'_>| {
        record.len().abs_diff(records[at].len()) > 1
            || reach(record) == 0
            || record.iter().any(|field| has_key(field))
    };
    let is_row = |record: &Record<'_>| {
        record.iter().any(|field| is_value(field)) && !record.iter().any(|field| has_key(field))
    };
    let is_table = |rows: &[Record<'_>]| {
        rows.iter().all(|row| is_row(row) && reach(row) > 2 && row.len() == rows[0].len())
    };
    let has_header = above.iter().any(|record| is_header(record) && reach(record) + 1 >= fields);
    let is_apart = is_set_off || above.iter().all(is_unlike) && !has_header;
    let has_text = above.iter().any(|record| reach(record) > 0);
    (has_text && is_apart && !above.windows(TABLE_ROWS).any(is_table)).then(|| Found {
        fields,
        lines: at as u64,
        has_rows: above.iter().any(is_row),
    })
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
