//! Members that are away for a short time. They still have their copies when they are back, so these are not
//! made anew elsewhere at once.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::topology::Zones;
use cortado_protocol::{JobId, NodeId};

use crate::cluster::placement::{Members, Placement, Placements};
use crate::maps::SmallMap;

/// The members that are away, and expected back soon.
#[derive(Default)]
pub(crate) struct Absence {
    /// For each member that is away without having handed over: since when.
    since: SmallMap<NodeId, Duration>,
    /// The live and the awaited members, ordered by id; empty if none is awaited.
    together: Vec<NodeId>,
    placements: RefCell<Placements>,
}

impl Absence {
    /// Checks which of the `known` members are away, and awaits each of them for this time at most.
    /// Returns whether the set of awaited members changed.
    pub(crate) fn look(
        &mut self,
        now: Duration,
        patience: Duration,
        members: &Members,
        known: impl Iterator<Item = NodeId>,
    ) -> bool {
        let away: Vec<_> =
            known.filter(|node| !members.is_live(*node) && !members.is_draining(*node)).collect();
        self.since.retain(|node, _| away.contains(node));
        for node in away {
            self.since.get_or_insert(node, now);
        }
        let awaited = self.since.iter().filter(|(_, since)| now < *since + patience);
        let mut together: Vec<_> = awaited.map(|(node, _)| *node).collect();
        if !together.is_empty() {
            together.extend(&members.live);
            together.sort_unstable();
        }
        let other = self.together != together;
        if other {
            self.together = together;
            self.placements.get_mut().clear();
        }
        other
    }

    /// The zones have changed.
    pub(crate) fn place_again(&mut self) {
        self.placements.get_mut().clear();
    }

    /// Whether a member is awaited.
    pub(crate) fn awaits(&self) -> bool {
        !self.together.is_empty()
    }

    /// The owners of a job's slots if the awaited members were back; `None` if none is awaited.
    pub(crate) fn placement(
        &self,
        job: JobId,
        slots: u8,
        replicas: usize,
        zones: &Zones,
    ) -> Option<Arc<Placement>> {
        let together = Some(&self.together).filter(|together| !together.is_empty())?;
        Some(self.placements.borrow_mut().of(job, slots, replicas, together, zones))
    }
}
