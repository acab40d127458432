//! Verdicts: this node drops its copies of a stream's entries whose numbers belong to other contents.

use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Edge, JobId};

use super::Core;
use crate::facts::Facts;
use crate::storage::ledger::Durable;

impl Core {
    /// Verdicts are on W disks. Any member may have a copy that lost, also one that owns no part of the job log.
    pub(super) fn spread_verdicts(&mut self, entry: &Entry) {
        for member in self.facts.others() {
            self.out.send_with(member, PeerMessage::Moved, entry.encode());
        }
        self.follow_verdicts(entry.head.key.job);
        self.handoff.sweep_now();
    }

    /// If a record has verdicts, forgets which slots of their batches seemed to be vacant.
    pub(super) fn doubt_hearsay(&mut self, Durable { key, job_entry, .. }: &Durable) {
        if let Some(JobEntry::Verdicts(verdicts)) = job_entry {
            self.facts.ledger.doubt_vacant(
                key.job,
                verdicts.iter().map(|verdict| (verdict.edge, verdict.number)),
            );
            self.slot_tasks.forget_ids(key.job);
        }
    }

    /// Drops the copies that a stream's verdicts rule out. They stay in the log, and peers send those that count.
    pub(super) fn follow_verdicts(&mut self, job: JobId) {
        let Facts { jobs, ledger, .. } = &mut self.facts;
        let Some(log) = jobs.get_mut(job).filter(|log| !log.stream().verdicts.is_empty()) else {
            return;
        };
        for (edge, number) in ledger.overrule(job, &log.stream().verdicts) {
            tracing::warn!(%job, ?edge, number, "another content counts under this number");
            self.slot_tasks.forget_ids(job);
            if edge == Edge::JOB {
                log.retract(number);
                self.answers.not_fresh();
            }
        }
    }
}
