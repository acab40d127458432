//! Runs the scripts of `tests/sql/` in one process and on a cluster, and those of `tests/sql/cluster/` only on a
//! cluster. Their files are in `tests/sql/data/`.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::sync::Arc;

use cortado::sql::{Answer, Options, Session};
use sqllogictest::{DB, DBOutput, DefaultColumnType, Runner};
use tests::cluster::Cluster;
use tokio::runtime::{Handle, Runtime};

struct Database(Session);

impl DB for Database {
    type ColumnType = DefaultColumnType;
    type Error = cortado::Error;

    fn run(&mut self, sql: &str) -> Result<DBOutput<DefaultColumnType>, Self::Error> {
        let shown = |value: Option<String>| match value {
            None => "NULL".to_owned(),
            Some(text) if text.is_empty() => "(empty)".to_owned(),
            Some(text) => text,
        };
        Ok(match Handle::current().block_on(self.0.run(sql))? {
            Answer::Rows(rows) => {
                let types = vec![DefaultColumnType::Any; rows.columns.len()];
                let rows = rows.values(usize::MAX)?.into_iter();
                DBOutput::Rows {
                    types,
                    rows: rows.map(|row| row.into_iter().map(shown).collect()).collect(),
                }
            }
            Answer::Created { rows, .. } | Answer::Inserted { rows, .. } => {
                DBOutput::StatementComplete(rows)
            }
            _ => DBOutput::StatementComplete(0),
        })
    }
}

fn run_scripts(folders: &[&str], connect: impl Fn(Options) -> Session) {
    let (runtime, folder) =
        (Runtime::new().unwrap(), Path::new(env!("CARGO_MANIFEST_DIR")).join("sql"));
    let _entered = runtime.enter();
    let files = folders.iter().flat_map(|name| folder.join(name).read_dir().unwrap());
    let files = files.map(|entry| entry.unwrap().path());
    let scripts: Vec<_> =
        files.filter(|path| path.extension().is_some_and(|of| of == "slt")).collect();
    assert!(!scripts.is_empty());
    let mut failures = Vec::new();
    for script in scripts {
        let options = Options { data: folder.join("data"), ..Options::default() };
        let mut runner = Runner::new(|| std::future::ready(Ok(Database(connect(options.clone())))));
        let records = sqllogictest::parse_file(script).unwrap().into_iter();
        failures.extend(records.filter_map(|record| Some(runner.run(record).err()?.to_string())));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn scripts_pass_in_one_process() {
    run_scripts(&["."], Session::in_process);
}

#[test]
fn scripts_pass_on_a_cluster() {
    let cluster = Cluster::up(3);
    run_scripts(&[".", "cluster"], |options| {
        Session::new(Arc::new(cortado::Cluster::from_folder(&cluster.dir()).unwrap()), options)
    });
}
