//! Submits the load that creates a table, or that adds to one, and reads what loads have stored.

use std::time::Duration;

use cortado_engine::sql::{SqlState, StoredTable};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Fate, Object};
use cortado_protocol::job::{JobSpec, JobState};
use cortado_sdk::{Error, requests};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::Instant;

use super::{Remote, new_load_id};
use crate::job::{Job, loaded};

/// Descriptions that are fetched at the same time.
const AT_ONCE: usize = 8;
/// The time that another client gets before its load is taken for abandoned.
const GRACE: Duration = Duration::from_secs(5);
const ASK_EVERY: Duration = Duration::from_millis(50);

impl Remote {
    /// The results of those loads of a table that are no parts yet.
    pub(crate) async fn describe(&mut self, table: &Object) -> Result<Vec<StoredTable>, Error> {
        let (loads, port) =
            (table.content.as_ref().map_or(&[][..], |content| &content.loads), &*self.port);
        let known = &self.shared.descriptions;
        let asked = stream::iter(loads.to_vec()).map(|load| async move {
            if let Some(described) = known.get(&load) {
                return Ok(described);
            }
            let result = requests::chunk(port, load, 0).await?;
            loaded(&result).inspect(|described: &StoredTable| {
                known.insert(load, described.clone(), result.len())
            })
        });
        let described = asked.buffered(AT_ONCE).try_collect().await;
        let Err(Error::NotFound(why)) = described else { return described };
        let is_same = |now: &Object| {
            (now.id, now.changed) == (table.id, table.changed)
                && now.content.as_ref().is_none_or(|content| content.loads == loads)
        };
        if !self.catalog.list().await?.objects.values().any(is_same) {
            return Err(Error::stale());
        }
        Err(Error::incomplete(format!(
            "the table '{}' lacks a load: {why}. If it is lost for good, `cortado delete JOB` takes it out of the \
             table. Without its first load, only DROP TABLE helps",
            table.name
        )))
    }

    /// A statement begins again if another one was faster, or the catalog does not take its id any more.
    pub(super) async fn submit_write(&mut self, job: &Job, id: JobId) -> Result<JobSpec, Error> {
        match self.submit(job, id).await {
            Err(Error::Conflict(why)) => {
                Err(Error::Conflict(SqlState::SERIALIZATION.with(why.message)))
            }
            Err(Error::NotFound(_)) => Err(Error::stale()),
            submitted => submitted,
        }
    }

    /// A load begins again if a statement has dropped, replaced or rewritten its table.
    pub(super) async fn check_not_overtaken(&self, job: JobId) -> Result<(), Error> {
        if !job.is_load() {
            return Ok(());
        }
        match self.catalog.fate(job).await? {
            Fate::Overtaken => Err(Error::stale()),
            Fate::Committed => Err(Error::ended(format!(
                "the load {job} has stored its rows, and a later statement has deleted its job; do not run it again"
            ))),
            Fate::Open | Fate::GivenUp | Fate::Unknown => Ok(()),
        }
    }

    pub(super) async fn submit_head(&mut self, job: &Job) -> Result<JobSpec, Error> {
        let (name, listed) = (job.prepared.plan.name(), self.catalog.list().await?);
        let has_name =
            |table: &&Object| table.name == name && table.owner == self.port.caller().name;
        if let Some(begun) = listed.objects.values().find(has_name) {
            if begun.exists {
                return Err(Error::stale());
            }
            match self.await_job(begun.id).await? {
                Some(JobState::Done) => return Err(Error::stale()),
                Some(state) if !state.is_final() => return self.continue_head(job, begun).await,
                _ => drop(self.catalog.ask(CatalogRequest::Abort(begun.id)).await?),
            }
        }
        self.submit_write(job, new_load_id(listed.version, true)).await
    }

    /// The state of a load that has taken a name. Its client may be about to submit it.
    pub(crate) async fn await_job(&self, load: JobId) -> Result<Option<JobState>, Error> {
        let until = Instant::now() + GRACE;
        loop {
            match requests::state(&*self.port, load).await? {
                None if Instant::now() < until => tokio::time::sleep(ASK_EVERY).await,
                state => return Ok(state),
            }
        }
    }

    /// Continues the load that has the name, if it is the same one.
    async fn continue_head(&mut self, job: &Job, begun: &Object) -> Result<JobSpec, Error> {
        match self.submit(job, begun.id).await {
            Err(Error::BadInput(_) | Error::Conflict(_)) => Err(Error::being_created(begun)),
            Err(Error::NotFound(_)) => Err(Error::stale()),
            submitted => submitted,
        }
    }
}
