//! Kept results: a statement that its session has computed leaves one entry, which answers for it like a job that is
//! done. It has no job log, and it ends without agreement and without a tombstone.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::job::{JobSpec, ResultFile};
use crate::limits::RESULT_NUMBERS;
use crate::{Edge, EntryKey, JobId, Rules};

/// All that is known of such a statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptResult {
    /// Its id, its owner and its plan.
    pub spec: JobSpec,
    /// The rules of that plan.
    pub rules: Rules,
    /// When it ran, in seconds since the Unix epoch.
    pub made: u32,
    /// Its files. The last one is the receipt.
    pub files: Vec<ResultFile>,
    /// Their bytes, one after the other.
    pub bytes: Bytes,
}

impl EntryKey {
    /// The key of a kept result: a chunk that the result of no job reaches.
    #[must_use]
    pub const fn of_kept(job: JobId) -> Self {
        Self { job, edge: Edge::RESULT, number: RESULT_NUMBERS - 1 }
    }

    /// Whether it is the key of a kept result.
    #[must_use]
    pub fn is_kept(self) -> bool {
        self == Self::of_kept(self.job) && self.job.is_writer()
    }

    /// Whether the entry belongs to a job with a log. Blocks of written parts and kept results do not.
    #[must_use]
    pub fn has_job_log(self) -> bool {
        !self.is_kept() && !self.job.is_written()
    }
}
