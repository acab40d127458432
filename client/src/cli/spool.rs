//! Standard input as a dataset (`--data -`). An upload reads its files several times, so standard input
//! is written to a temporary folder first. The folder stays until the job is done, so that an
//! interrupted upload can continue.

use std::fs::{self, DirBuilder, File};
use std::io::{self, IsTerminal, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use cortado_engine::Plan;
use cortado_protocol::JobId;

use crate::Error;

/// A folder with the content of standard input.
pub(super) struct Spool(PathBuf);

impl Spool {
    /// The folder of a job, if this is it.
    pub(super) fn of(job: JobId, data: &Path) -> Option<Self> {
        (data == folder(job)).then(|| Self(data.to_owned()))
    }

    /// Whether a dataset is standard input.
    pub(super) fn is_meant(data: &Path) -> bool {
        data == Path::new("-")
    }

    /// Writes all of standard input to a file that the plan's only table takes.
    ///
    /// # Errors
    /// [`Error::BadInput`] if the plan has several tables, or if standard input is empty.
    pub(super) fn fill(job: JobId, plan: &Plan) -> Result<Self, Error> {
        let stdin = io::stdin();
        if stdin.is_terminal() {
            let message =
                "--data - reads standard input, which is a terminal: pipe the data into it";
            return Err(Error::bad_input(message));
        }
        Self::write(&folder(job), plan, stdin.lock())
    }

    fn write(folder: &Path, plan: &Plan, mut input: impl Read) -> Result<Self, Error> {
        let [table] = plan.tables() else {
            return Err(Error::bad_input(format!(
                "--data - is for plans with one table, and this one has {}: write the files into a folder",
                plan.tables().len()
            )));
        };
        let failed = |source| Error::io("write standard input to", folder, source);
        DirBuilder::new().mode(0o700).create(folder).map_err(|error| {
            if error.kind() != io::ErrorKind::AlreadyExists {
                return failed(error);
            }
            let folder = folder.display();
            Error::bad_input(format!(
                "the input of an interrupted command is in {folder}: go on with --data {folder}, or delete it"
            ))
        })?;
        let spool = Self(folder.to_owned());
        let path = folder.join(file_name(&table.pattern));
        let written = fs::create_dir_all(path.parent().unwrap_or(folder))
            .and_then(|()| File::create(&path))
            .and_then(|mut file| io::copy(&mut input, &mut file));
        match written {
            Ok(0) => {
                spool.remove();
                Err(Error::bad_input("nothing arrived at standard input"))
            }
            Ok(_) => Ok(spool),
            Err(error) => {
                spool.remove();
                Err(failed(error))
            }
        }
    }

    /// Deletes the folder of a job that is being filled.
    pub(super) fn abandon(job: JobId) {
        Self(folder(job)).remove();
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Deletes the folder. If that fails, only disk space is lost.
    pub(super) fn remove(self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn folder(job: JobId) -> PathBuf {
    std::env::temp_dir().join(format!("cortado-{job}"))
}

/// A name that a pattern matches: `sales/*.csv` gives `sales/stdin.csv`.
fn file_name(pattern: &str) -> String {
    pattern.replace("**/", "").replacen('*', "stdin", 1).replace('*', "").replace('?', "x")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(pattern: &str) -> Plan {
        let text = format!(
            "name = 'p'\n[tables.t]\nfiles = '{pattern}'\ncolumns = {{ k = 'text' }}\n\
             [[queries]]\noutput = 'o.csv'\nfrom = 't'\nselect = ['k']\n"
        );
        Plan::parse(&text).unwrap()
    }

    #[test]
    fn what_arrives_is_the_only_file_of_the_plan() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("spool");
        for pattern in ["*", "t.csv", "a/b/*.csv", "?/*_*", "**"] {
            let plan = plan(pattern);
            let spool = Spool::write(&folder, &plan, &b"k\n1\n"[..]).unwrap();
            let tables = crate::dataset::scan(spool.path(), &plan).unwrap();
            assert_eq!((tables[0].files.len(), tables[0].files[0].bytes), (1, 4), "{pattern}");
            spool.remove();
            assert!(!folder.exists());
        }
    }

    #[test]
    fn nothing_and_several_tables_are_refused() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("spool");
        let error = Spool::write(&folder, &plan("*"), io::empty()).err().unwrap();
        assert!(error.to_string().contains("nothing arrived"), "{error}");
        let coffee = Plan::parse(cortado_engine::COFFEE).unwrap();
        let error = Spool::write(&folder, &coffee, &b"k\n"[..]).err().unwrap();
        assert!(error.to_string().contains("has 5"), "{error}");
        assert!(!folder.exists());
        let first = Spool::write(&folder, &plan("*"), &b"k\n"[..]).unwrap();
        let error = Spool::write(&folder, &plan("*"), &b"k\n"[..]).err().unwrap();
        assert!(error.to_string().contains("go on with --data"), "{error}");
        assert!(first.path().join("stdin").exists());
    }
}
