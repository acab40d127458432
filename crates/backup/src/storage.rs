//! The files of a target. Each appears whole or not at all.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use cortado_s3::{Bucket, Listed};
use cortado_sdk::{Error, blocking};

/// How the name of a file begins while it is written.
pub(crate) const UNFINISHED: &str = ".unfinished-";

/// A failed request to S3 as the error of a command.
#[must_use]
pub fn error_of(error: cortado_s3::Error) -> Error {
    let kind = match error {
        cortado_s3::Error::Missing(_) | cortado_s3::Error::Refused(_) => Error::BadInput,
        cortado_s3::Error::Changed(_) => Error::Conflict,
        cortado_s3::Error::Unreachable(_) => Error::Unreachable,
    };
    kind(error.to_string().into())
}

pub(crate) enum Storage {
    Folder(PathBuf),
    /// With a prefix that is empty, or ends with a slash.
    Bucket(Bucket, String),
}

async fn on_disk<T: Send + 'static>(
    action: &'static str,
    path: PathBuf,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    blocking(move || work(&path).map_err(|source| Error::io(action, &path, source))).await
}

fn if_found<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    outcome
        .map(Some)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(None) } else { Err(error) })
}

/// A backup has secrets, so only its owner may enter.
pub(crate) fn make_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

impl Storage {
    pub(crate) fn at(target: &str) -> Result<Self, Error> {
        if target.starts_with(cortado_s3::SCHEME) {
            let (bucket, key) = Bucket::of(target).map_err(error_of)?;
            let parts = key.split('/').filter(|part| !part.is_empty());
            return Ok(Self::Bucket(bucket, parts.flat_map(|part| [part, "/"]).collect()));
        }
        if target.is_empty() || target.contains("://") || target.starts_with("s3:") {
            return Err(Error::bad_input(format!(
                "'{target}' is no target; expected a folder or s3://BUCKET/PREFIX"
            )));
        }
        Ok(Self::Folder(target.into()))
    }

    /// The path or the URL of a file.
    pub(crate) fn shown(&self, name: &str) -> String {
        match self {
            Self::Folder(root) => root.join(name).display().to_string(),
            Self::Bucket(bucket, prefix) => bucket.url(&format!("{prefix}{name}")),
        }
    }

    /// The files in a folder with their sizes. Their names begin with that of the folder.
    pub(crate) async fn list(&self, folder: &'static str) -> Result<BTreeMap<String, u64>, Error> {
        match self {
            Self::Folder(root) => {
                on_disk("read", root.join(folder), move |path| {
                    let mut all = BTreeMap::new();
                    for entry in if_found(fs::read_dir(path))?.into_iter().flatten() {
                        let entry = entry?;
                        let name = format!("{folder}/{}", entry.file_name().to_string_lossy());
                        let metadata = if_found(fs::metadata(entry.path()))?;
                        all.extend(metadata.map(|metadata| (name, metadata.len())));
                    }
                    Ok(all)
                })
                .await
            }
            Self::Bucket(bucket, prefix) => {
                let listed = bucket.list(&format!("{prefix}{folder}"), usize::MAX).await;
                let files =
                    listed.map_err(error_of)?.into_iter().filter(Listed::is_path).filter_map(
                        |object| Some((object.key.strip_prefix(prefix)?.to_owned(), object.bytes)),
                    );
                Ok(files.collect())
            }
        }
    }

    pub(crate) async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        match self {
            Self::Folder(root) => {
                on_disk("read", root.join(name), |path| if_found(fs::read(path).map(Bytes::from)))
                    .await
            }
            Self::Bucket(bucket, prefix) => match bucket.get(&format!("{prefix}{name}")).await {
                Err(cortado_s3::Error::Missing(_)) => Ok(None),
                read => read.map(Some).map_err(error_of),
            },
        }
    }

    /// Its name is durable only after [`Storage::sync`].
    pub(crate) async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        match self {
            Self::Folder(root) => {
                on_disk("write", root.join(name), move |path| {
                    let folder = path.parent().unwrap_or(path);
                    make_folder(folder)?;
                    let mut file =
                        tempfile::Builder::new().prefix(UNFINISHED).tempfile_in(folder)?;
                    file.write_all(&bytes)?;
                    file.as_file().sync_data()?;
                    Ok(file.persist(path).map(drop)?)
                })
                .await
            }
            Self::Bucket(bucket, prefix) => {
                bucket.put(&format!("{prefix}{name}"), bytes).await.map_err(error_of)
            }
        }
    }

    /// Makes the changes of a folder durable.
    pub(crate) async fn sync(&self, folder: &str) -> Result<(), Error> {
        let Self::Folder(root) = self else { return Ok(()) };
        on_disk("write", root.join(folder), |path| {
            path.ancestors().take(2).try_for_each(|folder| {
                if_found(File::open(folder))?.map_or(Ok(()), |folder| folder.sync_all())
            })
        })
        .await
    }

    pub(crate) async fn delete(&self, names: &[String]) -> Result<(), Error> {
        match self {
            Self::Folder(root) => {
                let names = names.to_vec();
                on_disk("delete in", root.clone(), move |root| {
                    names
                        .iter()
                        .try_for_each(|name| if_found(fs::remove_file(root.join(name))).map(drop))
                })
                .await
            }
            Self::Bucket(bucket, prefix) => bucket
                .delete(&Vec::from_iter(names.iter().map(|name| format!("{prefix}{name}"))))
                .await
                .map_err(error_of),
        }
    }
}
