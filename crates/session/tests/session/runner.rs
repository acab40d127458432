//! Runs scripts of statements and their rows. The tests of a cluster share this file.

use std::io;
use std::path::Path;

use cortado_session::{Answer, Options};
use sqllogictest::{DB, DBOutput, DefaultColumnType, Runner};
use tokio::runtime::{Handle, Runtime};

struct Database<F>(F);

impl<F: AsyncFnMut(&str) -> Result<Answer, String>> DB for Database<F> {
    type ColumnType = DefaultColumnType;
    type Error = io::Error;

    fn run(&mut self, sql: &str) -> io::Result<DBOutput<DefaultColumnType>> {
        let shown = |value: Option<String>| match value {
            None => "NULL".to_owned(),
            Some(text) if text.is_empty() => "(empty)".to_owned(),
            Some(text) => text,
        };
        Ok(match Handle::current().block_on(self.0(sql)).map_err(io::Error::other)? {
            Answer::Rows(rows) => {
                let types = vec![DefaultColumnType::Any; rows.columns.len()];
                let rows = rows.values(usize::MAX).unwrap().into_iter();
                DBOutput::Rows {
                    types,
                    rows: rows.map(|row| row.into_iter().map(shown).collect()).collect(),
                }
            }
            Answer::Created { rows, .. }
            | Answer::Inserted { rows, .. }
            | Answer::Updated { rows, .. }
            | Answer::Deleted { rows, .. } => DBOutput::StatementComplete(rows),
            _ => DBOutput::StatementComplete(0),
        })
    }
}

/// Runs each script of some folders below `root` in a session of its own. Their files are in `root/data`.
pub(crate) fn run_scripts<F: AsyncFnMut(&str) -> Result<Answer, String> + Send>(
    root: &Path,
    folders: &[&str],
    connect: impl Fn(Options) -> F,
) {
    let runtime = Runtime::new().unwrap();
    let _entered = runtime.enter();
    let files = folders.iter().flat_map(|name| root.join(name).read_dir().unwrap());
    let files = files.map(|entry| entry.unwrap().path());
    let scripts: Vec<_> =
        files.filter(|path| path.extension().is_some_and(|extension| extension == "slt")).collect();
    assert!(!scripts.is_empty());
    let mut failures = Vec::new();
    for script in scripts {
        let options = Options { data: root.join("data"), ..Options::default() };
        let mut runner = Runner::new(|| std::future::ready(Ok(Database(connect(options.clone())))));
        let records = sqllogictest::parse_file(script).unwrap().into_iter();
        failures.extend(records.filter_map(|record| Some(runner.run(record).err()?.to_string())));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
