//! Fetches results: requests several chunks at once from any node, splits them into files, checks
//! them, and writes them in the format that is wanted.

mod format;
mod formulas;
mod head;
mod parquet;
mod sink;

use std::fs::{self, File};
use std::hash::Hasher as _;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cortado_engine::Plan;
use cortado_protocol::job::{JobState, JobStatus, Manifest, ResultFile};
use cortado_protocol::{ContentHasher, JobId};
use cortado_sdk::Chunks;

pub(crate) use self::format::{ResultFormat, write_report};
pub(crate) use self::formulas::Formulas;
pub(crate) use self::head::Heads;
pub(crate) use self::sink::{RECEIPT, Sink};
use crate::{Cluster, Error, files};

/// The result of a finished job.
#[derive(Clone, Debug)]
pub(crate) struct Finished {
    /// The files, including the receipt.
    pub(crate) files: Vec<ResultFile>,
    chunks: u64,
    hash: u64,
}

/// The result of a job that is done, by its manifest.
///
/// # Errors
/// [`Error::Ended`] if the job failed or was cancelled, [`Error::Incomplete`] with what it waits
/// for if it still runs, [`Error::BadInput`] if it is a stream.
pub(crate) fn finished(status: &JobStatus) -> Result<Finished, Error> {
    if let Some(error) = Error::of_job(status) {
        return Err(error);
    }
    if status.tables.is_empty() {
        let (job, name) = (status.job, &status.plan);
        return Err(Error::bad_input(format!(
            "job {job} is a stream, and has no result files: `cortado events tail --stream {name}` prints its rows"
        )));
    }
    match (&status.state, &status.manifest) {
        (JobState::Done, Some(Manifest::Done { files, chunks, hash, .. })) => {
            Ok(Finished { files: files.clone(), chunks: *chunks, hash: *hash })
        }
        _ => Err(Error::incomplete(format!(
            "job {} has no result yet: {}",
            status.job,
            status.waits_for.as_deref().unwrap_or("it is running")
        ))),
    }
}

/// Fetches a result and passes its bytes to `sink`. Returns the receipt's bytes.
///
/// # Errors
/// [`Error::Incomplete`] if the bytes do not match the manifest: then discard what the sink has
/// received. Otherwise like [`Cluster::request`].
pub(crate) async fn fetch(
    cluster: &Arc<Cluster>,
    job: JobId,
    finished: &Finished,
    sink: &mut (dyn Sink + Send),
) -> Result<Vec<u8>, Error> {
    let mut splitter = Splitter::new(&finished.files, sink);
    let mut chunks = Chunks::new(cluster.clone(), job, finished.chunks);
    while let Some(bytes) = chunks.next().await? {
        splitter.take(&bytes)?;
    }
    splitter.finish(finished.hash)
}

/// Splits a stream of bytes into files and hashes it.
struct Splitter<'a> {
    files: std::slice::Iter<'a, ResultFile>,
    current: Option<&'a ResultFile>,
    left: u64,
    hash: ContentHasher,
    receipt: Vec<u8>,
    sink: &'a mut (dyn Sink + Send),
}

impl<'a> Splitter<'a> {
    fn new(files: &'a [ResultFile], sink: &'a mut (dyn Sink + Send)) -> Self {
        Self {
            files: files.iter(),
            current: None,
            left: 0,
            hash: ContentHasher::new(),
            receipt: Vec::new(),
            sink,
        }
    }

    fn take(&mut self, mut bytes: &[u8]) -> Result<(), Error> {
        self.hash.write(bytes);
        while !bytes.is_empty() {
            if self.left == 0 {
                self.begin_next()?;
                continue;
            }
            let (now, rest) = bytes.split_at(bytes.len().min(self.left as usize));
            self.sink.write(now)?;
            if self.current.is_some_and(|file| file.name == RECEIPT) {
                self.receipt.extend_from_slice(now);
            }
            self.left -= now.len() as u64;
            bytes = rest;
        }
        Ok(())
    }

    fn begin_next(&mut self) -> Result<(), Error> {
        let file = self.files.next().ok_or_else(|| mismatch("it is longer than announced"))?;
        self.sink.begin(file)?;
        self.left = file.bytes;
        self.current = Some(file);
        Ok(())
    }

    fn finish(mut self, hash: u64) -> Result<Vec<u8>, Error> {
        while self.left == 0 && !self.files.as_slice().is_empty() {
            self.begin_next()?;
        }
        if self.left > 0 {
            return Err(mismatch("it is shorter than announced"));
        }
        if self.hash.finish() != hash {
            return Err(mismatch("its content hash is another one"));
        }
        Ok(self.receipt)
    }
}

fn mismatch(what: &str) -> Error {
    Error::incomplete(format!("the result that arrived is not the one of the manifest: {what}"))
}

/// Writes the files of a result into a folder. The files get their names once all are complete and
/// checked; if this is dropped before that, it deletes them.
pub(crate) struct FolderSink {
    folder: PathBuf,
    files: Vec<Part>,
    open: Option<BufWriter<File>>,
}

/// A file that does not have its name yet.
struct Part {
    temporary: PathBuf,
    path: PathBuf,
    file: ResultFile,
}

impl FolderSink {
    /// Makes the folder if it does not exist.
    ///
    /// # Errors
    /// If it can't be made.
    pub(crate) fn new(folder: &Path) -> Result<Self, Error> {
        fs::create_dir_all(folder).map_err(|source| Error::io("create", folder, source))?;
        Ok(Self { folder: folder.to_owned(), files: Vec::new(), open: None })
    }

    /// Turns the reports of a plan into another format.
    ///
    /// # Errors
    /// If a file can't be written, or its content does not fit the format.
    pub(crate) fn convert(&mut self, format: ResultFormat, plan: &Plan) -> Result<(), Error> {
        self.close()?;
        for at in 0..self.files.len() {
            let Part { temporary: csv, file, .. } = &self.files[at];
            // The file of a load describes its table, and has no rows.
            if format == ResultFormat::Csv || file.name == RECEIPT || plan.target().is_some() {
                continue;
            }
            let path = self.folder.join(format.rename(&file.name));
            if self.files.iter().any(|other| other.path == path) {
                let path = path.display();
                return Err(Error::bad_input(format!("two reports would be written to {path}")));
            }
            let file = format::convert(format, plan, file, (csv.as_path(), path.as_path()))?;
            let part = Part { temporary: files::temporary(&path), path, file };
            let csv = std::mem::replace(&mut self.files[at], part);
            let _ = fs::remove_file(csv.temporary);
        }
        Ok(())
    }

    /// Renames the files to their names, and returns what was written.
    ///
    /// # Errors
    /// If a file can't be renamed.
    pub(crate) fn commit(mut self) -> Result<Vec<ResultFile>, Error> {
        self.close()?;
        let mut written = Vec::new();
        for Part { temporary, path, file } in std::mem::take(&mut self.files) {
            fs::rename(&temporary, &path).map_err(|source| Error::io("write", &path, source))?;
            written.push(file);
        }
        Ok(written)
    }

    fn close(&mut self) -> Result<(), Error> {
        let path = self.files.last().map(|part| part.path.clone()).unwrap_or_default();
        match self.open.take().map(|mut file| file.flush()) {
            Some(Err(source)) => Err(Error::io("write", &path, source)),
            _ => Ok(()),
        }
    }
}

impl Sink for FolderSink {
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error> {
        self.close()?;
        // The name comes from a node and must not lead out of the folder.
        let plain = Path::new(&file.name).file_name() == Some(file.name.as_ref());
        if !plain {
            return Err(Error::incomplete(format!("'{}' is no name for a result file", file.name)));
        }
        let path = self.folder.join(&file.name);
        let temporary = files::temporary(&path);
        let open =
            File::create(&temporary).map_err(|source| Error::io("create", &temporary, source))?;
        self.files.push(Part { temporary, path, file: file.clone() });
        self.open = Some(BufWriter::new(open));
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let Some(file) = &mut self.open else { return Ok(()) };
        let path = self.files.last().map(|part| part.path.clone()).unwrap_or_default();
        file.write_all(bytes).map_err(|source| Error::io("write", &path, source))
    }
}

impl Drop for FolderSink {
    fn drop(&mut self) {
        for part in &self.files {
            let _ = fs::remove_file(&part.temporary);
        }
    }
}

/// Without a folder the files are discarded, for callers that need only the receipt.
impl Sink for Option<FolderSink> {
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error> {
        self.as_mut().map_or(Ok(()), |folder| folder.begin(file))
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.as_mut().map_or(Ok(()), |folder| folder.write(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, bytes: u64) -> ResultFile {
        ResultFile { name: name.into(), bytes, rows: 0 }
    }

    fn split(
        files: &[ResultFile],
        chunks: &[&str],
        sink: &mut (dyn Sink + Send),
    ) -> Result<Vec<u8>, Error> {
        let hash = cortado_protocol::content_hash(chunks.concat().as_bytes());
        let mut splitter = Splitter::new(files, sink);
        chunks.iter().try_for_each(|chunk| splitter.take(chunk.as_bytes()))?;
        splitter.finish(hash)
    }

    #[test]
    fn chunks_are_cut_into_files_that_appear_together() {
        let folder = tempfile::tempdir().unwrap();
        let files =
            [file("q1.csv", 5), file("empty.csv", 0), file(RECEIPT, 4), file("last.csv", 0)];
        let mut sink = FolderSink::new(folder.path()).unwrap();
        assert_eq!(split(&files, &["ab", "cdewx", "yz"], &mut sink).unwrap(), b"wxyz");
        assert!(!folder.path().join("q1.csv").exists());
        sink.commit().unwrap();
        let text = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([text("q1.csv"), text("empty.csv"), text(RECEIPT)], ["abcde", "", "wxyz"]);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 4);
    }

    #[test]
    fn wrong_bytes_leave_nothing_behind() {
        let folder = tempfile::tempdir().unwrap();
        for (files, chunks) in [
            (vec![file("a", 3)], vec!["ab"]),
            (vec![file("a", 1)], vec!["ab"]),
            (vec![file("../a", 2)], vec!["ab"]),
            (vec![file("..", 2)], vec!["ab"]),
        ] {
            let mut sink = FolderSink::new(folder.path()).unwrap();
            let error = split(&files, &chunks, &mut sink).unwrap_err();
            assert_eq!(error.exit_code(), 4, "{error}");
        }
        let mut sink = None::<FolderSink>;
        let mut splitter = Splitter::new(&[], &mut sink);
        assert!(splitter.take(b"").is_ok() && splitter.finish(0).is_err());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
