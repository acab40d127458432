//! Reports on their way into another format.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_engine::{ColumnType, Type};

use crate::Error;

/// A report as CSV.
pub struct Report<'p> {
    /// The file.
    pub csv: &'p Path,
    /// Its bytes, if there is no such file.
    pub in_memory: Option<&'p [u8]>,
    /// The names and types of its columns.
    pub columns: Vec<(&'p str, ColumnType)>,
    /// Whether it tells null from the empty text, as results of SQL do.
    pub marks_nulls: bool,
}

/// Reads the rows of a report.
pub struct ReportRows<'r> {
    report: &'r Report<'r>,
    file: Box<dyn BufRead + Send + 'r>,
    rows: ResultRows,
}

impl<'p> Report<'p> {
    /// The header and the rows.
    ///
    /// # Errors
    /// If the file can't be opened.
    pub fn open(&self) -> Result<Box<dyn BufRead + Send + 'p>, Error> {
        Ok(match self.in_memory {
            Some(bytes) => Box::new(bytes),
            None => Box::new(BufReader::new(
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
        let mut rows = ReportRows { report: self, file: self.open()?, rows: ResultRows::default() };
        rows.read()?;
        Ok(rows)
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
        if self.marks_nulls {
            return row.get(column);
        }
        let (value, ty) = (row.get(column).unwrap_or_default(), self.columns[column].1);
        (!value.is_empty() || (ty.ty == Type::Text && !ty.nullable)).then_some(value)
    }

    /// An error about its content.
    pub fn unreadable(&self, what: impl std::fmt::Display) -> Error {
        Error::Incomplete(format!("{} is not the result of its plan: {what}", self.csv.display()))
    }
}

impl ReportRows<'_> {
    /// The next row; `None` after the last one.
    ///
    /// # Errors
    /// If the file can't be read, or ends within a row.
    pub fn read(&mut self) -> Result<Option<&ResultRow>, Error> {
        self.rows.read(&mut self.file).map_err(|error| self.report.unreadable(error))
    }
}
