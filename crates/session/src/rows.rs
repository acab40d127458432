//! The rows of a result.

use std::io::{self, Write};
use std::path::Path;

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_engine::{Chunk, ColumnType, Receipt, ResultChunks, Type};
use cortado_protocol::JobId;

use crate::csv::{Csv, CsvWriter};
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
        let field = |value: Option<String>| match value {
            Some(text) if text.is_empty() || text.contains([',', '"', '\n', '\r']) => {
                format!("\"{}\"", text.replace('"', "\"\""))
            }
            value => value.unwrap_or_default(),
        };
        let (mut text, mut count) = (String::new(), 0);
        let header = columns.iter().map(|(name, _)| Some((*name).to_owned())).collect();
        for row in std::iter::once(header).chain(rows.into_iter().inspect(|_| count += 1)) {
            text += &(Vec::from_iter(row.into_iter().map(field)).join(",") + "\n");
        }
        let mut file = CsvWriter::new(folder, text.len() as u64)?;
        file.write(text.as_bytes(), || Ok(()))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nulls_and_empty_texts_stay_apart_in_every_reading() {
        let values = [None, Some(""), Some("a,\"b\"\n")].map(|of| vec![of.map(str::to_owned)]);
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
