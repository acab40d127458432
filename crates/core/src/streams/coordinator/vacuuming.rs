//! The state of a [vacuum](super::vacuum).

use cortado_protocol::stream::{Vacuum, Vacuumed};
use cortado_stream::Cut;

use super::promises::Asked;

/// The vacuum in progress.
pub(super) struct Vacuuming {
    /// The request, and the batches that were read when it came.
    pub(super) wanted: (Vacuum, Cut),
    pub(super) phase: Phase,
    pub(super) outcome: Vacuumed,
}

pub(super) enum Phase {
    Compacting,
    /// One more checkpoint ends the generations of old publishers, and of parts that were written in vain.
    Settling,
    /// The members purge what is below the floors of this time.
    Purging(i64, Asked),
}

impl Vacuuming {
    /// What its compaction has to cover, unless that is done.
    pub(super) fn waiting(&self) -> Option<&(Vacuum, Cut)> {
        matches!(self.phase, Phase::Compacting).then_some(&self.wanted)
    }

    pub(super) fn wants_checkpoint(&self) -> bool {
        matches!(self.phase, Phase::Settling)
    }
}
