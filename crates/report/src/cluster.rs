//! The members, and the owners of the slots.

use cortado_protocol::catalog::CatalogStatus;
use cortado_protocol::client::{ClusterView, MemberView, RingView};
use cortado_protocol::job::ListedJob;
use cortado_protocol::view::Worker;
use cortado_protocol::{PROTOCOL_VERSION, topology};
use serde::Serialize;
use utoipa::ToSchema;

/// The members as one node sees them.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Cluster {
    /// The cluster's name.
    pub cluster: String,
    /// The node that answers.
    pub answered_by: String,
    /// Copies aimed at.
    pub replicas: u8,
    /// Copies needed before an acknowledgement.
    pub min_copies: u8,
    /// Slots of a job.
    pub slots: u8,
    /// The newest version of the protocol that all members speak; null until each has been heard.
    pub protocol: u32,
    /// Members that the cluster must have seen before it takes the first job.
    pub expected_nodes: u16,
    /// Whether it has seen that many.
    pub formed: bool,
    /// Members, live and down, ordered by id.
    pub members: Vec<Member>,
    /// The elected supervisor, once there is one.
    pub supervisor: Option<Supervisor>,
    /// Members that were revived too often: the operator must start them.
    pub crash_looping: Vec<String>,
    /// Jobs that stay only because too many members are away.
    pub overdue: Option<Overdue>,
    /// The catalog; null until it is in force.
    pub catalog: Option<Catalog>,
    /// The failures that it can take now.
    pub tolerance: Option<Tolerance>,
}

/// The failures that a cluster can take now.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Tolerance {
    /// Any so many further members may fail at once, and reads and writes go on.
    pub losses: u16,
    /// Whether the same holds for any whole zone.
    pub survives_zone: bool,
    /// Members that count for nothing until they return.
    pub out: Vec<String>,
    /// Members that go out once their data has been copied.
    pub leaving: Vec<String>,
    /// Members that count for no quorum until they are refilled.
    pub refilling: Vec<String>,
    /// Members whose disks are full.
    pub full: Vec<String>,
    /// Whether lost disks may have had the last copies of some events. Streams then answer nothing until an admin accepts that.
    pub may_have_lost: bool,
    /// All that in a sentence.
    pub summary: String,
}

impl Tolerance {
    fn new(tolerance: &topology::Tolerance, members: &[Member]) -> Self {
        let (out, leaving) =
            (names(&tolerance.map.out()), names(&Vec::from_iter(tolerance.map.leaving())));
        let mut summary = match tolerance.losses {
            0 if tolerance.lacks_room => {
                "has no room for new data, and cannot lose another node".to_owned()
            }
            0 => "cannot lose another node".to_owned(),
            1 => "can lose 1 more node".to_owned(),
            losses => format!("can lose {losses} more nodes at once"),
        };
        summary += match (tolerance.survives_zone, &tolerance.map.next) {
            _ if tolerance.zones.is_empty() || tolerance.losses == 0 => "",
            (true, _) => ", or a whole zone",
            (false, Some(_)) => ", but no whole zone while data is being spread",
            (false, None) => ", but no whole zone",
        };
        let lacks_zone = |member: &&Member| {
            !tolerance.zones.is_empty() && member.zone.is_none() && !out.contains(&member.id)
        };
        let unzoned = members.iter().filter(lacks_zone).map(|member| member.id.clone()).collect();
        let mut stopped = names(&tolerance.away);
        stopped.retain(|id| !out.contains(id) && members.iter().all(|member| member.id != *id));
        let (refilling, full) = (names(&tolerance.recovering), names(&tolerance.full));
        for (what, nodes) in [
            ("disk full", &full),
            ("being refilled", &refilling),
            ("without a zone", &unzoned),
            ("stopped", &stopped),
            ("going out", &leaving),
            ("out", &out),
        ] {
            if !Vec::is_empty(nodes) {
                summary += &format!("; {what}: {}", nodes.join(", "));
            }
        }
        if let Some(rising) = tolerance.rises_to {
            summary += &format!("; its copies are rising from {} to {rising}", tolerance.copies);
        }
        if tolerance.lacks_copies {
            summary += "; the loss of one disk may lose data until `cortado raise-copies`";
        }
        if tolerance.may_have_lost {
            summary += "; it may have lost acknowledged events, so streams answer nothing until `cortado accept-loss`";
        }
        Self {
            refilling,
            full,
            may_have_lost: tolerance.may_have_lost,
            losses: tolerance.losses,
            survives_zone: tolerance.survives_zone,
            out,
            leaving,
            summary,
        }
    }
}

/// The catalog as one node knows it.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Catalog {
    /// It grows each time that the members begin the catalog's log anew.
    pub epoch: u64,
    /// The version that the node has applied.
    pub version: u64,
    /// The leader, if the node has heard one lately.
    pub leader: Option<String>,
    /// The members that vote.
    pub voters: Vec<String>,
    /// The entries that the node knows of, and has not applied.
    pub lag: u64,
    /// Why statements wait, and what to do.
    pub problem: Option<String>,
}

impl From<CatalogStatus> for Catalog {
    fn from(CatalogStatus { epoch, version, leader, voters, lag, problem }: CatalogStatus) -> Self {
        Self {
            epoch,
            version,
            leader: leader.map(|node| node.to_string()),
            voters: names(&voters),
            lag,
            problem,
        }
    }
}

/// A member as one node sees it.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Member {
    /// Its name.
    pub id: String,
    /// `alive`, `ill`, `draining` or `down`.
    pub state: &'static str,
    /// Its address for clients (UDP).
    pub client_addr: String,
    /// Its address for HTTP, if others can reach it.
    pub http_addr: Option<String>,
    /// Its address for PostgreSQL clients, if others can reach it.
    pub pg_addr: Option<String>,
    /// Grows with every start.
    pub generation: u64,
    /// Jobs whose records it holds; only known for the node that answers.
    pub jobs: Option<u32>,
    /// Why it is ill or takes no roles yet, as a sentence.
    pub reason: Option<String>,
    /// What it has said of itself; null until the node that answers has heard it.
    pub terms: Option<Terms>,
    /// Its zone, if it has one and the node that answers knows it.
    pub zone: Option<String>,
}

/// What a member has to agree on with the others.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Terms {
    /// Version and revision of its program.
    pub version: String,
    /// Copies at which the cluster has first aimed, by its configuration.
    pub replicas: u8,
    /// Copies that an acknowledgement has first needed.
    pub min_copies: u8,
}

/// The elected supervisor.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Supervisor {
    /// The node.
    pub node: String,
    /// Its term.
    pub term: u64,
}

/// Jobs past their time to live.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Overdue {
    /// Their number.
    pub jobs: u32,
    /// The members that are away.
    pub away: Vec<String>,
}

/// The owners of the slots, in the answering node's view.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Ring {
    /// Grows with every change of the view.
    pub version: u64,
    /// The slots.
    pub slots: Vec<Slot>,
    /// Moves in progress.
    pub moves: Vec<Move>,
    /// The running streams that the caller may look at; null if they could not be listed in time.
    pub streams: Option<Vec<StreamWork>>,
}

/// How the nodes share the work of a stream.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct StreamWork {
    /// Its name.
    pub stream: String,
    /// The members that answer; null if the stream's coordinator did not say that in time.
    pub nodes: Option<Vec<NodeWork>>,
}

/// What one node does for a stream.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct NodeWork {
    /// The node.
    pub node: String,
    /// Whether it coordinates the stream.
    pub coordinates: bool,
    /// The number of slots that it owns.
    pub stores: u8,
    /// The number of slots whose events it folds.
    pub folds: u8,
    /// The number of shards of each view that it hosts.
    pub hosts: u8,
}

/// A slot.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Slot {
    /// Its number.
    pub slot: u8,
    /// Its owners, first owner first.
    pub owners: Vec<String>,
}

/// Entries that move to another node.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Move {
    /// The job.
    #[schema(value_type = String)]
    pub job: cortado_protocol::JobId,
    /// The node.
    pub to: String,
    /// Entries still to move.
    pub entries: u64,
}

fn names<'n>(nodes: impl IntoIterator<Item = &'n cortado_protocol::NodeId>) -> Vec<String> {
    nodes.into_iter().map(ToString::to_string).collect()
}

impl Cluster {
    /// The members in a view.
    #[must_use]
    pub fn new(view: &ClusterView) -> Self {
        let members = Vec::from_iter(view.members.iter().map(|member| Member::new(member, view)));
        let supervisor = view.supervisor.as_ref();
        Self {
            cluster: view.cluster.clone(),
            answered_by: view.answered_by.to_string(),
            replicas: view.replicas,
            min_copies: view.min_copies,
            slots: view.slots,
            protocol: PROTOCOL_VERSION,
            expected_nodes: view.expected_nodes,
            formed: view.formed,
            tolerance: Some(Tolerance::new(&view.tolerance, &members)),
            members,
            supervisor: supervisor
                .map(|(node, term)| Supervisor { node: node.to_string(), term: *term }),
            crash_looping: names(&view.crash_looping),
            overdue: view
                .overdue
                .as_ref()
                .map(|overdue| Overdue { jobs: overdue.jobs, away: names(&overdue.away) }),
            catalog: view.catalog.clone().map(Catalog::from),
        }
    }
}

impl Member {
    fn new(view: &MemberView, cluster: &ClusterView) -> Self {
        Self {
            id: view.id.to_string(),
            state: view.state.name(),
            client_addr: view.client_addr.to_string(),
            http_addr: view.http_addr.map(|addr| addr.to_string()),
            generation: view.generation,
            jobs: view.jobs,
            reason: view.reason.clone(),
            zone: cluster.tolerance.zones.get(&view.id).map(ToString::to_string),
            pg_addr: cluster.pg_addrs.get(&view.id).map(ToString::to_string),
            terms: cluster.terms.get(&view.id).map(|terms| Terms {
                version: terms.program.clone(),
                replicas: terms.copies.replicas,
                min_copies: terms.copies.min_copies,
            }),
        }
    }
}

impl From<&RingView> for Ring {
    fn from(view: &RingView) -> Self {
        let slot = |(slot, owners): &(cortado_protocol::Slot, Vec<_>)| Slot {
            slot: slot.0,
            owners: names(owners),
        };
        let moves = |(job, to, entries): &(_, cortado_protocol::NodeId, _)| Move {
            job: *job,
            to: to.to_string(),
            entries: *entries,
        };
        Self {
            version: view.version,
            slots: view.slots.iter().map(slot).collect(),
            moves: view.moves.iter().map(moves).collect(),
            streams: None,
        }
    }
}

impl Ring {
    /// The same with the work of these streams.
    #[must_use]
    pub fn with_streams(self, streams: Option<Vec<(ListedJob, Option<Vec<Worker>>)>>) -> Self {
        let node = |Worker { node, coordinates, stores, folds, hosts }| NodeWork {
            node: node.to_string(),
            coordinates,
            stores,
            folds,
            hosts,
        };
        let Some(streams) = streams else { return self };
        let streams = streams.into_iter().map(|(stream, workers)| StreamWork {
            stream: stream.plan,
            nodes: workers.map(|workers| workers.into_iter().map(node).collect()),
        });
        Self { streams: Some(streams.collect()), ..self }
    }
}
