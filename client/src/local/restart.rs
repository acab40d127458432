//! Restarts all nodes of a local cluster together, with the daemon beside this program. That is how a cluster is
//! upgraded, so nothing here talks to the nodes before they are restarted.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use super::down::stop_all;
use super::nodes::daemon;
use super::up::start_and_await;
use super::{Folder, NodeFolder, UpReport};
use crate::Error;
use crate::init::{Renewed, renew};

/// How long a node has to stop before it is killed. The whole cluster waits meanwhile, and a kill loses nothing.
const STOP_LIMIT: Duration = Duration::from_secs(2);
/// The daemon's exit code for a wrong configuration.
const WRONG_CONFIGURATION: i32 = 2;

/// Renews the generated settings, stops all nodes at once without a drain, starts them, and waits until they see each
/// other. A node that was drained or stopped stays down, unless no node runs.
///
/// # Errors
/// [`Error::BadInput`] if the daemon is of another release or refuses a configuration: then the nodes still run.
/// Otherwise like [`up`](super::up).
pub(crate) async fn restart(path: &Path) -> Result<(UpReport, Vec<Renewed>), Error> {
    let folder = Folder::open_locked(path)?;
    let daemon = daemon()?;
    check_release(&daemon)?;
    let renewed = renew(folder.path(), &[], &[])?;
    let mut nodes = folder.nodes()?;
    if nodes.iter().any(|node| node.process().is_some()) {
        nodes.retain(|node| node.process().is_some() || !node.node_dir.is_retired());
    }
    for node in &nodes {
        check_configuration(&daemon, node)?;
    }
    let _claims = Vec::from_iter(nodes.iter().map(NodeFolder::claim_ports));
    stop_all(&nodes, STOP_LIMIT)?;
    Ok((start_and_await(&folder, Vec::new(), nodes).await?, renewed))
}

fn check_release(daemon: &Path) -> Result<(), Error> {
    let own = env!("CARGO_PKG_VERSION");
    let said = run(Command::new(daemon).arg("--version"))?.stdout;
    let said = String::from_utf8_lossy(&said);
    if said.split_whitespace().nth(1) == Some(own) {
        return Ok(());
    }
    Err(Error::bad_input(format!(
        "{} is not of release {own}, like this program, but says '{}': replace both; no node was stopped",
        daemon.display(),
        said.trim()
    )))
}

/// `health` reads the configuration as a start does. What it says about the running node does not matter.
fn check_configuration(daemon: &Path, node: &NodeFolder) -> Result<(), Error> {
    let mut health = Command::new(daemon);
    health.args(["--log-format", "text", "health", "--config"]).arg(node.node_dir.config());
    let said = run(&mut health)?;
    if said.status.code() == Some(WRONG_CONFIGURATION) {
        let why = String::from_utf8_lossy(&said.stderr);
        return Err(Error::bad_input(format!("no node was stopped: {}", why.trim())));
    }
    Ok(())
}

fn run(command: &mut Command) -> Result<Output, Error> {
    let ran = command.stdin(Stdio::null()).output();
    ran.map_err(|source| Error::io("run", command.get_program().as_ref(), source))
}
