//! How much of views a run has checked.

use std::ops::AddAssign;

/// What runs have compared with the model of views.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// Published rows.
    pub rows: usize,
    /// Those of them that delete a row.
    pub deletions: usize,
    /// Snapshots.
    pub snapshots: usize,
    /// Queries over views.
    pub queries: usize,
    /// Jobs over the stream itself.
    pub scans: usize,
    /// Events that came too late.
    pub too_late: u64,
    /// Posts whose senders were told that all their events count.
    pub successes: usize,
    /// Posts whose senders were told of dead letters.
    pub refusals: usize,
    /// Parts that streams had in the end.
    pub parts: usize,
}

impl AddAssign for Checked {
    fn add_assign(&mut self, other: Self) {
        self.rows += other.rows;
        self.deletions += other.deletions;
        self.snapshots += other.snapshots;
        self.queries += other.queries;
        self.scans += other.scans;
        self.too_late += other.too_late;
        self.successes += other.successes;
        self.refusals += other.refusals;
        self.parts += other.parts;
    }
}
