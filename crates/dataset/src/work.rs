//! Decides which batches of a table have to be sent. Clients and nodes that send a dataset ask it
//! for each batch.

use std::collections::HashMap;

use cortado_protocol::Coverage;
use cortado_protocol::job::{BatchHeader, JobStatus, TableFiles, TableStatus};

use crate::Error;

/// Batches that have arrived, with the hashes of their content.
pub type Known = HashMap<u64, u64>;

/// The work for one table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableWork {
    /// The table's index in the plan.
    pub table: u16,
    /// Batches that have arrived: they are compared, not sent.
    pub known: Known,
    /// Only these batches; `None` means all.
    pub only: Option<Coverage>,
}

/// What to do with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// It is to be sent.
    Send,
    /// It has arrived, with the same content.
    Arrived,
    /// No node needs it.
    Nothing,
}

impl TableWork {
    /// All of a table, except what has arrived. It is read completely even if nothing is missing: a
    /// changed dataset must be noticed.
    #[must_use]
    pub fn remaining(table: u16, known: Known) -> Self {
        Self { table, known, only: None }
    }

    /// The batches that a job's coordinator requests again.
    #[must_use]
    pub fn missing(status: &JobStatus) -> Vec<Self> {
        let tables = (0..).zip(&status.tables).filter(|(_, table)| !table.missing.is_empty());
        let work = |(table, status): (u16, &TableStatus)| Self {
            table,
            known: Known::new(),
            only: Some(status.missing.clone()),
        };
        tables.map(work).collect()
    }

    /// What to do with a batch of the table, which has these `files`.
    ///
    /// # Errors
    /// If a batch with this number has arrived with another content.
    pub fn need(&self, header: &BatchHeader, files: &TableFiles) -> Result<Need, Error> {
        if self.only.as_ref().is_some_and(|only| !only.contains(header.number)) {
            return Ok(Need::Nothing);
        }
        match self.known.get(&header.number) {
            None => Ok(Need::Send),
            Some(content) if *content == header.content => Ok(Need::Arrived),
            Some(_) => {
                let file = files.files.get(header.file as usize).map_or("a file", |f| &f.name);
                Err(Error::BadInput(format!(
                    "{file} has other content than what was uploaded before (at byte {}, line {}); \
                     the dataset must not change while a job runs",
                    header.offset, header.first_line
                )))
            }
        }
    }

    /// Checks the number of batches, once the table was read completely.
    ///
    /// # Errors
    /// If more batches than that have arrived.
    pub fn check_end(&self, batches: u64, files: &TableFiles) -> Result<(), Error> {
        let beyond = self.known.keys().filter(|number| **number >= batches).min();
        beyond.map_or(Ok(()), |number| {
            Err(Error::BadInput(format!(
                "table {}: batch {number} was uploaded before, but the files have only {batches}; the \
                 dataset must not change while a job runs",
                files.name
            )))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(number: u64, content: u64) -> BatchHeader {
        let (table, file, offset, first_line, trace, stream) = (0, 0, 0, 1, 0, None);
        BatchHeader { table, number, file, offset, first_line, content, trace, stream }
    }

    fn files() -> TableFiles {
        TableFiles { name: "t".to_owned(), files: Vec::new() }
    }

    #[test]
    fn what_has_arrived_is_compared_and_only_what_is_asked_for_is_sent() {
        let files = files();
        let all = TableWork::remaining(0, Known::from([(0, 10), (2, 12)]));
        assert_eq!(all.need(&batch(0, 10), &files).unwrap(), Need::Arrived);
        assert_eq!(all.need(&batch(1, 11), &files).unwrap(), Need::Send);
        let changed = all.need(&batch(2, 13), &files).unwrap_err().to_string();
        assert!(changed.contains("other content than what was uploaded before"), "{changed}");
        let some = TableWork { only: Some(Coverage::range(1, 2)), ..TableWork::default() };
        assert_eq!(some.need(&batch(0, 10), &files).unwrap(), Need::Nothing);
        assert_eq!(some.need(&batch(1, 11), &files).unwrap(), Need::Send);
    }

    #[test]
    fn files_with_fewer_batches_than_have_arrived_are_refused() {
        let files = files();
        let work = TableWork::remaining(0, Known::from([(0, 10), (2, 12)]));
        assert!(work.check_end(3, &files).is_ok());
        let error = work.check_end(2, &files).unwrap_err().to_string();
        assert!(error.contains("table t: batch 2 was uploaded before"), "{error}");
    }
}
