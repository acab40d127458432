//! The way from a session to its cluster.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::{JobId, Rules};
use futures_util::future::BoxFuture;

use crate::Error;
use crate::progress::Observer;

/// The outcome of a call, later. It may be dropped at any time.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Carries the requests and the files of a session.
pub trait Port: Send + Sync {
    /// Sends a request, again if the cluster is not available for a while. Returns the answer and its tail.
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)>;

    /// The slots and the rules of a new job.
    fn terms(&self) -> Reply<'_, (u8, Rules)>;

    /// Sends the batches that the cluster lacks of a submitted job. Its files are named from `root`.
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()>;

    /// Waits until a job is done, and sends the batches again that its coordinator asks for. Any other end is
    /// [`Error::Ended`].
    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus>;

    /// Checks that the temporary folder may take so many more bytes.
    ///
    /// # Errors
    /// If its disk has to keep them free.
    fn check_room(&self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }
}

impl dyn Port {
    /// The state of a job once a request is carried out.
    pub(crate) async fn status_after(&self, request: ClientRequest) -> Result<JobStatus, Error> {
        match self.ask(request).await? {
            (ClientResponse::Status(status), _) => Ok(status),
            _ => Err(Error::unexpected()),
        }
    }

    /// One chunk of a result.
    pub(crate) async fn chunk(&self, job: JobId, chunk: u64) -> Result<Bytes, Error> {
        match self.ask(ClientRequest::Result { job, chunk }).await? {
            (ClientResponse::Chunk, bytes) => Ok(bytes),
            _ => Err(Error::unexpected()),
        }
    }
}
