//! The files that statements name: where they are, and how they are read.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use cortado_engine::sql::{Catalog, nearest};

use super::job::blocking;
use super::listener::{Event, Listener};
use crate::Error;
use crate::dataset::{self, Discovered};

/// How a session finds and reads files, and how it runs jobs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The folder in which patterns of files begin.
    pub data: PathBuf,
    /// Names of columns with the types that they get instead of guessed ones.
    pub types: Vec<(String, String)>,
    /// How files are written, instead of what is detected.
    pub read: Vec<Reading>,
    /// Whether a statement returns as soon as its files are uploaded. It needs a cluster.
    pub detach: bool,
    /// Bytes that the operators of a job in this process hold before they spill to the temporary folder.
    pub memory: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            data: ".".into(),
            types: Vec::new(),
            read: Vec::new(),
            detach: false,
            memory: 1 << 30,
        }
    }
}

/// An option of `docs/formats.md`, such as `delimiter`.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// The pattern that it applies to, as queries write it; `None` for all.
    pub pattern: Option<String>,
    /// Its key.
    pub key: String,
    /// Its value.
    pub value: toml::Value,
}

/// The patterns and columns that a session has met, by which it finds options that name nothing.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) patterns: BTreeSet<String>,
    pub(super) columns: BTreeSet<String>,
}

impl Seen {
    /// A sentence about the first option that applies to none of the files.
    pub(super) fn unused(&self, options: &Options) -> Option<String> {
        let hint = |wrong: &str, known: &BTreeSet<String>| {
            let near = nearest(wrong, known.iter().map(String::as_str));
            near.map_or(String::new(), |name| format!("; did you mean {name}?"))
        };
        let mut names = options.types.iter().map(|(name, _)| name);
        let is_met = |name: &&String| self.columns.iter().any(|of| folded(of).eq(folded(name)));
        if let Some(name) = names.find(|name| !is_met(name)) {
            let hint = hint(name, &self.columns);
            return Some(format!("--types {name}: no file that is read has this column{hint}"));
        }
        let mut patterns = options.read.iter().filter_map(|reading| reading.pattern.as_ref());
        let pattern = patterns.find(|pattern| !self.patterns.contains(*pattern))?;
        Some(format!("--read: no query reads '{pattern}'{}", hint(pattern, &self.patterns)))
    }
}

/// The characters by which names of columns match.
fn folded(name: &str) -> impl Iterator<Item = char> {
    name.chars().filter(|c| !c.is_whitespace() && *c != '_').flat_map(char::to_lowercase)
}

/// The files of one job. A job names all of them from one folder, its root. That is the folder of the options, unless a
/// pattern leaves it: then it is the deepest folder that holds all patterns.
pub(super) struct Files<'o> {
    options: &'o Options,
    /// The patterns as the queries write them, and what their files are.
    found: Vec<(String, Discovered)>,
    pub(super) root: PathBuf,
}

impl<'o> Files<'o> {
    pub(super) fn new(options: &'o Options) -> Self {
        Self { options, found: Vec::new(), root: options.data.clone() }
    }

    /// Looks at the files of a pattern, and describes them in the catalog.
    pub(super) async fn add(&mut self, pattern: String, to: &mut Catalog) -> Result<(), Error> {
        if pattern.contains("://") {
            let message = format!("'{pattern}': only local files are read; download it first");
            return Err(Error::BadInput(message));
        }
        self.found.push((pattern, Discovered::default()));
        let patterns: Vec<_> = self.found.iter().map(|(pattern, _)| pattern.as_str()).collect();
        let (root, below) = rooted(&self.options.data, &patterns)?;
        for ((written, found), pattern) in self.found.iter_mut().zip(below) {
            if root == self.root && found.table.pattern == pattern {
                continue;
            }
            let applies = |of: &&Reading| of.pattern.as_ref().is_none_or(|of| of == written);
            let keys = self.options.read.iter().filter(applies);
            let keys = keys.map(|of| (of.key.clone(), of.value.clone())).collect();
            let (root, types) = (root.clone(), self.options.types.clone());
            *found =
                blocking(move || Ok(dataset::discover(&root, &pattern, &keys, &types)?)).await?;
            to.files.insert(written.clone(), found.table.clone());
        }
        self.root = root;
        Ok(())
    }

    /// Whether no pattern was added.
    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Says what the files are taken for, and remembers them.
    pub(super) fn tell(&self, seen: &mut Seen, listener: &dyn Listener) {
        for (pattern, found) in &self.found {
            listener.tell(Event::Note(&found.note));
            found.warnings.iter().for_each(|warning| listener.tell(Event::Warning(warning)));
            seen.patterns.insert(pattern.clone());
            seen.columns.extend(found.table.columns.iter().map(|(name, _)| name.clone()));
        }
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
