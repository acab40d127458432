//! Lets statements read objects in S3. They are copied into a temporary folder, and then read like any files.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_backup::error_of;
use cortado_dataset::{Discovered, Survey};
use cortado_engine::FilePattern;
use cortado_engine::sql::Prepared;
use cortado_protocol::Rules;
use cortado_protocol::job::TableFiles;
use cortado_s3::{Bucket, Listed, SCHEME};
use cortado_sdk::{Error, Reply};
use cortado_session::{Finder, OwnFiles};
use futures_util::{TryStreamExt, stream};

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
        survey: Survey,
    ) -> Reply<'_, Discovered> {
        OwnFiles.discover(root, pattern, options, types, survey)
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
    let of_objects = pattern
        .to_ascii_lowercase()
        .find(".zip/")
        .map_or(pattern, |at| &pattern[..at + ".zip".len()]);
    let (listed, matcher) = (
        list(&bucket, of_objects).await.map_err(error_of)?,
        FilePattern::new(of_objects, Rules::NEWEST),
    );
    // The reader warns of the folders that a pattern leaves out.
    for parent in
        listed.iter().filter_map(|object| Some(folder.join(Path::new(&object.key).parent()?)))
    {
        fs::create_dir_all(&parent).map_err(|source| Error::io("create", &parent, source))?;
    }
    let mut wanted = Vec::new();
    for object in listed {
        let path = folder.join(&object.key);
        if object.bytes == 0 && path.is_dir() {
            continue;
        }
        if matcher.matches(&object.key) {
            wanted.push(Ok((object, path)));
        } else if object.key.contains(".metadata.json") {
            fs::write(&path, "").map_err(|source| Error::io("write", &path, source))?;
        }
    }
    if wanted.is_empty() {
        return Err(Error::bad_input(format!(
            "no object matches {url}; * stays within a folder, and ** enters folders"
        )));
    }
    let bucket = &bucket;
    let copy =
        |(object, path): (Listed, PathBuf)| async move { bucket.download(&object, &path).await };
    stream::iter(wanted).try_for_each_concurrent(AT_ONCE, copy).await.map_err(error_of)?;
    Ok(pattern.to_owned())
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
