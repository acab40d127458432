//! Counts the temporary files of statements, and their bytes, against the shares of their callers.

use std::fmt;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Arc, Mutex};

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;
use cortado_session::shares::{Share, Shares};
use cortado_session::{FileCharge, lock};

use crate::datasets::store::Datasets;

/// The temporary files of all statements.
pub(crate) struct TemporaryFiles {
    /// Most files that are open at a time.
    most: u64,
    files: Arc<Shares>,
    bytes: Arc<Shares>,
}

struct Charge {
    datasets: Arc<Datasets>,
    _file: Share,
    bytes: Mutex<Share>,
}

impl TemporaryFiles {
    pub(crate) fn new(most: u64) -> Self {
        Self { most, files: Arc::default(), bytes: Arc::default() }
    }

    /// Counts a new file of a name, on the disk of these datasets.
    pub(super) fn charge(
        &self,
        name: &str,
        datasets: &Arc<Datasets>,
    ) -> Result<Box<dyn FileCharge>, Error> {
        let file = self.files.take(name, 1, self.most).ok_or_else(|| {
            let message = format!(
                "your name has its share of this node's {} temporary files; close cursors, or read results to their end",
                self.most
            );
            Error::coded(SqlState::LIMIT, message)
        })?;
        let (datasets, bytes) = (Arc::clone(datasets), self.bytes.nothing(name).into());
        Ok(Box::new(Charge { datasets, _file: file, bytes }))
    }
}

impl FileCharge for Charge {
    fn grow(&self, bytes: u64) -> Result<(), Error> {
        let failed =
            |source| Error::io("write a temporary file in", Path::new("the data folder"), source);
        let left = self.datasets.room().map_err(failed)?.checked_sub(bytes);
        match lock(&self.bytes).grow(bytes, |_| left) {
            true => Ok(()),
            false if left.is_none() => Err(failed(ErrorKind::StorageFull.into())),
            false => Err(Error::coded(
                SqlState::DISK_FULL,
                "the temporary files of your name have their share of this node's disk, which is four times the room that \
                 is left; ask for fewer rows, or close cursors",
            )),
        }
    }
}

impl fmt::Debug for Charge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Charge")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_leaves_files_and_disk_to_the_others_and_gets_back_what_it_closes() {
        let folder = tempfile::tempdir().unwrap();
        let datasets = Arc::new(Datasets::new(folder.path().to_owned(), 0, 0));
        let files = TemporaryFiles::new(100);
        let open = |name| files.charge(name, &datasets);
        let mut held = Vec::from_iter(std::iter::from_fn(|| open("eve").ok()));
        assert_eq!(held.len(), 80);
        assert!(open("eve").unwrap_err().to_string().contains("100 temporary files"));
        let other = open("bob").unwrap();

        let tenth = datasets.room().unwrap() / 10;
        assert!(held[0].grow(9 * tenth).unwrap_err().to_string().contains("their share"));
        other.grow(5 * tenth).unwrap();
        held.clear();
        open("eve").unwrap();
    }
}
