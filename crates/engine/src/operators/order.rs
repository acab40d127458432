//! Order, limit and CSV: the rows of a query become its result file.

use super::relation::Relation;
use crate::error::FinalError;
use crate::plan::Query;
use crate::report::Report;
use crate::rows::Rows;
use crate::spill::{Merge, Sorter, Space, Writer};

/// The lines of these rows, with the keys that order them. It sorts the rows in parts that fit in memory.
pub(crate) fn lines(
    query: &Query,
    input: Relation,
    space: &Space<'_>,
) -> Result<Merge, FinalError> {
    let (mut scan, mut parts, mut field) = (input.scan(), Sorter::default(), Vec::new());
    loop {
        let rows = scan.rows(space)?;
        let places = rows.sorted(&query.order).into_iter().take(query.most_rows());
        let order = rows.total_order(&query.order);
        parts.push_sorted(space, places, |row, key, line| {
            rows.put_sort_key(&order, row, key);
            write_line(query, &rows, row, &mut field, line);
        })?;
        if scan.is_over() {
            return parts.finish(space);
        }
    }
}

/// The file with the header and the first lines.
pub(crate) fn report(
    query: &Query,
    mut lines: Merge,
    space: &Space<'_>,
) -> Result<Report, FinalError> {
    let (mut file, mut count) = (Writer::default(), 0);
    for (at, (name, _)) in query.select.iter().enumerate() {
        write_field(name.as_bytes(), query.select.len() == 1, at, &mut file.buffer);
    }
    file.buffer.push(b'\n');
    while let Some((_, line)) = lines.peek().filter(|_| count < query.most_rows()) {
        file.buffer.extend_from_slice(line);
        file.wrote(space)?;
        count += 1;
        lines.advance()?;
    }
    Ok(Report { name: query.output.clone(), content: file.finish(space)?, rows: count as u64 })
}

/// Appends the line of a row. `field` is a buffer that the caller reuses.
#[inline]
fn write_line(query: &Query, rows: &Rows, row: usize, field: &mut Vec<u8>, out: &mut Vec<u8>) {
    let alone = query.select.len() == 1;
    for (at, (_, column)) in query.select.iter().enumerate() {
        if alone || query.columns[*column].1.ty.is_text() {
            field.clear();
            rows.write(*column, row, field);
            write_field(field, alone, at, out);
        } else {
            // Only texts have bytes that need quotes.
            out.extend((at > 0).then_some(b','));
            rows.write(*column, row, out);
        }
    }
    out.push(b'\n');
}

/// Quotes a field only where necessary: with separators, quotes, line breaks, and an empty field
/// that would be the only one of its line.
fn write_field(field: &[u8], alone: bool, at: usize, out: &mut Vec<u8>) {
    if at > 0 {
        out.push(b',');
    }
    let special = |b: &u8| matches!(b, b',' | b'"' | b'\n' | b'\r');
    let quoted = field.iter().any(special) || (alone && field.is_empty());
    if !quoted {
        out.extend_from_slice(field);
        return;
    }
    out.push(b'"');
    for byte in field {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}
