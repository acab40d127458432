//! Starts a new or existing local cluster, and waits until its nodes see each other.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{
    ClientRequest, ClientResponse, ClusterView, ErrorKind, MemberState,
};
use cortado_protocol::{NodeId, limits};

use super::folder::Settings;
use super::grow::{ZONES, grow, seed};
use super::{Durability, Folder, NodeFolder};
use crate::authorities::Authorities;
use crate::up_options::{Reviver, UpOptions};
use crate::{Cluster, Error};

/// How long nodes may take to start, and how much longer for each of them: they share this machine's cores.
const UP_TIME: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(2));
/// Pause between two requests to the nodes.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// Time limit for one answer of a node.
const ANSWER_TIME: Duration = Duration::from_secs(2);
/// Lines of each node's log in the error message.
const LOG_LINES: usize = 5;

/// Number of nodes of a new cluster.
const DEFAULT_NODES: u16 = 5;

/// The outcome of a start.
#[derive(Clone, Debug)]
pub(crate) struct UpReport {
    /// The cluster's folder, which is also its profile.
    pub(crate) folder: PathBuf,
    /// Nodes that were started; the others were running already.
    pub(crate) started: Vec<NodeId>,
    /// The members as the first node sees them.
    pub(crate) view: ClusterView,
    /// How many failures the cluster survives.
    pub(crate) durability: Durability,
}

/// Makes a cluster in `path`, or starts the stopped nodes of an existing one, and waits until every
/// node sees every node alive.
///
/// # Errors
/// [`Error::BadInput`] for options that make no sense or that the cluster does not have, or an unsuitable folder;
/// [`Error::Unreachable`] with the end of the nodes' logs if they do not see each other in time.
pub(crate) async fn up(path: &Path, options: &UpOptions) -> Result<UpReport, Error> {
    let zones = options.zones;
    if let Some(zones) = zones.filter(|zones| !(1..=ZONES.count()).contains(&usize::from(*zones))) {
        return Err(Error::bad_input(format!("--zones {zones}: expected 1 to {}", ZONES.count())));
    }
    let folder = if Folder::exists(path) {
        Folder::open_locked(path)?
    } else {
        let nodes = options.nodes.unwrap_or(DEFAULT_NODES);
        check(nodes, options)?;
        let wanted = Settings {
            cluster: format!("local-{:08x}", seed() as u32),
            replicas: options.replicas,
            min_copies: options.min_copies,
            expected_nodes: nodes,
            zones,
            timing: options.timing,
            reviver: if options.reviver == Reviver::Process { "process" } else { "none" }.into(),
            allow_chaos: options.allow_chaos,
        };
        Folder::create(path, wanted)?
    };
    if zones.is_some() && zones != folder.wanted.zones {
        return Err(Error::bad_input(format!(
            "{} exists with other zones; leave --zones out, and set `zone` in each node's node.toml",
            path.display()
        )));
    }
    let existing = folder.nodes()?.len();
    if let Some(nodes) =
        options.nodes.filter(|nodes| existing > 0 && usize::from(*nodes) != existing)
    {
        return Err(Error::bad_input(format!(
            "{} has {existing} nodes already, --nodes says {nodes}; leave it out, or add nodes with \
             `cortado local add`",
            path.display()
        )));
    }
    // The folder is new, or an earlier `up` was interrupted before it made the first node.
    let _claims = if existing == 0 {
        if !folder.authority().exists() {
            Authorities::make(&folder.authority(), &folder.wanted.cluster)?;
        }
        grow(&folder, folder.wanted.expected_nodes)?
    } else {
        Vec::new()
    };
    start_from(&folder, 0).await
}

/// Adds nodes to a cluster, and waits until its running nodes see each other. A node that was drained or stopped stays
/// down, unless no node runs: then this starts them all, like [`up`].
///
/// # Errors
/// Like [`up`].
pub(crate) async fn add(path: &Path, count: u16) -> Result<UpReport, Error> {
    let folder = Folder::open_locked(path)?;
    let existing = folder.nodes()?;
    let nodes = existing.len();
    if count == 0 || nodes + usize::from(count) > limits::MEMBERS {
        return Err(Error::bad_input(format!(
            "--count {count}: a cluster has at most {} nodes, this one has {nodes}",
            limits::MEMBERS
        )));
    }
    let _claims = grow(&folder, count)?;
    let runs = existing.iter().any(|node| node.process().is_some());
    start_from(&folder, if runs { nodes } else { 0 }).await
}

/// Starts one node and waits until it answers; returns whether it was started, and what it waits for before it serves.
///
/// # Errors
/// Like [`up`].
pub(crate) async fn start(
    folder: &Folder,
    node: &NodeFolder,
) -> Result<(bool, Option<String>), Error> {
    let started = node.start()?;
    let cluster = Cluster::from_folder(folder.path())?;
    let deadline = (Instant::now(), time_for(1));
    loop {
        let why = match cluster
            .ask_node(node.client_addr(), &ClientRequest::Cluster, ANSWER_TIME)
            .await
        {
            Ok((ClientResponse::Error(waits), _)) => return Ok((started, Some(waits.message))),
            Ok(_) => return Ok((started, None)),
            Err(why) => why,
        };
        if why.is_refusal() {
            return Err(Error::unreachable(format!("{} has started, but {why}", node.name())));
        }
        give_up(deadline, std::slice::from_ref(node), "does not answer")?;
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Time limit for the start of this number of nodes.
fn time_for(nodes: usize) -> Duration {
    UP_TIME.0 + UP_TIME.1 * nodes as u32
}

fn check(nodes: u16, options: &UpOptions) -> Result<(), Error> {
    let UpOptions { replicas, min_copies, .. } = *options;
    if nodes == 0 || usize::from(nodes) > limits::MEMBERS {
        return Err(Error::bad_input(format!(
            "--nodes {nodes}: expected 1 to {}",
            limits::MEMBERS
        )));
    }
    if min_copies == 0 || min_copies > replicas {
        return Err(Error::bad_input(format!(
            "--min-copies {min_copies}: expected 1 to the number of replicas ({replicas})"
        )));
    }
    Ok(())
}

/// Like [`start_and_await`], for the nodes from a place on.
async fn start_from(folder: &Folder, first: usize) -> Result<UpReport, Error> {
    let mut earlier = folder.nodes()?;
    let nodes = earlier.split_off(first.min(earlier.len()));
    start_and_await(folder, earlier, nodes).await
}

/// Starts those of `nodes` that do not run, unless they are forgotten. Waits until these, and the `earlier` ones that
/// run, see each other alive.
pub(super) async fn start_and_await(
    folder: &Folder,
    mut earlier: Vec<NodeFolder>,
    mut nodes: Vec<NodeFolder>,
) -> Result<UpReport, Error> {
    folder.make_private()?;
    let cluster = Cluster::from_folder(folder.path())?;
    for list in [&mut earlier, &mut nodes] {
        list.retain(|node| {
            !node.config.tls.fingerprint_in(node.path()).is_ok_and(|own| cluster.is_barred(own))
        });
    }
    let mut started = Vec::new();
    for node in &nodes {
        if node.start()? {
            started.push(node.name());
        }
    }
    let deadline = (Instant::now(), time_for(earlier.len() + nodes.len()));
    let mut views = BTreeMap::new();
    let running = loop {
        // An earlier node may end its drain meanwhile.
        let running =
            Vec::from_iter(earlier.iter().filter(|node| node.process().is_some()).chain(&nodes));
        let Some(node) = running.iter().rfind(|node| !views.contains_key(&node.name())) else {
            break running;
        };
        let ran = !started.contains(&node.name());
        match cluster.ask_node(node.client_addr(), &ClientRequest::Cluster, ANSWER_TIME).await {
            Ok((ClientResponse::Cluster(view), _)) if sees_all(&view, &running) => {
                views.insert(node.name(), *view);
            }
            Ok((ClientResponse::Error(why), _)) if ran && why.kind != ErrorKind::Unavailable => {
                return Err(refused(node, &why.message));
            }
            Err(why) if ran && why.is_refusal() => return Err(refused(node, &why.to_string())),
            _ => {
                give_up(deadline, &nodes, "does not see every node alive")?;
                tokio::time::sleep(ASK_EVERY).await;
            }
        }
    };
    let view = running.first().and_then(|node| views.remove(&node.name()));
    let view = view.ok_or_else(|| Error::bad_input("the cluster has no nodes"))?;
    // The catalog begins only while all nodes run. This waits for it, and `cortado nodes` says why if it does not come.
    let _ = cluster
        .ask_node(
            running[0].client_addr(),
            &ClientRequest::Catalog(CatalogRequest::LIST),
            ANSWER_TIME,
        )
        .await;
    let view = match usize::from(view.replicas) < running.len().min(folder.wanted.replicas.into()) {
        true => crate::copies::await_rise(&cluster).await.unwrap_or(view),
        false => view,
    };
    let durability = Durability {
        nodes: running.len() as u16,
        replicas: view.replicas,
        min_copies: view.min_copies,
    };
    Ok(UpReport { folder: folder.path().to_owned(), started, view, durability })
}

/// The error about a node that ran already, and refuses this client.
fn refused(node: &NodeFolder, why: &str) -> Error {
    Error::bad_input(format!(
        "{} runs already, but {why}. If it is of another release, `cortado local restart` upgrades the cluster",
        node.name()
    ))
}

fn sees_all(view: &ClusterView, nodes: &[&NodeFolder]) -> bool {
    let alive = |node: &&NodeFolder| {
        view.members
            .iter()
            .any(|member| member.id == node.name() && member.state != MemberState::Down)
    };
    view.formed && nodes.iter().all(alive)
}

/// Ends the wait with an error that has the end of the nodes' logs: once the deadline has passed,
/// or at once if a process has ended.
fn give_up(
    (began, limit): (Instant, Duration),
    nodes: &[NodeFolder],
    what: &str,
) -> Result<(), Error> {
    let dead = nodes.iter().find(|node| node.process().is_none());
    if dead.is_none() && began.elapsed() < limit {
        return Ok(());
    }
    let mut message = match dead {
        Some(node) => format!("{} has ended", node.name()),
        None => format!("after {} s, a node {what}", limit.as_secs()),
    };
    for node in dead.map_or(nodes, std::slice::from_ref) {
        let tail = node.log_tail(LOG_LINES);
        message.push_str(&format!("\n--- {}\n{tail}", node.path().join("node.log").display()));
    }
    Err(Error::unreachable(message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copies_are_said() {
        let one = Durability { nodes: 1, replicas: 1, min_copies: 1 };
        assert_eq!(one.sentence(), "1 node: nothing survives the loss of its disk");
        let five = Durability { nodes: 5, replicas: 3, min_copies: 2 };
        assert_eq!(
            five.sentence(),
            "5 nodes: acknowledged by fsync on 2 of 3; they share this machine, so nothing survives the loss of its disk"
        );
    }
}
