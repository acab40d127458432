//! What a run that has passed reports.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_protocol::{JobId, Rules};

use crate::checked::Checked;
use crate::scenario::Fault;
use crate::sql::{Changes, Statements};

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

/// What a run has seen of an upgrade.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Upgraded {
    /// Whether the nodes were restarted.
    pub has_happened: bool,
    /// The rules that clients chose, for each job and for each schema set of a stream.
    pub(crate) chosen: BTreeMap<(JobId, Option<u32>), Rules>,
}

impl Upgraded {
    /// The rules that jobs got, and those that schema sets got.
    #[must_use]
    pub fn rules(&self) -> (BTreeSet<Rules>, BTreeSet<Rules>) {
        let chosen_for =
            |sets| self.chosen.iter().filter(move |((_, set), _)| set.is_some() == sets);
        (
            chosen_for(false).map(|(_, rules)| *rules).collect(),
            chosen_for(true).map(|(_, rules)| *rules).collect(),
        )
    }
}
