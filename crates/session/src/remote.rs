//! Runs the jobs of a session on a cluster. `docs/internals/protocol.md` describes the steps for stored tables.

mod compat;
mod fetching;
mod loads;
mod tables;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::sql::StoredTable;
use cortado_protocol::catalog::{CatalogRequest, ListedTable};
use cortado_protocol::client::{ClientRequest, ClientResponse, StageProfile};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::{JobId, Rules};
use tokio::task::JoinHandle;

use self::tables::{Descriptions, Listed};
use crate::job::{Done, Job, Purpose};
use crate::kind::Kind;
use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::requests::status_after;
use crate::staging::Staging;
use crate::views::directory::Directory;
use crate::{Error, terms};

/// A cluster, and what the present statement knows of it.
pub(crate) struct Remote {
    pub(crate) port: Arc<dyn Port>,
    /// The folder for results.
    temporary: PathBuf,
    descriptions: Descriptions,
    /// The slots and the rules of a new job.
    terms: Option<(u8, Rules)>,
    /// The tables. A statement lists them once, so it sees all of them at one moment.
    listed: Option<Listed>,
    /// The streams, likewise.
    directory: Option<Arc<Directory>>,
    /// A submission under way. It goes on if the statement is given up, so that its job can be cancelled.
    submission: Option<JoinHandle<Result<JobStatus, Error>>>,
    /// The job that is submitted, and has not ended.
    running: Option<JobId>,
}

impl Remote {
    pub(crate) fn new(port: Arc<dyn Port>, temporary: PathBuf) -> Self {
        let (descriptions, terms, listed, directory, submission, running) = Default::default();
        Self { port, temporary, descriptions, terms, listed, directory, submission, running }
    }

    /// Forgets what an earlier statement has seen.
    pub(crate) fn begin_statement(&mut self) {
        (self.listed, self.submission, self.running) = (None, None, None);
        self.terms.take_if(|(_, rules)| *rules < Rules::NEWEST);
        self.forget_streams();
    }

    /// Makes the next [`Remote::directory`] a new one.
    pub(crate) fn forget_streams(&mut self) {
        self.directory = None;
    }

    pub(crate) async fn directory(&mut self) -> Result<Arc<Directory>, Error> {
        if let Some(directory) = &self.directory {
            return Ok(Arc::clone(directory));
        }
        // The list of tables waits for a cluster that forms, and says best why nodes are missed.
        self.listed().await?;
        let directory = Directory::list(Arc::<dyn Port>::clone(&self.port)).await?;
        Ok(Arc::clone(self.directory.insert(Arc::new(directory))))
    }

    pub(crate) async fn terms(&mut self) -> Result<(u8, Rules), Error> {
        if let Some(terms) = self.terms {
            return Ok(terms);
        }
        let (view, rules) = self.port.terms().await?;
        terms::check_sql(rules)?;
        Ok(*self.terms.insert((view.slots, rules)))
    }

    async fn listed(&mut self) -> Result<&Listed, Error> {
        let listed = match self.listed.take() {
            Some(listed) => listed,
            None => {
                let (_, rules) = self.terms().await?;
                Listed::now(&*self.port, rules).await?
            }
        };
        Ok(self.listed.insert(listed))
    }

    /// The table with a name, or with `OWNER:NAME`. The caller's own comes first.
    async fn state(&mut self, name: &str) -> Result<Option<ListedTable>, Error> {
        let me = self.port.caller().name.clone();
        let is_qualified = |of: &ListedTable| name.split_once(':') == Some((&of.owner, &of.name));
        let named =
            self.listed().await?.tables.iter().filter(|of| of.name == name || is_qualified(of));
        Ok(named
            .max_by_key(|of| (of.owner == me && of.name == name, is_qualified(of), of.exists()))
            .cloned())
    }

    /// Refuses a name that several owners have given to tables, unless the caller is one of them.
    pub(crate) async fn check_unique(&mut self, name: &str) -> Result<(), Error> {
        if self.other_owner(name).await?.is_none() {
            return Ok(());
        }
        let named = self.listed().await?.tables.iter().filter(|of| of.name == name && of.exists());
        match &Vec::from_iter(named.map(|of| format!("\"{}:{name}\"", of.owner)))[..] {
            [] | [_] => Ok(()),
            several => Err(Error::BadInput(format!(
                "several owners have a table '{name}'; write {}",
                several.join(" or ")
            ))),
        }
    }

    /// The owner of the table with a name, unless that is the caller.
    pub(crate) async fn other_owner(&mut self, name: &str) -> Result<Option<String>, Error> {
        let owner = self.state(name).await?.map(|state| state.owner);
        Ok(owner.filter(|owner| *owner != self.port.caller().name))
    }

    /// What a name stands for. A client can give its table the name of a stream or a view that it does not see. So a
    /// table comes first only for its owner, and last for all others.
    pub(crate) async fn kind_of(&mut self, name: &str) -> Result<Option<Kind>, Error> {
        let table = self.state(name).await?.filter(ListedTable::exists);
        if table.as_ref().is_some_and(|table| table.owner == self.port.caller().name) {
            return Ok(Some(Kind::Table));
        }
        let directory = self.directory().await?;
        if directory.stream(name).is_some() {
            return Ok(Some(Kind::Stream));
        }
        Ok(directory.view(name).await?.map(|_| Kind::View).or(table.map(|_| Kind::Table)))
    }

    /// Whether another owner has a table with a name that stands for a stream or a view.
    pub(crate) async fn is_hidden(&mut self, name: &str) -> Result<bool, Error> {
        Ok(self.other_owner(name).await?.is_some()
            && self.kind_of(name).await?.is_some_and(|kind| kind != Kind::Table))
    }

    /// The shortest name of each table.
    pub(crate) async fn table_names(&mut self) -> Result<Vec<String>, Error> {
        let (me, mut names) = (self.port.caller().name.clone(), Vec::new());
        for alike in self.listed().await?.tables.chunk_by(|a, b| a.name == b.name) {
            names.extend(alike.iter().filter(|of| of.exists()).map(|of| {
                match alike.len() == 1 || of.owner == me {
                    true => of.name.clone(),
                    false => format!("{}:{}", of.owner, of.name),
                }
            }));
        }
        Ok(names)
    }

    pub(crate) async fn has_catalog(&mut self) -> Result<bool, Error> {
        Ok(self.listed().await?.version.is_some())
    }

    pub(crate) async fn table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
        let Some(state) = self.state(name).await? else { return Ok(None) };
        let why = match self.descriptions.of(&*self.port, &state).await {
            Err(Error::NotFound(why)) => why,
            described => return described,
        };
        // The statement keeps its own list.
        let (_, rules) = self.terms().await?;
        let tables = Listed::now(&*self.port, rules).await?.tables;
        let Some(now) = tables.iter().find(|of| of.head == state.head) else { return Ok(None) };
        let listed = BTreeSet::from_iter(&now.loads);
        Err(match state.loads.iter().all(|load| listed.contains(load)) {
            true => Error::Incomplete(format!(
                "the table '{name}' lacks a load: {why}. If it is lost for good, `cortado delete \
                 JOB` takes it out of the table. The first load takes the table along"
            )),
            false => Error::Conflict(format!("the table '{name}' has changed: {why}; ask again")),
        })
    }

    /// The load that has begun to create a table, and has not ended.
    pub(crate) async fn unfinished(&mut self, name: &str) -> Result<Option<JobId>, Error> {
        let Some(table) = self.state(name).await?.filter(|of| !of.exists()) else {
            return Ok(None);
        };
        Ok(self.progress(table.head).await?.filter(|state| !state.is_final()).map(|_| table.head))
    }

    /// Deletes a table, or the beginning of one. Returns whether there was any.
    pub(crate) async fn drop_table(
        &mut self,
        name: &str,
        listener: &dyn Listener,
    ) -> Result<bool, Error> {
        let Some(state) = self.state(name).await? else { return Ok(false) };
        if self.is_hidden(name).await? {
            return Ok(false);
        }
        self.check_unique(name).await?;
        if state.name == name && state.owner != self.port.caller().name {
            listener.tell(Event::Note(&format!("the table '{name}' belongs to '{}'", state.owner)));
        }
        let was_there = state.exists() || self.unfinished(name).await?.is_some();
        match self.listed().await?.version {
            Some(_) => self.change(CatalogRequest::Remove(state.head)).await?,
            None => compat::drop_table(&*self.port, &state, listener).await?,
        }
        Ok(was_there)
    }

    async fn change(&self, request: CatalogRequest) -> Result<(), Error> {
        self.port.ask(ClientRequest::Catalog(request)).await.map(drop)
    }

    /// Submits a job and uploads its files.
    pub(crate) async fn start(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Arc<JobSpec>, Error> {
        let spec = Arc::new(match purpose {
            Purpose::Query => self.submit(job, terms::new_job_id()).await?,
            Purpose::Create => self.submit_load(job, None).await?,
            Purpose::Insert(head) => self.submit_load(job, Some(head)).await?,
        });
        listener.tell(Event::Submitted(spec.job));
        if !job.prepared.plan.tables().is_empty() {
            let sent = self.port.upload(&spec, &job.root, listener).await;
            self.settle(job, sent, listener).await?;
        }
        Ok(spec)
    }

    async fn submit(&mut self, job: &Job, id: JobId) -> Result<JobSpec, Error> {
        let (slots, rules) = self.terms().await?;
        let spec = job.spec(id, slots);
        let request = ClientRequest::submit(rules, spec.clone());
        let port = Arc::clone(&self.port);
        let submission = tokio::spawn(async move { status_after(&*port, request).await });
        let submitted = self.submission.insert(submission).await;
        self.submission = None;
        submitted.map_err(|error| Error::Unreachable(error.to_string()))??;
        self.running = Some(id);
        Ok(spec)
    }

    /// Waits for the end of a job that was started, and fetches its result.
    pub(crate) async fn finish(
        &mut self,
        job: &Job,
        spec: &Arc<JobSpec>,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        let ended = self.port.wait(spec, &job.root, listener).await;
        let status = self.settle(job, ended, listener).await?;
        let fetched = fetching::fetch(&self.port, &status, &self.temporary).await;
        let done = self.settle(job, fetched, listener).await?;
        self.running = None;
        Ok(done)
    }

    /// After an error, says how the running job can be continued, or cancels it if it can't be.
    async fn settle<T>(
        &mut self,
        job: &Job,
        step: Result<T, Error>,
        listener: &dyn Listener,
    ) -> Result<T, Error> {
        match (&step, self.running) {
            (Ok(_), _) | (_, None) => {}
            (Err(Error::Ended(_) | Error::NotFound(_)), _) => self.running = None,
            (Err(Error::Unreachable(_)), Some(id)) => {
                job.staging.iter().for_each(Staging::keep);
                listener.tell(Event::Left { job: id, data: &job.root });
            }
            // The first error says more than a failed cancellation, after which the job expires.
            (Err(_), _) => drop(self.cancel().await),
        }
        step
    }

    /// Cancels the job of a statement that was given up, and returns its state.
    pub(crate) async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        if let Some(submission) = self.submission.take()
            && let Ok(Ok(status)) = submission.await
        {
            self.running = Some(status.job);
        }
        let Some(job) = self.running.take() else { return Ok(None) };
        status_after(&*self.port, ClientRequest::Cancel(job)).await.map(Some)
    }

    pub(crate) async fn profile(&self, job: JobId) -> Result<Vec<StageProfile>, Error> {
        match self.port.ask(ClientRequest::Profile(job)).await? {
            (ClientResponse::Profile(stages), _) => Ok(stages),
            _ => Err(Error::unexpected()),
        }
    }
}
