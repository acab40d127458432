//! Lists of jobs. They are asked for page by page, and have one of two kinds of rows: a whole [`JobStatus`], or a
//! [`ListedJob`].

use serde::Serialize;

use crate::client::{ClientRequest, ClientResponse};
use crate::id::{JobId, NodeId};
use crate::job::{JobState, JobStatus, ListedJob};

/// One job in a list.
pub trait JobRow: Serialize + Sized {
    /// The request for a page of such rows, of the jobs with an id above `after`.
    fn request(after: Option<JobId>) -> ClientRequest;

    /// The rows of an answer to that request.
    ///
    /// # Errors
    /// The answer, if it is of another kind.
    fn page(response: ClientResponse) -> Result<Vec<Self>, Box<ClientResponse>>;

    /// The job.
    fn job(&self) -> JobId;

    /// Its state, as the answering node sees it.
    fn state(&self) -> &JobState;

    /// Its coordinator, as the answering node sees it.
    fn coordinator(&self) -> NodeId;
}

impl JobRow for JobStatus {
    fn request(after: Option<JobId>) -> ClientRequest {
        ClientRequest::Jobs { after }
    }

    fn page(response: ClientResponse) -> Result<Vec<Self>, Box<ClientResponse>> {
        match response {
            ClientResponse::Jobs(page) => Ok(page),
            other => Err(Box::new(other)),
        }
    }

    fn job(&self) -> JobId {
        self.job
    }

    fn state(&self) -> &JobState {
        &self.state
    }

    fn coordinator(&self) -> NodeId {
        self.coordinator
    }
}

impl JobRow for ListedJob {
    fn request(after: Option<JobId>) -> ClientRequest {
        ClientRequest::JobStates { after }
    }

    fn page(response: ClientResponse) -> Result<Vec<Self>, Box<ClientResponse>> {
        match response {
            ClientResponse::JobStates(page) => Ok(page),
            other => Err(Box::new(other)),
        }
    }

    fn job(&self) -> JobId {
        self.job
    }

    fn state(&self) -> &JobState {
        &self.state
    }

    fn coordinator(&self) -> NodeId {
        self.coordinator
    }
}

/// The pages of a list so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing<Row> {
    /// The jobs, in the order of their ids.
    pub jobs: Vec<Row>,
    /// Why jobs may be missing. The tail of a page says that in a sentence, if too few members have answered.
    pub gap: Option<String>,
}

impl<Row> Default for Listing<Row> {
    fn default() -> Self {
        Self { jobs: Vec::new(), gap: None }
    }
}

impl<Row: JobRow> Listing<Row> {
    /// The id after which the next page begins.
    #[must_use]
    pub fn after(&self) -> Option<JobId> {
        self.jobs.last().map(Row::job)
    }

    /// Adds a page, and returns whether it is the last one. Only larger ids are accepted, so a list ends whatever a node
    /// answers.
    pub fn add(&mut self, page: Vec<Row>, tail: &[u8]) -> bool {
        let (before, after) = (self.jobs.len(), self.after());
        self.jobs.extend(page.into_iter().filter(|row| Some(row.job()) > after));
        if !tail.is_empty() {
            self.gap = Some(String::from_utf8_lossy(tail).into_owned());
        }
        self.jobs.len() - before < crate::limits::JOBS_PER_ANSWER
    }
}
