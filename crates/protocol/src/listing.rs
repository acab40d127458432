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
