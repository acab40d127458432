//! The port of a hosted session. Its files and events pass through the shipped uploader.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_core::PlantedBug;
use cortado_dataset::TableReader;
use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::part::BlockRequest;
use cortado_protocol::rights::Caller;
use cortado_sdk::upload::{self, Polling, Read, Reads, Source, Uploader};
use cortado_sdk::{Observer, Reply, Requests, terms};
use cortado_session::inside::{Inside, STATUS_WAIT};
use cortado_session::{Options, OwnFiles, Port, Session, lock};
use futures_util::{StreamExt, stream};

use super::host::elapsed;
use super::outside::Outside;

pub(crate) const POLLING: Polling = Polling { wait: STATUS_WAIT, every: Duration::from_millis(20) };
/// About so many bytes make a batch of a file: one or two rows.
const BATCH_BYTES: usize = 16;

pub(crate) struct SessionPort {
    inside: Arc<Inside>,
    /// The way of its batches.
    uploads: Arc<dyn upload::Port>,
    batch_bytes: usize,
    /// Of a hundred small plans, the nodes compute so many.
    pub(crate) percent_on_nodes: u64,
    /// Once, after it has stored a block, it waits for so long.
    pub(crate) hesitation: Arc<Mutex<Option<Duration>>>,
    pub(crate) planted: Option<PlantedBug>,
    /// Until when the whole session waits, so that it renews no lease.
    stands_still: Mutex<Duration>,
}

impl SessionPort {
    pub(crate) fn new(inside: Inside) -> Self {
        let (percent_on_nodes, hesitation, planted, stands_still) = Default::default();
        let inside = Arc::new(inside);
        Self {
            uploads: inside.clone(),
            inside,
            batch_bytes: BATCH_BYTES,
            percent_on_nodes,
            hesitation,
            planted,
            stands_still,
        }
    }

    /// The port of a session outside the cluster, with batches of about so many bytes.
    pub(crate) fn outside(outside: Outside, batch_bytes: usize) -> Self {
        let requests = outside.requests.clone();
        Self { uploads: Arc::new(outside), batch_bytes, ..Self::new(requests) }
    }

    /// A session with caches of its own.
    pub(crate) fn into_session(self) -> Session {
        Session::new(Arc::new(self), Arc::new(OwnFiles), Arc::default(), Options::default())
    }

    async fn hesitate(&self) {
        let Some(time) = lock(&self.hesitation).take_if(|_| chance(30)) else { return };
        if chance(30) {
            *lock(&self.stands_still) = elapsed() + time;
        }
        tokio::time::sleep(time).await;
    }
}

fn chance(percent: u64) -> bool {
    terms::random() % 100 < percent
}

impl Requests for SessionPort {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Box::pin(async move {
            while elapsed() < *lock(&self.stands_still) {
                tokio::time::sleep(STATUS_WAIT).await;
            }
            match request {
                ClientRequest::Blocks(BlockRequest::Put { .. }) => {
                    let answer = Requests::ask(&*self.inside, request).await?;
                    self.hesitate().await;
                    Ok(answer)
                }
                _ => Requests::ask(&*self.inside, request).await,
            }
        })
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
}

impl Port for SessionPort {
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        let uploader = Uploader::new(self.uploads.clone(), spec.job, observer);
        Box::pin(async move {
            uploader.send_missing(spec, &Folder { root, batch_bytes: self.batch_bytes }).await
        })
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        let uploader = Uploader::new(self.uploads.clone(), spec.job, observer);
        Box::pin(async move {
            uploader.wait(spec, &Folder { root, batch_bytes: self.batch_bytes }, POLLING).await
        })
    }

    fn can_resume(&self) -> bool {
        self.inside.can_resume()
    }

    fn prefers_nodes(&self) -> bool {
        chance(self.percent_on_nodes)
    }
}

/// Files that are so small that they are read at once, without a thread.
struct Folder<'a> {
    root: &'a Path,
    batch_bytes: usize,
}

impl Source for Folder<'_> {
    fn read<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        rules: Rules,
        tables: Vec<u16>,
    ) -> Reply<'a, Reads> {
        Box::pin(async move {
            let plan = Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED);
            let (plan, mut reads) = (plan.expect("a node took the plan").under(rules), Vec::new());
            for table in tables {
                let at = usize::from(table);
                let mut reader = TableReader::new(
                    self.root,
                    spec.job,
                    table,
                    &plan.tables()[at],
                    &spec.tables[at],
                )
                .with_target(self.batch_bytes);
                while let Some(batch) = reader.next_batch()? {
                    reads.push(Read::Batch(batch));
                }
                reads.push(Read::End { table, batches: reader.count() });
            }
            Ok(stream::iter(reads).boxed())
        })
    }
}
