//! Transient queries. They go through the steps of a job, but their logs are only in their coordinators' memory.

use cortado_protocol::client::ClientError;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{JobEntry, Manifest};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{EntryKey, JobId, META_SLOT, frame};

use super::Core;
use crate::clients::answers;
use crate::jobs::log::{job_entry, job_log_entry};
use crate::jobs::purpose::{Origin, Purpose};
use crate::jobs::task::Task;
use crate::jobs::{kept, queries};
use crate::storage::replicate::Asker;

impl Core {
    /// An entry of a query's log takes effect at once. Only a result that is to be kept waits for W disks.
    pub(super) fn record_in_memory(&mut self, entry: &Entry) {
        let key @ EntryKey { job, .. } = entry.head.key;
        match job_entry(entry) {
            Some(JobEntry::Crash(_)) => {
                self.out.send_with(self.facts.coordinator(job), PeerMessage::Store, entry.encode());
                self.own_entry_durable(key);
            }
            Some(JobEntry::Manifest(manifest)) if job.keeps_result() => {
                if let Some(kept) = self.kept_outcome(job, Some(manifest)) {
                    self.replicate(kept, Asker::Coordinator);
                }
            }
            Some(JobEntry::Cancel) => {
                self.coordination.release(job);
                self.on_acknowledged(entry, true);
            }
            _ => self.on_acknowledged(entry, true),
        }
    }

    /// The entry with the outcome of a query. It ages from its first attempt to reach the disks.
    fn kept_outcome(&mut self, job: JobId, manifest: Option<Manifest>) -> Option<Entry> {
        self.facts.jobs.get_mut(job)?.concluded_ms.get_or_insert(self.facts.wall_ms);
        kept::of_query(&self.facts, job, manifest)
    }

    /// A worker says that a query has ended its process.
    pub(super) fn on_query_crash(&mut self, entry: &Entry) {
        if self.facts.knows(entry.head.key.job)
            && matches!(job_entry(entry), Some(JobEntry::Crash(_)))
        {
            self.on_acknowledged(entry, false);
        }
    }

    /// An entry of a query's kept result is on W disks. The last one ends the query.
    pub(super) fn on_query_kept(&mut self, entry: &Entry) {
        let key @ EntryKey { job, .. } = entry.head.key;
        let kept = entry
            .delta(META_SLOT)
            .filter(|_| key == EntryKey::of_kept(job)[0] && self.facts.knows(job));
        if let Some(Ok(KeptResult { manifest: Some(manifest), .. })) =
            kept.map(|bytes| frame::from_postcard(&bytes))
        {
            self.on_acknowledged(&job_log_entry(job, &JobEntry::Manifest(manifest)), true);
        }
    }

    /// A query has failed or was cancelled. Its clients do not wait for these disks.
    pub(super) fn keep_failure(&mut self, job: JobId) {
        let Some(log) = self.facts.jobs.get(job).filter(|log| job.keeps_result() && !log.is_done())
        else {
            return;
        };
        let verdict = log.verdict().map(|message| Manifest::Failed { message });
        let outcome = log.manifest().cloned().or(verdict);
        if let Some(kept) = self.kept_outcome(job, outcome) {
            self.replicate(kept, Asker::Nobody);
        }
    }

    /// A session fetches a result that no disk has.
    pub(super) fn send_held_chunk(&mut self, origin: Origin, job: JobId, chunk: u64) {
        match self.coordination.held_chunk(job, chunk) {
            Some(run) => self.out.run(Task::Load(run), Purpose::Chunk(origin)),
            None => {
                let message = format!("the query {job} holds no such rows");
                self.out.refuse(origin, ClientError::not_found(message));
            }
        }
    }

    /// Cancels the queries whose sessions are gone, and forgets those that are over.
    pub(super) fn tick_queries(&mut self) {
        for job in Vec::from_iter(self.facts.jobs.queries().map(|(job, _)| job)) {
            let (facts, log) = (&self.facts, &self.facts.jobs[job]);
            let is_busy = self.coordination.works(job) && facts.is_coordinator(job);
            if !is_busy
                && queries::is_over(facts, job, log, answers::kept::located(facts, job).is_some())
            {
                self.answers.resigned(&mut self.out, job);
                self.coordination.forget(job);
                self.slot_tasks.forget(job);
                self.facts.jobs.forget(job);
            } else if log.ended().is_none() && queries::is_abandoned(facts, log) {
                self.record(job, &JobEntry::Cancel, None);
            }
        }
    }
}
