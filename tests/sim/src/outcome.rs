//! What a run that has passed reports.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::checked::Checked;
use crate::scenario::Fault;
use crate::sql::{Changes, Statements};
use crate::upgrade::Upgraded;

/// How a run ended.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Hash over all that happened, in order.
    pub trace: u64,
    /// Virtual time it took.
    pub took: Duration,
    /// Faults that really happened while a job ran, by kind.
    pub seen: BTreeMap<Fault, u32>,
    /// Disks that the steps of a loss have replaced.
    pub lost_disks: usize,
    /// The most nodes that have coordinated a stream at the end of a cut.
    pub coordinators: usize,
    /// Batches acknowledged.
    pub acknowledged: usize,
    /// Jobs that failed for bad scratch space.
    pub aborted: usize,
    /// What the sessions of SQL have done.
    pub statements: Statements,
    /// What the writers have done.
    pub changes: Changes,
    /// What was compared with the model of views.
    pub views: Checked,
    /// Frames sent between nodes.
    pub frames: u64,
    /// The longest time from a client's first question to its result.
    pub slowest: Duration,
    /// What it has seen of an upgrade.
    pub upgraded: Upgraded,
}
