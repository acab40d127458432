//! The options of `cortado local up`. Systems without local clusters parse them, too.

use crate::Timing;

/// The options of a new cluster. Their comments are the command's help.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct UpOptions {
    /// Number of nodes [default: 5; an existing cluster keeps its own]
    #[arg(long)]
    pub(crate) nodes: Option<u16>,
    /// Number of zones, which the nodes of a new cluster take in turn
    #[arg(long)]
    pub(crate) zones: Option<u8>,
    /// Copies of each batch
    #[arg(long, default_value_t = 3)]
    pub(crate) replicas: u8,
    /// Copies on disk before a batch is acknowledged
    #[arg(long, default_value_t = 2)]
    pub(crate) min_copies: u8,
    /// Timing of the failure detector of a new cluster: shared is for small or shared machines
    #[arg(long, value_enum, default_value_t = Timing::Auto)]
    pub(crate) timing: Timing,
    /// What starts a node that has died: its peers (process), or nothing (none)
    #[arg(long, value_enum, default_value_t = Reviver::Process, env = "CORTADO_REVIVER")]
    pub(crate) reviver: Reviver,
    /// Let `cortado chaos` disturb the network and the disks of a new cluster's nodes
    #[arg(long, env = "CORTADO_ALLOW_CHAOS")]
    pub(crate) allow_chaos: bool,
}

/// What starts a node that has died.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Reviver {
    /// The elected one of its peers
    Process,
    /// Nothing
    None,
}
