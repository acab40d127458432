//! Reports on their way into another format.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_engine::{ColumnType, Type};

use crate::Error;

/// A report as CSV on disk.
pub(crate) struct Report<'p> {
    pub(crate) csv: &'p Path,
    pub(crate) columns: Vec<(&'p str, ColumnType)>,
    /// Whether it tells null from the empty text, as results of SQL do.
    pub(crate) marks_nulls: bool,
}

/// Reads the rows of a report.
pub(super) struct Rows<'r> {
    report: &'r Report<'r>,
    file: BufReader<File>,
    rows: ResultRows,
}

impl Report<'_> {
    /// Its rows after the header. A report is read several times: how its numbers are written depends on
    /// all of them.
    pub(super) fn rows(&self) -> Result<Rows<'_>, Error> {
        let file = File::open(self.csv).map_err(|source| Error::io("read", self.csv, source))?;
        let mut rows =
            Rows { report: self, file: BufReader::new(file), rows: ResultRows::default() };
        rows.next()?;
        Ok(rows)
    }

    /// The value of a column in a row; `None` if it is null.
    pub(super) fn value<'r>(&self, row: &'r ResultRow, column: usize) -> Option<&'r [u8]> {
        if self.marks_nulls {
            return row.get(column);
        }
        let (value, ty) = (row.get(column).unwrap_or_default(), self.columns[column].1);
        (!value.is_empty() || (ty.ty == Type::Text && !ty.nullable)).then_some(value)
    }

    /// An error about its content.
    pub(super) fn unreadable(&self, what: impl std::fmt::Display) -> Error {
        Error::Incomplete(format!("{} is not the result of its plan: {what}", self.csv.display()))
    }
}

impl Rows<'_> {
    /// The next row; `None` after the last one.
    pub(super) fn next(&mut self) -> Result<Option<&ResultRow>, Error> {
        self.rows.read(&mut self.file).map_err(|error| self.report.unreadable(error))
    }
}
