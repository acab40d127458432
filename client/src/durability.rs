//! How many failures a cluster survives, by its number of copies.

use cortado_protocol::topology::Copies;
use serde::Serialize;

/// The number of copies of each batch, given the number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Durability {
    /// Nodes of the cluster.
    pub nodes: u16,
    /// Copies aimed at.
    pub replicas: u8,
    /// Copies needed before an acknowledgement.
    pub min_copies: u8,
}

impl Durability {
    /// The wanted copies, limited to what `nodes` nodes can hold.
    #[must_use]
    pub fn of(nodes: u16, replicas: u8, min_copies: u8) -> Self {
        let Copies { replicas, min_copies } = Copies { replicas, min_copies }.among(nodes.into());
        Self { nodes, replicas, min_copies }
    }

    /// What a local cluster with these copies promises, as a sentence. Its copies protect against no lost disk.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { nodes, replicas, min_copies } = *self;
        match nodes {
            1 => "1 node: nothing survives the loss of its disk".to_owned(),
            _ => format!(
                "{nodes} nodes: acknowledged by fsync on {min_copies} of {replicas}; they share this machine, so nothing \
                 survives the loss of its disk"
            ),
        }
    }
}
