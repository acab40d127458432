//! The processes of the nodes: on this machine, or in its containers.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use cortado_protocol::NodeId;
#[cfg(target_os = "linux")]
use rustix::process::Signal;

use crate::Error;
#[cfg(target_os = "linux")]
use crate::local::Folder;

/// Kills and pauses processes.
pub(super) enum Machines {
    /// The processes of a local cluster.
    #[cfg(target_os = "linux")]
    Local(Box<Folder>),
    /// Containers with the labels `cortado.cluster` and `cortado.node`.
    Containers {
        /// The cluster's name.
        cluster: String,
    },
}

impl Machines {
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "no cluster is local"))]
    pub(super) fn of(profile: &Path, cluster: &str) -> Result<Self, Error> {
        #[cfg(target_os = "linux")]
        if Folder::exists(profile) {
            return Ok(Self::Local(Box::new(Folder::open(profile)?)));
        }
        Ok(Self::Containers { cluster: cluster.to_owned() })
    }

    /// Whether a node is known to have no process. A container may run on another machine.
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "no cluster is local"))]
    pub(super) fn is_dead(&self, node: NodeId) -> bool {
        match self {
            #[cfg(target_os = "linux")]
            Self::Local(folder) => folder.node(node).is_ok_and(|node| node.process().is_none()),
            Self::Containers { .. } => false,
        }
    }

    pub(super) fn kill(&self, node: NodeId) -> Result<(), Error> {
        match self {
            #[cfg(target_os = "linux")]
            Self::Local(folder) => folder.node(node)?.kill(),
            Self::Containers { cluster } => docker(cluster, node, "kill"),
        }
    }

    pub(super) fn pause(&self, node: NodeId) -> Result<(), Error> {
        match self {
            #[cfg(target_os = "linux")]
            Self::Local(folder) => folder.node(node)?.signal(Signal::STOP).map(drop),
            Self::Containers { cluster } => docker(cluster, node, "pause"),
        }
    }

    /// Resumes a node. Does nothing to a node that is not paused.
    pub(super) fn resume(&self, node: NodeId) {
        // If this fails, the node has no paused process.
        let _ = match self {
            #[cfg(target_os = "linux")]
            Self::Local(folder) => {
                folder.node(node).and_then(|node| node.signal(Signal::CONT).map(drop))
            }
            Self::Containers { cluster } => docker(cluster, node, "unpause"),
        };
    }
}

/// Calls the command `docker`, which knows the address of the engine and the user's permissions.
fn docker(cluster: &str, node: NodeId, verb: &str) -> Result<(), Error> {
    let labels = [format!("label=cortado.cluster={cluster}"), format!("label=cortado.node={node}")];
    let containers = call(&["ps", "--quiet", "--filter", &labels[0], "--filter", &labels[1]])?;
    match containers.lines().next() {
        Some(container) => call(&[verb, container]).map(drop),
        None => Err(Error::bad_input(format!(
            "{node} runs neither in a local cluster nor in a container of this machine (labels \
             cortado.cluster={cluster}, cortado.node={node})"
        ))),
    }
}

fn call(arguments: &[&str]) -> Result<String, Error> {
    let output = Command::new("docker").args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Error::bad_input(
            "this is no local cluster, and there is no command `docker` to reach its containers: \
             run it on the machine where they are",
        ),
        _ => Error::io("run", "docker".as_ref(), error),
    })?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        let said = String::from_utf8_lossy(&output.stderr);
        Err(Error::bad_input(format!("docker {}: {}", arguments.join(" "), said.trim())))
    }
}
