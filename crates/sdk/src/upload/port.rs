//! The way from an uploader to the nodes.

use std::num::NonZeroU64;

use cortado_dataset::Batch;
use cortado_protocol::client::{BatchOutcome, BatchReply, ClientError};
use cortado_protocol::job::JobStatus;
use cortado_protocol::{JobId, NodeId};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use tokio::sync::mpsc;

use crate::{Causes, Error, NoAnswer, Reply, Requests};

/// Carries the requests and the batches of an upload.
pub trait Port: Requests {
    /// The nodes that take batches now. An upload asks about once a second.
    fn recipients(&self) -> Reply<'_, Members>;

    /// Opens a link, and carries its batches and their replies until the batches end.
    ///
    /// After an error the batches without a reply go to other nodes, and the link is soon opened again.
    fn carry(&self, link: Link) -> BoxFuture<'_, Result<(), NoAnswer>>;

    /// Closes the connection to a node that the members take for dead.
    fn abandon(&self, _node: NodeId) {}

    /// Most bytes per second of an upload.
    fn upload_rate(&self) -> Option<NonZeroU64> {
        None
    }

    /// Ends an upload before the patience is over, if the causes of its lost links will not pass.
    ///
    /// # Errors
    /// [`Error::Unreachable`] if so.
    fn check_refusals(&self, _causes: &Causes) -> Result<(), Error> {
        Ok(())
    }
}

/// The nodes as an upload sees them.
#[derive(Clone, Debug)]
pub struct Members {
    /// Those that take batches.
    pub alive: Vec<NodeId>,
    /// Those that are taken for dead.
    pub down: Vec<NodeId>,
    /// The copies that the cluster makes of a batch (R).
    pub replicas: usize,
}

impl Members {
    /// One node that takes all batches, for an upload inside that node.
    #[must_use]
    pub fn only(node: NodeId) -> Self {
        Self { alive: vec![node], down: Vec::new(), replicas: 1 }
    }
}

/// The batches of an upload for one node, and the way back for its replies.
pub struct Link {
    /// The job or the stream.
    pub job: JobId,
    /// The node.
    pub node: NodeId,
    /// The batches. They come only after [`Replies::opened`], and at most eight lack a reply.
    pub batches: mpsc::Receiver<Batch>,
    /// Takes the replies, in any order.
    pub replies: Replies,
}

impl Link {
    /// Carries the link by one call of `send` for each batch. Its error counts as a refusal of that kind.
    pub async fn send_each<F: Future<Output = Result<BatchOutcome, ClientError>>>(
        self,
        send: impl Fn(Batch) -> F,
    ) {
        let Self { mut batches, replies, .. } = self;
        replies.opened().await;
        let exchange = |batch: Batch| {
            let (table, number, replies) = (batch.header.table, batch.header.number, &replies);
            let outcome = send(batch);
            async move {
                let outcome = outcome.await.unwrap_or_else(BatchOutcome::Refused);
                replies.send(BatchReply { table, number, outcome }).await;
            }
        };
        let batches = stream::poll_fn(|context| batches.poll_recv(context));
        batches.for_each_concurrent(None, exchange).await;
    }
}

/// The way from a link back to its upload. Once that is over, messages are dropped.
pub struct Replies {
    pub(super) node: NodeId,
    pub(super) events: mpsc::Sender<Event>,
}

impl Replies {
    /// Says that the link is open.
    pub async fn opened(&self) {
        let _ = self.events.send(Event::Opened(self.node)).await;
    }

    /// Passes on a reply of the node.
    pub async fn send(&self, reply: BatchReply) {
        let _ = self.events.send(Event::Reply(self.node, reply)).await;
    }
}

/// What the tasks of an upload tell its loop.
pub(super) enum Event {
    Opened(NodeId),
    Reply(NodeId, BatchReply),
    /// The link is lost, and with it all missing replies.
    Lost(NodeId, NoAnswer),
    Members(Members),
    Status(Box<JobStatus>),
}
