//! The copies of a cluster that this program sets up: their settings, and their rise.

use std::time::Duration;

use cortado_protocol::client::ClusterView;
use cortado_protocol::topology::Copies;
use toml::Table;

use crate::Cluster;

/// The keys of a node's configuration that all nodes have in common.
const KEYS: [&str; 3] = ["replicas", "min_copies", "first_nodes"];
/// How long a command waits for a rise. Much data takes longer, and `cortado nodes` shows that.
const PATIENCE: Duration = Duration::from_secs(30);
const ASK_EVERY: Duration = Duration::from_millis(100);

/// The settings of a cluster that begins with so many nodes. They name R and W only if these were chosen.
pub(crate) fn settings(nodes: usize, replicas: u8, min_copies: u8) -> Table {
    let is_chosen = Copies { replicas, min_copies } != Copies::default();
    let first_nodes = u8::try_from(nodes).ok().filter(|nodes| *nodes < replicas);
    let values = [is_chosen.then_some(replicas), is_chosen.then_some(min_copies), first_nodes];
    let given = KEYS.into_iter().zip(values);
    given.filter_map(|(key, value)| Some((key.to_owned(), value?.into()))).collect()
}

/// These settings among those of an existing node.
pub(crate) fn settings_in(all: &Table) -> Table {
    KEYS.into_iter().filter_map(|key| Some((key.to_owned(), all.get(key)?.clone()))).collect()
}

/// Waits while the copies rise. Returns the last view of the cluster, if it has answered.
pub(crate) async fn await_rise(cluster: &Cluster) -> Option<ClusterView> {
    let began = tokio::time::Instant::now();
    loop {
        let view = cluster.view().await.ok()?;
        let rises = view.tolerance.rises_to.is_some() && view.tolerance.away.is_empty();
        if !rises || began.elapsed() >= PATIENCE {
            return Some(view);
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_chosen_copies_are_written() {
        assert_eq!(settings(3, 3, 2).to_string(), "");
        assert_eq!(settings(1, 3, 2).to_string(), "first_nodes = 1\n");
        let chosen = settings(3, 1, 1);
        assert_eq!((chosen.len(), chosen["replicas"].as_integer()), (2, Some(1)));
        assert_eq!(settings_in(&chosen), chosen);
    }
}
