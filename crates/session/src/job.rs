//! A job of a statement, before and after it runs.

use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::Prepared;
use cortado_engine::{Receipt, Type};
use cortado_protocol::JobId;
use cortado_protocol::job::{JobSpec, TableFiles};
use cortado_sdk::Error;
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::files::machine::Machine;
use crate::files::staging::Staging;
use crate::results::csv::Csv;
use crate::results::rows::{Content, Rows};
use crate::terms;

/// A plan with its files.
#[derive(Clone)]
pub(crate) struct Job {
    pub(crate) prepared: Prepared,
    /// The folder from which the files are named.
    pub(crate) root: PathBuf,
    /// The client that has that folder, and uploads the files. Otherwise this process has it.
    pub(crate) client: Option<Arc<Client>>,
    /// Keeps that folder, if it is a temporary one.
    pub(crate) staging: Option<Staging>,
    pub(crate) tables: Vec<TableFiles>,
    /// The owner of the table that gets an `INSERT`, or that of a veiled statement's jobs; otherwise empty.
    pub(crate) owner: String,
    /// Whether its caller may not look at it.
    pub(crate) is_veiled: bool,
}

impl Job {
    /// Finds the files of a plan.
    pub(crate) async fn new(
        prepared: Prepared,
        root: PathBuf,
        machine: &Machine,
    ) -> Result<Self, Error> {
        let mut job = Self { root, ..Self::without_files(prepared) };
        if !job.prepared.plan.tables().is_empty() {
            job.tables = machine.scan(job.root.clone(), job.prepared.clone()).await?;
            job.client = machine.client().cloned();
        }
        Ok(job)
    }

    pub(crate) fn without_files(prepared: Prepared) -> Self {
        let (root, client, staging, owner, is_veiled) = Default::default();
        Self { prepared, root, client, staging, tables: vec![TableFiles::none()], owner, is_veiled }
    }

    /// Its specification, with at least so many slots.
    pub(crate) fn spec(&self, job: JobId, slots: u8) -> JobSpec {
        let Prepared { plan, text } = &self.prepared;
        JobSpec {
            job,
            owner: self.owner.clone(),
            plan_name: plan.name().to_owned(),
            plan_toml: text.clone(),
            slots: terms::slots_for(plan, slots),
            tables: self.tables.clone(),
        }
    }
}

/// What becomes of a job's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// They are its result.
    Query,
    /// The same, but the job has no log. It `keeps` its result, or else only this session gets it.
    Transient { keeps: bool, is_profiled: bool },
    /// They are a new table.
    Create,
    /// They are added to a table, as this version of the catalog defines it.
    Insert { version: u64 },
}

/// A job that is done.
pub(crate) struct Done {
    /// Its id, if a cluster has it.
    pub(crate) job: Option<JobId>,
    pub(crate) receipt: Receipt,
    /// Its first result file, and the rows in it.
    pub(crate) file: Csv,
    pub(crate) rows: u64,
    /// The rows that each stage has made, and its milliseconds on the nodes; as far as they are known.
    pub(crate) stages: Vec<(u64, Option<u64>)>,
    /// The blocks that it has made, if it ran in this process.
    pub(crate) blocks: Blocks,
}

impl Done {
    /// The rows of a query with these columns.
    pub(crate) fn into_rows(self, columns: Vec<(String, Type)>) -> Rows {
        let rows = Rows::new(columns, self.rows, Content::Csv(self.file));
        Rows { job: self.job, receipt: Some(Box::new(self.receipt)), ..rows }
    }

    /// What a load has stored.
    pub(crate) fn loaded<T: DeserializeOwned>(&self) -> Result<T, Error> {
        loaded(&self.file.read()?)
    }
}

/// Reads the description at the start of a load's result.
pub(crate) fn loaded<T: DeserializeOwned>(result: &[u8]) -> Result<T, Error> {
    let first = serde_json::Deserializer::from_slice(result).into_iter().next();
    first.and_then(Result::ok).ok_or_else(|| {
        Error::incomplete("a load does not describe its table; is it of a newer version?")
    })
}

/// Reads the receipt of a job.
///
/// # Errors
/// [`Error::Incomplete`] if the bytes are no receipt.
pub fn parse_receipt(bytes: &[u8]) -> Result<Receipt, Error> {
    Receipt::parse(bytes)
        .map_err(|error| Error::incomplete(format!("the receipt can't be read: {error}")))
}
