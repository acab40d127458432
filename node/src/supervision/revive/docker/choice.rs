//! Chooses a node's container. Its two labels are not enough: `compose run` copies them, and another
//! checkout uses the same ones.

use bollard::models::ContainerSummary;
use cortado_protocol::NodeId;

use crate::supervision::revive::reviver::ReviveError;

/// The label with the name of a container's node.
pub(super) const NODE_LABEL: &str = "cortado.node";
/// The label with the name of a container's Compose project.
const PROJECT_LABEL: &str = "com.docker.compose.project";
/// The label that is `True` for a container of `compose run`.
const ONE_OFF_LABEL: &str = "com.docker.compose.oneoff";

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

/// The id of the container of `node` among `all` with the cluster's label. `own` is the id of the caller's.
pub(super) fn container_of(
    node: NodeId,
    all: &[ContainerSummary],
    own: Option<&str>,
) -> Result<String, ReviveError> {
    let own = own.and_then(|own| all.iter().find(|container| container.id.as_deref() == Some(own)));
    let project = own.and_then(|own| label(own, PROJECT_LABEL));
    let ids: Vec<_> = all
        .iter()
        .filter(|container| label(container, NODE_LABEL) == Some(node.as_str()))
        .filter(|container| label(container, ONE_OFF_LABEL) != Some("True"))
        .filter(|container| {
            project.zip(label(container, PROJECT_LABEL)).is_none_or(|(ours, its)| ours == its)
        })
        .filter_map(|container| container.id.as_deref())
        .collect();
    match ids[..] {
        [id] => Ok(id.to_owned()),
        [] => Err(ReviveError::NoContainer(node)),
        _ => {
            Err(ReviveError::SeveralContainers(node, ids.into_iter().map(str::to_owned).collect()))
        }
    }
}

fn label<'a>(container: &'a ContainerSummary, name: &str) -> Option<&'a str> {
    container.labels.as_ref()?.get(name).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container(id: &str, node: &str, project: &str, one_off: &str) -> ContainerSummary {
        let labels = [(NODE_LABEL, node), (PROJECT_LABEL, project), (ONE_OFF_LABEL, one_off)];
        let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
        ContainerSummary { id: Some(id.into()), labels: Some(labels.into()), ..Default::default() }
    }

    #[test]
    fn containers_of_compose_run_and_of_other_projects_do_not_count() {
        let all = [
            container("a1", "node-1", "a", "False"),
            container("run", "node-2", "a", "True"),
            container("b2", "node-2", "b", "False"),
            container("a2", "node-2", "a", "False"),
            container("b3", "node-3", "b", "False"),
        ];
        let find = |node: &str, own| container_of(node.parse().unwrap(), &all, own);
        assert_eq!(find("node-2", Some("a1")).unwrap(), "a2");
        assert_eq!(find("node-2", Some("b3")).unwrap(), "b2");
        assert!(find("node-3", Some("a1")).unwrap_err().to_string().contains("no container"));
        // A node outside of a container has no project.
        assert_eq!(find("node-3", None).unwrap(), "b3");
        assert!(find("node-2", None).unwrap_err().to_string().ends_with("all but one of b2, a2"));
    }

    #[test]
    fn the_mounts_name_the_own_container() {
        let (id, volume) = ("0f".repeat(32), "1e".repeat(32));
        let data = format!("7 5 8:1 /docker/volumes/{volume}/_data /data rw - ext4 /dev/sda1 rw\n");
        let name = format!("8 5 8:1 /docker/containers/{id}/hostname /etc/hostname ro - ext4\n");
        assert_eq!(own_container(&format!("{data}{name}")), Some(id.as_str()));
        assert_eq!(own_container(&data), None);
    }
}
