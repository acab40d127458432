//! Carries the jobs of a session to a cluster.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_sdk::publisher::Outcome;
use cortado_sdk::{Observer, Progress, Reply};
use cortado_session::{Options, Port, Session};

use super::objects::FilesAndObjects;
use crate::publish::port::ClusterPort;
use crate::requests::{Through, reply};
use crate::{Cluster, job};

/// Time between two looks at the stages of a long query.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A session that sends the files of this machine to a cluster.
pub(crate) fn session_on(cluster: Arc<Cluster>, options: Options) -> Session {
    Session::new(Arc::new(Through(cluster)), Arc::new(FilesAndObjects), Arc::default(), options)
}

/// A session that computes in this process.
pub(crate) fn session_here(options: Options) -> Session {
    Session::in_process(options).finding(Arc::new(FilesAndObjects))
}

impl Port for Through<Arc<Cluster>> {
    fn send_events(
        &self,
        stream: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Reply<'_, Outcome> {
        Box::pin(async move {
            Ok(cortado_sdk::publisher::Port::send(
                &ClusterPort::new(&self.0, stream, &()),
                header,
                payload,
            )
            .await?)
        })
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
        reply(job::send_missing(&self.0, spec, root, observer))
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        reply(async move {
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
