//! Versions of the rules by which batches are mapped to deltas.
//!
//! A batch may be sent again at any time, also after an upgrade, and has to give the bytes that it gave
//! before: other bytes under the same number are a conflict. So a job keeps the rules that it was submitted
//! with, and each schema set of a stream keeps those that it was put in force with. A change that maps any
//! batch differently gets a new version; docs/internals/changing-a-format.md says how.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A version of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Rules(pub u16);

impl Rules {
    /// The rules of jobs that were migrated from log format 1: they accept fewer spellings of numbers and
    /// times than [`Rules::V1`], and have other words for a value that can't be computed. No new job gets them.
    pub const V0: Self = Self(0);
    /// Reasons for rejected rows and dead letters are stored as sentences. Records that name no rules mean these.
    pub const V1: Self = Self(1);
    /// Reasons are stored as codes with arguments. Events may have any form of id and time that their plan
    /// names, and any value in a field that it counts by. Files are read with [`Rules::checks_files`], sent with
    /// [`Rules::sends_columns`], and stored with [`Rules::stores_whole`].
    pub const V2: Self = Self(2);
    /// Keys of events are compared with [`Rules::compares_values`], and files are read with [`Rules::reads_arrays`].
    /// SQL has its second version, and streams have columns of the type `numeric`.
    pub const V3: Self = Self(3);
    /// The ids of events may have 2 KiB, and their times may by default be five minutes ahead. All plans read their
    /// files as SQL does, and a cell that shows a percentage may give the number that it holds.
    pub const V4: Self = Self(4);
    /// The newest rules that this program knows.
    pub const NEWEST: Self = Self::V4;

    /// Checks that a job or a schema set may have these rules. Older ones are for work that an earlier release has begun.
    ///
    /// # Errors
    /// If it may not.
    pub fn check(self) -> Result<(), String> {
        if (Self::V1..=Self::NEWEST).contains(&self) {
            return Ok(());
        }
        let (oldest, newest) = (Self::V1, Self::NEWEST);
        Err(format!("rules {self} are not known: new work has rules {oldest} to {newest}"))
    }

    /// Why something is refused in work that has older rules than these.
    #[must_use]
    pub fn needed_by(self, what: &str) -> String {
        format!("{what} needs rules {self}, and this job has older ones")
    }

    /// Whether a file may be an array of JSON, or have a line feed behind lines that end with carriage returns.
    #[must_use]
    pub const fn reads_arrays(self) -> bool {
        self.0 >= Self::V3.0
    }

    /// Whether files are read as docs/reference/formats.md says. Older rules take quotes as they come, count every line that
    /// is not blank as a row, know fewer spellings, and read every file that a pattern matches.
    #[must_use]
    pub const fn checks_files(self) -> bool {
        self.0 >= Self::V2.0
    }

    /// Whether a batch of a table is stored whole, in its [home slot](crate::home_slot). Older rules store a delta
    /// in every slot.
    #[must_use]
    pub const fn stores_whole(self) -> bool {
        self.0 >= Self::V2.0
    }

    /// Whether clients send NDJSON and Parquet as columns. Under older rules they convert them to CSV.
    #[must_use]
    pub const fn sends_columns(self) -> bool {
        self.0 >= Self::V2.0
    }

    /// Whether the typed columns of a stream's key are compared by value. Older rules compare their spelling.
    #[must_use]
    pub const fn compares_values(self) -> bool {
        self.0 >= Self::V3.0
    }

    /// Whether reasons are stored as codes with arguments.
    #[must_use]
    pub const fn stores_codes(self) -> bool {
        self.0 >= Self::V2.0
    }
}

impl Default for Rules {
    fn default() -> Self {
        Self::NEWEST
    }
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
