//! Entries in logs: this node's own, their copies on other nodes, and the state files beside them.

pub(crate) mod copied_segments;
pub(crate) mod excerpt;
pub(crate) mod handoff;
pub(crate) mod intake;
pub(crate) mod ledger;
pub(crate) mod reading;
pub(crate) mod record;
pub(crate) mod replicate;
pub(crate) mod state_files;
pub(crate) mod transfer;
