//! Metrics of a node that operators draw over time.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::catalog::CatalogStatus;
use cortado_protocol::stream::StreamStatus;
use cortado_protocol::topology::Tolerance;

/// Upper bounds of the classes of [`Durations`], in milliseconds.
pub const DURATION_CLASSES_MS: [u64; 12] =
    [50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000, 300_000, 1_800_000];

/// Metrics of one node at one moment.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    /// Jobs that this node coordinates, by the name of their state.
    pub jobs: BTreeMap<&'static str, u64>,
    /// Jobs whose records are here.
    pub held: u64,
    /// Entries on their way to enough disks.
    pub replicating: u64,
    /// Batches that wait to be mapped.
    pub mapping: u64,
    /// Tasks of the workers that are under way or wait.
    pub tasks: u64,
    /// Entries that are still to be moved to their owners.
    pub moving: u64,
    /// Members that count for no quorum until they are refilled.
    pub refilling: u64,
    /// The failures that the cluster can take.
    pub tolerance: Tolerance,
    /// The catalog, if it is in force.
    pub catalog: Option<CatalogStatus>,
    /// Bytes of memory that jobs take, by purpose, and their limits.
    pub memory: [(&'static str, usize, usize); 6],
    /// The streams that this node coordinates.
    pub streams: Vec<StreamMetrics>,
}

/// Metrics of a stream that this node coordinates.
#[derive(Clone, Debug)]
pub struct StreamMetrics {
    /// The stream's name.
    pub name: String,
    /// Its job.
    pub job: JobId,
    /// Its owner.
    pub owner: String,
    /// Its status.
    pub status: StreamStatus,
    /// Dead letters by class of their reasons.
    pub dead: BTreeMap<&'static str, u64>,
    /// Events that count, by output of a roll-up and part of its rows.
    pub parts: BTreeMap<(String, String), u64>,
    /// Times from the moment when windows could be closed until they were published.
    pub close_latency: Durations,
    /// Waiting time of the window that has waited longest.
    pub overdue: Duration,
}

/// A histogram of durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Durations {
    /// Times by class ([`DURATION_CLASSES_MS`]); longer ones come last.
    pub classes: [u64; DURATION_CLASSES_MS.len() + 1],
    /// All of them together.
    pub sum: Duration,
}

impl Durations {
    /// Counts one duration.
    pub fn note(&mut self, took: Duration) {
        let class = DURATION_CLASSES_MS.partition_point(|ms| Duration::from_millis(*ms) < took);
        self.classes[class] += 1;
        self.sum += took;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_counts_in_the_first_class_that_is_not_shorter() {
        let mut all = Durations::default();
        for ms in [0, 50, 51, 1_800_000, 1_800_001] {
            all.note(Duration::from_millis(ms));
        }
        let mut classes = [0; 13];
        (classes[0], classes[1], classes[11], classes[12]) = (2, 1, 1, 1);
        assert_eq!((all.classes, all.sum), (classes, Duration::from_millis(3_600_102)));
    }
}
