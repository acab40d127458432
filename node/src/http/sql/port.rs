//! Carries the jobs of a session to this node, with the rights of the caller.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::SqlState;
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::Caller;
use cortado_protocol::{JobId, Rules};
use cortado_publisher::Outcome;
use cortado_session::{Allowance, Error, Observer, Port, Reply, Requests};
use tempfile::TempDir;

use super::abandoned;
use super::turns::RequestTurn;
use crate::http::datasets::queried::{Hold, Queried};
use crate::http::datasets::sending::{End, Sending};
use crate::http::datasets::store::Datasets;
use crate::http::publisher::InsidePort;
use crate::network::clients::Inside;
use crate::session::WAIT_MS;
use crate::system::lock::lock;

/// See the module's description.
pub(super) struct SessionPort {
    pub(super) inside: Inside,
    pub(super) datasets: Arc<Datasets>,
    pub(super) queried: Arc<Queried>,
    pub(super) turn: Arc<RequestTurn>,
    /// The folder for temporary files.
    pub(super) folder: PathBuf,
    /// The datasets of the last job that reads files, and the note about that job.
    pub(super) hold: Mutex<Option<(Hold, TempDir)>>,
}

impl SessionPort {
    fn sending(&self, job: JobId, root: &Path) -> Sending {
        let (inside, reads) = (self.inside.clone(), Arc::clone(&self.datasets.reads));
        Sending { inside, folder: root.to_owned(), job, reads }
    }
}

impl Requests for SessionPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Requests::ask(&self.inside, request)
    }

    fn terms(&self) -> Reply<'_, (ClusterView, Rules)> {
        self.inside.terms()
    }

    fn caller(&self) -> &Caller {
        self.inside.caller()
    }

    fn patience(&self) -> Duration {
        self.inside.patience()
    }
}

impl Port for SessionPort {
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        Box::pin(async move {
            let hold = abandoned::note(&self.folder, spec.job)
                .and_then(|note| Ok((self.queried.hold(spec.job)?, note)));
            *lock(&self.hold) = Some(hold.map_err(|source| Error::io("write in", root, source))?);
            match self.sending(spec.job, root).upload().await {
                // The job's state says how it has ended.
                Ok(()) | Err(End::Over) => Ok(()),
                Err(End::Unreadable(why)) => Err(Error::BadInput(why)),
            }
        })
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        Box::pin(async move {
            match self.sending(spec.job, root).follow(WAIT_MS).await {
                Ok(status) => Error::ended(&status).map_or(Ok(status), Err),
                Err(End::Over) => {
                    Err(Error::Ended(format!("job {} has ended without a result", spec.job)))
                }
                Err(End::Unreadable(why)) => Err(Error::BadInput(why)),
            }
        })
    }

    fn send_events(&self, job: JobId, header: BatchHeader, payload: Bytes) -> Reply<'_, Outcome> {
        let port = InsidePort { inside: self.inside.clone(), job };
        Box::pin(async move { Ok(cortado_publisher::Port::send(&port, header, payload).await?) })
    }

    fn lengthen(&self) -> Reply<'_, ()> {
        Box::pin(async {
            self.turn
                .lengthen()
                .await
                .map_err(|busy| Error::Unreachable(SqlState::TOO_BUSY.tag(busy.into_message())))
        })
    }

    fn allowance(&self, bytes: u64) -> Reply<'_, Option<Allowance>> {
        Box::pin(async move { Ok(Some(self.turn.allowance(bytes).await)) })
    }

    fn check_room(&self, bytes: u64) -> io::Result<()> {
        self.datasets.check_space(bytes, 0).map_err(|_| io::ErrorKind::StorageFull.into())
    }
}
