//! Opens the sessions of this client, and carries its files to the cluster.

use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::frame::Channel;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::Caller;
use cortado_sdk::{Error, Observer, Progress, Reply, Requests};
use cortado_session::connection::{Connection, Nodes};
use cortado_session::{Options, Port, Session, lock};
use futures_util::future::BoxFuture;

use super::objects::FilesAndObjects;
use crate::{Cluster, job};

/// Time between two looks at the stages of a long query.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The connection to a session in a node, which gets the files of this machine.
pub(crate) fn connect(cluster: Arc<Cluster>, options: Options) -> Connection {
    Connection::new(
        Arc::new(SessionPort(cluster, Mutex::default())),
        Arc::new(FilesAndObjects),
        options,
    )
}

/// A session in this process for the steps of a backup or a restore. It takes an admin, and runs no statement of a user.
#[must_use]
pub fn backup_session(cluster: Arc<Cluster>) -> Session {
    let port = Arc::new(SessionPort(cluster, Mutex::default()));
    Session::new(port, Arc::new(FilesAndObjects), Arc::default(), Options::default())
}

/// A session that computes in this process.
pub(crate) fn session_here(options: Options) -> Session {
    Session::in_process(options).finding(Arc::new(FilesAndObjects))
}

/// With the nodes that the present call has had its sessions at, in order.
struct SessionPort(Arc<Cluster>, Mutex<Vec<SocketAddr>>);

impl Nodes for SessionPort {
    fn open(&self, moves: bool) -> Reply<'_, Box<dyn Channel>> {
        Box::pin(async move {
            let mut tried = if moves { lock(&self.1).clone() } else { Vec::new() };
            let (stream, addr) = self.0.open_session(&tried).await?;
            tried.push(addr);
            *lock(&self.1) = tried;
            Ok(Box::new(stream) as _)
        })
    }

    fn silence(&self) -> BoxFuture<'_, String> {
        let addr = lock(&self.1).last().copied();
        Box::pin(async move {
            let Some(addr) = addr else { return pending().await };
            format!("{addr}: {}", self.0.silence_of(addr).await)
        })
    }
}

impl Requests for SessionPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        self.0.ask(request)
    }

    fn caller(&self) -> &Caller {
        self.0.caller()
    }

    fn patience(&self) -> Duration {
        self.0.patience()
    }

    fn cluster_view(&self) -> Reply<'_, ClusterView> {
        self.0.cluster_view()
    }

    fn unreachable(&self, reason: &str) -> Error {
        self.0.unreachable(reason)
    }
}

impl Port for SessionPort {
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        Box::pin(job::send_missing(&self.0, spec, root, observer))
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        Box::pin(async move {
            tokio::select! {
                ended = job::wait(&self.0, spec, root, observer) => ended,
                never = watch(&self.0, spec.job, observer) => match never {},
            }
        })
    }
}

/// Reports the progress of a job's stages, for which nodes do not wake a waiting client.
async fn watch(cluster: &Cluster, job: JobId, observer: &dyn Observer) -> Infallible {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Ok(status) = job::status(cluster, job, Duration::ZERO).await {
            observer.note(Progress::Status(&status));
        }
    }
}
