//! Lets statements read objects in S3. They are copied into a temporary folder, and then read like any files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use cortado_backup::error_of;
use cortado_dataset::{Depth, Discovered};
use cortado_engine::FilePattern;
use cortado_engine::sql::Prepared;
use cortado_protocol::Rules;
use cortado_protocol::job::TableFiles;
use cortado_s3::{Bucket, Listed, SCHEME};
use cortado_sdk::{Error, Reply};
use cortado_session::{Finder, OwnFiles};
use futures_util::{StreamExt, TryStreamExt, stream};

/// Objects that are read at the same time.
const AT_ONCE: usize = 4;
/// The folders by which the reader knows Delta, Hudi and Iceberg tables, whose files it must not add up.
const MARKERS: [&str; 3] = ["_delta_log", ".hoodie", "metadata"];
/// So many objects of such a folder are looked at.
const MARKER_OBJECTS: usize = 10_000;

/// The files of this machine, and the objects that its environment has keys for.
pub(crate) struct FilesAndObjects;

impl Finder for FilesAndObjects {
    fn locate(&self, data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error> {
        OwnFiles.locate(data, patterns)
    }

    fn discover(
        &self,
        root: PathBuf,
        pattern: String,
        options: toml::Table,
        types: Vec<(String, String)>,
        depth: Depth,
    ) -> Reply<'_, Discovered> {
        OwnFiles.discover(root, pattern, options, types, depth)
    }

    fn pipe(&self, data: &Path, pattern: &str) -> Option<PathBuf> {
        OwnFiles.pipe(data, pattern)
    }

    fn scan(&self, root: PathBuf, prepared: Prepared) -> Reply<'_, Vec<TableFiles>> {
        OwnFiles.scan(root, prepared)
    }

    fn download<'a>(&'a self, pattern: &'a str, folder: &'a Path) -> Reply<'a, String> {
        if pattern.starts_with(SCHEME) {
            Box::pin(download(pattern, folder))
        } else {
            OwnFiles.download(pattern, folder)
        }
    }
}

async fn download(url: &str, folder: &Path) -> Result<String, Error> {
    let (bucket, pattern) = Bucket::of(url).map_err(error_of)?;
    if pattern.split('/').any(|part| ["", ".", ".."].contains(&part)) {
        return Err(Error::bad_input(format!(
            "{url}: expected a key or a pattern, such as s3://bucket/sales/*.parquet"
        )));
    }
    // The rest names files in an archive.
    let archive = pattern.to_ascii_lowercase().find(".zip/");
    let of_objects = archive.map_or(pattern, |at| &pattern[..at + ".zip".len()]);
    let listed = list(&bucket, of_objects).await.map_err(error_of)?;
    let matcher = FilePattern::new(of_objects, Rules::NEWEST);
    let parents = BTreeSet::from_iter(listed.iter().flat_map(|object| {
        object.key.match_indices('/').map(|(at, _)| object.key[..at].to_owned())
    }));
    // Hadoop marks a folder by an empty object of its name.
    let objects =
        listed.into_iter().filter(|object| object.bytes > 0 || !parents.contains(&object.key));
    let (wanted, others): (Vec<_>, Vec<_>) =
        objects.partition(|object| matcher.matches(&object.key));
    if let Some(odd) = wanted.iter().find(|object| !object.is_path()) {
        return Err(Error::bad_input(format!(
            "{url} matches the key {:?}, which can't be read: a part of it is empty, . or .., or has a control \
             character; copy the object to another key, or narrow the pattern",
            odd.key
        )));
    }
    if wanted.is_empty() {
        return Err(Error::bad_input(format!(
            "no object matches {url}; * stays within a folder, and ** enters folders"
        )));
    }
    let bucket = &bucket;
    let copy = |object: Listed| async move {
        let path = folder.join(&object.key);
        make_parent(&path).map_err(|source| Error::io("create the folder of", &path, source))?;
        bucket.download(&object, &path).await.map_err(error_of)
    };
    stream::iter(wanted).map(Ok).try_for_each_concurrent(AT_ONCE, copy).await?;
    for object in others.iter().filter(|object| object.is_path()) {
        leave_trace(&folder.join(&object.key))?;
    }
    Ok(pattern.to_owned())
}

fn make_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

/// Makes what the reader must know of an object that it does not read: it warns of the folders that a pattern leaves
/// out, and knows a table by its markers. A key that no file can have is neither.
fn leave_trace(path: &Path) -> Result<(), Error> {
    use io::ErrorKind::{AlreadyExists, InvalidFilename, IsADirectory, NotADirectory};
    let is_marker =
        path.file_name().is_some_and(|name| name.to_string_lossy().contains(".metadata.json"));
    match make_parent(path).and_then(|()| if is_marker { fs::write(path, "") } else { Ok(()) }) {
        Err(source)
            if ![AlreadyExists, InvalidFilename, IsADirectory, NotADirectory]
                .contains(&source.kind()) =>
        {
            Err(Error::io("create", path, source))
        }
        _ => Ok(()),
    }
}

/// The objects that a pattern may match, and the markers of the table whose partition they may be.
async fn list(bucket: &Bucket, pattern: &str) -> Result<Vec<Listed>, cortado_s3::Error> {
    let Some(wildcard) = pattern.find(['*', '?']) else {
        return Ok(vec![bucket.look(pattern).await?]);
    };
    let mut folder = pattern[..wildcard].rsplit_once('/').map_or("", |(folder, _)| folder);
    let mut listed = bucket.list(folder, usize::MAX).await?;
    while let (parent, own) = folder.rsplit_once('/').unwrap_or(("", folder))
        && (own == "data" || own.contains('='))
    {
        for marker in MARKERS {
            match bucket.list(&format!("{parent}/{marker}"), MARKER_OBJECTS).await {
                // The keys may be for one prefix only.
                Err(cortado_s3::Error::Refused(_)) => {}
                found => listed.extend(found?),
            }
        }
        folder = parent;
    }
    Ok(listed)
}
