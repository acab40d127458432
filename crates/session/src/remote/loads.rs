//! Submits the load that creates a table, or that adds to one.

use std::time::{Duration, Instant};

use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, ListedTable, PartId};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobSpec, JobState};

use super::{Remote, compat};
use crate::job::Job;
use crate::requests::{self, status_after};
use crate::{Error, terms};

/// Most submissions of one load. After a refusal, a newer list of the tables may give another outcome.
const ATTEMPTS: usize = 3;
/// The time that another client gets before its load is taken for abandoned.
const GRACE: Duration = Duration::from_secs(5);
const ASK_EVERY: Duration = Duration::from_millis(50);

impl Remote {
    /// Submits a load into the table with this head, or else the head of a new one.
    pub(super) async fn submit_load(
        &mut self,
        job: &Job,
        head: Option<JobId>,
    ) -> Result<JobSpec, Error> {
        let mut attempts = 1..ATTEMPTS;
        loop {
            let submitted = match head {
                Some(head) => self.submit_insert(job, head).await,
                None => self.submit_head(job).await,
            };
            self.listed = None;
            let is_refused = matches!(
                submitted,
                Err(Error::BadInput(_)
                    | Error::Conflict(_)
                    | Error::Forbidden(_)
                    | Error::NotFound(_))
            );
            let is_taken =
                submitted.as_ref().is_err_and(|of| of.code() == SqlState::DUPLICATE_TABLE);
            if !is_refused || is_taken || attempts.next().is_none() {
                return submitted;
            }
        }
    }

    /// The state of a load's job, if there is such a job.
    pub(super) async fn progress(&self, job: JobId) -> Result<Option<JobState>, Error> {
        match status_after(&*self.port, ClientRequest::Status { job, wait_ms: 0 }).await {
            Err(Error::NotFound(_)) => Ok(None),
            status => Ok(Some(status?.state)),
        }
    }

    async fn submit_insert(&mut self, job: &Job, head: JobId) -> Result<JobSpec, Error> {
        let listed = self.listed().await?;
        if listed.tables.iter().all(|table| table.head != head) {
            let message = format!("the table '{}' was dropped", job.prepared.plan.name());
            return Err(Error::NotFound(SqlState::UNDEFINED_TABLE.tag(message)));
        }
        let id = listed
            .version
            .map_or_else(|| compat::insert_id(head), |version| new_id(version, false));
        self.submit(job, id).await
    }

    async fn submit_head(&mut self, job: &Job) -> Result<JobSpec, Error> {
        let me = self.port.caller().name.clone();
        let (name, listed) = (job.prepared.plan.name(), self.listed().await?);
        let has_name =
            |of: &&ListedTable| of.name == name && (of.owner == me || listed.version.is_none());
        let (version, begun) = (listed.version, listed.tables.iter().find(has_name).cloned());
        if let Some(begun) = begun {
            if let Some(spec) = self.continue_head(job, &begun).await? {
                return Ok(spec);
            }
            match version {
                Some(_) => self.change(CatalogRequest::Abort(begun.head)).await?,
                None => requests::delete(&*self.port, begun.head, true).await?,
            }
        }
        if let Some(version) = version {
            return self.submit(job, new_id(version, true)).await;
        }
        for head in compat::heads(name) {
            match self.submit(job, head).await {
                Err(Error::NotFound(_)) => {}
                submitted => return submitted,
            }
        }
        Err(Error::BadInput(format!(
            "the name '{name}' was used {} times: choose another one",
            u16::MAX
        )))
    }

    /// Continues the load that has the name, if it is the same one. Returns `None` if that load will never end well.
    async fn continue_head(
        &mut self,
        job: &Job,
        ListedTable { name, head, .. }: &ListedTable,
    ) -> Result<Option<JobSpec>, Error> {
        let (mut state, until) = (self.progress(*head).await?, Instant::now() + GRACE);
        // Two queries may give different rows with one specification, so their loads are never joined.
        let is_own = job.staging.is_some() && PartId::of(*head).is_some();
        while state.as_ref().is_none_or(|state| is_own && !state.is_final())
            && Instant::now() < until
        {
            tokio::time::sleep(ASK_EVERY).await;
            state = self.progress(*head).await?;
        }
        let message = match state {
            None | Some(JobState::Failed { .. } | JobState::Cancelled) => return Ok(None),
            Some(JobState::Done) => format!("the table '{name}' exists"),
            Some(_) => match self.submit(job, *head).await {
                Err(Error::BadInput(_) | Error::Conflict(_)) => format!(
                    "the job {head} has begun to create the table '{name}' with other files, another \
                     query or another release; `cortado resume {head} --data DIR` continues it, and \
                     `DROP TABLE {name}` gives it up"
                ),
                Ok(_) if is_own => {
                    self.running = None;
                    return Ok(None);
                }
                submitted => return submitted.map(Some),
            },
        };
        Err(Error::Conflict(SqlState::DUPLICATE_TABLE.tag(message)))
    }
}

fn new_id(version: u64, creates: bool) -> JobId {
    PartId { version, creates, random: terms::new_job_id().0 as u64 }.job()
}
