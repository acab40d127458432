//! The request of a round to the slots.

use cortado_protocol::epochs::Epochs;
use cortado_protocol::stream::Place;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::batch_set::extend;
use cortado_stream::{Cut, WindowKey};
use serde::{Deserialize, Serialize};

/// The windows to fold, and where to look for their ids.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Wanted {
    /// The windows, in order.
    pub windows: Vec<WantedWindow>,
    /// The spans in which to look for their ids, with the batches of the cut that have events
    /// there. A stream without a horizon has one span, for all times.
    pub near: Vec<IdSpan>,
    /// The epochs of these batches.
    pub epochs: Epochs,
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

/// A span of event time in which ids are looked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdSpan {
    /// Where it starts, in milliseconds since the Unix epoch: see [`StreamPlan::id_span`](cortado_stream::StreamPlan::id_span).
    pub start_ms: i64,
    /// The batches that have events in it, of each edge in order.
    pub batches: Vec<(Edge, Coverage)>,
}

impl WantedWindow {
    /// Whether the last revision includes the batch of an event.
    pub(crate) fn had(&self, place: &Place) -> bool {
        self.before.as_ref().is_some_and(|cut| cut.has(place.edge, place.batch))
    }
}

impl Wanted {
    /// The batches of all windows.
    #[must_use]
    pub fn batches(&self) -> BatchSet {
        union(self.windows.iter().flat_map(|window| &window.batches))
    }

    /// The batches of all windows, and those near them.
    #[must_use]
    pub fn all_batches(&self) -> BatchSet {
        let near = self.near.iter().flat_map(|span| &span.batches);
        union(self.windows.iter().flat_map(|window| &window.batches).chain(near))
    }
}

pub(crate) fn union<'a>(all: impl IntoIterator<Item = &'a (Edge, Coverage)>) -> BatchSet {
    let mut union = BatchSet::new();
    extend(&mut union, all.into_iter().map(|(edge, numbers)| (edge, numbers)));
    union
}
