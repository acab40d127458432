//! How many failures a cluster survives, by its number of copies.

use serde::Serialize;

/// The number of copies of each batch, given the number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Durability {
    /// Nodes of the cluster.
    pub(crate) nodes: u16,
    /// Copies aimed at.
    pub(crate) replicas: u8,
    /// Copies needed before an acknowledgement.
    pub(crate) min_copies: u8,
}

impl Durability {
    /// What a local cluster with these copies promises, as a sentence. Its copies protect against no lost disk.
    pub(crate) fn sentence(&self) -> String {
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
