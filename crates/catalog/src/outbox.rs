//! The [outbox](cortado_protocol::outbox) of one stream: the commits that the stream has not taken yet.
//!
//! Invariant: each pending commit begins where the one before it ends, and the last one ends at `status.end`. So the
//! stream finds no gap.

use std::collections::VecDeque;

use cortado_protocol::catalog::StreamEdit;
use cortado_protocol::outbox::{Fence, OutboxStatus, Position, StoredEvents};
use serde::{Deserialize, Serialize};

use crate::checked::Checked;
use crate::entry::Reservation;

/// The commits that wait for a stream, and the place of the next one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamOutbox {
    /// What sessions see of it.
    pub status: OutboxStatus,
    /// In the order of their numbers.
    pub pending: VecDeque<Pending>,
    /// Its end when it took [`Fence::retiring`]. The later commits have no events that this checkpoint retires.
    pub fenced_at: Option<Position>,
    pub(crate) reserved: Option<Reservation>,
}

/// The events of one commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The version that has committed them.
    pub version: u64,
    /// The place of their first batch.
    pub start: Position,
    /// Where they are.
    pub events: StoredEvents,
    /// Whether an admin has given them up, so that empty batches take their numbers.
    pub is_skipped: bool,
}

impl Pending {
    /// The place behind their last batch.
    #[must_use]
    pub fn end(&self) -> Position {
        Position { number: self.start.number + u64::from(self.events.batches), ..self.start }
    }
}

impl StreamOutbox {
    pub(crate) fn check_invariants(&self) -> Checked {
        let next_starts = self.pending.iter().skip(1).map(|next| next.start).chain(self.status.end);
        (self.pending.is_empty() || self.pending.iter().map(Pending::end).eq(next_starts))
            .ok_or("the commits of an outbox have a gap")
    }

    /// Whether the stream would count all of an edit.
    pub(crate) fn takes(&self, edit: &StreamEdit) -> bool {
        let OutboxStatus { end, is_open, fence, .. } = self.status;
        match edit {
            StreamEdit::Fence(_) => true,
            _ if fence.is_stopped => false,
            StreamEdit::Append(events) => {
                is_open
                    && events.schema_set >= fence.schema_set
                    && Some(events.oldest_ms) >= fence.bound_ms()
            }
            // A read waits for one place, so the stream must have all that is on earlier edges.
            StreamEdit::Open { edge, .. } => {
                !is_open && self.pending.is_empty() && end.is_none_or(|end| end.edge < *edge)
            }
        }
    }

    pub(crate) fn edit(&mut self, version: u64, edit: StreamEdit) {
        // Only the stream's coordinator says what it has taken, and what it retires.
        let of_session = |Fence { retired_ms, schema_set, .. }| Fence {
            retired_ms,
            schema_set,
            ..Fence::default()
        };
        match (edit, self.status.end) {
            (StreamEdit::Append(events), Some(start)) => {
                let pending = Pending { version, start, events, is_skipped: false };
                self.status.end = Some(pending.end());
                self.pending.push_back(pending);
            }
            (StreamEdit::Append(_), None) => {}
            (StreamEdit::Fence(fence), _) => {
                self.raise(Fence { is_stopped: fence.is_stopped, ..of_session(fence) })
            }
            (StreamEdit::Open { edge, fence, .. }, _) => {
                (self.status.end, self.status.is_open) = (Some(Position { edge, number: 0 }), true);
                self.status.reopened.get_or_insert(edge);
                self.raise(of_session(fence));
            }
        }
    }

    /// Closes it after a recovery of the catalog, since lost commits may have the next numbers.
    pub(crate) fn recover(&mut self) {
        self.status = OutboxStatus {
            is_open: false,
            recovered_at: self.status.end,
            reopened: None,
            ..self.status
        };
    }

    pub(crate) fn raise(&mut self, fence: Fence) {
        if fence.retiring > self.status.fence.retiring {
            self.fenced_at = self.status.end;
        }
        self.status.fence = self.status.fence.join(fence);
        self.status.is_open &= self.status.end.map(|end| end.edge) > fence.abandoned;
        let taken = self.pending.partition_point(|pending| Some(pending.end()) <= fence.taken);
        self.pending.drain(..taken);
    }
}
