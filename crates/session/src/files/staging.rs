//! Rows that a session has, on their way into a job: the job uploads them as files of a temporary folder.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_engine::Type;
use cortado_engine::sql::FileTable;
use cortado_protocol::limits::RECORD_BYTES;
use cortado_sdk::{Error, blocking};
use tempfile::TempDir;

use crate::lock::lock;
use crate::port::Port;
use crate::results::json::JsonRows;
use crate::results::rows::Rows;
use crate::results::temporary;
use crate::results::temporary::Charge;

/// The name under which the user's files appear beside the rows of views.
pub(crate) const FILES: &str = "files";

/// A temporary folder with the files of a job. It vanishes with its last clone.
#[derive(Clone, Debug)]
pub struct Staging {
    pub(crate) path: PathBuf,
    /// With the charges of its files.
    folder: Arc<Mutex<(TempDir, Vec<Charge>)>>,
}

impl Staging {
    pub(crate) fn new(within: &Path) -> Result<Self, Error> {
        let folder = temporary::folder(within)?;
        Ok(Self {
            path: folder.path().to_owned(),
            folder: Arc::new(Mutex::new((folder, Vec::new()))),
        })
    }

    /// A folder with these files of rows, in which the user's folder appears as [`FILES`].
    pub(crate) async fn of(
        within: &Path,
        files: Option<&Path>,
        views: Vec<(String, Rows)>,
        port: Option<Arc<dyn Port>>,
    ) -> Result<Self, Error> {
        let staging = Self::new(within)?;
        files.map_or(Ok(()), |folder| staging.link(FILES, folder))?;
        for (name, rows) in views {
            staging.write(&name, rows, port.clone()).await?;
        }
        Ok(staging)
    }

    /// Leaves the folder on the disk, so that its job can be resumed.
    pub fn keep(&self) {
        lock(&self.folder).0.disable_cleanup(true);
    }

    /// Writes the file that [`table`] describes, if the port has room for it.
    async fn write(
        &self,
        name: &str,
        rows: Rows,
        port: Option<Arc<dyn Port>>,
    ) -> Result<(), Error> {
        let (path, folder) = (self.path.join(name), Arc::clone(&self.folder));
        blocking(move || {
            let (mut rows, failed) = (rows, |source| Error::io("write", &path, source));
            let charge = Charge::of(port.as_deref())?;
            charge.grow(measure(&rows)?)?;
            lock(&folder).1.push(charge);
            rows.columns.iter_mut().enumerate().for_each(|(at, (name, _))| *name = key(at));
            let mut file = BufWriter::new(File::create(&path).map_err(failed)?);
            JsonRows::of(&rows.report())?.write_objects(&mut file, &path)?;
            file.flush().map_err(failed)
        })
        .await
    }

    /// Makes another folder appear in this one, because a job names all its files from one folder.
    fn link(&self, name: &str, folder: &Path) -> Result<(), Error> {
        let target = folder.canonicalize().map_err(|source| Error::io("read", folder, source))?;
        std::os::unix::fs::symlink(target, self.path.join(name))
            .map_err(temporary::failed(&self.path))
    }
}

/// The name of a column in a staged file, where the user's names might be taken for paths.
pub(crate) fn key(column: usize) -> String {
    format!("c{column}")
}

/// Describes a staged file with these columns. It is NDJSON, which tells null from the empty text.
pub(crate) fn table(name: &str, columns: &[(String, Type)]) -> FileTable {
    let mut file = FileTable { pattern: name.to_owned(), ..FileTable::default() };
    file.options.insert("format".to_owned(), "ndjson".into());
    for (at, (_, ty)) in columns.iter().enumerate() {
        // Files have no columns of some types.
        let read_as = match ty {
            Type::Time | Type::YearMonth | Type::YearHalf => Type::Text,
            Type::LocalTimestamp => Type::Timestamp,
            _ if ty.is_compound() => Type::Text,
            _ => *ty,
        };
        file.columns.push((key(at), format!("{read_as}?").into()));
    }
    file
}

/// About how many bytes the file will have. Fails for a row that a job would reject.
fn measure(rows: &Rows) -> Result<u64, Error> {
    let (mut longest, mut all) = (0, 0);
    rows.visit(usize::MAX, |row| {
        // Each value has a few more bytes than its text.
        let bytes: usize = row.fields().map(|field| field.map_or(0, <[u8]>::len) + 16).sum();
        (longest, all) = (longest.max(bytes), all + bytes as u64);
    })?;
    if longest > RECORD_BYTES {
        return Err(Error::ended(format!(
            "a row of the query has about {longest} bytes, and a table's rows have at most {RECORD_BYTES}; \
             nothing was stored"
        )));
    }
    Ok(all)
}
