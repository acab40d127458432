//! Restores what an earlier process left: the files beside the log, and the log's records.
//!
//! Of two copies of a delta, the later one counts, since the earlier one may be damaged.

use bytes::Bytes;
use cortado_catalog::Replica;
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::expiry::Forgotten;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Edge, JobId, frame};

use super::Core;
use super::restoring::{ExpiryFile, Restoring};
use crate::cluster::disk_status::DiskStatuses;
use crate::cluster::peers::Peers;
use crate::cluster::roster::Roster;
use crate::effect::{Effect, StateFile};
use crate::jobs::log::{JobLog, drops_batches, job_entry};
use crate::storage::intake;
use crate::storage::ledger::Restored;
use crate::storage::record::{Group, RecordRef};
use crate::streams::retention::Retention;
use crate::tables::collector;

impl Core {
    /// Restores a file as it was saved last. Call this before [`Core::restore`].
    ///
    /// # Errors
    /// If it can't be read.
    pub fn restore_state(
        &mut self,
        file: StateFile,
        bytes: &[u8],
    ) -> Result<(), frame::FrameError> {
        match file {
            StateFile::Tombstones(_) => self.restore_tombstones(frame::from_postcard(bytes)?),
            StateFile::Expiry => self.restore_expiry(frame::from_postcard(bytes)?),
            StateFile::Members => self.facts.roster = Roster::decode(bytes)?,
            StateFile::Peers => {
                (self.facts.peers, self.restoring.knows_recoveries) = (Peers::decode(bytes)?, true)
            }
            StateFile::Catalog => {
                self.facts.catalog = Replica::open(self.facts.config.node, bytes)?
            }
            StateFile::CatalogCopy => self.restore_catalog_copy(bytes)?,
            StateFile::Marks => self.disk_statuses = DiskStatuses::decode(bytes)?,
            StateFile::Map => self.facts.set_map(frame::from_postcard(bytes)?),
            StateFile::Access => self.facts.access = frame::from_postcard(bytes)?,
            StateFile::Crashes => self.crashes.restore(frame::from_postcard(bytes)?),
            StateFile::Retention => self.restore_retention(Retention::decode(bytes)?),
        }
        Ok(())
    }

    fn restore_retention(&mut self, retention: Retention) {
        for (job, floors) in retention.all_floors() {
            self.facts.ledger.restore_floors(job, floors);
        }
        self.facts.retention = retention;
    }

    fn restore_tombstones(&mut self, forgotten: Vec<(JobId, Forgotten)>) {
        for (job, proof) in forgotten {
            self.facts.ledger.forget(job, proof);
        }
    }

    fn restore_expiry(&mut self, ExpiryFile { agreed, idle }: ExpiryFile) {
        for (job, by, number) in agreed {
            self.facts.jobs.agree(job, by, number, true);
        }
        self.restoring.idle = idle;
    }

    /// Restores a record of this node's own log. Call this in log order, before the first input,
    /// with the record's first bytes, as many as [`crate::Effect::Append`] said.
    ///
    /// # Errors
    /// If these are not the head of an entry. The record is then not indexed, and peers send the
    /// entry again.
    pub fn restore(
        &mut self,
        record: RecordRef,
        wall_ms: u64,
        bytes: &[u8],
    ) -> Result<(), frame::FrameError> {
        let head = EntryHead::decode(bytes)?;
        if head.key.job.is_written() {
            self.restore_block(&head, record);
        } else if head.key.is_kept() && !self.facts.ledger.is_forgotten(head.key.job) {
            self.facts.ledger.restore(&head, record);
            self.holds_kept(&head);
        } else {
            let says = match head.key.edge {
                Edge::JOB => job_entry(&Entry::decode(&Bytes::copy_from_slice(bytes))?),
                _ => None,
            };
            self.restore_of_job(&head, record, wall_ms, says);
        }
        Ok(())
    }

    fn restore_block(&mut self, head: &EntryHead, record: RecordRef) {
        let is_needless = self.facts.catalog.state().is_some_and(|state| {
            let listed = self.restoring.listed.get_or_insert_with(|| state.parts().collect());
            !listed.contains(&head.key.job) && collector::is_needless(state, head.key.job)
        });
        match is_needless {
            true => self.restored_in_vain(Group::of(&head.key)),
            false => _ = self.facts.ledger.restore(head, record),
        }
    }

    fn restore_of_job(
        &mut self,
        head: &EntryHead,
        record: RecordRef,
        wall_ms: u64,
        mut says: Option<JobEntry>,
    ) {
        let job = head.key.job;
        if self.facts.ledger.is_forgotten(job) {
            return self.restored_in_vain(Group::of(&head.key));
        }
        self.let_result_win(job, says.as_ref());
        if !self.index_restored(head, record) {
            says = None;
        }
        let has_verdicts = matches!(says, Some(JobEntry::Verdicts(_)));
        // Now, so that the indexes of all jobs that are done do not pile up until the log is read.
        if matches!(&says, Some(JobEntry::Manifest(manifest)) if drops_batches(job, manifest)) {
            self.facts.ledger.restore_complete(job);
        }
        let at = (record.segment, record.offset);
        self.facts.jobs.restore(job, at, self.restoring.idle_since(job, at), wall_ms, says);
        if has_verdicts {
            self.follow_verdicts(job);
        }
    }

    /// Takes a record into the ledger. Returns `false` if another content has its number.
    fn index_restored(&mut self, head: &EntryHead, record: RecordRef) -> bool {
        if intake::is_overruled(&self.facts, head) {
            self.facts.ledger.job_mut(head.key.job).edge_mut(head.key.edge).log(&head.key);
            return false;
        }
        let restored = self.facts.ledger.restore(head, record);
        if let Restored::Retired(Some(group)) = restored {
            self.restored_in_vain(group);
        }
        restored != Restored::Conflict
    }

    /// A record of a group was found that is not needed any more: the log may drop it.
    fn restored_in_vain(&mut self, group: Group) {
        if self.restoring.dropped.insert(group) {
            self.out.effect(Effect::Forget(group));
        }
    }

    /// Everything was restored. Some batches were read before it was known that their job is done.
    pub(super) fn restored(&mut self) {
        let Restoring { knows_recoveries, .. } = std::mem::take(&mut self.restoring);
        self.plan_restored();
        self.prove_map_anew();
        if !knows_recoveries && self.facts.ledger.jobs().next().is_none() {
            self.facts.peers.begins_empty();
        }
        if !self.facts.vouches(self.facts.config.node) {
            self.begin_recovery();
        }
        let replaced = self
            .facts
            .jobs
            .iter()
            .filter(|(_, log)| log.stream().views.needless_entries().next().is_some());
        let retired = self.facts.retention.all_floors().map(|(job, _)| job);
        let streams = Vec::from_iter(retired.chain(replaced.map(|(job, _)| job)));
        streams.into_iter().for_each(|job| self.drop_needless_entries(job));
        let drops = |job, log: &JobLog| log.manifest().is_some_and(|end| drops_batches(job, end));
        let done = self.facts.jobs.iter().filter(|(job, log)| drops(*job, log));
        let done: Vec<_> = done.map(|(job, _)| job).collect();
        for job in done {
            self.facts.ledger.restore_complete(job);
            self.out.effect(Effect::Forget(Group::batches(job)));
        }
    }

    /// Hands the files that have changed to the shell.
    pub(super) fn flush_state(&mut self) {
        if self.facts.peers.take_changed() {
            self.state_files.save(StateFile::Peers, None);
        }
        for file in self.state_files.due() {
            let (offset, bytes) = self.encode_state(file);
            self.state_files.write(&mut self.out, file, offset, bytes);
        }
    }

    /// The bytes to be written to a file, and how many of its old ones stay before them.
    fn encode_state(&mut self, file: StateFile) -> (usize, Bytes) {
        let facts = &self.facts;
        let whole = match file {
            StateFile::Tombstones(_) => {
                let forgotten = facts.ledger.tombstones().chain(self.expiry.decided());
                let part = forgotten.filter(|(job, _)| StateFile::of_tombstone(*job) == file);
                frame::to_postcard(&part.collect::<Vec<_>>())
            }
            StateFile::Expiry => frame::to_postcard(&ExpiryFile::of(facts, |job| self.works(job))),
            StateFile::Members => frame::to_postcard(&facts.roster),
            StateFile::Peers => facts.peers.encode(),
            StateFile::Map => frame::to_postcard(&facts.map),
            StateFile::Marks => self.disk_statuses.encode(),
            StateFile::Catalog | StateFile::CatalogCopy => return self.encode_catalog(file),
            StateFile::Retention => facts.retention.encode(),
            StateFile::Access => frame::to_postcard(&facts.access),
            StateFile::Crashes => frame::to_postcard(&self.crashes.open()),
        };
        (0, whole)
    }
}
