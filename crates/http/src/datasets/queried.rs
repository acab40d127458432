//! The datasets that a request with SQL reads. Its patterns reach only the caller's own, and only the
//! [reading process](super::reading) opens their files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_dataset::{Depth, Discovered};
use cortado_engine::sql::Prepared;
use cortado_protocol::JobId;
use cortado_protocol::job::TableFiles;
use cortado_protocol::rights::{Caller, Right};
use cortado_sdk::Error;
use cortado_session::{Finder, Reply, lock};
use serde::de::DeserializeOwned;

use super::folder::{self, Dataset};
use super::reading::{FindError, Question};
use super::store::Datasets;

/// Finds the files of a statement in its caller's datasets. Its methods block.
pub(crate) struct Queried {
    datasets: Arc<Datasets>,
    caller: Caller,
    /// The dataset in which patterns begin. Without one, each pattern begins with the name of its dataset.
    chosen: Option<String>,
    /// The datasets of the patterns that were located last, by name.
    named: Mutex<BTreeMap<String, Dataset>>,
}

/// Keeps datasets from changing while a job reads them, until it is dropped.
pub(crate) struct Hold {
    job: JobId,
    datasets: Vec<Dataset>,
}

impl Queried {
    pub(crate) fn new(datasets: Arc<Datasets>, caller: Caller, chosen: Option<String>) -> Self {
        Self { datasets, caller, chosen, named: Mutex::default() }
    }

    /// The folder in which patterns begin.
    pub(crate) fn folder(&self) -> Result<PathBuf, Error> {
        match &self.chosen {
            Some(name) => Ok(self.dataset(name, "")?.path),
            None => Ok(folder::home(&self.datasets.root, &self.caller.name)),
        }
    }

    /// Notes that a job reads the patterns that were located last.
    pub(crate) fn hold(&self, job: JobId) -> io::Result<Hold> {
        let mut hold = Hold { job, datasets: Vec::new() };
        for dataset in std::mem::take(&mut *lock(&self.named)).into_values() {
            if dataset.begin(job)? {
                hold.datasets.push(dataset);
            }
        }
        Ok(hold)
    }

    /// One of the caller's datasets, whose files are all complete. `advice` ends the message if there is none.
    fn dataset(&self, name: &str, advice: &str) -> Result<Dataset, Error> {
        self.caller.may(Right::Submit)?;
        let dataset = Dataset::new(&self.datasets.root, &self.caller.name, name);
        let dataset = dataset.map_err(|refused| Error::bad_input(refused.into_message()))?;
        if !dataset.exists() {
            return Err(Error::not_found(format!(
                "you have no dataset '{name}' on this node{advice}"
            )));
        }
        match dataset.incomplete().map_err(|source| Error::io("read", &dataset.path, source))? {
            Some(message) => Err(Error::conflict(message)),
            None => Ok(dataset),
        }
    }

    fn find<T: DeserializeOwned>(&self, question: Question) -> Reply<'_, T> {
        Box::pin(async {
            self.datasets.reads.find(question).await.map_err(|error| match error {
                FindError::NoThread(error) => Error::unreachable(error.to_string()),
                FindError::BadFiles(why) => Error::bad_input(why),
            })
        })
    }
}

impl Finder for Queried {
    fn locate(&self, data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error> {
        let (mut named, mut below) = (BTreeMap::new(), Vec::new());
        for written in patterns {
            let pattern = written.trim_start_matches("./");
            if pattern.starts_with('/') || pattern.split('/').any(|part| part.starts_with('.')) {
                return Err(Error::bad_input(format!(
                    "'{written}' is no path in a dataset: over HTTP, statements read only the files that you have \
                     sent with PUT /api/v1/datasets/NAME/PATH"
                )));
            }
            let first = pattern.split('/').next().unwrap_or_default();
            let name = self.chosen.as_deref().unwrap_or(first);
            if !named.contains_key(name) {
                let advice = "; a path begins with its dataset, as in 'may/sales.csv', unless ?dataset= names it";
                named.insert(name.to_owned(), self.dataset(name, advice)?);
            }
            below.push(pattern.to_owned());
        }
        *lock(&self.named) = named;
        Ok((data.to_owned(), below))
    }

    fn discover(
        &self,
        folder: PathBuf,
        pattern: String,
        options: toml::Table,
        types: Vec<(String, String)>,
        depth: Depth,
    ) -> Reply<'_, Discovered> {
        let options = options.to_string();
        self.find(Question::Columns { folder, pattern, options, types, depth })
    }

    fn scan(&self, folder: PathBuf, prepared: Prepared) -> Reply<'_, Vec<TableFiles>> {
        self.find(Question::Tables { folder, plan: prepared.text })
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        for dataset in &self.datasets {
            if let Err(error) = dataset.end(self.job, None) {
                tracing::error!(job = %self.job, %error, "it can't be noted that a dataset is free again");
            }
        }
    }
}
