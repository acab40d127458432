//! Reports on their way into another format.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::sync::Arc;

use cortado_engine::csv::ResultRow;
use cortado_engine::{ColumnType, ResultValue, Type, TypedRows};
use cortado_sdk::Error;

use super::csv;
use super::row::{Cursor, Row};

/// A report as CSV, or as typed columns.
pub struct Report<'p> {
    /// The file.
    pub csv: &'p Path,
    /// Its bytes, if there is no such file.
    pub in_memory: Option<&'p [u8]>,
    /// Its rows, if there are no such bytes either.
    pub typed: Option<&'p Arc<TypedRows>>,
    /// The names and types of its columns.
    pub columns: Vec<(&'p str, ColumnType)>,
    /// Whether it tells null from the empty text, as results of SQL do.
    pub marks_nulls: bool,
}

/// Reads the rows of a report.
pub struct ReportRows<'r> {
    report: &'r Report<'r>,
    cursor: Cursor<'r>,
}

impl<'p> Report<'p> {
    /// The header and the rows as CSV.
    ///
    /// # Errors
    /// If the file can't be opened.
    pub fn open(&self) -> Result<Box<dyn BufRead + Send + 'p>, Error> {
        Ok(match (self.typed, self.in_memory) {
            (Some(rows), _) => {
                let names = self.columns.iter().map(|(name, _)| *name);
                Box::new(io::Cursor::new(csv::of_typed(names, rows)))
            }
            (None, Some(bytes)) => Box::new(bytes),
            (None, None) => Box::new(BufReader::new(
                File::open(self.csv).map_err(|source| Error::io("read", self.csv, source))?,
            )),
        })
    }

    /// Its rows after the header. A report is read several times: how its numbers are written depends on
    /// all of them.
    ///
    /// # Errors
    /// If the file can't be read.
    pub fn rows(&self) -> Result<ReportRows<'_>, Error> {
        let cursor = match self.typed {
            Some(rows) => Cursor::of_typed(rows),
            None => Cursor::of_file(self.open()?).map_err(|error| self.unreadable(error))?,
        };
        Ok(ReportRows { report: self, cursor })
    }

    /// A name of its own for each column, for formats whose readers would drop one: a second `id` is `id_1`.
    #[must_use]
    pub fn keys(&self) -> Vec<String> {
        let names = self.columns.iter().map(|(name, _)| (*name).to_owned());
        let (mut taken, mut seen) = (names.clone().collect::<BTreeSet<_>>(), BTreeSet::new());
        let key = |name: String| {
            if seen.insert(name.clone()) {
                return name;
            }
            let mut numbered = (1..=self.columns.len()).map(|number| format!("{name}_{number}"));
            numbered.find(|key| taken.insert(key.clone())).unwrap_or(name)
        };
        names.map(key).collect()
    }

    /// The value of a column in a row; `None` if it is null.
    #[must_use]
    pub fn value<'r>(&self, row: &'r ResultRow, column: usize) -> Option<&'r [u8]> {
        let value = row.get(column);
        if self.marks_nulls { value } else { self.unmarked(value.unwrap_or_default(), column) }
    }

    /// The same in a row of any form.
    #[inline]
    pub(crate) fn value_in<'r>(&self, row: Row<'r>, column: usize) -> Option<ResultValue<'r>> {
        match row.value(column) {
            value if self.marks_nulls => value,
            Some(ResultValue::Spelled(text)) => {
                self.unmarked(text, column).map(ResultValue::Spelled)
            }
            None => self.unmarked(&[], column).map(ResultValue::Spelled),
            typed => typed,
        }
    }

    fn unmarked<'r>(&self, text: &'r [u8], column: usize) -> Option<&'r [u8]> {
        let ty = self.columns[column].1;
        (!text.is_empty() || (ty.ty == Type::Text && !ty.nullable)).then_some(text)
    }

    /// An error about its content.
    pub fn unreadable(&self, what: impl std::fmt::Display) -> Error {
        Error::incomplete(format!("{} is not the result of its plan: {what}", self.csv.display()))
    }
}

impl ReportRows<'_> {
    /// The next row; `None` after the last one.
    ///
    /// # Errors
    /// If the file can't be read, or ends within a row.
    pub fn read(&mut self) -> Result<Option<&ResultRow>, Error> {
        self.cursor.next_texts().map_err(|error| self.report.unreadable(error))
    }

    pub(crate) fn next_row(&mut self) -> Result<Option<Row<'_>>, Error> {
        self.cursor.next_row().map_err(|error| self.report.unreadable(error))
    }
}
