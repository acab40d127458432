//! Finds the files of each table and reads their headers. It reports every mistake before the
//! client sends anything.

use std::path::Path;

use cortado_engine::{HeaderError, Layout, Plan, TableSchema};
use cortado_protocol::job::{FileSpec, TableFiles};
use cortado_protocol::limits;

use super::listing::Listing;
use super::source::Source;
use super::{encoding, prologue};
use crate::Error;
use crate::error::Unreadable;

/// Bytes of the text that are read at once while the header is longer than the sample.
const HEADER_BYTES: u64 = 64 << 10;

/// The files of each of the plan's tables below `root`, in the plan's order of tables.
///
/// # Errors
/// [`Error::BadInput`] or [`Error::Io`] with the name of the file and column, if a table has no
/// file, a file can't be read, or a header lacks a column that the plan needs.
pub fn scan(root: &Path, plan: &Plan) -> Result<Vec<TableFiles>, Error> {
    let listings = plan.tables().iter().map(|table| Listing::of(root, table));
    let listings: Vec<_> = listings.collect::<Result<_, _>>()?;
    let count: usize = listings.iter().map(|listing| listing.files.len()).sum();
    if count > limits::FILES {
        return Err(Error::BadInput(format!(
            "{count} files: a job has at most {}; join small files into larger ones",
            limits::FILES
        )));
    }
    let of_table = |(table, listing): (&TableSchema, Listing)| {
        let files = headers(root, table, &listing.files)?.into_iter().map(|file| file.spec);
        Ok(TableFiles { name: table.name.clone(), files: files.collect() })
    };
    plan.tables().iter().zip(listings).map(of_table).collect()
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

/// A file whose header was read.
pub(super) struct Scanned {
    pub(super) spec: FileSpec,
    /// How its own columns hold those of the plan.
    pub(super) layout: Layout,
}

/// Reads the headers of a table's files. A column that no file has is an error, also if it may be null: its name
/// is more likely wrong than its values are all missing.
pub(super) fn headers(
    root: &Path,
    table: &TableSchema,
    names: &[String],
) -> Result<Vec<Scanned>, Error> {
    let files: Vec<_> =
        names.iter().map(|name| header(root, name, table)).collect::<Result<_, _>>()?;
    let mut with_header = files.iter().filter(|file| !file.spec.header.is_empty());
    let Some(first) = with_header.next() else { return Ok(files) };
    let is_nowhere = |column: &usize| {
        with_header.clone().all(|file| file.layout.absent().any(|absent| absent == *column))
    };
    let Some(column) = first.layout.absent().find(is_nowhere) else { return Ok(files) };
    let (name, column) = (&first.spec.name, table.columns[column].name.clone());
    let found = first.layout.header().to_vec();
    Err(Error::in_file(&root.join(name), HeaderError::Missing { column, found }))
}

fn header(root: &Path, name: &str, table: &TableSchema) -> Result<Scanned, Error> {
    let (path, mut source) = (root.join(name), Source::open(root, name, table)?);
    let (sample, whole) = source.sample();
    if encoding::is_checked(&table.files) {
        encoding::check_sample(&path, sample, whole)?;
    }
    let failed = |why: Unreadable| Error::in_file(&path, why);
    let (mut start, mut eof) = (Vec::new(), whole);
    let mut found = prologue::read((sample, whole), name, table).map_err(failed)?;
    while !eof && found.is_none() {
        eof = (source.read(&mut start, HEADER_BYTES)? as u64) < HEADER_BYTES;
        found = prologue::read((&start, eof), name, table).map_err(failed)?;
    }
    let header = found.map(|found| found.header(source.sample(), table)).unwrap_or_default();
    let layout = table.bind_file(name, &header).map_err(|error| Error::in_file(&path, error))?;
    let layout = source.layout.unwrap_or(layout);
    Ok(Scanned { spec: FileSpec { name: name.to_owned(), bytes: source.bytes, header }, layout })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use cortado_protocol::Rules;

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
