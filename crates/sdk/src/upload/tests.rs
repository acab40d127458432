//! The uploader against a cluster of one node in memory.

use std::sync::Mutex;

use bytes::Bytes;
use cortado_dataset::Batch;
use cortado_protocol::client::{BatchOutcome, ClientResponse, TableCoverage};
use cortado_protocol::job::{BatchHeader, TableFiles};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{NodeId, Rules};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};

use super::*;
use crate::{NoAnswer, Reply, Requests};

const JOB: JobId = JobId(7);

/// It has batch 0 with content 0, loses its first link, and defers its first batch. It logs what it takes.
struct Node {
    caller: Caller,
    log: Mutex<Vec<String>>,
}

impl Node {
    /// Logs an event, and says whether it is new.
    fn note(&self, event: &str) -> bool {
        let mut log = self.log.lock().unwrap();
        log.push(event.to_owned());
        log.iter().filter(|logged| *logged == event).count() == 1
    }
}

fn node_id() -> NodeId {
    "node-1".parse().unwrap()
}

fn running() -> ClientResponse {
    let (owner, plan, tables, stages, waits_for, manifest) = Default::default();
    let (job, state, coordinator) = (JOB, JobState::Running, node_id());
    ClientResponse::Status(JobStatus {
        job,
        owner,
        plan,
        state,
        coordinator,
        tables,
        stages,
        waits_for,
        manifest,
    })
}

impl Requests for Node {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        let answer = match request {
            ClientRequest::Rules(_) => ClientResponse::Rules(Rules::NEWEST),
            ClientRequest::Coverage { .. } => ClientResponse::Coverage(TableCoverage {
                batches: vec![(0, 0)],
                ..TableCoverage::default()
            }),
            ClientRequest::EndTable { batches, .. } => {
                self.note(&format!("end at {batches}"));
                running()
            }
            _ => running(),
        };
        Box::pin(async { Ok((answer, Bytes::new())) })
    }

    fn caller(&self) -> &Caller {
        &self.caller
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(60)
    }
}

impl Port for Node {
    fn recipients(&self) -> Reply<'_, Members> {
        Box::pin(async { Ok(Members::only(node_id())) })
    }

    fn carry(&self, link: Link) -> BoxFuture<'_, Result<(), NoAnswer>> {
        Box::pin(async move {
            if self.note("link") {
                return Err(NoAnswer::new("lost"));
            }
            link.send_each(|batch| async move {
                Ok(match self.note(&format!("batch {}", batch.header.number)) {
                    true => BatchOutcome::Retry { reason: "busy".to_owned() },
                    false => BatchOutcome::Durable { copies: 1, replicas: 1, rejected: 0 },
                })
            })
            .await;
            Ok(())
        })
    }
}

/// One table whose batches have these contents.
struct Table {
    contents: &'static [u64],
    has_end: bool,
}

impl Source for Table {
    fn read<'a>(&'a self, _: &'a Arc<JobSpec>, _: Rules, _: Vec<u16>) -> Reply<'a, Reads> {
        let batch = |(number, &content)| {
            let (table, file, offset, first_line, trace, stream) = (0, 0, 0, 1, 0, None);
            let header =
                BatchHeader { table, number, file, offset, first_line, content, trace, stream };
            Read::Batch(Batch { header, payload: Bytes::from_static(b"row\n"), lines: 1 })
        };
        let end = Read::End { table: 0, batches: self.contents.len() as u64 };
        let batches = (0..).zip(self.contents).map(batch);
        let reads = Vec::from_iter(batches.chain(self.has_end.then_some(end)));
        Box::pin(async { Ok(stream::iter(reads).boxed()) })
    }
}

/// The outcome of an upload, and the node's log.
async fn upload(table: Table) -> (Result<(), Error>, Vec<String>) {
    let node = Arc::new(Node { caller: Caller::new("", Role::Client), log: Mutex::default() });
    let (owner, plan_name, plan_toml) = Default::default();
    let tables = vec![TableFiles { name: "t".to_owned(), files: Vec::new() }];
    let spec = Arc::new(JobSpec { job: JOB, owner, plan_name, plan_toml, slots: 1, tables });
    let outcome = Uploader::new(node.clone(), JOB, &()).send_missing(&spec, &table).await;
    (outcome, node.log.lock().unwrap().clone())
}

#[tokio::test]
async fn only_missing_batches_are_sent_and_the_end_follows_the_last_acknowledgement() {
    let (outcome, log) = upload(Table { contents: &[0, 1], has_end: true }).await;
    outcome.unwrap();
    assert_eq!(log, ["link", "link", "batch 1", "batch 1", "end at 2"]);
}

#[tokio::test]
async fn changed_files_and_a_reader_that_stops_early_declare_no_end() {
    let changed = Table { contents: &[9, 1], has_end: true };
    let stopped = Table { contents: &[0, 1], has_end: false };
    for table in [changed, stopped] {
        let (outcome, log) = upload(table).await;
        assert!(matches!(outcome, Err(Error::BadInput(_))), "{outcome:?}");
        assert!(!log.iter().any(|event| event.starts_with("end")), "{log:?}");
    }
}
