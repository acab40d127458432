//! What a replica is told about its surroundings.

use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::topology::Zones;

/// The time and the members, as this node sees them. Safety depends on none of it, except for `min_copies`, and for
/// the members at the first founding.
#[derive(Clone, Debug)]
pub struct View {
    /// The time since any fixed start.
    pub now: Duration,
    /// A number that no other process of this node has.
    pub entropy: u64,
    /// All members, whether they answer or not, ordered by name.
    pub members: Vec<NodeId>,
    /// Those that answer.
    pub reachable: Vec<NodeId>,
    /// Those that take roles.
    pub live: Vec<NodeId>,
    /// The zones over which the votes are spread.
    pub zones: Zones,
    /// Whether all members are known and answer, and the cluster wants a catalog.
    pub may_found: bool,
    /// The size of the cluster when this node was set up, less the members that have left. Zero if the node holds
    /// something that a first catalog has to adopt.
    pub made_for: usize,
    /// Whether this node stores a load that has begun in a catalog.
    pub has_parts: bool,
    /// The disks that have a change before it takes effect (W).
    pub min_copies: usize,
}

impl View {
    /// The disks that a change needs.
    pub(crate) fn needed(&self) -> usize {
        self.min_copies.min(self.members.len()).max(1)
    }
}
