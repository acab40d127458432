//! The versions of simulated nodes, and what a run has seen of them.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::version::Protocols;
use cortado_protocol::{JobId, OLDEST_PROTOCOL, Rules};

/// The versions of a node before an upgrade.
pub(crate) const OLD: Protocols = Protocols::up_to(OLDEST_PROTOCOL);

/// What a run has seen of versions.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Upgraded {
    /// Nodes that were restarted with the newest protocol.
    pub nodes: usize,
    /// Batches of jobs that were acknowledged while old and new nodes ran together.
    pub batches: usize,
    /// The same of streams.
    pub event_batches: usize,
    /// The rules that clients chose, for each job and for each schema set of a stream.
    pub(crate) chosen: BTreeMap<(JobId, Option<u32>), Rules>,
}

impl Upgraded {
    /// The rules that jobs got, and those that schema sets got.
    #[must_use]
    pub fn rules(&self) -> (BTreeSet<Rules>, BTreeSet<Rules>) {
        let chosen_for =
            |sets| self.chosen.iter().filter(move |((_, set), _)| set.is_some() == sets);
        (
            chosen_for(false).map(|(_, rules)| *rules).collect(),
            chosen_for(true).map(|(_, rules)| *rules).collect(),
        )
    }
}
