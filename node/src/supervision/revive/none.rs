//! The reviver for nodes that systemd, Kubernetes or a person brings back.

use std::sync::Arc;

use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use tokio::sync::mpsc;

use super::reviver::{Action, ReviveError, Reviver};

/// Does nothing.
#[derive(Clone, Copy, Debug)]
pub struct NoReviver;

impl Reviver for NoReviver {
    fn name(&self) -> &'static str {
        "none"
    }

    fn is_able(&self) -> bool {
        false
    }

    fn inspect(&self, _: NodeId) -> Action<'_, Evidence> {
        Box::pin(async { Evidence::Unknown })
    }

    fn start(&self, _: NodeId) -> Action<'_, Result<(), ReviveError>> {
        Box::pin(async { Err(ReviveError::Disabled) })
    }

    fn restart(&self, node: NodeId) -> Action<'_, Result<(), ReviveError>> {
        self.start(node)
    }

    fn ends(self: Arc<Self>) -> mpsc::Receiver<NodeId> {
        mpsc::channel(1).1
    }
}
