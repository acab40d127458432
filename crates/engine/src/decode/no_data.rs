//! Finds the records that are no data: a header that stands there again, as in files that were joined, and rows of
//! delimiters only, as spreadsheets save them.

use super::problem::Problem;
use crate::batch::{Span, Texts};
use crate::csv::{Dialect, ROW_END, Records};
use crate::plan::{Layout, TableSchema};
use crate::types::Type;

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
        let Some(last) = spans.last() else { return Vec::new() };
        let text = |span: Span| Texts { payload: self.payload, side }.get(span).trim_ascii();
        let name = self.layout.wanted.last().map_or("", |(field, _)| &self.layout.header[*field]);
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
        let rows = (0..starts.len()).filter(may_be);
        rows.filter_map(|row| Some((row as u32, self.why(starts[row])?))).collect()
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
        // The header of a joined file may bring its byte-order mark along.
        let line = |rest: &'a [u8]| &rest[..self.dialect.next_line(rest, 0).unwrap_or(rest.len())];
        let rest = rest.strip_prefix("\u{feff}".as_bytes()).map_or(rest, line);
        let record = Records::new(self.dialect, rest, true).next()?;
        let values = filled(record.iter().map(|field| field.trim_ascii()));
        if values.is_empty() {
            // In a file of one column this is a row with a null.
            return (self.layout.fields > 1).then_some(Problem::NoValues);
        }
        let names = self.layout.header.iter().filter(|name| *name != ROW_END).map(String::as_bytes);
        (self.table.files.has_header() && values == filled(names)).then_some(Problem::Header)
    }
}

/// The fields without the empty ones at the end.
fn filled<'f>(fields: impl Iterator<Item = &'f [u8]>) -> Vec<&'f [u8]> {
    let mut fields: Vec<_> = fields.collect();
    fields.truncate(fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1));
    fields
}
