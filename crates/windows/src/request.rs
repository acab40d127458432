//! Finds the wanted windows of an event.

use std::collections::BTreeMap;

use cortado_protocol::view::BatchSet;
use cortado_stream::batch_set::contains;
use cortado_stream::{Role, Sighting, StreamPlan, WindowKey, start_of};

use crate::wanted::{Wanted, union};

/// A [`Wanted`], prepared for look-ups.
pub(crate) struct Request<'r> {
    pub(crate) plan: &'r StreamPlan,
    pub(crate) wanted: &'r Wanted,
    /// The number and the batches of each window.
    windows: BTreeMap<WindowKey, (usize, BatchSet)>,
    /// The batches of each span of ids.
    near: BTreeMap<i64, BatchSet>,
}

impl<'r> Request<'r> {
    pub(crate) fn new(plan: &'r StreamPlan, wanted: &'r Wanted) -> Self {
        let windows = wanted.windows.iter().enumerate();
        let windows = windows.map(|(at, window)| (window.key, (at, union(&window.batches))));
        let near = wanted.near.iter().map(|span| (span.start_ms, union(&span.batches)));
        Self { plan, wanted, windows: windows.collect(), near: near.collect() }
    }

    /// The window of one kind that has an event's time.
    pub(crate) fn key_of(&self, kind: usize, event: &Sighting) -> WindowKey {
        (kind as u16, start_of(event.at_ms, self.plan.windows()[kind].every_ms))
    }

    /// The number of that window, if it is wanted with the event's batch.
    pub(crate) fn window_of(&self, kind: usize, event: &Sighting) -> Option<usize> {
        let (at, batches) = self.windows.get(&self.key_of(kind, event))?;
        contains(batches, event.batch()).then_some(*at)
    }

    pub(crate) fn role(&self, event: &Sighting) -> Role {
        if (0..self.plan.windows().len()).any(|kind| self.window_of(kind, event).is_some()) {
            return Role::Folded;
        }
        match self.near.get(&self.plan.id_span_of(event.at_ms)) {
            Some(batches) if contains(batches, event.batch()) => Role::Context,
            _ => Role::Ignored,
        }
    }

    /// The number of fields by which the first so many kinds of windows group.
    pub(crate) fn keys_before(&self, kinds: usize) -> usize {
        self.plan.windows().iter().take(kinds).map(|window| window.group_by.len()).sum()
    }
}
