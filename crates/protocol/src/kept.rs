//! Kept results: a statement that is no durable job leaves one entry, which answers for it like a job that has ended. It
//! has no job log, and it goes without agreement and without a tombstone.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::job::{JobSpec, Manifest};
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
    /// Its outcome; `None` if it was cancelled.
    pub manifest: Option<Manifest>,
    /// Its only chunk, if its session has computed it. Otherwise its chunks are entries, like those of a job.
    pub bytes: Bytes,
}

impl KeptResult {
    /// The key of its entry.
    #[must_use]
    pub fn key(&self) -> EntryKey {
        let [result, failure] = EntryKey::of_kept(self.spec.job);
        if matches!(self.manifest, Some(Manifest::Done { .. })) { result } else { failure }
    }
}

impl EntryKey {
    /// The keys of a kept result and of a kept failure: chunks that the result of no job reaches. The first one wins.
    #[must_use]
    pub fn of_kept(job: JobId) -> [Self; 2] {
        [1, 2].map(|back| Self { job, edge: Edge::RESULT, number: RESULT_NUMBERS - back })
    }

    /// Whether it is the key of a kept result, or of one of its chunks.
    #[must_use]
    pub fn is_kept(self) -> bool {
        self.edge == Edge::RESULT
            && (self.job.is_query()
                || self.job.is_writer() && Self::of_kept(self.job).contains(&self))
    }

    /// Whether the entry belongs to a job with a log. Blocks of written parts and kept results do not.
    #[must_use]
    pub fn has_job_log(self) -> bool {
        !self.is_kept() && !self.job.is_written()
    }
}
