//! The ways in which a brief plan can end early.

use cortado_exec::error::FinalError;
use cortado_protocol::part::Wanted;

/// Why a plan has made nothing.
pub enum Halt {
    /// It can run again once these blocks are at hand.
    Lacks(Vec<Wanted>),
    /// Stages have to compute it.
    Declined,
    /// A new row violates a constraint.
    Refused(FinalError),
}

impl From<FinalError> for Halt {
    fn from(_: FinalError) -> Self {
        Self::Declined
    }
}
