//! The way from a session inside this node to its cluster. Its requests outlast a change of coordinator.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::client::ClusterView;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::Caller;
use cortado_protocol::version::Versions;
use cortado_session::{Error, Observer, Options, OwnFiles, Port, Reply, Requests, Session, terms};
use tokio::runtime::Builder;

use crate::network::clients::Inside;

/// How long a request is repeated while the cluster is not available.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long a request for a job's state waits for news. It is below the time that an answer may take.
pub(crate) const WAIT_MS: u32 = 1_000;
/// Bytes that the operators of a session without files hold before they spill.
const MEMORY: usize = 16 << 20;
/// The stack of a session's thread, which the planner uses, too.
pub(crate) const STACK_BYTES: usize = cortado_engine::STACK_BYTES + (8 << 20);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends a request until the answer is no error of a `passing` kind, or the patience is over.
pub(crate) async fn ask(
    inside: &Inside,
    request: ClientRequest,
    passing: &[ErrorKind],
) -> Result<(ClientResponse, Bytes), ClientError> {
    let since = Instant::now();
    loop {
        match inside.ask(request.clone()).await {
            Err(error) if passing.contains(&error.kind) && since.elapsed() < PATIENCE => {
                tokio::time::sleep(PAUSE).await
            }
            answer => return answer,
        }
    }
}

impl Requests for Inside {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Box::pin(async { Ok(ask(self, request, &[ErrorKind::Unavailable]).await?) })
    }

    fn terms(&self) -> Reply<'_, (ClusterView, Rules)> {
        let look = move || async move {
            match Requests::ask(self, ClientRequest::Cluster).await? {
                (ClientResponse::Cluster(view), tail) => Ok((view, Versions::decode(&tail))),
                _ => Err(Error::unexpected()),
            }
        };
        Box::pin(terms::for_new_work(look, PATIENCE, Error::Unreachable))
    }

    fn caller(&self) -> &Caller {
        Self::caller(self)
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }
}

impl Port for Inside {
    fn upload<'a>(
        &'a self,
        _: &'a Arc<JobSpec>,
        _: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        Box::pin(async { Err(Error::Forbidden("this session reads no files".to_owned())) })
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        _: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        Box::pin(async {
            loop {
                match Requests::ask(self, ClientRequest::Status { job: spec.job, wait_ms: WAIT_MS })
                    .await?
                    .0
                {
                    ClientResponse::Status(status) if status.state.is_final() => {
                        return Error::ended(&status).map_or(Ok(status), Err);
                    }
                    ClientResponse::Status(_) => {}
                    _ => return Err(Error::unexpected()),
                }
            }
        })
    }
}

/// Runs a session that gets no statements of users, and blocks the thread meanwhile. Its temporary files are in `folder`.
pub(crate) fn run<T>(
    inside: Inside,
    folder: &Path,
    work: impl AsyncFnOnce(Session) -> T,
) -> io::Result<T> {
    let options = Options { memory: MEMORY, temporary: folder.to_owned(), ..Options::default() };
    let session = Session::new(Arc::new(inside), Arc::new(OwnFiles), Arc::default(), options);
    Ok(Builder::new_current_thread().enable_time().build()?.block_on(work(session)))
}
