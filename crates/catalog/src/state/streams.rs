//! What transactions and coordinators do with the outboxes of streams.

use cortado_protocol::JobId;
use cortado_protocol::catalog::{NameId, NameState, StreamEdit};
use cortado_protocol::outbox::Fence;

use super::State;
use crate::outbox::StreamOutbox;

/// Most commits that wait for one stream, and for all. Further ones have to wait themselves.
pub(super) const PENDING: (usize, usize) = (2_048, 16_384);

impl State {
    /// The outbox of a running stream, if it has needed one.
    #[must_use]
    pub fn outbox(&self, stream: JobId) -> Option<&StreamOutbox> {
        self.outboxes.get(&stream)
    }

    /// All outboxes, with their streams.
    pub fn outboxes(&self) -> impl Iterator<Item = (JobId, &StreamOutbox)> {
        self.outboxes.iter().map(|(stream, outbox)| (*stream, outbox))
    }

    /// No part with events of an earlier version can be committed any more.
    #[must_use]
    pub const fn purged(&self) -> u64 {
        self.purged
    }

    pub(super) fn raise(&mut self, stream: JobId, fence: Fence) {
        let outbox = self.outboxes.entry(stream).or_default();
        if fence.purged > outbox.status.fence.purged {
            self.purged = self.version;
        }
        outbox.raise(fence);
        self.drop_taken_events();
    }

    /// The parts with the events that wait for their streams.
    pub(super) fn pending_parts(&self) -> impl Iterator<Item = JobId> {
        let pending = self.outboxes.values().flat_map(|outbox| &outbox.pending);
        pending.map(|pending| pending.events.part)
    }

    pub(super) fn edit_outbox(&mut self, stream: JobId, edit: StreamEdit) {
        self.outboxes.entry(stream).or_default().edit(self.version, edit);
        if self.is_stopped(stream) {
            self.drop_reserved_views(stream, |_| true);
        }
    }

    /// Whether a stream is about to end, so that it takes no more statements and views.
    #[must_use]
    pub fn is_stopped(&self, stream: JobId) -> bool {
        self.outbox(stream).is_some_and(|outbox| outbox.status.fence.is_stopped)
    }

    pub(super) fn is_running(&self, stream: JobId) -> bool {
        self.name(NameId::of(stream)).is_some_and(|name| name.state == NameState::Live)
    }

    /// Whether a fence would change nothing.
    pub(super) fn has_fence(&self, stream: JobId, fence: Fence) -> bool {
        let known = self.outbox(stream).map(|outbox| outbox.status.fence).unwrap_or_default();
        !self.is_running(stream) || known.join(fence) == known
    }

    pub(super) fn has_skipped(&self, stream: JobId, part: JobId) -> bool {
        let mut pending = self.outbox(stream).into_iter().flat_map(|outbox| &outbox.pending);
        pending.all(|pending| pending.events.part != part || pending.is_skipped)
    }

    pub(super) fn skip(&mut self, stream: JobId, part: JobId) {
        let pending =
            self.outboxes.get_mut(&stream).into_iter().flat_map(|outbox| &mut outbox.pending);
        pending.for_each(|pending| pending.is_skipped |= pending.events.part == part);
    }

    pub(super) fn takes(&self, stream: JobId, edit: &StreamEdit) -> bool {
        let is_fresh = match *edit {
            StreamEdit::Append(events) => self.is_open(events.part),
            // A recovery closes all versions. Without one, an outbox that was opened since then would still be open.
            StreamEdit::Open { unused_at, .. } => {
                unused_at <= self.version && self.leases.is_open(unused_at)
            }
            StreamEdit::Fence(_) => true,
        };
        is_fresh
            && self.is_running(stream)
            && self.outbox(stream).unwrap_or(&StreamOutbox::default()).takes(edit)
    }

    /// Whether a stream has to take some commits first. One without any is never held up by others.
    pub(super) fn is_behind(&self, stream: JobId) -> bool {
        let own = self.outbox(stream).map_or(0, |outbox| outbox.pending.len());
        let all = || self.outboxes.values().map(|outbox| outbox.pending.len()).sum::<usize>();
        own >= PENDING.0 || own > 0 && all() >= PENDING.1
    }
}

pub(super) fn is_well_formed(edit: &StreamEdit) -> bool {
    match edit {
        StreamEdit::Append(events) => {
            events.part.has_events()
                && (1..=cortado_protocol::limits::BATCHES).contains(&events.batches.into())
        }
        StreamEdit::Open { edge, .. } => edge.is_outbox(),
        StreamEdit::Fence(_) => true,
    }
}

#[cfg(test)]
mod tests;
