//! The rows of a result.

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::sync::Arc;

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_engine::{Chunk, ColumnType, Receipt, ResultChunks, Type};
use cortado_protocol::JobId;
use tempfile::NamedTempFile;

use crate::csv::{Csv, CsvWriter};
use crate::port::Port;
use crate::report::Report;
use crate::{Error, temporary};

/// Rows with named and typed columns. They are kept as the CSV that the receipt names, in which an empty field is null
/// and `""` is the empty text.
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
    pub(crate) file: Csv,
}

/// The name of a type in `CAST` and in `--types`.
#[must_use]
pub fn type_name(ty: Type) -> String {
    format!("{ty:#}")
}

impl Rows {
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
            write_row(&row, &mut text);
        }
        let mut file = CsvWriter::new(folder, text.len() as u64)?;
        file.write(&text, || Ok(()))?;
        let columns = columns.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect();
        Ok(Self { columns, count, job: None, receipt: None, file: file.finish() })
    }

    /// Moves rows that are in memory to a file in `folder`, so that they have a [path](Self::path).
    ///
    /// # Errors
    /// If the file can't be written.
    pub fn spill(&mut self, folder: &Path) -> Result<(), Error> {
        if let Some(bytes) = self.file.in_memory() {
            let mut file = temporary::file(folder)?;
            file.write_all(bytes).map_err(temporary::failed(folder))?;
            self.file = Csv::File(file);
        }
        Ok(())
    }

    /// The file with the header and the rows. It vanishes with this value. All rows from `cortado::sql` have one.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.file.path()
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
        let file: Box<dyn BufRead + Send> = match &self.file {
            Csv::Memory(bytes) => Box::new(io::Cursor::new(bytes.clone())),
            Csv::File(file) => Box::new(BufReader::with_capacity(
                64 << 10,
                file.reopen().map_err(|source| self.unreadable(source))?,
            )),
        };
        let mut reader = RowsReader { file, rows: ResultRows::default() };
        reader.read()?;
        Ok(reader)
    }

    /// Visits the first rows.
    pub(crate) fn visit(&self, most: usize, mut each: impl FnMut(&ResultRow)) -> Result<(), Error> {
        let failed = |source| self.unreadable(source);
        let mut file = self.report().open()?;
        let mut rows = ResultRows::default();
        rows.read(&mut file).map_err(failed)?;
        for _ in 0..most {
            let Some(row) = rows.read(&mut file).map_err(failed)? else { break };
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
        Report {
            csv: self.path(),
            in_memory: self.file.in_memory(),
            columns: columns.collect(),
            marks_nulls: true,
        }
    }

    fn unreadable(&self, source: io::Error) -> Error {
        Error::io("read", self.path(), source)
    }
}

pub(crate) fn write_row(row: &[Option<impl AsRef<str>>], out: &mut Vec<u8>) {
    for (at, value) in row.iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        match value.as_ref().map(AsRef::as_ref) {
            Some(text)
                if text.is_empty()
                    || text.bytes().any(|byte| matches!(byte, b',' | b'"' | b'\n' | b'\r')) =>
            {
                for piece in text.split('"') {
                    out.push(b'"');
                    out.extend_from_slice(piece.as_bytes());
                    out.push(b'"');
                }
            }
            value => out.extend_from_slice(value.unwrap_or_default().as_bytes()),
        }
    }
    out.push(b'\n');
}

/// Reads [`Rows`] one by one.
pub struct RowsReader {
    file: Box<dyn BufRead + Send>,
    rows: ResultRows,
}

impl RowsReader {
    /// The next row; `None` after the last one.
    ///
    /// # Errors
    /// If the temporary file can't be read.
    pub fn read(&mut self) -> Result<Option<&ResultRow>, Error> {
        self.rows
            .read(&mut self.file)
            .map_err(|source| Error::io("read", Path::new("the result"), source))
    }
}

/// Writes any number of [`Rows`] of texts.
pub struct RowsWriter {
    file: NamedTempFile,
    unwritten: Vec<u8>,
    width: usize,
    count: u64,
    port: Option<Arc<dyn Port>>,
}

impl RowsWriter {
    pub(crate) fn new(
        folder: &Path,
        width: usize,
        port: Option<Arc<dyn Port>>,
    ) -> Result<Self, cortado_sdk::Error> {
        let mut unwritten = Vec::new();
        write_row(&vec![Some(String::new()); width], &mut unwritten);
        Ok(Self { file: temporary::file(folder)?, unwritten, width, count: 0, port })
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn push(&mut self, row: &[Option<impl AsRef<str>>]) -> Result<(), cortado_sdk::Error> {
        write_row(row, &mut self.unwritten);
        self.count += 1;
        if self.unwritten.len() as u64 > Csv::MEMORY_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), cortado_sdk::Error> {
        let room =
            self.port.as_ref().map_or(Ok(()), |port| port.check_room(self.unwritten.len() as u64));
        room.and_then(|()| self.file.write_all(&self.unwritten))
            .map_err(|source| cortado_sdk::Error::io("write", self.file.path(), source))?;
        self.unwritten.clear();
        Ok(())
    }

    /// All rows.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn finish(mut self) -> Result<Rows, cortado_sdk::Error> {
        self.flush()?;
        let columns = (0..self.width).map(|at| (format!("#{}", at + 1), Type::Text)).collect();
        let file = Csv::File(self.file);
        Ok(Rows { columns, count: self.count, job: None, receipt: None, file })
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
