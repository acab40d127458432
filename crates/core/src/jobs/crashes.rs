//! Crashes: what this node's earlier processes died of. The router calls it.
//!
//! The shell finds out at the start which jobs the last process worked on when it ended, and whether
//! there is evidence that one of them ended it. This component writes that into the job's log, where its
//! coordinator reads it, and keeps it on disk until W nodes have it: the job may end this process again
//! before.

use std::time::Duration;

use cortado_protocol::client::ErrorKind;
use cortado_protocol::crash::Crash;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{EntryKey, JobId};

use crate::facts::Facts;
use crate::jobs::log::{JobLog, job_log_entry};
use crate::maps::SmallMap;

/// Pause between two attempts to write all that is open.
const TRY_EVERY: Duration = Duration::from_secs(2);

/// Crashes that are not in their jobs' logs yet.
#[derive(Default)]
pub(crate) struct Crashes {
    open: SmallMap<EntryKey, Crash>,
    try_at: Duration,
}

impl Crashes {
    /// Takes in the file, which the shell has extended by the last process's end.
    pub(crate) fn restore(&mut self, crashes: Vec<(JobId, Crash)>) {
        self.open = SmallMap::default();
        for (job, crash) in crashes {
            self.open.insert(entry(job, &crash).head.key, crash);
        }
    }

    /// The content of the file.
    pub(crate) fn open(&self) -> Vec<(JobId, Crash)> {
        self.open.iter().map(|(key, crash)| (key.job, crash.clone())).collect()
    }

    /// What is to be written into jobs' logs now, if that is due.
    pub(crate) fn tick(&mut self, facts: &Facts) -> Vec<Entry> {
        let has_any = !self.open.is_empty() && !facts.is_joining();
        if !(has_any && facts.take_turn(&mut self.try_at, TRY_EVERY)) {
            return Vec::new();
        }
        self.open.iter().map(|(key, crash)| entry(key.job, crash)).collect()
    }

    /// Drops what no job needs any more; returns whether there was any.
    pub(crate) fn retire(&mut self, facts: &Facts) -> bool {
        let before = self.open.len();
        // A verdict needs its evidence on W disks.
        let over = |log: &JobLog| log.manifest().is_some() || log.cancelled;
        self.open.retain(|key, _| !facts.jobs.get(key.job).is_some_and(over));
        self.open.len() < before
    }

    /// W nodes have an entry; returns whether it was one of these.
    pub(crate) fn entry_durable(&mut self, key: EntryKey) -> bool {
        self.open.remove(&key).is_some()
    }

    /// An entry was refused; returns whether it was one of these, and is not tried again.
    pub(crate) fn entry_failed(&mut self, key: EntryKey, error: ErrorKind) -> bool {
        error != ErrorKind::Unavailable && self.open.remove(&key).is_some()
    }
}

fn entry(job: JobId, crash: &Crash) -> Entry {
    job_log_entry(job, &JobEntry::Crash(crash.clone()))
}

#[cfg(test)]
mod tests;
