//! The port of a client outside the cluster: it has a link to each node.
//!
//! It never sends a batch of a table again once that is acknowledged. So a job whose cluster loses one does not end.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_dataset::Batch;
use cortado_protocol::EntryKey;
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse, MemberState};
use cortado_protocol::rights::Caller;
use cortado_sdk::upload::{Link, Members, Port};
use cortado_sdk::{NoAnswer, Reply, Requests};
use cortado_session::inside::{Inside, Node};
use cortado_session::lock;
use futures_util::future::BoxFuture;
use tokio::sync::Notify;

use super::connection::{Connection, key_of};
use crate::node::node_index;

const PATIENCE: Duration = Duration::from_secs(12);

/// All processes of a client use the same one.
pub(crate) struct Outside {
    pub(super) requests: Inside,
    connection: Arc<Connection>,
    acknowledged: Mutex<BTreeMap<EntryKey, BatchOutcome>>,
    /// Most bytes per second.
    pub(crate) rate: Option<NonZeroU64>,
    /// The number of batches of each table. The uploader does not hear of strays beyond these, or it would give up.
    pub(crate) ends: Vec<u64>,
}

impl Outside {
    pub(crate) fn new(connection: Arc<Connection>, caller: Caller) -> Self {
        let requests = Inside::new(connection.clone(), caller).with_patience(PATIENCE);
        Self { requests, connection, acknowledged: Mutex::default(), rate: None, ends: Vec::new() }
    }
}

impl Requests for Outside {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        let end = match request {
            ClientRequest::Coverage { table, .. } => self.ends.get(usize::from(table)),
            _ => None,
        };
        Box::pin(async move {
            let mut answer = Requests::ask(&self.requests, request).await?;
            if let (ClientResponse::Coverage(page), Some(end)) = (&mut answer.0, end) {
                page.batches.retain(|(number, _)| number != end);
            }
            Ok(answer)
        })
    }

    fn caller(&self) -> &Caller {
        self.requests.caller()
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }
}

impl Port for Outside {
    fn recipients(&self) -> Reply<'_, Members> {
        Box::pin(async {
            let view = self.cluster_view().await?;
            let [alive, down] = [MemberState::Alive, MemberState::Down].map(|state| {
                let members = view.members.iter().filter(|member| member.state == state);
                members.map(|member| member.id).collect()
            });
            Ok(Members { alive, down, replicas: view.replicas.into() })
        })
    }

    fn carry(&self, link: Link) -> BoxFuture<'_, Result<(), NoAnswer>> {
        Box::pin(async move {
            let (job, node, broken) =
                (link.job, &self.connection.to(node_index(link.node)), &Notify::new());
            let send = |Batch { header, payload, .. }| async move {
                let key = key_of(job, &header);
                if let Some(outcome) = lock(&self.acknowledged).get(&key) {
                    return Ok(outcome.clone());
                }
                let Ok(outcome) = node.send(self.caller().clone(), job, header, payload).await
                else {
                    broken.notify_one();
                    return std::future::pending().await;
                };
                if matches!(outcome, BatchOutcome::Durable { .. }) && !key.edge.is_publisher() {
                    lock(&self.acknowledged).insert(key, outcome.clone());
                }
                Ok(outcome)
            };
            tokio::select! {
                biased;
                () = link.send_each(send) => Ok(()),
                () = broken.notified() => Err(NoAnswer::silence("the link broke")),
            }
        })
    }

    fn upload_rate(&self) -> Option<NonZeroU64> {
        self.rate
    }
}
