//! Writes reports as JSON.

use std::io::Write;
use std::path::Path;

use cortado_engine::Type;
use cortado_engine::csv::ResultRow;
use serde_json::json;

use crate::Error;
use crate::report::Report;

/// Most digits that every program keeps of a number: those that a double holds.
const SAFE_DIGITS: usize = 15;

/// How the values of a column are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// As they are in the CSV.
    Literal,
    /// The same, unless a number has too many digits.
    Exact,
    Text,
}

/// Writes the rows of a report. A column of numbers is one of texts if any of them has more digits than a double
/// holds: most programs would round it unseen.
pub struct JsonRows<'r> {
    report: &'r Report<'r>,
    styles: Vec<Style>,
}

impl<'r> JsonRows<'r> {
    /// Reads a report once, to see how its columns are written.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn of(report: &'r Report<'r>) -> Result<Self, Error> {
        Ok(Self { report, styles: styles(report)? })
    }

    /// Writes each row as an object on a line (NDJSON). `to` names the destination in errors.
    ///
    /// # Errors
    /// If the report can't be read, or `out` fails.
    pub fn write_objects(&self, out: &mut dyn Write, to: &Path) -> Result<(), Error> {
        let keys = self.report.keys().into_iter().map(|name| format!("{}:", json!(name)));
        let (keys, mut rows) = (keys.collect::<Vec<_>>(), self.report.rows()?);
        let mut line = Vec::new();
        while let Some(row) = rows.read()? {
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
            let Some(row) = rows.read()? else { break };
            self.fill(&mut line, row, &[], [if at == 0 { "\n[" } else { ",\n[" }, "]"]);
            out.write_all(&line).map_err(|source| Error::io("write", to, source))?;
        }
        Ok(())
    }

    /// Replaces `line` with the values of a row, each behind its key if there is one.
    fn fill(&self, line: &mut Vec<u8>, row: &ResultRow, keys: &[String], [open, close]: [&str; 2]) {
        line.clear();
        line.extend_from_slice(open.as_bytes());
        for (at, style) in self.styles.iter().enumerate() {
            line.extend((at > 0).then_some(b','));
            line.extend_from_slice(keys.get(at).map_or(&[], String::as_bytes));
            match self.report.value(row, at) {
                None => line.extend_from_slice(b"null"),
                Some(value) if *style != Style::Text => line.extend_from_slice(value),
                Some(value) => serde_json::to_writer(&mut *line, &String::from_utf8_lossy(value))
                    .expect("a text serializes to memory"),
            }
        }
        line.extend_from_slice(close.as_bytes());
    }
}

fn styles(report: &Report<'_>) -> Result<Vec<Style>, Error> {
    let style = |ty: Type| match ty {
        Type::Int | Type::Decimal(_) => Style::Exact,
        Type::Float | Type::Bool => Style::Literal,
        Type::Text
        | Type::Uuid
        | Type::Date
        | Type::Timestamp
        | Type::Time
        | Type::YearMonth
        | Type::YearHalf => Style::Text,
    };
    let mut styles: Vec<_> = report.columns.iter().map(|(_, column)| style(column.ty)).collect();
    let mut rows = report.rows()?;
    while let Some(row) = rows.read()? {
        for (style, value) in styles.iter_mut().zip(row.fields().map(Option::unwrap_or_default)) {
            if *style == Style::Exact && value.len() > SAFE_DIGITS && digits(value) > SAFE_DIGITS {
                *style = Style::Text;
            }
        }
    }
    Ok(styles)
}

/// Digits of a number without zeros in front.
fn digits(number: &[u8]) -> usize {
    let digits = number.iter().filter(|byte| byte.is_ascii_digit());
    digits.skip_while(|byte| **byte == b'0').count()
}
