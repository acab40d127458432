//! The report of a start about the log.

/// The result of opening a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The log's id: `new_id` for a blank directory, else what it always was.
    pub log_id: u128,
    /// What was delivered and what was not.
    pub report: Report,
}

/// What was delivered, cut and lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// There was no log before.
    pub fresh: bool,
    /// Records delivered.
    pub records: u64,
    /// Bytes of a torn tail that were cut: never acknowledged.
    pub torn_bytes: u64,
    /// Records that were once durable and are lost. Every start reports them until their segment is
    /// deleted.
    pub damage: Vec<Damage>,
    /// Files that were renamed to these names, because they contain no record of this log.
    pub quarantined: Vec<String>,
    /// Segments whose files are gone, although the log has not deleted them.
    pub vanished: u64,
}

impl Report {
    /// Whether records that were durable may be lost.
    #[must_use]
    pub fn has_lost_records(&self) -> bool {
        self.vanished > 0
            || !self.quarantined.is_empty()
            || self.damage.iter().any(|damage| damage.end_lost != Some(damage.first_lost))
    }
}

/// A range of a segment that can't be read any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Number of the segment.
    pub segment: u32,
    /// First damaged byte.
    pub from: u32,
    /// First byte behind the damage.
    pub to: u32,
    /// Sequence number of the first record lost.
    pub first_lost: u64,
    /// One more than that of the last record lost (equal to `first_lost`: none was); `None` if
    /// unknown.
    pub end_lost: Option<u64>,
}
