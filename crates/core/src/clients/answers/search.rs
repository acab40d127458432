//! The state of one catch-up: the members that were asked, and the requests that wait for it.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::NodeId;

use crate::jobs::purpose::{Asked, Origin};

/// A catch-up in progress.
#[derive(Default)]
pub(super) struct Search {
    pub(super) round: u64,
    pub(super) asked: BTreeSet<NodeId>,
    pub(super) open: BTreeSet<NodeId>,
    /// A member did not answer.
    pub(super) silent: bool,
    /// A member has something of the job.
    pub(super) is_known: bool,
    pub(super) until: Duration,
    pub(super) parked: Vec<(Origin, Asked)>,
}
