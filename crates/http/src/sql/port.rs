//! Carries the jobs of a session to this node, with the rights of the caller.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::{SqlState, Statement, bytes_beside_rows};
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::{Caller, Right};
use cortado_sdk::Error;
use cortado_sdk::upload::Polling;
use cortado_session::connection::Client;
use cortado_session::inside::{Inside, STATUS_WAIT};
use cortado_session::{
    Allowance, FileCharge, Observer, Options, Port, Reply, Requests, Script, Session, lock,
};
use futures_util::future::BoxFuture;
use tempfile::TempDir;

use super::abandoned;
use super::failure::SqlProblem;
use super::files::TemporaryFiles;
use super::permits::RequestPermit;
use super::request::{BRIEF_BYTES, SQL_BYTES};
use super::threads;
use crate::answer::Refused;
use crate::body::BODY_BYTES;
use crate::datasets::queried::{Hold, Queried};
use crate::datasets::sending::Sending;
use crate::datasets::store::Datasets;
use crate::site::Site;

/// A statement sees the end of its job at once.
const POLLING: Polling = Polling { wait: STATUS_WAIT, every: Duration::from_millis(10) };

/// The port of a caller's session to this node and its datasets.
struct SessionPort {
    inside: Inside,
    datasets: Arc<Datasets>,
    queried: Arc<Queried>,
    permit: Arc<RequestPermit>,
    files: Arc<TemporaryFiles>,
    /// The folder for temporary files.
    folder: PathBuf,
    /// The datasets of the last job that reads files, and the note about that job.
    hold: Mutex<Option<(Hold, TempDir)>>,
}

/// Where the paths of a session begin.
pub(crate) enum Paths {
    /// In one dataset of the caller, or in all.
    Datasets(Option<String>),
    /// On the machine of its client.
    Client(Arc<Client>),
}

/// A session in a caller's name.
pub(crate) fn session_of(
    site: &Site,
    caller: &Caller,
    paths: Paths,
    permit: &Arc<RequestPermit>,
    options: Options,
) -> Result<Session, SqlProblem> {
    let (dataset, client) = match paths {
        Paths::Datasets(dataset) => (dataset, None),
        Paths::Client(client) => (None, Some(client)),
    };
    let (datasets, folder) = (site.datasets()?, abandoned::folder(site.data()?));
    let queried = Arc::new(Queried::new(Arc::clone(&datasets), caller.clone(), dataset));
    let options = Options { data: queried.folder()?, temporary: folder.clone(), ..options };
    let port = SessionPort {
        inside: site.inside()?.acting_as(caller.clone()).for_session(client.clone()),
        datasets,
        queried: Arc::clone(&queried),
        permit: Arc::clone(permit),
        files: Arc::clone(&site.files),
        folder,
        hold: Mutex::default(),
    };
    let session = Session::new(Arc::new(port), queried, Arc::clone(&site.shared), options);
    Ok(client
        .into_iter()
        .fold(session, Session::serving)
        .for_subject(permit.account.subject.clone()))
}

/// Parses the statements of a session that outlasts them.
pub(crate) fn script_of(site: &Site, caller: &Caller, text: &str) -> Result<Script, Error> {
    if text.len() > SQL_BYTES && bytes_beside_rows(text) > SQL_BYTES {
        return Err(Error::BadInput(SqlState::LIMIT.with("a query has at most 128 KiB, beside the rows of INSERT … VALUES; send its statements one by one")));
    }
    let script = site.shared.script(text)?;
    if script.statements().iter().any(Statement::is_change) {
        caller.may(Right::Write)?;
    }
    Ok(script)
}

/// Waits until such a session may work on a message of so many bytes.
pub(crate) async fn make_room(
    permit: &RequestPermit,
    caller: &Caller,
    bytes: usize,
) -> Result<(), Error> {
    if bytes > BODY_BYTES {
        caller.may(Right::Write)?;
        permit.upload().await.map_err(too_busy)?;
    }
    if bytes > BRIEF_BYTES {
        permit.enter_slow_queue().await.map_err(too_busy)?;
    }
    Ok(())
}

pub(crate) fn beyond_share(refused: Refused) -> Error {
    Error::coded(SqlState::LIMIT, refused.into_message())
}

fn too_busy(refused: Refused) -> Error {
    Error::Unreachable(SqlState::TOO_BUSY.with(refused.into_message()))
}

impl SessionPort {
    fn sending(&self, job: JobId, root: &Path) -> Sending {
        Sending::new(self.inside.clone(), job, root.to_owned(), &self.datasets.reads)
    }
}

impl Requests for SessionPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Requests::ask(&self.inside, request)
    }

    fn caller(&self) -> &Caller {
        self.inside.caller()
    }

    fn sender(&self) -> &Caller {
        self.inside.sender()
    }

    fn patience(&self) -> Duration {
        self.inside.patience()
    }

    fn check_clock(&self, reading: cortado_sdk::ambient::Reading) -> Reply<'_, ()> {
        self.inside.check_clock(reading)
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
            match self.sending(spec.job, root).upload(spec).await {
                // The job's state says how it has ended.
                Err(Error::Ended(_) | Error::NotFound(_)) => Ok(()),
                outcome => outcome,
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
            match self.sending(spec.job, root).wait(spec, POLLING).await {
                Err(Error::NotFound(_)) => {
                    Err(Error::ended(format!("job {} has ended without a result", spec.job)))
                }
                outcome => outcome,
            }
        })
    }

    fn can_resume(&self) -> bool {
        self.inside.can_resume()
    }

    fn is_on_connection(&self) -> bool {
        threads::is_on_connection()
    }

    fn leave_connection(&self) -> BoxFuture<'_, ()> {
        Box::pin(threads::leave_connection())
    }

    fn enter_slow_queue(&self) -> Reply<'_, ()> {
        Box::pin(async {
            threads::leave_connection().await;
            self.permit.enter_slow_queue().await.map_err(too_busy)
        })
    }

    fn step_aside(&self) -> Reply<'_, ()> {
        Box::pin(async { self.permit.step_aside().await.map_err(too_busy) })
    }

    fn allowance(&self, bytes: u64) -> Reply<'_, Option<Allowance>> {
        Box::pin(async move { Ok(Some(self.permit.allowance(bytes).await)) })
    }

    fn charge_file(&self) -> Result<Option<Box<dyn FileCharge>>, Error> {
        self.files.charge(&self.permit.account.key, &self.datasets).map(Some)
    }
}
