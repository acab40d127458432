//! Finds the files of each table and reads their headers. It reports every mistake before the
//! client sends anything.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use cortado_engine::{Plan, TableSchema};
use cortado_protocol::job::{FileSpec, TableFiles};
use cortado_protocol::{Rules, limits};

use super::source::Source;
use super::{encoding, prologue};
use crate::Error;

/// Bytes of the text that are read at once while the header is longer than the sample.
const HEADER_BYTES: u64 = 64 << 10;

/// The files of each of the plan's tables below `root`, in the plan's order of tables.
///
/// # Errors
/// [`Error::BadInput`] or [`Error::Io`] with the name of the file and column, if a table has no
/// file, a file can't be read, or a header lacks a column that the plan needs.
pub fn scan(root: &Path, plan: &Plan) -> Result<Vec<TableFiles>, Error> {
    let found = Found::below(root, plan)?;
    let mut tables = Vec::with_capacity(plan.tables().len());
    let mut count = 0;
    for (index, schema) in plan.tables().iter().enumerate() {
        let mut files = Vec::new();
        for name in found.of(root, schema)? {
            files.push(read_file_spec(root, name, index, plan)?);
        }
        count += files.len();
        tables.push(TableFiles { name: schema.name.clone(), files });
    }
    if count > limits::FILES {
        return Err(Error::BadInput(format!(
            "{count} files: a job has at most {}; join small files into larger ones",
            limits::FILES
        )));
    }
    Ok(tables)
}

/// Compares a job's files with those on disk now.
///
/// # Errors
/// [`Error::BadInput`] with the name of the first file that differs.
pub fn compare(job: &[TableFiles], disk: &[TableFiles]) -> Result<(), Error> {
    let changed = |name: &str, what: &str| {
        Err(Error::BadInput(format!(
            "{name} {what} since the job was submitted; the dataset must not change"
        )))
    };
    for (old, new) in job.iter().zip(disk) {
        for file in &old.files {
            match new.files.iter().find(|other| other.name == file.name) {
                None => return changed(&file.name, "is missing"),
                Some(other) if other.bytes != file.bytes => {
                    let sizes = format!("has {} bytes instead of {}", other.bytes, file.bytes);
                    return changed(&file.name, &sizes);
                }
                Some(other) if other.header != file.header => {
                    return changed(&file.name, "has another header");
                }
                Some(_) => {}
            }
        }
        let is_new = |file: &&FileSpec| !old.files.iter().any(|other| other.name == file.name);
        if let Some(file) = new.files.iter().find(is_new) {
            return changed(&file.name, "was added");
        }
    }
    Ok(())
}

/// The content of a folder, as paths with `/`.
#[derive(Default)]
pub(super) struct Found {
    /// Files.
    names: Vec<String>,
    /// Entries that are not files and do not lead to one, and why. They matter only if a pattern
    /// matches them.
    unusable: Vec<(String, String)>,
}

impl Found {
    /// What is in a folder and in the folders below it, as deep as the patterns of a plan reach.
    pub(super) fn below(root: &Path, plan: &Plan) -> Result<Self, Error> {
        let data = fs::metadata(root).map_err(|source| Error::io("read", root, source))?;
        if !data.is_dir() {
            return Err(Error::BadInput(format!("{} is not a folder", root.display())));
        }
        let levels = plan.tables().iter().map(|table| table.pattern.matches('/').count());
        let mut found = Self::default();
        let inside = [(data.dev(), data.ino())];
        let folder = Folder { path: root, name: "", valid: true, inside: &inside };
        list(&folder, levels.max().unwrap_or(0), &mut found)?;
        found.names.sort_unstable();
        Ok(found)
    }

    /// The files of a table, by name; at least one.
    pub(super) fn of(&self, root: &Path, schema: &TableSchema) -> Result<Vec<&str>, Error> {
        if let Some((name, why)) = self.unusable.iter().find(|(name, _)| schema.matches(name)) {
            return Err(Error::BadInput(format!(
                "table {}: {} can't be read: {why}; mend it or move it away",
                schema.name,
                root.join(name).display()
            )));
        }
        let names = self.names.iter().map(String::as_str);
        let files: Vec<_> = names.filter(|name| schema.matches(name)).collect();
        if files.is_empty() {
            return Err(Error::BadInput(format!(
                "table {}: no file in {} matches {}",
                schema.name,
                root.display(),
                schema.pattern
            )));
        }
        Ok(files)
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

/// Lists what is in a folder and, so many `levels` below it, in others. A link to a folder that contains
/// it leads nowhere new and is not followed.
fn list(folder: &Folder<'_>, levels: usize, found: &mut Found) -> Result<(), Error> {
    let failed = |source| Error::io("read", folder.path, source);
    for entry in fs::read_dir(folder.path).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let file_name = entry.file_name();
        let valid = folder.valid && file_name.to_str().is_some();
        let name = format!("{}{}", folder.name, file_name.to_string_lossy());
        if file_name.as_encoded_bytes().starts_with(b".") {
            continue;
        }
        let path = entry.path();
        // Follows links.
        let problem = match fs::metadata(&path) {
            Ok(data) if data.is_dir() => {
                let id = (data.dev(), data.ino());
                if levels > 0 && !folder.inside.contains(&id) {
                    let inside = [folder.inside, &[id]].concat();
                    let name = format!("{name}/");
                    let inner = Folder { path: &path, name: &name, valid, inside: &inside };
                    list(&inner, levels - 1, found)?;
                }
                continue;
            }
            Ok(data) if data.is_file() && valid => {
                found.names.push(name);
                continue;
            }
            Ok(data) if data.is_file() => "its name is not UTF-8".to_owned(),
            Ok(_) => "it is no regular file".to_owned(),
            Err(error) => error.to_string(),
        };
        found.unusable.push((name, problem));
    }
    Ok(())
}

fn read_file_spec(root: &Path, name: &str, table: usize, plan: &Plan) -> Result<FileSpec, Error> {
    let path = root.join(name);
    let bytes = fs::metadata(&path).map_err(|source| Error::io("read", &path, source))?.len();
    let schema = &plan.tables()[table];
    let mut source = Source::open(&path, schema)?;
    let (sample, whole) = source.sample();
    // Rules 0 reject the rows whose bytes are not UTF-8, not their file.
    if schema.files.encoding.is_none() && plan.rules() != Rules::V0 {
        encoding::check_sample(&path, sample, whole)?;
    }
    let mut start = Vec::new();
    let (mut read, mut eof) = (prologue::read(sample, whole, schema), whole);
    while !eof && read == Ok(None) {
        if start.len() > 2 * limits::RECORD_BYTES {
            return Err(Error::BadInput(format!(
                "{}: no header in the first {} bytes",
                path.display(),
                start.len()
            )));
        }
        eof = (source.read(&mut start, HEADER_BYTES)? as u64) < HEADER_BYTES;
        read = prologue::read(&start, eof, schema);
    }
    let found = read.map_err(|error| Error::BadInput(format!("{}: {error}", path.display())))?;
    let header = found.map(|found| found.fields).unwrap_or_default();
    plan.bind_header(table, &header)
        .map_err(|error| Error::BadInput(format!("{}: {error}", path.display())))?;
    Ok(FileSpec { name: name.to_owned(), bytes, header: header.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tables(bytes: u64, header: &str) -> Vec<TableFiles> {
        let file = FileSpec { name: "a/x.csv".into(), bytes, header: [header.into()].into() };
        vec![TableFiles { name: "a".into(), files: vec![file] }]
    }

    #[test]
    fn only_rules_0_take_a_file_with_bytes_that_are_not_utf_8() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("a.csv"), b"k\ncaf\xe9\n").unwrap();
        let plan = plan("*.csv");
        assert!(scan(root.path(), &plan).unwrap_err().to_string().contains("is not UTF-8"));
        assert_eq!(scan(root.path(), &plan.under(Rules::V0)).unwrap()[0].files.len(), 1);
    }

    #[test]
    fn what_a_pattern_names_and_can_not_be_read_is_named() {
        let root = tempfile::tempdir().unwrap();
        let plan = Plan::parse(cortado_engine::COFFEE).unwrap();
        let folder = root.path().join("transactions");
        fs::create_dir(&folder).unwrap();
        std::os::unix::fs::symlink("nowhere", folder.join("a.csv")).unwrap();
        let error = scan(root.path(), &plan).unwrap_err();
        let text = error.to_string();
        assert!(text.contains("transactions/a.csv") && text.contains("No such file"), "{text}");
        // An entry that no pattern matches is ignored.
        fs::rename(folder.join("a.csv"), folder.join("a.txt")).unwrap();
        let text = scan(root.path(), &plan).unwrap_err().to_string();
        assert!(text.contains("no file in"), "{text}");
    }

    /// A plan with one table of files that match a pattern.
    fn plan(pattern: &str) -> Plan {
        let text = format!(
            "name = 'p'\n[tables.t]\nfiles = '{pattern}'\ncolumns = {{ k = 'text' }}\n\
             [[queries]]\noutput = 'o.csv'\nfrom = 't'\nselect = ['k']\n"
        );
        Plan::parse(&text).unwrap()
    }

    fn names(root: &Path, pattern: &str) -> Result<Vec<String>, Error> {
        let tables = scan(root, &plan(pattern))?;
        Ok(tables[0].files.iter().map(|file| file.name.clone()).collect())
    }

    #[test]
    fn circles_of_links_neither_hang_nor_count_a_file_twice() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("a")).unwrap();
        fs::write(root.path().join("a/t.csv"), "k\n").unwrap();
        for (target, link) in [(".", "again"), (".", "once"), ("..", "a/up"), ("round", "round")] {
            std::os::unix::fs::symlink(target, root.path().join(link)).unwrap();
        }
        assert_eq!(names(root.path(), "*/*.csv").unwrap(), ["a/t.csv"]);
        assert!(names(root.path(), "*/*/*/*/*/*/*.csv").is_err(), "nothing matches");
        // A link that leads to itself matters only where a pattern names it.
        let error = names(root.path(), "r*").unwrap_err();
        assert!(error.to_string().contains("round can't be read"), "{error}");
    }

    #[test]
    fn odd_names_are_read_or_refused_but_never_left_out() {
        use std::os::unix::ffi::OsStrExt;
        let root = tempfile::tempdir().unwrap();
        let odd = ["a b.csv", "c\nd.csv", "é.csv"];
        odd.iter().for_each(|name| fs::write(root.path().join(name), "k\n").unwrap());
        assert_eq!(names(root.path(), "*.csv").unwrap(), odd);
        let latin = std::ffi::OsStr::from_bytes(b"caf\xe9.csv");
        fs::write(root.path().join(latin), "k\n").unwrap();
        let error = names(root.path(), "*.csv").unwrap_err();
        assert!(error.to_string().contains("its name is not UTF-8"), "{error}");
        assert_eq!(names(root.path(), "a*.csv").unwrap(), ["a b.csv"]);
        fs::remove_file(root.path().join(latin)).unwrap();
        fs::create_dir(root.path().join(latin)).unwrap();
        fs::write(root.path().join(latin).join("x.csv"), "k\n").unwrap();
        let error = names(root.path(), "*/*.csv").unwrap_err();
        assert!(error.to_string().contains("its name is not UTF-8"), "{error}");
    }

    #[test]
    fn a_pipe_is_refused_at_once() {
        let root = tempfile::tempdir().unwrap();
        let pipe = root.path().join("t.csv");
        let made = std::process::Command::new("mkfifo").arg(&pipe).status().unwrap();
        assert!(made.success());
        let error = names(root.path(), "*.csv").unwrap_err();
        assert!(
            error.to_string().contains("t.csv can't be read: it is no regular file"),
            "{error}"
        );
    }

    #[test]
    fn many_small_files_are_a_table_up_to_the_limit() {
        let root = tempfile::tempdir().unwrap();
        let write =
            |n: usize| fs::write(root.path().join(format!("{n:05}.csv")), "k\n1\n").unwrap();
        (0..limits::FILES).for_each(write);
        let found = names(root.path(), "*.csv").unwrap();
        assert_eq!((found.len(), found[19_999].as_str()), (20_000, "19999.csv"));
        write(limits::FILES);
        let error = names(root.path(), "*.csv").unwrap_err();
        assert!(error.to_string().contains("at most 20000; join small files"), "{error}");
    }

    #[test]
    fn a_changed_dataset_is_named() {
        let job = tables(10, "id");
        compare(&job, &tables(10, "id")).unwrap();
        let none = vec![TableFiles { name: "a".into(), files: Vec::new() }];
        for (disk, expected) in [
            (tables(11, "id"), "has 11 bytes instead of 10"),
            (tables(10, "key"), "another header"),
            (none.clone(), "is missing"),
        ] {
            let message = compare(&job, &disk).unwrap_err().to_string();
            assert!(message.contains("a/x.csv") && message.contains(expected), "{message}");
        }
        assert!(compare(&none, &job).unwrap_err().to_string().contains("was added"));
    }
}
