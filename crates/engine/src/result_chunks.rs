//! Reads a result file as typed chunks.

use std::io::{self, BufRead};

use cortado_exec::chunk::{Builder, Chunk};
use cortado_formats::csv::ResultRows;
use cortado_types::{Type, Value, ValueReader};

/// The rows of a result file, a few thousand at a time.
pub struct ResultChunks<R> {
    file: R,
    rows: ResultRows,
    readers: Vec<ValueReader>,
}

impl<R: BufRead> ResultChunks<R> {
    /// Begins behind the header of a file whose columns have these types.
    ///
    /// # Errors
    /// If the file can't be read.
    pub fn new(mut file: R, types: impl IntoIterator<Item = Type>) -> io::Result<Self> {
        let mut rows = ResultRows::default();
        rows.read(&mut file)?;
        Ok(Self { file, rows, readers: types.into_iter().map(ValueReader::of_results).collect() })
    }

    fn read(&mut self) -> io::Result<Option<Chunk>> {
        let mut chunk = Builder::of_types(self.readers.iter().map(ValueReader::ty));
        while !chunk.is_full()
            && let Some(row) = self.rows.read(&mut self.file)?
        {
            let values = self.readers.iter().enumerate().map(|(at, reader)| {
                let value = row.get(at).map_or(Some(Value::Null), |text| reader.read(text));
                value.ok_or_else(|| {
                    io::Error::other(format!(
                        "a value of column {} is no {:#}",
                        at + 1,
                        reader.ty()
                    ))
                })
            });
            chunk.push_values(values.collect::<io::Result<Vec<_>>>()?);
        }
        Ok((chunk.rows() > 0).then(|| chunk.take()))
    }
}

impl<R: BufRead> Iterator for ResultChunks<R> {
    type Item = io::Result<Chunk>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}
