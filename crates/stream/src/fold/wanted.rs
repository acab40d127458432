//! The request of a round to the slots.

use std::collections::BTreeMap;

use cortado_protocol::stream::Place;
use cortado_protocol::{Coverage, Edge};
use serde::{Deserialize, Serialize};

use crate::cut::Cut;
use crate::ids::IdSpan;
use crate::plan::WindowKey;

/// The windows to fold, and where to look for their ids.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Wanted {
    /// The windows, in order.
    pub windows: Vec<WantedWindow>,
    /// The spans in which to look for their ids, with the batches of the cut that have events
    /// there.
    pub near: Vec<IdSpan>,
}

/// A window, and the batches of the cut that have events in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WantedWindow {
    /// The window.
    pub key: WindowKey,
    /// The batches, by edge.
    pub batches: Vec<(Edge, Coverage)>,
    /// Number of its valid events by the summaries of the batches, with copies.
    pub valid: u64,
    /// The cut of its last revision.
    pub before: Option<Cut>,
}

impl WantedWindow {
    /// Whether the last revision includes the batch of an event.
    pub(super) fn had(&self, place: &Place) -> bool {
        self.before.as_ref().is_some_and(|cut| cut.has(place.edge, place.batch))
    }
}

impl Wanted {
    /// The batches of all windows.
    #[must_use]
    pub fn batches(&self) -> BTreeMap<Edge, Coverage> {
        union(self.windows.iter().flat_map(|window| &window.batches))
    }

    /// The batches of all windows, and those near them.
    #[must_use]
    pub fn all_batches(&self) -> BTreeMap<Edge, Coverage> {
        let near = self.near.iter().flat_map(|span| &span.batches);
        union(self.windows.iter().flat_map(|window| &window.batches).chain(near))
    }
}

fn union<'a>(all: impl Iterator<Item = &'a (Edge, Coverage)>) -> BTreeMap<Edge, Coverage> {
    let mut union: BTreeMap<Edge, Coverage> = BTreeMap::new();
    all.for_each(|(edge, coverage)| union.entry(*edge).or_default().union(coverage));
    union
}
