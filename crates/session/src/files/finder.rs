//! The way from a session to the files that its statements name.

use std::os::unix::fs::FileTypeExt;
use std::path::{Component, Path, PathBuf};

use cortado_dataset::{Depth, Discovered, scan};
use cortado_engine::sql::Prepared;
use cortado_protocol::job::TableFiles;
use cortado_sdk::blocking;
use cortado_sdk::{Error, Reply};

pub(crate) const STANDARD_INPUT: &str = "/dev/stdin";

/// Looks at files. A session on a cluster opens none of the user's files itself.
pub trait Finder: Send + Sync {
    /// The folder from which a job names these patterns, and each of them below it. They begin in `data`.
    ///
    /// # Errors
    /// If a pattern names what may not be read.
    fn locate(&self, data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error>;

    /// Like [`cortado_dataset::discover`].
    fn discover(
        &self,
        root: PathBuf,
        pattern: String,
        options: toml::Table,
        types: Vec<(String, String)>,
        depth: Depth,
    ) -> Reply<'_, Discovered>;

    /// The path of a pipe, if the pattern names one that may be read.
    fn pipe(&self, _data: &Path, _pattern: &str) -> Option<PathBuf> {
        None
    }

    /// Copies the objects that a pattern with a scheme names into a folder. Returns the pattern of the copies below it.
    fn download<'a>(&'a self, pattern: &'a str, _folder: &'a Path) -> Reply<'a, String> {
        Box::pin(async move {
            Err(Error::bad_input(format!(
                "'{pattern}': only local files are read; download it first, or read s3:// with `cortado sql`"
            )))
        })
    }

    /// Like [`scan`].
    fn scan(&self, root: PathBuf, prepared: Prepared) -> Reply<'_, Vec<TableFiles>>;
}

/// All files that this process may open, read in this process.
#[derive(Clone, Copy, Debug)]
pub struct OwnFiles;

impl Finder for OwnFiles {
    fn pipe(&self, data: &Path, pattern: &str) -> Option<PathBuf> {
        if ["-", STANDARD_INPUT].contains(&pattern) {
            return Some(STANDARD_INPUT.into());
        }
        Some(data.join(pattern))
            .filter(|path| path.metadata().is_ok_and(|metadata| metadata.file_type().is_fifo()))
    }

    fn locate(&self, data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error> {
        rooted(data, patterns)
    }

    fn discover(
        &self,
        root: PathBuf,
        pattern: String,
        options: toml::Table,
        types: Vec<(String, String)>,
        depth: Depth,
    ) -> Reply<'_, Discovered> {
        Box::pin(blocking(move || {
            Ok(cortado_dataset::discover(&root, &pattern, &options, &types, depth)?)
        }))
    }

    fn scan(&self, root: PathBuf, prepared: Prepared) -> Reply<'_, Vec<TableFiles>> {
        Box::pin(blocking(move || Ok(scan(&root, &prepared.plan)?)))
    }
}

/// The root of some patterns, and each of them below it.
fn rooted(data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error> {
    let leaves = |pattern: &&str| {
        let mut parts = Path::new(pattern).components();
        parts.any(|part| matches!(part, Component::RootDir | Component::ParentDir))
    };
    if !patterns.iter().any(leaves) {
        let plain = |pattern: &&str| pattern.trim_start_matches("./").to_owned();
        return Ok((data.to_owned(), patterns.iter().map(plain).collect()));
    }
    let mut parts = Vec::new();
    for pattern in patterns {
        // The folder ends before the first wildcard. A zip archive is no folder, and `key=value` is a column.
        let fixed = &pattern[..pattern.find(['*', '?', '=']).unwrap_or(pattern.len())];
        let mut ends = fixed.rmatch_indices('/').map(|(at, _)| at + 1);
        let end = ends.find(|end| data.join(&pattern[..*end]).is_dir()).unwrap_or(0);
        let folder = data.join(&pattern[..end]);
        let folder = folder.canonicalize().map_err(|source| Error::io("read", &folder, source))?;
        parts.push((folder, &pattern[end..]));
    }
    let holds_all = |root: &&Path| parts.iter().all(|(folder, _)| folder.starts_with(root));
    let root = parts.first().and_then(|(folder, _)| folder.ancestors().find(holds_all));
    let root = root.unwrap_or(data);
    let below = parts.iter().map(|(folder, rest)| {
        folder.strip_prefix(root).unwrap_or(folder).join(rest).to_string_lossy().into_owned()
    });
    Ok((root.to_owned(), below.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_that_leave_the_folder_are_named_from_the_deepest_one_that_holds_all() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().canonicalize().unwrap();
        for name in ["here", "there/year=2024"] {
            std::fs::create_dir_all(top.join(name)).unwrap();
        }
        let here = top.join("here");
        let whole = format!("{}/there/year=2024/*.csv", top.display());
        for (patterns, root, below) in [
            (&["./a.csv", "b/*.csv"][..], "here", &["a.csv", "b/*.csv"][..]),
            (&["../there/a.zip/b.csv"], "there", &["a.zip/b.csv"]),
            (&[&whole], "there", &["year=2024/*.csv"]),
            (&["a.csv", "../there/*/b.csv"], "", &["here/a.csv", "there/*/b.csv"]),
        ] {
            let found = rooted(&here, patterns).unwrap();
            assert_eq!(found.0, top.join(root), "{patterns:?}");
            assert_eq!(found.1, below, "{patterns:?}");
        }
    }
}
