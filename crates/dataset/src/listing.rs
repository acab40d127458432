//! Finds the files that the pattern of a table names, and notes what it leaves out.

use std::collections::{BTreeSet, HashSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use cortado_engine::{FilePattern, TableSchema};

use crate::{Error, archive, markers};

/// The files of a table, as paths with `/` below the dataset's folder.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// In order; at least one.
    pub(super) files: Vec<String>,
    /// The last parts of what the pattern matches, and is no data: markers, hidden files, second links to a file.
    pub(super) skipped: BTreeSet<String>,
    /// Folders that the pattern matches, and does not reach into.
    pub(super) folders: BTreeSet<String>,
}

impl Listing {
    /// Lists the files of a table.
    ///
    /// # Errors
    /// If it has none, if the pattern matches what can't be read, or if the files belong to a table format.
    pub(super) fn of(root: &Path, table: &TableSchema) -> Result<Self, Error> {
        let data = fs::metadata(root).map_err(|source| Error::io("read", root, source))?;
        if !data.is_dir() {
            return Err(Error::BadInput(format!("{} is not a folder", root.display())));
        }
        let mut search =
            Search { root, table, pattern: table.file_pattern(), found: Self::default() };
        let inside = &[(data.dev(), data.ino())];
        search.list(&Folder { path: root, name: "", valid: true, inside })?;
        search.found.files.sort_unstable();
        if table.files.rules.checks_files() {
            search.refuse_table_formats()?;
            search.drop_doubles();
            search.open_archives()?;
        }
        if search.found.files.is_empty() {
            return Err(search.nothing());
        }
        Ok(search.found)
    }

    /// What to say about the folders that a pattern does not reach into.
    pub(super) fn advice_on_folders(&self, pattern: &str) -> String {
        let deep = if pattern.ends_with("/*") || pattern == "*" {
            format!("{pattern}*")
        } else {
            format!("{pattern}/**")
        };
        format!("files in folders ({}) are read with files = \"{deep}\"", some_of(&self.folders))
    }
}

/// A folder that is searched.
struct Folder<'p> {
    path: &'p Path,
    /// Its name below the root, with a `/` behind unless it is the root.
    name: &'p str,
    /// Whether the name is UTF-8; otherwise it is only like it.
    valid: bool,
    /// Device and number of the folder and of those that contain it.
    inside: &'p [(u64, u64)],
}

struct Search<'s> {
    root: &'s Path,
    table: &'s TableSchema,
    pattern: FilePattern,
    found: Listing,
}

impl Search<'_> {
    /// Lists what is in a folder and below it. A link to a folder that contains it leads nowhere new and is not
    /// followed.
    fn list(&mut self, folder: &Folder<'_>) -> Result<(), Error> {
        let failed = |source| Error::io("read", folder.path, source);
        for entry in fs::read_dir(folder.path).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let (file_name, path) = (entry.file_name(), entry.path());
            let (own, valid) =
                (file_name.to_string_lossy(), folder.valid && file_name.to_str().is_some());
            let name = format!("{}{own}", folder.name);
            let (matches, below) = (self.pattern.matches(&name), format!("{name}/"));
            // Follows links.
            let data = fs::metadata(&path);
            let enters =
                data.as_ref().is_ok_and(fs::Metadata::is_dir) && self.pattern.may_match(&below);
            if !(matches || enters || self.names_archive(&name)) {
                continue;
            }
            let problem = match data {
                _ if self.skips(&own) => continue,
                Ok(data) if data.is_dir() => {
                    let id = (data.dev(), data.ino());
                    if !enters {
                        self.found.folders.insert(name);
                    } else if !folder.inside.contains(&id) {
                        let inside = [folder.inside, &[id]].concat();
                        self.list(&Folder { path: &path, name: &below, valid, inside: &inside })?;
                    }
                    continue;
                }
                Ok(data) if data.is_file() && valid => {
                    self.found.files.push(name);
                    continue;
                }
                Ok(data) if data.is_file() => "its name is not UTF-8".to_owned(),
                Ok(_) => "it is no regular file".to_owned(),
                Err(error) => error.to_string(),
            };
            let (table, path) = (&self.table.name, path.display());
            return Err(Error::BadInput(format!(
                "table {table}: {path} can't be read: {problem}; fix it or move it away"
            )));
        }
        Ok(())
    }

    /// Whether the pattern reaches into a zip archive with this name, as `2024.zip/*.csv` does.
    fn names_archive(&self, name: &str) -> bool {
        let pattern = self.table.pattern.to_ascii_lowercase();
        let is_named = pattern.contains(".zip/") && name.to_ascii_lowercase().ends_with(".zip");
        is_named
            && self.table.files.rules.checks_files()
            && self.pattern.may_match(&format!("{name}/"))
    }

    /// Whether a file or folder is no data, and notes that. A marker is data if the pattern spells it out.
    fn skips(&mut self, name: &str) -> bool {
        let is_marker = self.table.files.rules.checks_files() && markers::is_marker(name);
        let skips = name.starts_with('.')
            || is_marker && !self.table.pattern.split('/').any(|part| part == name);
        if skips {
            self.found.skipped.insert(name.to_owned());
        }
        skips
    }

    fn refuse_table_formats(&self) -> Result<(), Error> {
        let names = self.found.files.iter().chain(&self.found.folders);
        let below: BTreeSet<_> =
            names.flat_map(|name| Path::new(name).ancestors().skip(1)).collect();
        let below = below.into_iter().chain(self.found.folders.iter().map(Path::new));
        let mut folders: Vec<_> = below.map(|folder| self.root.join(folder)).collect();
        // The dataset may be a partition of a table, or its folder of data.
        let root = self.root.canonicalize().unwrap_or_default();
        let is_part = |folder: &&Path| {
            folder
                .file_name()
                .is_some_and(|name| name == "data" || name.to_string_lossy().contains('='))
        };
        folders.extend(
            root.ancestors().take_while(is_part).filter_map(Path::parent).map(Path::to_owned),
        );
        let found = folders
            .iter()
            .find_map(|folder| Some((folder.display(), markers::table_format(folder)?)));
        found.map_or(Ok(()), |(folder, format)| {
            Err(Error::BadInput(format!(
                "table {}: {folder} is {format}, which can't be read: its folders may also hold rows that were \
                 deleted or replaced. Export the table to plain Parquet files",
                self.table.name
            )))
        })
    }

    /// Keeps one name of a file that a pattern finds in two ways without asking for it.
    fn drop_doubles(&mut self) {
        let Listing { files, skipped, .. } = &mut self.found;
        let pattern = &self.table.pattern;
        if pattern.contains("**") {
            let (root, mut seen) = (self.root.canonicalize().unwrap_or_default(), HashSet::new());
            let real =
                |name: &String| root.join(name).canonicalize().unwrap_or_else(|_| root.join(name));
            files.sort_by_cached_key(|name| real(name) != root.join(name));
            let links = files.extract_if(.., |name| !seen.insert(real(name)));
            skipped.extend(links.map(|name| format!("the link {name}")));
            files.sort_unstable();
        } else if !pattern.contains(['*', '?']) && files.contains(pattern) {
            *files = vec![pattern.clone()];
        }
    }

    /// Replaces each zip archive with the files in it.
    fn open_archives(&mut self) -> Result<(), Error> {
        for name in std::mem::take(&mut self.found.files) {
            let path = self.root.join(&name);
            let matches = self.pattern.matches(&name);
            let Some(members) =
                archive::members(&path).map_err(|error| Error::reading(&path, error))?
            else {
                self.found.files.extend(matches.then_some(name));
                continue;
            };
            if members.iter().any(|member| member.split('/').any(|part| part == "_delta_log")) {
                return Err(Error::in_file(
                    &path,
                    "this is a Delta table, which can't be read: export it to plain Parquet files",
                ));
            }
            for member in members {
                let whole = format!("{name}/{member}");
                let mut parts = member.split('/').filter(|part| *part != ".");
                if (matches || self.pattern.matches(&whole)) && !parts.any(|part| self.skips(part))
                {
                    self.found.files.push(whole);
                }
            }
        }
        self.found.files.sort_unstable();
        Ok(())
    }

    /// The error that the table has no file.
    fn nothing(&self) -> Error {
        let (TableSchema { name, pattern, .. }, root) = (self.table, self.root.display());
        let mut message = format!("table {name}: no file in {root} matches {pattern}");
        if !self.found.skipped.is_empty() {
            message.push_str(&format!(" but what is no data: {}", some_of(&self.found.skipped)));
        }
        if !self.found.folders.is_empty() {
            message.push_str(&format!("; {}", self.found.advice_on_folders(pattern)));
        }
        Error::BadInput(message)
    }
}

/// The first of some names, for a message.
pub(super) fn some_of(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    /// Most names in a message.
    const TOLD: usize = 8;
    let mut names = names.into_iter();
    let first: Vec<_> = names.by_ref().take(TOLD).map(|name| name.as_ref().to_owned()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
