//! The rows of a result.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Write};
use std::path::Path;
use std::sync::Arc;

use cortado_engine::csv::ResultRow;
use cortado_engine::{Chunk, ColumnType, Receipt, ResultChunks, Type, TypedRows};
use cortado_protocol::JobId;
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use super::csv;
use super::csv::{Csv, write_row};
use super::report::Report;
use super::row::{Cursor, Row};
use super::temporary;
use super::temporary::Charge;
use crate::port::Port;

/// Rows with named and typed columns. Those of a job are kept as the CSV that its receipt names, in which an empty field
/// is null and `""` is the empty text.
#[derive(Debug)]
pub struct Rows {
    /// The names and types of the columns.
    pub columns: Vec<(String, Type)>,
    /// The number of rows.
    pub count: u64,
    /// The job that has computed them, if a cluster has it.
    pub job: Option<JobId>,
    /// The receipt, if a job has computed them.
    pub receipt: Option<Box<Receipt>>,
    /// By their places, the digits that tables declare for its decimals.
    pub digits: BTreeMap<usize, u8>,
    pub(crate) content: Content,
}

/// All of [`Rows`] but the rows.
#[derive(Serialize, Deserialize)]
pub(crate) struct RowsHead {
    columns: Vec<(String, Type)>,
    count: u64,
    job: Option<JobId>,
    receipt: Option<Box<Receipt>>,
    digits: BTreeMap<usize, u8>,
}

impl RowsHead {
    pub(crate) fn with(self, csv: Csv) -> Rows {
        let Self { columns, count, job, receipt, digits } = self;
        Rows { columns, count, job, receipt, digits, content: Content::Csv(csv) }
    }
}

#[derive(Debug)]
pub(crate) enum Content {
    /// The few rows of a look-up, as its operators have made them.
    Typed(Arc<TypedRows>),
    Csv(Csv),
}

/// The name of a type in `CAST` and in `--types`.
#[must_use]
pub fn type_name(ty: Type) -> String {
    format!("{ty:#}")
}

impl Rows {
    /// Rows without a job, a receipt or declared digits.
    pub(crate) fn new(columns: Vec<(String, Type)>, count: u64, content: Content) -> Self {
        Self { columns, count, job: None, receipt: None, digits: BTreeMap::new(), content }
    }

    pub(crate) fn head(&self) -> RowsHead {
        let (columns, receipt, digits) =
            (self.columns.clone(), self.receipt.clone(), self.digits.clone());
        RowsHead { columns, count: self.count, job: self.job, receipt, digits }
    }

    /// Rows that no job has computed. Many go to a file in `folder`.
    ///
    /// # Errors
    /// If the file can't be written.
    pub fn of(
        folder: &Path,
        columns: &[(&str, Type)],
        rows: impl IntoIterator<Item = Vec<Option<String>>>,
    ) -> Result<Self, Error> {
        let (mut text, mut count) = (Vec::new(), 0);
        let header = columns.iter().map(|(name, _)| Some((*name).to_owned())).collect();
        for row in std::iter::once(header).chain(rows.into_iter().inspect(|_| count += 1)) {
            write_row(row, &mut text);
        }
        let columns = columns.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect();
        Ok(Self::new(columns, count, Content::Csv(Csv::of(&text, folder, None)?)))
    }

    /// The rows of a look-up. Many go to a file in `folder`, within the share of a port.
    pub(crate) fn of_typed(
        columns: Vec<(String, Type)>,
        rows: TypedRows,
        (folder, port): (&Path, Option<&dyn Port>),
    ) -> Result<Self, Error> {
        let count = rows.rows() as u64;
        let content = if rows.bytes() as u64 <= Csv::MEMORY_BYTES {
            Content::Typed(Arc::new(rows))
        } else {
            let text = csv::of_typed(columns.iter().map(|(name, _)| &**name), &rows);
            Content::Csv(Csv::of(&text, folder, port)?)
        };
        Ok(Self::new(columns, count, content))
    }

    /// About how many bytes they take, if they are in memory.
    #[must_use]
    pub fn bytes_in_memory(&self) -> Option<usize> {
        match &self.content {
            Content::Typed(rows) => Some(rows.bytes()),
            Content::Csv(file) => file.in_memory().map(<[u8]>::len),
        }
    }

    /// About how many bytes they take.
    pub(crate) fn bytes(&self) -> Result<usize, Error> {
        let of_file = || self.path().metadata().map(|file| file.len() as usize);
        self.bytes_in_memory().map_or_else(of_file, Ok).map_err(|source| self.unreadable(source))
    }

    /// Moves rows that are in memory to a file in `folder`, so that they have a [path](Self::path).
    ///
    /// # Errors
    /// If the file can't be written.
    pub fn spill(&mut self, folder: &Path) -> Result<(), Error> {
        if self.bytes_in_memory().is_some() {
            let mut file = temporary::file(folder)?;
            io::copy(&mut self.report().open()?, &mut file).map_err(temporary::failed(folder))?;
            self.content = Content::Csv(Csv::File(file, Charge::default()));
        }
        Ok(())
    }

    /// The file with the header and the rows. It vanishes with this value. All rows from `cortado::sql` have one.
    #[must_use]
    pub fn path(&self) -> &Path {
        match &self.content {
            Content::Typed(_) => Path::new(Csv::NO_PATH),
            Content::Csv(file) => file.path(),
        }
    }

    /// The header and all rows as CSV.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    pub fn csv(&self) -> Result<String, Error> {
        io::read_to_string(self.report().open()?).map_err(|source| self.unreadable(source))
    }

    /// The values of the first rows; `None` is null.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    pub fn values(&self, most: usize) -> Result<Vec<Vec<Option<String>>>, Error> {
        let text = |value: &[u8]| String::from_utf8_lossy(value).into_owned();
        let mut rows = Vec::new();
        self.visit(most, |row| rows.push(row.fields().map(|value| value.map(text)).collect()))?;
        Ok(rows)
    }

    /// All rows as chunks of typed columns. A quotient has the digits that the CSV shows.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    pub fn chunks(&self) -> Result<impl Iterator<Item = Result<Chunk, Error>>, Error> {
        let failed = |source| self.unreadable(source);
        let file = self.report().open()?;
        let chunks =
            ResultChunks::new(file, self.columns.iter().map(|(_, ty)| *ty)).map_err(failed)?;
        Ok(chunks.map(move |chunk| chunk.map_err(failed)))
    }

    /// A reader that owns the rows.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    pub fn into_reader(self) -> Result<RowsReader, Error> {
        let cursor = match &self.content {
            Content::Typed(rows) => Ok(Cursor::of_typed(rows)),
            Content::Csv(Csv::Memory(bytes)) => {
                Cursor::of_file(Box::new(io::Cursor::new(bytes.clone())))
            }
            Content::Csv(Csv::File(file, _)) => file.reopen().and_then(|file| {
                Cursor::of_file(Box::new(BufReader::with_capacity(64 << 10, file)))
            }),
        };
        let cursor = cursor.map_err(|source| self.unreadable(source))?;
        let charge =
            if let Content::Csv(Csv::File(_, charge)) = self.content { Some(charge) } else { None };
        Ok(RowsReader { cursor, _charge: charge })
    }

    /// Visits the first rows.
    pub(crate) fn visit(&self, most: usize, mut each: impl FnMut(&ResultRow)) -> Result<(), Error> {
        let report = self.report();
        let mut rows = report.rows()?;
        for _ in 0..most {
            let Some(row) = rows.read()? else { break };
            each(row);
        }
        Ok(())
    }

    /// The rows, for writing them in another format.
    #[must_use]
    pub fn report(&self) -> Report<'_> {
        let columns = self.columns.iter();
        let columns =
            columns.map(|(name, ty)| (name.as_str(), ColumnType { ty: *ty, nullable: true }));
        let (typed, in_memory) = match &self.content {
            Content::Typed(rows) => (Some(rows), None),
            Content::Csv(file) => (None, file.in_memory()),
        };
        Report { csv: self.path(), in_memory, typed, columns: columns.collect(), marks_nulls: true }
    }

    fn unreadable(&self, source: io::Error) -> Error {
        Error::io("read", self.path(), source)
    }
}

/// Reads [`Rows`] one by one.
pub struct RowsReader {
    cursor: Cursor<'static>,
    _charge: Option<Charge>,
}

impl RowsReader {
    /// The next row; `None` after the last one.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    #[inline]
    pub fn next_row(&mut self) -> Result<Option<Row<'_>>, Error> {
        self.cursor.next_row().map_err(Self::failed)
    }

    /// The texts of the next row.
    ///
    /// # Errors
    /// Like [`RowsReader::next_row`].
    pub fn read(&mut self) -> Result<Option<&ResultRow>, Error> {
        self.cursor.next_texts().map_err(Self::failed)
    }

    /// Frees what long rows have left, because the next row is not wanted soon.
    pub fn shrink(&mut self) {
        self.cursor.shrink();
    }

    fn failed(source: io::Error) -> Error {
        Error::io("read", Path::new(Csv::NO_PATH), source)
    }
}

/// Writes any number of [`Rows`] of texts.
pub struct RowsWriter {
    file: NamedTempFile,
    unwritten: Vec<u8>,
    width: usize,
    count: u64,
    charge: Charge,
}

impl RowsWriter {
    pub(crate) fn new(folder: &Path, width: usize, port: Option<&dyn Port>) -> Result<Self, Error> {
        let mut unwritten = Vec::new();
        write_row(vec![Some(""); width], &mut unwritten);
        let charge = Charge::of(port)?;
        Ok(Self { file: temporary::file(folder)?, unwritten, width, count: 0, charge })
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn push(&mut self, row: &[Option<impl AsRef<str>>]) -> Result<(), Error> {
        let texts = row.iter().map(|value| value.as_ref().map(AsRef::as_ref));
        write_row::<&str>(texts, &mut self.unwritten);
        self.count += 1;
        if self.unwritten.len() as u64 > Csv::MEMORY_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), Error> {
        self.charge.grow(self.unwritten.len() as u64)?;
        self.file
            .write_all(&self.unwritten)
            .map_err(|source| Error::io("write", self.file.path(), source))?;
        self.unwritten.clear();
        Ok(())
    }

    /// All rows.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn finish(mut self) -> Result<Rows, Error> {
        self.flush()?;
        let columns = (0..self.width).map(|at| (format!("#{}", at + 1), Type::Text)).collect();
        Ok(Rows::new(columns, self.count, Content::Csv(Csv::File(self.file, self.charge))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nulls_and_empty_texts_stay_apart_in_every_reading() {
        let values =
            [None, Some(""), Some("a,\"b\"\n")].map(|value| vec![value.map(str::to_owned)]);
        let rows = Rows::of(&std::env::temp_dir(), &[("t", Type::Text)], values.clone()).unwrap();
        assert_eq!((rows.count, rows.values(9).unwrap()), (3, values.to_vec()));
        assert_eq!(rows.values(1).unwrap(), [[None]]);
        let mut json = Vec::new();
        crate::JsonRows::of(&rows.report())
            .unwrap()
            .write_objects(&mut json, "memory".as_ref())
            .unwrap();
        let expected = "{\"t\":null}\n{\"t\":\"\"}\n{\"t\":\"a,\\\"b\\\"\\n\"}\n";
        assert_eq!(String::from_utf8(json).unwrap(), expected);
    }
}
