//! Finds rows and their lines in the text of a batch.

use cortado_formats::csv::{Dialect, REJECT_ROW_BYTES, Records, Scan, Scanner};
use cortado_formats::decode::Problem;
use cortado_formats::schema::TableSchema;

/// What is kept of the row that starts there.
pub(super) fn rejected_row(
    table: &TableSchema,
    text: &[u8],
    (start, problem): (usize, Problem),
) -> Vec<u8> {
    let dialect = table.files.dialect();
    if !(matches!(problem, Problem::Fields { .. }) && table.files.is_converted()) {
        return raw_row(text, start, &dialect).to_vec();
    }
    let row = Records::new(dialect, &text[start..], true)
        .next()
        .and_then(|fields| fields.into_iter().next());
    let mut row = row.unwrap_or_default().into_owned();
    row.truncate(REJECT_ROW_BYTES);
    row
}

pub(super) fn count_lines(bytes: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', bytes).count() as u64
}

/// The row that starts at `start`, without its line break and cut at the limit.
fn raw_row<'p>(payload: &'p [u8], start: usize, dialect: &Dialect) -> &'p [u8] {
    let next = match Scanner::default().record((payload, true), start, dialect, |_| ()) {
        Scan::Record(next) => Some(next),
        Scan::Malformed(_) => dialect.next_line(payload, start),
        Scan::TextEnd | Scan::Open => None,
    };
    let end = next.map_or(payload.len(), |next| next - 1);
    let row = &payload[start..end.min(start + REJECT_ROW_BYTES)];
    row.strip_suffix(b"\r").unwrap_or(row)
}
