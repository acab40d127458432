//! A job of a statement, before and after it runs.

use std::path::PathBuf;

use cortado_engine::Receipt;
use cortado_engine::sql::{Prepared, StoredTable};
use cortado_protocol::JobId;
use cortado_protocol::job::{JobSpec, TableFiles};
use tempfile::NamedTempFile;

use crate::{Error, dataset};

/// A plan with its files.
#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) prepared: Prepared,
    /// The folder from which the files are named.
    pub(super) root: PathBuf,
    pub(super) tables: Vec<TableFiles>,
    /// The owner of the table that gets an `INSERT`; otherwise empty.
    pub(super) owner: String,
}

impl Job {
    /// Finds the files of a plan.
    pub(super) async fn new(prepared: Prepared, root: PathBuf) -> Result<Self, Error> {
        let (plan, folder) = (prepared.plan.clone(), root.clone());
        let tables = match plan.tables() {
            [] => vec![TableFiles::none()],
            _ => blocking(move || Ok(dataset::scan(&folder, &plan)?)).await?,
        };
        Ok(Self { prepared, root, tables, owner: String::new() })
    }

    /// Its specification, with at least so many slots.
    pub(super) fn spec(&self, job: JobId, slots: u8) -> JobSpec {
        let Prepared { plan, text } = &self.prepared;
        JobSpec {
            job,
            owner: self.owner.clone(),
            plan_name: plan.name().to_owned(),
            plan_toml: text.clone(),
            slots: crate::job::slots_for(plan, slots),
            tables: self.tables.clone(),
        }
    }
}

/// What becomes of a job's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// They are its result.
    Query,
    /// They are a new table.
    Create,
    /// They are added to the table that this load has created.
    Insert(JobId),
}

/// A job that is done.
pub(super) struct Done {
    /// Its id, if a cluster has it.
    pub(super) job: Option<JobId>,
    pub(super) receipt: Receipt,
    /// Its first result file, and the rows in it.
    pub(super) file: NamedTempFile,
    pub(super) rows: u64,
    /// The rows that each stage has made, if the job ran in this process.
    pub(super) rows_by_stage: Vec<u64>,
}

impl Done {
    /// What a load has stored.
    pub(super) fn table(&self) -> Result<StoredTable, Error> {
        let path = self.file.path();
        stored_table(&std::fs::read(path).map_err(|source| Error::io("read", path, source))?)
    }
}

/// Reads the description at the start of a load's result.
pub(super) fn stored_table(result: &[u8]) -> Result<StoredTable, Error> {
    let first = serde_json::Deserializer::from_slice(result).into_iter().next();
    first.and_then(Result::ok).ok_or_else(|| {
        Error::Incomplete("a load does not describe its table; is it of a newer version?".into())
    })
}

/// Does work that waits for a disk on another thread, so that the caller can give it up.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::Incomplete(error.to_string()))?
}
