//! The members: who they are, how they are reached, what they own, and what they agree on.

pub(crate) mod absence;
pub(crate) mod agreement;
pub(crate) mod disk_status;
pub(crate) mod link;
pub(crate) mod losses;
pub(crate) mod metadata_quorum;
pub(crate) mod peers;
pub(crate) mod placement;
pub(crate) mod reach;
pub(crate) mod refill;
pub(crate) mod remapping;
pub(crate) mod room;
pub(crate) mod roster;
pub(crate) mod state_transfer;
pub(crate) mod tolerance;
pub(crate) mod undeliverable;
