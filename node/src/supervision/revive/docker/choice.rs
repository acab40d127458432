//! Chooses the containers that the service may touch. The labels of cluster and node are not enough: `compose run`
//! copies them, and another checkout uses the same ones.

use std::collections::HashMap;

use bollard::models::ContainerSummary;
use cortado_protocol::NodeId;

use crate::supervision::revive::reviver::ReviveError;

/// The label with the name of a container's cluster.
const CLUSTER_LABEL: &str = "cortado.cluster";
/// The label with the name of a container's node.
const NODE_LABEL: &str = "cortado.node";
/// The label with the name of a container's Compose project.
const PROJECT_LABEL: &str = "com.docker.compose.project";
/// The label that is `True` for a container of `compose run`.
const ONE_OFF_LABEL: &str = "com.docker.compose.oneoff";

type Labels = HashMap<String, String>;

/// The id of this process's container, from the text of `/proc/self/mountinfo` (proc(5)). The engine mounts
/// `/etc/hostname` from a folder that has the id as its name.
pub(super) fn own_container(mounts: &str) -> Option<&str> {
    let source = mounts.lines().find_map(|line| {
        let mut fields = line.split(' ').skip(3);
        let source = fields.next()?;
        (fields.next()? == "/etc/hostname").then_some(source)
    })?;
    source.rsplit('/').find(|name| name.len() == 64 && name.bytes().all(|b| b.is_ascii_hexdigit()))
}

/// The nodes of one cluster in the service's own Compose project. A service of no project has those of no project.
#[derive(Clone, Debug)]
pub(super) struct Scope {
    cluster: String,
    project: Option<String>,
}

impl Scope {
    /// `own` are the labels of the service's container.
    pub(super) fn new(cluster: &str, own: &Labels) -> Self {
        Self { cluster: cluster.to_owned(), project: own.get(PROJECT_LABEL).cloned() }
    }

    /// A filter for the engine. It only shortens the answers: [`Self::node_of`] decides.
    pub(super) fn filter(&self) -> String {
        format!("{CLUSTER_LABEL}={}", self.cluster)
    }

    /// The node that a container with these labels is; `None` if it must not be touched.
    pub(super) fn node_of(&self, labels: &Labels) -> Option<NodeId> {
        let is_ours = labels.get(CLUSTER_LABEL) == Some(&self.cluster)
            && labels.get(PROJECT_LABEL) == self.project.as_ref()
            && labels.get(ONE_OFF_LABEL).is_none_or(|value| value != "True");
        labels.get(NODE_LABEL).filter(|_| is_ours)?.parse().ok()
    }

    /// The id of the container of `node` among `all`.
    pub(super) fn container_of(
        &self,
        node: NodeId,
        all: &[ContainerSummary],
    ) -> Result<String, ReviveError> {
        let its = all.iter().filter(|container| {
            container.labels.as_ref().and_then(|labels| self.node_of(labels)) == Some(node)
        });
        let mut ids: Vec<_> = its.filter_map(|container| container.id.clone()).collect();
        match ids.len() {
            0 => Err(ReviveError::NoContainer(node)),
            1 => Ok(ids.remove(0)),
            _ => Err(ReviveError::SeveralContainers(node, ids)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mounts_name_the_own_container() {
        let (id, volume) = ("0f".repeat(32), "1e".repeat(32));
        let data = format!("7 5 8:1 /docker/volumes/{volume}/_data /data rw - ext4 /dev/sda1 rw\n");
        let name = format!("8 5 8:1 /docker/containers/{id}/hostname /etc/hostname ro - ext4\n");
        assert_eq!(own_container(&format!("{data}{name}")), Some(id.as_str()));
        assert_eq!(own_container(&data), None);
    }
}
