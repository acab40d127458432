//! The service's requests to the engine. Each is about the containers that [`Scope`] accepts.

use std::collections::{BTreeSet, HashMap};
use std::future::ready;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use bollard::Docker;
use bollard::errors::Error as DockerError;
use bollard::models::{ContainerState, ContainerStateStatusEnum, HealthStatusEnum};
use bollard::query_parameters::{
    EventsOptionsBuilder, InspectContainerOptions, KillContainerOptionsBuilder,
    ListContainersOptionsBuilder, StartContainerOptions,
};
use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use cortado_session::lock;
use futures_util::{Stream, StreamExt};
use tokio::time::{Instant, timeout};

use super::choice::Scope;
use super::socket;
use crate::supervision::revive::reviver::ReviveError;

/// Time limit of the engine for the beginning of an answer, in seconds.
const ANSWER_SECONDS: u64 = 20;
/// How long a killed container may take to end.
const END_LIMIT: Duration = Duration::from_secs(10);
/// Pause between two looks at a killed container.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Time limits. An engine that hangs answers pending requests when it continues; the limits bound the cost of a
/// connection that is lost without notice.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// For finding out a node's health, which takes three small requests.
    pub(super) look: Duration,
    /// For starting a node, also if it must be killed first.
    pub(super) revive: Duration,
}

impl Limits {
    pub(super) const USUAL: Self =
        Self { look: Duration::from_secs(10), revive: Duration::from_secs(60) };
}

/// Inspects, kills and starts the containers of one cluster.
#[derive(Debug)]
pub(super) struct Engine {
    socket: PathBuf,
    cluster: String,
    /// The id of the container that this process runs in, if it is known.
    own: Option<String>,
    /// Known once the engine has described that container.
    scope: OnceLock<Scope>,
    /// The nodes whose container was not found at the last search. The log has said so.
    unfound: Mutex<BTreeSet<NodeId>>,
    limits: Limits,
}

impl Engine {
    pub(super) fn new(socket: &Path, cluster: &str, own: Option<&str>, limits: Limits) -> Self {
        Self {
            socket: socket.to_owned(),
            cluster: cluster.to_owned(),
            own: own.map(str::to_owned),
            scope: OnceLock::new(),
            unfound: Mutex::default(),
            limits,
        }
    }

    /// How a node's container is.
    pub(super) async fn inspect(&self, node: NodeId) -> Result<Evidence, ReviveError> {
        within(self.limits.look, async {
            let (engine, id) = self.find(node).await?;
            Ok(evidence(&state(&engine, &id).await?))
        })
        .await
    }

    /// Kills a node first if `kill`, and starts it.
    pub(super) async fn revive(&self, node: NodeId, kill: bool) -> Result<(), ReviveError> {
        within(self.limits.revive, async {
            let (engine, id) = self.find(node).await?;
            // Another supervisor or a person may have acted meanwhile.
            match evidence(&state(&engine, &id).await?) {
                Evidence::Retired => return Err(ReviveError::Retired),
                Evidence::Exited => {}
                _ if !kill => return Ok(()),
                _ => end(&engine, &id).await?,
            }
            tracing::info!(%node, kill, "starting a container");
            engine.start_container(&id, None::<StartContainerOptions>).await?;
            Ok(())
        })
        .await
    }

    /// The nodes that end from this time on, until the engine closes the connection.
    pub(super) async fn ends(
        &self,
        since_s: u64,
    ) -> Result<impl Stream<Item = NodeId> + use<>, ReviveError> {
        let (engine, scope) = within(self.limits.look, self.connect()).await?;
        let filters = HashMap::from([
            ("type".to_owned(), vec!["container".to_owned()]),
            ("event".to_owned(), vec!["die".to_owned(), "oom".to_owned()]),
            ("label".to_owned(), vec![scope.filter()]),
        ]);
        let options = EventsOptionsBuilder::default().since(&since_s.to_string()).filters(&filters);
        let events = engine.events(Some(options.build())).take_while(|event| ready(event.is_ok()));
        let scope = scope.clone();
        Ok(events.filter_map(move |event| {
            let labels = event.ok().and_then(|event| event.actor?.attributes);
            ready(labels.and_then(|labels| scope.node_of(&labels)))
        }))
    }

    /// Makes a new client for each use: the engine may have been restarted or upgraded.
    async fn connect(&self) -> Result<(Docker, &Scope), ReviveError> {
        let connecting = async {
            let (path, version) = (self.socket.to_string_lossy(), bollard::API_DEFAULT_VERSION);
            Docker::connect_with_unix(&path, ANSWER_SECONDS, version)?.negotiate_version().await
        };
        let engine = match connecting.await {
            Ok(engine) => engine,
            Err(error) => {
                let advice = socket::obstacle(&self.socket).await;
                return Err(advice.map_or_else(|| error.into(), |why| io::Error::other(why).into()));
            }
        };
        if let Some(scope) = self.scope.get() {
            return Ok((engine, scope));
        }
        let own = match &self.own {
            Some(id) => engine.inspect_container(id, None::<InspectContainerOptions>).await?.config,
            None => None,
        };
        let labels = own.and_then(|own| own.labels).unwrap_or_default();
        Ok((engine, self.scope.get_or_init(|| Scope::new(&self.cluster, &labels))))
    }

    /// A client, and the id of the node's container.
    async fn find(&self, node: NodeId) -> Result<(Docker, String), ReviveError> {
        let (engine, scope) = self.connect().await?;
        let filters = HashMap::from([("label".to_owned(), vec![scope.filter()])]);
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        let chosen = scope.container_of(node, &engine.list_containers(Some(options)).await?);
        let mut unfound = lock(&self.unfound);
        if let Err(why) = &chosen {
            // Beyond the size of a cluster, the names are no members.
            if unfound.len() < cortado_protocol::limits::MEMBERS && unfound.insert(node) {
                tracing::warn!(%node, "a node can't be brought back: {why}");
            }
        } else {
            unfound.remove(&node);
        }
        Ok((engine, chosen?))
    }
}

async fn within<T>(
    limit: Duration,
    requests: impl Future<Output = Result<T, ReviveError>>,
) -> Result<T, ReviveError> {
    timeout(limit, requests).await.unwrap_or(Err(ReviveError::EngineHangs(limit)))
}

async fn state(engine: &Docker, id: &str) -> Result<ContainerState, ReviveError> {
    let state = engine.inspect_container(id, None::<InspectContainerOptions>).await?.state;
    state.ok_or_else(|| io::Error::other("the engine does not say how the container is").into())
}

/// Kills a container and waits for its end. The engine's own restart is no alternative: it
/// waits ten seconds for a process that hangs.
async fn end(engine: &Docker, id: &str) -> Result<(), ReviveError> {
    let options = KillContainerOptionsBuilder::default().signal("KILL").build();
    match engine.kill_container(id, Some(options)).await {
        // 409: it has ended by itself.
        Err(DockerError::DockerResponseServerError { status_code: 409, .. }) | Ok(()) => {}
        Err(error) => return Err(error.into()),
    }
    let deadline = Instant::now() + END_LIMIT;
    while state(engine, id).await?.running == Some(true) {
        if Instant::now() > deadline {
            return Err(ReviveError::StillRunning(id.to_owned()));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Evidence from the state of a container. Exit code 0 means that the node was asked to stop: by
/// `docker stop`, a drain, or `docker-compose down`.
fn evidence(state: &ContainerState) -> Evidence {
    use ContainerStateStatusEnum as Status;
    match state.status {
        Some(Status::CREATED) => Evidence::Exited,
        Some(Status::EXITED) if state.exit_code == Some(0) => Evidence::Retired,
        Some(Status::EXITED) => Evidence::Exited,
        Some(Status::RESTARTING) => Evidence::Starting,
        Some(Status::PAUSED) => Evidence::Ill,
        Some(Status::RUNNING) => match state.health.as_ref().and_then(|health| health.status) {
            Some(HealthStatusEnum::UNHEALTHY) => Evidence::Ill,
            Some(HealthStatusEnum::STARTING) => Evidence::Starting,
            _ => Evidence::Healthy,
        },
        _ => Evidence::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use bollard::models::Health;

    use super::*;

    #[test]
    fn each_state_of_a_container_is_evidence() {
        use ContainerStateStatusEnum as Status;
        let state = |status, exit_code| ContainerState {
            status: Some(status),
            exit_code: Some(exit_code),
            ..ContainerState::default()
        };
        let ill = |status| ContainerState {
            health: Some(Health { status: Some(status), ..Health::default() }),
            ..state(Status::RUNNING, 0)
        };
        for (state, expected) in [
            (state(Status::CREATED, 0), Evidence::Exited),
            (state(Status::EXITED, 137), Evidence::Exited),
            (state(Status::EXITED, 0), Evidence::Retired),
            (state(Status::RUNNING, 0), Evidence::Healthy),
            (ill(HealthStatusEnum::HEALTHY), Evidence::Healthy),
            (ill(HealthStatusEnum::STARTING), Evidence::Starting),
            (ill(HealthStatusEnum::UNHEALTHY), Evidence::Ill),
            (state(Status::PAUSED, 0), Evidence::Ill),
            (state(Status::RESTARTING, 1), Evidence::Starting),
            (state(Status::REMOVING, 1), Evidence::Unknown),
            (state(Status::DEAD, 1), Evidence::Unknown),
            (ContainerState::default(), Evidence::Unknown),
        ] {
            assert_eq!(evidence(&state), expected, "{state:?}");
        }
    }
}
