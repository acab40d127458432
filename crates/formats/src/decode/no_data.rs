//! Finds the records that are no data: a header that stands there again, as in files that were joined, and rows of
//! delimiters only, as spreadsheets save them.

use cortado_types::Type;
use cortado_types::batch::{Span, Texts};

use super::problem::Problem;
use crate::csv::{Dialect, ROW_END, Records};
use crate::schema::{Layout, TableSchema};

/// The byte-order mark.
const BOM: &[u8] = "\u{feff}".as_bytes();

/// Tells which records of a batch are no data.
pub(super) struct NoData<'a> {
    table: &'a TableSchema,
    layout: &'a Layout,
    dialect: Dialect,
    payload: &'a [u8],
}

impl<'a> NoData<'a> {
    /// `None` if every record of the table counts.
    pub(super) fn of(
        table: &'a TableSchema,
        layout: &'a Layout,
        payload: &'a [u8],
    ) -> Option<Self> {
        let (files, dialect) = (&table.files, table.files.dialect());
        files.checks_csv().then_some(Self { table, layout, dialect, payload })
    }

    /// Finds them among the rows that could pass for data; returns their numbers. The needed fields rule nearly
    /// all rows out.
    pub(super) fn among(
        &self,
        starts: &[u32],
        spans: &[Vec<Span>],
        side: &[u8],
    ) -> Vec<(u32, Problem)> {
        let text = |span: Span| Texts { payload: self.payload, side }.get(span).trim_ascii();
        let name = self.layout.wanted.last().map_or("", |(field, _)| &self.layout.header[*field]);
        let with_reason = |row: usize| Some((row as u32, self.why(starts[row])?));
        if self.table.files.is_discovered() {
            // The rows of a table must not depend on which of its columns are needed.
            let first = self.layout.header.first().and_then(|name| name.bytes().next());
            let begins = |row: &usize| {
                let byte = self.payload.get(starts[*row] as usize).copied();
                byte == first || byte.is_some_and(|byte| !byte.is_ascii_alphanumeric())
            };
            let ends = |row: &usize| {
                let is_name =
                    |value: &[u8]| name.as_bytes().starts_with(value) || value.starts_with(BOM);
                spans.last().is_none_or(|last| is_name(text(last[*row])))
            };
            return (0..starts.len()).filter(begins).filter(ends).filter_map(with_reason).collect();
        }
        let Some(last) = spans.last() else { return Vec::new() };
        // A column that takes neither its name nor a null rejects these records anyway.
        let rejects = |(field, column): &(usize, usize)| {
            let (name, column) = (&self.layout.header[*field], &self.table.columns[*column]);
            column.ty.ty != Type::Text
                && !column.ty.nullable
                && column.ty.ty != Type::Bool
                && name.contains(char::is_alphabetic)
        };
        if self.layout.wanted.iter().any(rejects) {
            return Vec::new();
        }
        let may_be = |row: &usize| match text(last[*row]) {
            [] => spans.iter().all(|spans| text(spans[*row]).is_empty()),
            text => text.ends_with(name.as_bytes()),
        };
        (0..starts.len()).filter(may_be).filter_map(with_reason).collect()
    }

    /// Changes the reasons of the rejected records that are no data.
    pub(super) fn excuse(&self, problems: &mut [(u32, Problem)]) {
        for (start, problem) in problems {
            if matches!(problem, Problem::Fields { .. } | Problem::Value { .. }) {
                *problem = self.why(*start).unwrap_or(*problem);
            }
        }
    }

    /// Why the record that starts there is no data, if it is none.
    fn why(&self, start: u32) -> Option<Problem> {
        let rest = &self.payload[start as usize..];
        if matches!(rest, [b'\n', ..] | [b'\r', b'\n', ..]) {
            return None;
        }
        // The header of a joined file may bring its byte-order mark along.
        let line = |rest: &'a [u8]| &rest[..self.dialect.next_line(rest, 0).unwrap_or(rest.len())];
        let rest = rest.strip_prefix(BOM).map_or(rest, line);
        let record = Records::new(self.dialect, rest, true).next()?;
        let values = filled(record.iter().map(|field| field.trim_ascii()));
        if values.is_empty() {
            // In a file of one column this is a row with a null.
            return (self.layout.fields > 1).then_some(Problem::NoValues);
        }
        let names = self.layout.header.iter().filter(|name| *name != ROW_END).map(String::as_bytes);
        let is_header = match self.table.files.is_discovered() {
            true => names
                .enumerate()
                .all(|(at, name)| gives(values.get(at).unwrap_or(&&[][..]), name, at)),
            false => values == filled(names),
        };
        (self.table.files.has_header() && is_header).then_some(Problem::Header)
    }
}

/// Whether a discovered column gets its name from this field of a header.
fn gives(field: &[u8], name: &[u8], at: usize) -> bool {
    let numbered = match field {
        [] => name.strip_prefix(format!("column{at}").as_bytes()),
        field => name.strip_prefix(field),
    };
    match numbered {
        Some([b'_', number @ ..]) => !number.is_empty() && number.iter().all(u8::is_ascii_digit),
        rest => rest == Some(&[]),
    }
}

/// The fields without the empty ones at the end.
fn filled<'f>(fields: impl Iterator<Item = &'f [u8]>) -> Vec<&'f [u8]> {
    let mut fields: Vec<_> = fields.collect();
    fields.truncate(fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1));
    fields
}
