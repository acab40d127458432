//! Writes reports as JSON.

use std::io::Write;
use std::path::Path;

use cortado_engine::view::is_text_in_json;
use cortado_engine::{ResultValue, Type, instant};
use cortado_sdk::Error;
use serde_json::json;

use super::report::Report;
use super::row::Row;

/// Writes the rows of a report. A column of numbers is one of texts if any of them has more digits than a double
/// holds: most programs would round it unseen.
pub struct JsonRows<'r> {
    report: &'r Report<'r>,
    texts: Vec<bool>,
}

impl<'r> JsonRows<'r> {
    /// Reads a report once, to see how its columns are written.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn of(report: &'r Report<'r>) -> Result<Self, Error> {
        Ok(Self { report, texts: texts(report)? })
    }

    /// Writes each row as an object on a line (NDJSON). `to` names the destination in errors.
    ///
    /// # Errors
    /// If the report can't be read, or `out` fails.
    pub fn write_objects(&self, out: &mut dyn Write, to: &Path) -> Result<(), Error> {
        let keys = self.report.keys().into_iter().map(|name| format!("{}:", json!(name)));
        let (keys, mut rows) = (keys.collect::<Vec<_>>(), self.report.rows()?);
        let mut line = Vec::new();
        while let Some(row) = rows.next_row()? {
            self.fill(&mut line, row, &keys, ["{", "}\n"]);
            out.write_all(&line).map_err(|source| Error::io("write", to, source))?;
        }
        Ok(())
    }

    /// Writes the first rows as arrays, each on a new line, with commas between them.
    ///
    /// # Errors
    /// Like [`JsonRows::write_objects`].
    pub fn write_arrays(&self, most: u64, out: &mut dyn Write, to: &Path) -> Result<(), Error> {
        let (mut rows, mut line) = (self.report.rows()?, Vec::new());
        for at in 0..most {
            let Some(row) = rows.next_row()? else { break };
            self.fill(&mut line, row, &[], [if at == 0 { "\n[" } else { ",\n[" }, "]"]);
            out.write_all(&line).map_err(|source| Error::io("write", to, source))?;
        }
        Ok(())
    }

    /// Replaces `line` with the values of a row, each behind its key if there is one.
    fn fill(&self, line: &mut Vec<u8>, row: Row<'_>, keys: &[String], [open, close]: [&str; 2]) {
        let mut buffer = Vec::new();
        line.clear();
        line.extend_from_slice(open.as_bytes());
        for (at, is_text) in self.texts.iter().enumerate() {
            line.extend((at > 0).then_some(b','));
            line.extend_from_slice(keys.get(at).map_or(&[], String::as_bytes));
            match self.report.value_in(row, at) {
                None => line.extend_from_slice(b"null"),
                Some(value) if !is_text => value.write(line),
                Some(value) if self.report.columns[at].1.ty == Type::Timestamp => {
                    buffer.clear();
                    value.write(&mut buffer);
                    instant::to_rfc_3339(&mut buffer);
                    line.extend([b"\"", &buffer[..], b"\""].into_iter().flatten());
                }
                Some(value) => {
                    let text = String::from_utf8_lossy(value.text(&mut buffer));
                    serde_json::to_writer(&mut *line, &text).expect("a text serializes to memory");
                }
            }
        }
        line.extend_from_slice(close.as_bytes());
    }
}

/// For each column, whether its values are written as texts.
fn texts(report: &Report<'_>) -> Result<Vec<bool>, Error> {
    let types = || report.columns.iter().map(|(_, column)| column.ty);
    let mut texts = Vec::from_iter(types().map(|ty| is_text_in_json(ty, &[])));
    if types().all(|ty| ty.shown_scale().is_none()) {
        return Ok(texts);
    }
    let (mut rows, mut buffer) = (report.rows()?, Vec::new());
    while let Some(row) = rows.next_row()? {
        for (at, (is_text, ty)) in texts.iter_mut().zip(types()).enumerate() {
            let is_long = |value: ResultValue<'_>| is_text_in_json(ty, value.text(&mut buffer));
            *is_text = *is_text || row.value(at).is_some_and(is_long);
        }
    }
    Ok(texts)
}
