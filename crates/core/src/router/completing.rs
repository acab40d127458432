//! The end of a job: each node drops the job's batches.

use bytes::Bytes;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{JobId, NodeId};

use super::Core;
use crate::effect::Effect;
use crate::jobs::log::{drops_batches, job_entry};
use crate::storage::intake;
use crate::storage::record::Group;

impl Core {
    /// Drops the batches of a job whose manifest is durable here. Tasks that still read batches are
    /// dropped, too; their coordinators receive the manifest when they ask again.
    pub(super) fn drop_batches(&mut self, job: JobId) {
        self.facts.ledger.complete(&mut self.out, job);
        self.slot_tasks.forget(job);
        self.out.effect(Effect::Forget(Group::batches(job)));
    }

    /// A peer sends a manifest. The batches are dropped when it is durable here.
    pub(super) fn on_ended(&mut self, from: NodeId, job: JobId, bytes: Bytes) {
        if self.notices(from, job).forgotten() {
            return;
        }
        let coordinates = self.coordination.has(job);
        if let Some(offered) = intake::manifest(&self.facts, (from, job), bytes, coordinates) {
            self.let_result_win(job, job_entry(&offered.entry).as_ref());
            self.facts.ledger.store(&self.facts.config, &mut self.out, offered);
        }
    }

    /// A failure that release 0.1.1 has stored has the number of the manifest. Frees that number if an entry `says` that there is a result.
    pub(super) fn let_result_win(&mut self, job: JobId, says: Option<&JobEntry>) {
        let has_failed =
            self.facts.jobs.get(job).is_some_and(|log| log.has_manifest() && !log.is_done());
        if has_failed
            && matches!(says, Some(JobEntry::Manifest(manifest)) if drops_batches(job, manifest))
        {
            self.facts.ledger.job_mut(job).drop_entry(JobEntry::MANIFEST);
        }
    }

    /// A holder asks whether jobs are done, and which windows of streams are retired.
    pub(super) fn on_have_ended(&mut self, from: NodeId, jobs: Vec<JobId>) {
        for job in jobs {
            self.notices(from, job).ended();
            self.notices(from, job).retired();
        }
    }
}
