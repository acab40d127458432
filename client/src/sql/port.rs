//! Carries the jobs of a session to a cluster.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::frame::Channel;
use cortado_protocol::job::{BatchHeader, JobSpec, JobStatus};
use cortado_protocol::rights::Caller;
use cortado_protocol::version::Versions;
use cortado_sdk::publisher::{Outcome, Port as _};
use cortado_sdk::upload::{PublisherPort, Uploader};
use cortado_sdk::{Error, Observer, Progress, Reply, Requests};
use cortado_session::{Options, Port, Session};

use super::objects::FilesAndObjects;
use crate::upload::LocalFiles;
use crate::{Cluster, job};

/// Time between two looks at the stages of a long query.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A session that sends the files of this machine to a cluster.
pub(crate) fn session_on(cluster: Arc<Cluster>, options: Options) -> Session {
    Session::new(Arc::new(SessionPort(cluster)), Arc::new(FilesAndObjects), Arc::default(), options)
}

/// A session that computes in this process.
pub(crate) fn session_here(options: Options) -> Session {
    Session::in_process(options).finding(Arc::new(FilesAndObjects))
}

struct SessionPort(Arc<Cluster>);

impl Requests for SessionPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Requests::ask(&*self.0, request)
    }

    fn caller(&self) -> &Caller {
        self.0.caller()
    }

    fn patience(&self) -> Duration {
        self.0.patience()
    }

    fn cluster_view(&self) -> Reply<'_, (ClusterView, Versions)> {
        self.0.cluster_view()
    }

    fn unreachable(&self, reason: &str) -> Error {
        self.0.unreachable(reason)
    }
}

impl Port for SessionPort {
    fn send_events(
        &self,
        stream: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Reply<'_, Outcome> {
        let port = PublisherPort::new(self.0.clone(), stream, &());
        Box::pin(async move { Ok(port.send(header, payload).await?) })
    }

    fn open_session(&self) -> Reply<'_, Box<dyn Channel>> {
        Box::pin(async { Ok(Box::new(self.0.open_session().await?) as _) })
    }

    fn can_resume(&self) -> bool {
        true
    }

    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        let uploader = Uploader::new(self.0.clone(), spec.job, observer);
        let files = LocalFiles::new(&self.0, root);
        Box::pin(async move { uploader.send_missing(spec, &files).await })
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        let uploader = Uploader::new(self.0.clone(), spec.job, observer);
        let files = LocalFiles::new(&self.0, root);
        Box::pin(async move {
            tokio::select! {
                ended = uploader.wait(spec, &files, job::POLLING) => ended,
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
