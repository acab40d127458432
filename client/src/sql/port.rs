//! Carries the jobs of a session to a cluster.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::{JobId, Rules};
use cortado_session::{Observer, Options, OwnFiles, Port, Progress, Reply, Session};

use crate::{Cluster, Error, job, rules};

/// Time between two looks at the stages of a long query.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A session that sends the files of this machine to a cluster.
pub(crate) fn session_on(cluster: Arc<Cluster>, options: Options) -> Session {
    Session::new(Arc::new(ClusterPort(cluster)), Arc::new(OwnFiles), options)
}

struct ClusterPort(Arc<Cluster>);

impl Port for ClusterPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        reply(async move { self.0.request(&request).await })
    }

    fn terms(&self) -> Reply<'_, (u8, Rules)> {
        reply(async { rules::for_new_work(&self.0).await.map(|(view, rules)| (view.slots, rules)) })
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

fn reply<'a, T>(call: impl Future<Output = Result<T, Error>> + Send + 'a) -> Reply<'a, T> {
    use cortado_session::Error as To;
    Box::pin(async {
        call.await.map_err(|error| match error {
            Error::BadInput(why) => To::BadInput(why),
            Error::NotFound(why) => To::NotFound(why),
            Error::Ended(why) => To::Ended(why),
            Error::Unreachable(why) => To::Unreachable(why),
            Error::Io { action, path, source } => To::Io { action, path, source },
            other => To::Incomplete(other.to_string()),
        })
    })
}
