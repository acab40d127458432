//! The first rows of each report, for the terminal.

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_protocol::job::ResultFile;

use super::sink::{RECEIPT, Sink};
use crate::Error;

/// Most bytes that are kept of a report.
const KEPT_BYTES: usize = 4 << 20;

/// A report, the names of its columns, and its first rows.
pub(crate) type Head = (ResultFile, Vec<Vec<String>>);

/// Passes a result on, and keeps the start of each report.
pub(crate) struct Heads<'s> {
    sink: &'s mut (dyn Sink + Send),
    heads: Vec<(ResultFile, Vec<u8>)>,
}

impl<'s> Heads<'s> {
    /// Nothing yet; all is passed to `sink`.
    pub(crate) fn new(sink: &'s mut (dyn Sink + Send)) -> Self {
        Self { sink, heads: Vec::new() }
    }

    /// For each report the names of its columns, and its first rows: at most `count`, and fewer if they
    /// are very long.
    ///
    /// # Errors
    /// [`Error::Incomplete`] if a report is no CSV.
    pub(crate) fn rows(self, count: usize) -> Result<Vec<Head>, Error> {
        let text = |row: &ResultRow| -> Vec<String> {
            let fields = row.fields().map(Option::unwrap_or_default);
            fields.map(|field| String::from_utf8_lossy(field).into_owned()).collect()
        };
        let reports = self.heads.into_iter().map(|(file, csv)| {
            let (mut reader, mut rest) = (ResultRows::default(), &csv[..]);
            let rows = std::iter::from_fn(|| reader.push(&mut rest).map(text));
            let rows = rows.take(count.saturating_add(1)).collect();
            if reader.is_within_row() && csv.len() < KEPT_BYTES {
                let name = &file.name;
                return Err(Error::incomplete(format!(
                    "{name} can't be shown: it ends within a row"
                )));
            }
            Ok((file, rows))
        });
        reports.collect()
    }
}

impl Sink for Heads<'_> {
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error> {
        if file.name != RECEIPT {
            self.heads.push((file.clone(), Vec::new()));
        }
        self.sink.begin(file)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if let Some((file, head)) = self.heads.last_mut() {
            let left = (KEPT_BYTES.min(file.bytes as usize)) - head.len();
            head.extend_from_slice(&bytes[..bytes.len().min(left)]);
        }
        self.sink.write(bytes)
    }
}
