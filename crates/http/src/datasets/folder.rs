//! Datasets on this node's disk.
//!
//! ```text
//! datasets/OWNER/NAME/                 one dataset of one client
//!   stores/stores.csv                  a file that is there as a whole
//!   stores/.items.csv.1048576.part     one of which this many bytes are to come
//!   stores/.uploads/items.csv          the upload that it belongs to, if tus has created it
//!   .jobs/ID                           a job that reads it; with a text: why it could not
//! ```

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use axum::http::StatusCode;
use cortado_protocol::JobId;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::Serialize;
use utoipa::ToSchema;

use super::upload::{Upload, is_missing};
use crate::answer::Refused;

/// A dataset is deleted after this time without a change, unless a job reads it.
pub(super) const KEPT: Duration = Duration::from_secs(24 * 60 * 60);
/// Longest part of a path. The name of an incomplete file is longer.
const PART_BYTES: usize = 200;
/// Most folders in each other.
const LEVELS: usize = 8;
const JOBS: &str = ".jobs";
const UPLOADS: &str = ".uploads";

/// The folder of a client's dataset.
#[derive(Clone, Debug)]
pub(super) struct Dataset {
    pub(super) name: String,
    pub(super) path: PathBuf,
}

/// A file of a dataset, which may not exist.
#[derive(Clone, Debug)]
pub(super) struct DatasetFile {
    folder: PathBuf,
    name: String,
}

/// The state of a stored file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stored {
    /// The path of the stored bytes.
    pub(super) path: PathBuf,
    /// Number of bytes that have arrived.
    pub(super) offset: u64,
    /// Length of the complete file.
    pub(super) length: u64,
}

/// A file of a dataset.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct FileReport {
    /// Its path in the dataset.
    name: String,
    /// Its length in bytes.
    bytes: u64,
    /// How many of them have arrived.
    received: u64,
}

/// A job that reads a dataset, or could not.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Reader {
    /// The job.
    job: String,
    /// Why it could not read all of it; the job was cancelled.
    error: Option<String>,
}

/// Whether a name can be part of a path.
fn is_name(part: &str) -> bool {
    (1..=PART_BYTES).contains(&part.len())
        && !part.starts_with('.')
        && !part.chars().any(|c| c.is_control() || c == '/' || c == '\\')
}

/// The name of a folder that stands for a client's name.
fn folder_of(owner: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
    utf8_percent_encode(owner, ESCAPED).to_string()
}

/// The client's name that a folder stands for.
fn owner_of(folder: &str) -> Option<String> {
    Some(percent_decode_str(folder).decode_utf8().ok()?.into_owned())
}

/// The entries of a folder; none if it does not exist.
fn entries(folder: &Path) -> io::Result<Vec<fs::DirEntry>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        found => found?.collect(),
    }
}

/// All datasets, each with the name of its client.
pub(super) fn all(root: &Path) -> io::Result<Vec<(String, Dataset)>> {
    let mut all = Vec::new();
    for folder in entries(root)? {
        let Some(owner) = folder.file_name().to_str().and_then(owner_of) else { continue };
        all.extend(of_owner(root, &owner)?.into_iter().map(|dataset| (owner.clone(), dataset)));
    }
    Ok(all)
}

/// The folder that holds the datasets of a client.
pub(super) fn home(root: &Path, owner: &str) -> PathBuf {
    root.join(folder_of(owner))
}

/// The datasets of a client.
pub(super) fn of_owner(root: &Path, owner: &str) -> io::Result<Vec<Dataset>> {
    let mut all: Vec<_> = entries(&home(root, owner))?
        .into_iter()
        .filter_map(|entry| {
            Some(Dataset { name: entry.file_name().into_string().ok()?, path: entry.path() })
        })
        .collect();
    all.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(all)
}

impl Dataset {
    /// The dataset of this name, which may not exist.
    pub(super) fn new(root: &Path, owner: &str, name: &str) -> Result<Self, Refused> {
        if !is_name(name) {
            let message = format!(
                "'{name}' is no name of a dataset: expected 1 to {PART_BYTES} bytes that do not begin with \
                 a dot, without slashes and control characters"
            );
            return Err(Refused::bad(message));
        }
        Ok(Self { name: name.to_owned(), path: home(root, owner).join(name) })
    }

    /// Bytes that all datasets of its client take.
    pub(super) fn bytes_of_client(&self) -> io::Result<u64> {
        let mut bytes = 0;
        for entry in self.path.parent().map_or(Ok(Vec::new()), entries)? {
            let dataset = Self { name: String::new(), path: entry.path() };
            bytes += dataset.files()?.0.iter().map(|file| file.received).sum::<u64>();
        }
        Ok(bytes)
    }

    pub(super) fn exists(&self) -> bool {
        self.path.is_dir()
    }

    /// The place of a file in it.
    pub(super) fn place(&self, path: &str) -> Result<DatasetFile, Refused> {
        let parts: Vec<_> = path.split('/').collect();
        let Some((name, folders)) = parts.split_last().filter(|_| parts.len() <= LEVELS) else {
            return Err(Refused::bad(format!("a path has at most {LEVELS} parts")));
        };
        if let Some(wrong) = parts.iter().find(|part| !is_name(part)) {
            let message = format!(
                "'{path}' is no path in a dataset: '{wrong}' can't be a part of it; names do not begin with a \
                 dot"
            );
            return Err(Refused::bad(message));
        }
        let folder = folders.iter().fold(self.path.clone(), |path, part| path.join(part));
        Ok(DatasetFile { folder, name: (*name).to_owned() })
    }

    /// Notes that a job reads the dataset. Returns whether that was not noted before.
    pub(super) fn begin(&self, job: JobId) -> io::Result<bool> {
        fs::create_dir_all(self.path.join(JOBS))?;
        match File::create_new(self.marker(job)) {
            Ok(file) => file.sync_all()?,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(false),
            Err(error) => return Err(error),
        }
        File::open(self.path.join(JOBS))?.sync_all()?;
        Ok(true)
    }

    /// Notes that the job does not read the dataset any more. The error is the reason if it could
    /// not.
    pub(super) fn end(&self, job: JobId, error: Option<&str>) -> io::Result<()> {
        match error {
            Some(error) => fs::write(self.marker(job), error),
            None => fs::remove_file(self.marker(job)),
        }
    }

    /// The file in which that is noted.
    pub(super) fn marker(&self, job: JobId) -> PathBuf {
        self.path.join(JOBS).join(job.to_string())
    }

    /// The jobs that read it, or could not.
    pub(super) fn readers(&self) -> io::Result<Vec<Reader>> {
        let mut readers = Vec::new();
        for entry in entries(&self.path.join(JOBS))? {
            let error = fs::read_to_string(entry.path())?;
            let job = entry.file_name().to_string_lossy().into_owned();
            readers.push(Reader { job, error: Some(error).filter(|error| !error.is_empty()) });
        }
        readers.sort_by(|one, other| one.job.cmp(&other.job));
        Ok(readers)
    }

    /// The jobs that read it now.
    pub(super) fn jobs(&self) -> io::Result<Vec<JobId>> {
        let reading = self.readers()?.into_iter().filter(|reader| reader.error.is_none());
        let id = |reader: Reader| Some(JobId(reader.job.parse::<uuid::Uuid>().ok()?.as_u128()));
        Ok(reading.filter_map(id).collect())
    }

    /// A sentence about a file that has not arrived as a whole, if there is one.
    pub(super) fn incomplete(&self) -> io::Result<Option<String>> {
        let part = self.files()?.0.into_iter().find(|file| file.received < file.bytes);
        let Some(FileReport { name, bytes, received }) = part else { return Ok(None) };
        let advice = "send the rest first, or delete it";
        Ok(Some(format!("{received} of {bytes} bytes of {name} have arrived: {advice}")))
    }

    /// Its files, and the time of the last change.
    pub(super) fn files(&self) -> io::Result<(Vec<FileReport>, SystemTime)> {
        let mut files = Vec::new();
        let mut changed = fs::metadata(&self.path)?.modified()?;
        let mut folders = vec![(self.path.clone(), String::new())];
        while let Some((folder, before)) = folders.pop() {
            for entry in entries(&folder)? {
                let (data, name) = (entry.metadata()?, entry.file_name());
                let name = name.to_string_lossy();
                if data.is_dir() {
                    if !name.starts_with('.') {
                        folders.push((entry.path(), format!("{before}{name}/")));
                    }
                    continue;
                }
                changed = changed.max(data.modified()?);
                let (name, bytes) = part_of(&name).unwrap_or((&name, data.len()));
                let (name, received) = (format!("{before}{name}"), data.len());
                files.push(FileReport { name, bytes, received });
            }
        }
        files.sort_by(|one, other| one.name.cmp(&other.name));
        Ok((files, changed))
    }
}

/// For the name of an incomplete file: the name and the length of the complete one.
fn part_of(name: &str) -> Option<(&str, u64)> {
    let (name, length) = name.strip_prefix('.')?.strip_suffix(".part")?.rsplit_once('.')?;
    Some((name, length.parse().ok()?))
}

impl DatasetFile {
    /// The path of the complete file.
    pub(super) fn path(&self) -> PathBuf {
        self.folder.join(&self.name)
    }

    /// The state of the file. While a new version arrives, its state is returned, and not that of the
    /// version that it will replace.
    pub(super) fn stored(&self) -> io::Result<Option<Stored>> {
        for entry in entries(&self.folder)? {
            let file_name = entry.file_name();
            let part = file_name.to_str().and_then(part_of);
            if let Some((_, length)) = part.filter(|(name, _)| *name == self.name) {
                let offset = entry.metadata()?.len();
                return Ok(Some(Stored { path: entry.path(), offset, length }));
            }
        }
        match fs::metadata(self.path()) {
            Ok(data) if data.is_file() => {
                let (offset, length) = (data.len(), data.len());
                Ok(Some(Stored { path: self.path(), offset, length }))
            }
            Ok(_) => Ok(None),
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn upload_path(&self) -> PathBuf {
        self.folder.join(UPLOADS).join(&self.name)
    }

    /// The upload that the newest version belongs to, if that has an id.
    pub(super) fn upload(&self) -> io::Result<Option<Upload>> {
        Upload::read(&self.upload_path())
    }

    /// Begins a new version of this length as an upload with an id of its own, which is returned.
    pub(super) fn create_upload(&self, length: u64, metadata: String) -> io::Result<String> {
        let hides_plain_url = match self.upload()? {
            Some(replaced) => replaced.hides_plain_url,
            None => self.stored()?.is_some_and(|stored| stored.offset < stored.length),
        };
        self.create(length)?;
        // After a crash, the record must not stand for the version before.
        File::open(&self.folder)?.sync_all()?;
        let id = uuid::Uuid::new_v4().simple().to_string();
        let upload = Upload { id, metadata, hides_plain_url };
        upload.write(&self.upload_path())?;
        File::open(&self.folder)?.sync_all()?;
        Ok(upload.id)
    }

    /// Begins a new version of this length.
    pub(super) fn create(&self, length: u64) -> io::Result<Stored> {
        Upload::remove(&self.upload_path())?;
        if let Some(part) = self.stored()?.filter(|stored| stored.path != self.path()) {
            fs::remove_file(part.path)?;
        }
        fs::create_dir_all(&self.folder)?;
        let path = self.folder.join(format!(".{}.{length}.part", self.name));
        File::create_new(&path)?.sync_all()?;
        let stored = Stored { path, offset: 0, length };
        if length == 0 { self.finish(&stored) } else { Ok(stored) }
    }

    /// The new version is complete: it replaces the old one.
    pub(super) fn finish(&self, stored: &Stored) -> io::Result<Stored> {
        fs::rename(&stored.path, self.path())?;
        File::open(&self.folder)?.sync_all()?;
        Ok(Stored { path: self.path(), ..stored.clone() })
    }

    /// Removes it. Returns false if it does not exist.
    pub(super) fn remove(&self) -> io::Result<bool> {
        let Some(stored) = self.stored()? else { return Ok(false) };
        Upload::remove(&self.upload_path())?;
        fs::remove_file(stored.path)?;
        self.stored()?.map_or(Ok(()), |whole| fs::remove_file(whole.path))?;
        Ok(true)
    }
}

impl Stored {
    /// Opens it for appending.
    pub(super) fn open(&self) -> io::Result<File> {
        OpenOptions::new().append(true).open(&self.path)
    }
}

impl From<io::Error> for Refused {
    fn from(error: io::Error) -> Self {
        let (status, message) = match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                (StatusCode::INSUFFICIENT_STORAGE, "the node's disk is full".to_owned())
            }
            ErrorKind::NotADirectory | ErrorKind::IsADirectory | ErrorKind::DirectoryNotEmpty => {
                (StatusCode::CONFLICT, "a file and a folder can't have the same name".to_owned())
            }
            _ => (StatusCode::INTERNAL_SERVER_ERROR, format!("the node's disk: {error}")),
        };
        Self::new(status, message)
    }
}

#[cfg(test)]
mod golden_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_comes_in_parts_and_then_replaces_the_one_before() {
        let root = tempfile::tempdir().unwrap();
        let dataset = Dataset::new(root.path(), "alice/../b", "may").unwrap();
        assert_eq!(dataset.path, root.path().join("alice%2F%2E%2E%2Fb/may"));
        let place = dataset.place("stores/a.1.part").unwrap();
        assert_eq!(place.stored().unwrap(), None);
        for text in ["first", "the second"] {
            let stored = place.create(text.len() as u64).unwrap();
            assert_eq!(place.stored().unwrap(), Some(stored.clone()));
            fs::write(&stored.path, text).unwrap();
            let (files, _) = dataset.files().unwrap();
            let part = files.iter().find(|file| file.bytes == text.len() as u64).unwrap();
            assert_eq!((&*part.name, part.received), ("stores/a.1.part", part.bytes));
            place.finish(&stored).unwrap();
            assert_eq!(fs::read_to_string(place.path()).unwrap(), text);
        }
        let [(owner, found)] = &all(root.path()).unwrap()[..] else { panic!("one dataset") };
        assert_eq!((&**owner, &found.path), ("alice/../b", &dataset.path));
        assert_eq!(dataset.files().unwrap().0.len(), 1);
        assert!(place.create(0).unwrap().offset == 0 && place.remove().unwrap());
        assert!(!place.remove().unwrap());
    }

    #[test]
    fn paths_stay_in_their_dataset() {
        let root = Path::new("/data");
        for name in ["", ".", "..", ".x", "a/b", "a\\b", "a\n"] {
            assert!(Dataset::new(root, "a", name).is_err(), "{name:?}");
        }
        let dataset = Dataset::new(root, "a", "d").unwrap();
        for path in ["", "/a", "a/", "a//b", "../a", "a/../b", ".jobs/x", "1/2/3/4/5/6/7/8/9"] {
            assert!(dataset.place(path).is_err(), "{path:?}");
        }
        assert!(dataset.place("a b/ñ.csv").is_ok());
    }

    #[test]
    fn a_job_that_could_not_read_all_says_why() {
        let root = tempfile::tempdir().unwrap();
        let dataset = Dataset::new(root.path(), "a", "d").unwrap();
        let (one, other) = (JobId(1), JobId(2));
        assert!(dataset.begin(one).unwrap() && dataset.begin(other).unwrap());
        assert!(!dataset.begin(one).unwrap(), "it was noted before");
        dataset.end(other, Some("damaged")).unwrap();
        assert_eq!(dataset.jobs().unwrap(), [one]);
        dataset.end(one, None).unwrap();
        let readers = dataset.readers().unwrap();
        assert_eq!((readers.len(), readers[0].error.as_deref()), (1, Some("damaged")));
    }
}
