//! The arguments of `cortado local`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use cortado_protocol::NodeId;

use crate::Error;
use crate::up_options::UpOptions;

/// `cortado local …`
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  cortado local up --dir demo --nodes 5
  cortado --cluster demo nodes
  cortado local kill node-3 --dir demo
  cortado local start node-3 --dir demo
  cortado local down --dir demo --wipe")]
pub(in crate::cli) enum LocalCommand {
    /// Make a cluster, or start what does not run of an existing one
    Up {
        #[command(flatten)]
        dir: DirArgument,
        #[command(flatten)]
        options: UpOptions,
    },
    /// Stop all nodes; their data stays unless wiped
    Down {
        #[command(flatten)]
        dir: DirArgument,
        /// Delete the cluster, its data included
        #[arg(long)]
        wipe: bool,
    },
    /// Restart all nodes together with this release's programs, and renew their generated settings
    ///
    /// This is how a local cluster is upgraded. No data moves. Nodes that were drained or stopped stay down.
    Restart {
        #[command(flatten)]
        dir: DirArgument,
    },
    /// Kill a node (SIGKILL); its peers start it again
    Kill(NodeArguments),
    /// Start a node again
    Start(NodeArguments),
    /// Stop a node (SIGTERM): it hands its data over, leaves, and stays down
    Stop(NodeArguments),
    /// Pause a node (SIGSTOP); its peers kill it and start it again if it is not resumed soon
    Pause(NodeArguments),
    /// Resume a paused node (SIGCONT)
    Resume(NodeArguments),
    /// Delete a stopped node's data
    WipeDisk(NodeArguments),
    /// Add nodes; those that were drained or stopped stay down
    Add {
        #[command(flatten)]
        dir: DirArgument,
        /// How many
        #[arg(long, default_value_t = 1)]
        count: u16,
    },
}

/// Which local cluster.
#[derive(Debug, Args)]
pub(in crate::cli) struct DirArgument {
    /// Folder of the cluster [default: the profile directory of --cluster, which it is too]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl DirArgument {
    /// The folder that was given, or the one of the profile that clients use.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "no cluster is local"))]
    pub(in crate::cli) fn or(&self, profile: Option<&Path>) -> Result<PathBuf, Error> {
        let dir = self.dir.as_deref().or(profile);
        dir.map(Path::to_owned).ok_or_else(|| {
            Error::bad_input(
                "which cluster? Give its folder with --dir, or with --cluster or in CORTADO_CLUSTER")
        })
    }
}

/// Which node of which local cluster.
#[derive(Debug, Args)]
pub(in crate::cli) struct NodeArguments {
    /// The node: node-1, node-2, …
    pub(in crate::cli) node: NodeId,
    #[command(flatten)]
    pub(in crate::cli) dir: DirArgument,
}
